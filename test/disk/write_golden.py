"""Writes the samples of test/golden/; scripts/golden runs this. Each function returns the files of its sample."""

import os
import pathlib
import subprocess
import sys
import tempfile

import cluster
import programs

# A directory keeps its address, so test/node/golden_test.cpp has these too.
ADDRESSES = {name: f"127.0.44.1:{7111 + number}" for number, name in enumerate("abcde")}
SNAPSHOT_BYTES = 20_000
started = []


def start_nodes(binaries, names):
    members = ",".join(f"{name}={ADDRESSES[name]}" for name in names)
    nodes = [cluster.Node(name, [f"{binaries}/tally_node", name, name, members, str(SNAPSHOT_BYTES)], f"{name}.log")
             for name in names]
    for node in nodes:
        started.append(node)
        node.start()
    cluster.await_leader(nodes)
    return nodes


def expect(node, line, beginning="ok"):
    if not (reply := node.ask(line)).startswith(beginning):
        raise cluster.Failure(f"{line}: {reply}")
    return reply


def add(node, writer):
    for number in range(1, 6):
        expect(node, f"ADD {writer} {number}")


def report(node):
    return expect(node, "REPORT").removeprefix("ok ").replace(";", "\n")


def write_node(binaries):
    """The snapshot and the log each have a removal, a refused one and a comparison. c lacks the end of the log."""
    a, b, c, d, e = start_nodes(binaries, "abcde")
    add(a, "in-snapshot")
    expect(b, "remove e")  # a member's last operation leaves its reply in the snapshot
    expect(c, "compare", "agree")
    expect(d, "remove nobody", "no")
    expect(a, f"GROW 100 {'x' * SNAPSHOT_BYTES}")
    cluster.wait_for(lambda: all(any(pathlib.Path(name).glob("snapshot-0*")) for name in "abc"), "the snapshots")
    add(b, "in-log")
    expect(a, "compare", "agree")
    c.kill()
    cluster.await_leader([a, b, d])
    expect(a, "remove nobody", "no")
    cluster.wait_for(lambda: a.ask("remove d").startswith("ok"), "the leader to reach the members")
    add(a, "after-removal")
    pathlib.Path("node.txt").write_text(report(b))
    return ["a", "b", "c", "node.txt"]


def write_backup(binaries):
    a, = start_nodes(binaries, "a")
    add(a, "first")
    add(a, "second")
    expect(a, "backup node.backup")
    pathlib.Path("backup.txt").write_text(report(a))
    return ["node.backup", "backup.txt"]


def write_trace(binaries):
    os.environ["TROUPE_TRACE"] = "trace"
    nodes = start_nodes(binaries, "abc")
    del os.environ["TROUPE_TRACE"]
    for node in nodes:
        expect(node, f"ADD {node.name} 1")
    expect(nodes[0], "TOTAL")
    expect(nodes[1], "compare", "agree")
    for node in nodes:
        node.stop()
    return sorted(str(path) for path in pathlib.Path().glob("trace.*"))


def write_replica(binaries):
    """The request M1 is in the snapshot, and a later one has overwritten its key."""
    replica = programs.Replica(binaries, "data", "replica.log", "--snapshot-after", str(SNAPSHOT_BYTES))
    started.append(replica)
    replica.start()
    writes = [("twice", "first"), ("twice", "second"), ("large", "x" * SNAPSHOT_BYTES)]
    writes += [(f"key{number}", f"value{number}") for number in range(10)]
    for key, value in writes:
        if not replica.put(key, value):
            raise cluster.Failure(f"the put of {key} has failed")
        if key == "large":
            cluster.wait_for(lambda: any(pathlib.Path("data").glob("snapshot-0*")), "a snapshot")
    pathlib.Path("replica.txt").write_text("".join(f"{key} {replica.get(key)}\n" for key in dict(writes)))
    return ["data", "replica.txt"]


WRITERS = {"node": write_node, "backup": write_backup, "trace": write_trace, "replica": write_replica}


def main(binaries, folder, *samples):
    for sample in samples or WRITERS:
        archive = pathlib.Path(folder, f"{sample}.tar.gz")
        if sample not in WRITERS:
            sys.exit(f"unknown sample {sample}; expected one of: {', '.join(WRITERS)}")
        if archive.exists():
            sys.exit(f"{archive} exists, and is not replaced")
        with tempfile.TemporaryDirectory() as work:
            os.chdir(work)
            try:
                files = WRITERS[sample](binaries)
            finally:
                while started:
                    started.pop().kill()
            archive.parent.mkdir(parents=True, exist_ok=True)
            subprocess.run(["tar", "czf", archive, "--sparse", "--owner=0", "--group=0", *files], check=True)
        print(f"wrote {archive}")


if __name__ == "__main__":
    main(*sys.argv[1:])
