#!/usr/bin/env python3
"""Compares the CPU time of a snapshot between two builds, for several kinds of data.

usage: snapshot_cpu.py BASELINE_BIN_DIR BIN_DIR [ELEMENTS]

Prints the medians of seven alternating SAVEs, over all threads of a lone node.
"""
import pathlib
import statistics
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "harness"))
from cluster import Cluster  # noqa: E402

# The arguments that add element i, in Lua. v has 40 random hexadecimal digits.
SHAPES = {
    "short strings": "'SET', 'key:' .. i, 'xxx'",
    "strings of 120 bytes": "'SET', 'key:' .. i, v .. v:reverse() .. v:upper()",
    "one long string": "'APPEND', 'key', v",
    "hashes of 20": "'HSET', 'key:' .. i - i % 20, 'field:' .. i % 20, v:sub(1, 16)",
    "sets of 100 integers": "'SADD', 'key:' .. i - i % 100, i",
    "sorted sets of 50": "'ZADD', 'key:' .. i - i % 50, i, v:sub(1, 16)",
    "one hash": "'HSET', 'key', i, v",
    "one sorted set": "'ZADD', 'key', i, v",
    "one list": "'RPUSH', 'key', v",
    "one stream": "'XADD', 'key', i + 1, 'field', v",
}


def cpu_ms(node):
    return sum(int(file.read_text().split()[0]) for file in pathlib.Path(f"/proc/{node.child.pid}/task").glob("*/schedstat")) / 1e6


def save_ms(node):
    before = cpu_ms(node)
    node.call("SAVE")
    return cpu_ms(node) - before


def measure(builds, shape, elements):
    with tempfile.TemporaryDirectory() as directory, Cluster(pathlib.Path(directory), seed=0) as cluster:
        for name, programs in zip("ab", builds):
            [node] = cluster.add_group(name, numbers=[1])
            node.programs = pathlib.Path(programs).resolve()
            cluster.start([node])
            for first in range(0, elements, 10_000):
                node.call("EVAL", f"for i = ARGV[1], ARGV[1] + 9999 do local v = redis.sha1hex(i) redis.call({shape}) end", 0, first)
        rounds = [[save_ms(node) for node in cluster.nodes] for _ in range(7)]
        return map(statistics.median, zip(*rounds))


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    for title, arguments in SHAPES.items():
        baseline, measured = measure(sys.argv[1:3], arguments, int(sys.argv[3]) if sys.argv[3:] else 500_000)
        print(f"{title:22} {baseline:6.0f} ms {measured:6.0f} ms {measured / baseline - 1:+6.0%}", flush=True)
