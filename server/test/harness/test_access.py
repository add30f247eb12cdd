"""What certificates and passwords allow by default, and what a reload of them takes away."""
import contextlib
import itertools
import re
import shutil
import signal
import socket
import ssl
import time

import pytest

from client import Connection, Refusal
from cluster import ROOT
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


def test_a_certificate_is_accepted_in_its_last_second(cluster, ca):
    node = start_alone(cluster, *ca.client_port_options())
    ca.issue("a1", end=3)
    context = client_context(ca)

    def is_refused():
        with contextlib.suppress(ssl.SSLError, ConnectionError), connect(context, node.port, None) as client:
            return not ask(client, "PING")
        return True
    cluster.wait("a refusal", is_refused)
    await_log(node, "handshake with .* failed")
    assert "certificate has expired" in node.output()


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


# ---- Where passwords must not appear


WITH_SECRETS = [
    "CONFIG SET tls-key-file-pass hunter2", "CONFIG SET timeout 0 tls-client-key-file-pass hunter2",
    "CONFIG SET masteruser hunter2", "CONFIG SET requirepas hunter2", "CONFIG SET requirepass hunter2 hunter2 hunter2",
    "CONFIG SET timeout requirepass hunter2", "CONFIG SET primaryauth hunter2", "CONFIG SETT requirepass hunter2",
    "HELLO 2 default hunter2", "HELLO hunter2", "HELLO 2 AUTH default hunter2 hunter2", "AUTH hunter2 hunter2 hunter2",
    "ACL SETUSER app >hunter2", "ACL SETUSER app hunter2", "ACL DRYRUN app AUTH hunter2",
    "MIGRATE host 1 key 0 1 AUTH hunter2", "COMMAND GETKEYS MIGRATE host 1 key 0 1 AUTH hunter2",
    "COMMAND GETKEYSANDFLAGS AUTH hunter2", "SENTINEL SET primary auth-pass hunter2", "AUTH app hunter2"]


@pytest.mark.parametrize("is_queued", [False, True], ids=["alone", "in a transaction"])
def test_no_password_reaches_the_slow_log_a_monitor_or_a_file(cluster, is_queued):
    node = start_alone(cluster, "--log-level", "debug", "--slowlog-log-slower-than", 0)
    with socket.create_connection((node.host, node.port), timeout=60) as monitor, node.connect() as client:
        assert ask(monitor, "MONITOR") == "+OK\r\n"
        tracer = cluster.in_background(node.call, "TROUPE", "TRACE", 2)
        cluster.wait("the trace", lambda: list(node.data.glob("trace-*")))
        for line in *WITH_SECRETS, "CONFIG SET timeout 17", "HELLO 2 SETNAME shown", "COMMAND GETKEYS GET shown":
            for command in ["MULTI", line, "EXEC"] if is_queued else [line]:
                with contextlib.suppress(Refusal):
                    client.call(*command.split())
        client.call("ECHO", "the-end")
        monitored = "".join(itertools.takewhile(lambda line: "the-end" not in line, monitor.makefile()))
    slow = [b" ".join(entry[3]).decode() for entry in node.call("SLOWLOG", "GET", -1)]
    assert [line for line in [*slow, *monitored.splitlines()] if "hunter2" in line] == []
    assert '"HELLO" "2" "SETNAME" "shown"' in monitored and '"GET" "shown"' in monitored
    assert is_queued or {"CONFIG SET timeout 17", "CONFIG SET tls-key-file-pass (redacted)"} <= set(slow)
    assert "hunter2" not in str(node.call("ACL", "LOG"))
    tracer.join()
    node.stop()
    assert [file for file in cluster.directory.rglob("*") if file.is_file() and b"hunter2" in file.read_bytes()] == []


def test_no_documented_command_has_a_password_among_its_arguments():
    exposed = re.compile(r"--from-literal|(-e|--env) \w*(PASSWORD|AUTH)=|-cli .*(-a|--pass) |--password[ =]")
    pages = [ROOT / "server/README.md", *(ROOT / "server/docs").rglob("*.md"), *(ROOT / "server/deploy").rglob("*")]
    assert [page for page in pages if page.is_file() and exposed.search(page.read_text(errors="replace"))] == []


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


