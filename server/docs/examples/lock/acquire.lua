-- KEYS: the lock and its counter. ARGV: the owner's id, and the TTL in milliseconds.
if redis.call("SET", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) then
  return redis.call("INCR", KEYS[2])
end
-- An owner whose reply was lost asks again, and gets the same token.
if redis.call("GET", KEYS[1]) == ARGV[1] then
  return tonumber(redis.call("GET", KEYS[2]))
end
return false
