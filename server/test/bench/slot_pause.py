"""Moves a slot of 16 MB in small keys from shard to shard under writes, and prints the longest wait of a client.

Arguments: the number of moves, and the ports of the leaders. The first owns slot 3300. See shards.sh.
"""
import random
import socket
import sys
import threading
import time

SLOT, TAG = 3300, "b"
KEYS = (16 << 20) // 100  # a key of 10 bytes and its value
VALUE = "v" * 90
WRITERS = 8


class Connection:
    """Sends inline commands, and understands replies of one line and bulk strings."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("r")

    def call(self, *commands):
        self.socket.sendall("".join(f"{command}\r\n" for command in commands).encode())
        return [self.read_reply() for _ in commands]

    def read_reply(self):
        line = self.input.readline()
        return (self.input.readline() if line.startswith("$") else line).strip()


def set_command(number):
    return f"SET {{{TAG}}}{number:07} {VALUE}"


def write(port, waits, is_done):
    """Overwrites random keys, and records the time of each write, including its redirects."""
    connection = Connection(port)
    while not is_done.is_set():
        command, began = set_command(random.randrange(KEYS)), time.monotonic()
        while (reply := connection.call(command)[0]).startswith("-MOVED"):
            connection = Connection(int(reply.rsplit(":", 1)[1]))
        waits.append(time.monotonic() - began if reply == "+OK" else reply)


def under_writes(port, action):
    """Returns the seconds that the action took, the longest write in milliseconds, and the writes per second."""
    waits, is_done = [], threading.Event()
    writers = [threading.Thread(target=write, args=(port, waits, is_done), daemon=True) for _ in range(WRITERS)]
    for writer in writers:
        writer.start()
    began = time.monotonic()
    action()
    seconds = time.monotonic() - began
    is_done.set()
    for writer in writers:
        writer.join()
    if errors := [wait for wait in waits if isinstance(wait, str)]:
        sys.exit(f"a write failed: {errors[0]}")
    return seconds, max(waits) * 1000, len(waits) / seconds


def move(source, target):
    reply = source.call(f"CLUSTER SETSLOT {SLOT} MIGRATING {target.call('CLUSTER MYID')[0]}")[0]
    if reply != "+OK":
        sys.exit(f"the move failed: {reply}")


def main(moves, *ports):
    leaders = [Connection(port) for port in ports]
    for first in range(0, KEYS, 1000):
        assert set(leaders[0].call(*map(set_command, range(first, min(first + 1000, KEYS))))) == {"+OK"}
    row = "{:28} {:10.2f} {:18.0f} {:10.0f}"
    print(f"{f'a slot of {KEYS} keys':28} {'seconds':>10} {'longest wait, ms':>18} {'writes/s':>10}")
    print(row.format("no move", *under_writes(ports[0], lambda: time.sleep(2))))
    for number in range(moves):
        source, target = number % len(ports), (number + 1) % len(ports)
        result = under_writes(ports[source], lambda: move(leaders[source], leaders[target]))
        print(row.format(f"move {number + 1}", *result), flush=True)


main(*map(int, sys.argv[1:]))
