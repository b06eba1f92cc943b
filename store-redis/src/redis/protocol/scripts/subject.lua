-- Functions for scripts that end sessions, or read those of a subject.

local SECOND, DAY = 1000, 86400000

-- Ends a session. The hashes of its secrets are kept if a newer cookie of the same client has
-- replaced it.
local function finish(key, header, is_replaced)
    local ended = { '\0' .. struct.pack('>I8', now) }
    if is_replaced and state(header) == 'live' then
        for slot = 0, header:byte(2) - 1 do
            ended[#ended + 1] = header:sub(57 + slot * 49, 88 + slot * 49)
        end
    end
    -- This comes first, because it is never refused when the memory is full. The key must not be
    -- removed: if its slot is moving to another node, it cannot be created here again.
    expire(key, now + REMEMBERED)
    set(key, table.concat(ended), now + REMEMBERED)
    redis.call('PUBLISH', channel, 'ended ' .. key:sub(-32))
end

-- The subject in a header, and the offset of the owner; nil if the session is anonymous.
local function owner(header)
    if header:byte(3) % 2 == 0 then
        return nil
    end
    local at = 56 + header:byte(2) * 49
    return header:sub(at + 14, at + 13 + header:byte(at + 13)), at
end

-- Fails if the slot is still moving to this node, because keys may be missing that the other node
-- has. The caller then tries again.
local function check_complete(key)
    if ARGV[3] == 'cluster' then
        local slot = redis.call('CLUSTER', 'KEYSLOT', key)
        if redis.call('CLUSTER', 'NODES'):find('[' .. slot .. '-<-', 1, true) then
            error('the slot is moving to this node: non local key')
        end
    end
end

-- Reads the sessions in an index up to the byte `last`: the existing ones, oldest first, and the
-- ids of the others.
local function sessions(index, stem, last)
    local found, gone = {}, {}
    for _, id in ipairs(redis.call('ZRANGE', index, 0, -1)) do
        local header = read(stem .. id, last)
        local is = state(header)
        if is == 'live' or is == 'unreadable' then
            found[#found + 1] = { id = id, key = stem .. id, header = header, is = is }
        else
            gone[#gone + 1] = id
        end
    end
    if gone[1] then
        check_complete(index)
    end
    return found, gone
end

-- The mark of the live sessions: a hash of all that a limit depends on and that can change. These
-- are their ids, their flags, which show a predecessor, and whether one of their secrets was
-- presented.
local function mark(found)
    local live = {}
    for _, session in ipairs(found) do
        local header, presented = session.header, ''
        if session.is == 'live' then
            for slot = 1, header:byte(2) do
                local secret = header:byte(56 + slot * 49)
                presented = (secret == 1 or secret == 2) and '+' or presented
            end
            live[#live + 1] = session.id .. header:sub(3, 3) .. presented
        end
    end
    return redis.sha1hex(table.concat(live))
end

local function unlist(index, ids)
    for _, id in ipairs(ids) do
        redis.call('ZREM', index, id)
    end
end
