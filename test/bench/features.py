#!/usr/bin/python3
"""Times each feature through its interface, at a usual size and at ten times that.

A row has the seconds on the clock for both sizes, and their ratio, which is 10 if the time grows in proportion.
The parts `traces` and `viewer` call the benchmarks of those tools, and print their tables.
"""

import argparse
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLIENTS = 5


def run(*command, statuses=(0,)):
    """Returns the seconds and the output."""
    began = time.monotonic()
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if result.returncode not in statuses:
        raise SystemExit(f"{' '.join(map(str, command))} has failed:\n{result.stdout}{result.stderr}")
    return time.monotonic() - began, result.stdout


def table(usual, unit, measure):
    """Prints a row for each name that measure(size) gives seconds."""
    small, large = measure(usual), measure(10 * usual)
    for name, seconds in small.items():
        print(f"{name:<34} {f'{usual:,} {unit}':>20} {seconds:8.2f} s {large[name]:8.2f} s "
              f"{large[name] / max(seconds, 1e-3):6.1f}", flush=True)


def scenarios(programs):
    table(1, "of each", lambda runs: {
        "the course's scenarios": run(programs / "troupe-sim", "--seed", 1, "--runs", runs)[0]})


def reported_times(*command):
    lines = run(*command)[1].splitlines()
    return {name: float(seconds) for name, seconds in (line.split("\t") for line in lines)}


def library(programs, kind, usual, unit):
    table(usual, unit, lambda size: reported_times(programs / "bench_library", kind, size))


def cluster(programs):
    library(programs, "puts", 10_000, "requests")
    library(programs, "gets", 10_000, "requests")


def chaos(programs):
    library(programs, "chaos", 20, "runs")
    command = [programs / "troupe-sim", "chaos", "--seed", 1]
    table(20, "runs", lambda runs: {
        " ".join(["troupe-sim chaos", *mode]): run(*command, "--runs", runs, *mode)[0]
        for mode in ([], ["--durable"], ["--node"])})


def diagnosis(programs):
    """It has no size. Its cost follows the replica's messages, so the second replica floods its peers."""
    for label, variant in (("a correct replica", "blocking"), ("a storm", "answers-each-reply+blocking")):
        os.symlink(ROOT / "test/app/replicas/variant.py", variant)
        seconds, _ = run(programs / "troupe-sim", "diagnose", "--replica", "./" + variant, "--seed", 1,
                         statuses=(0, 1, 2))
        print(f"{'diagnose':<34} {label:>20} {seconds:8.2f} s", flush=True)


def register_rounds(count):
    """Yields lists of concurrent operations on one register, as (client, is_write, value), in a valid order."""
    rng, value = random.Random(1), None
    for first in range(0, count, CLIENTS):
        batch = []
        for client in rng.sample(range(CLIENTS), CLIENTS):
            is_write = value is None or rng.random() < 0.5
            value = first + client if is_write else value
            batch.append((client, is_write, value))
        yield batch


def troupe_lines(count):
    for number, batch in enumerate(register_rounds(count)):
        for client, is_write, value in sorted(batch):
            fields = {"op": "put", "value": str(value)} if is_write else {"op": "get", "result": str(value)}
            yield json.dumps({"client": str(client), "key": "k", "call": 2 * number, "done": 2 * number + 1,
                              "end": "ok", **fields})


def register_lines(count, pattern):
    for batch in register_rounds(count):
        for kind in ("invoke", "ok"):
            for client, is_write, value in sorted(batch):
                shown = value if is_write or kind == "ok" else "nil"
                yield pattern.format(client, kind, "write" if is_write else "read", shown)


def list_append_lines(count):
    """Each transaction appends to its client's list, and reads it. A list gets ten elements."""
    for number in range(count // CLIENTS):
        elements = "[" + " ".join(map(str, range(number % 10 + 1))) + "]"
        for kind, seen in (("invoke", "nil"), ("ok", elements)):
            for client in range(CLIENTS):
                key = number // 10 * CLIENTS + client
                steps = f"[[:append {key} {number % 10}] [:r {key} {seen}]]"
                yield f"{{:process {client}, :type :{kind}, :f :txn, :value {steps}}}"


def histories(programs):
    def measure(count):
        formats = {"troupe": troupe_lines(count),
                   "jepsen": register_lines(count, "INFO  jepsen.util - {}\t:{}\t:{}\t{}"),
                   "edn": register_lines(count, "{{:process {}, :type :{}, :f :{}, :value {}}}"),
                   "list-append": list_append_lines(count)}
        for name, lines in formats.items():
            pathlib.Path(name).write_text("\n".join(lines) + "\n")
        return {f"troupe-check history, {name}": run(programs / "troupe-check", "history", "--format", name, name)[0]
                for name in formats}
    table(10_000, "operations", measure)


def node(programs):
    library(programs, "node", 10, "MB")


def calls(programs):
    table(10_000, "values", lambda size: reported_times(programs / "bench_node_calls", size))


def traces(programs):
    subprocess.run([sys.executable, ROOT / "test/bench/trace_tools.py", programs, "20000", "200000"], check=True)


def viewer(programs):
    subprocess.run([ROOT / "scripts/page", "measure"], env={**os.environ, "TROUPE_BIN": str(programs)}, check=True)


def main():
    parts = {part.__name__: part
             for part in (scenarios, cluster, chaos, diagnosis, histories, node, calls, traces, viewer)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda name: pathlib.Path(name).resolve())
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(parts)}; by default all")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in parts]:
        parser.error(f"unknown part {unknown[0]}; expected {', '.join(parts)}")
    print(f"{'':<34} {'usual size':>20} {'usual':>10} {'ten times':>10} {'ratio':>6}", flush=True)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for name in dict.fromkeys(options.parts or parts):
            parts[name](options.programs)


if __name__ == "__main__":
    main()
