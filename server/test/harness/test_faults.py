"""One group under faults. See server/scripts/faults."""
import math
import time

from machines import Machines
from nemesis import Nemesis


def await_writes(cluster):
    for node in cluster.nodes:
        cluster.wait(f"{node} to accept writes", lambda: node.call("SET", "probe", 1))


def compact_logs(cluster):
    """Once every node has dropped the start of its log, only a snapshot can bring an empty node up to date."""
    value = cluster.random.randbytes(1 << 18)

    def write_ballast():
        with cluster.nodes[0].connect() as connection:
            return connection.call("SELECT", 1) and connection.call("SET", "ballast", value)
    await_writes(cluster)
    for _ in range(280):  # a snapshot is due after 64 MB
        cluster.wait("a write", write_ballast)
    for node in cluster.nodes:
        cluster.wait("BGSAVE", lambda: node.call("BGSAVE", "SCHEDULE"))
        cluster.wait(f"{node} to compact its log", lambda: node.files("snapshot") and not (node.data / f"log-{1:016x}").exists())


def strike_for(seconds, nemesis, interval):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        nemesis.strike(interval)


def check_replicas(cluster, nemesis):
    """Requires equal data on all nodes, of which at least one has got it from a snapshot."""
    if not nemesis.counts["wipe"]:
        nemesis.strike(0, "wipe")
    await_writes(cluster)
    cluster.compare_checksums(cluster.nodes[0])
    print(nemesis)


def test_no_write_is_lost_under_faults(cluster, options, run):
    group = cluster.add_group("a", "--retention-size=32MB")
    nemesis = Nemesis(Machines(cluster), "crash crash pause partition drop-in drop-out loss delay disk-full move wipe bgsave")
    cluster.start(group)
    compact_logs(cluster)
    if options.faults:
        with cluster.checked_load(group, "--clients=6", "--think-time=20", "--ballast=1"):
            for _ in range(math.ceil(options.faults / options.runs)):
                nemesis.strike(options.interval)
    else:
        with cluster.checked_load(group, "--ballast=4"):
            strike_for(options.seconds, nemesis, options.interval)
    check_replicas(cluster, nemesis)


def test_a_cluster_at_its_limits_recovers_without_a_restart(cluster, options):
    is_set = options.maxmemory != "none"
    megabytes = int(options.maxmemory.removesuffix("mb")) if is_set else 100
    group = cluster.add_group("a", *[f"--maxmemory={megabytes}mb"] * is_set)
    for node in group:
        node.wrapper = ["prlimit", f"--data={(megabytes * 3 // 2 + 300) << 20}"]
    nemesis = Nemesis(Machines(cluster, volume="200m"), "bgsave bgsave bgsave crash crash wipe")
    cluster.start(group)
    compact_logs(cluster)
    with cluster.checked_load(group, "--clients=4", "--think-time=10", "--ballast=8", "--hostile-clients=2",
                              f"--seed={cluster.random.getrandbits(31)}"):
        strike_for(options.seconds, nemesis, 5)

    def has_flushed():
        with group[0].connect() as connection:
            return connection.call("SELECT", 1) and connection.call("FLUSHDB")
    cluster.wait("the hostile keys to be deleted", has_flushed)
    await_writes(cluster)
    for node in group:
        cluster.await_health(node)
    check_replicas(cluster, nemesis)
