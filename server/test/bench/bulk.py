"""The measurements of bulk.sh, which describes them."""
import argparse
import itertools
import os
import pathlib
import statistics
import tempfile

from bulk_jobs import Job, SmallClient, reader_and_writer_on, running
from cluster import Cluster
from node import Process


def start_group(cluster, programs):
    """Returns three nodes, of which the first leads."""
    group = cluster.add_group("a")
    for node in group:
        node.programs = programs
    if options.round_trip:
        routes = []
        for node in group:
            node.peer_address = f"127.0.0.1:{(port := cluster.reserve_port())}"
            node.arguments += ["--peer-port", node.port + 10000]
            routes.append(f"{port}:{node.port + 10000}")
        Process(cluster, "proxy", [cluster.programs / "delay_proxy", options.round_trip, *routes]).start()
    cluster.make_leader(cluster.start(group)[0])
    return group


def measure(job, system, through):
    """Returns the median, p99 and longest wait, and the longest of the multiplexing client, in ms; and the job's seconds."""
    with tempfile.TemporaryDirectory(dir=options.directory) as directory, Cluster(pathlib.Path(directory).resolve(), 0) as cluster:
        if system == "valkey":
            servers = [cluster.start_redis("valkey", "--appendonly", "yes", "--appendfsync", "always", program=options.valkey)] * 3
        else:
            servers = start_group(cluster, cluster.programs if system == "troupe" else pathlib.Path(os.environ["TROUPE_OLD_BIN"]))
        origin = servers[through == "follower"]
        clients = [*reader_and_writer_on(servers), SmallClient(origin, "INCR", "multiplexed", depth=20)]
        with running(cluster, clients):
            seconds = job.run(origin)
    *small, multiplexed = (sorted(client.waits) for client in clients)
    waits = [max(each[int(share * (len(each) - 1))] for each in small) for share in (0.5, 0.99, 1)]
    return [1000 * wait for wait in (*waits, multiplexed[-1])] + [seconds]


def print_row(*cells):
    print("| {:12} | {:8} | {:8} | {:>9} | {:>6} | {:>10} | {:>14} | {:>6} |".format(*cells), flush=True)


parser = argparse.ArgumentParser(prog="server/scripts/bench bulk")
parser.add_argument("directory", type=pathlib.Path)
parser.add_argument("valkey")
parser.add_argument("jobs", nargs="*")
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--round-trip", type=int, default=0)
parser.add_argument("--previous", action="store_true")
options = parser.parse_intermixed_args()
if set(options.jobs) - set(Job.NAMES) or options.rounds < 1:
    parser.error(f"expected at least one round, and jobs among {', '.join(Job.NAMES)}")

rows = [*[("valkey", "-")] * (not options.round_trip), *itertools.product(["troupe", "previous"][:1 + options.previous], ["leader", "follower"])]
print()
print_row("job", "system", "through", "median ms", "p99 ms", "longest ms", "multiplexed ms", "job s")
print("|--------------|----------|----------|----------:|-------:|-----------:|---------------:|-------:|")
for name in options.jobs or Job.NAMES:
    with tempfile.TemporaryDirectory(dir=options.directory) as files:
        job = Job(name, pathlib.Path(files))
        os.sync()
        rounds = [[measure(job, *row) for row in rows] for _ in range(options.rounds)]
    for row, results in zip(rows, zip(*rounds)):
        *waits, seconds = map(statistics.median, zip(*results))
        print_row(name, *row, *(f"{wait:.0f}" for wait in waits), f"{seconds:.1f}")
