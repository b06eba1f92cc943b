CREATE {unlogged} TABLE {records} (
    created_at bigint NOT NULL,
    last_seen_at bigint NOT NULL,
    deadline bigint NOT NULL,
    due_at bigint NOT NULL,
    revision bigint NOT NULL,
    idle bigint,
    renewal bigint,
    ended_at bigint,
    nonce bigint,
    attempt bigint,
    presented boolean NOT NULL,
    id bytea PRIMARY KEY,
    predecessor bytea,
    secrets bytea NOT NULL,
    subject text COLLATE "C",
    entries bytea NOT NULL
) WITH (fillfactor = 85);

COMMENT ON TABLE {records} IS
    'Sessions. Instants are milliseconds since 1970, durations milliseconds. Read {list} instead.';
COMMENT ON COLUMN {records}.due_at IS
    'The row cannot be removed before this time. Touches do not update it, so that they stay HOT.';
COMMENT ON COLUMN {records}.secrets IS
    'For each secret: SHA-256, time of issue, time until which it is accepted, state.';
COMMENT ON COLUMN {records}.ended_at IS
    'Set when the session has ended. The row is kept for 60 s, to tell late requests from forged ones.';

CREATE INDEX ON {records} (due_at);
CREATE INDEX ON {records} (subject) WHERE subject IS NOT NULL AND ended_at IS NULL;