class Hierarchy:
    """The CAs root, middle and team, each signed by the one before, and sibling, which root has signed."""

    def __init__(self, cluster):
        self.cluster, self.directory = cluster, cluster.directory / "hierarchy"
        self.directory.mkdir()
        for name, issuer in ("root", None), ("middle", "root"), ("team", "middle"), ("sibling", "root"):
            self.issue(name, issuer)

    def __truediv__(self, name):
        return self.directory / name

    def issue(self, name, issuer, *options):
        """Creates `name`.pem, and a key unless the options name one."""
        key = [] if "-key" in options else ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                                            "-keyout", self / f"{name}.key"]
        signer = ["-CA", self / f"{issuer}.pem", "-CAkey", self / f"{issuer}.key"] if issuer else []
        self.cluster.run("openssl", "req", "-x509", "-subj", f"/CN={name}", "-out", self / f"{name}.pem", *key, *signer,
                         *options)

    def join(self, file, *names):
        (self / f"{file}.pem").write_text("".join((self / f"{name}.pem").read_text() for name in names))

    def node(self, peers, clients, chain=()):
        """The first of two nodes, which trusts one CA on each port. `chain` follows its peer certificate."""
        self.issue("a1", [*chain, peers][0])
        self.issue("127.0.0.1", clients)
        for file, *names in ("a1", "a1", *chain), ("ca", peers), ("clients", clients):
            self.join(file, *names)
        options = ["--peer-certs", self.directory, "--tls-ca", self / "clients.pem",
                   "--tls-cert", self / "127.0.0.1.pem", "--tls-key", self / "127.0.0.1.key"]
        return self.cluster.add_group("a", *options, numbers=[1, 2])[0]

    def holder(self, *chain, options=()):
        """The context for a new certificate of the first of these CAs, which sends them all."""
        self.issue("holder", chain[0], *options)
        self.join("holder", "holder", *chain)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(self / "holder.pem", self / "holder.key")
        return context


@pytest.fixture
def hierarchy(cluster):
    return Hierarchy(cluster)


def await_refusal(node, context, port, reason):
    with contextlib.suppress(OSError), connect(context, port) as client:
        ask(client, "PING")
    node.cluster.wait("the refusal", lambda: re.search(f"on port {port} failed: .*{reason}", node.output()), seconds=10)


@pytest.mark.parametrize("peers, clients, chain", [("middle", "root", []), ("team", "root", ["team", "middle"]),
                                                   ("root", "team", ["middle"]), ("sibling", "team", ["crossed"])])
def test_a_node_does_not_start_if_its_files_link_the_two_cas(hierarchy, peers, clients, chain):
    hierarchy.issue("crossed", "sibling")
    if chain == ["crossed"]:  # both CAs have signed one intermediate
        hierarchy.issue("again", "team", "-key", hierarchy / "crossed.key", "-subj", "/CN=crossed")
    node = hierarchy.node(peers, clients, chain)
    if chain == ["crossed"]:
        hierarchy.join("127.0.0.1", "127.0.0.1", "again")
    await_log(node.start(may_exit=True), f"{SHARED}|listening")
    assert SHARED in node.output() and node.await_exit() == 2


def test_a_reload_does_not_give_clients_the_root_of_the_peers(hierarchy):
    node = hierarchy.node("middle", "sibling").start()
    await_log(node, "listening for peers")
    hierarchy.join("clients", "sibling", "root")
    node.child.send_signal(signal.SIGHUP)
    await_log(node, "cannot reload|reloaded")
    assert SHARED in node.output()


def test_clients_and_peers_can_have_two_cas_of_one_root(hierarchy):
    node = hierarchy.node("team", "sibling", ["team", "middle", "root"]).start()
    await_log(node, "listening for peers")
    with connect(hierarchy.holder("sibling", "root"), node.port) as client:
        assert ask(client, "PING") == "+PONG\r\n"
    await_refusal(node, hierarchy.holder("sibling", "root"), node.port + 10000, "certificate verify failed")


@pytest.mark.parametrize("is_reloaded", [False, True])
@pytest.mark.parametrize("peers, clients", [("root", "team"), ("team", "root")])
def test_no_chain_is_valid_on_both_ports_through_a_ca_that_is_in_no_file(hierarchy, peers, clients, is_reloaded):
    hierarchy.issue("other", None)
    node = hierarchy.node(peers, "other" if is_reloaded else clients).start()
    await_log(node, "listening for peers")
    if is_reloaded:
        hierarchy.join("clients", clients)
        node.child.send_signal(signal.SIGHUP)
        await_log(node, "reloaded the TLS certificates")
    await_refusal(node, hierarchy.holder("team", "middle"), node.port + (10000 if peers == "root" else 0), SHARED)


def test_a_reload_does_not_make_a_peer_of_a_connected_client(hierarchy):
    hierarchy.issue("other", None)
    node = hierarchy.node("other", "root").start()
    await_log(node, "listening for peers")
    with connect(hierarchy.holder("team", "middle"), node.port) as client:
        assert ask(client, "PING")
        hierarchy.join("ca", "other", "team")
        node.child.send_signal(signal.SIGHUP)
        await_log(node, "(cannot reload|reloaded).* peer certificates")
        assert SHARED in node.output() and ask(client, "PING")


@pytest.mark.parametrize("restricted", ["certificate", "intermediate"])
def test_a_certificate_that_is_only_for_clients_is_no_peer(hierarchy, restricted):
    only_clients = ["-addext", "extendedKeyUsage=clientAuth"]
    hierarchy.issue("below", "team", *(only_clients if restricted == "intermediate" else []))
    node = hierarchy.node("team", "sibling").start()
    await_log(node, "listening for peers")
    context = hierarchy.holder("below", options=only_clients if restricted == "certificate" else [])
    await_refusal(node, context, node.port + 10000, "certificate purpose")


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
