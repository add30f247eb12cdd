"""Measures three processes of troupe::node on this machine.

  cpu        CPU time of all three processes for each write, with 1, 16 and 64 in flight. It takes turns with
             troupe-server's INCR, NuRaft's raft_bench, libraft and the baseline, if their options are given
  rate       writes per second, for several numbers in flight and sizes. It takes turns with libraft, the baseline,
             and for a lone write with lone_floor.c
  interfaces the same through callbacks, futures and an actor, at the leader and at a follower, and with TLS
  programs   writes per second if each member has its own build, against the rate with one build
  read       the median time of a lone read, at the leader and at a follower. It takes turns with the baseline
  failover   the longest wait of a follower's writes when the leader is killed
  restart    how soon a restarted member is ready, beside a writer. It takes turns with the baseline
  memory     the peak memory of a counter after ten million writes
  snapshot   whether a state of 200 MB is saved, sent and loaded without an election
  backup     the longest wait of a write during a backup of 200 MB, and during a snapshot of it
  outage     how soon all others show a member as unreachable, after a kill and after SIGSTOP
  buffer     the CPU time and the memory that a trace buffer of 16 MiB costs, with 64 writes in flight
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import re
import select
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

from cluster import Failure, Node, await_leader, make_certificates, make_nodes, wait_for

PORT = int(os.environ.get("TROUPE_FIRST_PORT", 7301))
SECONDS = 2.5


@contextlib.contextmanager
def started(nodes, **settings):
    try:
        for node in nodes:
            node.start(**settings)
        yield nodes
    finally:
        for node in nodes:
            node.kill()


@contextlib.contextmanager
def tally_cluster(program, parent, has_tls=False, port=PORT, **settings):
    addresses = {name: f"127.0.0.1:{port + n}" for n, name in enumerate("abc")}
    with tempfile.TemporaryDirectory(dir=parent) as work:
        if has_tls:
            make_certificates(addresses, work)
        with started(make_nodes(program, addresses, work, work, certificates=has_tls and work), **settings) as nodes:
            yield nodes


def run_writes(node, count, in_flight, how=""):
    """Returns the seconds that they took, and the longest wait."""
    failures, seconds, longest = node.ask(f"run {count} {in_flight} {how}", 3600).split()
    if failures != "0":
        raise Failure(f"{failures} writes have failed")
    return float(seconds), float(longest)


def leader_and_follower(nodes):
    leader = await_leader(nodes)
    return {"the leader": leader, "a follower": next(node for node in nodes if node is not leader)}


def count_elections(nodes):
    return sum(node.log.read_text().count("became leader") for node in nodes)


def cpu_seconds(nodes):
    return sum(node.cpu_seconds() for node in nodes)


# Each of the next three returns the microseconds of CPU time for a write, and the writes per second.

def node_cpu(program, parent, in_flight, **settings):
    with tally_cluster(program, parent, **settings) as nodes:
        leader = await_leader(nodes)
        count = int(SECONDS * 500 * in_flight / run_writes(leader, 500 * in_flight, in_flight)[0])
        before = cpu_seconds(nodes)
        seconds, _ = run_writes(leader, count, in_flight)
        return (cpu_seconds(nodes) - before) / count * 1e6, count / seconds


def sample(nodes, count_writes):
    wait_for(count_writes, "the first write")
    time.sleep(0.5)
    cpu, writes, began = cpu_seconds(nodes), count_writes(), time.monotonic()
    time.sleep(SECONDS)
    writes = count_writes() - writes
    return (cpu_seconds(nodes) - cpu) / writes * 1e6, writes / (time.monotonic() - began)


def server_cpu(program, parent, in_flight):
    def redis(port, *words):
        return subprocess.run(["redis-cli", "-p", str(port), *words], capture_output=True, text=True, check=False).stdout

    ports = [PORT + 10 + n for n in range(3)]
    members = ",".join(f"n{port}=127.0.0.1:{port + 10}" for port in ports)
    with tempfile.TemporaryDirectory(dir=parent) as work, started([
            Node(str(port), [program, "--name", f"n{port}", "--data", f"{work}/{port}", "--port", str(port), "--peer-port", str(port + 10),
                             "--initial-cluster", members], os.devnull) for port in ports]) as nodes:
        wait_for(lambda: redis(ports[0], "INCR", "k").strip().isdigit(), "the servers")
        leader = wait_for(lambda: next((port for port in ports if redis(port, "ROLE").startswith("master")), None), "a leader")
        with started([Node("client", f"redis-benchmark -p {leader} -c 1 -P {in_flight} -n 2000000000 -q INCR k".split(), os.devnull)]):
            return sample(nodes, lambda: int(redis(leader, "GET", "k")))


def nuraft_cpu(program, parent, in_flight):
    """Its log is in memory, and each write in flight has a thread."""
    ends = [f"127.0.0.1:{PORT + 30 + n}" for n in range(3)]
    with tempfile.TemporaryDirectory(dir=parent) as work:
        def process(name, *arguments):
            return Node(name, ["sh", "-c", f'cd {work} && exec stdbuf -o0 "$@" >{name}.out', "sh", program, *map(str, arguments)], os.devnull)

        def count_writes():
            output = pathlib.Path(work, "1.out")
            return int([0, *re.findall(r"\d+/60\s+(\d+)", output.read_text() if output.exists() else "")][-1])

        with started([process(str(n), n, ends[n - 1], 60) for n in (2, 3)]) as followers:
            time.sleep(2.5)  # they print nothing that says when they can be added
            with started([process("1", 1, ends[0], 60, 1_000_000, in_flight, 16, *ends[1:])]) as leader:
                return sample(leader + followers, count_writes)


def build_c_program(name, beside, *libraries):
    program = pathlib.Path(beside).with_name(name)
    if subprocess.run(["cc", "-O2", pathlib.Path(__file__).with_name(f"{name}.c"), "-o", program, *libraries], check=False).returncode:
        raise Failure(f"cannot build {name}")
    return program


def build_libraft_counter(beside):
    return build_c_program("libraft_counter", beside, "-lraft", "-luv")


def cpu(options):
    subjects = [("node, tmpfs", node_cpu, options.program, "/dev/shm"), ("NuRaft, memory", nuraft_cpu, options.nuraft, "/dev/shm"),
                ("node, disk", node_cpu, options.program, options.disk), ("troupe-server, disk", server_cpu, options.server, options.disk),
                ("baseline, tmpfs", node_cpu, options.baseline, "/dev/shm"),
                ("libraft, disk", node_cpu, options.libraft and build_libraft_counter(options.program), options.disk)]
    results = {}
    for _ in range(options.rounds):
        for in_flight in (1, 16, 64):
            for name, measure, program, parent in subjects:
                if program:
                    results.setdefault((in_flight, name), []).append(measure(os.path.abspath(program), parent, in_flight))
    print("| in flight | subject | us of CPU per write, median | least to most | writes per second |\n|--:|---|--:|--:|--:|")
    for (in_flight, name), rounds in results.items():
        times, rates = zip(*rounds)
        print(f"| {in_flight} | {name} | {statistics.median(times):.1f} | {min(times):.1f} to {max(times):.1f} | {statistics.median(rates):.0f} |")


def write_rate(node, in_flight, how, seconds):
    """Shorter runs warm the cluster up, and tell how many writes fill that time."""
    count = 2 * in_flight
    while (elapsed := run_writes(node, count, in_flight, how)[0]) < seconds / 10:
        count *= 2
    count = int(count * seconds / elapsed)
    return count / run_writes(node, count, in_flight, how)[0]


def rate(options):
    loads = (1, 256), (16, 256), (64, 256), (1024, 256), (64, 16 << 10), (4, 1 << 20)
    subjects = {"node": options.program, "baseline": options.baseline, "libraft": options.libraft and build_libraft_counter(options.program)}
    rates = {name: {load: [] for load in loads} for name, program in subjects.items() if program}
    floor, floors = build_c_program("lone_floor", options.program, "-pthread"), []
    with contextlib.ExitStack() as stack:  # the disk's speed drifts, so the subjects take turns without a restart
        clusters = {name: stack.enter_context(tally_cluster(subjects[name], options.disk, port=PORT + 3 * n)) for n, name in enumerate(rates)}
        for load, _ in itertools.product(loads, range(options.rounds)):
            for name, nodes in clusters.items():
                rates[name][load].append(write_rate(await_leader(nodes), *load, options.seconds))
            if load == loads[0]:
                floors.append(float(subprocess.check_output([floor, options.disk, str(int(options.seconds * rates["node"][load][-1]))])))
    print("| in flight x bytes |", " | ".join(f"{in_flight} x {size}" for in_flight, size in loads), "|\n|---|" + "--:|" * len(loads))
    for name, own in rates.items():
        print(f"| {name}, writes per second |", " | ".join(f"{statistics.median(own[load]):.0f}" for load in loads), "|")
        if name != "node":
            ratios = (statistics.median(ours / theirs for ours, theirs in zip(rates["node"][load], own[load])) for load in loads)
            print(f"| node / {name} |", " | ".join(f"{ratio:.2f}" for ratio in ratios), "|")
    share = statistics.median(ours / least for ours, least in zip(rates["node"][loads[0]], floors))
    print(f"\nThe floor of a lone write is {statistics.median(floors):.0f} per second, and the node has {share:.2f} of that.")


def interfaces(options):
    print("| writes of 256 bytes per second | 1 in flight | 64 in flight |\n|---|--:|--:|")
    for has_tls, hows in (False, ("callbacks", "futures", "actor")), (True, ("callbacks",)):
        with tally_cluster(options.program, options.disk, has_tls) as nodes:
            for (role, node), how in itertools.product(leader_and_follower(nodes).items(), hows):
                rates = (write_rate(node, in_flight, f"256 {how}", options.seconds) for in_flight in (1, 64))
                print(f"| {how}, at {role}{', with TLS' * has_tls} |", " | ".join(f"{each:.0f}" for each in rates), "|")


def read(options):
    """The time of a wake-up varies from second to second, so short batches take turns."""
    batch, times = 50, {}
    programs = {name: program for name, program in (("node", options.program), ("baseline", options.baseline)) if program}
    for _ in range(options.rounds):
        with contextlib.ExitStack() as stack:
            clusters = {name: leader_and_follower(stack.enter_context(tally_cluster(program, options.disk, port=PORT + 3 * n)))
                        for n, (name, program) in enumerate(programs.items())}
            for role, _, name in itertools.product(clusters["node"], range(100), clusters):
                times.setdefault((role, name), []).append(run_writes(clusters[name][role], batch, 1, "read")[0] / batch)
    for (role, name), seconds in sorted(times.items()):
        print(f"{name}: a lone read at {role} takes {statistics.median(seconds) * 1e6:.1f} us")


def failover(options):
    waits = []
    with tally_cluster(options.program, options.disk) as nodes:
        for _ in range(7 * options.rounds):
            leader = await_leader(nodes)
            follower = next(node for node in nodes if node is not leader)
            count = int(1000 / run_writes(follower, 1000, 1)[0])  # for about a second
            follower.send(f"run {count} 1")
            time.sleep(0.2)
            leader.kill()
            failures, seconds, longest = follower.receive().split()
            if failures != "0" or float(seconds) < 0.2:
                raise Failure("writes have failed, or have ended before the kill")
            waits.append(1e3 * float(longest))
            leader.start()
    print(f"failover after {len(waits)} kills: median {statistics.median(waits):.1f} ms, longest {max(waits):.1f} ms")


def restart(options):
    for name, program in ("node", options.program), ("baseline", options.baseline):
        if program:
            with tally_cluster(program, options.disk) as nodes:
                times = []
                for victim, end in itertools.product(nodes * options.rounds, (Node.stop, Node.kill)):
                    await_leader(nodes)
                    writer = next(node for node in nodes if node is not victim)
                    writer.ask(f"load {os.devnull}")
                    run_writes(victim, 1000, 16)
                    end(victim)
                    began = time.monotonic()
                    victim.start()
                    wait_for(lambda: victim.ask("status").startswith("ready"), "the restart")
                    times.append(time.monotonic() - began)
                    writer.ask("rest")
            print(f"{name}: ready after a median of {statistics.median(times):.2f} s, and {max(times):.2f} s at most, in {len(times)} restarts")


def memory(options):
    with tally_cluster(options.program, options.disk) as nodes:
        run_writes(await_leader(nodes), 10_000_000, 64)
        print("peak memory after ten million writes:", ", ".join(f"{node.peak_megabytes():.1f} MB" for node in nodes))


def snapshot(options):
    with tally_cluster(options.program, options.disk) as nodes:
        leader = await_leader(nodes)
        late, other = (node for node in nodes if node is not leader)
        elections = lambda: count_elections(nodes)
        wait_for(elections, "the log of the first election")
        before = elections()
        late.kill()
        time.sleep(3)  # until then, the leader keeps its log for this follower
        leader.ask("GROW 200000000")
        _, longest = run_writes(other, 300_000, 64)
        wait_for(lambda: any(name.startswith("snapshot") for name in os.listdir(leader.command[2])), "the leader's snapshot")
        late.start()
        began = time.monotonic()
        while late.peak_megabytes() < 200 or not late.ask("status").startswith("ready"):
            longest = max(longest, run_writes(other, 100, 1)[1])
        other.kill()  # the next write needs the late node
        run_writes(leader, 1, 1)
        print(f"a state of 200 MB was saved, sent and loaded with {elections() - before} elections; the transfer took "
              f"{time.monotonic() - began:.1f} s, and the longest write {longest:.2f} s")


def backup(options):
    with tally_cluster(options.program, options.disk) as nodes:
        leader = await_leader(nodes)
        follower, client = (node for node in nodes if node is not leader)
        has_snapshot = lambda node: any(name.startswith("snapshot") and not name.endswith(".new") for name in os.listdir(node.command[2]))
        before = wait_for(lambda: count_elections(nodes), "the log of the first election")
        for _ in range(10):
            leader.ask("GROW 20000000")
        for node in nodes:
            node.ask("TOTAL")
        longest = 0
        while not all(map(has_snapshot, nodes)):
            longest = max(longest, run_writes(client, 20_000, 64)[1])
        print(f"during the snapshots of 200 MB, the longest write took {longest:.2f} s")
        for role, node in (("the leader", leader), ("a follower", follower)):
            node.send(f"backup {node.log}.backup")
            began, longest = time.monotonic(), 0
            while not select.select([node.process.stdout], [], [], 0)[0]:
                longest = max(longest, run_writes(client, 640, 64)[1])
            if not (answer := node.receive()).startswith("ok"):
                raise Failure(answer)
            print(f"a backup at {role} took {time.monotonic() - began:.1f} s, and the longest write {longest:.2f} s; "
                  f"{count_elections(nodes) - before} elections so far")


def outage(options):
    for name, number in (("a kill", signal.SIGKILL), ("SIGSTOP", signal.SIGSTOP)):
        delays = []
        with tally_cluster(options.program, options.disk) as nodes:
            for victim in nodes * options.rounds:
                await_leader(nodes)
                wait_for(lambda: not any(node.ask("unreachable") for node in nodes), "all members to be reachable")
                victim.process.send_signal(number)
                began = time.monotonic()
                wait_for(lambda: all(node.ask("unreachable") == victim.name for node in nodes if node is not victim), "the statuses")
                delays.append(time.monotonic() - began)
                victim.kill()
                victim.start()
        print(f"after {name}, all others showed the member as unreachable within {max(delays):.2f} s, in {len(delays)} trials")


def buffer(options):
    rounds = [[node_cpu(options.program, options.disk, 64, buffer=size)[0] for size in (0, 16 << 20)] for _ in range(options.rounds)]
    ratios = [on / off for off, on in rounds]
    print(f"with the trace buffer, a write takes {statistics.median(ratios):.2f} times the CPU time ({min(ratios):.2f} to {max(ratios):.2f})")
    for size in (0, 16 << 20):
        with tally_cluster(options.program, options.disk, buffer=size) as nodes:
            run_writes(await_leader(nodes), 300_000, 64)
            print(f"with a buffer of {size >> 20} MiB, the peak memory is {max(node.peak_megabytes() for node in nodes):.1f} MB")


def programs(options):
    """A copy of the program with another last byte counts as another build."""
    with tempfile.TemporaryDirectory(dir=options.disk) as work:
        builds = {"one": dict.fromkeys("abc", options.program), "own": {name: shutil.copy(options.program, f"{work}/{name}") for name in "abc"}}
        for name, path in builds["own"].items():
            with open(path, "ab") as file:
                file.write(name.encode())

        def rate_of(build, in_flight, place):
            with tempfile.TemporaryDirectory(dir=work) as data:
                nodes = make_nodes(None, {name: f"127.0.0.1:{PORT + n}" for n, name in enumerate("abc")}, data, data)
                for node in nodes:
                    node.command[0] = builds[build][node.name]
                with started(nodes):
                    writer = leader_and_follower(nodes)[place]
                    count = int(options.seconds * 200 * in_flight / run_writes(writer, 200 * in_flight, in_flight)[0])
                    return count / run_writes(writer, count, in_flight)[0]

        for in_flight, place in itertools.product((1, 64), ("the leader", "a follower")):
            ratios = [rate_of("own", in_flight, place) / rate_of("one", in_flight, place) for _ in range(options.rounds)]
            print(f"{in_flight} in flight at {place}: {statistics.median(ratios):.2f} of the rate with one build "
                  f"({min(ratios):.2f} to {max(ratios):.2f})", flush=True)


def main():
    benchmarks = {function.__name__: function for function in (cpu, rate, interfaces, programs, read, failover, restart, memory, snapshot, backup, outage, buffer)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="NAME", help="default: all")
    parser.add_argument("--server", metavar="PROGRAM", help="troupe-server; needs redis-cli and redis-benchmark")
    parser.add_argument("--nuraft", metavar="PROGRAM", help="NuRaft's raft_bench")
    parser.add_argument("--libraft", action="store_true", help="also measure libraft (Debian: libraft-dev)")
    parser.add_argument("--baseline", metavar="PROGRAM", help="another build of tally_node")
    parser.add_argument("--seconds", type=float, default=SECONDS, help="of each measurement of a rate")
    parser.add_argument("--disk", metavar="DIRECTORY", default="/var/tmp", help="where the logs are stored (default: /var/tmp)")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_intermixed_args()
    if unknown := set(options.names) - set(benchmarks):
        parser.error(f"unknown benchmark: {unknown.pop()}")
    try:
        for name in options.names or benchmarks:
            benchmarks[name](options)
    except Failure as failure:
        return f"FAILED: {failure}"


if __name__ == "__main__":
    sys.exit(main())
