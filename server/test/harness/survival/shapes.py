"""The shapes of the data, each with a model of what it must contain.

A shape is a sequence of numbered parts. A part has a stamp of eight digits, which is all that a touch changes, and
incompressible bytes. A part of a single key has about 4 KB, so that touching all parts copies every page or leaf.
"""
import functools
import random

from client import command

# All keys are in one slot, so that one transaction can touch them in a shard too.
KEY, LEDGER, SCRATCH = "{t}value", "{t}ledger", "{t}scratch"

PERIOD = 16_777_259  # a prime, so that no two elements of a shape are equal
LONGEST = 8 << 20
RANDOM_BYTES = random.Random(0).randbytes(PERIOD + LONGEST)


def data(number, size):
    start = number * size % PERIOD
    return RANDOM_BYTES[start:start + size]


def digits(stamp):
    return b"%08d" % stamp


def elements(number):
    return [data(8 * number + index, 500) for index in range(8)]


def size_class(size):
    """`used_memory` rounds a string up to one of four sizes per power of two. Returns the largest within `size`."""
    step = 1 << max(size.bit_length() - 3, 0)
    return size // step * step


def flatten(lists):
    return [item for items in lists for item in items]


class Shape:
    """A subclass has:

    add(numbers)                    the commands that append these parts
    touch                           the commands that stamp a part. # is its `address`, and @ the stamp
    read(call, position, numbers)   the parts from this position on, as they are stored
    expect(number, stamp)           what `read` must return for one part
    length, length_of_part          the command that counts the elements, and how many a part has
    """
    is_one_key = True
    batch = 200  # the parts per request
    stride = 1

    def __init__(self, target_bytes, key=KEY):
        self.target_bytes, self.key = target_bytes, key
        self.numbers, self.stamps = [], []
        self.is_worn = False  # whether it must be filled again before the next combination
        self.pieces = 1  # how many requests it takes to touch all parts within the limits

    def missing(self, used_bytes):
        """How many parts to add next. Eight times the parts so far is a safe extrapolation."""
        count = len(self.numbers)
        return min(round((self.target_bytes - used_bytes) * count / used_bytes), 7 * count) if count else self.batch

    def address(self, first, last, _stamp):
        return range(first * self.stride, last * self.stride, self.stride)

    def on_added(self, numbers):
        self.numbers += numbers
        self.stamps += [0] * len(numbers)

    def on_touched(self, first, last, stamp):
        self.stamps[first:last] = [stamp] * (last - first)

    def expected_length(self):
        return len(self.numbers) * self.length_of_part

    def check(self, call):
        length = call(self.length, *[self.key] * self.is_one_key)
        assert length == self.expected_length(), f"{self.length} is {length}, not {self.expected_length()}"
        for position in range(0, len(self.numbers), self.batch):
            numbers, stamps = (items[position:position + self.batch] for items in (self.numbers, self.stamps))
            assert self.read(call, position, numbers) == flatten(map(self.expect, numbers, stamps)), \
                f"one of the parts {position} to {position + len(numbers) - 1} is wrong"


