"""redis-py while slots move; see ../shards.mjs."""
import select
import sys

import redis

client = redis.RedisCluster("127.0.0.1", int(sys.argv[1]))
keys = [f"count{{{tag}}}" for tag in range(4)]
start = 0
while not select.select([sys.stdin], [], [], 0)[0]:
    for key in keys:
        assert client.incr(key) == start + 1
        assert client.eval("return redis.call('INCR', KEYS[1])", 1, key) == start + 2
        assert client.mget(key, key + "absent") == [b"%d" % (start + 2), None]
    pipeline = client.pipeline()
    for key in keys:
        pipeline.incr(key)
    start += 3
    assert pipeline.execute() == [start] * len(keys)
    print(start, flush=True)
