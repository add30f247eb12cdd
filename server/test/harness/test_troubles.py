"""Regression tests for what one member's trouble has done to the others, and for the opposite of each fix.

`server/scripts/bench trouble` generates such combinations, and judges the waits."""
import itertools
import re
import time

import pytest

from bulk_jobs import Job, SmallClient, members, pipe, reader_and_writer_on, running
from client import bulks, command
from node import Process
from survival.disturbances import save
from test_conditions import await_condition, await_condition_to_end
from test_flow_control import REQUEST_TIMEOUT
from test_reload import MIB, fill, limit
from troubles.clients import Medium, Reader, Script
from troubles.faults import MB, SlowDisk
from troubles.trial import LARGE_VALUES, overwrite_random_values, store_random_values


def start(cluster, *arguments, size=None):
    """Returns three nodes, of which the first leads, and their disks."""
    group = cluster.add_group("a", *arguments)
    for node in group if size else []:
        limit(cluster, node, "ulimit", size)
    disks = [SlowDisk(node) for node in group]
    cluster.make_leader(cluster.start(group)[0])
    return group, disks


def test_a_follower_whose_disk_hangs_answers_after_a_member_has_joined(cluster):
    """It then writes its list of peers."""
    group, disks = start(cluster)
    follower = group[1]
    cluster.wait("the list of peers", (follower.data / "peers").exists)
    disks[1].set(sync_ms=3_600_000)
    [joiner] = cluster.add_group("a", numbers=[4])
    joiner.group = group
    joiner.arguments += ["--advertise-peer", joiner.peer_address]
    joiner.start()
    cluster.wait("the follower to list the new member", lambda: any(joiner.name in line for line in follower.members()))
    assert follower.call("PING") == b"PONG"


def is_saving(node):
    return node.info("rdb_bgsave_in_progress") == "1"


def unready_reasons(node, is_over):
    reasons = set()
    while not is_over():
        reasons.add(node.info("raft_unready_reason"))
        time.sleep(0.05)
    return reasons - {""}


# ---- Snapshots


def test_a_slow_snapshot_makes_its_node_lag_and_no_other_client_wait(cluster):
    (leader, _, slow), (*_, disk) = start(cluster)
    store_random_values(leader, 4000)
    slow.call("DBSIZE")
    disk.set(bytes_per_second=MB)
    slow.call("BGSAVE")
    with leader.connect(timeout=REQUEST_TIMEOUT) as client:  # after which a library would repeat its request
        for n in range(70):  # within the allowance, but most of the snapshot becomes due
            client.call("SETRANGE", f"sparse{n}", 100_000, "x")
        for length in range(1, 101):  # more than the largest window
            client.call("SET", "large", bytes(100_000))
            assert client.call("RPUSH", "list", "element") == length
    await_condition(cluster, leader, slow, "lagging")
    assert is_saving(slow)
    disk.set()
    await_condition_to_end(cluster, slow)
    assert slow.call("LLEN", "list") == 100


@pytest.mark.large
@pytest.mark.alone
def test_a_member_that_has_recovered_paces_again_and_stays_ready(cluster):
    (leader, _, node), (*_, disk) = start(cluster)
    store_random_values(leader, 10_000)
    save(cluster, leader.group)
    writers = [SmallClient(leader, "SET", "key", cluster.random.randbytes(size)) for size in [20_000] * 3 + [100_000]]
    disk.set(bytes_per_second=10 * MB)
    with running(cluster, writers):
        node.call("BGSAVE", "SCHEDULE")
        await_condition(cluster, leader, node, "lagging")
        disk.set()
        cluster.wait("the snapshot", lambda: not is_saving(node))
        await_condition_to_end(cluster, node)
        job = pipe(cluster, leader, list(members(1000)))
        cluster.wait("the node to pace", lambda: leader.info("raft_pacing_node") == node.name)
        assert not unready_reasons(node, lambda: not job.is_alive())
    assert max(max(client.waits) for client in writers) < 2


