"""Starts three processes of bank_node, named a, b and c, and lets you type at them. `scripts/run bank` runs it.

  NAME DEPOSIT ACCOUNT AMOUNT      any of the three executes a command, such as: b DEPOSIT ann 100
  NAME TRANSFER FROM TO AMOUNT
  NAME BALANCE ACCOUNT
  any COMMAND...                   the same at one that runs
  NAME members                     the members with their roles
  NAME compare                     whether their states agree
  NAME remove NAME                 removes a member
  NAME progress                    its term, whom it reaches, and how far each member has applied the log
  NAME metrics FILE                writes its metrics, in the format of Prometheus
  NAME transfer [NAME]             makes that member the leader, or any fit one
  NAME backup FILE                 writes a backup
  NAME snapshot                    replaces its log with a snapshot
  NAME versions                    the version of the cluster, and of each member
  NAME trace FILE                  saves its latest trace, for troupe-trace
  status                           what each node says about itself
  kill NAME, kill leader, kill all ends processes with SIGKILL
  start NAME, start all            starts them again on their directories
  restart NAME                     destroys a node, and starts it again
  switch NAME PROGRAM              the same with another program: v1, v2 or mistake
  wipe NAME, wipe all              kills them, and deletes their directories
  restore NAME SOURCE              starts one on an empty directory, from a backup or an old node's directory
  quit
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

FIRST_PORT = int(os.environ.get("TROUPE_FIRST_PORT", 7101))
ADDRESSES = {name: f"127.0.0.1:{FIRST_PORT + number}" for number, name in enumerate("abc")}
READY = "ready, and the leader is "
PROGRAMS = ("v1", "v2", "mistake")


class Cluster:
    def __init__(self, program, directory):
        self.program, self.directory, self.processes = program, pathlib.Path(directory), {}
        self.versions = dict.fromkeys(ADDRESSES, os.environ.get("BANK_PROGRAM", "v1"))

    def running(self):
        return [name for name in ADDRESSES if name in self.processes and self.processes[name].poll() is None]

    def ask(self, name, line):
        if name not in self.running():
            return "is down"
        process = self.processes[name]
        with contextlib.suppress(BrokenPipeError):
            print(line, file=process.stdin, flush=True)
        return process.stdout.readline().strip() or "has exited: " + self.log(name).read_text().splitlines()[-1]

    def log(self, name):
        return self.directory / f"{name}.log"

    def knows_who_runs(self, name, members):
        """Whether the node reaches exactly these members. It takes a moment to notice a kill or a start."""
        return set(re.findall(r"(\w+) has applied", self.ask(name, "progress"))) == set(members)

    def serving(self):
        return [name for name in self.running()
                if not re.search("^stopped: |has been removed", self.ask(name, "status"))]

    def knows_versions(self, members):
        """Whether the nodes know each other's versions, and the cluster's has risen if it can."""
        answers = {self.ask(name, "versions") for name in members}
        numbers = [int(number) for number in re.findall(r"\d+", min(answers))]
        has_risen = len(numbers) > 1 and numbers[0] >= min(numbers[1:])
        return len(members) < len(ADDRESSES) or (len(answers) == 1 and has_risen)

    def leader(self):
        """Waits up to ten seconds until the running nodes agree on who runs, and who of those leads.
        Returns None otherwise."""
        deadline = time.monotonic() + 10
        while 2 * len(self.running()) > len(ADDRESSES) and (members := self.serving()) and time.monotonic() < deadline:
            for name in members if self.knows_versions(members) else []:
                if all(self.ask(other, "status") == READY + name and self.knows_who_runs(other, members)
                       for other in members):
                    return name
            time.sleep(0.02)
        return None

    def launch(self, name, **variables):
        members = ",".join(f"{name}={address}" for name, address in ADDRESSES.items())
        variables["BANK_PROGRAM"] = self.versions[name]
        with open(self.log(name), "a") as log:
            self.processes[name] = subprocess.Popen(
                [self.program, name, self.directory / name, members], env=os.environ | variables,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        if has_failed := self.ask(name, "status").startswith(("has exited", "is down")):
            self.processes[name].wait()
            print(f"{name}: has exited: {self.log(name).read_text().splitlines()[-1]}")
        return not has_failed

    def start(self, names):
        started = [name for name in names if name not in self.running() and self.launch(name)]
        self.print_leader()
        for name in started:
            if (status := self.ask(name, "status")).startswith("stopped: "):
                print(f"{name}: {status}")

    def restart(self, name):
        if name in self.running():
            self.processes[name].communicate()
        self.start([name])

    def restore(self, name, source):
        if self.running():
            print("the old cluster must be stopped first: kill all")
        elif self.launch(name, BANK_RESTORE=source):
            print(f"restored {name}")

    def kill(self, names):
        for name in set(names) & set(self.running()):
            self.processes[name].kill()
            self.processes[name].wait()
        print("killed", ", ".join(names))
        self.print_leader()

    def print_leader(self):
        leader = self.leader()
        print(f"the leader is {leader}" if leader else "there is no leader")

    def execute(self, verb, *words):
        names = {"all": list(ADDRESSES), **{name: [name] for name in ADDRESSES}}
        if (verb, *words) == ("kill", "leader"):
            leader = self.leader()
            self.kill([leader]) if leader else self.print_leader()
        elif verb in ("kill", "start") and len(words) == 1 and words[0] in names:
            (self.kill if verb == "kill" else self.start)(names[words[0]])
        elif verb == "wipe" and len(words) == 1 and words[0] in names:
            self.kill(names[words[0]])
            for name in names[words[0]]:
                shutil.rmtree(self.directory / name, ignore_errors=True)
        elif verb == "restart" and len(words) == 1 and words[0] in self.running():
            self.restart(words[0])
        elif verb == "switch" and len(words) == 2 and words[0] in ADDRESSES and words[1] in PROGRAMS:
            self.versions[words[0]] = words[1]
            self.restart(words[0])
        elif verb == "restore" and len(words) == 2 and words[0] in ADDRESSES:
            self.restore(*words)
        elif verb == "status":
            for name in ADDRESSES:
                print(f"{name}: {self.ask(name, 'status')}")
        elif verb in (*ADDRESSES, "any") and words:
            name = verb if verb in ADDRESSES else (self.running() or ["a"])[0]
            print(f"{name}: {self.ask(name, ' '.join(words))}")
        else:
            print(__doc__.partition("\n\n")[2], end="")

    def close(self):
        for process in self.processes.values():
            process.communicate()  # a node ends with its input


def main(program, directory):
    pathlib.Path(directory).mkdir(parents=True, exist_ok=True)
    cluster = Cluster(program, directory)
    print(f"The data and the logs are in {directory}. Type help for the commands.")
    try:
        cluster.start(ADDRESSES)
        while (line := input("> ")).strip() != "quit":
            if not sys.stdin.isatty():
                print(line)
            if line.split():
                cluster.execute(*line.split())
    except (EOFError, KeyboardInterrupt):
        print()
    finally:
        cluster.close()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="troupe-bank-") as scratch:
        main(sys.argv[1], sys.argv[2] if len(sys.argv) > 2 else scratch)
