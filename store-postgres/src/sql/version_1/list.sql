CREATE VIEW {list} AS
SELECT
    encode(id, 'hex') AS id,
    subject,
    to_timestamp(created_at / 1000.0) AS created,
    to_timestamp(last_seen_at / 1000.0) AS last_seen,
    to_timestamp({expiry} / 1000.0) AS expires,
    octet_length(entries) AS bytes
FROM {records}
WHERE ended_at IS NULL AND {now}(NULL) < {expiry};
COMMENT ON VIEW {list} IS
    'The live sessions. An anonymous session has no subject.';
