"""A trouble beside background work, and what the clients of the other nodes get. See `server/scripts/bench trouble`."""
import contextlib
import dataclasses
import itertools
import os
import random
import re
import threading
import time

from bulk_jobs import Job, pipe, running
from client import Refusal, command
from survival.disturbances import save, take_snapshots
from troubles.clients import KINDS, clients_of
from troubles.faults import TROUBLES

MIN_SECONDS = 8
LARGE_VALUES = 10_000  # 100 MB
WORKS = ["idle", "snapshot", "checksum", "backup", "join", "expiry", "slot-move", "bulk-job", "overwrite"]
VICTIMS = ["follower", "leader", "all"]  # who has the trouble. A follower may be a learner


@dataclasses.dataclass
class Outcome:
    degree: str
    waits: dict  # the longest, in seconds, by kind of client
    errors: dict  # their texts, likewise
    work_seconds: float
    conditions: set  # that the member was in, other than online
    leader_changes: int  # while the trouble lasted


def store_random_values(node, count):
    pipe(node.cluster, node, [command("SET", f"{{t}}{n}", node.cluster.random.randbytes(10_000)) for n in range(count)]).join()


def overwrite_random_values(node, seconds):
    """Overwrites the `LARGE_VALUES` again and again, in batches of 2 MB."""
    value, ends_at = node.cluster.random.randbytes(200 * 10_000), time.monotonic() + seconds
    with node.connect() as job:
        for first in itertools.takewhile(lambda _: time.monotonic() < ends_at, itertools.cycle(range(0, LARGE_VALUES, 200))):
            job.pipeline([command("SET", f"{{t}}{first + n}", value[10_000 * n:10_000 * (n + 1)]) for n in range(200)])


