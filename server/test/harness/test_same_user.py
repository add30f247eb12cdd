"""Without certificates, only processes of one Unix user are peers."""
import os
import pathlib
import shutil
import socket
import sys

import pytest

from node import Node, Process

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL"]
# A user namespace in which the caller has the id that the kernel also shows for all users outside it.
AS_OVERFLOW_USER = ["unshare", "--map-user=65534", "--map-group=65534"]
WITHOUT_NETLINK = [sys.executable, pathlib.Path(__file__).with_name("without_netlink.py")]


def with_proc(mount):
    """A wrapper that mounts something else at /proc."""
    return ["unshare", "--mount", "sh", "-c", f'mount {mount} /proc && exec "$@"', "sh"]


def await_log(node, text):
    node.cluster.wait(f"{node} to log {text}", lambda: text in node.output())


def require(cluster, wrapper):
    if cluster.run(*wrapper, "true", check=False).returncode != 0:
        pytest.skip(f"cannot run {wrapper[0]}")


def give_to_nobody(cluster, node):
    require(cluster, NOBODY)
    node.wrapper, node.programs = NOBODY, cluster.directory / "programs"
    node.programs.mkdir(exist_ok=True)
    shutil.copy(cluster.programs / "troupe-server", node.programs)
    for path in cluster.directory, node.programs, node.programs / "troupe-server":
        path.chmod(0o755)
    node.data.mkdir()
    os.chown(node.data, 65534, 65534)


def test_another_user_cannot_join_a_cluster_that_has_a_password(cluster):
    cluster.password = "secret"
    (cluster.directory / "password").write_text("secret\n")
    group = cluster.start(cluster.add_group("a", "--password-file", cluster.directory / "password"))
    group[0].call("SET", "key", "value")
    stranger = Node(cluster, "a4", [])
    stranger.group = [*group, stranger]
    give_to_nobody(cluster, stranger)
    stranger.start()
    advice = "Run all nodes as one Unix user, or give them peer certificates"
    cluster.wait("a decision", lambda: advice in stranger.output() or len(group[0].members()) > 3)
    assert len(group[0].members()) == 3
    for node in group:
        await_log(node, "refused a connection to the peer port: the other end belongs to user 65534")


def test_nodes_of_two_users_form_a_cluster_with_certificates(cluster):
    pair = cluster.add_group("a", "--peer-certs", cluster.directory / "certs", numbers=[1, 2])
    give_to_nobody(cluster, pair[1])
    cluster.admin("certificates", cluster.directory / "certs", "a1", "a2")
    cluster.run("chown", "-R", "65534", cluster.directory / "certs")
    cluster.start(pair)[0].call("SET", "key", "value")


def test_nodes_of_one_user_form_a_cluster_over_ipv6(cluster):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    group = cluster.add_group("a")
    for node in group:
        node.peer_address = f"[::1]:{node.port + 10000}"
    cluster.start(group)[0].call("SET", "key", "value")


def test_nodes_of_one_user_form_a_cluster_from_separate_user_namespaces(cluster):
    group = cluster.add_group("a")
    group[0].wrapper, group[1].wrapper = ["unshare", "--map-root-user"], ["unshare", "--map-user=1000"]
    require(cluster, group[0].wrapper)
    cluster.start(group)[0].call("SET", "key", "value")


@pytest.mark.parametrize("user", [0, 65534])
def test_nodes_of_one_user_form_a_cluster_in_a_container(cluster, user):
    container = ["unshare", f"--map-user={user}", f"--map-group={user}", "--keep-caps", "--net", "--pid",
                 "--kill-child"]
    require(cluster, container)
    if not shutil.which("ip"):
        pytest.skip("this machine lacks ip")
    commands = [" ".join(map(str, node.command_line())) for node in cluster.add_group("a")]
    script = f"ip link set lo up; {' & '.join(commands)}"
    await_log(Process(cluster, "container", [*container, "sh", "-c", script]).start(), "the leader is")


@pytest.mark.parametrize("outer", [[], with_proc("-t proc -o subset=pid proc")], ids=["whole proc", "only processes"])
def test_a_node_that_cannot_tell_users_apart_admits_nobody(cluster, outer):
    require(cluster, [*outer, *AS_OVERFLOW_USER])
    blind, other = cluster.add_group("a", numbers=[1, 2])
    blind.wrapper = [*outer, *AS_OVERFLOW_USER]
    blind.start()
    other.start()
    refusal = "refused a connection to the peer port: this user namespace shows all outside users as 65534"
    cluster.wait("a decision", lambda: refusal in blind.output() or "the leader is" in blind.output())
    assert "the leader is" not in blind.output()


def test_nodes_of_one_user_form_a_cluster_with_only_processes_in_proc_and_no_netlink(cluster):
    pair = cluster.add_group("a", numbers=[1, 2])
    pair[0].wrapper = [*with_proc("-t proc -o subset=pid proc"), *WITHOUT_NETLINK]
    require(cluster, pair[0].wrapper)
    cluster.start(pair)[0].call("SET", "key", "value")


def test_nodes_of_nobody_form_a_cluster_without_proc(cluster):
    pair = cluster.add_group("a", numbers=[1, 2])
    require(cluster, with_proc("-t tmpfs none"))
    for node in pair:
        give_to_nobody(cluster, node)
        node.wrapper = [*with_proc("-t tmpfs none"), *NOBODY]
    cluster.start(pair)[0].call("SET", "key", "value")


def test_a_node_says_if_its_system_has_no_table_of_sockets(cluster):
    blind, other = cluster.add_group("a", numbers=[1, 2])
    blind.wrapper = [*with_proc("-t tmpfs none"), *WITHOUT_NETLINK]
    require(cluster, blind.wrapper)
    blind.start()
    other.start()
    await_log(blind, "refused a connection to the peer port")
    assert "this system cannot tell the user of a socket" in blind.output()


def test_the_own_user_gets_the_metrics_after_it_has_shut_down_its_sending_side(cluster):
    cluster.password, http = "secret", cluster.reserve_port()
    (cluster.directory / "password").write_text("secret\n")
    [node] = cluster.add_group("a", "--password-file", cluster.directory / "password", "--http-port", http, numbers=[1])
    await_log(node.start(), "redis-cli")
    node.pause()
    with socket.create_connection((node.host, http), timeout=60) as client:
        client.sendall(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n")
        client.shutdown(socket.SHUT_WR)
        node.resume()
        assert client.recv(12) == b"HTTP/1.1 200"