class String(Shape):
    touch = [f"SETRANGE {KEY} # @"]
    length = "STRLEN"
    length_of_part = stride = 4096

    def missing(self, _used_bytes):
        """The string can grow within its size class. The next one could exceed maxmemory."""
        return size_class(min(self.target_bytes * 94 // 90, 512 << 20)) * 92 // 100 // self.stride - len(self.numbers)

    def add(self, numbers):
        return [command("APPEND", self.key, b"".join(self.expect(number, 0)[0] for number in numbers))]

    def read(self, call, position, numbers):
        text = call("GETRANGE", self.key, position * self.stride, (position + len(numbers)) * self.stride - 1)
        return [text[start:start + self.stride] for start in range(0, len(text), self.stride)]

    def expect(self, number, stamp):
        return [digits(stamp) + data(number, self.stride - 8)]


class List(Shape):
    touch = [f"LSET {KEY} # @"]
    length = "LLEN"
    length_of_part = stride = 9

    def add(self, numbers):
        return [command("RPUSH", KEY, *flatten(self.expect(number, 0) for number in numbers))]

    def read(self, call, position, numbers):
        return call("LRANGE", KEY, position * self.stride, (position + len(numbers)) * self.stride - 1)

    def expect(self, number, stamp):
        return [digits(stamp), *elements(number)]


class Hash(Shape):
    touch = [f"HSET {KEY} #.0 @"]
    length, length_of_part = "HLEN", 9

    def fields(self, numbers):
        return [b"%d.%d" % (number, index) for number in numbers for index in range(9)]

    def add(self, numbers):
        values = flatten(self.expect(number, 0) for number in numbers)
        return [command("HSET", KEY, *flatten(zip(self.fields(numbers), values)))]

    def read(self, call, _position, numbers):
        return call("HMGET", KEY, *self.fields(numbers))

    expect = List.expect


class Set(Shape):
    touch = [f"SREM {KEY} part#", f"SADD {KEY} part#"]  # a member cannot change, so a set has no stamps
    length, length_of_part = "SCARD", 9

    def members(self, numbers):
        return flatten([b"part%d" % number, *elements(number)] for number in numbers)

    def add(self, numbers):
        return [command("SADD", KEY, *self.members(numbers))]

    def read(self, call, _position, numbers):
        return call("SMISMEMBER", KEY, *self.members(numbers))

    def expect(self, _number, _stamp):
        return [1] * 9


class SortedSet(Set):
    touch = [f"ZADD {KEY} #@ part#"]
    length = "ZCARD"

    def add(self, numbers):
        scores = flatten(self.expect(number, 0) for number in numbers)
        return [command("ZADD", KEY, *flatten(zip(scores, self.members(numbers))))]

    def read(self, call, _position, numbers):
        return [score and int(float(score)) for score in call("ZMSCORE", KEY, *self.members(numbers))]

    def expect(self, number, stamp):
        return [number * 10**8 + stamp] + [number * 10**8] * 8


class Stream(Shape):
    """An entry cannot change, so a touch deletes one of a part's six tiny entries. The stamp has a bit for each."""
    touch = [f"XDEL {KEY} 1-#"]
    length = "XLEN"
    stride = 8

    def address(self, first, last, stamp):
        return range(first * self.stride + stamp % 6, last * self.stride, self.stride)

    def on_touched(self, first, last, stamp):
        self.stamps[first:last] = [deleted | 1 << stamp % 6 for deleted in self.stamps[first:last]]
        self.is_worn = True

    def expected_length(self):
        return sum(self.stride - deleted.bit_count() for deleted in self.stamps)

    def add(self, numbers):
        start = b"*5\r\n" + command("XADD", KEY, "1-*", "field")[4:]
        values = flatten(self.expect(number, 0) for number in numbers)
        return [b"%b$%d\r\n%b\r\n" % (start, len(value), value) for value in values]

    def read(self, call, position, numbers):
        first, last = position * self.stride, (position + len(numbers)) * self.stride - 1
        return [value for _, (_, value) in call("XRANGE", KEY, f"1-{first}", f"1-{last}")]

    def expect(self, number, stamp):
        tiny = [b"%d" % index for index in range(6) if not stamp & 1 << index]
        return [*tiny, data(2 * number, 2000), data(2 * number + 1, 2000)]


class Keys(Shape):
    """Many tiny keys."""
    is_one_key = False
    touch = ["SET {t}# @"]
    length, length_of_part = "DBSIZE", 1
    batch = 2000

    def add(self, numbers):
        return [b"MSET %b\r\n" % b" ".join([b"{t}%d 00000000" % number for number in numbers])]

    def read(self, call, _position, numbers):
        return call("MGET", *[b"{t}%d" % number for number in numbers])

    @staticmethod
    @functools.cache
    def value(stamp):
        return [digits(stamp)]

    def expect(self, _number, stamp):
        return self.value(stamp)


class Strings(Keys):
    """200 to 250 strings of megabytes. Nodes of less than 650 MB have room only for fewer."""
    touch = ["SETRANGE {t}# 0 @"]
    batch = 1

    def add(self, numbers):
        return [command("SET", b"{t}%d" % number, *self.expect(number, 0)) for number in numbers]

    def expect(self, number, stamp):
        size = size_class(min(max(self.target_bytes // 200, 1 << 20), LONGEST))
        return [digits(stamp) + data(number, size - 64)]
