-- Ends a session.
--
-- KEYS: the session. ARGV: 4 the beginning of the keys of indices, 5 'replaced' if its secrets are
-- to be kept.

local header = read(KEYS[1])
local is = state(header)
if is ~= 'live' and is ~= 'unreadable' then
    return { now, 0 }
end
local subject = is == 'live' and owner(header)
finish(KEYS[1], header, ARGV[5] == 'replaced')
if subject then
    -- While the slot moves, the index may be on the other node. Whoever reads it next tidies it.
    redis.pcall('ZREM', ARGV[4] .. subject, KEYS[1]:sub(-32))
end
return { now, 1 }
