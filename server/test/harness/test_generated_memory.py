"""Random workloads on nodes with default settings under a memory limit. See server/scripts/survival."""
import os
import random
import shutil
import warnings

from survival.generated import PROFILES, Workload, weighted
from survival.limits import cgroup, ulimit


def pytest_generate_tests(metafunc):
    options, first = metafunc.config.option, int(os.environ["TROUPE_SEED"])
    metafunc.parametrize("seed", options.generated_seed or range(first, first + options.generated))


def limit_memory(cluster, group, limit, size):
    """Returns the name of the limit that the nodes have got."""
    try:
        for node in group:
            node.wrapper = cluster.enter_context(limit(size, node.name))
        return limit.__name__
    except OSError as error:
        warnings.warn(f"Using `ulimit` instead of `cgroup`, because this machine does not allow it: {error}")
        return limit_memory(cluster, group, ulimit, size)


def test_nodes_survive_a_generated_workload(cluster, seed):
    print(f"server/scripts/survival --generated-seed {seed}")
    draw, began = random.Random(seed), sum(os.times()[:4])
    profile = draw.choice(PROFILES)
    group, megabytes = cluster.add_group("a", numbers=range(1, 1 + weighted(draw, profile.nodes))), draw.randrange(*profile.megabytes)
    limit = limit_memory(cluster, group, draw.choice([ulimit, cgroup]), megabytes * 10**6)
    for node in group:
        cluster.callback(shutil.rmtree, node.data, ignore_errors=True)
    cluster.wait_seconds = cluster.reply_seconds = 90
    workload = Workload(cluster, cluster.start(group), profile, megabytes * 10**6, seed)
    try:
        workload.run()
    finally:
        cluster.kill_all()
        peak = max(workload.peak, *(node.take_peak() for node in group))
        reloads = sum(node.output().count("reloading the data") for node in group)
        print(f"seed {seed}: {len(group)} x {megabytes} MB, {limit}; peak {peak // 10**6} MB, {reloads} reloads, "
              f"{sum(os.times()[:4]) - began:.1f} CPU s; {', '.join(workload.history)}")
