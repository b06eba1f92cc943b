-- For a batch of sign-ins. Takes the locks of each subject, and leaves out a sign-in for which the others would have to wait:
-- for a lock, or for a long list.
--
-- A mark such as '<10' asks for fewer than ten live sessions, and none under the same ticket. The sign-in is left out too
-- if that does not hold. This statement does not see what was committed after it began, so it passes on the mark of what it
-- has counted, which the function compares under the lock.
CROSS JOIN LATERAL (
    SELECT CASE WHEN mark IS NOT NULL THEN {mark} END AS seen
    FROM (
        SELECT CASE WHEN {now}($2) < {expiry} THEN id END AS id, revision, nonce FROM {records}
        WHERE mark IS NOT NULL AND subject = decided.subject AND ended_at IS NULL LIMIT {long_list}
    ) AS own
    HAVING CASE
        WHEN count(*) = {long_list} THEN false
        WHEN count(id) >= substr(mark, 2)::numeric THEN false
        WHEN bool_or(nonce = decided.nonce) THEN false
        WHEN NOT pg_try_advisory_xact_lock(hashtextextended(decided.subject, '{records}'::regclass::oid::bigint)) THEN false
        WHEN count(*) = 0 THEN true
        -- The function locks expired sessions too.
        ELSE count(*) = (
            SELECT count(*) FROM (
                SELECT FROM {records} WHERE subject = decided.subject AND ended_at IS NULL FOR UPDATE SKIP LOCKED
            ) AS held
        )
    END
) AS locked
