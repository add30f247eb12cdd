"""Nodes that run out of memory while they apply committed entries (server/docs/design/exhaustion.md)."""
import time

import pytest

from client import Refusal, bulks, command
from survival import limits
from troubles.faults import SlowDisk, throttled

MIB = 1 << 20
RELOAD = "reloading the data"


def limit(cluster, node, kind, size):
    try:
        node.wrapper = cluster.enter_context(getattr(limits, kind)(size, f"{node.port}-{size}"))
    except OSError as error:
        pytest.skip(f"cannot create a control group: {error}")


def pipeline(node, commands):
    with node.connect() as client:
        for first in range(0, len(commands), 1000):
            client.pipeline(commands[first:first + 1000])


def fill(node, prefix, size, used_memory):
    """Adds values, with a short log. Returns their number."""
    count = 0
    while node.number("used_memory") < used_memory:
        pipeline(node, [command("SETRANGE", f"{prefix}{n}", size - 1, "x") for n in range(count, count + 1000)])
        count += 1000
    return count


class Fragmenter:
    """Deletes old keys after a snapshot. That frees whole pages, except on a node that has loaded the snapshot."""

    def __init__(self, leader):
        self.leader, self.target = leader, 0.98 * leader.number("maxmemory")
        for _ in range(3):  # so that a snapshot exceeds a log segment, and the disk space that a node holds in reserve
            leader.call("APPEND", "incompressible", leader.cluster.random.randbytes(10 * MIB))
        self.keys = 1 + fill(leader, "small", 1700, self.target)
        for node in leader.group:
            node.call("SAVE")

    def replace_values(self):
        deleted = self.keys * 87 // 100_000 * 1000
        pipeline(self.leader, [command("DEL", *(f"small{n}" for n in range(first, first + 100))) for first in range(0, deleted, 100)])
        self.keys += fill(self.leader, "large", 7000, self.target) - deleted


