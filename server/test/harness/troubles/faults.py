"""The troubles of one member. Each is a generator that yields three times: before the nodes start, with a description once
the trouble has begun, and when it is over. The degree is random, because a mild trouble can be the worse one."""
import contextlib
import math
import os
import shutil
import struct
import threading

from relay import Relay

MB = 1_000_000


class SlowDisk:
    """The disk of a node that has not started yet. See test/support/slow_disk.c."""

    def __init__(self, node):
        library, self.file = node.cluster.programs / "libslow_disk.so", node.cluster.directory / f"{node}.disk"
        assert library.exists(), f"{library} is missing: build the target slow_disk"
        self.file.touch()
        self.set()
        node.wrapper += ["env", f"LD_PRELOAD={library}", f"SLOW_DISK={self.file}"]

    def set(self, sync_ms=0, bytes_per_second=0, max_file_bytes=0):
        with self.file.open("r+b") as file:
            file.write(struct.pack("QQQ", 1000 * sync_ms, bytes_per_second, max_file_bytes))


@contextlib.contextmanager
def throttled(node, running, paused):
    """Lets the node run and pauses it in turn, for so many seconds each."""
    has_ended = threading.Event()

    def throttle():
        while not has_ended.wait(running):
            node.begin_pause()
            has_ended.wait(paused)
            node.resume()
    thread = node.cluster.in_background(throttle)
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


def degree(draw, least, most):
    return round(math.exp(draw.uniform(math.log(least), math.log(most))))


def none(_node, _draw):
    yield from ["", "", ""]


def paused(node, _draw):
    yield
    node.pause()
    yield ""
    yield node.resume()


def flapping(node, draw):
    yield
    up, down = degree(draw, 100, 2000), degree(draw, 300, 4000)
    with throttled(node, up / 1000, down / 1000):
        yield f"{up} ms up, {down} down"
    yield


def little_cpu(node, draw):
    yield
    percent = degree(draw, 3, 40)
    with throttled(node, percent / 1000, (100 - percent) / 1000):
        yield f"{percent} %"
    yield


def slow_syncs(node, draw):
    disk = SlowDisk(node)
    yield
    disk.set(sync_ms=(milliseconds := degree(draw, 50, 600)))
    yield f"{milliseconds} ms"
    yield disk.set()


def slow_disk(node, draw):
    disk = SlowDisk(node)
    yield
    disk.set(bytes_per_second=(rate := degree(draw, 3, 20)) * MB)
    yield f"{rate} MB/s"
    yield disk.set()


def slow_link(node, draw):
    """Limits what the node receives."""
    relay = Relay(node.cluster, [node])
    relay.nodes = node.cluster.nodes  # any of them may dial it
    yield
    rate = degree(draw, 5, 200)
    for peer in relay.nodes:
        relay.slow(peer, node, rate * MB)
    yield f"{rate} Mbit/s"
    yield relay.heal()


def full_disk(node, draw):
    volume, node.data = node.data, node.data / "store"
    volume.mkdir()
    node.cluster.run("mount", "-t", "tmpfs", "-o", "size=1500m", "troupe", volume)
    node.cluster.callback(node.cluster.run, "umount", "--lazy", volume)
    yield
    left = degree(draw, 10, 400)
    with (volume / "filler").open("wb") as filler, contextlib.suppress(OSError):  # the node may take the last room first
        while (excess := shutil.disk_usage(volume).free - left * MB) > 0:
            os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), min(excess, 16 * MB))
    yield f"{left} MB left"
    yield (volume / "filler").unlink()


def little_memory(node, draw):
    """The data does not fit. A member into which it just fits limits its growth on purpose (conditions.md)."""
    yield
    limit = int(node.number("used_memory") * draw.uniform(0.8, 1.1))
    node.stop()
    node.wrapper = ["prlimit", f"--data={limit}"]
    node.start()
    yield f"{limit // MB} MB"
    node.stop()
    node.wrapper = []
    yield node.start()


TROUBLES = {trouble.__name__.replace("_", "-"): trouble
            for trouble in (none, paused, flapping, little_cpu, slow_syncs, slow_disk, slow_link, full_disk, little_memory)}
SHARED_TROUBLES = ["little-cpu", "slow-syncs", "slow-disk"]  # those with which a cluster should still serve if all nodes have them
