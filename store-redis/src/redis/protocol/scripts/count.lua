-- Counts the live sessions among the next keys of this server, without those that are reserved.
-- Returns the cursor of the keys after them, the number of sessions' keys, and the count. Every key
-- costs time, so this does no more than it must.
--
-- ARGV: 4 the cursor, 5 the pattern of sessions' keys, 6 the number of keys to look at, 7 'read',
-- or 'list' to read none of them and leave the count at 0.

-- The last byte of a subject's first letters behind as many secrets as a session can have.
local UP_TO_SUBJECT = '272'

local function is_counted(header)
    -- While its slot moves to this node, a session can be listed, and not be read.
    if header.err then
        return true
    end
    local version, secrets, flags = header:byte(1, 3)
    -- Redis removes expired keys, unless a test clock decides their expiry.
    if not flags or version == ENDED or is_test and state(header) ~= 'live' then
        return false
    end
    local subject = 70 + secrets * 49
    return flags % 2 == 0 or header:sub(subject, subject + 7) ~= 'session:'
end

local found = redis.call('SCAN', ARGV[4], 'MATCH', ARGV[5], 'COUNT', ARGV[6])
local count = 0
for _, key in ipairs(ARGV[7] == 'read' and found[2] or {}) do
    if is_counted(redis.pcall('GETRANGE', key, '0', UP_TO_SUBJECT)) then
        count = count + 1
    end
end
return { now, found[1], #found[2], count }
