"""Measures the resident memory and the CPU time that keys take. See memory.sh."""
import collections
import contextlib
import pathlib
import random
import re
import subprocess
import sys
import tempfile
import time

from commands import ErrorReply, Server, encode_batches

RANDOM = random.Random(1)
SWEEP_BYTES = 40 << 20  # of the keys and values of one size
SWEEP_KEYS = 200_000  # at most
SWEEP_SIZES = [1, 8, 15, 16, 32, 64, 100, 128, 200, 255, 256, 1000, 1024, 4096, 16384]
SETTLING_SECONDS = 1  # for the allocator to return what a server has freed

Usage = collections.namedtuple("Usage", "bytes cpu_seconds")


def token(size):
    return RANDOM.randbytes(size // 2 + 1).hex()[:size]


SHAPES = {
    "counters": lambda n: ["INCR", f"hits:{n:07}"],
    "strings": lambda n: ["SET", f"key:{n:012}", token(16)],
    "sessions": lambda n: ["SET", f"session:{token(36)}", token(100), "EX", RANDOM.randrange(3600, 86400)],
    "tokens": lambda n: ["SET", f"used:{token(36)}", 1, "EX", 86400],
    "small hashes": lambda n: ["HSET", f"user:{n:07}", "name", token(8), "city", "paris", "age", n % 90, "plan", "pro"],
    "one sorted set": lambda n: ["ZADD", "board", RANDOM.randrange(10**9), token(36)],
}


class Program:
    def __init__(self, work_dir, port, arguments, save):
        """`arguments` end with the option for the data directory. `save` replaces the log with a snapshot."""
        self.work_dir, self.port, self.arguments, self.save = work_dir, port, arguments, save
        with tempfile.TemporaryDirectory(dir=work_dir) as data, self.running(data) as server:
            self.empty = usage_of(server)

    @contextlib.contextmanager
    def running(self, data):
        with subprocess.Popen([*self.arguments, data, "--port", self.port], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                yield self.connect(process)
            finally:
                process.kill()

    def connect(self, process):
        while process.poll() is None:
            with contextlib.suppress(ConnectionError, ErrorReply):
                server = Server(f"{self.port}:{process.pid}")
                server.call(["DBSIZE"])
                return server
            time.sleep(0.05)
        sys.exit(f"server/scripts/bench: {self.arguments[0]} has ended with status {process.returncode}")

    def measure(self, batches, count):
        """Returns the usage after the writes, and after a restart, with the bytes per key."""
        with tempfile.TemporaryDirectory(dir=self.work_dir) as data:
            with self.running(data) as server:
                for batch in batches:
                    server.exchange(batch)
                written, keys = usage_of(server), server.call(["DBSIZE"])
                server.call([self.save])
                await_snapshot(server)
            with self.running(data) as server:
                assert server.call(["DBSIZE"]) == keys
                reloaded = usage_of(server)
        return [Usage((usage.bytes - self.empty.bytes) / count, usage.cpu_seconds - self.empty.cpu_seconds) for usage in (written, reloaded)]


def await_snapshot(server):
    while re.search(rb"_(in_progress|scheduled):1", server.call(["INFO", "persistence"])):
        time.sleep(0.05)


def usage_of(server):
    """Leaves out the pages of the program's files, and includes the CPU time of children."""
    await_snapshot(server)
    children = re.findall(rb"used_cpu_\w+_children:([\d.]+)", server.call(["INFO", "cpu"]))
    cpu_seconds = server.cpu_seconds() + sum(map(float, children))
    time.sleep(SETTLING_SECONDS)
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
    return Usage(1024 * int(re.search(r"RssAnon:\s+(\d+)", status)[1]), cpu_seconds)


def compare_shapes(programs, count):
    results = {}
    for shape, command in SHAPES.items():
        batches = encode_batches([command(n) for n in range(count)], 1000)
        results[shape] = [program.measure(batches, count) for program in programs]
    for title, stage, field, digits in [("bytes after writing", 0, "bytes", 0), ("bytes after a restart", 1, "bytes", 0),
                                        ("CPU seconds to write", 0, "cpu_seconds", 2), ("CPU seconds to reload", 1, "cpu_seconds", 2)]:
        print(f"\n{title:22}    troupe    valkey  ratio")
        for shape, usages in results.items():
            troupe, valkey = figures = [getattr(usage[stage], field) for usage in usages]
            print(f"{shape:22}" + "".join(f"{figure:10.{digits}f}" for figure in figures) + f"{troupe / valkey:7.2f}")


def sweep(programs):
    """There are too few keys of one or two bytes to measure, so the shortest have three. Every other key has a TTL."""
    print("\nkey bytes  value bytes    troupe    valkey  ratio")
    for key_size, value_size in dict.fromkeys([(16, size) for size in SWEEP_SIZES] + [(max(size, 3), 16) for size in SWEEP_SIZES]):
        count = min(SWEEP_KEYS, SWEEP_BYTES // (key_size + value_size))
        commands = [["SET", n.to_bytes(key_size, "little"), token(value_size), *["EX", 86400] * (n % 2)] for n in range(count)]
        batches = encode_batches(commands, count // 100)
        troupe, valkey = (program.measure(batches, count)[1].bytes for program in programs)
        print(f"{key_size:9}{value_size:13}{troupe:10.0f}{valkey:10.0f}{troupe / valkey:7.2f}", flush=True)


def main(work_dir, port, troupe, valkey, mode=None, count="1000000", *rest):
    if mode not in (None, "shapes", "sweep") or not count.isdigit() or int(count) == 0 or rest:
        sys.exit("usage: server/scripts/bench memory [shapes [COUNT] | sweep]")
    durable = [valkey, "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--dir"]
    programs = [Program(work_dir, port, [troupe, "--data"], "SAVE"), Program(work_dir, port, durable, "BGREWRITEAOF")]
    if mode != "sweep":
        compare_shapes(programs, int(count))
    if mode != "shapes":
        sweep(programs)


main(*sys.argv[1:])
