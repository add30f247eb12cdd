"""Plants what the harness must notice, and tries its relay."""
import contextlib
import os
import pathlib
import re
import time

import pytest

from relay import Relay
from workloads import Writer


def await_commands(server, count):
    wanted = server.number("total_commands_processed") + count
    server.cluster.wait("the load", lambda: server.number("total_commands_processed") > wanted)


def forgive(cluster):
    """Ends a cluster whose failure was planted."""
    cluster.is_closed = True
    cluster.first_failure()
    cluster.failure = None


def test_a_lost_write_is_noticed(cluster):
    [node, *_] = group = cluster.start(cluster.add_group("a"))
    writer = Writer(cluster)
    with pytest.raises(AssertionError, match=r"lost write \("), cluster.checked_load(group, "--think-time=2"):
        writer.await_progress(node)
        writer.stop()
        writer.check()
        node.call("FLUSHALL")
    with pytest.raises(AssertionError, match="is lost"):
        writer.check()


def test_a_stale_read_is_noticed(cluster):
    """Like a deposed leader, the second server answers reads, and refuses writes."""
    current, deposed = cluster.start_redis("current"), cluster.start_redis("deposed", "--min-replicas-to-write", 1)
    servers = [current, deposed, deposed]  # a client skips one address after a broken connection
    with pytest.raises(AssertionError, match=r"stale read \("), cluster.checked_load(servers, "--clients=20", "--think-time=5"):
        for _ in range(5):
            await_commands(current, 500)
            current.call("CLIENT", "KILL", "TYPE", "normal")  # they go on to the other server
        await_commands(current, 500)


def replace_in_memory(node, old, new):
    files = pathlib.Path(f"/proc/{node.child.pid}")
    try:
        memory = (files / "mem").open("r+b", buffering=0)
    except OSError as error:
        pytest.skip(f"this machine does not let a test change another process: {error}")
    with memory:
        for bounds in re.findall(r"(?m)^(\w+)-(\w+) rw-p", (files / "maps").read_text()):
            first, end = (int(bound, 16) for bound in bounds)
            with contextlib.suppress(OSError):  # it has just been unmapped
                for found in re.finditer(old, os.pread(memory.fileno(), end - first, first)):
                    os.pwrite(memory.fileno(), new, first + found.start())


def test_unequal_checksums_are_noticed(cluster):
    first, _, third = cluster.start(cluster.add_group("a"))
    first.call("SET", "key", "the right value")
    cluster.compare_checksums(first)
    third.pause()
    replace_in_memory(third, b"the right value", b"the wrong value")
    third.resume()
    # A node that differs from the majority exits, which may be noticed first.
    with pytest.raises(AssertionError, match="(?s)the checksums differ|a3 has exited by itself.*checksum"):
        cluster.compare_checksums(first)
    forgive(cluster)


def test_a_node_that_exits_is_noticed(cluster):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    node.child.kill()
    with pytest.raises(AssertionError, match="a1 has exited by itself, with SIGKILL"):
        cluster.wait("nothing", lambda: False)
    forgive(cluster)


def test_a_connection_does_not_reconnect(cluster):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    with node.connect() as connection:
        node.call("CLIENT", "KILL", "ID", connection.call("CLIENT", "ID"))
        for _ in range(2):
            with pytest.raises(OSError):
                connection.call("INCR", "count")
    assert node.call("GET", "count") is None


def test_the_relay_slows_and_silences_single_links(cluster):
    leader, slow, silent = group = cluster.add_group("a", "--election-timeout=2000")
    relay = Relay(cluster, group)
    cluster.start(group)
    cluster.make_leader(leader)
    relay.slow(leader, slow, bits_per_second=4_000_000)
    relay.silence(leader, silent)
    began = time.monotonic()
    leader.call("SET", "key", cluster.random.randbytes(250_000))
    assert time.monotonic() - began >= 0.5
    assert silent.number("raft_applied_index") < leader.number("raft_applied_index")
    relay.heal()
    silent.kill()
    silent.start()
    cluster.wait("new connections to work", lambda: silent.call("STRLEN", "key") == 250_000)
