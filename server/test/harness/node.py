"""The processes of a cluster."""
import concurrent.futures
import contextlib
import os
import pathlib
import signal
import subprocess
import threading

from client import Connection, Refusal


class Process:
    """A program that can be started again and again. If it exits by itself, the cluster fails, unless `may_exit` is set."""

    def __init__(self, cluster, name, arguments):
        self.cluster, self.name, self.arguments = cluster, name, list(arguments)
        self.log = cluster.directory / f"{name}.log"
        self.child, self.may_exit, self.is_paused = None, True, False
        cluster.processes.append(self)

    def __repr__(self):
        return self.name

    def command_line(self):
        return self.arguments

    def start(self, may_exit=False, **options):
        """Does not wait for the program to respond. The options are those of subprocess.Popen."""
        assert not self.cluster.failure, self.cluster.failure
        assert not self.is_running() and not self.cluster.is_closed
        started = concurrent.futures.Future()
        threading.Thread(target=self.watch, args=[started, may_exit, options], daemon=True).start()
        return started.result()

    def watch(self, started, may_exit, options):
        """The kernel kills the program when this thread ends, and so also if the tests themselves are killed."""
        try:
            with self.log.open("a") as log:
                child = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, self.command_line())],
                                         **{"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **options},
                                         start_new_session=True)
        except OSError as error:
            return started.set_exception(error)
        self.child, self.may_exit, self.is_paused = child, may_exit, False
        started.set_result(self)
        child.wait()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)  # its own children
        if child is self.child and not self.may_exit:
            self.report_exit()

    def report_exit(self):
        self.cluster.abort(f"{self} has exited by itself, with {self.describe_exit()}")

    def describe_exit(self):
        status = self.child.returncode
        cause = signal.Signals(-status).name if status < 0 else f"status {status}"
        return "\n".join([f"{cause}:", *self.output().splitlines()[-5:]])

    def output(self):
        return self.log.read_text(errors="replace")

    def is_running(self):
        return self.child is not None and self.child.returncode is None

    def await_exit(self):
        """Returns the exit status."""
        self.cluster.wait(f"{self} to exit", lambda: not self.is_running())
        return self.child.returncode

    def kill(self):
        """Returns once its ports and its directory are free."""
        if self.child:
            was_expected, self.may_exit = self.may_exit, True
            self.child.kill()
            if self.child.wait() != -signal.SIGKILL and not was_expected:
                self.report_exit()

    def stop(self):
        """Sends SIGTERM, and requires a clean exit."""
        self.may_exit = True
        self.child.terminate()
        assert self.await_exit() == 0, f"{self} has stopped with {self.describe_exit()}"

    def begin_pause(self):
        """Its threads may still run for long enough to answer a request."""
        self.is_paused = True
        self.child.send_signal(signal.SIGSTOP)

    def pause(self):
        """Returns once all its threads have stopped."""
        self.begin_pause()
        self.cluster.wait(f"{self} to stop", lambda: not self.is_running() or os.waitid(os.P_PID, self.child.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT))

    def resume(self):
        self.is_paused = False
        self.child.send_signal(signal.SIGCONT)


class Server(Process):
    """Any program that speaks the Redis protocol."""

    def __init__(self, cluster, name, arguments):
        self.host, self.port = "127.0.0.1", cluster.reserve_port()  # may fail, so before the cluster knows of it
        super().__init__(cluster, name, arguments)

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    def connect(self, timeout=None):
        return Connection(self.host, self.port, timeout or self.cluster.reply_seconds, self.cluster.password)

    def call(self, *words, timeout=None):
        with self.connect(timeout) as connection:
            return connection.call(*words)

    def call_owner(self, *words):
        """Like `call`, but follows one MOVED, which promises that the command has had no effect."""
        try:
            return self.call(*words)
        except Refusal as error:
            if not str(error).startswith("MOVED"):
                raise
            return next(node for node in self.cluster.nodes if node.address == str(error).split()[-1]).call(*words)

    def info(self, field, timeout=None):
        """A field of INFO; empty if there is none."""
        lines = self.call("INFO", timeout=timeout).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line).get(field, "")

    def number(self, field):
        return int(self.info(field) or 0)

    def await_info(self, field, value):
        self.cluster.wait(f"{field}:{value} on {self}", lambda: self.info(field) == str(value))


class Node(Server):
    """A troupe-server. Changes to its attributes take effect at its next start."""

    def __init__(self, cluster, name, arguments):
        super().__init__(cluster, name, arguments)
        self.programs = cluster.programs
        self.wrapper = []  # a command that runs it, such as prlimit
        self.data = cluster.directory / name
        self.peer_address = f"127.0.0.1:{self.port + 10000}"
        self.group = [self]  # all members of its Raft group
        self.peak_of_killed = 0

    def command_line(self):
        members = ",".join(f"{node.name}={node.peer_address}" for node in self.group)
        return [*self.wrapper, self.programs / "troupe-server", "--name", self.name, "--port", self.port, "--data", self.data,
                *(["--initial-cluster", members] if len(self.group) > 1 else []), *self.arguments]

    def kill(self):
        self.peak_of_killed = self.take_peak()
        super().kill()

    def take_peak(self):
        """The most resident memory since the last call, in bytes, as the kernel has measured it."""
        peak, self.peak_of_killed = self.peak_of_killed, 0
        if self.is_running():
            with contextlib.suppress(OSError, IndexError):  # it has just exited
                files = pathlib.Path(f"/proc/{self.child.pid}")
                peak = max(peak, 1024 * int((files / "status").read_text().split("VmHWM:")[1].split()[0]))
                (files / "clear_refs").write_text("5")
        return peak

    def members(self):
        return [line.decode() for line in self.call("TROUPE", "MEMBERS")]

    def has_voters(self, count):
        """Whether its group consists of that many reachable voters."""
        lines = [line for line in self.call("INFO", "raft").decode().splitlines() if line.startswith("raft_member") and "role=" in line]
        return len(lines) == count and all("role=voter,state=online" in line for line in lines)

    def files(self, kind):
        """The complete snapshots or log segments, oldest first."""
        return sorted(file for file in self.data.glob(f"{kind}-*") if not file.suffix)

    def snapshot_index(self):
        return max((int(file.name.split("-")[1], 16) for file in self.files("snapshot")), default=0)

    def save(self):
        """Takes a snapshot, and waits for its file."""
        self.cluster.wait("a snapshot", lambda: self.call("SAVE"))

    def snapshots_received(self):
        return self.output().count("to the leader's snapshot")
