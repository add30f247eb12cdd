"""Every kind of client of the healthy nodes. Each counts its requests in a key, so that a lost or doubled write shows."""
import contextlib
import os
import time

from client import Refusal, command


class Client:
    """Repeats `request`, and records its errors and its longest wait, in seconds. It never repeats a failed request."""
    INTERVAL, INCREMENTS = 0.05, 1

    def __init__(self, node, other, number):
        self.node, self.other, self.counter, self.key = node, other, f"{{c}}counter:{number}", f"{{c}}key:{number}"
        self.increment = command("INCR", self.counter)
        self.replies, self.errors, self.longest_wait = [], [], 0
        self.sent_at = time.monotonic()

    def run(self, has_ended):
        while not has_ended.wait(self.INTERVAL):
            try:
                with contextlib.ExitStack() as stack:
                    self.prepare(stack)
                    self.repeat(stack.enter_context(self.node.connect()), has_ended)
            except (OSError, Refusal) as error:
                self.errors.append(str(error))

    def prepare(self, stack):
        pass

    def repeat(self, connection, has_ended):
        wait = 0
        while not has_ended.wait(max(self.INTERVAL - wait, 0)):
            self.sent_at = time.monotonic()
            try:
                self.replies.append(self.request(connection))
            finally:
                self.longest_wait = max(self.longest_wait, wait := time.monotonic() - self.sent_at)

    def check(self, node):
        count, least = int(node.call("GET", self.counter) or 0), self.INCREMENTS * len(self.replies)
        assert least <= count <= least + self.INCREMENTS * len(self.errors), f"{self.counter} on {node} is {count}, not {least}"


class Reader(Client):
    """Needs no disk, so it must not wait even if all disks are slow."""
    INCREMENTS = 0

    def request(self, connection):
        return connection.call("GET", self.counter)


class Small(Client):
    def request(self, connection):
        return connection.pipeline([self.increment, command("GET", self.counter)])


class Medium(Client):
    """Writes 1 MB/s within its allowance, so nothing paces it. It takes many keys in turn, because a snapshot falls behind only
    if the writes allocate memory."""
    INTERVAL, VALUE, STORED_BYTES = 0.02, os.urandom(20_000), 10_000_000

    def request(self, connection):
        key = f"{self.key}:{len(self.replies) % (self.STORED_BYTES // len(self.VALUE))}"
        return connection.pipeline([command("SET", key, self.VALUE), self.increment])


class Large(Medium):
    INTERVAL, VALUE = 0.1, os.urandom(100_000)


class Multiplexing(Client):
    INCREMENTS = 20

    def request(self, connection):
        return connection.pipeline([self.increment] * self.INCREMENTS)


class Transaction(Client):
    def request(self, connection):
        connection.call("WATCH", self.counter)
        return connection.pipeline([command("MULTI"), self.increment, command("EXEC")])


class Script(Client):
    """A script holds up later writes until the leader has caught up. Frequent ones would pace a job, and hide a slow leader."""
    INTERVAL = 0.5

    def request(self, connection):
        return connection.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, self.counter)


class Blocked(Client):
    """Waits until a worker on the other node has the element."""

    def prepare(self, stack):
        self.worker = stack.enter_context(self.other.connect())
        self.worker.call("DEL", self.key)
        self.worker.send([command("BLPOP", self.key, 0)])

    def request(self, connection):
        connection.pipeline([command("RPUSH", self.key, len(self.replies)), self.increment])
        element = self.worker.call("BLPOP", self.key, 0)[1]  # the reply to the previous one
        assert self.errors or int(element) == len(self.replies)


class Subscribed(Client):
    """Waits until a subscriber on the other node has the message."""

    def prepare(self, stack):
        self.subscriber = stack.enter_context(self.other.connect())
        self.subscriber.call("SUBSCRIBE", self.key)

    def request(self, connection):
        connection.pipeline([command("PUBLISH", self.key, len(self.replies)), self.increment])
        with self.subscriber.closing_on_error():
            assert int(self.subscriber.link.read_response()[2]) == len(self.replies) or self.errors


KINDS = {"reader": Reader, "small": Small, "20 KB": Medium, "100 KB": Large, "multiplex": Multiplexing, "MULTI": Transaction,
         "script": Script, "blocked": Blocked, "subscriber": Subscribed}


def clients_of(nodes, kinds):
    """Each node gets each kind, except that the bytes written do not depend on the number of nodes."""
    clients = []
    for kind in kinds.values():
        for n in range({Medium: 3, Large: 2}.get(kind, len(nodes))):
            clients.append(kind(nodes[n % len(nodes)], nodes[(n + 1) % len(nodes)], len(clients)))
    return clients
