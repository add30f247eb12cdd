"""The chart's scripts that remove members and move slots, against real nodes on the loopback address."""
import hashlib
import os
import shutil

import pytest

from cluster import ROOT, SLOTS
from node import Process

# These stand in for the cluster's DNS. The file $PODS/NAME has the port of a pod.
REDIS_CLI = """#!/bin/bash
echo "$*" >>"$PODS/arguments"
words=()
while [ $# -gt 0 ]; do
  case "$1 ${2:-}" in
    "-h "*.pods) read -r port <"$PODS/$2" && words+=(-p "$port") && shift ;;
    *".pods 6379") read -r port <"$PODS/$1" && words+=(127.0.0.1 "$port") && shift ;;
    *".pods:6379 "*) read -r port <"$PODS/${1%:*}" && words+=("127.0.0.1:$port") ;;
    *) words+=("$1") ;;
  esac || exit 1
  shift
done
exec "$REAL_CLI" "${words[@]}"
"""
GETENT = '#!/bin/sh\n[ "$2" = pods ] || [ -e "$PODS/$2" ]\n'
KEYS = [b"key%d" % number for number in range(100)]


class Release:
    """The pods of a Helm release, and its Jobs."""

    def __init__(self, cluster):
        self.cluster, self.pods = cluster, cluster.directory / "pods"
        self.password_file = cluster.directory / "password/password"
        cluster.password, cluster.wait_seconds = "secret", 300
        for path, text in (self.pods / "redis-cli", REDIS_CLI), (self.pods / "getent", GETENT), (self.password_file, "secret\n"):
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
            path.chmod(0o700)

    def start_group(self, name, replicas, *arguments):
        group = self.cluster.add_group(f"{name}-", "--password-file", self.password_file, *arguments, numbers=range(replicas))
        for node in group:
            (self.pods / f"{node}.pods").write_text(f"{node.port}\n")
        return self.cluster.start(group)

    def start_shards(self, count):
        return [self.start_group(f"db-s{number}", 3, "--topology=sharded") for number in range(count)]

    def start_job(self, script, **variables):
        text = (ROOT / "server/deploy/helm/files" / script).read_text().replace("/run/troupe/", "./")
        environment = {"PATH": f"{self.pods}:{os.environ['PATH']}", "PODS": self.pods, "REAL_CLI": shutil.which("redis-cli"),
                       "POD_DOMAIN": "pods", **variables}
        job = Process(self.cluster, f"job-{len(self.cluster.processes)}", ["sh", "-c", text])
        return job.start(may_exit=True, cwd=self.cluster.directory, env=environment)

    def scale(self, replicas, drain_seconds=0):
        return self.start_job("scale.sh", PHASE="pre", GROUP="db", REPLICAS=str(replicas), DRAIN_SECONDS=str(drain_seconds))

    def reshard(self, phase, before, after, rebalance="true", patience=60):
        previous, staying = (" ".join(f"db-s{number}" for number in range(count)) for count in (before, after))
        return self.start_job("shards.sh", PHASE=phase, PREVIOUS=previous, STAYING=staying, REBALANCE=rebalance,
                              PATIENCE_SECONDS=str(patience))


@pytest.fixture
def release(cluster):
    return Release(cluster)


def succeeds(job):
    assert job.await_exit() == 0, job.output()


def fails(job, reason):
    assert job.await_exit() == 1 and reason in job.output(), job.output()


def store(node, keys):
    for key in keys:
        node.call_owner("SET", key, key)


def start_uneven_shards(release, slots):
    """Two shards with keys, of which the second has the highest slots."""
    first, second = release.start_shards(2)
    for (node, *_), bounds in (first, (0, SLOTS - slots - 1)), (second, (SLOTS - slots, SLOTS - 1)):
        release.cluster.wait("its shard", lambda: node.info("shard_name"))
        node.call("CLUSTER", "ADDSLOTSRANGE", *bounds)
    succeeds(release.reshard("post", 2, 2, rebalance="false"))
    store(first[0], KEYS)
    assert first[0].call("DBSIZE") > 0 and second[0].call("DBSIZE") > 0
    return first, second


