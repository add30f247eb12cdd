"""Processes of tally_node, for the other scripts in this directory."""

import os
import pathlib
import select
import signal
import subprocess
import time


class Failure(Exception):
    pass


def wait_for(condition, what, seconds=60):
    """Returns the first true result of the condition."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"after {seconds} s, still waiting for {what}")
        time.sleep(0.02)
    return result


class Node:
    """One member. `prefix` precedes its command line, for example to enter a network namespace."""

    def __init__(self, name, command, log, prefix=()):
        self.name, self.command, self.log, self.prefix, self.process = name, command, pathlib.Path(log), list(prefix), None

    def start(self, **troubles):
        environment = os.environ | {f"TALLY_{name}": str(value) for name, value in troubles.items()}
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.prefix + self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, env=environment)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.communicate()
        self.process = None

    def stop(self):
        """Destroys the node, which hands over its leadership."""
        self.process.communicate(timeout=60)
        if self.process.returncode != 0:
            raise Failure(f"{self.name} has exited with status {self.process.returncode}; see {self.log}")
        self.process = None

    def pause(self):
        """Returns once all threads have stopped. After the signal, they may still run for long enough to answer a request."""
        self.process.send_signal(signal.SIGSTOP)
        wait_for(lambda: self.process.poll() is not None or os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT),
                 f"{self.name} to stop")

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def send(self, line):
        print(line, file=self.process.stdin, flush=True)

    def receive(self, seconds=60):
        if not select.select([self.process.stdout], [], [], seconds)[0]:
            raise Failure(f"{self.name} has not answered within {seconds} s; see {self.log}")
        if not (line := self.process.stdout.readline()):
            raise Failure(f"{self.name} has exited with status {self.process.wait()}; see {self.log}")
        return line.strip()

    def ask(self, line, seconds=60):
        self.send(line)
        return self.receive(seconds)

    def await_problem(self, text):
        wait_for(lambda: text in self.ask("status"), f"the status of {self.name} to say: {text}")

    def cpu_seconds(self):
        return sum(int(task.joinpath("schedstat").read_text().split()[0]) for task in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir()) / 1e9

    def peak_megabytes(self):
        return int(pathlib.Path(f"/proc/{self.process.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


def make_certificates(names, directory):
    def issue(name, *signer):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", f"/CN={name}",
                        *signer, "-keyout", f"{name}.key", "-out", f"{name}.pem"], cwd=directory, check=True, capture_output=True)

    issue("ca")
    for name in names:
        issue(name, "-CA", "ca.pem", "-CAkey", "ca.key")


def make_nodes(program, addresses, data, logs, snapshot_bytes=8 << 20, certificates=None):
    members = ",".join(f"{name}={address}" for name, address in addresses.items())
    return [Node(name, [program, name, os.path.join(data, name, "data"), members, str(snapshot_bytes), *([certificates] if certificates else [])],
                 os.path.join(logs, name + ".log")) for name in addresses]


def await_leader(nodes):
    """Returns the leader, once all these nodes are ready, and name the same one of them."""
    def agreed():
        statuses = {tuple(node.ask("status").split()[:2]) for node in nodes}
        return next((node for node in nodes if statuses == {("ready", node.name)}), None)
    return wait_for(agreed, "a leader")
