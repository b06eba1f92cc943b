CREATE FUNCTION {now}(test_clock bigint) RETURNS bigint LANGUAGE sql VOLATILE AS $$
    SELECT coalesce(test_clock, floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint)
$$;
