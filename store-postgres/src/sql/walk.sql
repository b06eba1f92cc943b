-- Reads $2 rows after the id $1. $3 is the test clock.
SELECT {columns}, entries, {now}($3), id, NULL::text FROM {records}
WHERE id > $1 ORDER BY id LIMIT $2
