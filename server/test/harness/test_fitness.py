"""Which node succeeds the leader."""
import time

import pytest

from client import command


def has_led(node):
    return node.output().count("became leader")


@pytest.fixture
def group(cluster):
    """The second node would be the first choice, because it has the lower id."""
    group = cluster.start(cluster.add_group("a"))
    cluster.make_leader(group[0])
    return [group[0], *sorted(group[1:], key=lambda node: node.info("raft_node_id"))]


def add_data_that_loads_slowly(group):
    with group[0].connect() as client:
        client.call("ZADD", 0, *[word for n in range(100_000) for word in (n * 7919 % 100_003, n)])
        client.pipeline([command("COPY", 0, key) for key in range(1, 50)])
    for node in group:
        node.call("SAVE")


@pytest.mark.parametrize("ending", ["stop", "kill"])
@pytest.mark.large
def test_a_loading_follower_does_not_succeed_the_leader(cluster, group, ending):
    leader, loading, ready = group
    add_data_that_loads_slowly(group)
    cluster.make_leader(leader)
    loading.stop()
    terms = has_led(loading)
    loading.start().await_info("loading", 1)
    time.sleep(1)  # a node that has just started grants no vote
    assert loading.info("loading") == "1", "the load was too short for this test"
    began = time.monotonic()
    getattr(leader, ending)()
    cluster.wait("a write", lambda: ready.call("SET", "key", "value"))
    cluster.say(f"writes succeed after {time.monotonic() - began:.2f} s")
    assert cluster.leader(group) is ready and has_led(loading) == terms


@pytest.mark.large
def test_nodes_that_are_all_loading_elect_a_leader(cluster, group):
    add_data_that_loads_slowly(group)
    for node in group:
        node.kill()
    cluster.start(group)
    assert cluster.wait("the data", lambda: group[0].call("DBSIZE")) == 50


def test_a_leader_that_stops_passes_over_a_draining_follower(cluster, group):
    leader, draining, other = group
    draining.call("CONFIG", "SET", "draining", "yes")
    time.sleep(3)  # the peers learn of it within a second
    leader.stop()
    assert cluster.leader(group) is other