class PackedHashes:
    """Fills the default maxmemory with hashes, each one allocation. A deletion copies a hash to a smaller size class."""
    FIELDS, FIELDS_PER_PASS = 26, 4

    def __init__(self, cluster, node):
        self.cluster, self.node, self.passes, self.keys = cluster, node, 0, range(0)
        cluster.wait("the default of maxmemory", lambda: 0 < node.number("maxmemory") < 3000 * MIB)
        self.maxmemory = node.number("maxmemory")
        pairs = [word for field in range(self.FIELDS) for word in (f"f{field:02}", "v" * 60)]
        while node.number("used_memory") < 0.99 * self.maxmemory:
            self.send("HSET", range(len(self.keys), len(self.keys) + 1000), pairs)
            self.keys = range(len(self.keys) + 1000)
        for member in node.group:
            member.save()

    def send(self, name, keys, words):
        """Repeats the commands, which are idempotent, while the nodes reload."""
        head, tail = b"*%d\r\n%b" % (2 + len(words), bulks([name])), bulks(words)
        commands = [b"%b$8\r\n%08d\r\n%b" % (head, key, tail) for key in keys]
        self.cluster.wait(name, lambda: pipeline(self.node, commands) is None, seconds=120)

    def shrink(self, keys, until=lambda: False):
        fields = [f"f{self.passes * self.FIELDS_PER_PASS + field:02}" for field in range(self.FIELDS_PER_PASS)]
        self.passes, self.shrunk = self.passes + 1, keys
        for first in range(0, len(keys), 1000):
            if until():
                return
            self.send("HDEL", keys[first:first + 1000], fields)

    def shrink_at_random(self, until=lambda: False):
        """Four passes, each over 85 % of the keys of the last."""
        keys = self.keys
        for _ in range(4):
            self.shrink(keys := self.cluster.random.sample(keys, len(keys) * 85 // 100), until)

    def check(self, node):
        assert self.cluster.wait("the data", lambda: node.call("DBSIZE"), seconds=300) == len(self.keys)
        for key in self.shrunk[0], self.shrunk[-1]:
            assert node.call("HLEN", f"{key:08}") == self.FIELDS - self.passes * self.FIELDS_PER_PASS


def crawling(node):
    """Lets the node run for a fiftieth of the time, so that a short condition lasts."""
    return throttled(node, 0.004, 0.2)


def leave_fragmenting_log(cluster, kind):
    [node] = cluster.add_group("a", "--retention=0", numbers=[1])
    limit(cluster, node, kind, 2048 * MIB)
    disk = SlowDisk(node)
    cluster.start([node])
    cluster.wait("the default of maxmemory", lambda: node.number("maxmemory"))
    data = Fragmenter(node)
    # On a slow machine, a snapshot becomes due meanwhile, and would leave nothing to replay. Only the log's files fit now.
    disk.set(max_file_bytes=20 * MIB)
    data.replace_values()
    node.stop()
    disk.set()
    return node, data.keys


@pytest.mark.parametrize("kind", ["ulimit", pytest.param("cgroup", marks=pytest.mark.large)])
@pytest.mark.xdist_group("syncs")
def test_a_node_restarts_although_its_replay_fragments_the_heap(cluster, kind):
    node, keys = leave_fragmenting_log(cluster, kind)
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
    assert node.output().count(RELOAD) == 1
    node.call("SET", "key", "value")


@pytest.mark.large
def test_a_reload_waits_for_room_on_the_disk(cluster):
    node, keys = leave_fragmenting_log(cluster, "ulimit")
    original = node.data.rename(cluster.directory / "original")
    volume, node.data = node.data, node.data / "store"
    volume.mkdir()
    if cluster.run("mount", "-t", "tmpfs", "-o", "size=1g", "troupe", volume, check=False).returncode != 0:
        pytest.skip("cannot mount a volume")
    try:
        cluster.run("cp", "-a", original, node.data)
        cluster.run("dd", "if=/dev/zero", f"of={volume}/filler", "bs=1M", check=False)
        cluster.run("truncate", "--size=-1M", volume / "filler")
        node.start()
        cluster.wait("the node to halt", lambda: "Restart it with more memory" in node.output())
        assert "cannot reload the data" in node.output()
        (volume / "filler").unlink()
        time.sleep(20)  # most of the time until the next attempt
        assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys
    finally:
        cluster.run("umount", "--lazy", volume)


@pytest.mark.large
def test_a_node_reloads_without_a_leader(cluster):
    leader, other, alone = group = cluster.add_group("a")
    limit(cluster, alone, "ulimit", 2048 * MIB)
    disk = SlowDisk(alone)
    cluster.start(group)
    cluster.make_leader(leader)
    cluster.wait("the default of maxmemory", lambda: 0 < leader.number("maxmemory") < 2048 * MIB)
    data = Fragmenter(leader)
    disk.set(max_file_bytes=20 * MIB)
    data.replace_values()
    assert cluster.wait("the node to catch up", lambda: alone.call("DBSIZE")) == data.keys
    alone.stop()
    disk.set()
    leader.pause()
    other.kill()
    alone.start()
    cluster.wait("a reload", lambda: RELOAD in alone.output() and alone.info("loading") == "0")
    leader.resume()
    assert cluster.wait("the data", lambda: alone.call("DBSIZE")) == data.keys
    assert alone.output().count(RELOAD) == 1


def leave_log_of_deletions(cluster, programs=None):
    """The node is halted during the deletions. On a slow machine, it would otherwise take a snapshot among them."""
    leader, _, node = group = cluster.add_group("a")
    node.programs = programs or cluster.programs
    limit(cluster, node, "ulimit", 1024 * MIB)
    cluster.start(group)
    cluster.make_leader(leader)
    data = PackedHashes(cluster, leader)
    node.stop()
    enough, node.wrapper = node.wrapper, ["prlimit", f"--data={400 * MIB}"]
    node.start()
    cluster.wait("the node to halt", lambda: "Restart it with more memory" in node.output())
    data.shrink_at_random()
    node.stop()
    node.wrapper = enough
    return node, data


@pytest.mark.large
def test_a_node_restarts_although_its_deletions_allocate(cluster):
    node, data = leave_log_of_deletions(cluster)
    data.check(node.start())
    assert RELOAD in node.output()


def test_a_node_starts_on_such_deletions_in_a_directory_of_the_previous_release(cluster, old_release):
    node, data = leave_log_of_deletions(cluster, old_release)
    node.programs = cluster.programs
    data.check(node.start())
    assert RELOAD in node.output()


@pytest.mark.parametrize("numbers", [[1], pytest.param([1, 2, 3], marks=pytest.mark.large)], ids=["one node", "three nodes"])
def test_running_nodes_survive_deletions_that_allocate(cluster, numbers):
    group = cluster.add_group("a", numbers=numbers)
    for node in group:
        limit(cluster, node, "ulimit", 1024 * MIB)
    data = PackedHashes(cluster, cluster.start(group)[0])
    data.shrink_at_random()
    for node in group:
        data.check(node)
        assert RELOAD in node.output()
        cluster.wait("a write", lambda: node.call("HSET", "00000000", "f25", "new") == 0)


@pytest.mark.large
def test_deleting_half_of_a_full_node_causes_no_reload(cluster):
    [node] = cluster.add_group("a", numbers=[1])
    limit(cluster, node, "ulimit", 700 * MIB)
    data = PackedHashes(cluster, *cluster.start([node]))
    data.send("DEL", data.keys[::2], [])
    node.stop()
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == len(data.keys) // 2
    assert RELOAD not in node.output()


@pytest.mark.large
def test_a_kill_during_a_reload_loses_nothing(cluster):
    node, keys = leave_fragmenting_log(cluster, "ulimit")
    for attempt, seconds in enumerate([0, cluster.random.uniform(0, 2)]):
        node.start()
        cluster.wait("a reload", lambda: node.output().count(RELOAD) > attempt)
        time.sleep(seconds)
        node.kill()
    node.start()
    assert cluster.wait("the data", lambda: node.call("DBSIZE")) == keys


@pytest.mark.parametrize("kind", ["ulimit", "cgroup"])
@pytest.mark.large
def test_a_paused_follower_catches_up_and_keeps_its_clients(cluster, kind):
    leader, _, follower = group = cluster.add_group("a")
    for node in group:
        limit(cluster, node, kind, 2048 * MIB)
    cluster.start(group)
    cluster.make_leader(leader)
    cluster.wait("the default of maxmemory", lambda: leader.number("maxmemory"))
    data = Fragmenter(leader)
    follower.stop()
    follower.start()
    cluster.wait("the follower", lambda: follower.call("SET", "seat", "free"))
    with follower.connect() as subscriber, follower.connect() as worker, follower.connect() as watcher:
        subscriber.call("SUBSCRIBE", "news")
        worker.send([command("BLPOP", "jobs", 0)])
        watcher.call("WATCH", "seat")
        follower.await_info("blocked_clients", 1)
        follower.pause()
        data.replace_values()
        leader.call("PUBLISH", "news", "hello")
        leader.call("RPUSH", "jobs", "job")
        follower.resume()
        cluster.wait("the reload", lambda: RELOAD in follower.output())
        with crawling(follower):
            for _ in range(20):
                assert leader.call("SET", "other seat", "taken") == b"OK"
                time.sleep(0.05)
        leader.call("DEL", "other seat")
        assert subscriber.link.read_response() == [b"message", b"news", b"hello"]
        assert worker.link.read_response() == [b"jobs", b"job"]
        assert watcher.pipeline([command("MULTI"), command("DEL", "seat"), command("EXEC")]) == [1]
    assert follower.output().count(RELOAD) == 1
    assert follower.call("DBSIZE") == data.keys
    cluster.compare_checksums(leader)


@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_a_node_whose_data_does_not_fit_keeps_voting_and_says_what_it_needs(cluster, source):
    leader, other, small = cluster.start(cluster.add_group("a", "--maxmemory=1gb"))
    cluster.make_leader(leader)
    keys = fill(leader, "key", 7000, 450 * MIB)
    assert cluster.wait("the data", lambda: small.call("DBSIZE")) == keys
    if source == "snapshot":
        small.call("SAVE")
    small.stop()
    limit(cluster, small, "ulimit", 400 * MIB)
    small.start()
    cluster.wait("the node to halt", lambda: "Restart it with more memory" in small.output())
    with pytest.raises(Refusal, match="^OOM The data does not fit"):
        small.call("GET", "key0")
    leader.kill()
    cluster.wait("a deletion", lambda: other.call("DEL", "key0") >= 0)
    cluster.wait("a write", lambda: other.call("APPEND", "key1", "more"))
    assert RELOAD not in small.output()
    small.stop()
    small.wrapper = []
    small.start()
    assert cluster.wait("the data", lambda: small.call("DBSIZE")) == keys - 1
