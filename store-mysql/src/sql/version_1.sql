CREATE TABLE IF NOT EXISTS {records} (
    id BINARY(16) NOT NULL PRIMARY KEY,
    subject VARBINARY(255) COMMENT 'The user that the session belongs to.',
    expires_at BIGINT NOT NULL COMMENT 'In milliseconds since 1970. The row can be removed from then on.',
    data LONGBLOB NOT NULL COMMENT 'The session, or what is kept of it after its end.',
    KEY (subject),
    KEY (expires_at)
) ENGINE = InnoDB;
CREATE TABLE IF NOT EXISTS {news} (
    told_at BIGINT NOT NULL,
    id BINARY(16) NOT NULL,
    has_ended BOOL NOT NULL COMMENT 'Otherwise the session has a new secret.',
    PRIMARY KEY (told_at, id, has_ended)
) ENGINE = InnoDB COMMENT 'What servers have to hear of each other, for a minute.';
CREATE TABLE IF NOT EXISTS {shards} (
    shard SMALLINT UNSIGNED NOT NULL PRIMARY KEY
) ENGINE = InnoDB COMMENT 'Whoever changes sessions locks the rows of their shards.';
CREATE TABLE IF NOT EXISTS {meta} (
    only_row TINYINT NOT NULL PRIMARY KEY,
    version BIGINT NOT NULL,
    additions BIGINT NOT NULL,
    sharding VARBINARY(255) NOT NULL
) ENGINE = InnoDB;
