"""Rolling upgrades from the previous release. server/scripts/upgrade builds it, and describes it in the environment."""
import contextlib
import itertools
import os
import threading
import time

import pytest

from bulk_jobs import reader_and_writer_on, running, sessions
from client import Refusal, command
from survival.attacks import limit_memory, replace_bitmap_in_scripts, write_bitmaps
from workloads import LongStrings, Writer, any_tag_of, owns_tag, scripts_after_eviction


class Upgrade:
    """The steps of an upgrade. A release is "old" or "new"."""

    def __init__(self, cluster, old_release):
        self.cluster = cluster
        self.programs = {"old": old_release, "new": cluster.programs}
        self.old_version, self.new_version = os.environ["TROUPE_CLUSTER_VERSIONS"].split()
        self.strings = self.writer = self.checker = None

    def describe(self, node):
        return f"{node} ({'old' if node.programs == self.programs['old'] else 'new'})"

    def start_old_group(self, name, *arguments):
        group = self.cluster.add_group(name, *arguments)
        for node in group:
            node.programs = self.programs["old"]
        return self.cluster.start(group)

    def launch(self, release, node, may_exit=False):
        node.programs = self.programs[release]
        return node.start(may_exit)

    def start_as(self, release, node):
        """Waits until the node's group can spare another one."""
        self.launch(release, node)
        self.cluster.await_group(node.group)
        node.await_info("raft_health", "healthy")

    @contextlib.contextmanager
    def leading(self, node):
        """Makes the node the leader, and requires that it leads throughout the block."""
        self.cluster.make_leader(node)
        term = node.info("raft_term")
        yield
        assert (node.info("raft_leader"), node.info("raft_term")) == (node.name, term), f"{self.describe(node)} did not stay the leader"

    @contextlib.contextmanager
    def under_load(self, *groups):
        """Afterwards, requires all acknowledged writes, and equal data."""
        self.strings, self.writer = LongStrings(self.cluster, groups), Writer(self.cluster)
        with self.cluster.checked_load(self.cluster.nodes, "--clients=6", "--think-time=20") as self.checker:
            self.writer.await_progress(groups[0][0])
            yield
            self.writer.stop()
        self.writer.check()
        for group in groups:
            self.compare(group[0])
            self.compare_exports(group)
        self.cluster.say(f"all nodes have equal data, with all {len(self.writer.acknowledged)} acknowledged writes of all types")

    def compare(self, node):
        """Compares the node's group. The load pauses, because it would change used_memory."""
        self.strings.compare(node.group)
        with self.writer.lock:
            self.checker.pause()
            self.cluster.wait("equal used_memory", lambda: len({int(member.info("used_memory")) for member in node.group}) == 1)
            self.checker.resume()
        self.cluster.compare_checksums(node)

    def compare_exports(self, group):
        """The old release compares them key by key."""
        for node in group:
            node.call("CONFIG", "SET", "rdb-dialect", "valkey")  # the default cannot express the TTLs of fields
            self.cluster.run("redis-cli", "-p", node.port, "--rdb", f"{node.data}.rdb")
            self.cluster.run(self.programs["old"] / "troupe-admin", "compare", f"{group[0].data}.rdb", f"{node.data}.rdb")

    def exercise(self, node):
        self.writer.await_progress(node)
        self.strings.write(node)
        self.compare(node)

    def lead(self, node):
        with self.leading(node):
            self.exercise(node)
        self.cluster.say(f"{self.describe(node)} has led under load")

    def restart_as(self, release, node):
        node.stop()
        self.start_as(release, node)
        self.exercise(node)
        self.cluster.say(f"{node} has restarted as {release}")

    def drop_log(self, leader):
        """A leader keeps about 16 MB of log, and more until a follower has timed out."""
        segment, key, value = leader.files("log")[-1], f"ballast{{{any_tag_of(leader)}}}", self.cluster.random.randbytes(1 << 20)

        def has_dropped():
            for _ in range(20):
                leader.call("SET", key, value)
            leader.call("BGSAVE", "SCHEDULE")
            time.sleep(1.5)
            return not segment.exists()
        self.cluster.wait(f"{leader} to drop its log", has_dropped)

    def send_snapshot(self, leader, release, node):
        """While the node is down, the leader drops the entries that it needs."""
        with self.leading(leader):
            node.stop()
            received = node.snapshots_received()
            self.writer.await_progress(leader)
            self.strings.write(leader)
            self.drop_log(leader)
            self.start_as(release, node)
            self.writer.await_progress(node)
            assert node.snapshots_received() > received
            self.compare(node)
        self.cluster.say(f"{self.describe(leader)} has sent a snapshot to {self.describe(node)}")

    def exchange_slots(self, one, other):
        """Each leader moves a slot to the other. The slots are under load, and have the long strings."""
        tags = dict(self.strings.tags)
        for source, target in (one, other), (other, one):
            tag = tags[source.group[0]]
            with self.leading(one), self.leading(other):
                source.call("CLUSTER", "SETSLOT", source.call("CLUSTER", "KEYSLOT", tag), "MIGRATING", target.call("CLUSTER", "MYID"))
                self.cluster.wait("the slot to arrive", lambda: owns_tag(target, tag))
                self.writer.await_progress(target)
                self.strings.tags[target.group[0]] = tag
                self.compare(target)
                self.strings.write(target)
            self.cluster.say(f"{self.describe(source)} has moved a slot to {self.describe(target)}")

    def go_back(self, node):
        """The old release leads with the node's directory, and the new one then takes over again."""
        assert node.info("raft_cluster_version") == self.old_version
        node.stop()
        self.start_as("old", node)
        with self.leading(node):
            self.writer.await_progress(node)
        self.compare(node)
        node.stop()
        self.start_as("new", node)
        self.cluster.say(f"{node} has gone back, led under load, and returned")

    def go_back_too_late(self, node):
        node.await_info("raft_cluster_version", self.new_version)
        node.stop()
        assert self.launch("old", node, may_exit=True).await_exit() == 70
        assert f"supports version {self.old_version}, but the cluster uses version {self.new_version}" in node.describe_exit()
        self.start_as("new", node)
        assert not list(node.data.glob("damaged-*"))
        self.cluster.say(f"{node} has been refused as old, and has restarted as new")

    def begin(self, first, second, third):
        """Upgrades the third node of a group."""
        self.send_snapshot(first, "new", third)
        self.lead(first)
        self.lead(third)
        self.send_snapshot(third, "old", second)

    def finish(self, first, second, third):
        """The last old node leads two new ones, and has to hand over."""
        self.restart_as("new", second)
        self.go_back(third)
        self.lead(first)
        self.restart_as("new", first)
        (self.go_back if self.new_version == self.old_version else self.go_back_too_late)(third)


