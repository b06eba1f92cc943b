-- Waits for other sign-ins of a subject. Returns the time after that, or nothing if the subject was revoked or its
-- sessions have changed since they were read.
CREATE OR REPLACE FUNCTION {lock_subject_2}(
    test_clock bigint,
    owner text,
    ticket_fence bigint, -- NULL if the ticket is one of another store
    seen text, -- the mark of the sessions; NULL if they do not matter
    OUT instant bigint
) LANGUAGE plpgsql AS $$
BEGIN
    {lock_owner}
    IF seen IS NOT NULL THEN
        PERFORM FROM {records} WHERE subject = owner AND ended_at IS NULL FOR UPDATE;
    END IF;
    instant := {now}(test_clock);
    IF ticket_fence IS NULL
        OR EXISTS (SELECT FROM {fences} WHERE subject = owner AND fence <> ticket_fence)
        OR seen <> (
            SELECT {mark} FROM {records}
            WHERE subject = owner AND ended_at IS NULL AND instant < {expiry}
        )
    THEN
        instant := NULL;
    END IF;
END
$$;

-- Whoever may sign users out may call this function too, so that an upgrade needs no new grant.
EXECUTE (
    SELECT coalesce(string_agg(format('GRANT EXECUTE ON FUNCTION {lock_subject_2} TO %s', grantee::regrole), '; '), 'SELECT')
    FROM pg_proc, aclexplode(proacl)
    WHERE pg_proc.oid = '{revoke}'::regproc AND grantee <> 0
)
