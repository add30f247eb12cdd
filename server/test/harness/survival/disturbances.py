"""Each disturbance proves that it has happened. A backup or a move that fails returns the reason."""
import re
import shutil

from client import Refusal
from survival.shapes import LEDGER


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
        save(cluster, load.data.owners)


def checksum(cluster, load):
    """Each node computes it while it writes a snapshot. Under load, the result may stay unknown."""
    with load.overlap():
        take_snapshots(cluster, load.data.owners, [load.node_for(1)], "TROUPE", "CHECKSUM")


def backup(cluster, load):
    directory = cluster.directory / "backup"
    with load.overlap():
        result = cluster.admin("backup", load.node_for(0).address, directory, check=False)
    is_complete, output = result.returncode == 0, result.stdout.strip()
    if is_complete:
        cluster.admin("verify", directory)
        shape, keys = load.data.shape, int(re.search(r"(\d+) key", output)[1])
        assert keys >= (1 if shape.is_one_key else len(shape.numbers)), f"the backup lacks keys: {output}"
    shutil.rmtree(directory, ignore_errors=True)
    return None if is_complete else output.splitlines()[-1]


def transfer(cluster, load):
    """A follower is paused, and so keeps its data in memory, while the others drop the entries that it needs."""
    leader = cluster.leader(load.data.owners)
    other, follower = (node for node in leader.group if node is not leader)

    def write_ballast(mebibytes):
        with leader.connect() as connection:
            for _ in range(mebibytes):
                connection.call("SET", "{t}ballast", bytes(1 << 20))
            connection.call("DEL", "{t}ballast")

    def has_dropped(segments):
        """A node keeps about 16 MB of log, and more for a follower that it can reach."""
        write_ballast(36)
        save(cluster, [leader, other])
        return not any(segment.exists() for segment in segments)

    before = follower.snapshots_received()
    follower.pause()
    cluster.wait("the follower to time out", lambda: b"unreachable" in b"".join(leader.call("TROUPE", "MEMBERS")))
    write_ballast(18)  # more than the leader has in flight, which the follower will still receive
    segments = [node.files("log")[-1] for node in (leader, other)]
    cluster.wait("the log to be compacted", lambda: has_dropped(segments))
    index = leader.snapshot_index()
    follower.resume()
    with load.overlap():
        cluster.wait("the follower to catch up", lambda: follower.number("raft_applied_index") >= index)
    assert follower.snapshots_received() > before, f"{follower.name} has caught up without a snapshot"


def move(cluster, load):
    source, target = load.data.owners, load.data.other_shard
    slot, shard = source[0].call("CLUSTER", "KEYSLOT", LEDGER), target[0].call("CLUSTER", "MYID")
    for node in target:  # the last move, or the last attempt, has ended there
        cluster.wait("an idle target", lambda: node.info("shard_move_in") == node.info("shard_move_out") == "none")
        cluster.wait("an empty target", lambda: node.number("used_memory") < load.data.maxmemory // 100)
    with load.overlap():
        try:
            load.node_for(1).call("CLUSTER", "SETSLOT", slot, "MIGRATING", shard)
        except Refusal as reason:
            cluster.wait("the move to end", lambda: all(node.info("shard_move_out") == "none" for node in source))
            return str(reason)
    load.data.owners, load.data.other_shard = target, source
    cluster.wait("the source to drop the slot", lambda: source[0].call("CLUSTER", "COUNTKEYSINSLOT", slot) == 0)
    load.data.await_service()
    return None


def restart(cluster, load):
    """All nodes are killed at once, with the load in their logs, and start under it."""
    load.start_burst()
    load.await_work()
    cluster.wait("an acknowledged write", lambda: load.data.acknowledged)
    for node in load.data.owners:
        node.kill()
    for node in load.data.owners:
        node.start()
    with load.overlap():
        load.data.await_service()
