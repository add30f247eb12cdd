"""Job queues under node failures. `scripts/job-queues --help` describes the options and the result.

Each library has a small application in this folder, which finds the cluster at the port REDIS_PORT. As a producer, it
reads job ids from its input, enqueues each, and prints `acknowledged` or `unknown`. As a worker, it appends
`received ID` to the file EVENTS as soon as a job has come from the store, and `ran ID` when the job runs.
"""
import argparse
import collections
import contextlib
import dataclasses
import itertools
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import threading
import time

from cluster import Connection, Failure, Node, Refusal, command, require

HERE = pathlib.Path(__file__).resolve().parent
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


SIDEKIQ = [RUBY, HERE / "sidekiq_app.rb"]
SIDEKIQ_WORKER = [RUBY, "-r", "sidekiq/cli", "-e", "Sidekiq::CLI.instance.tap(&:parse).run", "--",
                  "--require", HERE / "sidekiq_app.rb", "--concurrency", "5"]
CELERY, RQ = [sys.executable, HERE / "celery_app.py"], [sys.executable, HERE / "rq_app.py"]
BULLMQ = ["node", HERE / "bullmq_app.mjs"]
LIBRARIES = {
    "sidekiq": Library(SIDEKIQ, SIDEKIQ_WORKER, 2, "queue:*", [("LLEN", "queue:default")]),
    "sidekiq-scheduled": Library([*SIDEKIQ, "scheduled"], SIDEKIQ_WORKER, 2, "queue:*",
                                 [("LLEN", "queue:default"), ("ZCARD", "schedule")], database=1, may_lose=True),
    "celery": Library(CELERY, [*CELERY, "worker"], 4, "celery*", [("LLEN", "celery"), ("HLEN", "unacked")]),
    "rq": Library(RQ, [*RQ, "worker"], 4, "rq:queue:*", [("LLEN", "rq:queue:default")]),
    "bullmq": Library(BULLMQ, [*BULLMQ, "worker"], 2, "bull:*",
                      [("LLEN", "bull:jobs:wait"), ("LLEN", "bull:jobs:active")]),
}


