"""What small clients get beside a bulk job, and what the job gets (server/docs/design/writes.md).

The tests that CI runs count writes instead of measuring time. Those that compare times need the whole machine."""
import contextlib
import itertools
import os
import socket
import subprocess
import sys
import threading
import time

import pytest
import redis

from bulk_jobs import Job, SmallClient, pipe, reader_and_writer_on, running, sessions
from client import Refusal, command
from cluster import ROOT
from node import Process
from test_links import MB, MBIT, slow_all, start_behind_relay, without_election, write_from_sixty_clients
from test_reload import MIB, limit
from troubles.faults import SlowDisk, throttled

REQUEST_TIMEOUT = 5  # the default, in seconds


def start(cluster, *arguments, sync_ms=0):
    """Returns three nodes, of which the first leads. Each sync takes that much longer."""
    group = cluster.add_group("a", *arguments)
    for node in group if sync_ms else []:
        SlowDisk(node).set(sync_ms)
    cluster.make_leader(cluster.start(group)[0])
    return group


def longest_gap(counts):
    """The most that a count has grown between two replies."""
    return max(later - earlier for earlier, later in itertools.pairwise(counts))


def largest_window(nodes):
    return max(node.number("raft_write_window") for node in nodes)


def expect_empty_windows(nodes):
    for node in nodes:
        node.await_info("raft_write_window_used", 0)


@contextlib.contextmanager
def busy_host(cluster):
    loops = [Process(cluster, f"busy{n}", ["sh", "-c", "while :; do :; done"]).start() for n in range(4 * os.cpu_count())]
    yield
    for loop in loops:
        loop.kill()


# ---- Small clients


@pytest.mark.parametrize("batch", [None, 1000], ids=["pipe", "awaited batches"])
@pytest.mark.parametrize("stored", [300_000, pytest.param(1_000_000, marks=pytest.mark.large)])
def test_few_writes_pass_between_two_replies_of_a_follower_that_takes_a_snapshot(cluster, batch, stored):
    leader, follower, _ = group = start(cluster)
    pipe(cluster, leader, list(sessions(stored))).join()
    cluster.wait("the snapshots", lambda: follower.call("DBSIZE") == stored and follower.info("rdb_bgsave_in_progress") == "0")
    writes, counts = list(sessions(150_000, stored)), []

    def send_batches():
        with leader.connect() as connection:
            for first in range(0, len(writes), batch):
                connection.pipeline(writes[first:first + batch])
    with follower.connect() as client:
        follower.call("BGSAVE", "SCHEDULE")
        job = cluster.in_background(send_batches) if batch else pipe(cluster, leader, writes)
        while job.is_alive():
            counts.append(client.call("DBSIZE"))
        counts.append(client.call("DBSIZE"))
    assert longest_gap([stored, *counts]) <= 12_000
    assert batch or leader.number("raft_paced_waits") > 0
    expect_empty_windows(group)


@pytest.mark.large
def test_loaders_on_all_nodes_do_not_inflate_the_windows(cluster):
    group, sizes = start(cluster), []
    with running(cluster, reader_and_writer_on(group)) as clients:
        jobs = [pipe(cluster, node, list(sessions(1000)) * 400) for node in group]
        while all(job.is_alive() for job in jobs):
            sizes.append(largest_window(group))
            time.sleep(0.2)
    cluster.say(f"the largest window: {max(sizes)}; the longest wait: {max(max(client.waits) for client in clients):.3f} s")
    assert max(sizes) < 4 * MB


@pytest.mark.large
@pytest.mark.alone
def test_a_lock_is_granted_before_it_expires(cluster):
    leader, follower, _ = start(cluster)
    pipe(cluster, leader, list(sessions(1_000_000))).join()
    client = SmallClient(follower, "SET", "lock", "me", "NX", "PX", 250)
    writes = list(sessions(150_000, 1_000_000))
    with running(cluster, [client]):
        follower.call("BGSAVE", "SCHEDULE")
        pipe(cluster, leader, writes).join()
    cluster.say(f"the longest wait: {max(client.waits):.3f} s")
    assert max(client.waits) < 0.25