@pytest.fixture
def upgrade(cluster, old_release):
    return Upgrade(cluster, old_release)


def write_all_files(upgrade, node, peer):
    """The stopped node rejoins as after damage, and restarts with other addresses while the peer is away."""
    (node.data / "identity").unlink()
    upgrade.launch("new", node)
    upgrade.cluster.wait("the damage to be found", lambda: list(node.data.glob("damaged-*")))
    upgrade.cluster.await_group(node.group)
    node.await_info("raft_health", "healthy")
    node.stop()
    peer.stop()
    with pytest.MonkeyPatch.context() as patch:
        for member in node.group:
            patch.setattr(member, "peer_address", member.peer_address.replace("127.0.0.1", "localhost"))
        node.start()
    upgrade.cluster.wait("the old address to be recorded", (node.data / "abandoned-addresses").exists)
    upgrade.start_as("old", peer)


def test_the_old_release_runs_on_the_files_of_the_new(cluster, upgrade):
    first, second, node = upgrade.start_old_group("a")
    [restored] = cluster.add_group("restored", numbers=[1])
    first.call("SET", "key", "old")
    node.stop()
    write_all_files(upgrade, node, second)
    with upgrade.leading(node):  # what the old release does not know must be refused, or harmless to it
        node.call(*"ACL SETUSER user on >secret ~* +@all -msetex +restore-asking -migrate -@bloom".split())
        node.call("CONFIG", "SET", "redeliver-pops", "*")
        cluster.admin("backup", node.address, cluster.directory / "backup")  # the cluster records its time
    cluster.admin("restore", cluster.directory / "backup", restored.data)
    users = node.call("ACL", "LIST")
    node.call("SAVE")
    node.stop()
    for pattern in "clean-shutdown", "history", "peers", "users", "snapshot-*":
        assert list(node.data.glob(pattern)), pattern
    upgrade.start_as("old", node)
    with upgrade.leading(node):
        cluster.compare_checksums(node)
    for old in node, upgrade.launch("old", restored):
        cluster.wait(f"the key on {old}", lambda: old.call("GET", "key") == b"old")
        assert old.call("ACL", "LIST") == users


