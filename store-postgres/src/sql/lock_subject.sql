-- Waits for other sign-ins of a subject. Returns the time after that, or nothing if the subject was revoked or its
-- sessions have changed since they were read.
CREATE OR REPLACE FUNCTION {lock_subject}(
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
$$
