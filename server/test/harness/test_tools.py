"""The verdicts, the passwords and the limits of troupe-admin and troupe-server-tools."""
import contextlib
import os
import socket
import struct

import pytest

PASSED = "No lost writes"


@pytest.fixture
def node(cluster):
    return cluster.start(cluster.add_group("a", numbers=[1]))[0]


def live(cluster, *arguments):
    return cluster.run(cluster.programs / "troupe-server-tools", "live", "--for", 0.5, *arguments, check=False)


# ---- Verdicts

@pytest.mark.parametrize("setup, options, reason", [
    ("CONFIG SET maxmemory 1", [], "no append was acknowledged"),
    ("ACL SETUSER default -incr", [], "no increment was acknowledged"),
    ("ACL SETUSER default -rpush", [], "no transaction with a write was acknowledged"),
    ("ACL SETUSER default -eval", ["--scripts"], "no script was acknowledged"),
    ("ACL SETUSER default -set", ["--ballast", 10], "no ballast was acknowledged"),
    ("PING", ["--fault", "true"], "before the first fault")])
def test_live_does_not_pass_what_it_has_not_tested(cluster, node, setup, options, reason):
    node.call(*setup.split())
    result = live(cluster, node.address, *options)
    assert result.returncode == 3 and reason in result.stdout and PASSED not in result.stdout, result.stdout


def test_live_passes_a_run_that_has_tested_everything(cluster, node):
    history = cluster.directory / "history"
    result = live(cluster, node.address, "--scripts", "--ballast", 10, "--fault", "true", "--every", 0.1,
                  "--history", history)
    assert result.returncode == 0 and PASSED in result.stdout, result.stdout
    assert ":append" in history.read_text()


def write_dump(path, *records):
    path.write_bytes(b"REDIS0010" + b"".join(records) + b"\xff" + bytes(8))
    return path


def test_a_comparison_says_what_it_has_left_out(cluster, node):
    expired, lasting = b"\xfc" + struct.pack("<Q", 1000) + b"\0\1e\1v", b"\0\1k\1v"

    def run_import(*records):
        dump = write_dump(cluster.directory / "dump.rdb", *records)
        result = cluster.admin("import", dump, "--to", node.address, check=False)
        return result.returncode, "Verified" in result.stdout, "Not compared: 1 key" in result.stdout

    assert run_import() == (0, False, False)
    assert run_import(expired) == (1, False, True)
    assert run_import(expired, lasting) == (0, True, True)


def test_a_file_is_not_compared_with_itself(cluster):
    dump, link = write_dump(cluster.directory / "dump.rdb", b"\0\1k\1v"), cluster.directory / "link.rdb"
    link.symlink_to(dump)
    result = cluster.admin("compare", dump, link, check=False)
    assert result.returncode == 2 and "the same file" in result.stdout


# ---- Passwords

def test_live_takes_no_password_from_its_command_line(cluster, node):
    node.call("CONFIG", "SET", "requirepass", "hunter2")
    for arguments in (["--password", "hunter2", node.address], ["--password=hunter2", node.address],
                      [f"redis://:hunter2@{node.address}"]):
        result = live(cluster, *arguments)
        assert result.returncode == 3 and "TROUPE_PASSWORD" in result.stdout and "hunter2" not in result.stdout
    file = cluster.directory / "password"
    file.write_text("hunter2\n")
    assert PASSED in live(cluster, node.address, "--password-file", file).stdout
    cluster.password = "hunter2"
    assert PASSED in live(cluster, node.address).stdout


# ---- Limits

