"""What certificates and passwords allow by default, and what a reload of them takes away."""
import contextlib
import shutil
import signal
import socket
import ssl
import time

import pytest

from client import Connection, Refusal
from test_certificates import Authority, await_log
from test_same_user import NOBODY, require

SHARED = "--tls-ca and --peer-certs share a CA"
RELOADED = "reloaded the peer certificates"


@pytest.fixture
def ca(cluster):
    return Authority(cluster, "clients")


@pytest.fixture
def password(cluster):
    cluster.password = "first"
    (cluster.directory / "password").write_text("first\n")
    return cluster.directory / "password"


def start_alone(cluster, *arguments):
    [node] = cluster.add_group("a", *arguments, numbers=[1])
    await_log(node.start(), "redis-cli")
    return node


def client_context(ca, name="a1"):
    context = ssl.create_default_context(cafile=ca / "ca.pem")
    context.check_hostname = False
    context.load_cert_chain(ca / f"{name}.pem", ca / f"{name}.key")
    return context


def connect(context, port, session=None):
    return context.wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=60), session=session)


def ask(client, line):
    """Returns the reply, or nothing if the node has ended the connection."""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        client.sendall(f"{line}\r\n".encode())
        return client.recv(4096).decode()
    return ""


def await_problem(node, text):
    node.cluster.wait(f"the status of {node} to say: {text}", lambda: text in node.call("INFO", "raft").decode())


# ---- Logins


@pytest.mark.parametrize("options, reply", [([], "-NOAUTH"), (["--tls-auth-clients", "login"], "+")])
def test_a_certificate_replaces_the_password_only_on_request(cluster, ca, password, options, reply):
    sentinel = cluster.reserve_port()
    node = start_alone(cluster, *ca.client_port_options(), "--password-file", password, "--sentinel-port", sentinel,
                       *options)
    for port, command in (node.port, "FLUSHALL"), (sentinel, "PING"):
        with connect(client_context(ca), port) as client:
            assert ask(client, command).startswith(reply)
            assert ask(client, "AUTH first") == "+OK\r\n"
            assert ask(client, command).startswith("+")


def status_for_nobody(cluster, port, path, header=""):
    require(cluster, NOBODY)
    script = f"exec 3<>/dev/tcp/127.0.0.1/{port}; printf 'GET {path} HTTP/1.0\r\nHost: localhost\r\n{header}\r\n' >&3"
    return cluster.run(*NOBODY, "bash", "-c", f"{script}; head -n 1 <&3").stdout.split()[1]


def test_another_local_user_needs_the_password_for_the_metrics(cluster):
    http = cluster.reserve_port()
    node = start_alone(cluster, "--http-port", http)
    assert status_for_nobody(cluster, http, "/metrics") == "200"
    node.call("CONFIG", "SET", "requirepass", "secret")
    cluster.wait("a refusal", lambda: status_for_nobody(cluster, http, "/metrics") == "401", seconds=10)
    assert status_for_nobody(cluster, http, "/metrics", "Authorization: Basic ZGVmYXVsdDpzZWNyZXQ=\r\n") == "200"
    assert status_for_nobody(cluster, http, "/livez") == "200"
    with socket.create_connection((node.host, http)) as own_user:
        assert ask(own_user, "GET /metrics HTTP/1.0\r\nHost: localhost\r\n").startswith("HTTP/1.1 200")


@pytest.mark.parametrize("options", [ssl.OP_ALL, ssl.OP_NO_TLSv1_3, ssl.OP_NO_TLSv1_3 | ssl.OP_NO_TICKET],
                         ids=["TLS 1.3", "tickets of TLS 1.2", "session cache"])
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_session_is_not_resumed_once_its_certificate_has_expired(cluster, ca, options):
    node = start_alone(cluster, *ca.client_port_options())
    ca.issue("a1", end=8)
    expiry = time.time() + 8
    context = client_context(ca)
    context.options |= options
    sessions, resumptions = [None], []

    def is_refused():
        began = time.time()
        with contextlib.suppress(ssl.SSLError, ConnectionError), connect(context, node.port, sessions[-1]) as client:
            if ask(client, "PING"):
                assert began < expiry
                sessions.append(client.session)
                resumptions.append(client.session_reused)
                return False
        return True
    cluster.wait("a refusal", is_refused)
    assert any(resumptions)
    await_log(node, "certificate has expired")


