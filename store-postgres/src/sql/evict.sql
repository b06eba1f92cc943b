-- For a single sign-in. If it was written, the sessions $18 are evicted. They are in a subquery, because the planner
-- would otherwise see that there are few or none, and plan every call anew.
, ended AS (
    UPDATE {records} AS stored SET {end}, secrets = ''
    FROM decided WHERE stored.id = ANY ((SELECT $18)::bytea[]) AND EXISTS (SELECT FROM written)
    RETURNING {report_end}
)
