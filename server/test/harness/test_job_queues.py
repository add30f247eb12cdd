"""Job queues under node failures. `server/scripts/job-queues --help` describes the options and the result.

Each library has a small application in clients/job_queues, which finds the cluster through SENTINEL_PORTS, or if that is
empty at REDIS_PORT. As a producer, it reads job ids from its input, enqueues each, and prints `acknowledged` or `unknown`.
As a worker, it appends lines of the form `EVENT ID TIME [PID DETAIL]` to the file EVENTS: `received` as soon as a job has
come from the store, and `ran` when the job runs. Other events only help to explain a loss.
"""
import collections
import contextlib
import dataclasses
import itertools
import os
import shutil
import subprocess
import sys
import threading
import time

from client import command
from cluster import ROOT
from node import Process, Server
from troubles.faults import MB, SlowDisk
from troubles.trial import LARGE_VALUES, store_random_values

APPS = ROOT / "server/test/clients/job_queues"
RUBY = os.environ.get("RUBY", "ruby")
PRODUCERS = 2  # so that jobs keep coming while one of them waits for a paused node
LONG_PAUSE_SECONDS = 12  # longer than a silent node keeps its popped elements
SETTLE_SECONDS = 30  # longer than the store and these applications take to hand out a job again


@dataclasses.dataclass
class Library:
    producer: list
    worker: list
    workers: int
    pattern: str  # for `redeliver-pops`
    backlog: list  # commands that count the jobs that will still run
    database: int = 0
    may_lose: bool = False  # also with `redeliver-pops`
    has_sentinel: bool = True  # its application does


SIDEKIQ = [RUBY, APPS / "sidekiq_app.rb"]
SIDEKIQ_WORKER = [RUBY, "-r", "sidekiq/cli", "-e", "Sidekiq::CLI.instance.tap(&:parse).run", "--",
                  "--require", APPS / "sidekiq_app.rb", "--concurrency", "5"]
CELERY, RQ = [sys.executable, APPS / "celery_app.py"], [sys.executable, APPS / "rq_app.py"]
BULLMQ = ["node", APPS / "bullmq_app.mjs"]
LIBRARIES = {
    "sidekiq": Library(SIDEKIQ, SIDEKIQ_WORKER, 2, "queue:*", [("LLEN", "queue:default")]),
    "sidekiq-scheduled": Library([*SIDEKIQ, "scheduled"], SIDEKIQ_WORKER, 2, "queue:*",
                                 [("LLEN", "queue:default"), ("ZCARD", "schedule")], database=1, may_lose=True),
    "celery": Library(CELERY, [*CELERY, "worker"], 4, "celery*", [("LLEN", "celery"), ("HLEN", "unacked")]),
    "rq": Library(RQ, [*RQ, "worker"], 4, "rq:queue:*", [("LLEN", "rq:queue:default")], has_sentinel=False),
    "bullmq": Library(BULLMQ, [*BULLMQ, "worker"], 2, "bull:*",
                      [("LLEN", "bull:jobs:wait"), ("LLEN", "bull:jobs:active")], has_sentinel=False),
}


def start_behind_proxy(cluster, is_sticky):
    """Starts the three nodes. Returns the environment that leads through the HAProxy of the recipe."""
    file = cluster.directory / "haproxy.cfg"
    proxy = Server(cluster, "haproxy", [shutil.which("haproxy") or "/usr/sbin/haproxy", "-f", file])
    text = (ROOT / "server/deploy/haproxy.cfg").read_text().replace("bind :6379", f"bind {proxy.address}")
    for name, node in zip(["alpha", "beta", "gamma"], cluster.nodes):
        http_port = cluster.reserve_port()
        node.arguments += ["--http-port", http_port]
        text = text.replace(f"{name}.example.com:6379", f"{node.address} port {http_port}")
    file.write_text(text + ("    stick-table type ipv6 size 100k\n    stick on src\n" if is_sticky else ""))
    cluster.start(cluster.nodes)
    proxy.start()
    cluster.wait("HAProxy", lambda: proxy.call("DBSIZE") == 0)
    return {"REDIS_PORT": str(proxy.port), "SENTINEL_PORTS": ""}


def start_with_sentinel(cluster):
    """Starts the three nodes with Sentinel ports. Returns the environment that names those."""
    ports = {node: cluster.reserve_port() for node in cluster.nodes}
    for node, port in ports.items():
        node.arguments += ["--sentinel-port", port]
    cluster.start(cluster.nodes)
    return {"REDIS_PORT": "", "SENTINEL_PORTS": " ".join(map(str, ports.values()))}


