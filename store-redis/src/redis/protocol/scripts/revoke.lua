-- Raises a subject's fence and ends its sessions.
--
-- KEYS: the subject's index, its fence. ARGV: 4 the new fence, 5 the life of tickets, 6 the session
-- that is kept, or nothing, 7 the beginning of the keys of sessions.

local found, gone = sessions(KEYS[1], ARGV[7])
local fence_expiry = now + math.max(tonumber(ARGV[5]), DAY)
-- This comes first, as in `finish`.
expire(KEYS[2], fence_expiry)
set(KEYS[2], ARGV[4], fence_expiry)
local reply = { now }
for _, session in ipairs(found) do
    if session.id ~= ARGV[6] then
        finish(session.key, session.header)
        gone[#gone + 1] = session.id
        reply[#reply + 1] = session.id
    end
end
unlist(KEYS[1], gone)
return reply
