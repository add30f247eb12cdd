#!/usr/bin/python3
"""Measures the time and the peak memory of the trace tools, on runs of five replicas with ever more requests.

The peer is DuckDB's command line program, if it is on the PATH (conda-forge: duckdb-cli). It loads all records of the
same file, and joins each to its cause.
"""

import argparse
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

REQUESTS_PER_SECOND = 50
COLUMNS = {"VARCHAR": "event replica from to type outcome MID key text", "JSON": "content raft decisions",
           "BIGINT": "id cause lamport sent begin end at arrival depth"}
SCHEMA = ", ".join(f'"{name}": \'{kind}\'' for kind, names in COLUMNS.items() for name in names.split())
QUERY = f"""
    create table records as select * from read_json('run.jsonl', format='newline_delimited', columns={{{SCHEMA}}});
    select a.type, count(*), avg(a."begin" - b."end") from records a join records b on a.cause = b.id group by a.type"""


def measure(command):
    """Returns the seconds on the clock, and the megabytes."""
    began = time.monotonic()
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    if status != 0:
        raise SystemExit(f"{command[0]} {command[1]} has failed")
    return time.monotonic() - began, usage.ru_maxrss * 1024 / 1e6


def record(programs, requests):
    """Writes run.jsonl, and returns the record of a request in it."""
    scenario = {"lifetime": 10 + requests // REQUESTS_PER_SECOND, "replicas": 5, "requests": requests, "mix": 0.2,
                # The course's bounds on the number of messages are meant for its short runs.
                "max_packets": 100 * requests + 20_000, "tests": {"maximum_appends_batched_fraction": 1}}
    pathlib.Path("scenario.json").write_text(json.dumps(scenario))
    measure([programs / "troupe-sim", "scenario.json", "--seed", "1", "--trace", "run.jsonl"])
    with open("run.jsonl", "rb") as trace:
        print(f"{requests} requests: {sum(1 for _ in trace)} records, {trace.tell() / 1e6:.1f} MB")
        trace.seek(0)
        return next(json.loads(line) for line in trace if b'"type":"get"' in line)


def compare(programs, request, rounds):
    """Runs the commands in turns, and prints their medians."""
    tools = ["troupe-trace stats", "troupe-trace explain {MID}", "troupe-trace show --key {key}",
             "troupe-trace show --why", "troupe-check trace", "troupe-trace html -o page.html"]
    commands = {"DuckDB": ["duckdb", "-c", QUERY]} if shutil.which("duckdb") else {}
    for tool in tools:
        program, *arguments = tool.format(**request).split()
        commands[tool.format(MID="MID", key="KEY")] = [programs / program, *arguments, "run.jsonl"]
    samples = [{name: measure(command) for name, command in commands.items()} for _ in range(rounds)]
    medians = {name: [statistics.median(sample[name][i] for sample in samples) for i in range(2)] for name in commands}
    for name, (seconds, megabytes) in medians.items():
        peer = medians.get("DuckDB")
        ratios = f"   {seconds / peer[0]:4.2f} and {megabytes / peer[1]:4.2f} of DuckDB's" if peer else ""
        print(f"  {name:<32} {seconds:6.2f} s {megabytes:6.0f} MB{ratios}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda name: pathlib.Path(name).resolve())
    parser.add_argument("requests", type=int, nargs="*", default=[20_000, 200_000])
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    version = subprocess.getoutput("duckdb --version") if shutil.which("duckdb") else "is not on the PATH"
    print("DuckDB", version)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for requests in options.requests:
            compare(options.programs, record(options.programs, requests), options.rounds)


if __name__ == "__main__":
    main()
