"""Compares a node with Valkey 9."""
import contextlib
import socket
import ssl
import struct

import pytest

from client import Refusal, command
from workloads import scripts_after_eviction
from write_commands import TYPES, cases_of, commands_of

CALL = "return redis.call(unpack(ARGV))"


@pytest.fixture
def node(cluster):
    return cluster.start(cluster.add_group("a", numbers=[1]))[0]


def command_flags(server):
    """The arity and the flags of each command and subcommand, by a name such as `XGROUP CREATE`."""
    return {row[0].decode().upper().replace("|", " "): row[1:3] for top in server.call("COMMAND") for row in top[9] or [top]}


# ---- Keyspace events

def events_of(server, cases, classes="An", prefix=()):
    """For each case, the events of its command in their order, such as `0__:lpush A`."""
    mark, events = command("PUBLISH", "mark", ""), []
    with server.connect() as writer, server.connect() as subscriber:
        writer.call("CONFIG", "SET", "notify-keyspace-events", "E" + classes)
        special = {"''": "", "PAYLOAD": writer.pipeline([command("SET", "A", 1), command("DUMP", "A")])}
        subscriber.call("PSUBSCRIBE", "*")

        def encode(line, *first):
            return command(*first, *(special.get(word, word) for word in line.split()))

        def read_to_mark():
            messages = iter(lambda: b" ".join(subscriber.link.read_response()[2:]).decode(), "mark ")
            return [message.removeprefix("__keyevent@") for message in messages]

        for setup, line in cases:
            writer.pipeline([*map(encode, ["FLUSHALL", *setup]), mark])
            with contextlib.suppress(Refusal):
                writer.pipeline([encode(line, *prefix), mark])
            read_to_mark()
            events.append(read_to_mark())
    return events


def expected_events(line, events):
    """Applies the difference that server/docs/redis.md lists: a time that has passed deletes a key, as in Redis."""
    if line.startswith("MSETEX") and line.endswith("PXAT 1"):  # Valkey stores the keys, and lets them expire
        first = (next((event for event in events if event.endswith(key)), "") for key in "AB")
        return [event.replace(":set", ":del") for event in first if ":set" in event]
    return [event.replace(":expired", ":del") for event in events]


def test_the_cases_have_every_write_command(node):
    lines = [line + " " for kind in TYPES for line in commands_of(kind)]
    names = [name for name, (_, flags) in command_flags(node).items() if b"write" in flags and not name.startswith("FUNCTION")]
    assert names and not [name for name in names if not any(line.startswith(name + " ") for line in lines)]


@pytest.mark.parametrize("kind", TYPES)
def test_keyspace_events_are_those_of_valkey(node, valkey, kind):
    def compare(cases, **options):
        theirs = events_of(valkey, cases, **options)
        results = zip(cases, events_of(node, cases, **options), theirs)
        assert not [(case, ours, events) for case, ours, events in results if ours != expected_events(case[1], events)], options
        return theirs

    cases = list(cases_of(kind))
    distinct = {(line.split()[0], *events): (setup, line) for (setup, line), events in zip(cases, compare(cases))
                if events and events == expected_events(line, events)}
    assert distinct
    compare([case for case in distinct.values() if "BLOCK" not in case[1]], prefix=["EVAL", CALL, 0])
    for classes in "glhtn", "$lzt", "shzt", "nx":  # any two classes differ in one of these
        compare(list(distinct.values()), classes=classes)


# ---- Scripts

def test_a_script_can_call_what_valkey_allows(node, valkey):
    ours, refused = command_flags(node), set()
    for name, (_, flags) in command_flags(valkey).items():
        if name in ours and b"noscript" not in flags:
            try:
                node.call("EVAL", CALL, 0, *(name.split() + [0] * 9)[:abs(ours[name][0])])
            except Refusal as error:
                if "from script" in str(error):
                    refused.add(name)
    assert refused == {f"CLUSTER {name}" for name in "ADDSLOTS ADDSLOTSRANGE FORGET MEET SETSLOT".split()}


