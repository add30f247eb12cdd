"""A node that is `healthy` comes back after a restart."""
import os
import time
from pathlib import Path

import pytest

WARNING = "may not come back after a restart"


def await_warning(cluster, asked, node, subject):
    def is_reported():
        status = cluster.admin("status", asked.address, check=False)
        return status.returncode == 1 and f"{node} {WARNING}: see its log about its {subject}" in status.stdout
    cluster.wait(f"{asked} to warn about the {subject} of {node}", is_reported)
    assert WARNING in node.output()


def overwrite(file, offset, data=b"damage"):
    with file.open("r+b") as opened:
        opened.seek(offset)
        opened.write(data)


DAMAGE = {
    "deleted snapshot": lambda node: node.files("snapshot")[0].unlink(),
    "changed snapshot": lambda node: overwrite(node.files("snapshot")[0], 40),
    "deleted first segment": lambda node: node.files("log")[0].unlink(),
    "changed first segment": lambda node: overwrite(node.files("log")[0], 300),
    "deleted last segment": lambda node: node.files("log")[-1].unlink(),
    "changed last segment": lambda node: overwrite(node.files("log")[-1], 300),
    "truncated last segment": lambda node: os.truncate(node.files("log")[-1], 100_000),
    "deleted identity": lambda node: (node.data / "identity").unlink(),
    "changed shutdown marker": lambda node: overwrite(node.data / "clean-shutdown", 4),
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_status_reports_damage_that_prevents_a_start(cluster, damage):
    [node] = cluster.start(cluster.add_group("a", numbers=[1]))
    for line in "SET a 1", "SAVE", "SET b 2":
        node.call(*line.split())
    node.stop()
    cluster.start([node])
    node.call("SET", "c", 3)
    cluster.await_health(node)
    time.sleep(3)  # it has read the intact files
    DAMAGE[damage](node)
    await_warning(cluster, node, node, "data directory")
    node.kill()
    assert node.start(may_exit=True).await_exit() == 2


@pytest.mark.parametrize("kind", ["log", "snapshot"])
def test_a_leader_that_exits_on_damage_advises_the_restart_that_repairs_it(cluster, kind):
    leader, lagging, _ = group = cluster.start(cluster.add_group("a"))
    cluster.make_leader(leader)
    lagging.stop()
    count = 12  # megabytes; more than the leader keeps in memory
    for number in range(count):
        leader.call("SET", number, cluster.random.randbytes(1 << 20))
    if kind == "snapshot":
        leader.call("SAVE")
        leader.stop()  # it would keep some entries before the snapshot for the follower
        leader.start()
    cluster.make_leader(leader)
    leader.may_exit = True
    overwrite(leader.files(kind)[-1], 500_000)
    lagging.start()
    assert leader.await_exit() == 70
    [last_words] = [line for line in leader.output().splitlines() if "fatal" in line]
    assert "damaged" in last_words and "Start this node again" in last_words and "backup" not in last_words

    leader.start()
    cluster.wait("the repair", lambda: "rejoined with id" in leader.output())
    cluster.await_group(group)
    assert cluster.wait("the data", lambda: leader.call("DBSIZE")) == count


def test_save_replaces_a_deleted_snapshot(cluster):
    node, peer, _ = cluster.start(cluster.add_group("a"))
    node.call("SAVE")
    cluster.wait("the snapshot", lambda: node.files("snapshot"))[0].unlink()
    await_warning(cluster, peer, node, "data directory")
    node.call("SAVE")
    cluster.await_health(peer)


def test_snapshots_and_compaction_are_not_taken_for_damage(cluster):
    [node] = cluster.start(cluster.add_group("a", "--retention=0", numbers=[1]))
    for round in range(150):
        node.call("SET", "key", os.urandom(cluster.random.choice([10, 200_000, 3_000_000])))
        if round % 20 == 0:
            node.call("SAVE")
        time.sleep(0.05)
    time.sleep(5)
    assert WARNING not in node.output()


@pytest.mark.xdist_group("syncs")
def test_a_large_snapshot_is_read_slowly_and_delays_neither_a_warning_nor_a_shutdown(cluster):
    [node] = cluster.start(cluster.add_group("a", "--retention=0", numbers=[1]))
    node.call("SET", 0, os.urandom(10_000_000))
    for key in range(1, 30):
        node.call("COPY", 0, key)

    def bytes_read():
        return int(Path(f"/proc/{node.child.pid}/io").read_text().split()[1])
    before, began = bytes_read(), time.monotonic()
    node.call("SAVE", timeout=60)
    time.sleep(5)
    assert 10e6 < bytes_read() - before < 70e6 + 4e6 * (time.monotonic() - began)
    began = time.monotonic()
    (node.data / "identity").unlink()
    await_warning(cluster, node, node, "data directory")
    node.stop()
    assert time.monotonic() - began < 20


def test_status_reports_options_that_prevent_a_start(cluster):
    config, password, certificates = (cluster.directory / name for name in ("troupe.conf", "password", "certificates"))
    cluster.password = "secret"
    password.write_text(cluster.password)
    config.write_text("log-level = info\n")
    cluster.admin("certificates", certificates, "a1", "a2", "a3")
    node, other, peer = group = cluster.add_group("a", "--password-file", password, "--peer-certs", certificates)
    node.arguments += ["--config", config]
    cluster.start(group)
    for file, text, victim, subject in [
            (config, "log-level = loud\n", node, "configuration"), (config, None, node, "configuration"),
            (config, "tls-cert = absent.pem\ntls-key = absent.key\n", node, ""),
            (password, "", other, "certificates or password file"),
            (certificates / "a2.key", None, other, "certificates or password file")]:
        original = file.read_text()
        file.unlink() if text is None else file.write_text(text)
        await_warning(cluster, peer, victim, subject)
        file.write_text(original)
        cluster.await_health(peer)


def test_status_reports_a_certificate_that_expires_while_it_is_in_use(cluster):
    files = cluster.directory / "certificates"
    cluster.admin("certificates", files, "a1", "a2", "a3")
    (files / "index").touch()
    (files / "ca.conf").write_text(f"[ca]\ndefault_ca = own\n[own]\ndatabase = {files}/index\nserial = {files}/serial\npolicy = names\n"
                                   "[names]\ncommonName = supplied\n")
    cluster.run("openssl", "req", "-new", "-key", files / "a1.key", "-subj", "/CN=a1", "-out", files / "request")
    cluster.run("openssl", "ca", "-batch", "-config", files / "ca.conf", "-rand_serial", "-md", "sha256", "-outdir", files,
                "-cert", files / "ca.pem", "-keyfile", files / "ca.key", "-in", files / "request", "-out", files / "a1.pem",
                "-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 20)))
    node, peer, _ = cluster.start(cluster.add_group("a", "--peer-certs", files))
    cluster.await_health(peer)
    await_warning(cluster, peer, node, "certificates")


@pytest.mark.xdist_group("syncs")
def test_the_longest_string_is_restarted_backed_up_imported_and_moved(cluster):
    a, b = (cluster.add_group(name, "--topology=sharded", "--maxmemory=2gb", numbers=[1]) for name in "ab")
    [source], [target], [imported] = a, b, cluster.add_group("c", "--maxmemory=2gb", numbers=[1])
    cluster.start(a, b, [imported])
    cluster.join_shards([a], [b])
    source.call("CONFIG", "SET", "max-slot-move-bytes", "1gb", "max-request-time-ms", 60_000)
    source.call("BITFIELD", "k", "SET", "i64", 2**32 - 1, -12345)

    def require_string(node):
        assert cluster.wait(f"the string on {node}", lambda: node.call("STRLEN", "k")) == 2**29 + 8
        assert node.call("BITFIELD_RO", "k", "GET", "i64", 2**32 - 1) == [-12345]
    source.call("SAVE")
    source.stop()
    require_string(source.start())
    cluster.admin("backup", source.address, cluster.directory / "backup")
    cluster.admin("import", source.address, "--one-shard", "--to", imported.address)
    require_string(imported)
    imported.kill()
    source.call("CLUSTER", "SETSLOT", source.call("CLUSTER", "KEYSLOT", "k"), "MIGRATING", target.call("CLUSTER", "MYID"))
    require_string(target)
