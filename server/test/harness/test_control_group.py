"""Nodes whose control group has another process that holds memory for a while (server/docs/design/exhaustion.md)."""
import itertools
import re
import sys

import pytest

from bulk_jobs import pipe
from client import Refusal, command
from node import Process
from test_conditions import await_condition, await_condition_to_end
from test_reload import fill, limit
from troubles.trial import store_random_values

MB = 10**6
BLAME, ADVICE = "other processes of its control group", "Restart it with more memory"


def start_neighbour(cluster, node, size):
    """Starts a process that holds memory in the node's control group."""
    script = f"import signal; memory = b'x' * {size}; print('holding', flush=True); signal.pause()"
    neighbour = Process(cluster, "neighbour", [*node.wrapper, sys.executable, "-c", script]).start()
    cluster.wait("the neighbour's memory", lambda: "holding" in neighbour.output())
    return neighbour


def start(cluster, size, *arguments, numbers=(1, 2, 3)):
    """Returns nodes, of which the first leads, and the last has a control group."""
    group = cluster.add_group("a", *arguments, numbers=numbers)
    limit(cluster, group[-1], "cgroup", size)
    cluster.make_leader(cluster.start(group)[0])
    return group


def await_halt(cluster, node):
    cluster.wait("the node to halt", lambda: "this node is halted" in node.output())
    with pytest.raises(Refusal, match="^OOM"):
        node.call("GET", "key0")


def expect_to_resume(cluster, node, neighbour, keys):
    neighbour.kill()
    assert cluster.wait("the node to resume", lambda: node.call("DBSIZE"), seconds=30) == keys
    cluster.wait("a write", lambda: node.call("DEL", "key0") >= 0)
    assert BLAME in node.output() and ADVICE not in node.output()


@pytest.mark.parametrize("source, role", [("log", "follower"), ("snapshot", "leader"), ("received snapshot", "follower"),
                                          ("log", "single"), ("snapshot", "single")])
def test_a_node_that_restarts_beside_a_neighbour_resumes(cluster, source, role):
    group = start(cluster, 1000 * MB, "--retention=0", numbers=[1] if role == "single" else [1, 2, 3])
    node = group[-1]
    if role == "leader":
        cluster.make_leader(node)
    if source == "received snapshot":
        node.stop()
        for value in [cluster.random.randbytes(7 * MB)] * 5 + [""]:  # log segments, which the snapshot then frees
            group[0].call("SET", "key0", value)
    keys = fill(group[0], "key", 7000, 450 * MB)
    if source == "received snapshot":
        # The leader would keep its entries for a node that it has heard from in the last seconds. A follower does not.
        assert cluster.wait("the data", lambda: group[1].call("DBSIZE")) == keys
        group[1].save()
        cluster.make_leader(group[1])
    else:
        assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
        if source == "snapshot":
            node.save()
        node.stop()
    # A single node knows only the data that it has replayed, and here that is more than half of its capacity.
    neighbour = start_neighbour(cluster, node, (530 if (source, role) == ("log", "single") else 700) * MB)
    node.start()
    await_halt(cluster, node)
    assert node.snapshots_received() == (source == "received snapshot")
    expect_to_resume(cluster, node, neighbour, keys)


def test_a_node_stores_the_writes_of_a_long_shortage_and_resumes(cluster):
    leader, _, node = start(cluster, 1000 * MB)
    keys = 1000 + fill(leader, "key", 7000, 440 * MB)
    cluster.wait("the data", lambda: node.call("DBSIZE"))
    node.stop()
    neighbour = start_neighbour(cluster, node, 700 * MB)
    node.start()
    await_condition(cluster, leader, node, "halted")
    for _ in range(30):  # bursts of twice its reserve in all
        store_random_values(leader, 1000)
    status = cluster.admin("status", leader.address, check=False).stdout
    expect_to_resume(cluster, node, neighbour, keys)
    assert re.search(rf"{node} is halted, although its \d+ MB should hold", status) and "more memory" not in status
    await_condition_to_end(cluster, node)
    cluster.compare_checksums(leader)


def test_a_node_that_is_full_beside_a_lasting_neighbour_restarts(cluster):
    leader, _, node = start(cluster, 1000 * MB)
    start_neighbour(cluster, node, 600 * MB)
    with pytest.raises(Refusal, match=f"^OOM The node {node} is out of memory"):
        for key in itertools.count():
            node.call("SETRANGE", key, 100_000, "x")
    node.stop()
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == leader.call("DBSIZE")


def test_a_node_does_not_judge_its_snapshot_by_a_small_beginning(cluster):
    """Small keys take several times their size in a snapshot, and the large ones behind them do not."""
    [node] = start(cluster, 1000 * MB, numbers=[1])
    pipe(cluster, node, [command("MSET", *(word for n in range(first, first + 1000) for word in (f"key{n}", "")))
                         for first in range(0, 1_500_000, 1000)]).join()
    with node.connect() as client:
        client.call("SELECT", 1)
        client.call("SETRANGE", "large", 300 * MB, "x")
    node.save()
    node.stop()
    neighbour = start_neighbour(cluster, node, 880 * MB)
    node.start()
    await_halt(cluster, node)
    expect_to_resume(cluster, node, neighbour, 1_500_000)


@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_a_node_that_is_too_small_even_without_its_neighbour_says_what_it_needs(cluster, source):
    [node] = start(cluster, 1000 * MB, numbers=[1])
    keys = fill(node, "key", 7000, 400 * MB)
    if source == "snapshot":
        node.save()
    node.stop()
    limit(cluster, node, "cgroup", 330 * MB)
    neighbour = start_neighbour(cluster, node, 150 * MB)
    node.start()
    await_halt(cluster, node)
    neighbour.kill()
    advice = cluster.wait("advice", lambda: re.search(rf"{ADVICE}.* needs (\d+) MB", node.output()))
    node.stop()
    limit(cluster, node, "cgroup", int(advice[1]) * MB)
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
