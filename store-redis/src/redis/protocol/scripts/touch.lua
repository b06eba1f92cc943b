-- Records a use of a session, if the session still is as it was when that was decided. It is the
-- most frequent write, so it does without the time and without the rest of the record.
--
-- KEYS: the session. ARGV: 4 the first 64 bytes of the present record, which is longer; 5 those of
-- the next one; 6 the key's next expiry.
--
-- The reply is OK; or the time and what is stored, if that has changed.

local call, key = redis.call, KEYS[1]
if call('GETRANGE', key, '0', '63') ~= ARGV[4] then
    return { server_time(), call('GET', key) }
end

-- The first write is the only one that a full server may refuse, and it never refuses this one.
call('PEXPIREAT', key, ARGV[6])
if call('SETRANGE', key, '0', ARGV[5]) == 64 then
    -- The expiry had just passed and removed the key, so SETRANGE has created one without any.
    call('DEL', key)
end
return { ok = 'OK' }
