"""What the clients of every node get while one node is in each condition (server/docs/reference/conditions.md)."""
import contextlib
import os
import threading
import time

import pytest

from client import Refusal, command
from node import Process
from test_links import MBIT, start_behind_relay
from test_reload import MIB, RELOAD, PackedHashes, crawling, fill, limit

ROLES = pytest.mark.parametrize("role", ["follower", "leader"])


class Listeners(contextlib.AbstractContextManager):
    """A subscriber, a blocked client and a tracking client of one node."""

    def __init__(self, node):
        self.node, self.queue = node, f"jobs:{node}"
        self.subscriber, self.worker, self.tracker = self.all = [node.connect(timeout=30) for _ in range(3)]
        self.subscriber.call("SUBSCRIBE", f"news:{node}")
        self.tracker.call("CLIENT", "TRACKING", "ON")
        worker_id = self.worker.call("CLIENT", "ID")  # blocked_clients counts those of all nodes
        self.worker.send([command("BLPOP", self.queue, 0)])
        node.cluster.wait("the worker to block", lambda: b" flags=b " in node.call("CLIENT", "LIST", "ID", worker_id))

    def __exit__(self, *_):
        for client in self.all:
            client.__exit__()

    def expect_events(self, sender):
        sender.call("PUBLISH", f"news:{self.node}", "hello")
        sender.call("RPUSH", self.queue, "job")
        assert self.subscriber.link.read_response()[2] == b"hello"
        assert self.worker.link.read_response()[1] == b"job"
        assert self.tracker.call("ECHO", "still here")

    def expect_disconnection(self):
        for client in self.all:
            with pytest.raises(ConnectionError), client.closing_on_error():  # and not a TimeoutError
                client.link.read_response()


def start(cluster, role, *arguments, size=None):
    """Returns the node under test, and the two others. Only the former has a memory limit."""
    node, *others = group = cluster.add_group("a", *arguments)
    if size:
        limit(cluster, node, "ulimit", size)
    cluster.start(group)
    cluster.make_leader(node if role == "leader" else others[0])
    return node, others


def await_condition(cluster, observer, node, name):
    """`troupe-admin status` must name it, both in the table and as a problem."""
    def is_named():
        lines = [line.split() for line in cluster.admin("status", observer.address, check=False).stdout.splitlines()]
        return (any(words[:1] == [node.name] and name in words for words in lines) and
                any(words[:2] == [node.name, "is"] and name.split("-")[0] in words[2] for words in lines))
    cluster.wait(f"{node} to be {name}", is_named, seconds=30)


def await_condition_to_end(cluster, node):
    cluster.wait(f"{node} to be ready", lambda: not node.info("raft_unready_reason") and node.has_voters(3))


def expect_service(cluster, nodes, listeners=()):
    """Once they have a leader of their own, the first attempts must succeed."""
    for node in nodes:
        cluster.wait("a healthy leader", lambda: node.info("raft_leader") in [other.name for other in nodes])
        assert node.call("SET", f"probe:{node}", "value") == b"OK"
        assert node.call("GET", f"probe:{node}") == b"value"
    for clients in listeners:
        clients.expect_events(nodes[0])


def expect_refusal(node, error):
    for words in ["SET", "probe", "value"], ["GET", "probe"], ["BLPOP", "probe", 0]:
        with pytest.raises(Refusal, match=f"^({error})"):
            node.call(*words, timeout=20)
    assert node.info("raft_unready_reason")


def listen(cluster, nodes):
    return [cluster.enter_context(Listeners(node)) for node in nodes]


@contextlib.contextmanager
def writing(cluster, node, size):
    """Writes ten values a second."""
    has_ended = threading.Event()

    def write():
        while not has_ended.wait(0.1):
            node.call("SET", "load", cluster.random.randbytes(size))
    writer = cluster.in_background(write)
    yield
    has_ended.set()
    writer.join()


@ROLES
def test_unreachable(cluster, role):
    node, others = start(cluster, role)
    own, *listeners = listen(cluster, [node, *others])
    node.pause()
    await_condition(cluster, others[0], node, "unreachable")
    expect_service(cluster, others, listeners)
    node.resume()
    await_condition_to_end(cluster, node)
    expect_service(cluster, [node, *others], [own])


def test_lagging(cluster):
    relay, (leader, other, node) = start_behind_relay(cluster)
    own, *listeners = listen(cluster, [node, leader, other])
    relay.slow(leader, node, 4 * MBIT)
    with writing(cluster, leader, 100_000):
        await_condition(cluster, other, node, "lagging")
        cluster.wait("the node to know it", lambda: "is lagging" in node.info("raft_unready_reason"))
        expect_service(cluster, [leader, other], listeners)
    assert node.call("SET", "probe", "late") == b"OK"
    relay.heal()
    await_condition_to_end(cluster, node)
    expect_service(cluster, [node, leader, other], [own])


def test_catching_up(cluster):
    relay, (leader, other, node) = start_behind_relay(cluster)
    listeners = listen(cluster, [leader, other])
    node.stop()
    for _ in range(100):
        leader.call("SET", "load", cluster.random.randbytes(100_000))
    relay.slow(leader, node, 12 * MBIT)
    node.start()
    await_condition(cluster, other, node, "catching-up")
    assert node.info("raft_unready_reason")
    expect_service(cluster, [leader, other], listeners)
    assert node.call("GET", f"probe:{leader}") == b"value"
    await_condition_to_end(cluster, node)


def test_stalled(cluster):
    relay, (leader, other, node) = start_behind_relay(cluster)
    own, *listeners = listen(cluster, [node, leader, other])
    relay.silence(leader, node)
    with writing(cluster, leader, 10):
        await_condition(cluster, other, node, "stalled")
        expect_service(cluster, [leader, other], listeners)
        own.expect_disconnection()


