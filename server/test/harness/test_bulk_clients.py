"""Large pipelines of redis-py and ioredis with their default settings, through a follower."""
import contextlib
import hashlib
import socket
import time

import pytest
import redis

from client import command
from cluster import ROOT
from survival.attacks import limit_memory

KB, MB = 10**3, 10**6
SHAPES = ["writes", "reads", "both", "small"]


@pytest.fixture
def follower(cluster):
    group = cluster.start(cluster.add_group("a"))
    cluster.make_leader(group[0])
    return group[1]


def connect(server, ca=None):
    """The timeout only ends a test that hangs."""
    return redis.Redis("127.0.0.1", server.port, socket_timeout=60, ssl=bool(ca), ssl_ca_certs=ca)


def run_pipeline(client, commands, transaction=False):
    pipeline = client.pipeline(transaction=transaction)
    for words in commands:
        pipeline.execute_command(*words)
    return pipeline.execute()


def commands_of(shape, megabytes):
    """bulk.mjs has the same. `reads` needs the keys of `writes`."""
    for n in range(megabytes * {"writes": 1000, "reads": 1000, "both": 100, "small": 20_000}[shape]):
        key = f"{n:0200}"
        if shape in ("writes", "both"):
            yield "SET", key, key * (5 if shape == "writes" else 50)
        yield from {"writes": [], "small": [("INCRBY", n % 1000, 10**12)]}.get(shape, [("GET", key)])


def digests(cluster, library, server, megabytes, ca=None):
    """A hash of the replies to the pipeline of each shape."""
    for shape in SHAPES:
        began = time.monotonic()
        if library == "ioredis":
            yield cluster.run("node", ROOT / "server/test/clients/bulk.mjs", server.port, shape, megabytes, ca or "").stdout
        else:
            yield hashlib.sha1(repr(run_pipeline(connect(server, ca), commands_of(shape, megabytes))).encode()).hexdigest()
        cluster.say(f"{server}: {shape} took {time.monotonic() - began:.1f} s")


@pytest.mark.parametrize("megabytes", [20, pytest.param(100, marks=pytest.mark.valkey)])
@pytest.mark.parametrize("transport", ["plain", "tls"])
@pytest.mark.parametrize("library", ["redis-py", "ioredis"])
def test_a_pipeline_gets_all_its_replies(cluster, request, library, transport, megabytes):
    reference = request.getfixturevalue("valkey") if megabytes == 100 else cluster.start_redis("redis")
    files = cluster.directory / "tls"
    cluster.admin("certificates", files, "127.0.0.1")
    leader, follower, _ = cluster.start(cluster.add_group("a"))
    cluster.make_leader(leader)
    if ca := transport == "tls" and files / "ca.pem":
        follower.stop()
        follower.arguments += ["--tls-cert", files / "127.0.0.1.pem", "--tls-key", files / "127.0.0.1.key"]
        follower.start()
        cluster.wait("TLS", lambda: cluster.run("redis-cli", "--tls", "--cacert", ca, "-p", follower.port, "DEL", "k", check=False).stdout == "0\n")
    assert list(digests(cluster, library, follower, megabytes, ca)) == list(digests(cluster, library, reference, megabytes))


def test_a_transaction_that_is_too_long_is_told_what_to_do(follower):
    with pytest.raises(redis.ResponseError, match="the limit is 16 MB. Split it, or pipeline without MULTI"):
        run_pipeline(connect(follower), (("SET", n, "x" * 200) for n in range(200_000)), transaction=True)
    assert follower.call("DBSIZE") == 0


def test_a_command_that_is_too_long_makes_ioredis_repeat_nothing(cluster, follower):
    assert cluster.run("node", ROOT / "server/test/clients/bulk.mjs", follower.port, "oversized").stdout.count("the limit is 16 MB") == 2
    assert follower.call("GET", "n") == b"1"


