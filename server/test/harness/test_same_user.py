"""Without certificates, only processes of one Unix user are peers."""
import os
import shutil
import socket

import pytest

from node import Node, Process

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL"]
# A user namespace in which the caller has the id that the kernel also shows for all users outside it.
AS_OVERFLOW_USER = ["unshare", "--map-user=65534", "--map-group=65534"]


def await_log(node, text):
    node.cluster.wait(f"{node} to log {text}", lambda: text in node.output())


def require(cluster, wrapper):
    if cluster.run(*wrapper, "true", check=False).returncode != 0:
        pytest.skip(f"cannot run {wrapper[0]}")


def give_to_nobody(cluster, node):
    require(cluster, NOBODY)
    node.wrapper, node.programs = NOBODY, cluster.directory / "programs"
    node.programs.mkdir()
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


def test_a_node_that_cannot_tell_users_apart_admits_nobody(cluster):
    require(cluster, AS_OVERFLOW_USER)
    blind, other = cluster.add_group("a", numbers=[1, 2])
    blind.wrapper = AS_OVERFLOW_USER
    blind.start()
    other.start()
    refusal = "refused a connection to the peer port: this user namespace shows all outside users as 65534"
    cluster.wait("a decision", lambda: refusal in blind.output() or "the leader is" in blind.output())
    assert "the leader is" not in blind.output()
