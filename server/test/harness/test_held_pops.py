"""What confirms a pop under `redeliver-pops`, on real sockets."""
import threading
import time
import urllib.request

import pytest

from client import command


@pytest.fixture
def node(cluster):
    http_port = cluster.reserve_port()
    [node] = cluster.start(cluster.add_group("a", "--http-port", http_port, numbers=[1]))
    node.metrics = lambda: urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics").read().decode()
    node.call("CONFIG", "SET", "redeliver-pops", "jobs")
    node.call("RPUSH", "jobs", "job")
    return node


def length_after_start(cluster, node):
    node.start()
    cluster.wait("a write", lambda: node.call("SET", "key", "value"))
    return node.call("LLEN", "jobs")


def test_a_pipelined_command_does_not_confirm_and_the_return_is_reported(cluster, node):
    with node.connect() as worker:
        worker.pipeline([command("BLPOP", "jobs", 0), command("INCR", "n")])
        time.sleep(0.1)
        node.kill()
    assert length_after_start(cluster, node) == 1
    assert node.number("returned_pop_elements") == 1
    cluster.wait("the metric", lambda: "troupe_returned_pop_elements_total 1\n" in node.metrics())
    cluster.wait("the log line", lambda: "returned 1 unconfirmed" in node.output())


def test_the_next_command_confirms(cluster, node):
    with node.connect() as worker:
        worker.call("LPOP", "jobs")
        worker.call("INCR", "n")
        node.kill()
    assert length_after_start(cluster, node) == 0


def test_a_one_shot_client_gets_its_element_once(cluster, node):
    assert cluster.run("redis-cli", "-p", node.port, "LPOP", "jobs").stdout == "job\n"
    node.await_info("held_pops", 0)
    assert node.call("LLEN", "jobs") == 0


def test_a_shutdown_waits_for_a_silent_worker(cluster, node):
    with node.connect() as worker:
        worker.call("LPOP", "jobs")
        node.stop()
    assert length_after_start(cluster, node) == 0


def test_a_worker_can_record_its_job_on_a_new_connection_during_a_shutdown(cluster, node):
    stopping = threading.Thread(target=node.stop)
    with node.connect() as worker:
        worker.call("LPOP", "jobs")
        stopping.start()
        time.sleep(0.3)
        assert "draining client requests" in node.output()
        with node.connect() as recorder:
            assert recorder.call("HSET", "unacked", "job", 1) == 1
    stopping.join()
    assert length_after_start(cluster, node) == 0
