"""Runs the configuration store of docs/actors.md in three real processes.

Usage: config_node_test.py PATH_OF_EXAMPLE_CONFIG_NODE
"""

import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

PROGRAM = sys.argv.pop(1)


class ThreeProcesses(unittest.TestCase):
    def setUp(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.nodes = {}
        for name in "abc":
            self.nodes[name] = self.enterContext(subprocess.Popen(
                [PROGRAM, name, directory / name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            self.addCleanup(self.nodes[name].kill)
            self.assertEqual(self.read(name), f"{name} has started")

    def send(self, name, line):
        print(line, file=self.nodes[name].stdin, flush=True)

    def read(self, name):
        return self.nodes[name].stdout.readline().strip()

    def ask(self, name, line):
        """Returns the result, the MID and the index."""
        self.send(name, line)
        answer = self.read(name)
        parts = re.fullmatch(r"(.+) \(MID (\S+), index (\d+)\)", answer)
        self.assertTrue(parts, answer)
        return parts[1], parts[2], int(parts[3])

    def test_a_put_at_one_node_reaches_the_watcher_of_another(self):
        self.send("b", "watch")
        mids, last_index = set(), 0
        for revision, (name, value) in enumerate([("a", "blue"), ("c", "green"), ("a", "red")], 1):
            expected = f'{{key: "colour", revision: {revision}, value: "{value}"}}'
            result, mid, index = self.ask(name, f"put colour {value}")
            self.assertEqual(result, expected)
            self.assertEqual(self.read("b"), f"watch: {expected}")
            self.assertNotIn(mid, mids)
            self.assertGreater(index, last_index)
            mids.add(mid)
            last_index = index
        self.assertEqual(self.ask("c", "get colour")[0], expected)

        for line in ("", "put colour", "get", "watch colour"):
            self.send("a", line)
            self.assertEqual(self.read("a"), "invalid command", line)
        for node in self.nodes.values():
            node.stdin.close()
            self.assertEqual(node.wait(timeout=30), 0)


if __name__ == "__main__":
    unittest.main()
