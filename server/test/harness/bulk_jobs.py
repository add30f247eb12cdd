"""Bulk jobs, and the small clients beside them. Used by test_flow_control.py and by `server/scripts/bench bulk`."""
import contextlib
import random
import socket
import subprocess
import sys
import threading
import time

import redis

from client import Connection, command

INTERVAL = 0.02  # between the requests of a small client, in seconds
BATCH = 1000
SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('EXPIRE', KEYS[1], 3600)"


def sessions(count, first=0):
    for n in range(first, first + count):
        yield b"*5\r\n$3\r\nSET\r\n$24\r\nsession:%016x\r\n$100\r\n%0100d\r\n$2\r\nEX\r\n$5\r\n%d\r\n" % (
            n * 0x9E3779B97F4A7C15 % 2**64, n, 10_000 + n * 7919 % 80_000)


def documents(count):
    draw = random.Random(1)
    return (command("SET", f"document:{n}", draw.randbytes(5000).hex()) for n in range(count))


def members(count):
    draw = random.Random(2)
    for _ in range(count):
        yield command("ZADD", "members", *(word for _ in range(1000) for word in (draw.getrandbits(30), b"%016x" % draw.getrandbits(64))))


def scripts(count):
    return (command("EVAL", SCRIPT, 1, f"script:{n}", n) for n in range(count))


def publications(count):
    return (command("PUBLISH", "news", b"%0100d" % n) for n in range(count))


def pipe(cluster, node, commands):
    """Returns a thread that sends the commands while it reads their replies, as redis-cli --pipe does. It fails on an error."""
    def send_and_read():
        with socket.create_connection((node.host, node.port), 120) as link, link.makefile("rb") as replies:
            cluster.in_background(link.sendall, b"".join(commands))
            for _ in commands:
                assert (reply := replies.readline()).startswith((b"+", b":")), reply
    return cluster.in_background(send_and_read)


class Job:
    """Loads a server with other processes. `scale` multiplies its size, which is that of the benchmark by default."""

    PIPES = {"sessions": (sessions, 1_500_000), "documents": (documents, 40_000), "members": (members, 1500),
             "scripts": (scripts, 300_000), "publish": (publications, 1_000_000)}
    LOOPS = {"batches": 500_000, "transactions": 200_000}
    NAMES = [*PIPES, *LOOPS, "loaders"]

    def __init__(self, name, directory, scale=1.0):
        self.name, self.files = name, []
        if name in self.LOOPS:
            self.count = int(self.LOOPS[name] * scale)
        elif name == "loaders":
            each = int(50_000 * scale)
            for n in range(20):
                self.add_file(directory, sessions(each, n * each))
        else:
            generate, count = self.PIPES[name]
            self.add_file(directory, generate(int(count * scale)))

    def add_file(self, directory, commands):
        self.files.append(directory / f"{self.name}-{len(self.files)}.resp")
        with self.files[-1].open("wb") as file:
            file.writelines(commands)

    def run(self, server):
        """Returns the seconds that it took. Fails if a write does."""
        with contextlib.ExitStack() as files:
            lines = [(["redis-cli", "-p", server.port, "--pipe"], files.enter_context(file.open("rb"))) for file in self.files]
            began = time.monotonic()
            loaders = [subprocess.Popen(list(map(str, line)), stdin=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                       for line, source in lines or [([sys.executable, __file__, self.name, server.port, self.count], None)]]
            for loader in loaders:
                output = loader.communicate()[0]
                assert loader.returncode == 0, f"{self.name}: {output[-500:]}"
            return time.monotonic() - began


class SmallClient:
    """Sends `depth` equal requests every 20 ms, on one connection."""

    def __init__(self, server, *words, depth=1):
        self.server, self.requests = server, [command(*words)] * depth
        self.waits = []  # in seconds. A request that became due during a wait has waited for the rest of that
        self.replies = []

    def run(self, has_ended):
        with self.server.connect() as connection:
            while not has_ended.is_set():
                began = time.monotonic()
                self.replies.append(connection.pipeline(self.requests))
                wait = time.monotonic() - began
                self.waits += [wait - n * INTERVAL for n in range(1 + int(wait / INTERVAL))]
                time.sleep(max(INTERVAL - wait, 0))


@contextlib.contextmanager
def running(cluster, clients):
    """Runs the small clients during the block. An error reply fails the cluster."""
    has_ended = threading.Event()
    threads = [cluster.in_background(client.run, has_ended) for client in clients]
    try:
        cluster.wait("the small clients", lambda: all(client.replies for client in clients))
        yield clients
    finally:
        has_ended.set()
        for thread in threads:
            thread.join()
    assert not cluster.failure, cluster.failure


def reader_and_writer_on(servers):
    return [SmallClient(server, name, "counter") for server in servers for name in ("GET", "INCR")]


def send_batches(port, count):
    with Connection("127.0.0.1", port, 60) as connection:
        for first in range(0, count, BATCH):
            connection.pipeline(list(sessions(BATCH, first)))


def send_transactions(port, count):
    client = redis.Redis(port=port)
    for first in range(0, count, BATCH):
        with client.pipeline() as pipeline:
            for n in range(first, first + BATCH):
                pipeline.set(f"session:{n}", b"%0100d" % n, ex=3600)
            pipeline.execute()


if __name__ == "__main__":
    {"batches": send_batches, "transactions": send_transactions}[sys.argv[1]](*map(int, sys.argv[2:]))
