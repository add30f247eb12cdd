"""Slow and silent links between real nodes, also between this release and the previous one."""
import contextlib
import itertools
import time

import pytest

from client import Refusal, command
from relay import Relay

MB = MBIT = 1_000_000
MAX_ELECTION_SECONDS = 1.3  # with the default --election-timeout
SLOT = 3300  # that of {b}


def start_behind_relay(cluster, programs=None):
    """Returns a relay and three nodes, of which the first leads. `programs` gives some positions another release."""
    group = cluster.add_group("a")
    for position, directory in (programs or {}).items():
        group[position].programs = directory
    relay = Relay(cluster, group)
    cluster.start(group)
    cluster.make_leader(group[0])
    for node in group:
        node.call("SET", "small", "value")
    return relay, group


def slow_all(relay, bits_per_second):
    for link in itertools.combinations(relay.nodes, 2):
        relay.slow(*link, bits_per_second)


def silence_open_connections(relay, links):
    for link in links:
        relay.silence(*link)
    relay.heal()


@contextlib.contextmanager
def without_election(nodes):
    def leaders():
        return [(node.info("raft_leader"), node.info("raft_term")) for node in nodes]
    before = leaders()
    yield
    time.sleep(2 * MAX_ELECTION_SECONDS)  # copies of a large frame may still be under way
    assert leaders() == before


@contextlib.contextmanager
def in_large_frame(cluster, relay, leader):
    """Begins the block when both followers have received the start of a write of 15 MB."""
    slow_all(relay, 100 * MBIT)
    with leader.connect() as client:
        client.send([command("SET", "large", cluster.random.randbytes(15 * MB))])
        cluster.wait("the frame", lambda: all(relay.carried_bytes[leader, node] > MB for node in leader.group if node is not leader))
        yield


def await_successor(followers, seconds):
    """Returns the time at which one of them leads. Asks more often than `cluster.wait` would."""
    deadline = time.monotonic() + seconds
    while not any(node.info("raft_leader") == node.name for node in followers):
        assert time.monotonic() < deadline, "the leader was not replaced"
        time.sleep(0.02)
    return time.monotonic()


@pytest.mark.parametrize("origin", ["leader", "follower"])
@pytest.mark.parametrize("megabytes, mbits", [(15, 100), (3, 8)])
def test_a_large_write_causes_no_election(cluster, origin, megabytes, mbits):
    relay, group = start_behind_relay(cluster)
    value = cluster.random.randbytes(megabytes * MB)
    slow_all(relay, mbits * MBIT)
    with without_election(group):
        began = time.monotonic()
        group[origin == "follower"].call("SET", "large", value, timeout=30)
        cluster.say(f"the SET took {time.monotonic() - began:.1f} s")
        for node in group:
            node.call("SET", "small", "later")
            assert node.call("STRLEN", "large") == len(value)
    assert len(value) < max(relay.carried_bytes.values()) < 1.1 * len(value), "the value crosses each link once"


def write_from_sixty_clients(cluster, nodes, seconds, pause=0):
    """Returns the start and the end of each SET of 100 KB that has succeeded, in seconds since the first."""
    value, began, writes = cluster.random.randbytes(100_000), time.monotonic(), []

    def write(node):
        with node.connect() as client:
            while (start := time.monotonic() - began) < seconds:
                with contextlib.suppress(Refusal):
                    client.call("SET", "medium", value)
                    writes.append((start, time.monotonic() - began))
                time.sleep(pause)
    for writer in [cluster.in_background(write, nodes[n % len(nodes)]) for n in range(60)]:
        writer.join()
    return writes


@pytest.mark.parametrize("is_mixed", [False, pytest.param(True, marks=pytest.mark.old_release)], ids=["same release", "old followers"])
def test_a_leader_with_a_slow_uplink_is_replaced(cluster, request, is_mixed):
    relay, (leader, *followers) = start_behind_relay(cluster, dict.fromkeys([1, 2], request.getfixturevalue("old_release")) if is_mixed else {})
    relay.slow_uplink(leader, 10 * MBIT)
    writes = write_from_sixty_clients(cluster, followers, seconds=20, pause=0.5)
    cluster.say(f"the last slow write ended after {max(end for start, end in writes if end - start > 2):.1f} s")
    assert followers[0].info("raft_leader") != leader.name
    assert sum(start > 15 and end - start < 5 for start, end in writes) >= 60


