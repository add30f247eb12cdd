"""Measures what a small client at a healthy node gets while one member is in trouble.

Each trouble is tried on a follower and on the leader, on the first and on the last name, and in clusters of one,
three and five, with default options. In a cluster of one, the client is at the troubled node, which must recover.
scripts/bench starts this in namespaces of its own.
"""

import argparse
import itertools
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from cluster import Failure, await_leader, make_nodes, wait_for
from faults import HOSTS, await_writes, build_machines, check_time, shell

HOUR = 3_600_000


class Trial:
    """Each public method is one trouble. It returns the target for the longest wait in seconds, and a remark."""

    def __init__(self, nodes, victim, leads, work):
        self._nodes, self._victim, self._leads, self._history = nodes, victim, leads, work / "history"
        self._healthy = [node for node in nodes if node is not victim]
        self._leader = self._arrange_leader()
        self._client = next((node for node in self._healthy if node is not self._leader), victim)

    def _arrange_leader(self):
        leader = self._victim if self._leads else self._healthy[0]
        await_leader(self._nodes)
        if not (answer := leader.ask(f"transfer {leader.name}")).startswith("ok") or await_leader(self._nodes) is not leader:
            raise Failure(f"{leader.name} does not lead: {answer}")
        time.sleep(0.5)
        return leader

    def _watch(self):
        self._history.unlink(missing_ok=True)
        self._client.ask(f"load {self._history}")

    def _longest_wait(self):
        """Of the client's writes, in seconds. It is infinite if one has failed."""
        self._client.ask("rest")
        await_writes([self._client])
        began, waits = {}, []
        for kind, _, number, word, at, *_ in map(str.split, self._history.read_text().splitlines()):
            if kind == "call" and word == "ADD":
                began[number] = int(at)
            elif kind == "return" and number in began:
                waits.append((int(at) - began[number]) / 1e9 if word == "ok" else float("inf"))
        return max(waits)

    def _elections(self):
        return sum(node.log.read_text().count("became leader") for node in self._nodes)

    def _lose_leader(self, how):
        """If the victim leads, nobody is lost, and it must hand over by itself."""
        self._watch()
        if not self._leads:
            getattr(self._leader, how)()
        time.sleep(4)
        for name in ("apply", "load", "sync"):
            self._victim.ask(f"trouble {name} 0")
        return 5 if self._leads else 2, ""

    def _lag(self, how):
        self._victim.ask("trouble apply 3")
        self._client.ask("burst 15000 1")
        if not self._leads:
            wait_for(lambda: self._client.ask("pending").startswith("0"), "the burst")
        return self._lose_leader(how)

    def lag_then_kill(self):
        return self._lag("kill")

    def lag_then_destroy(self):
        return self._lag("stop")

    def _replay(self, how, count):
        self._client.ask(f"run {count} 64")
        self._victim.stop()
        self._victim.start(apply=3, load=HOUR)
        if self._healthy:
            self._leader, self._leads = await_leader(self._healthy), False
            self._client = next(node for node in self._healthy if node is not self._leader)
        wait_for(lambda: self._victim.ask("status").split()[1] != "-", "the victim to know a leader")
        return self._lose_leader(how)

    def replay_then_kill(self):
        return self._replay("kill", 15_000)

    def load_then_destroy(self):
        return self._replay("stop", 100_000)

    def hang_then_kill(self):
        self._victim.ask(f"trouble apply {HOUR}")
        return self._lose_leader("kill")

    def slow_apply(self):
        self._watch()
        self._victim.ask("trouble apply 200")
        time.sleep(4)
        if self._healthy:  # a lone node admits only what it can execute, and so never lags
            self._victim.await_problem("lags")
        self._victim.ask("trouble apply 0")
        return 0.1, ""

    def hung_disk(self):
        self._watch()
        self._victim.ask(f"trouble sync {HOUR}")
        self._victim.await_problem("a write to the disk has not finished")
        self._victim.ask("trouble sync 0")
        return 5, ""

    def read_flood(self):
        self._watch()
        self._victim.ask("trouble read 10")
        self._victim.ask("flood 4000 retry")
        time.sleep(12)
        remark = f"peak memory {self._victim.peak_megabytes():.0f} MB"
        self._victim.ask("trouble read 0")
        return 0.1, remark

    def long_read(self):
        self._watch()
        before = [node.ask("pending").split() for node in self._nodes]
        self._victim.ask("trouble read 3000")
        self._victim.ask("flood 1")
        wait_for(lambda: self._victim.ask("pending").startswith("0"), "the read")
        executions = sum(int(node.ask("pending").split()[2]) - int(old[2]) for node, old in zip(self._nodes, before))
        if executions != 1:
            raise Failure(f"the read was executed {executions} times")
        return 5, ""

    def slow_link(self):
        def sent():
            sockets = subprocess.check_output(f"ip netns exec {self._victim.name} ss -tin dport = :7101".split(), text=True)
            return sum(map(int, re.findall(r"bytes_acked:(\d+)", sockets)))

        shell(f"tc -n {self._victim.name} qdisc add dev eth0 root tbf rate 1mbit burst 4kb latency 500ms")
        try:
            self._watch()
            before = sent()
            self._victim.ask("burst 300 10000")
            if self._leads:
                time.sleep(14)
                return 5, ""
            await_writes([self._victim])
            megabytes = (sent() - before) / 1e6
            remark = f"a burst of 3 MB sent {megabytes:.2f} MB"
            if megabytes > 3.6:
                raise Failure(remark)
            return 2, remark
        finally:
            shell(f"tc -n {self._victim.name} qdisc del dev eth0 root")

    def wrong_date(self):
        errors = []
        for sign in (1, -1):
            self._victim.stop()
            self._victim.start(date=sign * 24 * HOUR if self._healthy else 0)
            self._arrange_leader()
            self._victim.ask(f"trouble date {sign * 24 * HOUR}")
            errors.append(check_time(self._client))
        self._watch()
        time.sleep(0.2)
        return 2, f"the time was off by {1e3 * max(errors):.0f} ms"

    def all_slow(self):
        """The opposite: members that are equally slow keep their leader."""
        elections = self._elections()
        for milliseconds, count in ((2000, 4), (3, 2500)):
            for node in self._nodes:
                node.ask(f"trouble apply {milliseconds}")
            self._client.ask(f"burst {count} 1")
            wait_for(lambda: self._client.ask("pending").startswith("0"), "the burst")
            self._victim.ask("TOTAL")
        if self._elections() != elections:
            raise Failure("the leader has changed")
        self._watch()
        time.sleep(0.2)
        return 2, "no change of the leader"