@pytest.mark.large
def test_a_stalled_leader(cluster):
    """Its disk hangs. A leader neither lags nor catches up for longer than a moment, because entries commit on it first."""
    node, others = start(cluster, "leader")
    own, *listeners = listen(cluster, [node, *others])
    disk = Process(cluster, "disk", ["strace", "-fqo", os.devnull, "-p", node.child.pid, "--trace=fdatasync",
                                     "--inject=fdatasync:delay_enter=100000000"]).start()
    with writing(cluster, others[0], 10):
        await_condition(cluster, others[0], node, "stalled")
        expect_service(cluster, others, listeners)
        assert node.info("raft_unready_reason")
    disk.kill()
    await_condition_to_end(cluster, node)
    expect_service(cluster, [node, *others], [own])


@pytest.mark.parametrize("role", ["follower", pytest.param("leader", marks=pytest.mark.large)])
def test_loading(cluster, role):
    node, others = start(cluster, role)
    listeners = listen(cluster, others)
    fill(others[0], "key", 1700, 300 * MIB)
    cluster.wait("the data", lambda: node.call("DBSIZE"))
    node.call("SAVE")
    node.kill()
    node.start()
    cluster.wait("the load", lambda: node.output().count("listening for clients") == 2)
    with crawling(node):
        await_condition(cluster, others[0], node, "loading")
        expect_service(cluster, others, listeners)
        expect_refusal(node, "LOADING")
    await_condition_to_end(cluster, node)


@ROLES
@pytest.mark.large
def test_reloading(cluster, role):
    node, others = start(cluster, role, size=1024 * MIB)
    data = PackedHashes(cluster, others[0])
    own, *listeners = listen(cluster, [node, *others])
    data.shrink_at_random(until=lambda: RELOAD in node.output())
    with crawling(node):
        await_condition(cluster, others[0], node, "reloading")
        expect_service(cluster, others, listeners)
        expect_refusal(node, "LOADING")
        assert others[0].number("maxmemory") == data.maxmemory
    await_condition_to_end(cluster, node)
    expect_service(cluster, [node, *others], [own])
    assert node.output().count(RELOAD) == 1


@pytest.mark.parametrize("role, source", [("follower", "log"), ("leader", "snapshot")])
def test_halted_after_a_restart_with_less_memory(cluster, role, source):
    node, others = start(cluster, role)
    listeners = listen(cluster, others)
    keys = fill(others[0], "key", 7000, 450 * MIB)
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
    if source == "snapshot":
        node.call("SAVE")
    maxmemory = others[0].number("maxmemory")
    node.stop()
    limit(cluster, node, "ulimit", 400 * MIB)
    with writing(cluster, others[0], 10):  # not one of them may fail
        node.start()
        cluster.wait("the node to halt", lambda: "Restart it with more memory" in node.output())
        time.sleep(2.5)  # the leader looks at the nodes' memory once per second
    for _ in range(100):  # it must have the memory to store them
        others[0].call("SET", "load", cluster.random.randbytes(MIB))
    expect_service(cluster, others, listeners)
    await_condition(cluster, others[0], node, "halted")
    assert f"It has {400 * MIB // 10**6} MB, and 4" in cluster.admin("status", others[0].address, check=False).stdout
    expect_refusal(node, "OOM The data does not fit")
    with pytest.raises(Refusal, match="^OOM The data does not fit"):
        node.call("SUBSCRIBE", "news")
    assert others[0].number("maxmemory") == maxmemory

    node.stop()
    limit(cluster, node, "ulimit", 1200 * MIB)
    node.start()
    await_condition_to_end(cluster, node)
    assert node.call("DBSIZE") == others[0].call("DBSIZE")
    cluster.wait("the node to count again", lambda: others[0].number("maxmemory") == (1200 * MIB - 300 * 10**6) // 3 * 2)


def test_halted_while_it_runs(cluster):
    """Only an explicit maxmemory lets the data outgrow a node that the others know."""
    node, others = start(cluster, "follower", "--maxmemory=1gb", size=400 * MIB)
    own, *listeners = listen(cluster, [node, *others])
    node.pause()
    cluster.wait("the node to be missed", lambda: not others[0].has_voters(3))
    fill(others[0], "key", 7000, 450 * MIB)
    node.resume()
    cluster.wait("the node to halt", lambda: "Restart it with more memory" in node.output())
    own.expect_disconnection()
    cluster.wait("its subscriber not to count", lambda: others[0].call("PUBLISH", f"news:{node}", "hello") == 0)
    await_condition(cluster, others[0], node, "halted")
    expect_service(cluster, others, listeners)
    expect_refusal(node, "OOM The data does not fit")


@pytest.mark.large
def test_deletions_bring_back_a_cluster_whose_majority_is_short_of_memory(cluster):
    large, *small = group = cluster.add_group("a", "--maxmemory=1gb")
    for node in small:
        limit(cluster, node, "ulimit", 400 * MIB)
    cluster.make_leader(cluster.start(group)[0])
    with pytest.raises(Refusal, match="^OOM The node a[23] is out of memory"):
        fill(large, "key", 7000, 450 * MIB)
    for node in group:
        with pytest.raises(Refusal, match="^OOM"):
            node.call("SET", "more", "x" * MIB)
    for first in range(0, large.call("DBSIZE") // 2, 100):
        large.call("DEL", *(f"key{n}" for n in range(first, first + 100)))
    for node in group:
        cluster.wait(f"a write through {node}", lambda: node.call("SET", "more", "x" * MIB))
