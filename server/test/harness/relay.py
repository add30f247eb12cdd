"""Slow and silent links between peers, without root."""
import collections
import contextlib
import os
import pathlib
import socket
import threading
import time

CHUNK_BYTES = 1 << 16
BURST_SECONDS = 0.02  # a slow link delivers at least this often


class Relay:
    """Carries the peer connections of nodes that have not started yet. A link is a pair of nodes, in both directions."""

    def __init__(self, cluster, nodes):
        self.nodes = nodes
        self.rates, self.silent_until = {}, {}  # by sender and receiver, and by link
        self.carried_bytes, self.last_carried_at = collections.Counter(), {}  # by sender and receiver
        self.sockets, self.has_ended = [], threading.Event()
        cluster.callback(self.close)
        for node in nodes:
            listener = socket.create_server(("127.0.0.1", cluster.reserve_port()))
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, CHUNK_BYTES)
            node.peer_address = f"127.0.0.1:{listener.getsockname()[1]}"
            node.arguments += ["--peer-port", node.port + 10000]
            self.sockets.append(listener)
            threading.Thread(target=self.accept, args=[listener, node], daemon=True).start()

    def slow(self, one, other, bits_per_second):
        """Limits each connection of the link, in each direction."""
        self.rates[one, other] = self.rates[other, one] = bits_per_second / 8

    def slow_uplink(self, sender, bits_per_second):
        """Limits only what this node sends. Each peer gets an equal share."""
        self.rates.update({(sender, peer): bits_per_second / 8 / (len(self.nodes) - 1) for peer in self.nodes})

    def silence(self, one, other):
        """The link's connections stay open, but discard everything, even a close. So do new ones, until `heal`."""
        self.silent_until[frozenset([one, other])] = float("inf")

    def heal(self):
        """Ends all limits. Silent connections stay so, as behind a firewall that has forgotten them."""
        self.rates.clear()
        self.silent_until = {link: min(until, time.monotonic()) for link, until in self.silent_until.items()}

    def close(self):
        self.has_ended.set()
        for end in self.sockets:
            with contextlib.suppress(OSError), end:
                end.shutdown(socket.SHUT_RDWR)

    def dialer_of(self, connection):
        """The node that owns the other end, or None."""
        ports = [f"{address[1]:04X}" for address in (connection.getpeername(), connection.getsockname())]
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        names = {f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports}
        for node in filter(lambda node: node.is_running(), self.nodes):
            for descriptor in pathlib.Path(f"/proc/{node.child.pid}/fd").glob("*"):
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in names:
                        return node
        return None

    def accept(self, listener, node):
        while not self.has_ended.is_set():
            with contextlib.suppress(OSError), contextlib.ExitStack() as unless_connected:
                near = unless_connected.enter_context(listener.accept()[0])
                dialer = self.dialer_of(near)
                if not dialer:  # it has gone, and the connection must not bypass its link's faults
                    continue
                far = socket.create_connection(("127.0.0.1", node.port + 10000))
                unless_connected.pop_all()
                self.sockets += [near, far]
                for ends in ((near, far, (dialer, node)), (far, near, (node, dialer))):
                    threading.Thread(target=self.forward, args=[*ends, time.monotonic()], daemon=True).start()

    def forward(self, source, target, direction, opened_at):
        link = frozenset(direction)

        def is_silent():
            return opened_at < self.silent_until.get(link, 0)
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(min(CHUNK_BYTES, 1 + int(self.rates.get(direction, 1e9) * BURST_SECONDS))):
                if is_silent():
                    continue
                if rate := self.rates.get(direction):
                    self.has_ended.wait(len(data) / rate)
                target.sendall(data)
                self.carried_bytes[direction] += len(data)
                self.last_carried_at[direction] = time.monotonic()
        if not is_silent():
            with contextlib.suppress(OSError), source:
                target.shutdown(socket.SHUT_RDWR)
