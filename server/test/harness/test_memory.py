"""Attacks on the memory of nodes under `ulimit -d`. See server/scripts/survival."""
import itertools
import pathlib
import time

import pytest

from client import Refusal, command
from survival.attacks import limit_memory, replace_bitmap_in_scripts, transact, write_bitmaps

MB = 10**6


def check_restart(cluster, group, keys):
    for node in group:
        node.kill()
    cluster.start(group)
    for node in group:
        assert cluster.wait(f"{node} to serve", lambda: node.call("DBSIZE")) == keys


def test_replaced_values_do_not_add_up(cluster):
    group = limit_memory(cluster.add_group("a"), 1 << 30)
    for node in group:  # the peak must not include the freed pages that jemalloc keeps for a while
        node.wrapper += ["env", "MALLOC_CONF=dirty_decay_ms:0"]
    cluster.start(group)
    write_bitmaps(group[0])
    assert transact(group[0], [command("BITOP", "AND", "tmp", "a", "b"), command("BITCOUNT", "tmp")] * 12) == [12_500_001, 1] * 12
    assert replace_bitmap_in_scripts(group[1]) == [1] * 90
    check_restart(cluster, group, keys=3)
    peak = max(node.take_peak() for node in group)
    print(f"peak {peak // MB} MB")
    assert peak < 200 * MB


def write_until_refused(node, prefix, accepted):
    """Pipelines writes of 12 KB. Fails on a closed connection, and on any error but -OOM."""
    with node.connect() as connection:
        for batch in itertools.count():
            keys, is_refused = [f"{prefix}:{batch}:{n}" for n in range(5000)], False
            connection.send([command("SETBIT", key, 100_000, 1) for key in keys])
            for key in keys:
                try:
                    connection.link.read_response()
                    accepted.append(key)
                except Refusal as error:
                    assert str(error).startswith("OOM"), error
                    is_refused = True
            if is_refused:
                return


@pytest.mark.parametrize("variant", ["equal nodes", "paused follower", "larger leader"])
def test_a_burst_without_maxmemory_is_refused(cluster, variant):
    leader, _, last = group = limit_memory(cluster.add_group("a"), 512 * MB)
    if variant == "larger leader":
        limit_memory([leader], 2000 * MB)
    cluster.start(group)
    cluster.make_leader(leader)
    leader.call("CONFIG", "SET", "maxmemory", 0)
    if variant == "paused follower":
        last.pause()
    accepted, running = [], [node for node in group if not node.is_paused]
    for client in [cluster.in_background(write_until_refused, running[n % len(running)], n, accepted) for n in range(12)]:
        client.join()
    assert not cluster.failure
    last.resume()
    assert cluster.wait("the follower to serve", lambda: last.call("DBSIZE")) == len(accepted) > 20_000
    check_restart(cluster, group, len(accepted))
    leader.call("FLUSHALL")
    cluster.wait("writes to work again", lambda: leader.call("SET", "k", "v"))


def test_copies_without_maxmemory_fit_after_a_restart(cluster):
    [node] = cluster.start(limit_memory(cluster.add_group("a", numbers=[1]), 512 * MB))
    node.call("CONFIG", "SET", "maxmemory", 0)
    node.call("SETRANGE", 0, 30 * MB, "x")
    with pytest.raises(Refusal, match="^OOM"):
        for keys in range(1, 30):
            node.call("COPY", 0, keys)
    node.call("BGSAVE")
    cluster.wait("a snapshot", node.snapshot_index)
    check_restart(cluster, [node], keys)


def test_scattered_deletions_do_not_use_up_the_mappings(cluster):
    [node] = cluster.start(limit_memory(cluster.add_group("a", numbers=[1]), 4 << 30))
    keys = list(range(330_000))
    with node.connect() as connection:
        for first in range(0, len(keys), 200):
            connection.pipeline([command("SETRANGE", key, 3999, "x") for key in keys[first:first + 200]])
        cluster.random.shuffle(keys)
        for first in range(0, len(keys) // 2, 1000):
            connection.call("DEL", *keys[first:first + 1000])
    time.sleep(20)  # jemalloc keeps freed pages for ten seconds
    mappings = pathlib.Path(f"/proc/{node.child.pid}/maps").read_text().count("\n")
    print(f"{mappings} mappings")
    assert 10_000 < mappings < 0.75 * int(pathlib.Path("/proc/sys/vm/max_map_count").read_text())
    assert "<jemalloc>" not in node.output()