def test_a_client_is_disconnected_once_its_ca_is_not_trusted(cluster, ca):
    new, trusted = Authority(cluster, "new"), cluster.directory / "trusted.pem"
    trusted.write_text((ca / "ca.pem").read_text() + (new / "ca.pem").read_text())
    node = start_alone(cluster, *ca.client_port_options()[:-1], trusted, "--tls-auth-clients", "login")
    old_context, new_context = client_context(ca), client_context(new)
    new_context.load_verify_locations(ca / "ca.pem")
    with connect(old_context, node.port) as first, connect(new_context, node.port) as kept:
        assert ask(first, "PING") and ask(kept, "PING")
        with connect(old_context, node.port, first.session) as resumed:
            assert ask(resumed, "PING") and resumed.session_reused
            shutil.copy(new / "ca.pem", trusted)
            await_log(node, "reloaded the TLS certificates")
            cluster.wait("the disconnection", lambda: not ask(first, "PING") and not ask(resumed, "PING"), seconds=10)
        assert ask(kept, "PING")


# ---- One CA for clients and peers


@pytest.mark.parametrize("relation", ["same", "bundle", "intermediate"])
def test_a_node_does_not_start_if_clients_have_the_ca_of_the_peers(cluster, ca, relation):
    peers = Authority(cluster, "peers")
    if relation == "intermediate":
        cluster.run("openssl", "req", "-x509", "-key", ca / "ca.key", "-subj", "/CN=below", "-CA", peers / "ca.pem",
                    "-CAkey", peers / "ca.key", "-out", ca / "ca.pem")
    else:
        own = (ca / "ca.pem").read_text() if relation == "bundle" else ""
        (ca / "ca.pem").write_text(own + (peers / "ca.pem").read_text())
    node, _ = cluster.add_group("a", "--peer-certs", peers.directory, *ca.client_port_options(), numbers=[1, 2])
    await_log(node.start(may_exit=True), f"{SHARED}|listening")
    assert SHARED in node.output() and node.await_exit() == 2


@pytest.mark.parametrize("changed", ["clients", "peers"])
def test_a_reload_does_not_give_clients_and_peers_one_ca(cluster, ca, changed):
    peers = Authority(cluster, "peers")
    node, _ = cluster.add_group("a", "--peer-certs", peers.directory, *ca.client_port_options(), numbers=[1, 2])
    await_log(node.start(), "listening for peers")
    (cluster.directory / changed / "ca.pem").write_text((ca / "ca.pem").read_text() + (peers / "ca.pem").read_text())
    await_log(node, "cannot reload|reloaded")
    assert SHARED in node.output()


# ---- Replacing the peers' CA


class Rotation:
    """A running cluster, in which each node has a directory of its own for its certificates."""

    def __init__(self, cluster, size):
        self.cluster, self.nodes = cluster, cluster.add_group("a", numbers=range(1, size + 1))
        self.old, self.new = cluster.directory / "old", cluster.directory / "new"
        for directory in self.old, self.new:
            cluster.admin("certificates", directory, *self.nodes)
        for node in self.nodes:
            node.arguments += ["--peer-certs", shutil.copytree(self.old, self.directory(node))]
        cluster.start(self.nodes)

    def directory(self, node):
        return self.cluster.directory / f"certs-{node}"

    def trust_both(self, node):
        bundle = (self.old / "ca.pem").read_text() + (self.new / "ca.pem").read_text()
        (self.directory(node) / "ca.pem").write_text(bundle)

    def renew(self, node):
        for suffix in "pem", "key":
            shutil.copy(self.new / f"{node}.{suffix}", self.directory(node))

    def trust_new(self, node):
        shutil.copy(self.new / "ca.pem", self.directory(node))

    def change(self, nodes, step):
        before = {node: node.output().count(RELOADED) for node in nodes}
        for node in nodes:
            step(node)
        self.cluster.wait("the reloads", lambda: all(node.output().count(RELOADED) > before[node] for node in nodes))


