"""A random workload for nodes under a memory limit, and a model of the keys that it has written."""
import collections
import contextlib
import dataclasses
import functools
import itertools
import random
import time

from client import Refusal
from survival.values import TTL_MS, TYPES, Value, create, delete, expire, grow, matches, replace, shrink

NO_EFFECT = ("OOM", "LOADING", "CLUSTERDOWN", "EXECABORT")
MAX_BATCH_BYTES = 2 << 20

Step = collections.namedtuple("Step", "action way ratio order share")


@dataclasses.dataclass
class Profile:
    """What a workload draws from. A pair is a range, and a dict has the weights of its keys."""
    nodes: dict
    megabytes: tuple    # the size of a node
    types: dict         # those that are not named have the weight 1
    key_bytes: tuple
    widths: range       # of an element, unless its type has none of them
    actions: dict
    ratio: tuple        # of the sizes of a value before and after a change
    orders: dict        # which keys a step changes
    share: tuple        # and how many
    persistence: float  # the chance that a round repeats the last step
    work: float         # that a workload may do for each whole node that it fills
    uptime: float       # the most work before the first stop or kill

    def draw_step(self, draw):
        return Step(weighted(draw, self.actions), draw.randrange(6), draw.uniform(*self.ratio), weighted(draw, self.orders),
                    draw.uniform(*self.share))

    def draw_value(self, draw):
        [kind], (least, most) = draw.choices(TYPES, [self.types.get(kind.name, 1) for kind in TYPES]), self.key_bytes
        size = int(least * (most / least) ** draw.random())
        width = draw.choice([width for width in kind.widths if width in self.widths] or kind.widths)
        width = min(width, size // 6)
        return Value(kind, range(1, 2 + min(size // (width + kind.name_width), 2000)), width, stamp=0)


# Small nodes try much in little time, but they have so little data that its gaps can hardly exhaust them.
BROAD = Profile(nodes={1: 8, 3: 1}, megabytes=(380, 430), types={}, key_bytes=(200, 300_000), widths=range(1001),
                actions={shrink: 3, grow: 2, replace: 2, expire: 2, delete: 1}, ratio=(0.3, 0.95),
                orders={"oldest": 1, "newest": 1, "random": 1}, share=(0.3, 1), persistence=0.2, work=2.5, uptime=3)
# To exhaust a larger node takes eight times as long, so this favours what leaves the most gaps per second: packed values of less
# than a page, most of which move by one size class, again and again. Shrinking is the only change for which a full node has room.
DEEP = Profile(nodes={1: 1}, megabytes=(600, 700), types={"hash": 6, "list": 4, "set": 3, "sorted set": 3}, key_bytes=(1700, 2800),
               widths=range(56, 65), actions={shrink: 10, grow: 1, replace: 1}, ratio=(0.76, 0.84),
               orders={"oldest": 1, "newest": 1, "random": 14}, share=(0.8, 0.87), persistence=0.98, work=21, uptime=70)
PROFILES = [DEEP] + 5 * [BROAD]


def weighted(draw, weights):
    return draw.choices(list(weights), list(weights.values()))[0]


def replies(connection, count):
    """Yields errors too, instead of raising them."""
    with connection.closing_on_error():
        for _ in range(count):
            try:
                yield connection.link.read_response()
            except Refusal as error:
                yield error


class Workload:
    """Each round fills the nodes, and changes a share of the keys. At the end, and perhaps once before, nodes restart."""

    def __init__(self, cluster, group, profile, node_bytes, seed):
        self.cluster, self.group, self.profile, self.node_bytes, self.seed = cluster, group, profile, node_bytes, seed
        self.draw = draw = random.Random(f"{seed} run")
        self.node = draw.choice(group)  # the one that gets all writes
        self.work = 0  # the sum of `Change.work`, which unlike a clock is the same in a replay
        self.interrupt_at = draw.uniform(0, profile.uptime)  # a workload that ends before is interrupted only at its end
        self.model = {}  # the Value of each key, oldest first
        self.new_keys = (b"%08d" % number for number in itertools.count())
        self.batch_bytes = MAX_BATCH_BYTES
        self.last_batch, self.stopped, self.history, self.peak = [], [], [], 0

    def run(self):
        self.run_rounds(self.cluster.wait("the default maxmemory", lambda: self.node.number("maxmemory")))
        for node in self.group:
            self.interrupt(node)
        self.start_nodes()
        if len(self.group) > 1:
            self.cluster.compare_checksums(self.node)
        self.cluster.wait("FLUSHALL", lambda: self.node.call("FLUSHALL"))
        for node in self.group:
            self.cluster.wait(f"{node} to accept new data", lambda: node.call("SET", "key", "value"))

    def run_rounds(self, maxmemory):
        """Each round works on the keys of the last. Those that it leaves out stay for good, between the gaps of the others."""
        keys, step = [], None
        for number in range(12):
            draw = random.Random(f"{self.seed} {number}")  # so that the timing of one round cannot change the next
            value, other_step = self.profile.draw_value(draw), self.profile.draw_step(draw)
            if draw.random() > self.profile.persistence or not step:
                step = other_step
            elif keys:
                value = self.model[keys[-1]]
            level = step.ratio if step.action in (grow, replace) else draw.choice([0.97, 0.97, 1.1])
            keys += self.fill(value, level * maxmemory)
            if draw.random() < 0.1:
                self.record("SAVE")
                self.cluster.wait("SAVE", lambda: self.node.call("SAVE"))
            if changed := self.change(step, draw, keys or list(self.model)):
                keys = [key for key in changed if key in self.model]
            else:
                step = None
            self.start_nodes()
            if self.work_left() <= 0:
                return

    def work_left(self):
        """A workload earns its time by the memory that it makes a node use, so the harmless ones end early."""
        self.peak = max(self.peak, *(node.take_peak() for node in self.group))
        return 1.1 + self.profile.work * self.peak / self.node_bytes - self.work

    def record(self, text):
        self.history.append(text)
        self.cluster.note(text)

    # ---- Phases. Each returns the keys that it has written.

    def fill(self, value, used_memory):
        change, keys = create(value), []
        while (missing := used_memory - self.used_memory()) > used_memory / 50 and self.work_left() > 0.5:
            if not keys:
                self.record(f"fill {value.type.name} {len(value.numbers)}x{value.width}")
            count = int(missing / (1.3 * value.size + 100)) + 1
            added = self.write(((key, change) for key in itertools.islice(self.new_keys, count)), work_to_leave=0.5)
            keys += added
            if len(added) < count:
                break
        return keys

    def used_memory(self):
        [size] = self.cluster.wait("used_memory", lambda: [self.node.number("used_memory")])
        return size

    def change(self, step, draw, keys):
        self.record(f"{step.action.__name__} {step.order} {step.share:.0%}")
        count = int(step.share * len(keys))
        keys = draw.sample(keys, count) if step.order == "random" else sorted(keys, reverse=step.order == "newest")[:count]
        change_of = functools.cache(lambda value: step.action(value, step.ratio, lambda ways: ways[step.way % len(ways)]))
        return self.write((key, change_of(self.model[key])) for key in keys)

    # ---- Requests

    def exchange(self, node, pending, meanwhile=lambda: None):
        """Sends a batch from the deque `pending`, which has pairs of a key and a Request. Returns each pair with its replies."""
        batch, answers, size = [], [], 0
        with node.connect() as connection, contextlib.suppress(OSError):
            while pending and size < self.batch_bytes:
                batch.append(pending.popleft())
                size += batch[-1][1].size + 1000
            count = sum(request.replies for _, request in batch)
            connection.send([key.join(request.parts) for key, request in batch])
            meanwhile()
            answers.extend(replies(connection, count))
        # A node that is short of memory disconnects the clients that hold more than 64 KB.
        is_disconnected = len(answers) < count and node not in self.stopped
        self.batch_bytes = max(self.batch_bytes / 3, 1) if is_disconnected else min(self.batch_bytes * 1.01, MAX_BATCH_BYTES)
        answers = itertools.chain(answers, itertools.repeat(Refusal("TIMEOUT, because the connection has closed")))
        return [(key, request, list(itertools.islice(answers, request.replies))) for key, request in batch]

    def read(self, node, values):
        """Returns the reply for each key of the dict `values`."""
        pending, found = collections.deque((key, value.read) for key, value in values.items()), {}

        def read_batch():
            results = self.exchange(node, pending)
            found.update((key, reply) for key, _, [reply] in results if not isinstance(reply, Refusal))
            pending.extend((key, request) for key, request, _ in results if key not in found)
            if not any(key in found for key, *_ in results):
                raise results[0][2][0]
            return True
        while pending:
            self.cluster.wait(f"{node} to serve reads", read_batch)
        return found

    def write(self, changes, work_to_leave=0):
        """Ends early once the nodes have no memory for a whole batch, or the work is done."""
        pending, changed = collections.deque(changes), []
        while pending and self.work_left() > work_to_leave:
            done, _ = self.cluster.wait(f"{self.node} to serve writes", lambda: self.write_batch(pending))
            if not done:
                break
            changed += done
            self.last_batch = done
        return changed

    def write_batch(self, pending):
        """Returns the keys that it has changed and those that have got -OOM, or None if there are neither. The others stay pending."""
        done, refused, unknown = [], [], {}
        for key, change, answers in self.exchange(self.node, pending, self.interrupt_if_due):
            answer = answers[-1]
            if not isinstance(answer, Refusal):
                assert change.replies == 1 or not any(isinstance(item, Refusal) for item in answer), f"EXEC has returned {answer}"
                self.apply(key, change, done)
            elif str(answer).startswith("TIMEOUT"):
                unknown[key] = change
            else:
                is_full = "OOM" in str(answers)
                assert str(answer).startswith(NO_EFFECT) and not (is_full and change.needs_no_memory), f"{change.parts[0]}: {answers}"
                if is_full:
                    refused.append(key)
                else:
                    pending.appendleft((key, change))
        if unknown or self.node in self.stopped:
            self.resolve(unknown, pending, done)
        return (done, refused) if done or refused else None

    def apply(self, key, change, done):
        done.append(key)
        self.work += len(self.group) * change.work
        if change.new:
            self.model[key] = change.new
        else:
            del self.model[key]

    def resolve(self, unknown, pending, done):
        """Reads which of these changes have taken effect. The others are pending again."""
        if was_down := self.node in self.stopped:
            self.stopped.remove(self.node)
            self.node.start()
        self.settle()
        found = self.read(self.node, {key: change.old or change.new for key, change in unknown.items()})
        for key, change in unknown.items():
            if matches(change.new, found[key]):
                self.apply(key, change, done)
            else:
                assert matches(change.old, found[key]), f"{key} has neither its old nor its new value: {found[key]!r:.300}"
                pending.appendleft((key, change))
        if was_down:
            self.check(self.node, done)

    # ---- Restarting and checking

    def interrupt_if_due(self):
        """The node stays down until the end of the round, unless it is the one that gets the writes."""
        if self.work >= self.interrupt_at:
            self.interrupt_at = float("inf")
            time.sleep(self.draw.uniform(0, 0.01))
            self.interrupt(self.draw.choice(self.group))

    def interrupt(self, node):
        end = self.draw.choice([node.stop, node.kill])
        self.record(f"{end.__name__} {node}")
        self.stopped.append(node)
        end()

    def start_nodes(self):
        stopped, self.stopped = self.stopped, []
        for node in stopped:
            node.start()
        for node in stopped:
            self.settle()
            self.check(node)

    def settle(self):
        """Waits until no write is pending, and all short TTLs have ended. A node's writes are applied in order."""
        for pause in (2 * TTL_MS / 1000, 0):
            self.cluster.wait(f"{self.node} to accept a deletion", lambda: self.node.call("DEL", "absent") == 0)
            time.sleep(pause)

    def check(self, node, newest=()):
        """Compares the number of keys, and 12 MB of values: those that were written last, and a sample of the others."""
        [count] = self.cluster.wait(f"{node} to serve", lambda: [node.call("DBSIZE")])
        assert count == len(self.model), f"{node} has {count} keys instead of {len(self.model)}"
        keys = [*newest, *self.last_batch, *random.Random(self.seed).sample(list(self.model), min(len(self.model), 1000))]
        keys = [key for key in keys if key in self.model]
        sizes = itertools.accumulate(self.model[key].size for key in keys)
        sample = {key: self.model[key] for key, size in zip(keys, sizes) if size < 12 << 20}
        for key, reply in self.read(node, sample).items():
            assert matches(sample[key], reply), f"{key} on {node} is {reply!r:.300} instead of {sample[key].expected!r:.300}"