@pytest.mark.large
@pytest.mark.alone
def test_a_healthy_node_that_alone_takes_a_large_snapshot_beside_a_job_stays_ready(cluster):
    leader, follower, _ = group = start(cluster)[0]
    pipe(cluster, leader, list(members(1000))).join()
    for n in range(20):  # twenty million members
        leader.call("COPY", "members", n)
    draw = cluster.random.getrandbits
    writes = [command("ZADD", n % 20, *(word for _ in range(1000) for word in (draw(30), draw(60)))) for n in range(1000)]
    for node, job_writes in (follower, writes[:500]), (leader, writes[500:]):
        cluster.wait("the snapshots", lambda: all(each.call("DBSIZE") and not is_saving(each) for each in group))
        await_condition_to_end(cluster, node)
        with running(cluster, reader_and_writer_on([node])) as clients:
            node.call("BGSAVE", "SCHEDULE")
            job = pipe(cluster, leader, job_writes)
            reasons = unready_reasons(node, lambda: not job.is_alive() and not is_saving(node))
        cluster.say(f"the longest wait on {node}: {(longest := max(max(client.waits) for client in clients)):.2f} s")
        assert not reasons and longest < 1


@pytest.mark.large
@pytest.mark.parametrize("slow_disks", [0, 1, 3])
def test_an_endless_job_lets_snapshots_finish_in_bounded_memory_and_log(cluster, slow_disks):
    group, disks = start(cluster, "--retention=0", size=500 * MB)
    writes = [command("SET", n, cluster.random.randbytes(10_000)) for n in range(10_000)]
    pipe(cluster, group[0], writes).join()
    for disk in disks[3 - slow_disks:]:
        disk.set(bytes_per_second=20 * MB)
    snapshots, began = {node: set() for node in group}, time.monotonic()
    with running(cluster, reader_and_writer_on(group[:2])) as clients:
        for first in itertools.cycle(range(0, len(writes), 2000)):
            pipe(cluster, group[0], writes[first:first + 2000]).join()
            for node in group:
                snapshots[node].add(node.snapshot_index())
                assert len(node.files("log")) * 16 * MIB < 1200 * MB
            if min(map(len, snapshots.values())) > 3:
                break
            assert time.monotonic() < began + 180, f"too few snapshots: {snapshots}"
    cluster.say(f"the longest wait: {(longest := max(max(client.waits) for client in clients)):.2f} s")
    assert longest < REQUEST_TIMEOUT


# ---- A slow leader


def term_of(group):
    return max(node.number("raft_term") for node in group)


def overwrite_beside_snapshot(cluster, leader, follower, slow_disks, kind, seconds):
    """Clients write 3 MB/s within their allowances, and a job as much as it may, while the leader takes a snapshot. Returns the
    longest wait of a client of this kind, and the number of elections."""
    store_random_values(follower, LARGE_VALUES)
    save(cluster, leader.group)
    cluster.make_leader(leader)
    first_term = term_of(leader.group)
    for disk in slow_disks:
        disk.set(bytes_per_second=12 * MB)
    with running(cluster, [each(follower, None, n) for n, each in enumerate([kind, Medium, Medium, Medium])]) as clients:
        leader.call("BGSAVE", "SCHEDULE")
        overwrite_random_values(follower, seconds)
    elections = term_of(leader.group) - first_term
    cluster.say(f"the longest wait: {clients[0].longest_wait:.2f} s, with {elections} elections")
    assert not any(client.errors for client in clients)
    return clients[0].longest_wait, elections


@pytest.mark.large
@pytest.mark.alone
@pytest.mark.parametrize("is_preferred", [False, True])
def test_a_leader_with_a_slow_snapshot_hands_over_once_and_no_script_waits(cluster, is_preferred):
    (leader, follower, _), disks = start(cluster, *["--preferred-leaders=a1"] * is_preferred)
    wait, elections = overwrite_beside_snapshot(cluster, leader, follower, disks[:1], Script, seconds=45 if is_preferred else 15)
    assert wait < 2 and elections == 1


@pytest.mark.large
@pytest.mark.alone
def test_on_equally_slow_disks_no_read_waits_and_leadership_does_not_circle(cluster):
    (leader, follower, _), disks = start(cluster)
    wait, elections = overwrite_beside_snapshot(cluster, leader, follower, disks, Reader, seconds=60)
    assert wait < 2 and elections < 3


@pytest.mark.large
@pytest.mark.alone
def test_a_slow_leader_hands_over_to_the_previous_release(cluster, old_release):
    leader, follower, other = group = cluster.add_group("a")
    follower.programs = other.programs = old_release
    disk = SlowDisk(leader)
    cluster.start(group)
    wait, elections = overwrite_beside_snapshot(cluster, leader, follower, [disk], Script, seconds=15)
    assert wait < 2 and elections == 1


