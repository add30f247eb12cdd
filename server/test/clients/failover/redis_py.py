"""redis-py across a failover; see ../topologies.mjs."""
import random
import sys
import time

import redis

topology, addresses = sys.argv[1], [("127.0.0.1", int(port)) for port in sys.argv[2:]]


def connect():
    """Returns a client for writes and one for reads."""
    if topology == "sentinel":
        sentinel = redis.Sentinel(addresses)
        return sentinel.master_for("mymaster"), sentinel.slave_for("mymaster")
    if topology == "cluster":
        return [redis.RedisCluster(*random.choice(addresses))] * 2
    return [redis.Redis(*addresses[0])] * 2


clients = None
for number, _ in enumerate(sys.stdin):
    while True:
        try:
            client, reader = clients = clients or connect()
            client.hset("python", str(number), "x")
            fields = reader.hlen("python")
            receivers = client.publish("news", f"python {number}")
            break
        except (redis.ConnectionError, redis.exceptions.RedisClusterException) as error:
            print(f"redis-py retries: {error!r}", file=sys.stderr)
            if topology == "cluster":  # redis-py 4.3.4 fails to copy its own options when it reloads the slots
                clients = None
            time.sleep(0.2)
    assert fields == number + 1, fields
    assert receivers == 1 or topology == "cluster", receivers
    print("done", flush=True)
