"""`preferred-leaders` with real processes, in real time. The crash loop takes five minutes."""
import json
import time

import pytest


def leads(node):
    return node.info("raft_leader") == node.name


def write_until_it_leads(preferred, other):
    """Any error, and any lost or repeated write, fails the test."""
    began = time.monotonic()
    with other.connect() as connection:
        count = connection.call("INCR", "count")
        while f"raft_leader:{preferred}\r".encode() not in connection.call("INFO", "raft"):
            assert time.monotonic() - began < 60, other.info("raft_leader_not_preferred_reason")
            count += 1
            assert connection.call("INCR", "count") == count
    other.cluster.say(f"{preferred} leads after {time.monotonic() - began:.0f} s")


def test_the_preferred_node_leads_again_after_a_restart(cluster):
    other, _, preferred = cluster.start(cluster.add_group("a", "--preferred-leaders", "a3"))
    write_until_it_leads(preferred, other)
    for stop in [preferred.stop] * 4 + [preferred.kill]:
        stop()
        cluster.wait("the reason", lambda: "not the preferred one: a3 is unreachable" in cluster.admin("status", other.address, check=False).stdout)
        preferred.start()
        write_until_it_leads(preferred, other)
    assert "preferred" not in cluster.admin("status", other.address, check=False).stdout


@pytest.mark.starts_first
@pytest.mark.parametrize("period", [None, 13], ids=["whenever it leads", "every 13 s"])
def test_a_node_in_a_crash_loop_gets_at_most_three_transfers(cluster, period):
    other, _, preferred = group = cluster.start(cluster.add_group("a"))
    cluster.make_leader(other)
    other.call("CONFIG", "SET", "preferred-leaders", preferred.name)
    began = started = time.monotonic()
    while time.monotonic() - began < 300:
        time.sleep(0.2)
        if time.monotonic() - started > period if period else other.info("raft_leader") == preferred.name:
            preferred.kill()
            cluster.leader(group)
            preferred.start()
            started = time.monotonic()
    assert 1 <= sum(node.output().count("to the preferred leader") for node in group) <= 3


def test_shards_share_one_list_and_status_explains_an_operators_choice(cluster):
    config = cluster.directory / "troupe.conf"
    config.write_text("preferred-leaders = a2 b3\n")
    a, b = (cluster.start(cluster.add_group(name, "--topology=sharded", "--config", config)) for name in "ab")
    cluster.join_shards([a, b])
    cluster.wait("the preferred leaders", lambda: leads(a[1]) and leads(b[2]))
    cluster.make_leader(b[0])
    cluster.await_health(a[0])
    assert "an operator has moved the leader" in cluster.admin("status", a[0].address).stdout
    first, second = json.loads(cluster.admin("status", "--json", a[0].address).stdout)["shards"]
    assert first["leader_not_preferred_reason"] is None
    assert second["leader_not_preferred_reason"].startswith("b3 must wait")


def test_a_backup_keeps_the_list(cluster):
    [node], [restored] = cluster.start(cluster.add_group("a", numbers=[1])), cluster.add_group("b", numbers=[1])
    node.call("CONFIG", "SET", "preferred-leaders", "a1")
    cluster.admin("backup", node.address, cluster.directory / "backup")
    cluster.admin("restore", cluster.directory / "backup", restored.data)
    restored.start().await_info("raft_leader_not_preferred_reason", "a1 is not a member")
