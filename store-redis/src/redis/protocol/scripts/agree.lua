-- Stores the fingerprint of the sharding if there is none, and returns the stored one. Also tries
-- all commands that the other scripts use, on a key of its own, to check the user's permissions.
--
-- KEYS: the fingerprint, the key for the commands. ARGV: 4 the fingerprint of this store.

local agreed = redis.call('GET', KEYS[1])
local try = KEYS[2]
redis.call('PUBLISH', channel, 'hello')
redis.call('DEL', try)
set(try, '\0', now)
redis.call('GETRANGE', try, 0, 1)
redis.call('SETRANGE', try, 0, '\1')
-- Other scripts also read keys that their index names. Some servers refuse that.
redis.call('GET', try .. ':other')
expire(try, now)
redis.call('DEL', try)
redis.call('ZADD', try, now, 'id')
redis.call('ZRANGE', try, 0, -1)
redis.call('ZRANDMEMBER', try, 1)
redis.call('PTTL', try)
redis.call('ZREM', try, 'id')
check_complete(try)
if not agreed then
    agreed = ARGV[4]
    redis.call('SET', KEYS[1], agreed)
end
return { now, agreed }
