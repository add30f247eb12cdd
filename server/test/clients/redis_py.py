"""Tests redis-py: pipelines, transactions, locks, blocking commands and Pub/Sub. Arguments: the ports of two nodes."""
import sys
import threading

import redis

client = redis.Redis(port=int(sys.argv[1]), db=2, client_name="python", decode_responses=True)

replies = client.pipeline(transaction=False).set("a", 1).incr("a").hset("h", mapping={"x": "1"}).hgetall("h").execute()
assert replies == [True, 2, 1, {"x": "1"}], replies


def double(pipe):
    value = int(pipe.get("a"))
    pipe.multi()
    pipe.set("a", value * 2)


assert client.transaction(double, "a") == [True]
assert client.get("a") == "4"

with client.pipeline() as pipe:
    pipe.watch("a")
    client.set("a", "changed")
    pipe.multi()
    pipe.set("a", "lost")
    try:
        pipe.execute()
        raise AssertionError("expected WatchError")
    except redis.WatchError:
        pass

assert client.set("lock", "mine", px=30000, nx=True)
assert not client.set("lock", "yours", px=30000, nx=True)
assert 0 < client.pttl("lock") <= 30000
assert client.execute_command("DELIFEQ", "lock", "mine") == 1

try:
    client.lpush("a", "x")
    raise AssertionError("expected WRONGTYPE")
except redis.ResponseError as error:
    assert str(error) == "WRONGTYPE Operation against a key holding the wrong kind of value", error


def work(port, done):
    worker = redis.Redis(port=port, db=2, decode_responses=True)
    while (job := worker.blpop("jobs", timeout=30)[1]) != "stop":
        done.append(int(job))


jobs = 200
done = []
workers = [threading.Thread(target=work, args=(int(port), done)) for port in sys.argv[1:] * 3]
for worker in workers:
    worker.start()
for n in range(jobs):
    client.rpush("jobs", n)
client.rpush("jobs", *["stop"] * len(workers))
for worker in workers:
    worker.join()
assert sorted(done) == list(range(jobs)), "each job runs exactly once, with workers blocked on both nodes"

subscriber = redis.Redis(port=int(sys.argv[2]), decode_responses=True).pubsub()
subscriber.subscribe("news")
assert subscriber.get_message(timeout=10)["type"] == "subscribe"
client.publish("news", "hello")
assert subscriber.get_message(timeout=10)["data"] == "hello"
