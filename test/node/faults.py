"""Injects faults into three to five real nodes, each with a network namespace, a small volume and a certificate.

Every node writes and reads all the time. At the end, each write must have counted at most once, and exactly once if it
was acknowledged, in the order of its node. The replies must be those of one counter, in an order that respects real
time. After each fault, every node must acknowledge a write again. Some faults change the members, while a node
is killed. scripts/node-faults starts this in namespaces of its own.
"""

import argparse
import collections
import contextlib
import itertools
import pathlib
import random
import resource
import shutil
import subprocess
import sys
import tempfile
import time

from cluster import Failure, await_leader, make_certificates, make_nodes, wait_for

HOSTS = {name: f"10.77.0.{number}" for number, name in enumerate("abcde", 1)}
FOUNDERS = "abc"


def shell(command, directory=None):
    subprocess.run(["sh", "-ec", command], cwd=directory, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def build_machines(work):
    shell("mkdir -p /run/netns; mount -t tmpfs none /run/netns; ip link add switch type bridge; ip link set switch up")
    make_certificates(HOSTS, work)
    for name, host in HOSTS.items():
        shell(f"""ip netns add {name}; ip link add to-{name} type veth peer name eth0 netns {name}
                  ip link set to-{name} master switch up; ip -n {name} addr add {host}/24 dev eth0; ip -n {name} link set eth0 up
                  ip netns exec {name} nft 'add table inet faults; add chain inet faults in {{ type filter hook input priority 0; }}'
                  mkdir {name}; mount -t tmpfs -o size=200m none {name}""", work)


class Faults:
    """Each public method is one kind of fault. It returns once it has ended the fault."""

    def __init__(self, nodes, spares, work, rng):
        """It moves nodes between the two lists."""
        self._nodes, self._spares, self._work, self._rng = nodes, spares, work, rng

    def _start(self, nodes, **troubles):
        for node in nodes:
            node.start(**troubles)
        for node in nodes:
            node.ask(f"load {self._work}/{node.name}.history")

    def _hold(self):
        """Some faults are too short to notice, and some outlast the timeout of a connection."""
        time.sleep(self._rng.uniform(0, self._rng.choice([0.2, 2, 2, 6])))

    def _others(self, victim):
        return [node for node in self._nodes if node is not victim]

    def _interrupt(self, seconds):
        """Kills a node within that time, mostly early, and starts it again."""
        time.sleep(seconds * self._rng.random() ** 2)
        node = self._rng.choice(self._nodes)
        node.kill()
        self._start([node])

    def _await_members(self):
        """All must be voters, except that a learner waits rather than make their number even."""
        def are_final(node):
            roles = dict(item.split("=") for item in node.ask("members").split())
            voters = list(roles.values()).count("voter")
            return (set(roles) == {member.name for member in self._nodes} and "leaving" not in roles.values()
                    and len(roles) - voters <= voters % 2 and node.ask("status").startswith("ready"))
        wait_for(lambda: all(map(are_final, self._nodes)), "the change of the members")

    def _join(self, node):
        shutil.rmtree(self._work / node.name / "data", ignore_errors=True)
        self._start([node])
        self._interrupt(0.3)
        self._await_members()

    def _found(self):
        self._start(self._nodes)
        time.sleep(1.95)  # empty nodes wait for two seconds before they begin
        self._interrupt(0.3)
        self._await_members()

    def replace_disk(self, victim):
        victim.kill()
        self._join(victim)

    def add(self, victim):
        if not self._spares:
            self.remove(victim)
        self._nodes.append(self._spares.pop(self._rng.randrange(len(self._spares))))
        self._join(self._nodes[-1])

    def remove(self, victim):
        """The victim is also started once more, on its old directory."""
        if len(self._nodes) == 3:
            self.add(victim)
        caller = self._rng.choice(self._nodes)
        caller.send(f"remove {victim.name}")
        process = caller.process
        self._interrupt(0.01)
        if caller.process is process:
            caller.receive()
        self._nodes.remove(victim)
        wait_for(lambda: self._nodes[0].ask(f"remove {victim.name}").startswith(("ok", "no_effect no member")), "the removal")
        self._await_members()
        for _ in range(2):
            wait_for(lambda: "has been removed from" in victim.ask("status"), f"{victim.name} to stop")
            victim.stop()
            victim.start()
        victim.kill()
        self._spares.append(victim)

    def kill(self, victim):
        victim.kill()
        self._hold()
        self._start([victim])

    def restart(self, victim):
        victim.stop()
        self._start([victim])

    def kill_all(self, _):
        for node in self._nodes:
            node.kill()
        self._start(self._nodes)

    def pause(self, victim):
        victim.pause()
        self._hold()
        victim.resume()

    def partition(self, victim):
        others = self._rng.sample(self._others(victim), self._rng.choice([1, 2, 2]))
        inbound, outbound = [(other, victim) for other in others], [(victim, other) for other in others]
        for sender, receiver in self._rng.choice([inbound, outbound, inbound + outbound, inbound + outbound]):
            shell(f"ip netns exec {receiver.name} nft add rule inet faults in ip saddr {HOSTS[sender.name]} drop")
        self._hold()
        for name in HOSTS:
            shell(f"ip netns exec {name} nft flush chain inet faults in")

    def slow_link(self, victim):
        device = self._rng.choice([f"-n {victim.name} qdisc {{}} dev eth0", f"qdisc {{}} dev to-{victim.name}"])
        shell(f"tc {device.format('add')} root tbf rate {self._rng.choice([64, 256, 2000])}kbit burst 4kb latency 500ms")
        victim.ask(f"burst {self._rng.choice([0, 50])} 10000")
        self._hold()
        shell(f"tc {device.format('del')} root")

    def _restart_leader(self, victim):
        """Sometimes kills or destroys the leader, unless that is the victim."""
        leader = next((node for node in self._others(victim) if node.ask("status").split()[1] == node.name), None)
        if leader and self._rng.random() < 0.7:
            self._rng.choice([leader.kill, leader.stop])()
            self._start([leader])

    def slow_machine(self, victim):
        """The state machine is slow or hangs, sometimes from the start, when it loads and replays."""
        milliseconds = self._rng.choice([3, 200, 3_600_000])
        if self._rng.random() < 0.3:
            victim.kill()
            self._start([victim], apply=milliseconds, load=milliseconds)
        victim.ask(f"trouble apply {milliseconds}")
        self._others(victim)[0].ask("burst 5000 1")
        self._hold()
        self._restart_leader(victim)
        await_writes(self._others(victim))
        victim.ask("trouble apply 0")
        victim.ask("trouble load 0")

    def hung_disk(self, victim):
        victim.ask("trouble sync 3600000")
        victim.await_problem("a write to the disk has not finished")
        await_writes(self._others(victim))
        victim.ask("trouble sync 0")

    def read_flood(self, victim):
        victim.ask("trouble read 10")
        victim.ask("flood 4000")
        self._hold()
        self._restart_leader(victim)
        await_writes(self._others(victim))
        victim.ask("trouble read 0")

    def wrong_date(self, victim):
        victim.kill()
        self._start([victim], date=self._rng.choice([-1, 1]) * 86_400_000)
        await_leader(self._nodes)
        self._restart_leader(victim)
        check_time(await_leader(self._nodes))
        victim.ask("trouble date 0")

    def no_descriptors(self, victim):
        """The victim first falls behind, so that the leader has a snapshot to send. Then no node can open anything."""
        victim.kill()
        self._others(victim)[0].ask("GROW 1000000 " + "x" * (20 << 20))
        self._start([victim])
        time.sleep(0.1 * self._rng.random())
        limits = {node: resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE) for node in self._nodes}
        for node, (_, hard) in limits.items():
            resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (0, hard))
        self._others(victim)[0].send("GROW 0 " + "x" * (20 << 20))
        time.sleep(10)
        for node, limit in limits.items():
            resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limit)
        self._others(victim)[0].receive()

    def full_disk(self, victim):
        """A large write makes the log need more than the space that it has reserved."""
        filler = self._work / victim.name / "filler"
        with contextlib.suppress(OSError), open(filler, "wb", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))
        self._others(victim)[0].ask("GROW 0 " + "x" * (20 << 20))
        victim.await_problem("the disk is full")
        self._hold()
        filler.unlink()


