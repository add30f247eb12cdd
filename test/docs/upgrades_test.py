"""Runs the upgrades of docs/changing-types.md with real processes.

Usage: upgrades_test.py DIRECTORY_OF_THE_EXAMPLES
"""

import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

EXAMPLES = pathlib.Path(sys.argv.pop(1))
TOO_NEW = 'no_effect: the command "{}" needs version 2, which the cluster has not reached'


class Upgrades(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.nodes = {}

    def start(self, name, version):
        """Starts a node of the auction, in place of the one that has this name."""
        if name in self.nodes:
            self.nodes[name].communicate()
        program = EXAMPLES / ("example_auction_node_v2" if version == 2 else "example_auction_node")
        self.nodes[name] = self.enterContext(subprocess.Popen(
            [program, name, self.directory / name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assertEqual(self.nodes[name].stdout.readline(), f"{name} runs version {version}\n")

    def ask(self, name, line):
        print(line, file=self.nodes[name].stdin, flush=True)
        return self.nodes[name].stdout.readline().strip()

    def test_the_auction_goes_back_before_its_last_node_and_then_completes_its_upgrade(self):
        for name in "abc":
            self.start(name, 1)
        self.assertEqual(self.ask("a", "offer vase 10"), "true")
        for line in ("", "bid vase ann", "bid vase ann 1O", "bid vase ann -5", "offer cup 70000", "withdraw vase"):
            self.assertEqual(self.ask("a", line), "invalid command", line)

        for amount, (name, version) in enumerate([("a", 2), ("b", 2), ("b", 1), ("b", 2)], 1):
            self.start(name, version)
            self.assertEqual(self.ask(name, f"bid vase ann {amount}"), "accepted")
            self.assertEqual(self.ask("a", "offer cup 10 5"), TOO_NEW.format("offer"))

        self.start("c", 2)
        deadline = time.monotonic() + 30
        while (reply := self.ask("c", "withdraw cup")) == TOO_NEW.format("withdraw") and time.monotonic() < deadline:
            pass
        self.assertEqual(reply, "false")
        for line, expected in [("offer cup 10 5", "true"), ("bid cup ann 1", "accepted"), ("bid cup bob 5", "too_low"),
                               ("bid vase bob 5", "accepted"), ("offer jug 10", "true"), ("withdraw jug", "true")]:
            self.assertEqual(self.ask("b", line), expected, line)

    def test_the_bank_keeps_its_balances_as_a_struct(self):
        old, new = self.directory / "old", self.directory / "new"
        subprocess.run([EXAMPLES / "example_bank_node", "a", old, "a=127.0.0.1:7144"], input=b"DEPOSIT ann 100\n",
                       capture_output=True, check=True)
        self.assertEqual(subprocess.check_output([EXAMPLES / "example_bank_conversion", old, new, "ann"]),
                         b"ann has 100\n")


if __name__ == "__main__":
    unittest.main()
