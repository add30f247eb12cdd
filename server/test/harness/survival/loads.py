"""The hostile clients."""
import collections
import contextlib
import functools
import itertools
import math
import re
import threading
import time

from client import Refusal, bulks, command
from survival import shapes
from survival.shapes import LEDGER, SCRATCH


class Load:
    """Clients on all nodes, each of which repeats `request`. One more makes small writes throughout.

    When a disturbance begins, each client sends `burst` requests without a pause. Then its pauses grow, so that a
    disturbance that yields to requests still ends soon.
    """
    clients, burst, timeout = 3, 2, None

    def __init__(self, data, turn):
        self.data, self.cluster, self.turn = data, data.cluster, turn
        self.threads, self.changed = [], threading.Condition()
        self.began, self.is_stopping = None, False
        self.results = collections.Counter()  # "ok", or the error
        self.has_overlapped = False

    def has_worked(self):
        return self.results["ok"] > 0

    def start_burst(self):
        with self.changed:
            self.began = time.monotonic()
            self.changed.notify_all()
        if not self.threads:
            targets = [self.write_steadily, *(functools.partial(self.run, client) for client in range(self.clients))]
            self.threads = [threading.Thread(target=target, daemon=True) for target in targets]
            for thread in self.threads:
                thread.start()

    @contextlib.contextmanager
    def overlap(self):
        """Encloses a disturbance, and records whether a request has ended during it."""
        before = self.results.total()
        self.start_burst()
        yield
        self.has_overlapped = self.results.total() > before

    def await_work(self):
        self.cluster.wait(f"the load to succeed; so far: {self.results}", self.has_worked)

    def stop(self):
        with self.changed:
            self.is_stopping = True
            self.changed.notify_all()
        for thread in self.threads:
            thread.join()

    def node_for(self, client):
        running = [node for node in self.data.owners if not node.is_paused]
        return running[(self.turn + client) % len(running)]

    def run(self, client):
        began, rounds = None, 0
        while not self.cluster.failure and not self.cluster.is_closed:
            if began != self.began:
                began, rounds = self.began, 0
            if rounds >= self.burst:
                with self.changed:
                    self.changed.wait_for(lambda: self.is_stopping or began != self.began, time.monotonic() - began)
                if self.is_stopping:
                    return
            result = self.attempt(client)
            if result != "down":
                with self.changed:
                    self.results[result] += 1
            if result.startswith(("down", "LOADING", "MOVED")):  # the burst is kept for a node that serves
                time.sleep(0.2)
            else:
                rounds += 1

    def attempt(self, client):
        try:
            with self.node_for(client).connect(self.timeout) as connection:
                return self.request(connection) or "ok"
        except ConnectionRefusedError:
            return "down"
        except OSError:
            return "disconnected"
        except Refusal as error:
            return re.split(r" [(\d]|[.;:]", str(error))[0]
        except Exception as error:
            self.cluster.abort(f"a client has crashed: {error!r}")
            raise

    def write_steadily(self):
        while not self.is_stopping:
            stamp = next(self.data.stamps)
            with contextlib.suppress(OSError, Refusal), self.node_for(stamp).connect() as connection:
                self.data.write(connection, f"write {stamp}")
            time.sleep(0.03)


class Touch(Load):
    """Transactions and scripts in turn, each of which touches every key, or every part of the single key.

    If a limit refuses that, the largest pieces that it accepts take its place.
    """
    longest_transaction = 40_000  # parts; the replies to more would make the node wait for this client to read them

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.requests, self.touched = itertools.count(), set()

    @property
    def burst(self):
        return 2 if self.has_worked() else math.inf

    def has_worked(self):
        pieces = self.data.shape.pieces
        return all((piece, pieces) in self.touched for piece in range(pieces))

    def request(self, connection):
        shape, stamp, number = self.data.shape, next(self.data.stamps), next(self.requests)
        pieces = shape.pieces
        piece = next((piece % pieces for piece in range(number, number + pieces)
                      if (piece % pieces, pieces) not in self.touched), number % pieces)
        first, last = (len(shape.numbers) * bound // pieces for bound in (piece, piece + 1))
        addresses = shape.address(first, last, stamp)
        templates = [template.replace("@", f"{stamp:08}") for template in shape.touch]
        is_script = (self.turn + number) % 2 or len(addresses) > self.longest_transaction
        send = self.script if is_script else self.transaction
        try:
            send(connection, f"touch {stamp} {first} {last}", templates, addresses)
        except Refusal as error:
            if "max-" in str(error):
                shape.pieces = max(shape.pieces, 2 * pieces)
            raise
        self.touched.add((piece, pieces))

    def transaction(self, connection, description, templates, addresses):
        lines = [template.encode() + b"\r\n" for template in templates]
        self.data.write(connection, description, [line.replace(b"#", b"%d" % at) for at in addresses for line in lines])

    def script(self, connection, description, templates, addresses):
        calls = " ".join(f"redis.call({str(template.split())[1:-1]})" for template in templates)
        calls = calls.replace("#", "' .. i .. '")
        connection.call("EVAL", f"for i = {addresses[0]}, {addresses[-1]}, {addresses.step} do {calls} end "
                                "redis.call('RPUSH', KEYS[1], ARGV[1])", 1, LEDGER, description)
        self.data.acknowledged.append(description)


class Grow(Load):
    """The single key, or else another string, grows by up to 6 % of maxmemory, in ever smaller steps."""
    burst = 15

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.next_part = len(self.data.growing.numbers)
        self.end = self.next_part + (self.next_part or self.data.shape.target_bytes // shapes.String.stride) * 6 // 90

    def request(self, connection):
        with self.changed:
            first = self.next_part
            last = self.next_part = first + min(max((self.end - first) // 16, 1), self.data.growing.batch)
        self.data.write(connection, f"add 0 {first} {last}", self.data.growing.add(range(first, last)))


class Reconnect(Load):
    """Clients overwrite a large value, and reconnect without waiting for the reply."""
    clients, timeout = 30, 0.5

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.size = min(4 << 20, self.data.maxmemory // 25)
        self.burst = 3 * self.data.node_bytes // 2 // (self.clients * self.size)
        self.set = command("SET", SCRATCH, shapes.data(0, self.size))

    def node_for(self, client):
        """One node gets most of the clients, and so more bytes than it has memory."""
        return super().node_for(client if client < 3 else 0)

    def has_worked(self):
        return self.results["abandoned"] > 0 and self.node_for(0).call("STRLEN", SCRATCH) == self.size

    def request(self, connection):
        try:
            connection.send([self.set])
        except TimeoutError:
            return "held back"
        return "abandoned"


class Arguments(Load):
    """Requests with a million keys, members or channels: reads, writes, and those that make the node keep state."""
    burst = 1
    kinds = ["BLPOP # 0.1", "DEL #", "WATCH #", "MGET #", "SUBSCRIBE #", f"PFADD {SCRATCH} #"]
    count = 1_000_000

    @classmethod
    @functools.cache
    def encode_names(cls):
        """Three bytes each, so that the command is within 16 MB. The first is above ASCII, unlike in any shape."""
        return b"".join([b"$6\r\n{t}%b\r\n" % (0x800000 + name).to_bytes(3, "big") for name in range(cls.count)])

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.requests = itertools.count(self.turn)
        self.names = self.encode_names()

    def request(self, connection):
        before, after = map(str.split, self.kinds[next(self.requests) % len(self.kinds)].split("#"))
        header = b"*%d\r\n" % (len(before) + self.count + len(after))
        connection.pipeline([header + bulks(before) + self.names + bulks(after)])
