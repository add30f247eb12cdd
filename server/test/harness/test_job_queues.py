"""Job queues under node failures. `scripts/job-queues --help` describes the options and the result.

Each library has a small application in clients/job_queues, which finds the cluster at the port REDIS_PORT. As a producer, it
reads job ids from its input, enqueues each, and prints `acknowledged` or `unknown`. As a worker, it appends
`received ID` to the file EVENTS as soon as a job has come from the store, and `ran ID` when the job runs.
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

from cluster import ROOT
from node import Process, Server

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
    "rq": Library(RQ, [*RQ, "worker"], 4, "rq:queue:*", [("LLEN", "rq:queue:default")]),
    "bullmq": Library(BULLMQ, [*BULLMQ, "worker"], 2, "bull:*",
                      [("LLEN", "bull:jobs:wait"), ("LLEN", "bull:jobs:active")]),
}


def start_behind_proxy(cluster):
    """Starts three nodes with the default settings. Returns an HAProxy with the configuration of its recipe."""
    file = cluster.directory / "haproxy.cfg"
    proxy = Server(cluster, "haproxy", [shutil.which("haproxy") or "/usr/sbin/haproxy", "-f", file])
    text = (ROOT / "deploy/haproxy.cfg").read_text().replace("bind :6379", f"bind {proxy.address}")
    for name, node in zip(["alpha", "beta", "gamma"], cluster.add_group("a")):
        http_port = cluster.reserve_port()
        node.arguments += ["--http-port", http_port]
        text = text.replace(f"{name}.example.com:6379", f"{node.address} port {http_port}")
    file.write_text(text)
    cluster.start(cluster.nodes)
    proxy.start()
    cluster.wait("HAProxy", lambda: proxy.call("DBSIZE") == 0)
    return proxy


class Queue:
    """The producers and workers of one library, and what they have reported."""

    def __init__(self, name, proxy, rate):
        self.name, self.library, self.proxy, self.cluster = name, LIBRARIES[name], proxy, proxy.cluster
        self.events = self.cluster.directory / f"{name}.events"
        self.events.touch()
        self.environment = {**os.environ, "REDIS_PORT": str(proxy.port), "EVENTS": str(self.events),
                            "REDIS_DATABASE": str(self.library.database)}
        self.outcomes, self.numbers, self.worker_exits, self.is_producing = {}, itertools.count(), 0, True
        self.workers = [self.spawn(self.library.worker) for _ in range(self.library.workers)]
        self.producers = [self.cluster.in_background(self.produce, PRODUCERS / rate) for _ in range(PRODUCERS)]

    def spawn(self, arguments, **options):
        return Process(self.cluster, self.name, arguments).start(may_exit=True, env=self.environment, **options)

    def produce(self, interval):
        process = self.spawn(self.library.producer, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True).child
        due = time.monotonic()
        while self.is_producing:
            job = f"job-{next(self.numbers)}"
            print(job, file=process.stdin, flush=True)
            self.outcomes[job] = process.stdout.readline().strip()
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

    def with_outcome(self, outcome):
        return {job for job, result in self.outcomes.items() if result == outcome}

    def backlog(self):
        with self.proxy.connect() as connection:
            connection.call("SELECT", self.library.database)
            return sum(connection.call(*words) for words in self.library.backlog)

    def result(self):
        assert set(self.outcomes.values()) <= {"acknowledged", "unknown"}, f"a producer of {self.name} has failed"
        ran, received = self.reported("ran"), self.reported("received").keys()
        assert ran.keys() <= received, f"{self.name} has run jobs that it has not reported as received"
        lost = self.with_outcome("acknowledged") - ran.keys()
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


def inject_faults(cluster, options):
    random = cluster.random
    pauses = [LONG_PAUSE_SECONDS if number % 2 == 0 else random.uniform(1, 6) for number in range(options.pauses)]
    faults = [None] * options.kills + pauses
    random.shuffle(faults)
    for number, pause in enumerate(faults):
        time.sleep(random.uniform(2, 3))  # HAProxy and the clients return to the last victim
        victim = (cluster.leader(cluster.nodes) if number % 2 == 0
                  else max(cluster.nodes, key=lambda node: node.call("CLIENT", "LIST").count(b" cmd=b")))
        cluster.note(f"pause {victim} for {pause:.1f} s" if pause else f"kill {victim}")
        inject, heal = (victim.pause, victim.resume) if pause else (victim.kill, victim.start)
        inject()
        time.sleep(pause or 0.5)
        heal()
        cluster.wait("three voters", lambda: all(node.has_voters(3) and node.call("DBSIZE") >= 0 for node in cluster.nodes))


def settle(cluster, queues):
    """Stops the producers, and waits until no job is left that could still run."""
    for queue in queues:
        queue.is_producing = False
    for queue in queues:
        for producer in queue.producers:
            producer.join()
    for pause in (SETTLE_SECONDS, 1):
        cluster.wait("empty queues", lambda: all(queue.backlog() == 0 for queue in queues), seconds=600)
        time.sleep(pause)


def report(options, queues, seconds):
    results = {queue.name: queue.result() for queue in queues}
    print(f"{options.kills} kills and {options.pauses} pauses in {seconds:.0f} s,",
          "without" if options.without_redelivery else "with", "redeliver-pops")
    print(f"{'':18}", *(f"{column:>15}" for column in [*results[queues[0].name], "worker-exits"]))
    for queue in queues:
        print(f"{queue.name:18}", *(f"{count:15}" for count in [*map(len, results[queue.name].values()), queue.worker_exits]))


def test_the_store_loses_no_job(cluster, options):
    names = options.queues.split()
    assert set(names) <= LIBRARIES.keys(), "unknown queue; see scripts/job-queues --help"
    cluster.wait_seconds = 120
    proxy = start_behind_proxy(cluster)
    if not options.without_redelivery:
        proxy.call("CONFIG", "SET", "redeliver-pops", " ".join({LIBRARIES[name].pattern for name in names}))
    queues = [Queue(name, proxy, options.rate) for name in names]
    for queue in queues:
        cluster.wait(f"the first job of {queue.name}", lambda: queue.reported("ran"))
    with supervised(queues):
        began = time.monotonic()
        inject_faults(cluster, options)
        seconds = time.monotonic() - began
        settle(cluster, queues)
    report(options, queues, seconds)
    for queue in queues:
        assert options.without_redelivery or queue.library.may_lose or not queue.result()["lost-by-store"], queue.name
