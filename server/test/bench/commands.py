"""Measures the CPU time of two servers for each row of commands.txt. See commands.sh."""
import argparse
import hashlib
import pathlib
import random
import re
import select
import socket
import statistics
import sys
import time

SMALL = 16
MAX_REQUESTS = 500  # of a round
MAX_RESTORED = 60_000  # elements, if every request needs a new key
ROUND_SECONDS = 0.02  # of CPU time; a round of slow requests has fewer of them
UNSUPPORTED = {"object|freq", "object|idletime"}  # they always fail, because Troupe does not track accesses
END = "end-of-replies"
SCRIPT = "return redis.call('GET', KEYS[1])"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
LIBRARY = "#!lua name=lib\nredis.register_function{function_name='get', flags={'no-writes'}, " \
          "callback=function(KEYS) %s end}" % SCRIPT


def member(number):
    return f"member:{number:07}"


def fill(kind, size):
    """The commands that create a value of this kind under the key `kind`."""
    numbers = range(size)
    if kind in ("string", "zeros"):
        return [["SET", kind, random.Random(1).randbytes(50 * size) if kind == "string" else bytes(50 * size)]]
    if kind == "library":
        return [["FUNCTION", "LOAD", "REPLACE", LIBRARY]]
    if kind in ("stream", "pending"):
        delivery = [["XREADGROUP", "GROUP", "g", "c", "STREAMS", kind, ">"]] if kind == "pending" else []
        return [["XADD", kind, f"1-{n}", "field", member(n)] for n in numbers] + \
            [["XGROUP", "CREATE", kind, "g", 0]] + delivery
    command, element = {
        "list": ("RPUSH", lambda n: [member(n)]),
        "set": ("SADD", lambda n: [member(n)]),
        "set2": ("SADD", lambda n: [member(n + size // 2)]),
        "ints": ("SADD", lambda n: [n]),
        "hash": ("HSET", lambda n: [member(n), n]),
        "ttls": ("HSETEX", lambda n: ["EX", 100000 + n, "FIELDS", 1, member(n), n]),
        "zset": ("ZADD", lambda n: [n, member(n)]),
        "zset2": ("ZADD", lambda n: [n + 0.25, member(n + size // 2)]),
        "lex": ("ZADD", lambda n: [0, member(n)]),
        "geo": ("GEOADD", lambda n: [n % 141 / 100, n // 141 % 5000 / 100, member(n)]),
        "hll": ("PFADD", lambda n: [member(n)]),
    }[kind]
    return [[command, kind, *element(n)] for n in numbers]


def encode(command):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def encode_batch(commands):
    return b"".join(map(encode, [*commands, ["ECHO", END]]))


def encode_batches(commands, size):
    return [encode_batch(commands[first:first + size]) for first in range(0, len(commands), size)]


class ErrorReply(Exception):
    pass


class Server:
    def __init__(self, address):
        port, self.pid = map(int, address.split(":"))
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.dumps = {}

    def call(self, *commands):
        return self.exchange(encode_batch(commands))

    def exchange(self, batch):
        """Returns the bytes of all replies. Parsing them would take longer than the server does."""
        unsent = memoryview(batch)
        last_reply, replies = f"${len(END)}\r\n{END}\r\n".encode(), bytearray(b"\r\n")
        while not replies.endswith(last_reply):
            readable, writable, _ = select.select([self.socket], [self.socket] if unsent else [], [])
            if writable:
                unsent = unsent[self.socket.send(unsent):]
            if readable:
                replies += self.socket.recv(1 << 20) or sys.exit("server/scripts/bench: a server has closed the connection")
        if error := re.search(rb"\r\n-([A-Z]{3,} [^\r]*)", replies):
            raise ErrorReply(error[1].decode())
        return bytes(replies[2:-len(last_reply)])

    def dump(self, kind, size):
        """Keys are made by RESTORE. After COPY, Troupe would share the data, and copy it on the first write."""
        if (kind, size) not in self.dumps:
            self.call(*fill(kind, size))
            reply = self.call(["FUNCTION", "DUMP"] if kind == "library" else ["DUMP", kind])
            self.dumps[kind, size] = reply.split(b"\r\n", 1)[1][:-2]
            self.call(["DEL", kind])
        return self.dumps[kind, size]

    def cpu_seconds(self):
        """Waits until all threads sleep, so that what a server frees in the background counts too."""
        threads = list(pathlib.Path(f"/proc/{self.pid}/task").iterdir())
        while any(") R " in (thread / "stat").read_text() for thread in threads):
            time.sleep(0.001)
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e9

    def run_round(self, preparation, batches):
        """Returns the CPU seconds of the batches."""
        self.exchange(preparation)
        started = self.cpu_seconds()
        for batch in batches:
            self.exchange(batch)
        return self.cpu_seconds() - started


class Row:
    """A line of commands.txt, for one size of values."""

    def __init__(self, line, size):
        setup, _, self.text = line.rpartition(" -> ")
        self.setup, self.size = setup, size
        self.commands = [command.split() for command in self.text.split("; ")]
        self.names = {name.lower() for words in self.commands for name in (words[0], "|".join(words[:2]))}

    def expand(self, commands, request, server, keys):
        """Returns the commands of a request, and adds the keys that they need to `keys`."""
        half = self.size // 2
        copy, index = divmod(request, half)
        scattered = index * 7919 % half * 2
        fields = {"r": request, "i": index, "k": scattered, "n": self.size, "half": half, "fifth": self.size // 5,
                  "next": self.size + index, "member": member(scattered), "middle": member(half),
                  "script": SCRIPT, "sha": SHA, "library": LIBRARY}

        def words_of(word):
            if word[0] in "$!" and word[1:].isalnum():
                key = f"{word}:{copy if word[0] == '$' else request}"
                keys[key] = word[1:]
                return [key]
            if word[0] == "%":
                return [server.dump(word[1:], self.size)]
            if word == "{value}":
                return [bytes(50 * self.size)]
            if word == "{members}":
                return map(member, range(self.size))
            return [word.format_map(fields)]

        return [[part for word in words for part in words_of(word)] for words in commands]

    def encode_round(self, server, requests, pipeline):
        """Returns the arguments for `run_round`."""
        keys = {}
        commands = [command for n in range(requests) for command in self.expand(self.commands, n, server, keys)]
        setup = self.expand([command.split() for command in self.setup.split("; ") if command], 0, server, keys)
        restores = [["RESTORE", key, 0, server.dump(kind, self.size)] for key, kind in keys.items()]
        preparation = encode_batch([["FLUSHALL", "SYNC"], *restores, *setup])
        return preparation, encode_batches(commands, pipeline * len(self.commands))

    def measure(self, servers, options):
        """Returns each server's median of the microseconds per request. The first rounds find their length."""
        max_requests = min(MAX_REQUESTS, max(1, MAX_RESTORED // self.size)) if "!" in self.text else MAX_REQUESTS
        requests, rounds = 1, []
        while len(rounds) < options.rounds:
            if not rounds:
                encoded = {server: self.encode_round(server, requests, options.pipeline) for server in servers}
            seconds = [server.run_round(*encoded[server]) for server in servers]
            if not rounds and requests < max_requests and max(seconds) < ROUND_SECONDS / 2:
                requests = min(max_requests, int(requests * ROUND_SECONDS / max(seconds)))
            else:
                rounds.append(seconds)
        return [statistics.median(seconds) / requests * 1e6 for seconds in zip(*rounds)]


def read_rows(elements):
    for line in pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line and not line.startswith("#"):
            yield Row(line, SMALL)
            if re.search(r"[$!%]\w|\{(value|members)}", line):
                yield Row(line, elements)


def data_commands(server):
    replies = server.call(*(["COMMAND", "LIST", "FILTERBY", "ACLCAT", category] for category in ("read", "write")))
    return set(re.findall(r"(?m)^[a-z][^\r]*", replies.decode()))


def print_table(results, worst):
    ratios = [troupe / valkey for _, troupe, valkey in results]
    print(f"{len(ratios)} rows. The median ratio is {statistics.median(ratios):.1f}; "
          f"{sum(ratio > 3 for ratio in ratios)} are above 3, and {sum(ratio > 6 for ratio in ratios)} above 6.\n")
    results = sorted(results, key=lambda result: result[2] / result[1])[:worst]
    width = max(len(row.text) for row, _, _ in results)
    print(f"| {'request':{width}} | elements | troupe us | valkey us | ratio |")
    print(f"|-{'-' * width}-|---------:|----------:|----------:|------:|")
    for row, troupe, valkey in results:
        print(f"| {row.text:{width}} | {row.size:8} | {troupe:9.1f} | {valkey:9.1f} | {troupe / valkey:5.1f} |")


def main():
    parser = argparse.ArgumentParser(prog="server/scripts/bench commands", usage="see %(prog)s --help")
    parser.add_argument("servers", nargs=2, type=Server)
    parser.add_argument("pattern", nargs="?", default="")
    for option, default in ("elements", 20000), ("pipeline", 100), ("rounds", 3), ("worst", None):
        parser.add_argument(f"--{option}", type=int, default=default)
    options = parser.parse_intermixed_args()
    rows = list(read_rows(options.elements))
    missing = data_commands(options.servers[0]).difference(UNSUPPORTED, *(row.names for row in rows))
    failures = [f"{name} has no row" for name in sorted(missing)]
    results = []
    for row in rows:
        try:
            if re.search(options.pattern, row.text, re.IGNORECASE):
                results.append((row, *row.measure(options.servers, options)))
        except ErrorReply as error:
            failures.append(f"{row.text}, with {row.size} elements: {error}")
    if results:
        print_table(results, options.worst)
    elif not failures:
        failures.append("no row matches")
    sys.exit("\n".join(f"FAILED: {failure}" for failure in failures) or None)


if __name__ == "__main__":
    main()
