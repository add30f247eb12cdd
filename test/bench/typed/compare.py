#!/usr/bin/env python3
"""Compares a typed state machine with the same one written with strings, `save` and `load`.

Each figure is the median of the ratios of rounds, in which the two programs take turns.
"""

import argparse
import json
import resource
import shlex
import statistics
import subprocess
from collections.abc import Callable
from pathlib import Path

PROGRAMS = ("string_store", "typed_store")
Figures = dict[str, float]


def run(build: Path, program: str, *arguments: object) -> Figures:
    command = [str(build / "bin" / f"bench_{program}"), *map(str, arguments)]
    output = subprocess.check_output(command, cwd=build, text=True)
    return {name: float(value) for name, value in (line.split("\t") for line in output.splitlines())}


def compile_time(build: Path, program: str) -> Figures:
    """Compiles the program as the build does, without a cache, and returns the CPU time."""
    entries = json.loads((build / "compile_commands.json").read_text())
    entry = next(entry for entry in entries if entry["file"].endswith(f"/{program}.cpp"))
    words = shlex.split(entry["command"])
    words[words.index("-o") + 1] = "/dev/null"
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.check_call(words, cwd=entry["directory"])
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return {"compile": after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime}


def compare(title: str, rounds: int, measure: Callable[[str], Figures]) -> None:
    pairs = [[measure(program) for program in PROGRAMS] for _ in range(rounds)]
    for name in pairs[0][0]:
        strings, typed = ([pair[side][name] for pair in pairs] for side in (0, 1))
        is_speed = name in ("save", "load")  # measured as a time
        ratios = [old / new if is_speed else new / old for old, new in zip(strings, typed)]
        print(f"{title:22} {name + (' speed' if is_speed else ''):11} {statistics.median(strings):12.6g} "
              f"{statistics.median(typed):12.6g} {statistics.median(ratios):6.2f}  "
              f"{min(ratios):.2f} to {max(ratios):.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench typed", description=__doc__)
    parser.add_argument("build", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("parts", nargs="*", choices=["writes", "snapshots", "compile"], help="default: all")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    build = options.build.resolve()
    parts = options.parts or ["writes", "snapshots", "compile"]
    print(f"{'':34} {'strings':>12} {'typed':>12} {'ratio':>6}  rounds")
    for size, count in ((16, 60_000), (16_384, 8_000)) if "writes" in parts else ():
        compare(f"64 x {size} bytes, per s", options.rounds, lambda program: run(build, program, "writes", size, count))
    for shape in ("keys", "samples", "cells") if "snapshots" in parts else ():
        for megabytes, repeats in ((1, 20), (100, 2)):
            compare(f"{megabytes} MB of {shape}", options.rounds,
                    lambda program: run(build, program, shape, megabytes, repeats))
    if "compile" in parts:
        compare("CPU seconds", options.rounds, lambda program: compile_time(build, program))


if __name__ == "__main__":
    main()
