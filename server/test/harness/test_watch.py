"""A transaction does not commit without the check that its WATCH has asked for."""
import pytest

from client import Refusal, command


def sell_seat(client):
    return client.pipeline([command("MULTI"), command("DECR", "seats"), command("EXEC")])


def test_a_watch_that_a_cancelled_move_has_redirected_lets_no_transaction_commit(cluster):
    [source], [target] = groups = [cluster.add_group(name, "--topology", "sharded", numbers=[1]) for name in "ab"]
    cluster.start(*groups)
    cluster.join_shards([[source]], empty=[[target]])
    source.call("SET", "seats", 1)
    slot, target_id = source.call("CLUSTER", "KEYSLOT", "seats"), target.call("CLUSTER", "MYID")
    operator, *clients = [cluster.enter_context(source.connect()) for _ in range(6)]

    target.pause()
    operator.send([command("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)])
    cluster.wait("the frozen slot", lambda: "frozen" in source.info("shard_move_out"))
    for client in clients:
        client.send([command("WATCH", "seats"), command("GET", "seats")])
    for client in clients:
        with pytest.raises(Refusal, match=f"MOVED {slot} {source.address}"):
            client.link.read_response()
        assert client.link.read_response() == b"1"

    careful, *careless = clients
    assert [sell_seat(client) for client in careless] == [None] * 4
    assert careful.pipeline([command("WATCH", "seats"), command("GET", "seats")]) == b"1"
    assert sell_seat(careful) == [0]
