-- Reads $3 rows after the subject $1 and the id $2. $4 is the test clock.
-- The index has no ids, so the inner query limits what has to be sorted.
SELECT {columns}, entries, {now}($4), id, subject FROM (
    SELECT * FROM {records}
    WHERE subject >= $1 AND (subject > $1 OR id > $2) AND ended_at IS NULL
    ORDER BY subject FETCH FIRST ($3) ROWS WITH TIES
) AS stored
ORDER BY stored.subject, stored.id LIMIT $3
