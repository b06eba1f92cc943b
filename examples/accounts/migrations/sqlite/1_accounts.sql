-- `IF NOT EXISTS` accepts a file that has these tables, but no record of its migrations.

-- Without `AUTOINCREMENT`, a new user could get the id of a deleted one.
CREATE TABLE IF NOT EXISTS users (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    email TEXT NOT NULL UNIQUE,
    new_email TEXT,
    password_hash TEXT,
    stamp BLOB NOT NULL DEFAULT (randomblob(16)),
    banned INTEGER NOT NULL DEFAULT 0,
    welcomed_at INTEGER NOT NULL DEFAULT (unixepoch())
);
CREATE INDEX IF NOT EXISTS unconfirmed ON users (welcomed_at) WHERE password_hash IS NULL;

CREATE TABLE IF NOT EXISTS attempts (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    kind TEXT NOT NULL,
    email TEXT NOT NULL,
    client TEXT NOT NULL,
    at INTEGER NOT NULL DEFAULT (unixepoch())
);
CREATE INDEX IF NOT EXISTS attempts_by_email ON attempts (email);
CREATE INDEX IF NOT EXISTS attempts_by_client ON attempts (client);
CREATE INDEX IF NOT EXISTS attempts_by_time ON attempts (at);

-- An invitation names an address. A membership names a user, whose address can change.
CREATE TABLE IF NOT EXISTS invitations (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    host INTEGER NOT NULL REFERENCES users ON DELETE CASCADE,
    email TEXT NOT NULL,
    expires_at INTEGER NOT NULL DEFAULT (unixepoch('now', '+7 days')),
    UNIQUE (email, host)
);

CREATE TABLE IF NOT EXISTS members (
    host INTEGER NOT NULL REFERENCES users ON DELETE CASCADE,
    member INTEGER NOT NULL REFERENCES users ON DELETE CASCADE,
    UNIQUE (host, member)
);
