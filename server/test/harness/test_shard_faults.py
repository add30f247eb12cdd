"""Slots that move under faults. See server/scripts/faults."""
import contextlib
import random
import re
import time

from client import Refusal
from cluster import LOAD_TAGS, SLOTS
from machines import Machines
from nemesis import Nemesis

# Half of the slots of the load get enough data to be copied before they are frozen, in several chunks.
FILL = 'for n = 1, 4000 do redis.call("SET", KEYS[1] .. n, string.rep(n % 10, 200)) end return 4000'
COUNT = """local found = 0
  for n = 1, 4000 do found = found + (redis.call("GET", KEYS[1] .. n) == string.rep(n % 10, 200) and 1 or 0) end
  return found"""


def run_on_ballast(cluster, script):
    for tag in LOAD_TAGS[::2]:
        cluster.wait("all keys of the ballast", lambda: cluster.nodes[0].call_owner("EVAL", script, 1, f"ballast{{{tag}}}") == 4000)


def slots_of(node):
    """Those of its own shard."""
    ranges = re.search("ranges=([^,]*)", node.info("shard0", timeout=1))
    bounds = [text.split("-") for text in ranges[1].split()] if ranges else []
    return [slot for ends in bounds for slot in range(int(ends[0]), int(ends[-1]) + 1)]


