-- $1 ids, $2 test clock.
--
-- The array is in a subquery, so that the planner does not see its length and the plan fits arrays of every length. The
-- clock is in one, so that it is read once.
SELECT {columns}, entries, (SELECT {now}($2)), id FROM {records} WHERE id = ANY ((SELECT $1)::bytea[])
