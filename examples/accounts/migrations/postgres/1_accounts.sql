-- As in SQLite, so that both databases take the same queries.
CREATE FUNCTION unixepoch() RETURNS BIGINT STABLE RETURN floor(extract(epoch FROM now()));

CREATE TABLE users (
    id BIGINT PRIMARY KEY GENERATED ALWAYS AS IDENTITY,
    email TEXT NOT NULL UNIQUE,
    new_email TEXT,
    password_hash TEXT,
    stamp BYTEA NOT NULL DEFAULT uuid_send(gen_random_uuid()),
    banned BOOLEAN NOT NULL DEFAULT FALSE,
    welcomed_at BIGINT NOT NULL DEFAULT unixepoch()
);
CREATE INDEX unconfirmed ON users (welcomed_at) WHERE password_hash IS NULL;

CREATE TABLE attempts (
    id BIGINT PRIMARY KEY GENERATED ALWAYS AS IDENTITY,
    kind TEXT NOT NULL,
    email TEXT NOT NULL,
    client TEXT NOT NULL,
    at BIGINT NOT NULL DEFAULT unixepoch()
);
CREATE INDEX attempts_by_email ON attempts (email);
CREATE INDEX attempts_by_client ON attempts (client);
CREATE INDEX attempts_by_time ON attempts (at);

-- An invitation names an address. A membership names a user, whose address can change.
CREATE TABLE invitations (
    id BIGINT PRIMARY KEY GENERATED ALWAYS AS IDENTITY,
    host BIGINT NOT NULL REFERENCES users ON DELETE CASCADE,
    email TEXT NOT NULL,
    expires_at BIGINT NOT NULL DEFAULT unixepoch() + 7 * 24 * 60 * 60,
    UNIQUE (email, host)
);

CREATE TABLE members (
    host BIGINT NOT NULL REFERENCES users ON DELETE CASCADE,
    member BIGINT NOT NULL REFERENCES users ON DELETE CASCADE,
    UNIQUE (host, member)
);
