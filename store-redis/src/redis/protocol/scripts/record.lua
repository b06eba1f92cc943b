-- Functions for scripts that read or write records.

-- Reads a record up to the byte `last`, by default its header and a little more; or the tombstone
-- of an ended session.
local function read(key, last)
    return redis.call('GETRANGE', key, '0', last or '535')
end

-- Reads an instant or a duration in milliseconds, at an offset counted from 0.
local function millis(bytes, offset)
    return (struct.unpack('>I8', bytes, offset + 1))
end

local function expiry(header)
    local last_seen, deadline, idle = struct.unpack('>I8I8I8', header, 25)
    return math.min(deadline, last_seen + idle)
end

-- The state of a value: 'live', 'ended', 'unreadable', or nil if there is none or it has expired.
local function state(value)
    local version = value:byte(1)
    if not version then
        return nil
    elseif version == ENDED and #value >= 9 then
        return now < millis(value, 1) + REMEMBERED and 'ended' or nil
    elseif version == LIVE and #value >= 56 then
        return now < expiry(value) and 'live' or nil
    end
    return 'unreadable'
end

-- Lets a key expire at an instant. Redis keeps a key during the millisecond of its expiry, hence
-- one less. With a test clock, the key is kept for another hour, and its expiry is checked when it
-- is read.
local function expire(key, gone)
    if is_test then
        redis.call('PEXPIRE', key, math.max(gone - now, 0) + HOUR)
    else
        redis.call('PEXPIREAT', key, math.max(gone - 1, 1))
    end
end

local function set(key, value, gone)
    if is_test then
        redis.call('SET', key, value, 'PX', math.max(gone - now, 0) + HOUR)
    else
        redis.call('SET', key, value, 'PXAT', string.format('%d', math.max(gone - 1, 1)))
    end
end
