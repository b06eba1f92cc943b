-- Writes the next record of a session, if the session still is as it was when that was decided.
--
-- It runs for every edit, so it builds no long strings: Lua hashes each of them.
--
-- KEYS: the session. ARGV:
-- 4. the first 64 bytes of the present record, or nothing if the id must not be taken;
-- 5. the next record; or only its first 64 bytes, then another part as it is, and that part as it
--    will be;
-- 6. nothing for a whole record whose key keeps its expiry, whatever the time is. Otherwise these
--    words: the key's next expiry, as SET takes it, or 'same'; the time that stands in the record;
--    the milliseconds by which the clock may differ from it; 'entries' if a full server may
--    refuse, or 'header' if not; and 'publish' if the change is published. For a part, '@' and its
--    first and last offset follow. It is compared, because the caller's copy may have the same
--    revision and other bytes: it may be encrypted with another key.
--
-- The reply has the time, then OK; 0 if the clock differs; or what is stored if that has changed.
-- A write that did not need the time is answered with a plain OK, which is faster to parse.

local call, key, before, next, terms = redis.call, KEYS[1], ARGV[4], ARGV[5], ARGV[6]
local expire, expiry = 'PEXPIREAT', 'PXAT'
if is_test then
    expire, expiry = 'PEXPIRE', 'PX'
end
local first, last, present, changed, gone, written, tolerance, part, publish
if terms ~= '' then
    gone, written, tolerance, part, publish = terms:match('^(%w+) (%d+) (%d+) (%l+) ?(%l*)')
    first, last = terms:match('@(%d+) (%d+)$')
end
if first then
    local middle = 32 + #next / 2
    next, present, changed = next:sub(1, 64), next:sub(65, middle), next:sub(middle + 1)
end
if written and now and math.abs(now - written) > tonumber(tolerance) then
    return { now, 0 }
end

local stored = call('GETRANGE', key, '0', '63')
if is_test then
    -- Keys outlive their sessions.
    local version, past = stored:byte(1), nil
    if version == ENDED and #stored >= 9 then
        past = struct.unpack('>I8', stored, 2) + REMEMBERED
    elseif version == LIVE and #stored >= 56 then
        local last_seen, deadline, idle = struct.unpack('>I8I8I8', stored, 25)
        past = math.min(deadline, last_seen + idle)
    end
    stored = past and now >= past and '' or stored
end
-- Every change alters the revision or the time of the last use, which are among these bytes.
if stored ~= before or first and call('GETRANGE', key, first, last) ~= present then
    -- The caller judges it by this clock, not by its estimate.
    return { now or server_time(), call('GET', key) }
end

if part == 'header' then
    -- The first write is the only one that a full server may refuse, and it never refuses this one.
    now = now or server_time()
    call(expire, key, string.format('%d', is_test and HOUR or now + HOUR))
end
local expires = gone and gone ~= 'same'
if first then
    -- The key exists until the script ends: the time stands still for it.
    call('SETRANGE', key, '0', next)
    call('SETRANGE', key, first, changed)
    if expires then
        call(expire, key, gone)
    end
elseif expires then
    call('SET', key, next, expiry, gone)
else
    call('SET', key, next, 'KEEPTTL')
end
if publish == 'publish' then
    call('PUBLISH', channel, 'renewed ' .. key:sub(-32))
end
return now and { now, { ok = 'OK' } } or { ok = 'OK' }
