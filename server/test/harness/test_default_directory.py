"""Without --data, a server does not start empty beside the data of a stopped one."""
from node import Server


def plain_server(cluster, name, *arguments):
    server = Server(cluster, name, ["env", "-C", cluster.directory, cluster.programs / "troupe-server", *arguments])
    server.arguments += ["--port", server.port]
    return server


def start(cluster, server):
    server.start()
    cluster.wait(f"{server} to serve", lambda: server.call("DBSIZE") >= 0)
    return server


def test_another_port_is_refused_beside_a_stopped_server(cluster):
    first = start(cluster, plain_server(cluster, "first"))
    first.call("SET", "key", "value")
    first.kill()
    moved = plain_server(cluster, "moved")
    cluster.wait_seconds = 10
    assert moved.start(may_exit=True).await_exit() == 2
    assert f"--data troupe-{first.port}" in moved.output() and f"--data troupe-{moved.port}" in moved.output()
    assert not (cluster.directory / f"troupe-{moved.port}").exists()
    moved.arguments += ["--data", f"troupe-{first.port}"]
    assert start(cluster, moved).call("GET", "key") == b"value"


def test_several_servers_share_a_folder(cluster):
    for name in ("troupe-1", "troupe-backup"):  # neither is the directory of a server
        (cluster.directory / name).mkdir()
    (cluster.directory / "troupe-backup/identity").touch()
    first, second = (start(cluster, plain_server(cluster, name)) for name in ("first", "second"))
    first.stop()
    second.stop()
    start(cluster, second)
    start(cluster, plain_server(cluster, "volatile", "--in-memory"))
    third = plain_server(cluster, "third")
    third.arguments += ["--data", f"troupe-{third.port}"]
    start(cluster, third).stop()
    del third.arguments[-2:]
    start(cluster, third)