@pytest.mark.large
@pytest.mark.alone
@pytest.mark.parametrize("busy_loops", [0, 6])
def test_bulk_jobs_cause_no_handover_on_an_idle_host_and_no_circle_on_a_busy_one(cluster, busy_loops):
    group = start(cluster)[0]
    first_term = term_of(group)
    for n in range(busy_loops):
        Process(cluster, f"loop{n}", ["sh", "-c", "while :; do :; done"]).start()
    for name, origin in itertools.product(["sessions", "documents", "members", "scripts"], group[:2]):
        Job(name, cluster.directory, scale=0.2 if busy_loops else 0.5).run(origin)
    cluster.say(f"{(elections := term_of(group) - first_term)} elections")
    assert elections <= (2 if busy_loops else 0)


# ---- A halted node


def halt(cluster, node, size):
    limit(cluster, node, "ulimit", size)
    node.start()
    cluster.wait("the node to halt", lambda: "Restart it with more memory" in node.output())


def follow_advice(cluster, node, observer):
    advice = cluster.wait("advice", lambda: re.search(rf"{node} is halted.* need (\d+) MB.*",
                                                      cluster.admin("status", observer.address, check=False).stdout))
    cluster.say(advice[0])
    node.stop()
    limit(cluster, node, "ulimit", int(advice[1]) * MB)
    node.start()
    await_condition_to_end(cluster, node)
    assert node.call("DBSIZE") == observer.call("DBSIZE")
    assert node.output().count("Restart it with more memory") == 1


def test_a_halted_node_frees_keys_that_are_small_in_its_snapshot(cluster):
    leader, _, node = start(cluster)[0]
    value = bulks(["v" * 70])
    pipe(cluster, leader, [b"*2001\r\n$4\r\nMSET\r\n" + b"".join(b"$7\r\n%07d\r\n%b" % (n, value) for n in range(first, first + 1000))
                           for first in range(0, 1_600_000, 1000)]).join()
    cluster.wait("the data", lambda: node.call("DBSIZE"))
    save(cluster, [node])
    node.stop()
    leader.call("FLUSHALL")
    halt(cluster, node, 200 * MB)
    for _ in range(100):
        leader.call("SET", "key", cluster.random.randbytes(MB))
    follow_advice(cluster, node, leader)


@pytest.mark.large
@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_a_very_small_node_halts_beside_writes_and_stays_up(cluster, source):
    leader, _, node = start(cluster)[0]
    store_random_values(leader, 4000)
    fill(leader, "key", 7000, 250 * MB)
    cluster.wait("the data", lambda: node.call("DBSIZE"))
    if source == "snapshot":
        save(cluster, [node])
    with running(cluster, [SmallClient(leader, "SET", "key", cluster.random.randbytes(100_000))]):
        for megabytes in range(130, 250, 15):
            node.kill()
            store_random_values(leader, 500)
            limit(cluster, node, "ulimit", megabytes * MB)
            node.start()
            await_condition(cluster, leader, node, "halted")
            store_random_values(leader, 1500)


@pytest.mark.parametrize("history", ["save flush forget", "grow flush", pytest.param("save grow", marks=pytest.mark.large)])
def test_the_memory_that_status_names_is_enough_for_a_halted_node(cluster, history):
    leader, other, node = start(cluster)[0]
    fill(leader, "key", 7000, 460 * MB)
    cluster.wait("the data", lambda: node.call("DBSIZE"))
    if "save" in history:
        save(cluster, [node])
    node.stop()
    if "grow" in history:
        fill(leader, "more", 7000, 1000 * MB)
    if "flush" in history:
        leader.call("FLUSHALL")
    halt(cluster, node, 400 * MB)
    await_condition(cluster, leader, node, "halted")
    for peer in [other, leader] if "forget" in history else []:  # then only the halted node knows of the old data
        peer.call("DBSIZE")
        save(cluster, [peer])
        peer.stop()
        peer.start()
        cluster.wait("the peer", lambda: peer.call("SET", "key", "value"))
    follow_advice(cluster, node, leader)


@pytest.mark.large
def test_the_log_of_a_single_halted_node_names_enough_memory(cluster):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    keys = fill(node, "key", 7000, 1000 * MB)
    save(cluster, [node])
    node.stop()
    halt(cluster, node, 200 * MB)
    node.stop()
    limit(cluster, node, "ulimit", int(re.search(r"needs (\d+) MB", node.output())[1]) * MB)
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