def test_files_whose_log_replaces_large_values_start_with_the_same_memory(cluster, upgrade):
    group = limit_memory(cluster.add_group("a"), 1 << 30)
    for node in group:
        upgrade.launch("old", node)
    cluster.await_group(group)
    write_bitmaps(group[0])
    replace_bitmap_in_scripts(cluster.leader(group))
    for node in group:
        node.kill()
    for node in group:
        upgrade.launch("new", node)
    for node, key in zip(group, ["a", "b", "tmp"]):
        assert cluster.wait(f"{node} to serve", lambda: node.call("BITPOS", key, 1)) == 100_000_000
    cluster.compare_checksums(group[0])


def test_commands_have_the_same_effects_in_a_mixed_group(cluster, upgrade):
    def keeps_used_script(leader):
        cluster.make_leader(leader)
        for line in "SADD a x y", "SMOVE a b x", "MSET c 1 d 1 e 1 f 1", "RENAME c d", "BITFIELD e SET u8 0 49", "GETEX f PXAT 1":
            leader.call(*line.split())
        is_kept = scripts_after_eviction(leader)[0]
        cluster.compare_checksums(leader)
        return is_kept

    new, *others = upgrade.start_old_group("a")
    new.stop()
    upgrade.start_as("new", new)
    assert keeps_used_script(new) and keeps_used_script(others[0])
    for node in others:
        node.stop()
        upgrade.start_as("new", node)
    new.await_info("raft_cluster_version", upgrade.new_version)
    assert keeps_used_script(new)


def test_a_group_is_upgraded_under_a_bulk_load(cluster, upgrade):
    """The job and the small clients run through a node that stays up, which is first an old one and then a new one."""
    @contextlib.contextmanager
    def bulk_load(node):
        has_ended, batch = threading.Event(), [*sessions(20_000), command("INCR", "batches")]

        def send():
            with node.connect() as connection:
                while not has_ended.is_set():
                    batches.append(connection.pipeline(batch))
        with running(cluster, reader_and_writer_on([node])):
            job = cluster.in_background(send)
            yield
            has_ended.set()
            job.join()

    def renew(node):
        node.stop()
        upgrade.launch("new", node)
        cluster.wait(f"{node} to catch up", lambda: node.call("GET", "batches"))

    batches, (first, second, third) = [], upgrade.start_old_group("a")
    cluster.make_leader(second)
    with bulk_load(third):
        renew(first)
    with bulk_load(first):
        renew(second)
        assert first.info("raft_cluster_version") == upgrade.old_version
        cluster.wait("pacing before the version rises", lambda: first.number("raft_paced_waits"))
        renew(third)
        first.await_info("raft_cluster_version", upgrade.new_version)
        cluster.wait("a peer to set the pace", lambda: first.info("raft_pacing_node") in (second.name, third.name))
    assert batches == list(range(1, len(batches) + 1))
    cluster.compare_checksums(first)