@pytest.mark.large
def test_a_saturating_load_on_fast_links_causes_no_election(cluster):
    group = cluster.start(cluster.add_group("a", "--retention=0"))
    with without_election(group):
        assert write_from_sixty_clients(cluster, group, seconds=12)


@pytest.mark.xdist_group("syncs")  # never beside the tests whose syncs would delay the votes
def test_a_leader_that_is_paused_within_a_frame_is_replaced(cluster):
    relay, (leader, *followers) = start_behind_relay(cluster)
    with in_large_frame(cluster, relay, leader):
        leader.pause()
        elected_at = await_successor(followers, seconds=10)
    assert all(relay.carried_bytes[leader, node] < 15 * MB for node in followers), "the pause came too late"
    seconds = elected_at - max(relay.last_carried_at[leader, node] for node in followers)
    cluster.say(f"a new leader {seconds:.2f} s after the last byte")
    assert seconds < MAX_ELECTION_SECONDS + 0.3  # for the votes, their syncs and the polling
    followers[0].call("SET", "small", "later")


def test_a_trickle_does_not_keep_a_leader(cluster):
    relay, (leader, *followers) = start_behind_relay(cluster)
    with in_large_frame(cluster, relay, leader):
        began = time.monotonic()
        for node in followers:
            relay.slow(leader, node, 16_000)
        cluster.say(f"a new leader after {await_successor(followers, seconds=60) - began:.1f} s")
    followers[0].call("SET", "small", "later")


@pytest.mark.parametrize("origin", ["leader", "follower"])
def test_a_write_that_is_too_slow_gets_one_error(cluster, origin):
    relay, group = start_behind_relay(cluster)
    slow_all(relay, MBIT // 2)  # four minutes
    with group[origin == "follower"].connect(timeout=60) as client:
        with pytest.raises(Refusal, match="^TIMEOUT"):
            client.call("SET", "large", cluster.random.randbytes(15 * MB))
        assert client.call("ECHO", "next") == b"next"
    for node in group:
        cluster.wait(f"a write through {node}", lambda: node.call("SET", "small", "later"), seconds=40)


@pytest.mark.parametrize("is_mixed", [False, pytest.param(True, marks=pytest.mark.old_release)], ids=["same release", "one old node"])
def test_silent_connections_are_replaced(cluster, request, is_mixed):
    relay, group = start_behind_relay(cluster, {1: request.getfixturevalue("old_release")} if is_mixed else {})
    silence_open_connections(relay, itertools.combinations(group, 2))
    began = time.monotonic()
    for node in group:
        cluster.wait(f"a write through {node}", lambda: node.call("SET", "small", "later"), seconds=15)
    cluster.say(f"writes succeed after {time.monotonic() - began:.1f} s")


@pytest.mark.parametrize("old", [0, 1], ids=["old sender", "old receiver"])
def test_a_slow_frame_finishes_between_releases(cluster, old_release, old):
    relay, (leader, slow, _) = start_behind_relay(cluster, {old: old_release})
    relay.slow(leader, slow, 2 * MBIT)  # twelve seconds, in which no echo returns
    with without_election([leader]):
        leader.call("SET", "large", cluster.random.randbytes(3 * MB))
        index = leader.number("raft_applied_index")
        cluster.wait("the frame to arrive", lambda: slow.number("raft_applied_index") >= index, seconds=90)
    assert relay.carried_bytes[leader, slow] > 3 * MB


@pytest.mark.parametrize("fault", ["slow", "silent"])
def test_a_slot_moves_between_shards(cluster, fault):
    sources, targets = (cluster.add_group(name, "--topology=sharded") for name in "ab")
    relay = Relay(cluster, sources + targets)
    cluster.start(sources, targets)
    cluster.join_shards([sources, targets])
    source, target = cluster.leader(sources), cluster.leader(targets)
    value = cluster.random.randbytes(3 * MB)
    source.call("SET", "{b}large", value)
    move = ["CLUSTER", "SETSLOT", SLOT, "MIGRATING", target.call("CLUSTER", "MYID")]
    with without_election(relay.nodes):
        if fault == "slow":
            for link in itertools.product(sources, targets):
                relay.slow(*link, 2 * MBIT)
            source.call(*move)
        else:
            silence_open_connections(relay, itertools.product(sources, targets))
            cluster.wait("a move that succeeds", lambda: source.call(*move), seconds=30)
        assert cluster.wait("the key", lambda: target.call("GET", "{b}large")) == value
    assert relay.carried_bytes[source, target] > len(value), "the shards have bypassed the relay"