Call = collections.namedtuple("Call", "writer number is_read began outcome ended value")


def read_history(work):
    """Returns all calls. One whose process was killed first has the outcome `unknown`."""
    calls = {}
    for history in work.glob("*.history"):
        for line in history.read_text().splitlines():
            kind, writer, number, word, at, *value = line.split()
            if kind == "call":
                calls[writer, number] = Call(writer, int(number), word == "TOTAL", int(at), "unknown", None, None)
            elif calls[writer, number].ended is not None:
                raise Failure(f"a call got two replies: {line}")
            else:
                calls[writer, number] = calls[writer, number]._replace(outcome=word, ended=int(at), value=int(value[0]) if word == "ok" else None)
    return list(calls.values())


def check_real_time(answered):
    """A call that begins after another has ended must see at least its total, and a write must raise that."""
    latest = None
    for _, is_end, call in sorted([(call.began, False, call) for call in answered] + [(call.ended, True, call) for call in answered]):
        if is_end and (latest is None or call.value > latest.value):
            latest = call
        elif not is_end and latest and call.value < latest.value + (0 if call.is_read else 1):
            raise Failure(f"not linearizable: {call} began after {latest} had ended")
    writes = {call.value: call for call in answered if not call.is_read}
    for read in answered:
        if read.is_read and read.value in writes and writes[read.value].began > read.ended:
            raise Failure(f"not linearizable: {read} has seen {writes[read.value]}, which began later")


