"""With the default settings, a blocking pop whose reply was never written takes nothing. On real sockets."""
import pytest

from client import Refusal, command

LARGE_BYTES = 15_000_000  # more than the kernel buffers


def test_pops_that_time_out_at_the_leader_lose_no_element(cluster):
    leader, *followers = cluster.start(cluster.add_group("a"))
    cluster.make_leader(leader)
    leader.call("RPUSH", "list", "a", "b", "c")
    leader.call("ZADD", "set", 1, "a", 2, "b", 3, "c")
    pops = [command("BLPOP", "list", 0), command("BRPOP", "list", 0), command("BLMPOP", 0, 1, "list", "LEFT"),
            command("BZPOPMIN", "set", 0), command("BZPOPMAX", "set", 0), command("BZMPOP", 0, 1, "set", "MIN")]
    workers = [leader.connect(timeout=60) for _ in pops]
    for follower in followers:
        follower.pause()
    for worker, pop in zip(workers, pops):
        worker.send([pop])
    for worker in workers:
        with worker, pytest.raises(Refusal, match="^(TIMEOUT|CLUSTERDOWN)"):
            worker.link.read_response()
    for follower in followers:
        follower.resume()
    cluster.wait("a write", lambda: leader.call("SET", "key", "value"))  # it follows the pops in the log
    cluster.wait("the elements", lambda: leader.call("LLEN", "list") + leader.call("ZCARD", "set") == 6, seconds=10)
    assert leader.call("LRANGE", "list", 0, -1) == [b"a", b"b", b"c"]


@pytest.mark.parametrize("ending", ["close", "kill"])
def test_an_element_behind_an_unread_reply_returns(cluster, ending):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    node.call("SETRANGE", "large", LARGE_BYTES, "x")
    node.call("RPUSH", "jobs", "job")
    with node.connect() as worker:
        worker_id = worker.call("CLIENT", "ID")
        worker.send([command("GET", "large"), command("BLPOP", "jobs", 0)])
        cluster.wait("the pop", lambda: node.call("LLEN", "jobs") == 0)
        if ending == "kill":
            node.call("CLIENT", "KILL", "ID", worker_id)
    cluster.wait("the element", lambda: node.call("LLEN", "jobs") == 1, seconds=10)


def test_a_written_element_does_not_return_after_a_crash(cluster):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    node.call("RPUSH", "jobs", "job")
    with node.connect() as worker:
        assert worker.call("BLPOP", "jobs", 0) == [b"jobs", b"job"]
        node.kill()
    node.start()
    cluster.wait("a write", lambda: node.call("SET", "key", "value"))
    assert (node.call("LLEN", "jobs"), node.number("held_pops")) == (0, 0)
