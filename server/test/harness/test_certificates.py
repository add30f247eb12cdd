"""Which certificates a node starts with, and what it logs about those that it refuses."""
import contextlib
import re
import signal
import socket
import ssl
import time

import pytest

DAY = 86400


class Authority:
    """A CA, whose directory also has the certificates that it issues."""

    def __init__(self, cluster, name):
        self.cluster, self.directory = cluster, cluster.directory / name
        cluster.admin("certificates", self.directory, "a1", "a2", "127.0.0.1")

    def __truediv__(self, name):
        return self.directory / name

    def issue(self, stem, name=None, usages="serverAuth,clientAuth", begin=-DAY, end=DAY):
        """Replaces the certificate in `stem`.pem. The times are in seconds from now."""
        (self / "index").write_text("")
        (self / "config").write_text(
            f"[own]\ndatabase={self / 'index'}\ndefault_md=sha256\nrand_serial=yes\npolicy=names\nx509_extensions=usages\n"
            f"[names]\ncommonName=supplied\n[usages]\nextendedKeyUsage={usages}\n")
        begin, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)) for seconds in (begin, end))
        self.cluster.run("openssl", "req", "-new", "-key", self / f"{stem}.key", "-subj", f"/CN={name or stem}", "-out", self / "request")
        self.cluster.run("openssl", "ca", "-batch", "-notext", "-config", self / "config", "-name", "own", "-outdir", self.directory,
                         "-cert", self / "ca.pem", "-keyfile", self / "ca.key", "-startdate", begin, "-enddate", end,
                         "-in", self / "request", "-out", self / f"{stem}.pem")

    def client_port_options(self):
        return ["--tls-cert", self / "127.0.0.1.pem", "--tls-key", self / "127.0.0.1.key", "--tls-ca", self / "ca.pem"]


@pytest.fixture
def ca(cluster):
    return Authority(cluster, "ours")


@pytest.fixture
def client_ca(cluster):
    return Authority(cluster, "clients")


@pytest.fixture
def pair(cluster, ca):
    return cluster.add_group("a", "--peer-certs", ca.directory, numbers=[1, 2])


def await_log(node, pattern):
    node.cluster.wait(f"{node} to log {pattern}", lambda: re.search(pattern, node.output()))


@pytest.mark.parametrize("defect, reason", [
    ({"name": "a2"}, 'issued to "a2"'), ({"usages": "serverAuth"}, "do not allow clientAuth"),
    ({"usages": "clientAuth"}, "do not allow serverAuth"), ({"end": -60}, "expired at"), ({"begin": 3600}, "not valid before")])
def test_a_bad_peer_certificate_is_refused_at_a_reload_and_at_the_start(ca, pair, defect, reason):
    node = pair[0].start()
    await_log(node, "listening for peers")
    ca.issue("a1", **defect)
    node.child.send_signal(signal.SIGHUP)
    await_log(node, f"cannot reload.*{reason}")
    node.kill()
    assert node.start(may_exit=True).await_exit() == 2
    assert reason in node.output().splitlines()[-1]


def test_nodes_start_in_the_middle_of_a_ca_rotation(cluster, ca, pair):
    new = Authority(cluster, "new")
    for name in ("a1.pem", "a1.key"):
        (new / name).replace(ca / name)
    (ca / "ca.pem").write_text((ca / "ca.pem").read_text() + (new / "ca.pem").read_text())
    cluster.start(pair)


def make_namesake(ca):
    """Gives the CA a common name, and its members certificates without key identifiers."""
    ca.cluster.run("openssl", "req", "-x509", "-key", ca / "ca.key", "-subj", "/CN=ca", "-out", ca / "ca.pem")
    for name in "a1", "a2":
        ca.cluster.run("openssl", "req", "-new", "-key", ca / f"{name}.key", "-subj", f"/CN={name}",
                       "-out", ca / "request")
        ca.cluster.run("openssl", "x509", "-req", "-in", ca / "request", "-CA", ca / "ca.pem", "-CAkey", ca / "ca.key",
                       "-out", ca / f"{name}.pem")
    return ca


