"""Real nodes, and the programs around them."""
import contextlib
import os
import pathlib
import random
import re
import socket
import subprocess
import threading
import time

from client import Refusal
from node import Node, Process, Server

ROOT = pathlib.Path(__file__).resolve().parents[3]
SLOTS = 16384
LOAD_TAGS = range(8)  # the hash tags of `checked_load`


class Cluster(contextlib.ExitStack):
    """Owns all processes and files of a test. A group is a list of nodes that form one Raft group."""

    def __init__(self, directory, seed):
        super().__init__()
        self.directory, self.random = directory, random.Random(seed)
        self.programs = pathlib.Path(os.environ.get("TROUPE_BIN") or ROOT / "build/release/bin").resolve()
        self.processes, self.threads = [], []
        self.password = None
        self.wait_seconds = self.reply_seconds = 60
        self.failure, self.is_reported, self.is_closed = None, False, False
        self.began = time.monotonic()

    def __exit__(self, *error):
        self.is_closed = True
        self.kill_all()
        for thread in self.threads:
            thread.join()
        return super().__exit__(*error)

    @property
    def nodes(self):
        return [process for process in self.processes if isinstance(process, Node)]

    def note(self, text):
        """Adds a line to events.log."""
        with (self.directory / "events.log").open("a") as log:
            print(f"{time.strftime('%T')}.{int(time.time() * 1000) % 1000:03}", text, file=log)

    def say(self, text):
        self.note(text)
        print(f"{time.monotonic() - self.began:4.0f} s  {text}", flush=True)

    # ---- Failures and waiting

    def kill_all(self):
        for process in self.processes:
            process.kill()

    def abort(self, message):
        """Records the first failure, and kills all processes, which ends every request that waits for them."""
        if not self.is_closed:
            self.failure = self.failure or message
            self.kill_all()

    def first_failure(self):
        time.sleep(0.1)  # a connection breaks a moment before its node's exit is known
        return self.failure

    def wait(self, what, condition, seconds=None):
        """Returns the first true result. A node that is down, or refuses to answer, is asked again."""
        began, last_error = time.monotonic(), None
        while not self.failure and not self.is_closed:
            try:
                if result := condition():
                    return result
            except (OSError, Refusal) as error:
                last_error = error
            waited = time.monotonic() - began
            assert waited < (seconds or self.wait_seconds), f"timed out waiting for {what}; last error: {last_error}"
            time.sleep(min(0.01 + waited / 10, 0.2))
        raise AssertionError(self.failure)

    def in_background(self, function, *arguments):
        """Returns a running thread. An exception in it makes the cluster fail."""
        def run():
            try:
                function(*arguments)
            except Exception as error:
                self.abort(f"{function.__name__}: {error!r}")
        thread = threading.Thread(target=run, daemon=True)
        self.threads.append(thread)
        thread.start()
        return thread

    # ---- Starting

    def reserve_port(self):
        """A port that no server and no other test has, and likewise the default peer port above it."""
        for port in range(int(os.environ.get("TROUPE_FIRST_PORT", 8601)), 22_000):
            with contextlib.suppress(OSError), contextlib.ExitStack() as claim:
                claim.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0troupe-test-port-{port}")
                for number in (port, port + 10000):
                    socket.create_server(("", number)).close()
                self.enter_context(claim.pop_all())
                return port
        raise AssertionError("no port is free")

    def add_group(self, prefix, *arguments, numbers=(1, 2, 3)):
        """Returns nodes named like a1, a2 and a3, which have not started."""
        group = [Node(self, f"{prefix}{number}", arguments) for number in numbers]
        for node in group:
            node.group = group
        return group

    def start(self, *groups):
        """Starts the groups, and waits for them. Returns the first."""
        for node in sum(groups, []):
            node.start()
        for group in groups:
            self.await_group(group)
        return groups[0]

    def await_group(self, group):
        for node in group:
            self.wait(f"{node} to know all voters, and a leader", lambda: node.has_voters(len(group)) and node.info("raft_leader"))

    def join_shards(self, owners, empty=()):
        """Divides the slots among the groups in `owners`, and makes one cluster of all."""
        groups = [*owners, *empty]
        for index, (node, *_) in enumerate(groups):
            self.wait(f"the shard of {node}", lambda: node.info("shard_name"))
            if index < len(owners):
                node.call("CLUSTER", "ADDSLOTSRANGE", SLOTS * index // len(owners), SLOTS * (index + 1) // len(owners) - 1)
            if index > 0:
                self.meet(node, owners[0][0])
        for node in sum(groups, []):
            node.await_info("shard_count", len(groups))
            node.await_info("shard_state", "ok")

    @staticmethod
    def meet(node, other):
        host, peer_port = other.peer_address.split(":")  # the default peer port would bypass a relay
        return node.call("CLUSTER", "MEET", host, other.port, peer_port)

    def start_redis(self, name, *arguments, program="redis-server"):
        server = Server(self, name, [program, "--bind", "127.0.0.1", "--save", "", "--dir", self.directory, *arguments])
        server.arguments += ["--port", server.port, "--dbfilename", f"{name}.rdb"]
        server.start()
        self.wait(name, lambda: server.call("PING"))
        return server

    # ---- Operating

    def environment(self):
        return {**os.environ, **dict.fromkeys(["REDISCLI_AUTH", "TROUPE_PASSWORD"] if self.password else [], self.password)}

    def run(self, *arguments, check=True):
        """Runs a program to its end. The result has its standard error in `stdout` too."""
        result = subprocess.run(list(map(str, arguments)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                text=True, errors="replace", env=self.environment(), timeout=2 * self.wait_seconds)
        assert result.returncode == 0 or (result.returncode > 0 and not check), f"{result.args}: {result.returncode}\n{result.stdout}"
        return result

    def admin(self, *arguments, check=True):
        return self.run(self.programs / "troupe-admin", *arguments, check=check)

    def leader(self, group):
        def leads(node):
            return node.is_running() and not node.is_paused and node.info("raft_leader") == node.name
        return self.wait("a leader", lambda: next(filter(leads, group), None))

    def make_leader(self, node):
        def leads():
            if node.info("raft_leader") == node.name:
                return True
            node.call("TROUPE", "TRANSFER-LEADER", node.name)
        self.wait(f"{node} to lead", leads)

    # ---- Checking

    def await_health(self, node, seconds=None):
        """Waits until `troupe-admin status` has no complaint."""
        def is_healthy():
            if (status := self.admin("status", node.address, check=False)).returncode != 0:
                raise Refusal(status.stdout)
            return True
        self.wait(f"{node} to be healthy", is_healthy, seconds)

    def compare_checksums(self, node):
        """Makes the members of the node's group take a snapshot, and requires equal checksums."""
        for member in node.group:  # one that catches up from a snapshot would miss the request
            self.wait(f"{member} to catch up", lambda: member.call("DBSIZE") >= 0)
        applied = node.number("raft_applied_index")
        self.wait("TROUPE CHECKSUM", lambda: node.call("TROUPE", "CHECKSUM"))

        def are_equal():
            members = "\n".join(node.members())
            assert "MISMATCH" not in members, f"the checksums differ:\n{members}"
            return sum(int(index) > applied for index in re.findall(r"checksum ok at index (\d+)", members)) == len(node.group)
        self.wait("the checksums of all nodes", are_equal)

    @contextlib.contextmanager
    def checked_load(self, servers, *arguments):
        """Runs `troupe-server-tools live` during the block. It then requires that no write was lost or applied twice, and
        that no read was stale."""
        checker = Process(self, "checker", [self.programs / "troupe-server-tools", "live", "--scripts", *arguments,
                                            "--during", "echo running; cat", *(server.address for server in servers)])
        checker.start(stdin=subprocess.PIPE, env=self.environment())
        self.wait("the load", lambda: "running\n" in checker.output())
        yield checker
        checker.may_exit = True
        checker.child.stdin.close()
        self.wait("the checker's verdict", lambda: not checker.is_running(), seconds=900)
        assert checker.child.returncode == 0, checker.output()
        print(checker.output().replace("running\n", ""), end="")
