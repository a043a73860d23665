-- Starts a new log with a snapshot as its base. Entries after the snapshot's last
-- one are carried over under new ids, so that all peers notice and reload.
--
-- KEYS  log, base
-- ARGV  snapshot's last entry, snapshot, nonce for the base's id, key TTL in ms,
--       the log's time in microseconds since 1970
-- Returns 1, or 0 if the log lacks that entry.
local log, base = KEYS[1], KEYS[2]
local last = ARGV[1]

local start = redis.call('HGET', base, 'id') or '0-0'
if string.match(start, '%d+$') == ARGV[3] then
  return 1 -- a repeated call; see append.lua
end
if last ~= start and #redis.call('XRANGE', log, last, last) == 0 then
  return 0
end
local newest = redis.call('XREVRANGE', log, '+', '-', 'COUNT', 1)[1]
newest = newest and newest[1] or start
local later = redis.call('XREAD', 'STREAMS', log, last)

local at = math.max(tonumber(ARGV[5]), string.match(newest, '%d+') + 1)
redis.call('DEL', log)
redis.call('HSET', base, 'id', string.format('%.0f-%s', at, ARGV[3]), 'state', ARGV[2])
for i, entry in ipairs(later and later[1][2] or {}) do
  local id = string.format('%.0f-%s', at + i, string.match(entry[1], '%d+$'))
  redis.call('XADD', log, id, unpack(entry[2]))
end
redis.call('PEXPIRE', log, ARGV[4])
redis.call('PEXPIRE', base, ARGV[4])
return 1
