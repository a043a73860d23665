-- Keeps a state as the base from which the log goes on. Either the log has the
-- entry that the state ends with: then older ones go, but for some that a slow
-- peer may still want. Or the log ends where the caller saw it end, which is
-- before the state: then Redis has lost the rest, and the state stands for all.
--
-- KEYS  log, base
-- ARGV  last entry in the state, state, newest entry that the caller saw,
--       entries to keep, ms until the keys expire
-- returns 1, or 0 if it is neither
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
