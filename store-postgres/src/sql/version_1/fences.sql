-- Always logged, so that revoked subjects stay revoked after a crash.
CREATE TABLE {fences} (
    fence bigint NOT NULL,
    subject text COLLATE "C" PRIMARY KEY
);
COMMENT ON TABLE {fences} IS
    'The time at which a subject was last revoked. Tickets issued under another fence are refused.';
CREATE INDEX ON {fences} (fence);
