-- Ends the sessions of several callers. For each: $1 its id, $3 whether to remember its secrets.
-- $2 is the test clock.
--
-- A row that another transaction has locked is skipped, so that it does not delay the others.
-- Returns true for each session that was ended, and false for each that was skipped.
WITH wanted AS (
    SELECT * FROM unnest((SELECT $1), $3) AS wanted (wanted_id, keeps_secrets)
), held AS MATERIALIZED (
    SELECT * FROM wanted LEFT JOIN LATERAL (
        SELECT id, {expiry} AS expires_at FROM {records}
        WHERE id = wanted_id AND ended_at IS NULL LIMIT 1 FOR UPDATE SKIP LOCKED
    ) AS found ON true
), judged AS MATERIALIZED (
    SELECT *, {now}($2) AS instant FROM held
), ended AS (
    UPDATE {records} AS stored
    SET {end}, secrets = CASE WHEN keeps_secrets THEN secrets ELSE '' END FROM judged
    WHERE stored.id = judged.id AND instant < judged.expires_at
    RETURNING stored.id, {report_end}
)
SELECT true, id FROM ended
UNION ALL
SELECT false, wanted_id FROM held
WHERE held.id IS NULL AND (SELECT ended_at IS NULL FROM {records} WHERE id = wanted_id)
