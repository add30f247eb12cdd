"""A node that comes back with an older copy of its directory helps to elect nobody."""
import shutil
import time

import pytest

from client import Refusal


def put_back(node, copy):
    shutil.rmtree(node.data)
    shutil.copytree(copy, node.data)


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_follower_refuses_a_peer_that_has_less_than_it_had(cluster, end):
    leader, copied, witness = group = cluster.start(cluster.add_group("a"))
    cluster.make_leader(leader)
    copied.stop()
    copy = shutil.copytree(copied.data, cluster.directory / "copy")
    copied.start()
    assert cluster.wait("a write", lambda: copied.call("SET", "first", "1"))
    time.sleep(1)  # the documented age of a write that the witnesses know of
    getattr(witness, end)()
    leader.call("SET", "second", "2")
    leader.kill()
    copied.kill()
    put_back(copied, copy)
    copied.start()
    witness.start()
    cluster.wait("the refusal", lambda: "which is an older copy" in copied.output(), 10)
    assert f"A recovery should use the directory of {witness.name}" in copied.output()
    with pytest.raises(Refusal, match="^CLUSTERDOWN|^TIMEOUT"):
        witness.call("GET", "second")
    leader.start()
    cluster.await_group(group)
    for node in group:
        assert cluster.wait(f"{node} to serve", lambda: node.call("GET", "second")) == b"2"
