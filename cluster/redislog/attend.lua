-- Says that a peer lives, has it lead if nobody does, and returns who does and
-- the peers that live. Renews all keys.
--
-- KEYS  peers, leader, log, base, channel of the peer
-- ARGV  id, what the others may know of it, ms that it counts as alive,
--       ms until the keys expire, a leader that is known to be gone (or empty),
--       number of this run of the peer, 1 if it may lead
-- returns the leader's id, how long the log is, how many listen to the channel here,
-- and what is known of each peer; nothing if another run of the peer lives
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
