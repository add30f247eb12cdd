"""What Redis, Valkey and troupe-admin make of an export, and of the payload of DUMP."""
import pytest

from client import Refusal

DIALECTS = ["portable", "redis", "valkey"]
UNPORTABLE_SIZES = [16_378, 2_097_146]


@pytest.fixture
def node(cluster):
    return cluster.start(cluster.add_group("a", numbers=[1]))[0]


def export(cluster, node, name, check=True):
    path = cluster.directory / f"{name}.rdb"
    return cluster.run("redis-cli", "-h", node.host, "-p", node.port, "--rdb", path, check=check)


@pytest.mark.parametrize("size", UNPORTABLE_SIZES)
def test_a_stream_that_would_crash_some_reader_is_refused_by_its_key(cluster, node, size):
    for dialect in DIALECTS:
        node.call("CONFIG", "SET", "rdb-dialect", dialect)
        for pair in ("f", "x" * size), ("x" * size, "v"):
            node.call("DEL", "events")
            for fields in ("f", "v"), ("a", "b", *pair), ("f", "v"):
                node.call("XADD", "events", "*", *fields)
            for read in ["DUMP"], ["EVAL", "return redis.call('DUMP', KEYS[1])", 1]:
                with pytest.raises(Refusal, match=f"key 'events' is a stream with a field or value of {size} bytes"):
                    node.call(*read, "events")
            result = export(cluster, node, "refused", check=False)
            assert result.returncode != 0 and "key 'events' in database 0 is a stream" in result.stdout


def test_redis_reads_the_neighbouring_sizes_and_the_other_types(cluster, node):
    reads = []
    for size in UNPORTABLE_SIZES:
        text = "x" * size
        for write, read in [(["XADD", "1-1", text[1:], text + "x"], ["XREVRANGE", "+", "-"]),
                            (["RPUSH", text, "v"], ["LRANGE", 0, -1]), (["SADD", text], ["SMEMBERS"]),
                            (["HSET", text, text], ["HGETALL"]), (["ZADD", 1, text], ["ZRANGE", 0, -1])]:
            key = f"{write[0]}:{size}"
            node.call(write[0], key, *write[1:])
            reads.append([read[0], key, *read[1:]])
    export(cluster, node, "reader")
    reader = cluster.start_redis("reader")
    for name, key, *arguments in reads:
        reader.call("RESTORE", "copy", 0, node.call("DUMP", key), "REPLACE")
        expected = node.call(name, key, *arguments)
        assert reader.call(name, key, *arguments) == reader.call(name, "copy", *arguments) == expected


@pytest.mark.parametrize("options", [[], ["--scan"]])
def test_import_copies_a_stream_that_dump_refuses(cluster, node, options):
    for number in range(1, 6):
        node.call("XADD", "events", number, "f", "x" * UNPORTABLE_SIZES[0])
    for line in ("XGROUP CREATE events g 0", "XGROUP CREATE events unused $", "XGROUP CREATECONSUMER events g idle",
                 "XREADGROUP GROUP g c COUNT 3 STREAMS events >", "XCLAIM events g d 0 1 RETRYCOUNT 7",
                 "XDEL events 2 5", "EXPIRE events 1000"):
        node.call(*line.split())
    target = cluster.start_redis("target", "--repl-diskless-sync-delay", 0)
    assert "Verified: 1 key" in cluster.admin("import", node.address, "--to", target.address, *options).stdout
    assert target.call("XRANGE", "events", "-", "+") == node.call("XRANGE", "events", "-", "+")
    result = cluster.admin("compare", node.address, target.address).stdout
    assert "Verified: 1 key" in result and "SCAN" not in result


def test_the_export_of_one_shard_is_not_taken_for_all_data(cluster, node):
    shards = [cluster.add_group(name, "--topology", "sharded", numbers=[1]) for name in "bc"]
    cluster.start(*shards)
    cluster.join_shards(shards)
    for number in range(20):
        shards[0][0].call_owner("SET", number, "v")
    for [shard] in shards:
        export(cluster, shard, shard.name)
    first, second = (cluster.directory / f"{shard.name}.rdb" for [shard] in shards)
    refused = cluster.admin("import", first, "--to", node.address, check=False)
    assert refused.returncode == 2 and "only the keys of its slots" in refused.stdout and node.call("DBSIZE") == 0
    cluster.admin("import", first, "--to", node.address, "--one-shard")
    assert "only one shard" in cluster.admin("compare", first, node.address).stdout
    cluster.admin("import", second, "--to", node.address, "--add")
    assert node.call("DBSIZE") == 20
    first.rename(cluster.directory / "reader.rdb")
    assert cluster.start_redis("reader").call("DBSIZE") == shards[0][0].call("DBSIZE")


def test_the_export_of_a_shard_with_all_slots_is_complete(cluster, node):
    [shard] = cluster.start(cluster.add_group("b", "--topology", "sharded", numbers=[1]))
    cluster.join_shards([[shard]])
    shard.call("SET", "k", "v")
    export(cluster, shard, "all")
    assert "Verified: 1 key" in cluster.admin("import", cluster.directory / "all.rdb", "--to", node.address).stdout