def wait(what, condition, seconds=120):
    """Returns the first true result. A node that is down, or refuses to answer, is asked again."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, Refusal):
            if result := condition():
                return result
        time.sleep(0.2)
    raise Failure(f"timed out waiting for {what}")


def spawn(cleanup, arguments, log, **options):
    with log.open("a") as output:
        process = subprocess.Popen(arguments, **{"stdout": output, "stderr": output, **options}, start_new_session=True)
    cleanup.callback(kill_group, process)
    return process


def kill_group(process):
    if process.returncode is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class Cluster:
    """Three nodes with the default settings, behind HAProxy with the configuration of its recipe."""

    def __init__(self, settings, cleanup):
        self.port, self.exits = settings.first_port + 6, []
        ports = {name: settings.first_port + number for number, name in enumerate(["alpha", "beta", "gamma"])}
        members = ",".join(f"{name}=127.0.0.1:{port + 10000}" for name, port in ports.items())
        proxy = (HERE.parents[3] / "deploy/haproxy.cfg").read_text().replace("bind :6379", f"bind 127.0.0.1:{self.port}")
        self.nodes = []
        for name, port in ports.items():
            proxy = proxy.replace(f"{name}.example.com:6379", f"127.0.0.1:{port} port {port + 3}")
            node = Node(name, port, settings.work_dir, [settings.bin / "troupe-server", "--initial-cluster", members,
                                                        "--http-port", str(port + 3)], self.exits.append)
            cleanup.callback(node.kill)
            node.start()
            self.nodes.append(node)
        self.await_health()
        (settings.work_dir / "haproxy.cfg").write_text(proxy)
        spawn(cleanup, [shutil.which("haproxy") or "/usr/sbin/haproxy", "-f", settings.work_dir / "haproxy.cfg"],
              settings.work_dir / "haproxy.log")
        wait("HAProxy", lambda: self.call(0, "DBSIZE") == 0)

    def call(self, database, *words):
        with Connection(self) as connection:
            return connection.pipeline([command("SELECT", database), command(*words)])

    def await_health(self):
        def is_healthy():
            require(not self.exits, "; ".join(self.exits))
            return all(node.call("INFO", "raft").count(b"voter,state=online") == 3 and node.call("DBSIZE") >= 0
                       for node in self.nodes)
        wait("three voters", is_healthy)

    def leader(self):
        return wait("a leader", lambda: next((node for node in self.nodes if node.info("raft_leader") == node.name), None))

    def node_of_workers(self):
        return max(self.nodes, key=lambda node: node.call("CLIENT", "LIST").count(b" cmd=b"))


class Queue:
    """The producers and workers of one library, and what they have reported."""

    def __init__(self, name, settings, cluster, cleanup):
        self.name, self.library, self.cluster, self.cleanup = name, LIBRARIES[name], cluster, cleanup
        self.log, self.events = settings.work_dir / f"{name}.log", settings.work_dir / f"{name}.events"
        self.events.touch()
        self.environment = {**os.environ, "REDIS_PORT": str(cluster.port), "EVENTS": str(self.events),
                            "REDIS_DATABASE": str(self.library.database)}
        self.outcomes, self.numbers, self.worker_exits, self.is_producing = {}, itertools.count(), 0, True
        self.workers = [self.spawn(self.library.worker) for _ in range(self.library.workers)]
        self.producers = [threading.Thread(target=self.produce, args=[PRODUCERS / settings.rate], daemon=True)
                          for _ in range(PRODUCERS)]
        for producer in self.producers:
            producer.start()

    def spawn(self, arguments, **options):
        return spawn(self.cleanup, arguments, self.log, env=self.environment, **options)

    def produce(self, interval):
        process = self.spawn(self.library.producer, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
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
            if worker.poll() is not None:
                self.worker_exits += 1
                self.workers[index] = self.spawn(self.library.worker)

    def reported(self, event):
        lines = (line.split() for line in self.events.read_text().splitlines())
        return collections.Counter(words[1] for words in lines if words[0] == event)

    def with_outcome(self, outcome):
        return {job for job, result in self.outcomes.items() if result == outcome}

    def backlog(self):
        return sum(self.cluster.call(self.library.database, *words) for words in self.library.backlog)

    def result(self):
        require(set(self.outcomes.values()) <= {"acknowledged", "unknown"}, f"a producer of {self.name} has failed")
        ran, received = self.reported("ran"), self.reported("received").keys()
        require(ran.keys() <= received, f"{self.name} has run jobs that it has not reported as received")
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


def inject_faults(settings, cluster):
    pauses = [LONG_PAUSE_SECONDS if number % 2 == 0 else random.uniform(1, 6) for number in range(settings.pauses)]
    faults = [None] * settings.kills + pauses
    random.shuffle(faults)
    with (settings.work_dir / "faults.log").open("w") as log:
        for number, pause in enumerate(faults):
            time.sleep(random.uniform(2, 3))  # HAProxy and the clients return to the last victim
            victim = cluster.leader() if number % 2 == 0 else cluster.node_of_workers()
            print(f"{time.time():.3f}", victim.name, f"paused for {pause:.1f} s" if pause else "killed", file=log, flush=True)
            if pause:
                victim.pause(True)
                time.sleep(pause)
                victim.pause(False)
            else:
                victim.kill()
                time.sleep(0.5)
                victim.start()
            cluster.await_health()


def settle(queues):
    """Stops the producers, and waits until no job is left that could still run."""
    for queue in queues:
        queue.is_producing = False
    for queue in queues:
        for producer in queue.producers:
            producer.join()
    for pause in (SETTLE_SECONDS, 1):
        wait("empty queues", lambda: all(queue.backlog() == 0 for queue in queues), seconds=600)
        time.sleep(pause)


def report(settings, queues, seconds):
    results = {queue.name: queue.result() for queue in queues}
    print(f"{settings.kills} kills and {settings.pauses} pauses in {seconds:.0f} s,",
          "without" if settings.without_redelivery else "with", "redeliver-pops")
    print(f"{'':18}", *(f"{column:>15}" for column in [*results[queues[0].name], "worker-exits"]))
    for queue in queues:
        print(f"{queue.name:18}", *(f"{count:15}" for count in [*map(len, results[queue.name].values()), queue.worker_exits]))
    for queue in queues:
        lost = results[queue.name]["lost-by-store"]
        require(settings.without_redelivery or queue.library.may_lose or not lost,
                f"the store has lost jobs of {queue.name}: {' '.join(sorted(lost))}")


def run(settings, cleanup):
    cluster = Cluster(settings, cleanup)
    if not settings.without_redelivery:
        cluster.call(0, "CONFIG", "SET", "redeliver-pops", " ".join({LIBRARIES[name].pattern for name in settings.queues}))
    queues = [Queue(name, settings, cluster, cleanup) for name in settings.queues]
    for queue in queues:
        wait(f"the first job of {queue.name}", lambda: queue.reported("ran"))
    with supervised(queues):
        began = time.monotonic()
        inject_faults(settings, cluster)
        seconds = time.monotonic() - began
        settle(queues)
    report(settings, queues, seconds)


def main():
    parser = argparse.ArgumentParser(prog="scripts/job-queues")
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--work-dir", type=pathlib.Path, required=True)
    parser.add_argument("--first-port", type=int, required=True)
    parser.add_argument("--kills", type=int, default=50)
    parser.add_argument("--pauses", type=int, default=10)
    parser.add_argument("--rate", type=float, default=100)
    parser.add_argument("--without-redelivery", action="store_true")
    parser.add_argument("queues", nargs="*", default=["sidekiq", "celery"])
    settings = parser.parse_args()
    if unknown := set(settings.queues) - LIBRARIES.keys():
        parser.error(f"unknown queue: {' '.join(unknown)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(130))
    try:
        with contextlib.ExitStack() as cleanup:
            run(settings, cleanup)
    except (Failure, Refusal) as failure:
        sys.exit(f"FAILED: {failure}")


if __name__ == "__main__":
    main()
