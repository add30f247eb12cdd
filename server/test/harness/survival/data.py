"""A nearly full cluster, and what it must contain."""
import itertools
import shutil

from client import command
from survival import shapes
from survival.shapes import LEDGER, SCRATCH

# A busy machine must not cause an election or a refusal. The limits on memory keep their defaults, but
# any slot may move. The history would only fill the disk.
OPTIONS = ["--election-timeout=2000", "--request-timeout=60000", "--max-request-time-ms=60000",
           "--max-script-time-ms=60000", "--busy-reply-threshold=60000",
           "--max-slot-move-bytes=1024gb", "--retention=0"]


class Data:
    """Every write also appends its description to the list LEDGER, atomically.

    So the list must hold each acknowledged write, and says which of the others have taken effect, and in what order.
    """

    def __init__(self, cluster, shape, limit, node_bytes, is_sharded):
        self.cluster, self.node_bytes = cluster, node_bytes
        topology = "--topology=sharded" if is_sharded else "--topology=standalone"
        self.owners = cluster.add_group("a", topology, *OPTIONS)  # the nodes that hold the data
        self.other_shard = cluster.add_group("b", topology, *OPTIONS) if is_sharded else []
        self.maxmemory = self.start(limit)
        self.shape = shape(self.maxmemory * 9 // 10)
        self.growing = self.shape if self.shape.is_one_key else shapes.String(0, "{t}growing")
        self.stamps = itertools.count(1)
        self.acknowledged = []
        self.fill()

    def start(self, limit):
        """Returns the default maxmemory."""
        cluster = self.cluster
        cluster.wait_seconds = cluster.reply_seconds = 300
        for node in cluster.nodes:
            node.wrapper = cluster.enter_context(limit(self.node_bytes, node.name))
            cluster.callback(shutil.rmtree, node.data, ignore_errors=True)
        cluster.start(self.owners, self.other_shard)
        if self.other_shard:
            cluster.join_shards([self.owners], empty=[self.other_shard])
        sizes = [cluster.wait("the default maxmemory", lambda: node.number("maxmemory")) for node in cluster.nodes]
        assert max(sizes) < self.node_bytes, "the nodes have not noticed their limit"
        return sizes[0]

    def await_service(self):
        """A node's writes are applied in order, so afterwards none of its earlier ones is pending."""
        for node in self.owners:
            self.cluster.wait(f"{node} to accept a write", lambda: node.call("DEL", "{t}absent") == 0)

    def fill(self):
        shape, node = self.shape, self.owners[0]
        with node.connect() as connection:
            while (missing := shape.missing(node.number("used_memory"))) > 0:
                numbers = range(len(shape.numbers), len(shape.numbers) + missing)
                for first in range(0, missing, shape.batch):
                    connection.pipeline(shape.add(numbers[first:first + shape.batch]))
                shape.on_added(numbers)
        share = node.number("used_memory") / self.maxmemory
        assert 0.75 < share < 0.95, f"the data fills {share:.0%} of maxmemory"

    def restore(self):
        """Undoes what the last combination has done to the size of the data."""
        if self.shape.is_worn:
            node = self.owners[0]
            node.call("DEL", shapes.KEY)
            self.shape.numbers, self.shape.stamps, self.shape.is_worn = [], [], False
            self.fill()

    def write(self, connection, description, commands=()):
        """Runs the commands as a transaction."""
        record = command("RPUSH", LEDGER, description)
        connection.pipeline([b"MULTI\r\n", *commands, record, b"EXEC\r\n"] if commands else [record])
        self.acknowledged.append(description)

    def check(self, node):
        """Reads all data from one node, and deletes what is not part of the shape."""
        with node.connect() as connection:
            ledger = [description.decode() for description in connection.call("LRANGE", LEDGER, 0, -1)]
            assert len(set(ledger)) == len(ledger), "a write has been applied twice"
            lost = set(self.acknowledged) - set(ledger)
            assert not lost, f"{len(lost)} acknowledged writes are lost, such as {min(lost, default=None)!r}"
            for kind, stamp, first, last in (entry.split() for entry in ledger if not entry.startswith("write")):
                if kind == "touch":
                    self.shape.on_touched(int(first), int(last), int(stamp))
                else:
                    self.growing.on_added(range(int(first), int(last)))
                    self.growing.is_worn = True
            if self.growing is not self.shape:
                self.growing.check(connection.call)
                self.growing = shapes.String(0, self.growing.key)
            connection.call("DEL", LEDGER, SCRATCH, "{t}growing")
            self.shape.check(connection.call)
        self.acknowledged.clear()