@pytest.mark.parametrize("size, count, writes", [(200 * KB, 3000, 0), (3 * MB, 200, 0), (200 * KB, 3000, 1)])
def test_large_replies_may_follow_small_ones(follower, size, count, writes):
    follower.call("SET", "large", "x" * size)
    with follower.connect() as client:
        client.send([command("GET", "absent")] * 2000 + [command("GET", "large"), *[command("INCR", "n")] * writes] * count)
        time.sleep(6)  # paused reads must not time out
        assert [client.link.read_response() for _ in range(2000)] == [None] * 2000
        for n in range(count):
            assert len(client.link.read_response()) == size
            assert not writes or client.link.read_response() == n + 1


@pytest.mark.parametrize("last", [("SET", "key", "value"), ("WATCH", "key")], ids=lambda words: words[0])
def test_one_write_may_follow_large_replies(follower, last):
    follower.call("SET", "large", "x" * 2 * MB)
    with follower.connect() as client:
        client.pipeline([command("EXISTS", "absent")] * 2000)
        client.send([command("GET", "large")] * 200 + [command(*last)])
        time.sleep(3)
        assert [len(client.link.read_response()) for _ in range(201)] == [2 * MB] * 200 + [len("OK")]


def test_the_idle_timeout_closes_a_client_whose_reads_are_paused(cluster, follower):
    follower.call("SET", "large", "x" * 200 * KB)
    follower.call("CONFIG", "SET", "timeout", 2)
    with follower.connect() as client:
        client_id = client.call("CLIENT", "ID")
        client.send([command("EXISTS", "absent")] * 2000 + [command("GET", "large")] * 500)
        cluster.wait("the timeout", lambda: not follower.call("CLIENT", "LIST", "ID", client_id))


def test_a_client_that_reads_one_reply_for_seconds_counts_as_reading(cluster, follower):
    follower.call("SET", "large", "x" * 15 * MB)
    follower.call("CONFIG", "SET", "client-query-buffer-limit", "1mb")
    with socket.create_connection((follower.host, follower.port), 60) as link, link.makefile("rb") as replies:
        link.sendall(command("GET", "large"))
        replies.readline()
        cluster.in_background(link.sendall, command("SET", "key", "x" * 100 * KB) * 100)
        for _ in range(150):
            assert len(replies.read(100 * KB)) == 100 * KB
            time.sleep(0.04)
        assert replies.read(502) == b"\r\n" + b"+OK\r\n" * 100


def test_a_client_that_reads_while_it_sends_may_exceed_the_query_buffer_limit(cluster, follower):
    follower.call("CONFIG", "SET", "client-query-buffer-limit", "1mb")
    with socket.create_connection((follower.host, follower.port), 60) as link, link.makefile("rb") as replies:
        cluster.in_background(link.sendall, command("ECHO", "x" * 100 * KB) * 500)
        for _ in range(500):
            assert len(replies.readline() + replies.readline()) == 100 * KB + 11
            time.sleep(0.01)


def test_clients_that_never_read_neither_exhaust_a_node_nor_stop_the_others(cluster):
    leader, node, _ = cluster.start(limit_memory(cluster.add_group("a"), 400 * MB))
    cluster.make_leader(leader)
    node.call("SET", "value", "x" * 10 * KB)

    def send_until_disconnected():
        with socket.create_connection((node.host, node.port), 60) as link, contextlib.suppress(ConnectionError):
            for _ in range(10_000):
                link.sendall(command("GET", "value") * 5000)
            raise AssertionError("the node has taken 1 GB")
    with node.connect() as client:
        senders = [cluster.in_background(send_until_disconnected) for _ in range(100)]
        # Until the node has seen that they do not read, it evicts whichever client holds the most.
        cluster.wait("the senders", lambda: node.number("connected_clients") > 100 or "disconnected client" in node.output())
        time.sleep(0.3)
        while any(sender.is_alive() for sender in senders):
            client.call("SET", "large", "x" * 5 * MB)
            assert client.call("STRLEN", "large") == 5 * MB
            time.sleep(0.2)
    assert "disconnected client" in node.output()
