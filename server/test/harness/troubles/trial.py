"""One member's trouble beside background work, and what the clients of the other nodes get. See `server/scripts/bench trouble`."""
import contextlib
import dataclasses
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
WORKS = ["idle", "snapshot", "checksum", "backup", "join", "expiry", "slot-move", "bulk-job"]


@dataclasses.dataclass
class Outcome:
    degree: str
    waits: dict  # the longest, in seconds, by kind of client
    errors: dict  # their texts, likewise
    work_seconds: float
    conditions: set  # that the member was in, other than online


def store_random_values(node, count):
    pipe(node.cluster, node, [command("SET", f"{{t}}{n}", node.cluster.random.randbytes(10_000)) for n in range(count)]).join()


class Trial:
    """Raises AssertionError if a node exits, a write is lost or doubled, the work fails, or the member does not recover.

    The seed and the work decide the roles and the load, so that all troubles can be compared with one run without any."""

    def __init__(self, cluster, seed, work, voters, small_keys, programs):
        self.cluster, self.seed, self.work, self.draw = cluster, seed, work, random.Random(f"{seed} {work}")
        self.small_keys, self.has_learner = small_keys, self.draw.random() < 0.3
        topology = ["--topology=sharded"] * (work == "slot-move")
        *self.healthy, self.member = cluster.add_group("a", *topology, numbers=range(1, voters + self.has_learner + 1))
        self.voters, self.leader, self.origin = cluster.nodes[:voters], self.healthy[0], self.draw.choice(self.healthy)
        [self.spare] = cluster.add_group("b", *topology, numbers=[1])  # it joins, or receives the slot
        for node in self.voters:
            node.group = self.voters
        for node in cluster.nodes:
            node.programs = programs

    def run(self, name):
        with contextlib.closing(TROUBLES[name](self.member, random.Random(f"{self.seed} {self.work} {name}"))) as trouble:
            next(trouble)
            self.start()
            self.store_data()
            with running(self.cluster, clients_of(self.healthy)) as clients, self.watching_member() as conditions:
                degree, began = next(trouble), time.monotonic()
                getattr(self, self.work.replace("-", "_"))()
                work_seconds = time.monotonic() - began
                time.sleep(max(MIN_SECONDS - work_seconds, 0))
                ends_at = time.monotonic()  # the recovery must not cut a wait short
                self.cluster.wait("the waiting clients", lambda: all(client.sent_at > ends_at for client in clients))
                next(trouble)
                self.cluster.await_health(self.leader)
        self.check_data(clients)
        kinds = {name: [client for client in clients if type(client) is kind] for name, kind in KINDS.items()}
        return Outcome(degree, {name: max(client.longest_wait for client in each) for name, each in kinds.items()},
                       {name: sum((client.errors for client in each), []) for name, each in kinds.items()}, work_seconds, conditions)

    def start(self):
        self.cluster.make_leader(self.cluster.start(self.voters)[0])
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
        store_random_values(self.leader, LARGE_VALUES)
        pipe(self.cluster, self.leader, [command("MSET", *(word for n in range(first, first + 100) for word in (b"{s}%d" % n, os.urandom(150))))
                                         for first in range(0, self.small_keys, 100)]).join()
        for node in [*self.healthy, self.member]:
            self.cluster.wait("the data", lambda: node.call("DBSIZE") and node.info("rdb_bgsave_in_progress") == "0")

    @contextlib.contextmanager
    def watching_member(self):
        conditions, has_ended = set(), threading.Event()

        def watch():
            while not has_ended.wait(0.2) and not self.cluster.is_closed:
                conditions.update(re.findall(rf"name={self.member},.*state=(?!online)([\w-]+)", self.leader.call("INFO", "raft").decode()))
        self.cluster.in_background(watch)
        yield conditions
        has_ended.set()

    def check_data(self, clients):
        keys = self.leader.call("DBSIZE")
        assert keys >= LARGE_VALUES * (self.work != "slot-move") + self.small_keys * (self.work != "expiry")
        for node in [*self.healthy, self.member]:
            assert self.cluster.wait(f"{node} to serve", lambda: node.call("DBSIZE")) == keys
            for client in clients:
                client.check(node)

    # ---- The background work. Each returns when the healthy nodes have done it.

    def idle(self):
        pass

    def snapshot(self):
        with contextlib.suppress(OSError, Refusal):
            self.member.call("BGSAVE", "SCHEDULE", timeout=1)
        save(self.cluster, self.healthy)

    def checksum(self):
        take_snapshots(self.cluster, self.healthy, [self.origin], "TROUPE", "CHECKSUM")

    def backup(self):
        self.cluster.admin("backup", self.origin.address, self.cluster.directory / "backup")

    def join(self):
        self.add_member(self.spare)

    def expiry(self):
        pipe(self.cluster, self.origin, [command("EXPIRE", f"{{s}}{n}", 3) for n in range(self.small_keys)]).join()
        self.cluster.wait("the keys to expire", lambda: self.leader.number("expired_keys") >= self.small_keys)

    def slot_move(self):
        self.origin.call("CLUSTER", "SETSLOT", self.leader.call("CLUSTER", "KEYSLOT", "t"), "MIGRATING", self.spare.call("CLUSTER", "MYID"))
        self.cluster.wait("the slot", lambda: self.spare.call("DBSIZE") == LARGE_VALUES and self.leader.info("shard_move_out") == "none")

    def bulk_job(self):
        self.job.run(self.origin)
