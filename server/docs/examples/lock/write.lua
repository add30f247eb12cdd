-- KEYS: a hash. ARGV: the writer's token, and the new value.
if tonumber(ARGV[1]) < tonumber(redis.call("HGET", KEYS[1], "token") or 0) then
  return redis.error_reply("STALE a newer token has written")
end
redis.call("HSET", KEYS[1], "token", ARGV[1], "value", ARGV[2])
return redis.status_reply("OK")
