"""The three programs that keep a log, each as a cluster of one, behind one interface.

`start` returns once the program has opened its directory. `put` returns whether the write was acknowledged.
`has` returns whether all of the given writes can be read.
"""

import json
import os
import select
import socket
import subprocess

import cluster


class Program:
    def __init__(self, command, log):
        self.command, self.log, self.process = command, log, None

    def spawn(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def require_running(self):
        if self.process.poll() is not None:
            raise cluster.Failure(f"it has exited with status {self.process.returncode}")

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def has(self, writes):
        return all(self.get(key) == value for key, value in writes.items())


class Replica(Program):
    file = "troupe-replica"

    def __init__(self, programs, data, log, *options):
        super().__init__([], log)
        self.program, self.options = os.path.join(programs, self.file), ["--data", data, *options]
        self.simulator, self.address, self.requests = None, None, 0

    def start(self):
        self.simulator = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.simulator.bind(("127.0.0.1", 0))
        self.command = [self.program, str(self.simulator.getsockname()[1]), "0000", *self.options]
        self.spawn()
        self.receive()

    def receive(self):
        cluster.wait_for(lambda: select.select([self.simulator], [], [], 1)[0] or self.require_running(), "a message")
        message, self.address = self.simulator.recvfrom(1 << 16)
        return json.loads(message)

    def call(self, **fields):
        self.requests += 1
        request = {"src": "00F1", "dst": "0000", "leader": "FFFF", "MID": f"M{self.requests}", **fields}
        self.simulator.sendto(json.dumps(request).encode(), self.address)
        while (reply := self.receive()).get("MID") != request["MID"]:
            pass
        return reply

    def put(self, key, value):
        return self.call(type="put", key=key, value=value)["type"] == "ok"

    def get(self, key):
        return self.call(type="get", key=key).get("value")


class Server(Program):
    file = "troupe-server"
    port = 6379

    def __init__(self, programs, data, log):
        super().__init__([os.path.join(programs, self.file), "--port", str(self.port), "--data", data], log)
        self.stream = None

    def start(self):
        self.spawn()
        cluster.wait_for(self.connect, "the server to listen")
        self.call("PING")

    def connect(self):
        self.require_running()
        try:
            self.stream = socket.create_connection(("127.0.0.1", self.port), timeout=60).makefile("rwb")
        except ConnectionRefusedError:
            return False
        return True

    def call(self, line):
        try:
            self.stream.write(line.encode() + b"\r\n")
            self.stream.flush()
            reply = self.stream.readline().decode().strip()
        except ConnectionError:
            reply = ""
        if not reply:
            raise cluster.Failure("it has closed the connection")
        return self.stream.readline().decode().strip() if reply[0] == "$" and reply != "$-1" else reply

    def put(self, key, value):
        """The server refuses writes while it loads, and until it has noticed that the disk has room."""
        return cluster.wait_for(lambda: self.call(f"SET {key} {value}") == "+OK", "the server to accept a write")

    def get(self, key):
        cluster.wait_for(lambda: not self.call("DBSIZE").startswith("-"), "the server to load its data")
        return self.call(f"GET {key}")


class Node:
    """Its state machine keeps the names of writers, so a write is a name."""
    file = "tally_node"

    def __init__(self, programs, data, log):
        command = [os.path.join(programs, self.file), "a", data, "a=127.0.0.1:7111", str(8 << 20)]
        self.node = cluster.Node("a", command, log)

    def start(self):
        self.node.start()
        self.node.ask("status")

    def kill(self):
        self.node.kill()

    def put(self, key, value):
        return self.node.ask(f"ADD {key}={value} 1").startswith("ok ")

    def has(self, writes):
        report = self.node.ask("REPORT").removeprefix("ok ").split(";")
        return all(f"{key}={value} 1 0" in report for key, value in writes.items())