class Queue:
    """The producers and workers of one library, and what they have reported."""

    def __init__(self, name, cluster, route, options):
        self.name, self.library, self.cluster = name, LIBRARIES[name], cluster
        self.events = self.cluster.directory / f"{name}.events"
        self.events.touch()
        self.environment = {**os.environ, **route, "EVENTS": str(self.events), "REDIS_DATABASE": str(self.library.database)}
        self.outcomes, self.numbers, self.worker_exits, self.is_producing = {}, itertools.count(), 0, True
        self.enqueued_at = {}
        self.workers = [self.spawn(self.library.worker) for _ in range(options.workers or self.library.workers)]
        self.producers = [self.cluster.in_background(self.produce, PRODUCERS / options.rate) for _ in range(PRODUCERS)]

    def spawn(self, arguments, **options):
        return Process(self.cluster, self.name, arguments).start(may_exit=True, env=self.environment, **options)

    def produce(self, interval):
        process = self.spawn(self.library.producer, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True).child
        due = time.monotonic()
        while self.is_producing:
            job = f"job-{next(self.numbers)}"
            print(job, file=process.stdin, flush=True)
            self.outcomes[job] = process.stdout.readline().strip()
            self.enqueued_at[job] = time.time()
            if not self.outcomes[job]:
                return
            due = max(due + interval, time.monotonic() - 1)  # it catches up on at most a second
            time.sleep(max(due - time.monotonic(), 0))

    def restart_workers(self):
        """As systemd would. Some workers exit when they get an error."""
        for index, worker in enumerate(self.workers):
            if not worker.is_running() and not self.cluster.failure:
                self.worker_exits += 1
                self.workers[index] = self.spawn(self.library.worker)

    def reported(self, event):
        lines = (line.split() for line in self.events.read_text().splitlines())
        return collections.Counter(words[1] for words in lines if words[0] == event)

    def count_runs(self):
        return self.events.read_bytes().count(b"\nran ")

    def missing(self):
        return self.with_outcome("acknowledged") - self.reported("ran").keys()

    def explain(self, job, faults):
        """Prints what has happened to a job, and the faults of that time."""
        lines = (line.split() for line in self.events.read_text().splitlines())
        story = [(self.enqueued_at[job], "acknowledged")]
        story += [(float(when), " ".join([event, "by worker", *rest])) for event, name, when, *rest in lines if name == job]
        last = max(story)[0]
        story += sorted(faults, key=lambda fault: abs(fault[0] - last))[:2]
        print(f"{self.name} has lost {job}:")
        for when, text in sorted(story):
            print(f"  {time.strftime('%T', time.localtime(when))}.{int(when * 1000) % 1000:03} {text}")

    def with_outcome(self, outcome):
        return {job for job, result in self.outcomes.items() if result == outcome}

    def backlog(self):
        with self.cluster.nodes[0].connect() as connection:
            connection.call("SELECT", self.library.database)
            return sum(connection.call(*words) for words in self.library.backlog)

    def result(self):
        assert set(self.outcomes.values()) <= {"acknowledged", "unknown"}, f"a producer of {self.name} has failed"
        ran, received = self.reported("ran"), self.reported("received").keys()
        assert ran.keys() <= received, f"{self.name} has run jobs that it has not reported as received"
        lost = self.missing()
        return {"acknowledged": self.with_outcome("acknowledged"), "unknown": self.with_outcome("unknown"),
                "lost-by-store": lost - received, "lost-by-worker": lost & received,
                "repeated": {job for job, times in ran.items() if times > 1}}


@contextlib.contextmanager
def supervised(queues):
    def supervise():
        while not is_done.wait(0.5):
            for queue in queues:
                queue.restart_workers()
    is_done, thread = threading.Event(), threading.Thread(target=supervise)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()


def await_work(cluster, queues):
    """Waits until every library runs jobs, so that the next fault has some to lose."""
    for queue, before in [(queue, queue.count_runs()) for queue in queues]:
        cluster.wait(f"{queue.name} to run jobs", lambda: queue.count_runs() >= before + 10)


def slow_down(cluster, leader, disk):
    """Writes make the leader's snapshot due, so it stops applying. That lasts until it has closed its workers."""
    disk.set(bytes_per_second=3 * MB)
    leader.call("BGSAVE", "SCHEDULE")
    with leader.connect() as writer, contextlib.suppress(OSError):  # with Sentinel, the handover closes the connection
        writer.send([command("SETRANGE", f"sparse{n}", MB, "x") for n in range(20)] + [command("DEL", *(f"sparse{n}" for n in range(20)))])
        cluster.wait("the handover", lambda: leader.info("raft_leader") not in ("", leader.name))
    time.sleep(6)
    disk.set()


def inject(cluster, kind, victim, seconds, disks):
    if kind == "slow leader":
        return slow_down(cluster, victim, disks[victim])
    if kind == "transfer from":
        return cluster.make_leader(cluster.random.choice([node for node in cluster.nodes if node is not victim]))
    {"kill": victim.kill, "restart": victim.stop, "pause": victim.pause}[kind]()
    time.sleep(seconds)
    victim.resume() if kind == "pause" else victim.start()


