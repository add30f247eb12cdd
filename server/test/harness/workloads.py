"""Writes of every type, and what must be true after them. See test_upgrade.py."""
import contextlib
import hashlib
import itertools
import shlex
import threading

from client import Refusal, command
from cluster import LOAD_TAGS

# Rows of WRITE | READ | REPLY. Once the write is acknowledged, the read must give that reply for ever. # stands for the
# number of the round, and {} for its hash tag.
ROWS = """\
SET string#{} value# | GET string#{} | value#
SET expiring#{} value EXAT 4000000000 | EXPIRETIME expiring#{} | 4000000000
INCRBY integer#{} # | GET integer#{} | #
SETRANGE sparse#{} 5000 end# | GETRANGE sparse#{} 5000 -1 | end#
EVAL "redis.call('SETRANGE', KEYS[1], 3e5 + #000, 'x')" 1 long{} | EVAL_RO "return redis.call('GETRANGE', KEYS[1], 3e5 + #000, 3e5 + #000)" 1 long{} | x
SETBIT bitmap{} # 1 | GETBIT bitmap{} # | 1
PFADD hyperloglog#{} a b c | PFCOUNT hyperloglog#{} | 3
RPUSH list#{} a b# | LINDEX list#{} -1 | b#
HSET hash{} field# value# | HGET hash{} field# | value#
SADD integers{} # | SISMEMBER integers{} # | 1
SADD set{} member# | SISMEMBER set{} member# | 1
ZADD sorted{} # member# | ZSCORE sorted{} member# | #
GEOADD places{} 13.361389 38.115556 place# | GEOHASH places{} place# | sqc8b49rny0
XADD stream#{} 1-# field value | XLEN stream#{} | 1
XGROUP CREATE queue#{} group 0 MKSTREAM | TYPE queue#{} | stream
EVAL "for i = 1, 600 do redis.call('ZADD', KEYS[1], i, i) end" 1 large#{} | ZCARD large#{} | 600
EVAL "redis.call('HSET', KEYS[1], 'f', 1) redis.call('HEXPIREAT', KEYS[1], 4e9, 'FIELDS', 1, 'f')" 1 fields#{} | HEXPIRETIME fields#{} FIELDS 1 f | 4000000000
""".splitlines()


def text_of(reply):
    return ",".join(map(text_of, reply)) if isinstance(reply, list) else reply.decode() if isinstance(reply, bytes) else str(reply)


class Writer:
    """Sends each row's write to the next node, in the background. It waits while another thread holds `lock`."""

    def __init__(self, cluster):
        self.cluster, self.nodes, self.acknowledged = cluster, cluster.nodes, []
        self.lock, self.is_stopping = threading.Lock(), threading.Event()
        self.thread = cluster.in_background(self.write_rounds)

    def write_rounds(self):
        for number in itertools.count(1):
            with self.lock:
                for turn, row in enumerate(ROWS, number):
                    row = row.replace("{}", f"{{{number % len(LOAD_TAGS)}}}").replace("#", str(number))
                    self.write(self.nodes[turn % len(self.nodes)], *row.split(" | "))
            if self.is_stopping.wait(0.2) or self.cluster.is_closed:
                return

    def write(self, node, write, read, reply):
        """A write may fail because its node restarts or its slot moves, but ERR means that a version does not accept it."""
        try:
            node.call_owner(*shlex.split(write))
            self.acknowledged.append((write, read, reply))
        except (OSError, Refusal) as error:
            assert not str(error).startswith("ERR"), f"{write}: {error}"

    def await_progress(self, node):
        """Waits for new entries in this node's group, and for two rounds of writes."""
        applied = node.number("raft_applied_index") + len(ROWS)
        self.cluster.wait(f"{node} to apply entries", lambda: node.number("raft_applied_index") >= applied)
        count = len(self.acknowledged) + 2 * len(ROWS)
        self.cluster.wait("acknowledged writes", lambda: len(self.acknowledged) >= count)

    def stop(self):
        self.is_stopping.set()
        self.thread.join()

    def check(self):
        """Every node serves a read from its own data, or redirects it to another shard. So each row needs three answers."""
        with contextlib.ExitStack() as stack:
            connections = {node: stack.enter_context(node.connect()) for node in self.nodes}
            for write, read, reply in self.acknowledged:
                answers = {}
                for node, connection in connections.items():
                    try:
                        answers[node] = text_of(connection.call(*shlex.split(read)))
                    except Refusal as error:
                        assert str(error).startswith("MOVED"), f"{read} on {node}: {error}"
                assert list(answers.values()) == [reply] * 3, f"{write} is lost: {read} gives {answers}, not {reply}"


def owns_tag(node, tag):
    with contextlib.suppress(Refusal):
        return node.call("EXISTS", f"absent{{{tag}}}") == 0


def any_tag_of(node):
    return node.cluster.random.choice([tag for tag in LOAD_TAGS if owns_tag(node, tag)])


class LongStrings:
    """Strings of 300 KB to tens of MB, with one hash tag for each group. A Redis gets the same writes."""

    def __init__(self, cluster, groups):
        self.random, self.redis = cluster.random, cluster.start_redis("redis")
        self.tags = {group[0]: any_tag_of(group[0]) for group in groups}
        for group in groups:
            self.write(group[0])

    def keys_of(self, node):
        return [f"{name}{{{self.tags[node.group[0]]}}}" for name in ("small", "medium", "combined", "huge", "copy")]

    def write(self, node):
        """The sizes and offsets vary, so that they do not always meet the boundaries of pages alike."""
        small, medium, combined, huge, copy = self.keys_of(node)
        data, some = self.random.randbytes, lambda: self.random.randrange(1 << 15)
        for words in [("SET", small, data(300_000 + some())), ("SETBIT", small, 4_000_000 + some(), 1),
                      ("SET", medium, data(2_000_000 + some())), ("BITOP", "XOR", combined, small, medium),
                      ("SETRANGE", huge, 20_000_000 + some(), data(200_000)), ("APPEND", huge, data(500_000 + some())),
                      ("COPY", huge, copy, "REPLACE"),  # neither of the next writes may show in the other string
                      ("SETRANGE", huge, 600 * some(), data(200_000)), ("SETBIT", copy, 4800 * some(), 1)]:
            assert node.call(*words) == self.redis.call(*words), f"{node} and Redis reply differently to {words[:2]}"

    def compare(self, group):
        for key in self.keys_of(group[0]):
            expected = self.redis.call("GET", key)
            for node in group:
                assert node.call("GET", key) == expected, f"{key} of {node} differs from that of Redis"


def scripts_after_eviction(server):
    """Runs 700 scripts, and the first of them again after every hundred. Returns for each whether it is still cached."""
    bodies = [f"return {number}" for number in range(700)]
    names = [hashlib.sha1(body.encode()).hexdigest() for body in bodies]
    with server.connect() as connection:
        connection.call("SCRIPT", "FLUSH")
        for first in range(0, len(bodies), 100):
            connection.pipeline([command("EVAL", body, 0) for body in bodies[first:first + 100]])
            if connection.call("SCRIPT", "EXISTS", names[0]) == [1]:
                connection.call("EVALSHA", names[0], 0)
        return connection.call("SCRIPT", "EXISTS", *names)
