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

-- Returns the run and the info of a peer whose lease lasts. A lease that ends too far
-- ahead is from before the clock was set back, and starts again.
local function present(peer, record)
  local ends, its_run, about = string.match(record or '', '^(%d+) (%d+) (.*)$')
  if not ends or tonumber(ends) < now then
    return nil
  end
  if tonumber(ends) > now + lease then
    redis.call('HSET', peers, peer, string.format('%.0f %s %s', now + lease, its_run, about))
  end
  return its_run, about
end

local other = present(id, redis.call('HGET', peers, id))
if other and other ~= run then
  return {}
end
redis.call('HSET', peers, id, string.format('%.0f %s %s', now + lease, run, ARGV[2]))

-- Keys expire by the wall clock too, so a leader also needs its lease as a peer.
local leads = redis.call('GET', leader)
local vacant = not leads or not present(leads, redis.call('HGET', peers, leads))
if ARGV[7] == '1' and (vacant or leads == id or leads == ARGV[5]) then
  leads = id
  redis.call('SET', leader, id, 'PX', lease)
end

local alive = {leads or '', redis.call('XLEN', KEYS[3]), redis.call('PUBSUB', 'NUMSUB', KEYS[5])[2]}
local all = redis.call('HGETALL', peers)
for i = 1, #all, 2 do
  local _, about = present(all[i], all[i + 1])
  if about then
    alive[#alive + 1] = about
  else
    redis.call('HDEL', peers, all[i])
  end
end
for _, key in ipairs({peers, KEYS[3], KEYS[4]}) do
  redis.call('PEXPIRE', key, ARGV[4])
end
return alive
