"""Real nodes under a memory limit, and connections to them. See survival.py.

These nodes are not started by scripts/nodes.sh, because only their parent learns at once that one has exited, and why.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import threading
import time

import hiredis

WAIT_SECONDS = 300

# A busy machine must not cause an election or a refusal. The limits on memory keep their defaults, but
# any slot may move. The history would only fill the disk.
OPTIONS = ["--election-timeout=2000", "--request-timeout=60000", "--max-request-time-ms=60000",
           "--max-script-time-ms=60000", "--busy-reply-threshold=60000",
           "--max-slot-move-bytes=1024gb", "--retention=0"]


class Failure(Exception):
    """A promise is broken, or the test could not do what it claims."""


class Refusal(Exception):
    """An error reply."""


def require(condition, message):
    if not condition:
        raise Failure(message)


# ---- Connections


def bulks(words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words])


def command(*words):
    return b"*%d\r\n%b" % (len(words), bulks(words))


class Connection(contextlib.AbstractContextManager):
    def __init__(self, node):
        self.socket = socket.create_connection(("127.0.0.1", node.port), WAIT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = hiredis.Reader()

    def __exit__(self, *_):
        self.socket.close()

    def read(self):
        while (reply := self.reader.gets()) is False:
            if not (received := self.socket.recv(1 << 18)):
                raise ConnectionError("the node has closed the connection")
            self.reader.feed(received)
        return reply

    def pipeline(self, commands):
        """Sends encoded commands, and returns the last reply. Raises the first error."""
        self.socket.sendall(b"".join(commands))
        replies = [self.read() for _ in commands]
        for reply in replies:
            if isinstance(reply, hiredis.ReplyError):
                raise Refusal(str(reply))
        return replies[-1]

    def call(self, *words):
        return self.pipeline([command(*words)])


# ---- Limits. Each is a context in which a command prefix imposes it.


@contextlib.contextmanager
def ulimit(size, _name):
    yield ["prlimit", f"--data={size}"]


def parent_control_group():
    if "TROUPE_CGROUP" in os.environ:
        return pathlib.Path(os.environ["TROUPE_CGROUP"])
    groups = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    return pathlib.Path("/sys/fs/cgroup" + ("/memory" + groups["memory"] if "memory" in groups else groups.get("", "")))


@contextlib.contextmanager
def cgroup(size, name):
    parent = parent_control_group()
    if (parent / "cgroup.subtree_control").exists():
        (parent / "cgroup.subtree_control").write_text("+memory")
        limit, swap, no_swap = "memory.max", "memory.swap.max", 0
    else:
        limit, swap, no_swap = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", size
    group = parent / f"troupe-survival-{os.getpid()}-{name}"
    group.mkdir()
    try:
        (group / limit).read_text()  # any other directory would let the next line create the file
        (group / limit).write_text(str(size))
        if (group / swap).exists():
            (group / swap).write_text(str(no_swap))
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]
    finally:
        group.rmdir()


# ---- Nodes


class Node:
    def __init__(self, name, port, directory, arguments, on_exit):
        self.name, self.port, self.on_exit = name, port, on_exit
        self.data, self.log = directory / name, directory / f"{name}.log"
        self.arguments = [*arguments, "--name", name, "--port", str(port), "--data", self.data]
        self.process = None
        self.is_paused = False
        self.peak_of_killed = 0

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.arguments, stdout=log, stderr=log, start_new_session=True)
        threading.Thread(target=self.watch, args=[self.process], daemon=True).start()

    def watch(self, process):
        status = process.wait()
        if process is self.process:
            cause = signal.Signals(-status).name if status < 0 else f"status {status}"
            self.on_exit(f"{self.name} has exited by itself, with {cause}: {self.log.read_text().splitlines()[-1:]}")

    def kill(self):
        self.peak_of_killed = self.take_peak()
        process, self.process = self.process, None
        if process:
            process.kill()
            process.wait()

    def pause(self, is_paused):
        self.is_paused = is_paused
        self.process.send_signal(signal.SIGSTOP if is_paused else signal.SIGCONT)

    def take_peak(self):
        """The most resident memory since the last call, in bytes, as the kernel has measured it."""
        peak, self.peak_of_killed = self.peak_of_killed, 0
        with contextlib.suppress(AttributeError, OSError, IndexError):  # the process is gone
            files = pathlib.Path(f"/proc/{self.process.pid}")
            peak = max(peak, 1024 * int((files / "status").read_text().split("VmHWM:")[1].split()[0]))
            (files / "clear_refs").write_text("5")
        return peak

    def call(self, *words):
        with Connection(self) as connection:
            return connection.call(*words)

    def info(self, field):
        lines = self.call("INFO").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line).get(field, "")

    def number(self, field):
        return int(self.info(field) or 0)

    def files(self, kind):
        """The complete snapshots or log segments, oldest first."""
        return sorted(file for file in self.data.glob(f"{kind}-*") if not file.suffix)

    def snapshot_index(self):
        return max((int(file.name.split("-")[1], 16) for file in self.files("snapshot")), default=0)


class Cluster(contextlib.ExitStack):
    """Three nodes, which hold the data. If it is sharded, three more form a second shard."""

    def __init__(self, settings, directory, first_port, limit, is_sharded):
        super().__init__()
        self.settings, self.directory, self.first_port, self.limit = settings, directory, first_port, limit
        self.is_sharded = is_sharded
        self.nodes, self.other_shard = [], []
        self.failure = None

    def all_nodes(self):
        return self.nodes + self.other_shard

    def start(self):
        self.directory.mkdir()
        self.start_group(self.nodes, "a", self.first_port)
        if self.is_sharded:
            self.start_group(self.other_shard, "b", self.first_port + 3)
        for node in self.all_nodes():
            self.wait("three voters", lambda: node.call("INFO", "raft").count(b"voter,state=online") == 3)
            self.wait("the default maxmemory", lambda: node.number("maxmemory"))
        if self.is_sharded:
            self.nodes[0].call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            self.other_shard[0].call("CLUSTER", "MEET", "127.0.0.1", self.first_port)
            self.wait("two shards", lambda: all(node.number("shard_count") == 2 and node.info("shard_state") == "ok"
                                                for node in self.all_nodes()))
        self.maxmemory = self.nodes[0].number("maxmemory")
        require(self.maxmemory < self.settings.node_bytes, "the nodes have not noticed their limit")

    def start_group(self, nodes, letter, first_port):
        ports = {f"{letter}{number + 1}": first_port + number for number in range(3)}
        members = ",".join(f"{name}=127.0.0.1:{port + 10000}" for name, port in ports.items())
        arguments = [self.settings.bin / "troupe-server", "--initial-cluster", members, *OPTIONS,
                     "--topology", "sharded" if self.is_sharded else "standalone"]
        for name, port in ports.items():
            with socket.socket() as probe:  # or else the test could mistake that server for its own, and write to it
                require(probe.connect_ex(("127.0.0.1", port)) != 0, f"port {port} is in use by another server")
            prefix = self.enter_context(self.limit(self.settings.node_bytes, name))
            node = Node(name, port, self.directory, prefix + arguments, self.abort)
            self.callback(shutil.rmtree, node.data, ignore_errors=True)
            self.callback(node.kill)
            nodes.append(node)
            node.start()

    def abort(self, message):
        """Records the first failure, and kills all nodes, which ends every request that waits for them."""
        self.failure = self.failure or message
        for node in self.all_nodes():
            if process := node.process:
                process.kill()

    def wait(self, what, condition):
        """Returns the first true result. A node that is down, or refuses to answer, is asked again."""
        began, last_error = time.monotonic(), None
        while not self.failure:
            try:
                if result := condition():
                    return result
            except (OSError, Refusal) as error:
                last_error = error
            waited = time.monotonic() - began
            require(waited < WAIT_SECONDS, f"timed out waiting for {what}; last error: {last_error}")
            time.sleep(min(0.01 + waited / 10, 0.2))
        raise Failure(self.failure)

    def admin(self, *arguments):
        """Runs troupe-admin. Returns whether it has succeeded, and its output."""
        result = subprocess.run([self.settings.bin / "troupe-admin", *arguments], capture_output=True, text=True,
                                timeout=WAIT_SECONDS)
        output = (result.stdout + result.stderr).strip()
        require(result.returncode >= 0 and output, f"troupe-admin {arguments[0]} has crashed")
        return result.returncode == 0, output