def fill(node, prefix):
    """Writes keys of many sizes until maxmemory refuses one, and returns the number of all keys."""
    with node.connect() as connection, pytest.raises(Refusal, match="^OOM"):
        for first in itertools.count(step=500):
            keys = [(f"{prefix}:{n:0{n % 293 if n % 9 == 0 else 1}}", "v" * (n % 307 if n % 5 == 0 else 1)) for n in range(first, first + 500)]
            connection.pipeline([command(*words) for key, value in keys for words in (
                ["SET", key, value], ["SETEX", f"t{key}", 9999, value], ["HSETEX", f"h{key}", *["EX", 9999] * (len(key) % 2), "FIELDS", 1, "f", value])])
    return node.call("DBSIZE")


def test_a_full_group_holds_the_same_keys_throughout_its_upgrade(cluster, upgrade):
    def used_memory():
        cluster.compare_checksums(group[0])
        [used] = {int(node.info("used_memory")) for node in group}
        return used

    def start_new(node):  # a full group is never "healthy"
        upgrade.launch("new", node)
        cluster.await_group(group)

    *firsts, last = group = upgrade.start_old_group("a", "--maxmemory=8mb")
    keys, full = fill(last, "old"), used_memory()
    for node in firsts:
        node.stop()
        start_new(node)
        with upgrade.leading(node):
            assert (fill(node, node.name), used_memory()) == (keys, full)
    # From here on, no checksum takes a snapshot. So the restart replays refused writes, and then the rise.
    firsts[0].call("DEL", *firsts[0].call("KEYS", "old:1*"))
    keys, full = fill(firsts[0], "mixed"), int(firsts[0].info("used_memory"))
    before_rise = int(firsts[0].info("raft_applied_index"))
    last.stop()
    start_new(last)
    last.await_info("raft_cluster_version", upgrade.new_version)
    assert int(last.info("used_memory")) == full
    assert fill(last, "new") == keys
    assert firsts[0].snapshot_index() < before_rise
    firsts[0].kill()
    start_new(firsts[0])
    assert (firsts[0].call("DBSIZE"), used_memory()) == (keys, full)


def test_a_scan_continues_on_any_node_of_a_mixed_group(upgrade):
    new, old, _ = upgrade.start_old_group("a")
    new.stop()
    upgrade.start_as("new", new)
    members, found, cursor = [b"m%d" % number for number in range(300)], [], None
    old.call("SADD", "set", *members)
    while cursor != b"0":
        if len(found) % 2:
            cursor, batch = new.call("EVAL_RO", "return redis.call('SSCAN', 'set', tostring(tonumber(ARGV[1])), 'COUNT', 5)", 0, cursor)
        else:
            cursor, batch = old.call("SSCAN", "set", cursor or 0, "COUNT", 5)
        found += batch
    assert sorted(found) == sorted(members)


def return_after_expiry(cluster, node, key):
    """Holds a pop while its key expires, and then returns it. The result is the key's length on each node."""
    node.call("RPUSH", key, "a", "b")
    node.call("EXPIRE", key, 1000)
    with node.connect() as worker:
        worker.send([command("MGET", *["long"] * 30), command("LPOP", key)])  # the second reply waits behind the first
        node.await_info("held_pops", 1)
        cluster.compare_checksums(node)
        node.call("PEXPIRE", key, 1)
        cluster.wait("the key to expire", lambda: not node.call("EXISTS", key))
    node.await_info("held_pops", 0)
    return [member.call("LLEN", key) for member in node.group]


