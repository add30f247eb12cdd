"""Faults of nodes on `Machines`. Each is a method that injects it, yields, and heals it."""
import collections
import contextlib
import os
import shutil
import time

from client import Refusal
from machines import PEERS


class Nemesis:
    def __init__(self, machines, faults, aims_at_leaders=False):
        """`faults` names the methods to draw from, unless TROUPE_FAULTS does."""
        self.machines, self.cluster, self.aims_at_leaders = machines, machines.cluster, aims_at_leaders
        self.faults = os.environ.get("TROUPE_FAULTS", faults).split()
        self.counts, self.snapshots = collections.Counter(), set()

    def strike(self, seconds, fault=None):
        """Injects a fault for that long. The seed decides which, and where, but not who leads at that time."""
        random = self.cluster.random
        fault, node = fault or random.choice(self.faults), random.choice(self.cluster.nodes)
        if self.aims_at_leaders and random.random() < 0.75:
            with contextlib.suppress(OSError, Refusal):
                node = {member.name: member for member in node.group}.get(node.info("raft_leader", timeout=1), node)
        assert not self.cluster.failure, self.cluster.failure
        self.cluster.note(f"{fault} {node}")
        with contextlib.contextmanager(getattr(self, fault.replace("-", "_")))(node):
            time.sleep(seconds)
        self.counts[fault] += 1
        self.snapshots.update(file.name for member in self.cluster.nodes for file in member.files("snapshot"))

    def __str__(self):
        counts = ", ".join(f"{count} {fault}" for fault, count in sorted(self.counts.items()))
        return f"{self.counts.total()} faults: {counts}. {len(self.snapshots)} different snapshots were seen."

    # ---- Processes

    def crash(self, node):
        node.kill()
        yield
        node.start()

    def crash_shard(self, node):
        for member in node.group:
            member.kill()
        yield
        for member in node.group:
            member.start()

    def pause(self, node):
        node.pause()
        yield
        node.resume()

    def bgsave(self, node):
        with contextlib.suppress(OSError, Refusal):
            node.call("BGSAVE")
        yield

    # ---- Disks

    def disk_full(self, node):
        """Shrinks the volume first, which is faster than filling it. That fails if the data has grown meanwhile."""
        filler = node.data.parent / "filler"
        self.machines.resize(node, shutil.disk_usage(filler.parent).used + (1 << 20), check=False)
        with contextlib.suppress(OSError), open("/dev/zero", "rb") as zeros, filler.open("wb") as file:
            shutil.copyfileobj(zeros, file)
        if self.cluster.random.random() < 0.5:
            node.kill()
            node.start()
        yield
        filler.unlink()
        self.machines.resize(node, self.machines.volume)

    def wipe(self, node):
        """Two lost disks are too many, so this waits until the node has rejoined, which must take a snapshot."""
        node.kill()
        shutil.rmtree(node.data)
        node.start()
        yield
        self.cluster.wait(f"{node} to rejoin", lambda: node.call("DEL", "absent") == 0 and node.has_voters(3))
        self.cluster.wait(f"a snapshot on {node}", lambda: node.files("snapshot"))

    # ---- The network

    def dropping(self, nodes, **matches):
        """Drops the packets that match in the chains `input` and `output`."""
        for node in nodes:
            for chain, match in matches.items():
                self.machines.run_on(node, f"nft add table ip faults; add chain ip faults {chain} "
                                           f"{{ type filter hook {chain} priority 0; }}; add rule ip faults {chain} {match} drop")
        yield
        for node in nodes:
            self.machines.run_on(node, "nft flush ruleset")

    def partition(self, node):
        return self.dropping([node], input=f"ip saddr {PEERS}", output=f"ip daddr {PEERS}")

    def drop_in(self, node):
        return self.dropping([node], input=f"ip saddr {PEERS}")

    def drop_out(self, node):
        return self.dropping([node], output=f"ip daddr {PEERS}")

    def loss(self, node):
        return self.dropping([node], input=f"ip saddr {PEERS} numgen random mod 100 < 20")

    def split(self, node):
        others = ",".join(self.machines.peer_ip(other) for other in self.cluster.nodes if other not in node.group)
        return self.dropping(node.group, input=f"ip saddr {{ {others} }}", output=f"ip daddr {{ {others} }}")

    def delay(self, node):
        """Without netem, a rate limit causes queueing delay."""
        if self.machines.run_on(node, "tc qdisc add dev eth0 root netem delay 100ms 50ms", check=False).returncode != 0:
            self.machines.run_on(node, "tc qdisc add dev eth0 root tbf rate 1mbit burst 4kb latency 300ms")
        yield
        self.machines.run_on(node, "tc qdisc delete dev eth0 root")

    def move(self, node):
        """The address goes before the process, so that the peers receive no FIN or RST."""
        address = self.machines.peer_ip(node)
        self.machines.run_on(node, f"ip address delete {address}/24 dev eth0")
        node.kill()
        number = int(address.split(".")[-1]) + 10
        self.machines.set_address(node, f"{node}.peers", f"10.77.0.{number if number < 100 else number - 80}")
        node.start()
        yield