@pytest.mark.parametrize("size", [2, 3, 5])
def test_a_rotation_of_the_ca_fails_no_write(cluster, size):
    rotation, is_done, written = Rotation(cluster, size), False, []

    def write(node):
        with node.connect() as client:
            while not is_done:
                written.append(client.call("INCR", "count"))
                time.sleep(0.005)  # leaves processor time for the other tests
    for node in rotation.nodes:
        cluster.await_health(node)
    writers = [cluster.in_background(write, node) for node in rotation.nodes]
    for step in rotation.trust_both, rotation.renew, rotation.trust_new:
        rotation.change(rotation.nodes, step)
    for node in rotation.nodes:
        node.call("SET", "key", "value")
        cluster.await_health(node)
        assert "cannot reload" not in node.output() and "not trusted" not in node.output()
    is_done = True
    for writer in writers:
        writer.join()
    assert written and sorted(written) == list(range(1, int(rotation.nodes[0].call("GET", "count")) + 1))


@pytest.mark.parametrize("is_leader", [False, True])
def test_a_member_whose_ca_is_not_trusted_is_disconnected_and_named(cluster, is_leader):
    rotation = Rotation(cluster, 3)
    *renewed, outdated = rotation.nodes
    rotation.change(rotation.nodes, rotation.trust_both)
    rotation.change(renewed, rotation.renew)
    cluster.make_leader(outdated if is_leader else renewed[0])
    rotation.change(renewed, rotation.trust_new)
    for node in renewed:
        await_problem(node, "disconnected a3, whose CA is not trusted")
        node.call("SET", "key", "value")
        assert node.info("raft_leader") != "a3"
    with pytest.raises(Refusal):
        outdated.call("GET", "key")
    rotation.renew(outdated)
    for node in rotation.nodes:
        cluster.await_health(node)


def test_a_reload_that_would_cost_the_quorum_waits_until_it_does_not(cluster):
    rotation = Rotation(cluster, 3)
    first, second, third = rotation.nodes
    for node in first, second:
        rotation.renew(node)
        rotation.trust_new(node)
    await_problem(first, "does not trust the certificates of a2 and a3, without which this node has no quorum")
    await_problem(third, "a2 may not come back after a restart")
    first.call("SET", "key", "value")
    first.stop()
    first.start()
    await_problem(second, "disconnected a3")
    assert cluster.wait("a read", lambda: first.call("GET", "key")) == b"value"


# ---- Replacing the password


def accepts(node, password):
    with contextlib.suppress(OSError, Refusal), Connection(node.host, node.port, 60) as client:
        return client.call("AUTH", password) == b"OK"
    return False


@pytest.mark.parametrize("replacement", ["second", "third"])
def test_a_password_file_that_cannot_replace_the_password_is_a_failed_reload(cluster, password, replacement):
    node = start_alone(cluster, "--password-file", password)
    node.call("ACL", "SETUSER", "default", ">second")
    password.write_text(f"{replacement}\n")
    node.child.send_signal(signal.SIGHUP)
    await_log(node, "cannot reload|reloaded")
    assert "reloaded" not in node.output()
    await_problem(node, "ACL SETUSER default >NEW <OLD")
    node.call("ACL", "SETUSER", "default", f">{replacement}", "<first")
    cluster.password = replacement
    await_log(node, "reloaded the password file")
    cluster.await_health(node)
    assert not accepts(node, "first")


def test_a_node_that_starts_with_an_ignored_password_says_so(cluster, password):
    node = start_alone(cluster, "--password-file", password)
    node.call("ACL", "SETUSER", "default", ">second")
    node.stop()
    assert "has no effect" not in node.output()
    password.write_text("third\n")
    await_log(node.start(), "the password that this node was given has no effect")
