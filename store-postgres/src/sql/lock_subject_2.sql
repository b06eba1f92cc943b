-- The same with a mark that needs no MD5, which a server in FIPS mode refuses.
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
            SELECT {mark_2} FROM {records}
            WHERE subject = owner AND ended_at IS NULL AND instant < {expiry}
        )
    THEN
        instant := NULL;
    END IF;
END
$$;

-- Whoever was allowed to call the old function may call this one.
EXECUTE (
    SELECT coalesce(string_agg(format('GRANT EXECUTE ON FUNCTION {lock_subject_2} TO %s', grantee::regrole), '; '), 'SELECT')
    FROM pg_proc, aclexplode(proacl)
    WHERE pg_proc.oid = '{lock_subject}'::regproc AND grantee <> 0
)