def test_held_pops_expire_throughout_the_upgrade_of_a_group(cluster, upgrade):
    group = upgrade.start_old_group("a")
    group[0].call("CONFIG", "SET", "redeliver-pops", "*")
    group[0].call("SETRANGE", "long", 1_000_000, "x")
    for node, version in zip(group, [upgrade.old_version] * 2 + [upgrade.new_version]):
        node.stop()
        upgrade.start_as("new", node)
        node.await_info("raft_cluster_version", version)
        assert return_after_expiry(cluster, node, f"queue:{node}") == [0] * 3


def test_files_with_the_longest_string_start_with_the_same_memory(cluster, upgrade):
    group = cluster.add_group("a")
    for node in group:
        node.programs, node.wrapper = upgrade.programs["old"], ["prlimit", f"--data={1200 << 20}"]
    leader = cluster.leader(cluster.start(group))
    leader.call("CONFIG", "SET", "max-request-time-ms", 60_000, "maxmemory", "700mb")
    leader.call("SET", "before", 1)
    cluster.wait("the string", lambda: leader.call("BITFIELD", "k", "SET", "i64", 2**32 - 1, -12345))
    for node in group:
        cluster.wait(f"the string on {node}", lambda: node.call("STRLEN", "k"))
        node.call("SAVE")
    leader.call("SET", "after", 2)
    for node in group:
        node.stop()
    for node in group:
        upgrade.launch("new", node)
    for node in group:
        assert cluster.wait(f"the data on {node}", lambda: node.call("MGET", "before", "after")) == [b"1", b"2"]
        assert node.call("STRLEN", "k") == 2**29 + 8
        assert node.call("BITFIELD_RO", "k", "GET", "i64", 2**32 - 1) == [-12345]
    cluster.compare_checksums(leader)
    cluster.await_health(leader)


def test_mixed_shards_accept_the_longest_string_alike(cluster, upgrade):
    [source] = cluster.start(cluster.add_group("a", "--topology=sharded", "--maxmemory=2gb", numbers=[1]))
    target, *_ = upgrade.start_old_group("b", "--topology=sharded", "--maxmemory=2gb")
    cluster.join_shards([source.group], [target.group])
    target.stop()
    upgrade.start_as("new", target)
    cluster.make_leader(target)
    source.call("CONFIG", "SET", "max-slot-move-bytes", "1gb", "max-request-time-ms", 60_000)
    source.call("BITFIELD", "k", "SET", "u8", 2**32 - 6, 1)
    source.call("CLUSTER", "SETSLOT", source.call("CLUSTER", "KEYSLOT", "k"), "MIGRATING", target.call("CLUSTER", "MYID"))
    assert cluster.wait("the string", lambda: target.call("STRLEN", "k")) == 2**29 + 1
    cluster.compare_checksums(target)


def test_a_group_is_upgraded_under_load(upgrade):
    group = upgrade.start_old_group("a")
    with upgrade.under_load(group):
        upgrade.begin(*group)
        upgrade.finish(*group)


def test_a_mixed_group_prefers_a_leader_of_either_release(cluster, upgrade):
    old, _, new = upgrade.start_old_group("a")
    new.stop()
    upgrade.start_as("new", new)
    for preferred in old, new, old:
        new.call("CONFIG", "SET", "preferred-leaders", preferred.name)
        preferred.await_info("raft_leader", preferred.name)
    cluster.compare_checksums(old)


def test_shards_are_upgraded_under_load(cluster, upgrade):
    a, b = (upgrade.start_old_group(name, "--topology=sharded") for name in "ab")
    cluster.join_shards([a, b])
    with upgrade.under_load(a, b):
        upgrade.begin(*a)
        upgrade.exchange_slots(a[2], b[0])  # a new leader, and a shard that is entirely old
        upgrade.begin(*b)
        upgrade.finish(*a)
        upgrade.exchange_slots(a[0], b[0])  # a shard that is entirely new, and an old leader with a new follower
        upgrade.finish(*b)
        upgrade.exchange_slots(a[0], b[0])  # both are entirely new
