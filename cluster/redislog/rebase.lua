-- Stores a snapshot as the log's base. If the log has the snapshot's last entry,
-- older entries are trimmed, except some for slow peers. Otherwise Redis has lost
-- data, and the snapshot replaces the log, unless that grew since the caller read it.
--
-- KEYS  log, base
-- ARGV  snapshot's last entry, snapshot, newest entry that the caller saw,
--       entries to retain, key TTL in ms
-- Returns 1 if the base was stored, else 0.
local log, base = KEYS[1], KEYS[2]
local id = ARGV[1]

local after = #redis.call('XRANGE', log, id, '+')
if #redis.call('XRANGE', log, id, id) == 1 then
  redis.call('XTRIM', log, 'MAXLEN', after + ARGV[4])
else
  local newest = redis.call('XREVRANGE', log, '+', '-', 'COUNT', 1)[1]
  newest = newest and newest[1] or redis.call('HGET', base, 'id') or '0-0'
  if newest ~= ARGV[3] then
    return 0
  end
  redis.call('DEL', log)
end
redis.call('HSET', base, 'id', id, 'state', ARGV[2])
redis.call('PEXPIRE', base, ARGV[5])
return 1
