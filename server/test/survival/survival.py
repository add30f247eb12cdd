"""Crosses shapes of data, disturbances and loads on real nodes under a memory limit. Run it with scripts/survival.

The tables below name them. shapes.py has the shapes, loads.py the loads, and cluster.py the nodes and their limits.
The combinations of one limit and one shape share a cluster, because filling it takes longer than most of them.
"""
import argparse
import collections
import fnmatch
import itertools
import multiprocessing
import multiprocessing.connection
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time
import zlib

import loads
import shapes
from cluster import Cluster, Connection, Failure, Refusal, cgroup, command, require, ulimit
from shapes import LEDGER, SCRATCH


# ---- The data, and what it must contain


class Data:
    """Every write also appends its description to the list LEDGER, atomically.

    So the list must hold each acknowledged write, and says which of the others have taken effect, and in what order.
    """

    def __init__(self, cluster, shape):
        self.cluster = cluster
        self.shape = shape(cluster.maxmemory * 9 // 10)
        self.growing = self.shape if self.shape.is_one_key else shapes.String(0, "{t}growing")
        self.stamps = itertools.count(1)
        self.acknowledged = []
        self.fill()

    def fill(self):
        shape, node = self.shape, self.cluster.nodes[0]
        with Connection(node) as connection:
            while (missing := shape.missing(node.number("used_memory"))) > 0:
                numbers = range(len(shape.numbers), len(shape.numbers) + missing)
                for first in range(0, missing, shape.batch):
                    connection.pipeline(shape.add(numbers[first:first + shape.batch]))
                shape.on_added(numbers)
        share = node.number("used_memory") / self.cluster.maxmemory
        require(0.75 < share < 0.95, f"the data fills {share:.0%} of maxmemory")

    def restore(self):
        """Undoes what the last combination has done to the size of the data."""
        if self.shape.is_worn:
            node = self.cluster.nodes[0]
            node.call("DEL", shapes.KEY)
            self.shape.numbers, self.shape.stamps, self.shape.is_worn = [], [], False
            self.fill()

    def write(self, connection, description, commands=()):
        """Runs the commands as a transaction."""
        record = command("RPUSH", LEDGER, description)
        connection.pipeline([b"MULTI\r\n", *commands, record, b"EXEC\r\n"] if commands else [record])
        self.acknowledged.append(description)

    def check(self, node):
        """Reads all data from one node, and deletes what is not part of the shape."""
        with Connection(node) as connection:
            ledger = [description.decode() for description in connection.call("LRANGE", LEDGER, 0, -1)]
            require(len(set(ledger)) == len(ledger), "a write has been applied twice")
            lost = set(self.acknowledged) - set(ledger)
            require(not lost, f"{len(lost)} acknowledged writes are lost, such as {min(lost, default=None)!r}")
            for kind, stamp, first, last in (entry.split() for entry in ledger if not entry.startswith("write")):
                if kind == "touch":
                    self.shape.on_touched(int(first), int(last), int(stamp))
                else:
                    self.growing.on_added(range(int(first), int(last)))
                    self.growing.is_worn = True
            if self.growing is not self.shape:
                self.growing.check(connection.call)
                self.growing = shapes.String(0, self.growing.key)
            connection.call("DEL", LEDGER, SCRATCH, "{t}growing")
            self.shape.check(connection.call)
        self.acknowledged.clear()


# ---- Disturbances. Each proves that it has happened. A backup or a move that fails returns the reason.


def leader_and_followers(cluster):
    name = cluster.wait("a leader", lambda: cluster.nodes[0].info("raft_leader"))
    return sorted(cluster.nodes, key=lambda node: node.name != name)


def take_snapshots(cluster, nodes, receivers, *request):
    """Sends the request to the receivers, and waits until each of the nodes has stored a snapshot that is newer."""
    wanted = {node: max(cluster.wait("INFO", lambda: node.number("raft_applied_index")), node.snapshot_index() + 1)
              for node in nodes}
    for node in receivers:
        cluster.wait(request, lambda: node.call(*request))
    cluster.wait("snapshots", lambda: all(node.snapshot_index() >= index for node, index in wanted.items()))


def save(cluster, nodes):
    take_snapshots(cluster, nodes, nodes, "BGSAVE", "SCHEDULE")


def snapshot(cluster, load):
    with load.overlap():
        save(cluster, cluster.nodes)


def checksum(cluster, load):
    """Each node computes it while it writes a snapshot. Under load, the result may stay unknown."""
    with load.overlap():
        take_snapshots(cluster, cluster.nodes, [load.node_for(1)], "TROUPE", "CHECKSUM")


def backup(cluster, load):
    directory = cluster.directory / "backup"
    with load.overlap():
        is_complete, output = cluster.admin("backup", f"127.0.0.1:{load.node_for(0).port}", directory)
    if is_complete:
        is_intact, verdict = cluster.admin("verify", directory)
        require(is_intact, f"the backup does not verify: {verdict}")
        shape, keys = load.data.shape, int(re.search(r"(\d+) key", output)[1])
        require(keys >= (1 if shape.is_one_key else len(shape.numbers)), f"the backup lacks keys: {output}")
    shutil.rmtree(directory, ignore_errors=True)
    return None if is_complete else output.splitlines()[-1]


def transfer(cluster, load):
    """A follower is paused, and so keeps its data in memory, while the others drop the entries that it needs."""
    leader, other, follower = leader_and_followers(cluster)

    def received():
        return follower.log.read_text().count("to the leader's snapshot")

    def write_ballast(mebibytes):
        with Connection(leader) as connection:
            for _ in range(mebibytes):
                connection.call("SET", "{t}ballast", bytes(1 << 20))
            connection.call("DEL", "{t}ballast")

    def has_dropped(segments):
        """A node keeps about 16 MB of log, and more for a follower that it can reach."""
        write_ballast(36)
        save(cluster, [leader, other])
        return not any(segment.exists() for segment in segments)

    before = received()
    follower.pause(True)
    cluster.wait("the follower to time out", lambda: b"unreachable" in b"".join(leader.call("TROUPE", "MEMBERS")))
    write_ballast(18)  # more than the leader has in flight, which the follower will still receive
    segments = [node.files("log")[-1] for node in (leader, other)]
    cluster.wait("the log to be compacted", lambda: has_dropped(segments))
    index = leader.snapshot_index()
    follower.pause(False)
    with load.overlap():
        cluster.wait("the follower to catch up", lambda: follower.number("raft_applied_index") >= index)
    require(received() > before, f"{follower.name} has caught up without a snapshot")


def move(cluster, load):
    source, target = cluster.nodes, cluster.other_shard
    slot, shard = source[0].call("CLUSTER", "KEYSLOT", LEDGER), target[0].call("CLUSTER", "MYID")
    for node in target:  # the last move, or the last attempt, has ended there
        cluster.wait("an idle target", lambda: node.info("shard_move_in") == node.info("shard_move_out") == "none")
        cluster.wait("an empty target", lambda: node.number("used_memory") < cluster.maxmemory // 100)
    with load.overlap():
        try:
            load.node_for(1).call("CLUSTER", "SETSLOT", slot, "MIGRATING", shard)
        except Refusal as reason:
            cluster.wait("the move to end", lambda: all(node.info("shard_move_out") == "none" for node in source))
            return str(reason)
    cluster.nodes, cluster.other_shard = target, source
    cluster.wait("the source to drop the slot", lambda: source[0].call("CLUSTER", "COUNTKEYSINSLOT", slot) == 0)
    await_service(cluster)
    return None


def restart(cluster, load):
    """All nodes are killed at once, with the load in their logs, and start under it."""
    load.start_burst()
    load.await_work()
    cluster.wait("an acknowledged write", lambda: load.data.acknowledged)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    with load.overlap():
        await_service(cluster)


def await_service(cluster):
    """A node's writes are applied in order, so afterwards none of its earlier ones is pending."""
    for node in cluster.nodes:
        cluster.wait(f"{node.name} to accept a write", lambda: node.call("DEL", "{t}absent") == 0)


# ---- Tables

LIMITS = {"ulimit": ulimit, "cgroup": cgroup}
SHAPES = {"keys": shapes.Keys, "string": shapes.String, "list": shapes.List, "hash": shapes.Hash, "set": shapes.Set,
          "zset": shapes.SortedSet, "stream": shapes.Stream, "strings": shapes.Strings}
DISTURBANCES = {function.__name__: function for function in (snapshot, checksum, backup, transfer, move, restart)}
LOADS = {"touch": loads.Touch, "grow": loads.Grow, "reconnect": loads.Reconnect, "arguments": loads.Arguments}

Combination = collections.namedtuple("Combination", "limit shape disturbance load")


# ---- Runner


def disturb(data, combination):
    """Returns a remark on what has happened."""
    cluster, disturbance = data.cluster, DISTURBANCES[combination.disturbance]
    load = LOADS[combination.load](data, zlib.crc32("/".join(combination).encode()))
    reason = None
    try:
        for _ in range(10):
            reason = disturbance(cluster, load)
            if reason or load.has_overlapped:
                break
        require(not reason or combination.load == "touch", f"the {combination.disturbance} has failed: {reason}")
        require(reason or load.has_overlapped, "no request has ended during the disturbance")
        load.await_work()
        cluster.wait("an acknowledged write", lambda: data.acknowledged)
    except BaseException as error:
        cluster.abort(str(error) or repr(error))  # or else the clients could wait for a long time
        raise
    finally:
        load.stop()
    for node in cluster.all_nodes():
        cluster.wait(f"{node.name} to close its connections", lambda: node.number("connected_clients") == 1)
    await_service(cluster)
    remark = ", ".join(f"{count} {result}" for result, count in load.results.most_common())
    if combination.load == "touch" and data.shape.pieces > 1:
        remark += f"; in {data.shape.pieces} pieces"
    if reason:
        again = disturbance(cluster, load)  # a load that has stopped does not start again
        require(not again, f"the {combination.disturbance} has failed without load too: {again}")
        remark += f"; succeeded only afterwards: {reason}"
    data.check(load.node_for(0))
    return remark


def compare_checksums(cluster):
    node = cluster.nodes[0]
    applied = node.number("raft_applied_index")
    node.call("TROUPE", "CHECKSUM")

    def are_equal():
        members = [member.decode() for member in node.call("TROUPE", "MEMBERS")]
        require("MISMATCH" not in str(members), f"the checksums differ: {members}")
        return sum("checksum ok" in member and int(member.split()[-1]) > applied for member in members) == 3

    cluster.wait("the checksums of all nodes", are_equal)


def run_combination(data, combination):
    cluster = data.cluster
    data.restore()
    remark = disturb(data, combination)
    compare_checksums(cluster)
    peaks = {node.name: node.take_peak() for node in cluster.all_nodes()}
    require(not cluster.failure, cluster.failure)
    for name, peak in peaks.items():
        require(0 < peak <= cluster.settings.node_bytes, f"the peak resident memory of {name} is {peak} bytes")
    return f"peak {max(peaks.values()) // 10**6} MB; {remark}"


def run_group(settings, first_port, remaining, passed):
    """Runs combinations that can share a cluster, and starts a new one after a failure."""
    while remaining:
        limit, shape, disturbance, _ = remaining[0]
        directory = settings.work_dir / "-".join(remaining[0])
        with Cluster(settings, directory, first_port, LIMITS[limit], is_sharded=disturbance == "move") as cluster:
            try:
                cluster.start()
                data = Data(cluster, SHAPES[shape])
                while remaining:
                    began = time.monotonic()
                    remark = run_combination(data, remaining[0])
                    name = "/".join(remaining.pop(0))
                    print(f"ok      {name:34} {time.monotonic() - began:3.0f} s, {remark}", flush=True)
                    with passed.get_lock():
                        passed.value += 1
            except (Failure, Refusal, OSError, subprocess.TimeoutExpired) as error:
                time.sleep(0.2)  # a connection breaks a moment before its node's exit is known
                name = "/".join(remaining.pop(0))
                print(f"FAILED  {name}: {cluster.failure or error}\n        logs: {directory}\n"
                      f"        repeat: scripts/survival --node-size {settings.node_size} {name}", flush=True)
                continue
        shutil.rmtree(directory)


def run_groups(settings, groups):
    """Gives each group a process. Returns how many combinations have passed."""
    context = multiprocessing.get_context("fork")
    passed = context.Value("i", 0)
    for number, group in enumerate(groups):
        while len(running := context.active_children()) >= settings.jobs:
            multiprocessing.connection.wait([process.sentinel for process in running])
        context.Process(target=run_group, args=(settings, settings.first_port + 6 * number, group, passed),
                        daemon=True).start()
    for process in context.active_children():
        process.join()
    return passed.value


def sample(limits):
    """Each disturbance under each load. Each shape has three different loads, and each limit half of the shapes."""
    for number, pair in enumerate(itertools.product(DISTURBANCES, LOADS)):
        shape = (number + number // len(SHAPES)) % len(SHAPES)
        yield Combination(limits[shape % len(limits)], list(SHAPES)[shape], *pair)


def select(settings):
    limits = list(LIMITS)
    try:
        with cgroup(settings.node_bytes, "probe"):
            pass
    except OSError as error:
        print(f"Skipping the limit `cgroup`, because this machine does not allow it: {error}")
        limits.remove("cgroup")
    everything = list(itertools.starmap(Combination, itertools.product(limits, SHAPES, DISTURBANCES, LOADS)))
    selected = set()
    for name in settings.names or ["sample"]:
        pattern = "*" if name == "all" else name
        matches = [combination for combination in everything if fnmatch.fnmatch("/".join(combination), pattern)]
        matches += sample(limits) if name == "sample" else []
        if not matches:
            sys.exit(f'scripts/survival: no combination matches "{name}"; see --help')
        selected.update(matches)
    return [combination for combination in everything if combination in selected]


def exit_once(*_):
    """Unwinds the stack, which kills the nodes and removes their control groups. Ignores further signals."""
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    sys.exit(130)


def main():
    parser = argparse.ArgumentParser("scripts/survival", usage="%(prog)s [--node-size MB] [NAME...]")
    for option, kind in ("--bin", pathlib.Path), ("--work-dir", pathlib.Path), ("--first-port", int), ("--jobs", int):
        parser.add_argument(option, type=kind, required=True)
    parser.add_argument("--node-size", type=int, default=400)
    parser.add_argument("names", nargs="*")
    settings = parser.parse_args()
    settings.node_bytes = settings.node_size * 10**6
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, exit_once)

    combinations, groups = select(settings), collections.defaultdict(list)
    for combination in combinations:
        groups[combination.shape, combination.limit, combination.disturbance == "move"].append(combination)
    passed = run_groups(settings, groups.values())
    summary = f"{passed} of {len(combinations)} combinations have passed on nodes of {settings.node_size} MB"
    print(summary)
    if passed < len(combinations):
        (settings.work_dir / "summary.log").write_text(summary + "\n")  # scripts/nodes.sh keeps a directory with a log
        sys.exit(1)


main()
