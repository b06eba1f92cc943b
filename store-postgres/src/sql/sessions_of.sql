-- The live sessions of a subject, with their mark and the subject's fence. Without sessions, one row has the rest.
-- $1 the subject, $2 the test clock. A summary only needs the beginning of the entries.
WITH clock AS MATERIALIZED (
    SELECT {now}($2) AS instant
), found AS MATERIALIZED (
    SELECT {columns}, substring(entries FOR 16384) AS beginning, instant, id
    FROM clock CROSS JOIN {records}
    WHERE subject = $1 AND ended_at IS NULL
)
SELECT {columns}, beginning, clock.instant, id,
    (SELECT {mark} FROM found WHERE instant < {expiry}),
    (SELECT fence FROM {fences} WHERE subject = $1)
FROM clock LEFT JOIN found ON true
