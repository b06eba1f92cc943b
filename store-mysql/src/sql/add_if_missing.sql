SET @step = IF(EXISTS (
    SELECT column_name FROM information_schema.columns
        WHERE table_schema = DATABASE() AND table_name = '{table}' AND column_name = '{name}'
    UNION SELECT index_name FROM information_schema.statistics
        WHERE table_schema = DATABASE() AND table_name = '{table}' AND index_name = '{name}'
), 'DO 0', 'ALTER TABLE {table} ADD {definition}');
PREPARE step FROM @step;
EXECUTE step;
DEALLOCATE PREPARE step;
