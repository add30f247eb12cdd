"""Plants the cause of a delay in three real nodes, and checks that the first line of `troupe-trace explain` names it.

Each cause is tried with a request at the leader and at a follower. scripts/bench starts this in namespaces of its own.
"""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from cluster import Failure, await_leader, make_nodes, wait_for
from faults import HOSTS, build_machines, shell


@contextlib.contextmanager
def trouble(node, name, milliseconds):
    node.ask(f"trouble {name} {milliseconds}")
    yield
    node.ask(f"trouble {name} 0")


@contextlib.contextmanager
def paused(*nodes):
    for node in nodes:
        node.pause()
    try:
        yield
    finally:
        for node in nodes:
            node.resume()


class Incident:
    """Each public method delays the last request at `at`, and returns a pattern for the cause."""

    def __init__(self, leader, follower, other, at):
        self._leader, self._follower, self._other, self.at = leader, follower, other, at

    def slow_apply(self):
        with trouble(self.at, "apply", 600):
            self.at.ask("TIME")
        return f"the state machine of {self.at.name} has executed it"

    def slow_read(self):
        with trouble(self.at, "read", 600):
            self.at.ask("TOTAL slowly")
        return f"the state machine of {self.at.name} has executed it"

    def read_ahead(self):
        with trouble(self.at, "read", 600):
            self.at.ask("flood 1")
            self.at.ask("TOTAL")
        return f"behind the request .*, in the state machine of {self.at.name}"

    def slow_sync(self):
        with paused(self._other), trouble(self.at, "sync", 500):
            self.at.ask("TIME")
        return f"the disk of {self.at.name}"

    def slow_link(self):
        shell(f"tc -n {self.at.name} qdisc add dev eth0 root tbf rate 1mbit burst 4kb latency 2s")
        self.at.ask("GROW 0 " + "x" * 40_000)
        shell(f"tc -n {self.at.name} qdisc del dev eth0 root")
        return f"the link from {self.at.name}"

    def _pause(self, seconds):
        victims = [self._follower, self._other] if self.at is self._leader else [self._leader]
        with paused(*victims):
            self.at.ask("burst 1 1")  # returns once the write has been submitted
            time.sleep(seconds)
        wait_for(lambda: self.at.ask("pending").startswith("0 "), "the reply")
        return f"[{''.join(node.name for node in victims)}]"

    def pause(self):
        return f"{self._pause(0.6)} was paused"

    def short_pause(self):
        return "{0} was paused|short pause of {0}".format(self._pause(0.12))

    def election(self):
        self.at = self._other if self.at is self._leader else self.at  # one of the two wins
        with paused(self._leader):
            self.at.ask("TIME")
        return f"the election of .*: the leader {self._leader.name} was paused"


def watch_for_stalls():
    """Returns a list that gains the time whenever a core has run nothing for 0.1 s, as that of a virtual machine may."""
    def watch(core):
        os.sched_setaffinity(0, {core})
        for before, now in itertools.pairwise(iter(time.monotonic_ns, None)):
            if now - before > 100_000_000:
                stalls.append(now)
            time.sleep(0.01)
    stalls = []
    for core in os.sched_getaffinity(0):
        threading.Thread(target=watch, args=[core], daemon=True).start()
    return stalls


def plant(nodes, name, role, stalls):
    """Returns the position of the node that was asked, the time of the end, and the pattern for the cause.

    A stall is a second cause, which `explain` may rightly name first. So the check takes an incident without one, if it can.
    """
    for _ in range(30):
        for node in nodes:
            node.ask("TOTAL")  # it has then caught up
        leader = await_leader(nodes)
        follower, other = (node for node in nodes if node is not leader)
        incident = Incident(leader, follower, other, leader if role == "the leader" else follower)
        earlier_stalls = len(stalls)
        cause, ended_at = getattr(incident, name)(), time.monotonic_ns()
        time.sleep(0.2)  # a trace cannot tell a stall from the idle time before it, which is at most so long
        if len(stalls) == earlier_stalls:
            break
        print(f"the machine has stalled during {name} at {role}")
    return nodes.index(incident.at), ended_at, cause


def last_request(trace, before):
    records = (json.loads(line) for line in trace.read_text().splitlines() if '"type":"submitted"' in line)
    return [record for record in records if record["begin"] < before][-1]["content"]["list"][-1]["id"]["MID"]


def main(programs):
    work = pathlib.Path(tempfile.mkdtemp(prefix="troupe-node-incidents-"))
    build_machines(work)
    os.environ["TROUPE_TRACE"] = str(work / "trace")
    nodes = make_nodes(f"{programs}/tally_node", {name: f"{HOSTS[name]}:7101" for name in "abc"}, work, work, certificates=str(work))
    planted, stalls = [], watch_for_stalls()
    try:
        for node in nodes:
            node.prefix = ["ip", "netns", "exec", node.name]
            node.start()
        for name in (name for name in vars(Incident) if not name.startswith("_")):
            for role in ("the leader", "a follower"):
                planted.append((f"{name} at {role}", *plant(nodes, name, role, stalls)))
        for node in nodes:
            node.ask("TOTAL")
        for node in nodes:
            node.stop()
    except Failure as failure:
        return f"FAILED: {failure}\nThe logs are in {work}"
    finally:
        for node in nodes:
            node.kill()

    def explain(mid, trace):
        return subprocess.check_output([f"{programs}/troupe-trace", "explain", mid, trace], text=True)

    wrong = 0
    for name, position, ended_at, cause in planted:
        own_file = work / f"trace.{position:04}"
        mid = last_request(own_file, ended_at)
        if "answered after" not in (alone := explain(mid, own_file)) or "last event" in alone:
            return f"FAILED: {own_file} alone must show that {mid} was answered:\n{alone}"
        lines = explain(mid, work / "trace").splitlines()
        wrong += not (is_named := re.search(cause, lines[2]))
        print(f"{name:26}{lines[2]}" + ("" if is_named else f"\n  FAILED: expected {cause}, for {mid}"))
    if wrong:
        return f"FAILED: {wrong} causes were not named. The traces are in {work}"
    shell("umount " + " ".join(HOSTS), work)
    shutil.rmtree(work)


if __name__ == "__main__":
    sys.exit(__doc__ if len(sys.argv) != 2 else main(sys.argv[1]))
