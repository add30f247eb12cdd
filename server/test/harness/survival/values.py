"""The values of generated workloads: the commands of each data type, and what each change does to a value."""
import collections
import dataclasses
import functools
import math

from client import command
from survival.shapes import flatten

KEY = b"<<<<>>>>"  # stands for a key in a template, and is as long as one
TTL_MS = 20
WIDTHS = [32, 56, 60, 64, 64, 64, 200, 1000]  # an element of more than 64 bytes unpacks a hash, a set or a sorted set

# `add`, `overwrite` and each of `removals` and `expiries` return the commands for some elements, a dict by their names.
# The last two remove the oldest elements, and also get those that stay. `expect` returns the reply to `read`.
# A name is a number, padded to `name_width`, and serves as a field, a score or a stream ID.
Type = collections.namedtuple("Type", "name add removals read expect overwrite expiries widths name_width", defaults=[None, [], WIDTHS, 0])


def set_string(elements):
    return [["SET", KEY, b"".join(elements.values())]]


def hash_type(name, add):
    return Type(name, add, [lambda old, _: [["HDEL", KEY, *old]]], ["HGETALL", KEY], lambda all: flatten(all.items()), overwrite=add,
                expiries=[lambda old, _: [["HPEXPIRE", KEY, TTL_MS, "FIELDS", len(old), *old]]], name_width=60)


SET = Type("set", lambda new: [["SADD", KEY, *new.values()]], [lambda old, _: [["SREM", KEY, *old.values()]]],
           ["SMEMBERS", KEY], lambda all: list(all.values()))
TYPES = [
    Type("string", lambda new: [["APPEND", KEY, b"".join(new.values())]], [lambda _, kept: set_string(kept)],
                   ["GET", KEY], lambda all: b"".join(all.values()), overwrite=set_string),
    hash_type("hash", lambda new: [["HSET", KEY, *flatten(new.items())]]),
    hash_type("hash with TTLs", lambda new: [["HSETEX", KEY, "EX", 86400, "FIELDS", len(new), *flatten(new.items())]]),
    Type("list", lambda new: [["RPUSH", KEY, *new.values()]],
                 [lambda old, _: [["LTRIM", KEY, len(old), -1]], lambda old, _: [["LPOP", KEY, len(old)]]],
                 ["LRANGE", KEY, 0, -1], lambda all: list(all.values()), widths=[64, 200, 500, 1000]),
    SET,
    SET._replace(name="integer set", widths=[18]),
    Type("sorted set", lambda new: [["ZADD", KEY, *flatten(new.items())]],
                       [lambda old, _: [["ZREM", KEY, *old.values()]], lambda old, _: [["ZREMRANGEBYRANK", KEY, 0, len(old) - 1]]],
                       ["ZRANGE", KEY, 0, -1, "WITHSCORES"], lambda all: flatten(map(reversed, all.items()))),
    Type("stream", lambda new: [["XADD", KEY, number, "f", element] for number, element in new.items()],
                   [lambda old, _: [["XDEL", KEY, *old]], lambda _, kept: [["XTRIM", KEY, "MAXLEN", len(kept)]]],
                   ["XRANGE", KEY, "-", "+"], lambda all: [[number + b"-0", [b"f", element]] for number, element in all.items()],
                   widths=[200, 500, 1000]),
]


@dataclasses.dataclass(frozen=True, eq=False)
class Value:
    """What a key holds. All keys with the same history share one Value, so each request is encoded only once."""
    type: Type
    numbers: range  # of its elements
    width: int      # of an element, in bytes
    stamp: int      # tells its elements from those that they have replaced

    @functools.cached_property
    def size(self):
        return len(self.numbers) * (self.width + self.type.name_width)

    def elements(self, numbers=None):
        return {(b"%d" % number).zfill(self.type.name_width): (b"1%02d%06d" % (self.stamp, number)).ljust(self.width, b"0")
                for number in numbers or self.numbers}

    @functools.cached_property
    def expected(self):
        return self.type.expect(self.elements())

    @functools.cached_property
    def read(self):
        return Request([self.type.read], self.size)


def matches(value, reply):
    """Whether `reply` is what reading a key with this value must return. None is an absent key."""
    if not value or not reply:
        return not value and not reply
    if value.type.read[0] == "HGETALL":
        return flatten(sorted(zip(reply[::2], reply[1::2]))) == value.expected
    return (sorted(reply) if value.type.read[0] == "SMEMBERS" else reply) == value.expected


class Request:
    """A command or a transaction, encoded as the `parts` around its key. `size` is that of the value."""

    def __init__(self, commands, size):
        commands = commands if len(commands) == 1 else [["MULTI"], *commands, ["EXEC"]]
        self.template = b"".join(command(*words) for words in commands)
        self.parts, self.replies, self.size = self.template.split(KEY), len(commands), size


class Change(Request):
    """Turns the value `old` into `new`."""

    def __init__(self, old, new, commands, only_deletes=False):
        larger = max(filter(None, (old, new)), key=lambda value: value.size)
        super().__init__(commands, larger.size)
        self.old, self.new = old, new
        self.needs_no_memory = only_deletes and len(self.template) < 64_000  # see "Memory budget" in limits.md
        # Roughly the CPU seconds of a node and its client.
        per_argument = 0.4 if len(larger.numbers) <= 100 else 1.2
        self.work = (10 + 7 * self.replies + per_argument * sum(map(len, commands)) + 0.008 * len(self.template)) / 10**6


def create(value):
    return Change(None, value, value.type.add(value.elements()))


# Each action returns the Change for a value. `ratio` is that of the smaller size to the larger, and `choose` picks a command.

def grow(old, ratio, choose):
    new = dataclasses.replace(old, numbers=range(old.numbers.start, old.numbers.start + math.ceil(len(old.numbers) / ratio)))
    if new.size > 1 << 20:  # a node that is short of memory may refuse to read much more
        return shrink(old, ratio, choose)
    return Change(old, new, old.type.add(new.elements(new.numbers[len(old.numbers):])))


def shrink(old, ratio, choose, ways=None):
    if not (kept := int(len(old.numbers) * ratio)):
        return delete(old, ratio, choose)
    new = dataclasses.replace(old, numbers=old.numbers[-kept:])
    commands = choose(ways or old.type.removals)(old.elements(old.numbers[:-kept]), new.elements())
    return Change(old, new, commands, only_deletes=not ways and old.type.name != "string")


def replace(old, ratio, choose):
    """Gives all elements another width, so a value can also change its encoding."""
    width = max(10, round(old.width * choose([ratio, 1 / ratio if old.size < 1 << 18 else 1])))
    new = dataclasses.replace(old, width=width, stamp=old.stamp + 1)
    return Change(old, new, old.type.overwrite(new.elements()) if old.type.overwrite else [["DEL", KEY], *old.type.add(new.elements())])


def expire(old, ratio, choose):
    if ways := choose([old.type.expiries, None]):
        return shrink(old, ratio, choose, ways)
    return Change(old, None, [["PEXPIRE", KEY, TTL_MS]])


def delete(old, _ratio, choose):
    return Change(old, None, [[choose(["DEL", "UNLINK"]), KEY]], only_deletes=True)
