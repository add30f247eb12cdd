"""redis-py across a failover; see ../topologies.mjs."""
import sys
import time

import redis

topology, addresses = sys.argv[1], [("127.0.0.1", int(port)) for port in sys.argv[2:]]
if topology == "standalone":
    client = reader = redis.Redis(*addresses[0])
elif topology == "sentinel":
    sentinel = redis.Sentinel(addresses)
    client, reader = sentinel.master_for("mymaster"), sentinel.slave_for("mymaster")
else:
    client = reader = redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*address) for address in addresses])

for number, _ in enumerate(sys.stdin):
    while True:
        try:
            client.hset("python", str(number), "x")
            fields = reader.hlen("python")
            receivers = client.publish("news", f"python {number}")
            break
        except (redis.ConnectionError, redis.exceptions.RedisClusterException) as error:
            print(f"redis-py retries: {error!r}", file=sys.stderr)
            time.sleep(0.2)
    assert fields == number + 1, fields
    assert receivers == 1 or topology == "cluster", receivers
    print("done", flush=True)