@pytest.mark.parametrize("topology", ["standalone", "cluster"])
def test_a_script_sees_the_subscribers_of_all_nodes_as_in_valkey(cluster, valkey, topology):
    def replies(servers):
        with servers[0].connect() as one, servers[1].connect() as other:
            for line in "SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE s":
                one.call(*line.split())
                other.call(*line.split())
            return [server.call(run, CALL, 0, "pubsub", *line.split()) for server in servers for run in ("EVAL", "EVAL_RO")
                    for line in ("numsub", "numsub c s", "numpat", "channels", "channels d*", "shardchannels", "shardnumsub c s")]
    assert replies(cluster.start(cluster.add_group("a", "--topology", topology))) == replies([valkey] * 3)


def test_the_same_scripts_stay_cached_as_in_valkey(node, valkey):
    assert scripts_after_eviction(node) == scripts_after_eviction(valkey)


# ---- Blocking commands

WAITS_AFTER = {
    "RPUSH k signal": ["BLPOP k 0", "BRPOP k 0", "BLMPOP 0 1 k LEFT", "BLMOVE k d LEFT LEFT 0", "BRPOPLPUSH k d 0"],
    "ZADD k 1 signal": ["BZPOPMIN k 0", "BZPOPMAX k 0", "BZMPOP 0 1 k MIN"],
    "XADD k * f signal": ["XREAD BLOCK 0 STREAMS k $", "XREADGROUP GROUP g c BLOCK 0 STREAMS k >"],
}


def test_a_signal_with_a_long_ttl_wakes_every_blocking_command(cluster):
    """server/docs/redis.md advises this, because a signal that is deleted at once may wake nobody."""
    sender, *_ = group = cluster.start(cluster.add_group("a"))
    for node, push, wait in [(node, push, wait) for node in group for push in WAITS_AFTER for wait in WAITS_AFTER[push]]:
        sender.call("FLUSHALL")
        if "GROUP" in wait:
            sender.call("XGROUP", "CREATE", "k", "g", "$", "MKSTREAM")
        with node.connect() as waiter, sender.connect() as pusher:
            waiter_id = waiter.call("CLIENT", "ID")
            waiter.send([command(*wait.split())])
            cluster.wait("the client to block", lambda: b" flags=b " in node.call("CLIENT", "LIST", "ID", waiter_id))
            pusher.pipeline([command(*push.split()), command("EXPIRE", "k", 60)])
            assert "signal" in str(waiter.link.read_response()), wait


# ---- Clients that do not read their replies

@pytest.mark.parametrize("uses_tls", [False, True])
@pytest.mark.parametrize("ending", ["close", "half-close", "reset"])
def test_all_commands_that_have_arrived_run(cluster, ending, uses_tls):
    files = cluster.directory / "tls"
    cluster.admin("certificates", files, "localhost")
    [node] = cluster.add_group("a", *["--tls-cert", files / "localhost.pem", "--tls-key", files / "localhost.key"] * uses_tls, numbers=[1])
    context = ssl.create_default_context(cafile=files / "ca.pem")

    def connect():
        link = socket.create_connection((node.host, node.port), cluster.reply_seconds)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return context.wrap_socket(link, server_hostname="localhost") if uses_tls else link

    def ask(link, line):
        link.sendall(line + b"\r\n")
        return link.recv(10_000)

    node.start()
    incr = b"INCR n\r\n"
    with cluster.wait("the node", connect) as observer:
        for pipeline in incr * 5000, b"MULTI\r\n%bEXEC\r\n" % (incr * 1000), b"MULTI\r\n%bEXEC\r\nGET n\r\nPING\r\n" % incr * 300:
            cluster.wait("a write", lambda: ask(observer, b"SET n 0") == b"+OK\r\n")
            if not uses_tls:
                node.pause()  # the client is gone even before its connection is accepted
            with connect() as client:
                assert not uses_tls or ask(client, b"PING") == b"+PONG\r\n"
                client.sendall(pipeline + b"MULTI\r\n" + incr)
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", ending == "reset", 0))
                client.shutdown(socket.SHUT_WR) if ending == "half-close" else client.close()
                node.resume()
                cluster.wait("the first command", lambda: ask(observer, b"INCRBY n 0") != b":0\r\n", seconds=20)
                cluster.wait("the connection to end", lambda: ask(observer, b"CLIENT LIST").count(b" addr=") == 1)
            assert ask(observer, b"INCRBY n 0") == b":%d\r\n" % pipeline.count(incr)