def test_scaling_down_removes_the_last_members_even_if_one_leads(cluster, release):
    group = release.start_group("db", 5)
    store(group[0], KEYS)
    cluster.make_leader(group[4])
    for node in group[3:]:
        node.may_exit = True
    succeeds(release.scale(3))
    for node in group[2:]:  # Helm deletes two pods, and the others can still lose one
        node.kill()
    assert cluster.wait("the keys", lambda: group[0].call("MGET", *KEYS)) == KEYS
    assert len(group[0].members()) == 3


def test_no_member_is_removed_while_one_that_stays_is_down(cluster, release):
    group = release.start_group("db", 5)
    group[1].kill()
    cluster.wait("the loss to be noticed", lambda: "unreachable" in group[0].members()[1])
    job = release.scale(3)
    cluster.wait("the Job to wait", lambda: "are not healthy: db-1" in job.output())
    assert len(group[0].members()) == 5


def test_a_job_that_is_stopped_undoes_its_draining(cluster, release):
    group = release.start_group("db", 5)
    job = release.scale(3, drain_seconds=5)
    cluster.wait("draining", lambda: group[3].call("CONFIG", "GET", "draining")[1] == b"yes")
    job.child.terminate()
    assert job.await_exit() == 143
    assert [node.call("CONFIG", "GET", "draining")[1] for node in group] == [b"no"] * 5


def test_an_upgrade_that_deletes_no_pod_needs_no_quorum(cluster, release):
    release.start_group("db", 3)
    cluster.kill_all()
    succeeds(release.scale(3))
    succeeds(release.reshard("pre", 2, 2))


def test_new_shards_share_the_slots_and_a_later_one_gets_the_users_and_functions(release):
    first, second, third = (group[0] for group in release.start_shards(3))
    succeeds(release.reshard("post", 0, 2))
    assert first.number("shard_slots") == second.number("shard_slots") == SLOTS // 2
    for node in first, second:
        node.call("ACL", "SETUSER", "worker", "on", ">word", "~jobs:*", "+@list", """~it's"\\x41""", "(+get ~other:*)")
        node.call("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('one', function() return 1 end)")
    succeeds(release.reshard("post", 2, 3, rebalance="false"))
    assert third.number("shard_count") == 3
    assert third.call("ACL", "LIST") == first.call("ACL", "LIST")
    assert hashlib.sha256(b"word").hexdigest() not in (release.pods / "arguments").read_text()
    assert third.call("FUNCTION", "LIST") == first.call("FUNCTION", "LIST")


def test_uneven_shards_are_rebalanced(release):
    first, second = start_uneven_shards(release, SLOTS // 2 - 200)
    succeeds(release.reshard("post", 2, 2))
    assert second[0].number("shard_slots") >= SLOTS // 2 * 0.98
    assert [first[0].call_owner("GET", key) for key in KEYS] == KEYS


def test_a_shard_gives_away_its_keys_before_it_is_deleted(release):
    first, second = start_uneven_shards(release, 200)
    succeeds(release.reshard("pre", 2, 1))
    for node in second:
        node.kill()
    assert [first[0].call("GET", key) for key in KEYS] == KEYS
    assert first[0].number("shard_count") == 1


def test_a_shard_that_is_down_or_has_lost_its_data_stops_the_upgrade(cluster, release):
    _, second = start_uneven_shards(release, SLOTS // 2)
    for node in second:
        node.kill()
        shutil.rmtree(node.data)
    fails(release.reshard("pre", 2, 1, patience=0), "db-s1, which is still a shard")
    cluster.start(second)
    fails(release.reshard("post", 2, 2), "has been founded anew")
