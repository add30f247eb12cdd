#!/usr/bin/python3
"""Measures the CPU time and the peak memory of the trace tools, on runs of five replicas with ever more requests."""

import argparse
import json
import os
import pathlib
import subprocess
import tempfile

REQUESTS_PER_SECOND = 50
TOOLS = ["troupe-trace stats", "troupe-trace show", "troupe-trace explain 1000", "troupe-trace html --output page.html",
         "troupe-check trace"]


def measure(programs, command):
    """Returns CPU seconds and megabytes."""
    program, *arguments = command.split()
    child = subprocess.Popen([programs / program, *arguments], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    if status != 0:
        raise SystemExit(f"{command} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda name: pathlib.Path(name).resolve())
    parser.add_argument("requests", type=int, nargs="*", default=[500, 5_000, 50_000])
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for requests in options.requests:
            scenario = {"lifetime": 10 + requests // REQUESTS_PER_SECOND, "replicas": 5, "requests": requests, "mix": 0.2,
                        # The course's bounds on the number of messages are meant for its short runs.
                        "max_packets": 100 * requests + 20_000, "tests": {"maximum_appends_batched_fraction": 1}}
            pathlib.Path("scenario.json").write_text(json.dumps(scenario))
            measure(options.programs, "troupe-sim scenario.json --seed 1 --trace run.jsonl")
            with open("run.jsonl", "rb") as trace:
                print(f"{requests} requests: {sum(1 for _ in trace)} records, {trace.tell() / 1e6:.1f} MB")
            for tool in TOOLS:
                print("  {:<38} {:6.2f} s {:6.0f} MB".format(tool, *measure(options.programs, tool + " run.jsonl")), flush=True)


if __name__ == "__main__":
    main()
