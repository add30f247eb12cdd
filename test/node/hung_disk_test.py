"""A node whose disk hangs names it in its status, and answers its callers, whichever file it is writing.

    hung_disk_test.py TALLY_NODE [TEST...]
"""

import pathlib
import socket
import sys
import tempfile
import time
import unittest

from cluster import await_leader, make_nodes, wait_for

HOUR = 3_600_000
HUNG = "a write to the disk has not finished"


class HungDisk(unittest.TestCase):
    program = ""

    def make_cluster(self, size, parent=None):
        directory = tempfile.TemporaryDirectory(prefix="troupe-hung-disk-", dir=parent)
        self.work = pathlib.Path(self.enterContext(directory))
        addresses = {name: self.reserve_address() for name in "abcde"[:size]}
        nodes = make_nodes(self.program, addresses, self.work, self.work)
        for node in nodes:
            self.addCleanup(node.kill)
        return nodes

    def reserve_address(self):
        """The socket keeps other tests from the port. It does not listen, so a node can."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def write(self, node):
        wait_for(lambda: node.ask(f"ADD {node.name} {time.monotonic_ns()}").startswith("ok"), f"a write at {node.name}")

    def hang_in_clock_lag(self, size, leads):
        """When all clocks jump ahead, each node stores by how much the cluster's time lags."""
        nodes = self.make_cluster(size)
        for node in nodes:
            node.start()
        leader = await_leader(nodes)
        victim = leader if leads else next(node for node in nodes if node is not leader)
        self.write(victim)
        applied = victim.ask("TOTAL")
        stored = self.work / victim.name / "data" / "clock-lag"
        victim.ask(f"trouble lag_sync {HOUR}")
        for node in nodes:
            node.ask(f"trouble date {24 * HOUR}")
        wait_for(stored.with_suffix(".new").exists, "the write of the lag to begin")
        self.assertEqual(victim.ask("TOTAL", seconds=30), applied)

        victim.ask("burst 1 1")
        victim.await_problem(HUNG)
        for node in nodes:
            if node is not victim:
                self.write(node)
        self.assertFalse(stored.exists())

        victim.ask("trouble lag_sync 0")
        wait_for(lambda: HUNG not in victim.ask("status"), "the status to clear")
        self.assertTrue(stored.exists(), "the log has gone on before the lag was stored")
        self.write(victim)

    def test_lag_of_a_lone_node(self):
        self.hang_in_clock_lag(1, leads=True)

    def test_lag_of_a_follower(self):
        self.hang_in_clock_lag(3, leads=False)

    def test_lag_of_a_leader(self):
        self.hang_in_clock_lag(5, leads=True)

    def test_wrong_date(self):
        """A date that is ahead of the kernel's acts like a clock that is set back during each timed wait."""
        [node] = self.make_cluster(1, "/dev/shm")  # Raft's thread syncs the log itself only if that is quick
        node.start(date=24 * HOUR)
        node.ask("run 100 1")
        node.ask(f"trouble sync {HOUR}")
        node.ask("burst 1 1")
        node.await_problem(HUNG)

    def test_founding(self):
        victim, *others = self.make_cluster(3)
        victim.start()
        victim.ask(f"trouble sync {HOUR}")
        for node in others:
            node.start()
        victim.await_problem(HUNG)
        self.assertRegex(victim.ask("TOTAL", seconds=30), f"^no_effect timed out: {HUNG}")

        victim.ask("trouble sync 0")
        await_leader([victim, *others])
        self.write(victim)
        self.assertNotIn(HUNG, victim.ask("status"))


if __name__ == "__main__":
    HungDisk.program = sys.argv.pop(1)
    unittest.main()