class Trial:
    """Raises AssertionError if a node exits, a write is lost or doubled, the work fails, or the member does not recover.

    The seed, the work and the victim decide the roles and the load, so that all troubles can be compared with one run without
    any. If all nodes have the trouble, `member` leads at first, and the others count as healthy."""

    def __init__(self, cluster, seed, work, victim, voters, small_keys, programs):
        self.cluster, self.seed, self.work, self.draw = cluster, seed, work, random.Random(f"{seed} {work}")
        self.small_keys, self.has_learner = small_keys, self.draw.random() < 0.3 and victim == "follower"
        topology = ["--topology=sharded"] * (work == "slot-move")
        *self.healthy, self.member = cluster.add_group("a", *topology, numbers=range(1, voters + self.has_learner + 1))
        self.voters, self.observer, self.origin = cluster.nodes[:voters], self.healthy[0], self.draw.choice(self.healthy)
        self.first_leader = self.observer if victim == "follower" else self.member
        self.victims = self.voters if victim == "all" else [self.member]
        self.kinds = dict(KINDS)
        if victim == "all":
            cluster.wait_seconds *= 4  # no node is left to do the work at its usual speed
            del self.kinds["script"]  # it holds up all writes until the leader has caught up, which spares the readers
        [self.spare] = cluster.add_group("b", *topology, numbers=[1])  # it joins, or receives the slot
        for node in self.voters:
            node.group = self.voters
        for node in cluster.nodes:
            node.programs = programs

    def run(self, name):
        with self.trouble(name) as trouble:
            next(trouble)
            self.start()
            self.store_data()
            with running(self.cluster, clients_of(self.healthy, self.kinds)) as clients, self.watching_member() as conditions:
                self.cluster.make_leader(self.first_leader)
                elections, degree, began = self.count_elections(), next(trouble)[0], time.monotonic()
                getattr(self, self.work.replace("-", "_"))()
                work_seconds = time.monotonic() - began
                time.sleep(max(MIN_SECONDS - work_seconds, 0))
                ends_at = time.monotonic()  # the recovery must not cut a wait short
                self.cluster.wait("the waiting clients", lambda: all(client.sent_at > ends_at for client in clients))
                leader_changes = self.count_elections() - elections
                next(trouble)
                self.cluster.await_health(self.observer)
        self.check_data(clients)
        kinds = {name: [client for client in clients if type(client) is kind] for name, kind in self.kinds.items()}
        return Outcome(degree, {name: max(client.longest_wait for client in each) for name, each in kinds.items()},
                       {name: sum((client.errors for client in each), []) for name, each in kinds.items()}, work_seconds, conditions,
                       leader_changes)

    @contextlib.contextmanager
    def trouble(self, name):
        """Takes all victims through the steps of the trouble together. All get the same degree."""
        with contextlib.ExitStack() as stack:
            each = [TROUBLES[name](node, random.Random(f"{self.seed} {self.work} {name}")) for node in self.victims]
            yield zip(*(stack.enter_context(contextlib.closing(steps)) for steps in each))

    def count_elections(self):
        return sum(node.output().count("became leader") for node in self.voters)

    def start(self):
        self.cluster.start(self.voters)
        self.cluster.make_leader(self.first_leader)
        if self.has_learner:
            self.add_member(self.member)
        if self.work == "slot-move":
            self.cluster.join_shards([self.voters], [self.cluster.start([self.spare])])

    def add_member(self, node):
        node.group = self.voters
        node.arguments += ["--advertise-peer", node.peer_address]
        node.start()
        self.cluster.wait(f"{node} to join", lambda: node.call("DBSIZE") >= 0)

    def store_data(self):
        if self.work == "bulk-job":
            self.job = Job(self.draw.choice(["sessions", "documents", "members"]), self.cluster.directory, scale=0.3)
        store_random_values(self.observer, LARGE_VALUES)
        pipe(self.cluster, self.observer, [command("MSET", *(word for n in range(first, first + 100) for word in (b"{s}%d" % n, os.urandom(150))))
                                         for first in range(0, self.small_keys, 100)]).join()
        for node in [*self.healthy, self.member]:
            self.cluster.wait("the data", lambda: node.call("DBSIZE") and node.info("rdb_bgsave_in_progress") == "0")

    @contextlib.contextmanager
    def watching_member(self):
        conditions, has_ended = set(), threading.Event()

        def watch():
            while not has_ended.wait(0.2) and not self.cluster.is_closed:
                conditions.update(re.findall(rf"name={self.member},.*state=(?!online)([\w-]+)", self.observer.call("INFO", "raft").decode()))
        self.cluster.in_background(watch)
        yield conditions
        has_ended.set()

    def check_data(self, clients):
        keys = self.observer.call("DBSIZE")
        assert keys >= LARGE_VALUES * (self.work != "slot-move") + self.small_keys * (self.work != "expiry")
        for node in [*self.healthy, self.member]:
            assert self.cluster.wait(f"{node} to serve", lambda: node.call("DBSIZE")) == keys
            for client in clients:
                client.check(node)

    # ---- The background work. Each returns when the healthy nodes have done it.

    def idle(self):
        pass

    def begin_snapshot_of_member(self):
        with contextlib.suppress(OSError, Refusal):
            self.member.call("BGSAVE", "SCHEDULE", timeout=1)

    def snapshot(self):
        self.begin_snapshot_of_member()
        save(self.cluster, self.healthy)

    def checksum(self):
        take_snapshots(self.cluster, self.healthy, [self.origin], "TROUPE", "CHECKSUM")

    def backup(self):
        self.cluster.admin("backup", self.origin.address, self.cluster.directory / "backup")

    def join(self):
        self.add_member(self.spare)

    def expiry(self):
        pipe(self.cluster, self.origin, [command("EXPIRE", f"{{s}}{n}", 3) for n in range(self.small_keys)]).join()
        self.cluster.wait("the keys to expire", lambda: self.observer.number("expired_keys") >= self.small_keys)

    def slot_move(self):
        self.origin.call("CLUSTER", "SETSLOT", self.observer.call("CLUSTER", "KEYSLOT", "t"), "MIGRATING", self.spare.call("CLUSTER", "MYID"))
        self.cluster.wait("the slot", lambda: self.spare.call("DBSIZE") == LARGE_VALUES and self.observer.info("shard_move_out") == "none")

    def bulk_job(self):
        self.job.run(self.origin)

    def overwrite(self):
        """The member alone takes a snapshot, beside a job that outruns it."""
        self.begin_snapshot_of_member()
        overwrite_random_values(self.origin, MIN_SECONDS)