def run_trial(program, work, trouble, size, position, leads):
    names = list(HOSTS)[:size]
    nodes = make_nodes(program, {name: f"{HOSTS[name]}:7101" for name in names}, work, work, certificates=str(work))
    try:
        for node in nodes:
            shutil.rmtree(work / node.name / "data", ignore_errors=True)
            node.prefix = ["ip", "netns", "exec", node.name]
            node.start()
        trial = Trial(nodes, nodes[position], leads, work)
        target, remark = getattr(trial, trouble)()
        wait = trial._longest_wait()
        wait_for(lambda: all(len(node.ask("status").split()) == 2 for node in nodes if node.process), "the statuses to clear")
        print(f"| {trouble} | {size} | {names[position]}, {'leader' if leads else 'follower'} | {wait:.3f} | {target if size > 1 else ''} | {remark} |", flush=True)
        return size == 1 or wait <= target
    finally:
        for node in nodes:
            node.kill()


def main():
    troubles = [name for name in vars(Trial) if not name.startswith("_")]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="TROUBLE", help="default: all of " + ", ".join(troubles))
    parser.add_argument("--sizes", type=int, nargs="+", choices=(1, 3, 5), default=[1, 3, 5])
    options = parser.parse_args()
    if unknown := set(options.names) - set(troubles):
        parser.error(f"unknown trouble: {unknown.pop()}")
    work = pathlib.Path(tempfile.mkdtemp(prefix="troupe-node-troubles-"))
    build_machines(work)
    print("| trouble | members | troubled | longest wait of a write, s | target, s | |\n|---|--:|---|--:|--:|---|")
    try:
        met = [run_trial(options.program, work, trouble, size, position, leads)
               for trouble, size, position, leads in itertools.product(options.names or troubles, options.sizes, (0, -1), (False, True))
               if size > 1 or (position, leads) == (0, True)]
    except Failure as failure:
        return f"FAILED: {failure}\nThe logs are in {work}"
    print(f"{met.count(False)} of {len(met)} trials have missed their targets")
    shell("umount " + " ".join(HOSTS), work)
    shutil.rmtree(work)


if __name__ == "__main__":
    sys.exit(main())
