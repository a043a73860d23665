-- Renews a peer's lease and all keys, and makes the peer leader if there is none.
--
-- KEYS  peers, leader, log, base, the peer's channel
-- ARGV  id, peer info, lease in ms, key TTL in ms, id of a dead leader (may be
--       empty), run id, 1 if the peer may lead
-- Returns the leader's id, the log's length, the channel's subscribers on this node
-- and each live peer's info. Returns nothing if another run holds the peer's lease.
local peers, leader = KEYS[1], KEYS[2]
local id, lease, run = ARGV[1], ARGV[3], ARGV[6]

local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local ends, other = string.match(redis.call('HGET', peers, id) or '', '^(%d+) (%d+)')
if ends and tonumber(ends) >= now and other ~= run then
  return {}
end
redis.call('HSET', peers, id, string.format('%.0f %s %s', now + lease, run, ARGV[2]))

local leads = redis.call('GET', leader)
if ARGV[7] == '1' and (not leads or leads == id or leads == ARGV[5]) then
  leads = id
  redis.call('SET', leader, id, 'PX', lease)
end

local alive = {leads or '', redis.call('XLEN', KEYS[3]), redis.call('PUBSUB', 'NUMSUB', KEYS[5])[2]}
local all = redis.call('HGETALL', peers)
for i = 1, #all, 2 do
  local ends, about = string.match(all[i + 1], '^(%d+) %d+ (.*)$')
  if ends and tonumber(ends) >= now then
    alive[#alive + 1] = about
  else
    redis.call('HDEL', peers, all[i])
  end
end
for _, key in ipairs({peers, KEYS[3], KEYS[4]}) do
  redis.call('PEXPIRE', key, ARGV[4])
end
return alive
