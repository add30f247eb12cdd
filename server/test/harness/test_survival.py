"""Crosses shapes of data, disturbances and loads on nodes under a memory limit. See server/scripts/survival."""
import collections
import contextlib
import fnmatch
import itertools
import warnings
import zlib

import pytest

from survival import loads, shapes
from survival.data import Data
from survival.disturbances import backup, checksum, move, restart, snapshot, transfer
from survival.limits import cgroup, ulimit

LIMITS = {"ulimit": ulimit, "cgroup": cgroup}
SHAPES = {"keys": shapes.Keys, "string": shapes.String, "list": shapes.List, "hash": shapes.Hash, "set": shapes.Set,
          "zset": shapes.SortedSet, "stream": shapes.Stream, "strings": shapes.Strings}
DISTURBANCES = {function.__name__: function for function in (snapshot, checksum, backup, transfer, move, restart)}
LOADS = {"touch": loads.Touch, "grow": loads.Grow, "reconnect": loads.Reconnect, "arguments": loads.Arguments}

Combination = collections.namedtuple("Combination", "limit shape disturbance load")


def sample(limits):
    """Each disturbance under each load. Each shape has three different loads, and each limit half of the shapes."""
    for number, pair in enumerate(itertools.product(DISTURBANCES, LOADS)):
        shape = (number + number // len(SHAPES)) % len(SHAPES)
        yield Combination(limits[shape % len(limits)], list(SHAPES)[shape], *pair)


def select(names):
    limits = list(LIMITS)
    try:
        with cgroup(1 << 30, "probe"):
            pass
    except OSError as error:
        warnings.warn(f"Skipping the limit `cgroup`, because this machine does not allow it: {error}")
        limits.remove("cgroup")
    everything = list(itertools.starmap(Combination, itertools.product(limits, SHAPES, DISTURBANCES, LOADS)))
    selected = set()
    for name in names:
        matches = [item for item in everything if fnmatch.fnmatch("/".join(item), "*" if name == "all" else name)]
        matches += sample(limits) if name == "sample" else []
        if not matches:
            pytest.fail(f'no combination matches "{name}"; see server/scripts/survival --help', pytrace=False)
        selected.update(matches)
    return sorted((item for item in everything if item in selected), key=cluster_name_of)


def cluster_name_of(combination):
    """Combinations share a cluster if they can, because filling it takes longer than most of them."""
    return f"{combination.shape}-{combination.limit}{'-sharded' * (combination.disturbance == 'move')}"


def pytest_generate_tests(metafunc):
    metafunc.parametrize("combination", [pytest.param(item, id="/".join(item), marks=pytest.mark.xdist_group(cluster_name_of(item)))
                                         for item in select(metafunc.config.option.combinations.split())])


@pytest.fixture(scope="module")
def kept():
    """The data of the last combination by its cluster's name, and the stack that owns that cluster."""
    with contextlib.ExitStack() as stack:
        yield {}, stack


@pytest.fixture
def data(request, kept, new_cluster, combination, options):
    (last, stack), name = kept, cluster_name_of(combination)
    if name not in last or last[name].cluster.failure:
        last.clear()
        stack.close()
        request.node.cluster = stack.enter_context(new_cluster(name))
        last[name] = Data(request.node.cluster, SHAPES[combination.shape], LIMITS[combination.limit], options.node_size * 10**6,
                          is_sharded=combination.disturbance == "move")
    request.node.cluster = last[name].cluster
    last[name].restore()
    return last[name]


def disturb(data, combination):
    """Returns a remark on what has happened."""
    cluster, disturbance = data.cluster, DISTURBANCES[combination.disturbance]
    load = LOADS[combination.load](data, zlib.crc32("/".join(combination).encode()))
    reason = None
    try:
        for _ in range(10):
            reason = disturbance(cluster, load)
            if reason or load.has_overlapped:
                break
        assert not reason or combination.load == "touch", f"the {combination.disturbance} has failed: {reason}"
        assert reason or load.has_overlapped, "no request has ended during the disturbance"
        load.await_work()
        cluster.wait("an acknowledged write", lambda: data.acknowledged)
    except Exception as error:
        cluster.abort(cluster.first_failure() or repr(error))  # or else the clients could wait for a long time
        raise
    except KeyboardInterrupt:
        cluster.is_closed = True
        cluster.kill_all()
        raise
    finally:
        load.stop()
    for node in cluster.nodes:
        cluster.wait(f"{node.name} to close its connections", lambda: node.number("connected_clients") == 1)
    data.await_service()
    remark = ", ".join(f"{count} {result}" for result, count in load.results.most_common())
    if combination.load == "touch" and data.shape.pieces > 1:
        remark += f"; in {data.shape.pieces} pieces"
    if reason:
        again = disturbance(cluster, load)  # a load that has stopped does not start again
        assert not again, f"the {combination.disturbance} has failed without load too: {again}"
        remark += f"; succeeded only afterwards: {reason}"
    data.check(load.node_for(0))
    return remark


def test_nodes_survive(data, combination):
    print(f"server/scripts/survival --node-size {data.node_bytes // 10**6} {'/'.join(combination)}")
    remark = disturb(data, combination)
    data.cluster.compare_checksums(data.owners[0])
    peaks = {node: node.take_peak() for node in data.cluster.nodes}
    assert all(0 < peak <= data.node_bytes for peak in peaks.values()), f"the peaks of resident memory are {peaks}"
    print(f"peak {max(peaks.values()) // 10**6} MB; {remark}")
