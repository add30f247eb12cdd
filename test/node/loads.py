"""Checks what three nodes do under more load than they can serve. Use an idle machine.

The options are the default ones, except for the loads that name a timeout. The state has 30 MB, or with such a timeout
nearly nothing. Each disk has the size that the documentation asks for. scripts/bench starts this in
namespaces of its own.
"""

import argparse
import pathlib
import shutil
import signal
import sys
import tempfile
import time

from cluster import Failure, await_leader, make_nodes, wait_for
from faults import HOSTS, await_writes, build_machines, shell

STATE_BYTES = 30_000_000
DISK_MIB = 150
APPLY_MS = 20
CAPACITY = 1000 // APPLY_MS
HOUR_MS = 3_600_000
TIMEOUTS_MS = {"twice_in_300_ms": 300, "tenfold_in_300_ms": 300, "twice_in_1_s": 1000, "tenfold_in_1_s": 1000}


def time_write(node):
    failures, seconds, _ = node.ask("run 1 1 0 futures").split()
    return float(seconds) if failures == "0" else float("inf")


class Loads:
    """Each public method is one load. It returns whether the targets were met, and a report."""

    def __init__(self, nodes, seconds, state_bytes):
        self._nodes, self._seconds = nodes, seconds
        self._leader = await_leader(nodes)
        self._loaded, self._other = (node for node in nodes if node is not self._leader)
        self._leader.ask(f"GROW {state_bytes}")
        await_writes(nodes)

    def _slow_down(self, loaded_ms=APPLY_MS):
        for node in self._nodes:
            node.ask(f"trouble apply {loaded_ms if node is self._loaded else APPLY_MS}")

    def _offer(self, factor, size, caller):
        """Meanwhile, a lone caller at another node writes once a second."""
        self._loaded.ask(f"offer {factor * CAPACITY} {size}")
        end, longest = time.monotonic() + self._seconds, 0
        while time.monotonic() < end:
            longest = max(longest, time_write(caller))
            time.sleep(1)
        self._loaded.ask("rest")
        share = int(self._loaded.ask("outcomes").split()[0]) / (CAPACITY * self._seconds)
        time.sleep(3)
        afterwards = max(time_write(self._loaded), time_write(caller))
        wait_for(lambda: self._loaded.ask("pending").startswith("0"), "the last answers")
        ok, refused, unknown = map(int, self._loaded.ask("outcomes").split())
        return (share >= 0.8 and unknown <= (ok + refused + unknown) / 100 and longest <= 2 and afterwards < 0.5,
                f"{share:.0%} of the capacity confirmed, {refused} refused, {unknown} unknown; a lone write "
                f"waited {longest:.2f} s at most, and {afterwards:.2f} s when the load had ended for 3 s")

    def twice(self):
        self._slow_down()
        return self._offer(2, 200_000, self._other)

    def tenfold(self):
        self._slow_down()
        return self._offer(10, 2_000, self._other)

    def twice_in_1_s(self):
        self._slow_down()
        return self._offer(2, 2_000, self._other)

    twice_in_300_ms = twice_in_1_s
    tenfold_in_300_ms = tenfold_in_1_s = tenfold

    def _count_outcomes(self, seconds):
        before = self._loaded.ask("outcomes").split()
        time.sleep(seconds)
        return [int(now) - int(earlier) for now, earlier in zip(self._loaded.ask("outcomes").split(), before)]

    def callers_after_burst(self):
        self._slow_down()
        self._loaded.ask(f"callers {5 * CAPACITY // 2}")
        failed_before = sum(self._count_outcomes(5)[1:])
        self._loaded.ask(f"burst {30 * CAPACITY} 1")
        wait_for(lambda: self._loaded.ask("pending").startswith("0"), "the burst")
        time.sleep(5)
        ok, *failed = self._count_outcomes(10)
        self._loaded.ask("rest")
        return (failed_before + sum(failed) == 0,
                f"waiting callers had {failed_before} failures before it, and {sum(failed)} in {ok} writes after it")

    def member_away(self):
        self._slow_down()
        self._loaded.ask(f"callers {CAPACITY // 2}")
        self._other.process.send_signal(signal.SIGSTOP)
        time.sleep(20)
        self._other.process.send_signal(signal.SIGCONT)
        began, ok = time.monotonic(), 0
        while (took := time.monotonic() - began) < 20 or (self._other.ask("status").split()[2:] and took < 240):
            ok += self._count_outcomes(1)[0]
        wait = time_write(self._other)
        self._loaded.ask("rest")
        return wait < 5, (f"after 20 s away, its status was clear in {took:.0f} s, and a write there took {wait:.1f} s;"
                          f" meanwhile {ok / took / CAPACITY:.0%} of the capacity")

    def twice_at_fast_node(self):
        self._slow_down(APPLY_MS // 2)
        return self._offer(2, 2_000, self._other)

    def tenfold_at_fast_node(self):
        self._slow_down(APPLY_MS // 2)
        return self._offer(10, 200_000, self._other)

    def hung_follower(self):
        self._slow_down()
        self._other.ask(f"trouble apply {HOUR_MS}")
        is_met, report = self._offer(2, 200_000, self._leader)
        self._other.ask("trouble apply 0")
        began = time.monotonic()
        await_writes([self._other])
        return is_met, f"{report}; the follower caught up in {time.monotonic() - began:.1f} s"

    def burst(self):
        self._loaded.ask("burst 100000 1")
        wait_for(lambda: self._loaded.ask("pending").startswith("0"), "the burst")
        failed = self._loaded.ask("pending").split()[1]
        return failed == "0", f"{failed} of 100,000 writes failed"


def run_load(program, work, name, seconds):
    addresses = {member: f"{HOSTS[member]}:7101" for member in "abc"}
    nodes = make_nodes(program, addresses, work, work, certificates=str(work))
    try:
        for node in nodes:
            shutil.rmtree(work / node.name / "data", ignore_errors=True)
            shell(f"mount -o remount,size={DISK_MIB}m {node.name}", work)
            node.prefix = ["ip", "netns", "exec", node.name]
            node.start(timeout=TIMEOUTS_MS.get(name, 10_000))
        is_met, report = getattr(Loads(nodes, seconds, 0 if name in TIMEOUTS_MS else STATE_BYTES), name)()
        wait_for(lambda: all(len(node.ask("status").split()) == 2 for node in nodes), "the statuses to clear")
        if (comparison := nodes[0].ask("compare")) != "agree":
            raise Failure(comparison)
        print(f"{name}: {'' if is_met else 'MISSED: '}{report}", flush=True)
        return is_met
    finally:
        for node in nodes:
            node.kill()


def main():
    loads = [name for name in vars(Loads) if not name.startswith("_")]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="LOAD", help="default: all of " + ", ".join(loads))
    parser.add_argument("--seconds", type=float, default=60, help="of each load (default: 60)")
    options = parser.parse_args()
    if unknown := set(options.names) - set(loads):
        parser.error(f"unknown load: {unknown.pop()}")
    work = pathlib.Path(tempfile.mkdtemp(prefix="troupe-node-loads-"))
    build_machines(work)
    try:
        met = [run_load(options.program, work, name, options.seconds) for name in options.names or loads]
    except Failure as failure:
        return f"FAILED: {failure}\nThe logs are in {work}"
    shell("umount " + " ".join(HOSTS), work)
    shutil.rmtree(work)
    return 0 if all(met) else f"{met.count(False)} of {len(met)} loads have missed their targets"


if __name__ == "__main__":
    sys.exit(main())