class Resharder:
    """Adds the shard c, moves slots between all three, and removes c. Any node may be down, so it asks one at random."""

    def __init__(self, cluster, shards, options):
        self.cluster, self.shards, self.options = cluster, dict(zip("abc", shards)), options
        self.random = random.Random(cluster.random.random())
        self.ids = {name: cluster.wait("an id", lambda: group[0].info("shard_name") and group[0].call("CLUSTER", "MYID"))
                    for name, group in self.shards.items()}
        self.busy_slots = {0, SLOTS - 1, *(shards[0][0].call("CLUSTER", "KEYSLOT", tag) for tag in LOAD_TAGS)}
        self.is_rebalancing, self.error = False, None

    def run(self):
        """Keeps an error for later, so that the load still gets its verdict."""
        try:
            self.grow_and_shrink()
        except AssertionError as error:
            self.error = error

    def grow_and_shrink(self):
        self.cluster.wait("c to join", self.has_met_c, 180)
        end = time.monotonic() + self.options.seconds
        for thread in [self.cluster.in_background(self.give_away, source, end) for source in "abc"]:
            thread.join()
        self.is_rebalancing = self.options.slots > 0
        for slots in [self.options.slots, 0] * self.is_rebalancing:
            self.cluster.wait(f"c to have {slots} slots", lambda: self.has_rebalanced(slots), 1800)
        self.is_rebalancing = False
        self.cluster.wait("c to leave", self.has_forgotten_c, 1800 if self.options.slots else 180)

    def node_of(self, shard):
        return self.random.choice(self.shards[shard])

    def move(self, slot, source, target):
        with contextlib.suppress(Refusal):
            self.node_of(source).call("CLUSTER", "SETSLOT", slot, "MIGRATING", self.ids[target], timeout=4)

    def know_only(self, shards):
        return all(self.node_of(shard).info("shard_count", timeout=1) == str(len(shards)) for shard in shards)

    def has_met_c(self):
        with contextlib.suppress(Refusal):
            self.cluster.meet(self.node_of("c"), self.node_of("a"))
        return self.know_only("abc")

    def give_away(self, source, end):
        while time.monotonic() < end and not self.cluster.failure and not self.cluster.is_closed:
            with contextlib.suppress(OSError, Refusal):
                slots = sorted(self.busy_slots.intersection(slots_of(self.node_of(source))))
                for slot in self.random.sample(slots, min(len(slots), 2)):
                    self.move(slot, source, self.random.choice("abc".replace(source, "")))
            time.sleep(0.2)

    def has_rebalanced(self, slots):
        """redis-cli stops at the first error, and may succeed without doing anything while a shard has no leader."""
        leader = self.cluster.leader(self.shards["c"])
        weight = f"{leader.call('CLUSTER', 'MYID').decode()}={2 * slots / (SLOTS - slots)}"
        result = self.cluster.run("timeout", 60, "redis-cli", "--cluster", "rebalance", self.node_of("a").address,
                                  "--cluster-use-empty-masters", "--cluster-weight", weight, check=False)
        return result.returncode == 0 and slots * 0.9 - 2 <= leader.number("shard_slots") <= slots * 1.1 + 10

    def has_forgotten_c(self):
        """A move that was under way can still bring c a slot, in which case FORGET is refused."""
        for slot in slots_of(self.node_of("c")):
            self.move(slot, "c", "a" if slot < SLOTS // 2 else "b")
        with contextlib.suppress(Refusal):
            self.node_of("a").call("CLUSTER", "FORGET", self.ids["c"])
        return self.know_only("ab")


def test_no_write_is_lost_while_slots_move_under_faults(cluster, options):
    a, b, c = shards = [cluster.add_group(name, "--topology=sharded") for name in "abc"]
    nemesis = Nemesis(Machines(cluster), "crash crash crash crash-shard partition partition split split drop-in pause move bgsave",
                      aims_at_leaders=True)
    cluster.start(*shards)
    cluster.join_shards([a, b])
    run_on_ballast(cluster, FILL)
    resharder = Resharder(cluster, shards, options)
    with cluster.checked_load(cluster.nodes, "--clients=9", "--think-time=10"):
        thread = cluster.in_background(resharder.run)
        while thread.is_alive():
            nemesis.strike(1.2)
            thread.join(8 if resharder.is_rebalancing else 0)  # redis-cli starts over after each fault
    assert not resharder.error
    for group in shards:
        cluster.await_group(group)
        cluster.compare_checksums(group[0])
    run_on_ballast(cluster, COUNT)
    cluster.wait("a consistent map", lambda: cluster.run("redis-cli", "--cluster", "check", a[0].address, check=False).returncode == 0)
    c[0].await_info("shard_state", "left")
    assert c[0].call("DBSIZE") == 0
    completed, cancelled = (sum(group[0].number(f"shard_moves_{kind}") for group in shards) for kind in ("completed", "cancelled"))
    print(f"Moves: {completed} completed, {cancelled} cancelled.", nemesis)
    assert completed > 0


def back_up_newest(cluster, group):
    """Backs up each directory, and returns the backup with the highest term, and then index."""
    def back_up(node):
        path = cluster.directory / f"{node}-backup"
        output = cluster.admin("backup", node.data, path).stdout
        return [int(re.search(words + r" (\d+)", output)[1]) for words in ("last entry has term", "up to index")], path
    return max(map(back_up, group))[1]


def test_a_shard_that_is_lost_during_moves_is_replaced_from_its_directories(cluster, run):
    a, b, c = [cluster.add_group(name, "--topology=sharded") for name in "abc"]
    lost, survivor = (b, a[0]) if run % 2 else (a, b[0])
    cluster.reply_seconds = 120  # for CLUSTER FORGET FORCE
    cluster.start(a, b)
    cluster.join_shards([a, b])
    keys = [b"%d" % number for number in range(400)]
    for key in keys:
        a[0].call_owner("SET", key, key)
    lost_name, target = lost[0].info("shard_name"), b[0].info("shard_name")
    slots = sorted(slot for slot in {a[0].call("CLUSTER", "KEYSLOT", key) for key in keys} if slot < SLOTS // 2)

    def move_slots():
        for slot in slots:
            with contextlib.suppress(OSError, Refusal):
                a[0].call("CLUSTER", "SETSLOT", slot, "MIGRATING", target)
    cluster.in_background(move_slots)
    time.sleep(cluster.random.uniform(0.2, 1))
    for node in lost:
        node.kill()
    time.sleep(2)
    print("The moves at the other shard:", survivor.info("shard_move_out"), survivor.info("shard_move_in"))

    backup = back_up_newest(cluster, lost)
    cluster.wait("the shard to be forgotten", lambda: survivor.call("CLUSTER", "FORGET", lost_name, "FORCE"))
    cluster.admin("restore", backup, c[0].data)
    cluster.start(c)
    cluster.wait("the new shard to join", lambda: cluster.meet(c[0], survivor))
    cluster.await_health(c[0], seconds=30)
    assert [survivor.call_owner("GET", key) for key in keys] == keys
