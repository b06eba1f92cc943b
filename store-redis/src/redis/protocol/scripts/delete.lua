-- Ends sessions, and returns the ids of those that were live.
--
-- KEYS: the sessions. ARGV: 4 'replaced' if their secrets are to be kept.

local reply = { now }
for _, key in ipairs(KEYS) do
    local header = read(key)
    local is = state(header)
    if is == 'live' or is == 'unreadable' then
        local id = key:sub(-32)
        local subject = is == 'live' and owner(header)
        finish(key, header, ARGV[4] == 'replaced')
        if subject then
            -- While the slot moves, the index may be on the other node. Its next reader tidies it.
            redis.pcall('ZREM', key:sub(1, -35) .. 'u:' .. subject, id)
        end
        reply[#reply + 1] = id
    end
end
return reply