def check_counts(calls, report):
    writes = collections.defaultdict(list)
    for call in calls:
        if not call.is_read:
            writes[call.writer].append(call)
    totals = [call.value for call in calls if call.outcome == "ok" and not call.is_read]
    if len(set(totals)) < len(totals):
        raise Failure("two writes have returned the same total, so one of them was lost")
    for writer, own in writes.items():
        count, disorders = report.get(writer, (0, 0))
        outcomes = collections.Counter(call.outcome for call in own)
        if disorders or not outcomes["ok"] <= count <= outcomes["ok"] + outcomes["unknown"]:
            raise Failure(f"{writer} has {count} writes, {disorders} of them repeated or out of order, but its outcomes are {dict(outcomes)}")


PROBES = itertools.count(1)


def await_writes(nodes):
    for node in nodes:
        wait_for(lambda: node.ask(f"ADD probe-{node.name} {next(PROBES)}").startswith("ok"), f"a write at {node.name}")


def check_time(node):
    """Returns by how many seconds the time of a write lies outside the time of its call."""
    began = time.time()
    stamp = int(wait_for(lambda: (reply := node.ask("TIME")).startswith("ok") and reply, "the time").split()[1]) / 1000
    if (error := max(began - stamp, stamp - time.time(), 0)) > 1:
        raise Failure(f"context.time is off by {error:.1f} s")
    return error


def check_states(nodes):
    if (verdict := nodes[0].ask("compare")) != "agree":
        raise Failure(f"the states do not agree: {verdict}")
    nodes[0].ask("STAMP")
    if (verdict := nodes[0].ask("compare")) != f"differing={','.join(sorted(node.name for node in nodes))} unanswered=":
        raise Failure(f"a command that reads the clock was not noticed: {verdict}")


def run(options, work, machines):
    nodes = machines[:len(FOUNDERS)]
    rng = random.Random(options.seed)
    faults = Faults(nodes, machines[len(FOUNDERS):], work, rng)
    kinds = [name for name in vars(Faults) if not name.startswith("_")]
    plan = [kind for _ in range(0, options.faults, len(kinds)) for kind in rng.sample(kinds, len(kinds))][:options.faults]
    faults._found()
    for number, kind in enumerate(plan, 1):
        leader = await_leader(nodes)
        victim = leader if rng.random() < 0.6 else rng.choice(nodes)
        print(f"{time.monotonic():.3f} fault {number}: {kind} at {victim.name}{' (the leader)' * (victim is leader)}", flush=True)
        getattr(faults, kind)(victim)
        await_writes(nodes)
    for node in nodes:
        node.ask("rest")
    await_writes(nodes)  # each node has now executed all its earlier writes
    lines = nodes[0].ask("REPORT").removeprefix("ok ").split(";")
    check_states(nodes)
    for node in nodes:
        node.stop()
    calls = read_history(work)
    check_counts(calls, {writer: (int(count), int(disorders)) for writer, count, disorders in map(str.split, lines[:-1])})
    check_real_time([call for call in calls if call.outcome == "ok"])
    outcomes = collections.Counter(f"{'reads' if call.is_read else 'writes'} {call.outcome}" for call in calls)
    print(f"{len(plan)} faults: every write counted exactly and in order, and the reads are linearizable")
    print(", ".join(f"{count} {name}" for name, count in sorted(outcomes.items())))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("faults", type=int, nargs="?", default=200)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="repeats the choice of faults, but not their timing")
    options = parser.parse_args()
    print(f"seed {options.seed}")
    work = pathlib.Path(tempfile.mkdtemp(prefix="troupe-node-faults-"))
    # The founders do not list the later nodes, and those do not list each other.
    nodes = [next(node for node in make_nodes(options.program, {listed: f"{HOSTS[listed]}:7101" for listed in FOUNDERS + name}, work, work, 100_000, str(work))
                  if node.name == name) for name in HOSTS]
    for node in nodes:
        node.prefix = ["ip", "netns", "exec", node.name]
    try:
        build_machines(work)
        run(options, work, nodes)
    except Failure as failure:
        return f"FAILED: {failure}\nThe logs and the histories are in {work}"
    except subprocess.CalledProcessError as error:
        return f"FAILED: {error.cmd[-1]}\n{error.stderr.decode()}"
    finally:
        for node in nodes:
            node.kill()
    shell("umount " + " ".join(HOSTS), work)
    shutil.rmtree(work)


if __name__ == "__main__":
    sys.exit(main())