def test_a_new_ca_can_have_the_name_of_the_old_one(cluster, ca, pair):
    old, new = make_namesake(ca), make_namesake(Authority(cluster, "new"))
    for name in ("a1.pem", "a1.key"):
        (new / name).replace(old / name)
    (old / "ca.pem").write_text((old / "ca.pem").read_text() + (new / "ca.pem").read_text())
    cluster.start(pair)[0].call("SET", "key", "value")


def test_a_refusal_says_if_the_ca_has_only_the_name_of_the_issuer(cluster, ca, pair):
    old, new = make_namesake(ca), make_namesake(Authority(cluster, "new"))
    reason = "the CA with its issuer's name has another key"
    pair[1].arguments = ["--peer-certs", new.directory]
    for node in pair:
        node.start()
    cluster.wait("a refusal", lambda: any("certificate signature failure" in node.output() for node in pair))
    assert reason in pair[0].output() + pair[1].output()
    pair[0].kill()
    (old / "ca.pem").write_text((new / "ca.pem").read_text())
    assert pair[0].start(may_exit=True).await_exit() == 2
    assert reason in pair[0].output().splitlines()[-1]


@pytest.mark.parametrize("option", ["--tls-cert", "--tls-key", "--tls-ca", "--password-file", "--config",
                                    "a1.pem", "a1.key", "ca.pem"])
def test_an_endless_input_is_refused(cluster, ca, client_ca, pair, option):
    node, options = pair[0], client_ca.client_port_options()
    if option in options:
        options[options.index(option) + 1] = "/dev/stdin"
    elif option.startswith("--"):
        options += [option, "/dev/stdin"]
    else:
        (ca / option).unlink()
        (ca / option).symlink_to("/dev/stdin")
    node.arguments += options
    node.wrapper = ["sh", "-c", 'yes | timeout -s KILL 10 prlimit --data=1000000000 "$@"', "sh"]
    assert node.start(may_exit=True).await_exit() == 2
    assert re.fullmatch(r".*: exceeds \d+ MiB, the limit for .*\n", node.output())


def test_certificates_and_keys_can_come_from_pipes(cluster, client_ca):
    [node] = cluster.add_group("a", numbers=[1])
    stem = client_ca / "127.0.0.1"
    pipes = f"--tls-cert <(cat {stem}.pem) --tls-key <(cat {stem}.key) --tls-ca <(cat {client_ca / 'ca.pem'})"
    node.wrapper = ["bash", "-c", f'exec "$@" {pipes}', "bash"]
    await_log(node.start(), "redis-cli")
    context = ssl.create_default_context(cafile=client_ca / "ca.pem")
    with context.wrap_socket(socket.create_connection((node.host, node.port)), server_hostname=node.host) as client:
        client.sendall(b"PING\r\n")
        assert client.recv(100) == b"+PONG\r\n"


def test_nodes_start_with_an_expired_certificate_that_no_chain_needs(cluster, ca, pair):
    ca.issue("127.0.0.1", end=-60)
    for file in (ca / "a1.pem", ca / "ca.pem"):
        file.write_text(file.read_text() + (ca / "127.0.0.1.pem").read_text())
    cluster.start(pair)
    time.sleep(4)  # the nodes check whether they could restart
    assert "may not come back" not in pair[0].output()


def test_a_node_waits_for_a_certificate_that_is_about_to_become_valid(ca, pair):
    ca.issue("a1", begin=200)
    await_log(pair[0].start(), "(?s)not valid before.*listening for peers")


