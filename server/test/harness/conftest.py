"""The options and fixtures of the tests. server/CONTRIBUTING.md describes the harness."""
import contextlib
import fcntl
import os
import pathlib
import random
import shutil
import signal
import tempfile

import pytest

from cluster import ROOT, Cluster

os.environ.setdefault("TROUPE_SEED", str(random.randrange(10**9)))  # parallel workers inherit it


def pytest_addoption(parser):
    group = parser.getgroup("troupe", "the size of Troupe's tests; the scripts' --help explains them")
    for name, default in {"seconds": 60.0, "interval": 0.6, "faults": 0, "runs": 1, "slots": 0, "maxmemory": "100mb",
                          "node-size": 400, "combinations": "sample", "kills": 50, "pauses": 10, "rate": 100.0,
                          "queues": "sidekiq celery", "transfers": 0, "restarts": 0, "slow-leaders": 0, "workers": 0,
                          "generated": 4}.items():
        group.addoption(f"--{name}", type=type(default), default=default)
    group.addoption("--through", choices=["haproxy", "sticky-haproxy", "sentinel"], default="haproxy")
    group.addoption("--generated-seed", type=int, action="append")
    group.addoption("--without-redelivery", action="store_true")


def on_signals(handler):
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        with contextlib.suppress(ValueError):  # a parallel worker may not run on the main thread
            signal.signal(number, handler)


def interrupt_once(*_):
    """Unwinds the stack, which ends the nodes and removes their control groups. Ignores further signals."""
    on_signals(lambda *_: None)
    raise KeyboardInterrupt


def pytest_configure(config):
    on_signals(interrupt_once)
    if config.option.runs < 1 or not 0 <= config.option.slots <= 8192:
        raise pytest.UsageError("expected at least one run or cluster, and 0 to 8192 slots")


def pytest_generate_tests(metafunc):
    if "run" in metafunc.fixturenames:
        metafunc.parametrize("run", range(metafunc.config.option.runs))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Marks the tests that need a program which CI lacks, by their fixtures, and moves the longest tests to the front."""
    for item in items:
        for name in {"old_release", "valkey"} & set(item.fixturenames):
            item.add_marker(name)
    items.sort(key=lambda item: not item.get_closest_marker("starts_first"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Fails a test in which a process has exited by itself, and says how to investigate a failure."""
    report = (yield).get_result()
    cluster = getattr(item, "cluster", None)
    if not cluster or call.when == "teardown":
        return
    if (failure := cluster.first_failure()) and report.passed:
        report.outcome, report.longrepr = "failed", failure
    if report.failed:
        cluster.abort("the test has failed")
        cluster.is_reported = True
        report.sections.append(("cluster", f"{cluster.failure}\nLogs are in {cluster.directory}. "
                                           f"TROUPE_SEED={os.environ['TROUPE_SEED']} repeats the random choices."))


@pytest.fixture(scope="session")
def new_cluster():
    """Makes a context with an empty cluster, whose directory remains only after a failure."""
    @contextlib.contextmanager
    def context(name):
        directory = pathlib.Path(tempfile.mkdtemp(prefix="troupe-test-")).resolve()
        with Cluster(directory, seed=f"{os.environ['TROUPE_SEED']} {name}") as cluster:
            yield cluster
        assert cluster.is_reported or not cluster.failure, f"{cluster.failure}\nLogs are in {directory}."
        if not cluster.failure:
            shutil.rmtree(directory)
    return context


@pytest.fixture
def cluster(request, new_cluster):
    with open(__file__) as lock:  # which all parallel workers share
        with open(request.config.inipath) as turnstile:  # keeps other tests from overtaking one that waits
            fcntl.flock(turnstile, fcntl.LOCK_EX)
            fcntl.flock(lock, fcntl.LOCK_EX if request.node.get_closest_marker("alone") else fcntl.LOCK_SH)
        with new_cluster(request.node.name) as request.node.cluster:
            yield request.node.cluster


@pytest.fixture(scope="session")
def options(pytestconfig):
    return pytestconfig.option


@pytest.fixture
def old_release():
    """The directory with the programs of the previous release."""
    assert "TROUPE_OLD_BIN" in os.environ, "this test needs the previous release: run server/scripts/harness --marked"
    return pathlib.Path(os.environ["TROUPE_OLD_BIN"]).resolve()


@pytest.fixture
def valkey(cluster):
    """A running Valkey."""
    program = os.environ.get("VALKEY_SERVER") or ROOT / "build/valkey/bin/valkey-server"
    assert shutil.which(program), "this test needs Valkey: run server/scripts/harness --marked"
    return cluster.start_redis("valkey", "--hz", 500, program=program)  # its timeouts end only at a tick