def test_a_client_waits_for_few_large_commands_on_slow_disks(cluster):
    leader, follower, _ = start(cluster, sync_ms=10)
    writes = [command("ZADD", "members", *(word for _ in range(1000) for word in (0, cluster.random.getrandbits(64)))) for _ in range(400)]
    with follower.connect() as client:
        counts, job = [0], pipe(cluster, leader, writes)
        while job.is_alive():
            replies = client.pipeline([command(*line.split()) for line in ("MULTI", "INCR counter", "ZCARD members", "EXEC")])
            counts.append(replies[1] // 1000)
    assert longest_gap(counts) <= 40


@pytest.mark.large
@pytest.mark.parametrize("name", ["sessions", "documents", "members"])
def test_libraries_with_their_defaults_count_exactly(cluster, name):
    job, (leader, *followers) = Job(name, cluster.directory), start(cluster)
    counters = [subprocess.Popen(["node", ROOT / "server/test/clients/bulk.mjs", str(node.port), "count"], stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE) for node in followers]
    has_ended, counts = threading.Event(), []

    def count(node):
        client = redis.Redis(port=node.port, socket_timeout=5)  # the default from redis-py 8 on
        while not has_ended.wait(0.02):
            counts.append(client.incr("counter"))
    threads = [cluster.in_background(count, node) for node in followers]
    job.run(leader)
    has_ended.set()
    for thread in threads:
        thread.join()
    expected = len(counts) + sum(int(counter.communicate()[0]) for counter in counters)
    assert int(leader.call("GET", "counter")) == expected


def test_a_client_behind_a_blocking_command_is_read_to_its_end(cluster):
    _, follower, _ = start(cluster)
    with socket.create_connection((follower.host, follower.port), 30) as link:
        link.sendall(command("BLPOP", "queue", 0) + command("SET", "key", "x" * MB) * 80)
    follower.await_info("blocked_clients", 0)
    follower.call("RPUSH", "queue", "job")
    assert follower.call("LLEN", "queue") == 1
    assert not follower.call("EXISTS", "key")


def test_the_commands_behind_a_blocking_one_run_when_it_ends(cluster):
    _, follower, _ = start(cluster)
    with socket.create_connection((follower.host, follower.port), 30) as link, link.makefile("rb") as replies:
        link.sendall(command("BLPOP", "queue", 0) + command("SET", "key", "x" * MB) * 80)
        follower.call("RPUSH", "queue", "job")
        assert replies.read(24 + 80 * 5) == b"*2\r\n$5\r\nqueue\r\n$3\r\njob\r\n" + b"+OK\r\n" * 80


# ---- The job


@pytest.mark.large
def test_pipelines_on_slow_links_and_a_busy_host_fail_no_write(cluster):
    relay, group = start_behind_relay(cluster)
    slow_all(relay, 50 * MBIT)  # each node has two links
    writes = [command("SET", "large", cluster.random.randbytes(MB))] * 70
    with busy_host(cluster), without_election(group):
        for job in [pipe(cluster, node, writes) for node in group * 2]:
            job.join()
    expect_empty_windows(group)


@pytest.mark.large
def test_slow_disks_on_a_busy_host_cause_no_election(cluster):
    group = start(cluster, sync_ms=200)
    writes = [command("SET", "large", cluster.random.randbytes(MB))] * 70
    with busy_host(cluster), without_election(group):
        for job in [pipe(cluster, node, writes) for node in group * 2]:
            job.join()


@pytest.mark.large
@pytest.mark.alone
@pytest.mark.parametrize("fault", ["paused", "killed", "loading", "slow", "distant"])
def test_a_faulty_follower_neither_stops_a_job_nor_delays_other_clients(cluster, fault):
    leader, other, faulty = group = cluster.add_group("a")
    if fault == "distant":  # only what it receives is delayed, so by the whole round trip
        faulty.peer_address = f"127.0.0.1:{(port := cluster.reserve_port())}"
        faulty.arguments += ["--peer-port", faulty.port + 10000]
        proxy = Process(cluster, "proxy", [cluster.programs / "delay_proxy", 0, f"{port}:{faulty.port + 10000}"]).start()
    cluster.make_leader(cluster.start(group)[0])
    pipe(cluster, leader, list(sessions(1_000_000 if fault == "loading" else 1))).join()
    writes = list(sessions(1000)) * 4000  # the data does not grow, so the rate stays the same

    def rate():
        before = leader.number("total_commands_processed")
        time.sleep(3)
        return leader.number("total_commands_processed") - before
    with running(cluster, reader_and_writer_on([leader, other])) as clients, contextlib.ExitStack() as stack:
        job = pipe(cluster, leader, writes)
        healthy_rate = rate()
        if fault == "distant":
            proxy.kill()
            proxy.arguments[1] = 200
            proxy.start()
        elif fault == "slow":
            stack.enter_context(throttled(faulty, 0.005, 0.045))
        else:
            faulty.pause() if fault == "paused" else faulty.kill()
        if fault == "loading":
            faulty.start()
        time.sleep(2)
        faulty_rate = rate()
        assert job.is_alive(), "the job was too short"
        cluster.say(f"{faulty_rate / healthy_rate:.2f} of the rate; the longest wait: {max(max(client.waits) for client in clients):.3f} s")
        assert faulty_rate > healthy_rate / 2
        assert fault != "slow" or "is lagging" in faulty.info("raft_unready_reason")
    assert max(max(client.waits) for client in clients) < 0.5


def test_a_node_without_a_quorum_fails_a_pipeline_within_one_timeout(cluster):
    leader, follower, other = start(cluster)
    with follower.connect() as client:
        leader.pause()
        other.pause()
        began = time.monotonic()
        with pytest.raises(Refusal, match="^(TIMEOUT|CLUSTERDOWN)"):
            client.pipeline([command("SET", "key", "x" * MB)] * 4)  # four windows
        assert time.monotonic() - began < 2 * REQUEST_TIMEOUT
        leader.resume()
        other.resume()
        cluster.wait("a write", lambda: client.call("SET", "key", "later"))
    expect_empty_windows([follower])


@pytest.mark.large
def test_a_leader_with_a_slow_uplink_is_replaced_after_a_bulk_job(cluster):
    relay, (leader, *followers) = start_behind_relay(cluster)
    pipe(cluster, followers[0], list(sessions(300_000))).join()
    relay.slow_uplink(leader, 10 * MBIT)
    writes = write_from_sixty_clients(cluster, followers, seconds=20, pause=0.5)
    assert followers[0].info("raft_leader") != leader.name
    assert sum(start > 15 and end - start < 5 for start, end in writes) >= 60


@pytest.mark.large
@pytest.mark.parametrize("size", [100, 10_000, MB])
def test_small_requests_are_answered_beside_a_pipeline_on_a_slow_uplink(cluster, size):
    relay, (leader, *followers) = start_behind_relay(cluster)
    relay.slow_uplink(leader, 10 * MBIT)
    with running(cluster, reader_and_writer_on(relay.nodes)) as clients:
        job = pipe(cluster, followers[0], [command("SET", "key", cluster.random.randbytes(size))] * (10 * MB // (size + 50)))
        while job.is_alive():
            assert largest_window(relay.nodes) < 4 * MB
            time.sleep(0.2)
    longest = max(max(client.waits) for client in clients)
    cluster.say(f"the longest wait: {longest:.1f} s")
    assert longest < REQUEST_TIMEOUT or followers[0].info("raft_leader") != leader.name


def test_the_window_grows_for_slow_disks_although_a_job_is_the_first_client(cluster):
    _, follower, _ = start(cluster, sync_ms=50)
    pipe(cluster, follower, [command("SET", "key", "x" * 10_000)] * 2000).join()
    assert follower.number("raft_write_window") > 4 * MB


@pytest.mark.large
def test_a_job_finishes_beside_fifty_small_writers(cluster):
    leader, follower, _ = start(cluster)
    writers = Process(cluster, "writers", ["redis-benchmark", "-p", follower.port, "-c", 50, "-t", "set", "-l", "-q"]).start()
    pipe(cluster, follower, [*sessions(200_000), command("SET", "large", "x" * 15 * MB)]).join()
    assert writers.is_running()


@pytest.mark.large
def test_a_pipe_of_five_gigabytes_takes_constant_memory_and_a_bounded_log(cluster):
    leader, follower, _ = group = start(cluster, "--retention=0")
    block = b"".join(command("SET", n, cluster.random.randbytes(100_000)) for n in range(1000))
    loader = subprocess.Popen(["redis-cli", "-p", str(follower.port), "--pipe"], stdin=subprocess.PIPE, stdout=sys.stdout)
    for _ in range(50):
        loader.stdin.write(block)
        assert follower.number("mem_clients_normal") < 8 * MB
        for node in group:
            with contextlib.suppress(FileNotFoundError):  # compaction has deleted a file
                assert sum(file.stat().st_size for file in node.files("log")) < 1000 * MB
    loader.stdin.close()
    assert loader.wait() == 0
    assert all(node.number("rdb_saves") >= 10 for node in group)


@pytest.mark.large
@pytest.mark.parametrize("size, unpaced_peak", [(100, 208 * MB), (10_000, 256 * MB)])
def test_full_nodes_peak_no_higher_than_without_flow_control(cluster, size, unpaced_peak):
    """The bounds are the lower peaks of two runs of commit bb816d6d, which has no flow control."""
    leader, *_ = group = cluster.add_group("a")
    for node in group:
        limit(cluster, node, "ulimit", 500 * MIB)
    cluster.make_leader(cluster.start(group)[0])
    cluster.wait("the default of maxmemory", lambda: leader.number("maxmemory"))
    writes = []
    while leader.number("used_memory") < 0.9 * leader.number("maxmemory"):
        batch = [command("SET", len(writes) + n, cluster.random.randbytes(size)) for n in range(2 * MB // size)]
        pipe(cluster, leader, batch).join()
        writes += batch
    cluster.random.shuffle(writes)
    for node in group:
        node.call("BGSAVE", "SCHEDULE")
    pipe(cluster, leader, writes * 2).join()
    for node in group:
        cluster.wait("the last write", lambda: node.call("DBSIZE"))
    peak = max(node.take_peak() for node in group)
    cluster.say(f"the peak: {peak // MB} MB")
    assert peak <= unpaced_peak
