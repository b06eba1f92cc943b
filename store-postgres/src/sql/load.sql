-- $1 ids, $2 test clock. Each row ends with the role of the server. Without sessions, one row has only that.
--
-- The array is in a subquery, so that the planner does not see its length and the plan fits arrays of every length. The
-- clock is in one, so that it is read once.
SELECT {columns}, entries, (SELECT {now}($2)), id, server.*
FROM ({role}) AS server LEFT JOIN {records} ON id = ANY ((SELECT $1)::bytea[])