@pytest.mark.parametrize("defect, reason", [({"usages": "clientAuth"}, "serverAuth"), ({"end": -60}, "expired at")])
def test_a_bad_certificate_for_clients_costs_no_vote(cluster, client_ca, pair, defect, reason):
    client_ca.issue("127.0.0.1", **defect)
    pair[0].arguments += client_ca.client_port_options()
    await_log(pair[0].start(), f"warning: TLS handshakes with clients may fail.*{reason}")
    pair[1].start()
    cluster.wait("a write", lambda: pair[1].call("SET", "key", "value"))
    if "end" in defect:
        cluster.wait("the warning", lambda: "a1 would restart, but clients may refuse it" in
                     cluster.admin("status", pair[1].address, check=False).stdout)
    assert "may not come back" not in pair[0].output()


def test_every_port_logs_a_refused_certificate_once_and_a_port_scan_never(cluster, ca, client_ca, pair):
    http, sentinel = cluster.reserve_port(), cluster.reserve_port()
    node, peer = pair
    node.arguments += [*client_ca.client_port_options(), "--http-port", http, "--sentinel-port", sentinel]
    peer.start()
    await_log(node.start(), "redis-cli")
    for port, issuer in (node.port, client_ca), (sentinel, client_ca), (http, client_ca), (node.port + 10000, ca):
        issuer.issue("a2", end=-60)
        context = ssl.create_default_context(cafile=issuer / "ca.pem")
        context.check_hostname = False
        context.load_cert_chain(issuer / "a2.pem", issuer / "a2.key")
        socket.create_connection((node.host, port)).close()
        for _ in range(5):
            with contextlib.suppress(OSError), context.wrap_socket(socket.create_connection((node.host, port))) as client:
                client.recv(1)
        with socket.create_connection((node.host, port)) as client:
            client.sendall(b"*1\r\n$4\r\nPING\r\n")
            await_log(node, f"on port {port} failed: the other end does not use TLS")
        reasons = re.findall(rf"TLS handshake with 127\.0\.0\.1:\d+ on port {port} failed: (.*)", node.output())
        assert reasons == ["certificate verify failed: certificate has expired", "the other end does not use TLS"]


def test_a_client_without_a_required_certificate_is_logged_once(cluster, client_ca, pair):
    sentinel = cluster.reserve_port()
    node, peer = pair
    node.arguments += [*client_ca.client_port_options(), "--tls-auth-clients", "yes", "--sentinel-port", sentinel]
    peer.start()
    await_log(node.start(), "redis-cli")
    context = ssl.create_default_context(cafile=client_ca / "ca.pem")
    context.check_hostname = False
    for port in (node.port, sentinel):
        for _ in range(5):
            with context.wrap_socket(socket.create_connection((node.host, port), timeout=30)) as client:
                assert client.recv(100).startswith(b"-DENIED")
        line = rf"TLS handshake with 127\.0\.0\.1:\d+ on port {port} failed: the client has sent no certificate"
        await_log(node, line)
        assert len(re.findall(line, node.output())) == 1


@pytest.mark.parametrize("name", ["ca", "a b", "a/b", "a,b", "a\nb", "a\x1b[2Jb", "caf\u00e9"])
def test_no_certificate_is_issued_for_a_name_that_no_member_can_have(cluster, name):
    directory = cluster.directory / "certificates"
    result = cluster.admin("certificates", directory, "a1", name, check=False)
    assert result.returncode == 2 and "invalid node name" in result.stdout
    assert result.stdout.rstrip("\n").isprintable()
    assert not list(directory.iterdir())


@pytest.mark.parametrize("file", ["ca.pem", "ca.key", "a1.pem"])
def test_no_certificate_is_issued_beside_an_endless_file(cluster, ca, file):
    (ca / file).unlink()
    (ca / file).symlink_to("/dev/stdin")
    result = cluster.run("sh", "-c", 'yes | timeout 5 "$@"', "sh", cluster.programs / "troupe-admin", "certificates",
                         ca.directory, "a1", check=False)
    assert result.returncode == 2 and f"{file}: exceeds 16 MiB" in result.stdout
