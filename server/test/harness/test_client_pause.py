"""A command that must reach every node replies OK only if each has confirmed it."""
import pytest

from client import Refusal


@pytest.mark.parametrize("line", ["CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE", "ACL LOG RESET"])
def test_the_reply_names_a_node_that_has_not_confirmed(cluster, line):
    leader, _, absent = cluster.start(cluster.add_group("a"))
    cluster.make_leader(leader)
    absent.pause()
    for _ in range(2):  # the first waits for the node, and the second knows that it is unresponsive
        with pytest.raises(Refusal, match="^ERR No confirmation from a3\\."):
            leader.call(*line.split())
    assert ("CLIENT PAUSE" in leader.info("raft_problem0") + leader.info("raft_problem1")) == ("60000" in line)
    absent.resume()
    cluster.wait("all nodes", lambda: leader.call(*line.split()))
    if "60000" in line:
        with pytest.raises(TimeoutError):
            absent.call("SET", "key", "value", timeout=0.5)