def inject_faults(cluster, queues, options, disks):
    """Returns the time and a description of each."""
    random, injected = cluster.random, []
    faults = [("kill", 0.5)] * options.kills + [("restart", 0)] * options.restarts + [("transfer from", 0)] * options.transfers
    faults += [("pause", LONG_PAUSE_SECONDS if number % 2 == 0 else random.uniform(1, 6)) for number in range(options.pauses)]
    faults += [("slow leader", 0)] * options.slow_leaders
    random.shuffle(faults)
    for number, (kind, seconds) in enumerate(faults):
        await_work(cluster, queues)
        time.sleep(random.uniform(0.5, 1.5))  # the other workers return too
        victim = (cluster.leader(cluster.nodes) if number % 2 == 0 or kind in ("transfer from", "slow leader") or options.through == "sentinel"
                  else max(cluster.nodes, key=lambda node: node.call("CLIENT", "LIST").count(b" cmd=b")))
        injected.append((time.time(), f"{kind} {victim} (port {victim.port})" + (f" for {seconds:.1f} s" if seconds else "")))
        cluster.note(injected[-1][1])
        inject(cluster, kind, victim, seconds, disks)
        cluster.wait("three voters", lambda: all(node.has_voters(3) and node.call("DBSIZE") >= 0 for node in cluster.nodes))
    return injected


def settle(cluster, queues):
    """Stops the producers, and waits until no job is left that could still run."""
    for queue in queues:
        queue.is_producing = False
    for queue in queues:
        for producer in queue.producers:
            producer.join()
    for _ in range(SETTLE_SECONDS):
        cluster.wait("empty queues", seconds=600,
                     condition=lambda: cluster.nodes[0].number("held_pops") == 0 and not any(map(Queue.backlog, queues)))
        time.sleep(1)
        if not any(map(Queue.missing, queues)):
            break


def explain_losses(cluster, queues, faults):
    """Also keeps the logs, because a loss need not fail the test."""
    losses = [(queue, job) for queue in queues for job in sorted(queue.missing())]
    for queue, job in losses:
        queue.explain(job, faults)
    if losses:
        ignore = shutil.ignore_patterns(*(node.name for node in cluster.nodes))
        print("The logs are in", shutil.copytree(cluster.directory, f"{cluster.directory}-losses", ignore=ignore))


def report(options, queues, seconds):
    results = {queue.name: queue.result() for queue in queues}
    print(f"{options.kills} kills, {options.pauses} pauses, {options.transfers} transfers, {options.restarts} restarts",
          f"and {options.slow_leaders} slow leaders in {seconds:.0f} s, through {options.through},", "without" if options.without_redelivery else "with", "redeliver-pops")
    print(f"{'':18}", *(f"{column:>15}" for column in [*results[queues[0].name], "worker-exits"]))
    for queue in queues:
        print(f"{queue.name:18}", *(f"{count:15}" for count in [*map(len, results[queue.name].values()), queue.worker_exits]))


def test_the_store_loses_no_job(cluster, options):
    names = options.queues.split()
    assert set(names) <= LIBRARIES.keys(), "unknown queue; see server/scripts/job-queues --help"
    assert options.through != "sentinel" or all(LIBRARIES[name].has_sentinel for name in names), "a queue needs HAProxy"
    cluster.wait_seconds = 120
    disks = {node: SlowDisk(node) for node in cluster.add_group("a") if options.slow_leaders}
    route = (start_with_sentinel(cluster) if options.through == "sentinel"
             else start_behind_proxy(cluster, is_sticky=options.through == "sticky-haproxy"))
    if not options.without_redelivery:
        cluster.nodes[0].call("CONFIG", "SET", "redeliver-pops", " ".join({LIBRARIES[name].pattern for name in names}))
    if options.slow_leaders:
        store_random_values(cluster.leader(cluster.nodes), LARGE_VALUES)
    queues = [Queue(name, cluster, route, options) for name in names]
    for queue in queues:
        cluster.wait(f"the first job of {queue.name}", lambda: queue.reported("ran"))
    with supervised(queues):
        began = time.monotonic()
        faults = inject_faults(cluster, queues, options, disks)
        seconds = time.monotonic() - began
        settle(cluster, queues)
    explain_losses(cluster, queues, faults)
    report(options, queues, seconds)
    is_planned = options.through == "sentinel" and options.kills + options.pauses == 0
    for queue in queues:
        if not options.without_redelivery and not queue.library.may_lose:
            assert not queue.result()["lost-by-store"], queue.name
            assert not queue.missing() or not (is_planned or queue.name == "sidekiq"), queue.name
