-- Reads what a step has to know, at one instant. Removes expired sessions from the index that it
-- reads.
--
-- KEYS: any of these, in this order: a session, the fence of a subject, the index of its sessions.
-- ARGV: 4 the beginning of the keys of sessions, 5 the last byte to read of each session in the
-- index.

local reply = { now }
for _, key in ipairs(KEYS) do
    if key:match('^[^}]*}:u:') then
        local found, gone = sessions(key, ARGV[4], ARGV[5])
        reply[#reply + 1] = mark(found)
        for _, session in ipairs(found) do
            reply[#reply + 1] = session.id
            reply[#reply + 1] = session.header
        end
        unlist(key, gone)
    else
        reply[#reply + 1] = redis.call('GET', key)
    end
end
return reply