def start_mock(cluster, replies):
    """Returns the address of a server that answers a command with `replies[name]`, or OK. A pair is a beginning,
    and what follows it without end."""
    listener = cluster.enter_context(socket.create_server(("127.0.0.1", 0)))
    listener.settimeout(0.05)

    def answer(link):
        with link, link.makefile("rb") as requests, contextlib.suppress(OSError):
            for header in requests:
                words = [requests.read(int(requests.readline()[1:]) + 2)[:-2] for _ in range(int(header[1:]))]
                reply = replies.get(words[0].decode(), b"+OK\r\n")
                link.sendall(reply[0] if isinstance(reply, tuple) else reply)
                while isinstance(reply, tuple):
                    link.sendall(reply[1] * 10_000)

    def accept():
        while not cluster.is_closed:
            with contextlib.suppress(TimeoutError):
                cluster.in_background(answer, listener.accept()[0])
    cluster.in_background(accept)
    return f"127.0.0.1:{listener.getsockname()[1]}"


def limited_admin(cluster, *arguments):
    limits = f"--data={500 << 20}", f"--fsize={100 << 20}"
    return cluster.run("prlimit", *limits, cluster.programs / "troupe-admin", *arguments, check=False)


def bulk(text):
    return b"$%d\r\n%b\r\n" % (len(text), text)


ENDLESS_STRING = b"$99999999999\r\n", b"x"


@pytest.mark.parametrize("reply", [ENDLESS_STRING, (b"*99999999999\r\n", b":1\r\n"),
                                   (b"*100000\r\n", bulk(b"x" * 5000))], ids=["string", "array", "array of strings"])
def test_an_endless_reply_is_refused(cluster, reply):
    result = limited_admin(cluster, "status", start_mock(cluster, {"INFO": reply}))
    assert result.returncode == 2 and "the reply exceeds 64 MiB" in result.stdout


def test_an_endless_backup_header_is_refused(cluster):
    source = start_mock(cluster, {"TROUPE": ENDLESS_STRING})
    result = limited_admin(cluster, "backup", source, cluster.directory / "backup")
    assert result.returncode == 2 and "a part of the backup exceeds 64 MiB" in result.stdout


SNAPSHOT = b"+FULLRESYNC id 0\r\n$18\r\nREDIS0010\xff" + bytes(8)


@pytest.mark.parametrize("replies, error", [
    ({"PSYNC": b"-ERR no\r\n", "FUNCTION": ENDLESS_STRING}, "the reply exceeds 2048 MiB"),
    ({"PSYNC": (b"+FULLRESYNC id 0\r\n$99999999999\r\n", b"x")}, "not an RDB file"),
    ({"PSYNC": SNAPSHOT + b"*1\r\n$99999999999\r\n"}, "of the replication stream exceeds 2048 MiB"),
    ({"PSYNC": SNAPSHOT + b"*99999999999\r\n"}, "of the replication stream exceeds 2048 MiB")],
    ids=["payload", "snapshot", "argument", "arguments"])
def test_an_endless_source_is_refused(cluster, node, replies, error):
    source = start_mock(cluster, {"INFO": bulk(b"# Replication\r\nmaster_repl_offset:99999999999\r\n"), **replies})
    cluster.wait_seconds = 5
    result = limited_admin(cluster, "import", source, "--to", node.address)
    assert result.returncode != 0 and error in result.stdout, result.stdout


def test_a_value_may_exceed_the_limit_of_other_replies(cluster, node):
    source = cluster.start_redis("source", "--rdbcompression", "no")
    source.call("SETRANGE", "long", 65 << 20, "x")
    assert "Verified: 1 key" in cluster.admin("import", source.address, "--to", node.address, "--scan").stdout


def test_status_believes_an_unhealthy_node_that_names_no_problem(cluster):
    address = start_mock(cluster, {"INFO": bulk(b"raft_health:unavailable\r\n")})
    assert cluster.admin("status", address, check=False).returncode == 2


def test_a_huge_segment_of_a_backup_is_not_read(cluster, node):
    backup = cluster.directory / "backup"
    cluster.admin("backup", node.address, backup)
    [segment] = backup.glob("log-*")
    os.truncate(segment, 600 << 20)
    for arguments, status in (["verify", backup], 1), (["restore", backup, cluster.directory / "restored"], 2):
        result = limited_admin(cluster, *arguments)
        assert result.returncode == status and f"{segment}: is damaged" in result.stdout and "exceeds" in result.stdout
