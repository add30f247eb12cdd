"""With the default settings, a pop that gets -TIMEOUT takes nothing, even if its node restarts before it commits."""
import pytest

from client import Refusal, command

POPS = ["LPOP list", "LPOP list 2", "RPOP list", "LMPOP 2 none list RIGHT COUNT 2", "lmpop 1 list left", "LPOP none",
        "ZPOPMIN zset", "ZPOPMAX zset 2", "ZMPOP 1 zset MIN COUNT 2", "SPOP set", "SPOP set 2", "LPOP long 2500"]
BLOCKING_POPS = ["BLPOP jobs 0", "BRPOP jobs 0", "BLMPOP 0 1 jobs LEFT COUNT 2",
                 "BZPOPMIN ranks 0", "BZPOPMAX ranks 0", "BZMPOP 0 1 ranks MIN"]


class Queues:
    """Three nodes with some collections."""

    def __init__(self, cluster, group):
        self.cluster = cluster
        self.leader, *self.followers = group
        cluster.make_leader(self.leader)
        for key in ("list", "jobs"):
            self.leader.call("RPUSH", key, *"abcdefg", b"\0\r\n", "")
        for key in ("zset", "ranks"):
            self.leader.call("ZADD", key, "-inf", "a", 0.1, "b", 3, "c", 1e300, "d", "inf", "e")
        self.leader.call("SADD", "set", 1, 2, "c", "d")
        self.leader.call("RPUSH", "long", *range(3000))
        self.before = self.contents()

    def contents(self):
        return ([self.leader.call("LRANGE", key, 0, -1) for key in ("list", "jobs", "long")]
                + [self.leader.call("ZRANGE", key, 0, -1, "WITHSCORES") for key in ("zset", "ranks")]
                + [sorted(self.leader.call("SMEMBERS", "set"))])

    def time_out(self, *pipelines):
        """Pauses the followers, and sends each pipeline on a connection of its own. Waits for a -TIMEOUT on each."""
        workers = [self.leader.connect() for _ in pipelines]
        for follower in self.followers:
            follower.pause()
        for worker, pipeline in zip(workers, pipelines):
            worker.send([command(*line.split()) for line in pipeline.split(";")])
        for worker in workers:
            with worker, pytest.raises(Refusal, match="^TIMEOUT"):
                while True:
                    worker.link.read_response()

    def resume(self):
        for follower in self.followers:
            follower.resume()

    def write(self):
        """Returns when the pops have been applied. Until then, a read sees the elements as if they had returned."""
        self.cluster.wait("a write", lambda: self.leader.call("DEL", "none") == 0)  # accepted above maxmemory

    def await_return(self):
        self.write()
        self.cluster.wait("the elements", lambda: self.contents() == self.before, seconds=10)


def add_group(cluster, *arguments):
    return cluster.add_group("a", "--request-timeout", 1000, *arguments)


@pytest.fixture
def queues(cluster):
    return Queues(cluster, cluster.start(add_group(cluster)))


def test_every_pop_returns(cluster, queues):
    queues.leader.call("ACL", "SETUSER", "admin", "on", "nopass", "+@all", "~*")
    queues.leader.call("ACL", "SETUSER", "default", "-@transaction", "-lpush")
    queues.time_out(*POPS)
    queues.resume()
    queues.await_return()
    cluster.compare_checksums(queues.leader)


def test_a_returned_element_wakes_a_client_on_another_node(cluster, queues):
    queues.leader.call("RPUSH", "single", "job")
    queues.time_out("LPOP single")
    queues.resume()
    queues.write()
    assert queues.followers[0].call("BLPOP", "single", 10) == [b"single", b"job"]
    assert queues.leader.call("LLEN", "single") == 0


@pytest.mark.parametrize("order", ["resume first", "start first", "restart twice"])
def test_every_pop_returns_once_after_a_restart(cluster, queues, order):
    leader = queues.leader
    queues.time_out(*POPS, *BLOCKING_POPS)
    leader.stop()
    if order == "resume first":
        queues.resume()
        cluster.wait("a new leader", lambda: queues.followers[0].call("SET", "key", "value"))
    leader.start()
    if order == "restart twice":
        cluster.wait("the node", lambda: leader.call("PING"))
        leader.stop()
        leader.start()
    queues.resume()
    queues.await_return()
    leader.kill()  # which leaves the saved pops behind
    assert (leader.data / "undelivered-pops").exists()
    leader.start()
    queues.write()
    queues.write()
    assert queues.contents() == queues.before
    leader.stop()
    assert not (leader.data / "undelivered-pops").exists()


def test_a_delivered_element_does_not_return_after_a_restart(cluster, queues):
    assert queues.leader.call("LPOP", "list") == b"a"
    assert queues.leader.call("BLPOP", "jobs", 0) == [b"jobs", b"a"]
    queues.before = [queues.before[0][1:], queues.before[1][1:], *queues.before[2:]]
    queues.time_out("LPOP list", "BLPOP jobs 0")
    queues.leader.stop()
    queues.resume()
    queues.leader.start()
    queues.await_return()


def test_a_return_follows_its_key(cluster, queues):
    leader = queues.leader
    for database, key in [(0, "lasting"), (0, "brief"), (0, "retyped"), (1, "flushed"), (2, "swapped")]:
        with leader.connect() as client:
            client.pipeline([command("SELECT", database), command("RPUSH", key, "job")])
    leader.call("EXPIRE", "lasting", 1000)
    leader.call("PEXPIRE", "brief", 900)
    queues.time_out("LPOP lasting;LPOP brief;LPOP retyped;SET retyped text;CONFIG SET maxmemory 1",
                    "SELECT 1;LPOP flushed;FLUSHDB", "SELECT 2;LPOP swapped;SWAPDB 2 3")
    queues.resume()
    queues.write()
    cluster.wait("the element", lambda: leader.call("LLEN", "lasting") == 1, seconds=10)
    assert 900 < leader.call("TTL", "lasting") <= 1000
    assert (leader.call("EXISTS", "brief"), leader.call("GET", "retyped")) == (0, b"text")
    cluster.wait("the swapped key", lambda: leader.info("db3"), seconds=10)
    assert (leader.info("db1"), leader.info("db2")) == ("", "")


def test_a_list_can_be_trimmed_without_reading_the_replies(cluster, queues):
    leader = queues.leader
    with leader.connect() as trimmer:
        trimmer.send([command("LPOP", "long")] * 1000)
    cluster.wait("the pops", lambda: leader.call("LLEN", "long") == 2000)
    queues.time_out("CLIENT REPLY OFF;LPOP long 500;CLIENT REPLY ON;LPOP list")
    queues.resume()
    queues.before[2] = queues.before[2][1500:]
    queues.await_return()


def test_a_shard_returns_the_elements_of_all_its_slots(cluster):
    group = cluster.start(add_group(cluster, "--topology", "sharded"))
    cluster.join_shards([group])
    queues = Queues(cluster, group)
    queues.time_out("LPOP list", "ZPOPMIN zset", "SPOP set")
    queues.resume()
    queues.await_return()


def test_members_of_the_previous_release_apply_the_return(cluster, old_release):
    group = add_group(cluster)
    for follower in group[1:]:
        follower.programs = old_release
    queues = Queues(cluster, cluster.start(group))
    queues.time_out(*POPS, *BLOCKING_POPS)
    queues.leader.stop()
    queues.resume()
    queues.leader.start()
    queues.await_return()
    cluster.compare_checksums(queues.leader)
