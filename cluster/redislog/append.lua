-- Appends an entry and returns all entries after the caller's last one. Does
-- nothing if the log lacks that entry, because it was trimmed or lost.
--
-- The client of Redis Cluster repeats a call whose reply was lost, whatever its
-- options say. So the caller numbers its entries, and its receipt holds the last
-- number that was appended.
--
-- KEYS  log, base, caller's receipt
-- ARGV  caller's last entry, nonce, new entry (may be empty), key TTL in ms,
--       channel to notify, maximum number of entries to return, new entry's number,
--       caller's estimate of the log's time
-- Returns the newest id, this server's time and, if the caller's last entry exists,
-- the entries. Times are microseconds since 1970.
local log, base, receipt = KEYS[1], KEYS[2], KEYS[3]
local known, entry = ARGV[1], ARGV[3]

local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]

local start = redis.call('HGET', base, 'id') or '0-0'
local newest = redis.call('XREVRANGE', log, '+', '-', 'COUNT', 1)[1]
newest = newest and newest[1] or start

if known ~= start and #redis.call('XRANGE', log, known, known) == 0 then
  return {newest, now}
end
if entry ~= '' and tonumber(ARGV[7]) > tonumber(redis.call('GET', receipt) or 0) then
  -- This server's clock orders entries best, also across a data loss. But timeouts
  -- run in the log's time, which must not stop or jump when that clock is set.
  local at = tonumber(ARGV[8])
  if math.abs(now - at) < 1000000 then
    at = now
  end
  at = math.max(at, string.match(newest, '%d+') + 1)
  newest = redis.call('XADD', log, string.format('%.0f-%s', at, ARGV[2]), 'b', entry)
  redis.call('SET', receipt, ARGV[7], 'EX', 600) -- outlasts any retry
  redis.call('PEXPIRE', log, ARGV[4])
  redis.call('PUBLISH', ARGV[5], '')
end
local news = redis.call('XREAD', 'COUNT', ARGV[6], 'STREAMS', log, known)
return {newest, now, news and news[1][2] or {}}
