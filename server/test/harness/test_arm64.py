"""Compares the ARM64 tarball, under qemu-user, with the native programs. `scripts/package --arm64 --try` runs this."""
import itertools
import os
import shlex
import shutil
import subprocess

import pytest

from client import Refusal, command
from write_commands import TYPES, cases_of

MATH_SCRIPT = """
    local x = tonumber(ARGV[1])
    for i, y in ipairs{math.exp(x), math.sin(x), math.log(x), x ^ 1.7, x * x + x, x % 0.3, math.random(), 0 / 0} do
      redis.call('HSET', KEYS[1], i, tostring(y))
    end
    return 1"""


@pytest.fixture(scope="module")
def emulated(tmp_path_factory):
    """A directory of programs. They use only the tarball's loader and libraries."""
    top, programs = tmp_path_factory.mktemp("tarball"), tmp_path_factory.mktemp("emulated")
    subprocess.run(["tar", "xf", os.environ["TROUPE_ARM64_TARBALL"], "-C", top, "--strip-components=1"], check=True)
    for binary in (top / "libexec").iterdir():
        words = ["qemu-aarch64", top / "lib/loader" / binary.name, "--inhibit-cache", "--library-path", top / "lib", binary]
        (programs / binary.name).write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
        (programs / binary.name).chmod(0o755)
    return programs


@pytest.mark.parametrize("line", ["troupe-sim advanced-4 --trace FILE", "troupe-sim chaos --runs 1 --durable --trace FILE",
                                  "troupe-server-tools chaos --runs 1 --trace FILE",
                                  "troupe-server-tools chaos --runs 1 --shards 2 --verbose"])
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_seed_gives_the_same_run(cluster, emulated, line, seed):
    file = cluster.directory / "run.jsonl"
    program, *arguments = [file if word == "FILE" else word for word in line.split()]

    def events_of(programs):
        file.unlink(missing_ok=True)
        output = cluster.run(programs / program, *arguments, "--seed", seed).stdout
        if file in arguments:
            return file.read_bytes().splitlines()
        return [event for event in output.splitlines() if "real time" not in event]
    native = events_of(cluster.programs)
    assert len(native) > 100
    for expected, actual in itertools.zip_longest(native, events_of(emulated)):
        assert actual == expected


def writes_of_all_types(prefix, payload):
    """Every case has keys of its own, so that its result stays part of the checksum."""
    for kind in TYPES:
        for number, (setup, line) in enumerate(cases_of(kind)):
            if not line.startswith(("FLUSH", "SWAPDB", "BL", "BR", "BZ")) and "BLOCK" not in line:
                special = {"''": "", "PAYLOAD": payload, **{key: f"{prefix}:{kind}:{number}:{key}" for key in "AB"}}
                yield from ([special.get(word, word) for word in words.split()] for words in [*setup, line])


def floating_point_cases(prefix, random):
    """Yields writes, and reads of their results."""
    def number():
        return random.choice([repr(random.uniform(-1, 1) * 10 ** random.randint(-20, 20)), f"{random.uniform(-99, 99):.2f}",
                              random.choice(["0", "-0", "inf", "-inf", "1e308", "5e-324", "1e4000", "0x1p-3", "9007199254740993"])])

    def place():
        return random.uniform(-180, 180), random.uniform(-85, 85)

    for case in range(300):
        string, fields, first, second, union, places, near, counter, numbers, ordered, scripted = (
            f"{prefix}:float:{case}:{key}" for key in range(11))
        writes = [words for member in range(8) for words in [
            ["INCRBYFLOAT", string, number()], ["HINCRBYFLOAT", fields, member % 2, number()],
            ["ZINCRBY", first, number(), member % 4], ["ZADD", second, number(), member],
            ["GEOADD", places, *place(), member], ["RPUSH", numbers, number()]]]
        writes += [[random.choice(["ZUNIONSTORE", "ZINTERSTORE"]), union, 2, first, second, "WEIGHTS", number(), number()],
                   ["GEOSEARCHSTORE", near, places, "FROMLONLAT", *place(),
                    *random.choice([["BYRADIUS", 12_000], ["BYBOX", 20_000, 15_000]]), "km", "STOREDIST"],
                   ["PFADD", counter, *(random.random() for _ in range(random.choice([3, 90, 3000])))],
                   ["SORT", numbers, "STORE", ordered], ["EVAL", MATH_SCRIPT, 1, scripted, random.uniform(0, 50)]]
        yield writes, [["GET", string], ["HGETALL", fields], ["ZRANGE", union, 0, -1, "WITHSCORES"],
                       ["ZRANGE", near, 0, -1, "WITHSCORES"], ["GEOPOS", places, 0, 1], ["GEODIST", places, 0, 1],
                       ["PFCOUNT", counter], ["DUMP", first], ["HGETALL", scripted]]


def replies_of(node, commands):
    """An error reply is represented by its text. Every command must have an effect or a result in some of its cases."""
    replies, useful = [], set()
    with node.connect() as connection:
        for first in range(0, len(commands), 500):
            batch = commands[first:first + 500]
            connection.send([command(*words) for words in batch])
            for name, *_ in batch:
                try:
                    replies.append(connection.link.read_response())
                    useful.update([name] if replies[-1] else [])
                except Refusal as error:
                    assert str(error).startswith(("ERR", "WRONGTYPE", "NOGROUP", "BUSY")), f"{node}: {error}"
                    replies.append(str(error))
    assert useful == {name for name, *_ in commands}
    return replies


def compare_nodes(cluster, group, reads):
    cluster.compare_checksums(group[0])
    assert len({node.info("used_memory") for node in group}) == 1
    for read, *replies in zip(reads, *(replies_of(node, reads) for node in group)):
        assert replies.count(replies[0]) == len(group), read


def copy_from(cluster, leader, node):
    """Makes the node load a snapshot of the leader."""
    cluster.make_leader(leader)
    node.stop()
    shutil.rmtree(node.data)
    node.start()
    cluster.wait(f"{node} to get a snapshot", node.snapshots_received)
    cluster.await_group(node.group)


def test_an_emulated_node_agrees_with_native_ones(cluster, emulated):
    cluster.wait_seconds = cluster.reply_seconds = 300
    native, other, arm = group = cluster.add_group("a", "--election-timeout=5000", "--request-timeout=60000")
    arm.programs = emulated
    cluster.start(group)
    arm.call("CONFIG", "SET", "max-request-time-ms", 60_000)
    assert [node.info("os").split()[-1] for node in group] == ["x86_64", "x86_64", "aarch64"]
    native.call("ZADD", "dumped", 0.1, "a", "inf", "b")
    payload, reads = arm.call("DUMP", "dumped"), []
    for leader in native, arm:
        cluster.make_leader(leader)
        writes = list(writes_of_all_types(leader, payload))
        for case_writes, case_reads in floating_point_cases(leader, cluster.random):
            writes += case_writes
            reads += case_reads
        replies_of(leader, writes)
        compare_nodes(cluster, group, reads)
        cluster.say(f"{leader} has led {len(writes)} writes; the nodes agree on {leader.call('DBSIZE')} keys and {len(reads)} reads")
    for leader, node in (arm, other), (native, arm):
        copy_from(cluster, leader, node)
        compare_nodes(cluster, group, reads)
        cluster.say(f"{node} has loaded a snapshot of {leader}, and agrees")
