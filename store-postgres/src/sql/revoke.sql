-- Revokes a subject. $1 the test clock, $2 the subject, $3 the session to keep, $4 the channel of the feed.
--
-- The function cannot raise a fence that was damaged into the largest number, so that one is removed. The count makes
-- the call wait for the removal.
WITH removed AS (
    DELETE FROM {fences} WHERE subject = $2 AND fence = 9223372036854775807 RETURNING subject
)
SELECT {revoke}($1, $2, $3, $4) FROM removed HAVING count(*) >= 0
