"""Names with several addresses, nodes that move, and the sockets of a killed node."""
import os
import socket
import urllib.request

import pytest


def with_dead_addresses(cluster, ports):
    """Returns a command under which the name `several` leads to three addresses that drop packets, and then to 127.0.0.7."""
    hosts = cluster.directory / "hosts"
    hosts.write_text("".join(f"127.0.0.{host} several\n" for host in (4, 5, 6, 7)))
    for address in [(f"127.0.0.{host}", port) for host in (4, 5, 6) for port in ports]:
        cluster.enter_context(socket.create_server(address, backlog=0))
        cluster.enter_context(socket.create_connection(address))  # fills the listener's queue
    wrapper = ["unshare", "-rm", "sh", "-c", f'mount --bind {hosts} /etc/hosts && RESOLV_MULTI=on exec "$@"', "sh"]
    if cluster.run(*wrapper, "true", check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    return wrapper


def test_the_tools_pass_over_addresses_that_drop_packets(cluster):
    [node] = cluster.add_group("a", "--bind", "127.0.0.7", numbers=[1])
    node.host = "127.0.0.7"
    admin = [*with_dead_addresses(cluster, [node.port]), cluster.programs / "troupe-admin"]
    cluster.start([node])
    cluster.await_health(node)
    cluster.run(*admin, "status", f"several:{node.port}")
    cluster.run(*admin, "backup", f"several:{node.port}", cluster.directory / "backup")


def test_a_node_joins_through_names_whose_first_addresses_drop_packets(cluster):
    group = cluster.add_group("a", "--bind", "127.0.0.7")
    wrapper = with_dead_addresses(cluster, [node.port + 10000 for node in group])
    for node in group:
        node.host, node.peer_address, node.wrapper = "127.0.0.7", f"several:{node.port + 10000}", wrapper
    joiner = group.pop()
    cluster.start(group)
    group.append(joiner)
    joiner.start()
    cluster.await_group(group)


def start_at(cluster, node, address, witness):
    """Starts the node with a list in which only its own entry has changed, and waits until it has caught up."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(node, "peer_address", address)
        patch.setattr(node, "arguments", ["--peer-port", address.split(":")[1]])
        node.start()
    cluster.wait(f"the address of {node}", lambda: address in " ".join(witness.members()))
    cluster.wait(f"a write through {node}", lambda: node.call("SET", "key", "value"))


@pytest.mark.parametrize("have_met", [True, False])
def test_two_nodes_that_have_moved_serve_without_the_third(cluster, have_met):
    first, second, third = cluster.start(cluster.add_group("a"))
    addresses = {node: f"127.0.0.1:{cluster.reserve_port()}" for node in (first, second)}
    if have_met:
        for node, address in addresses.items():
            node.stop()
            start_at(cluster, node, address, third)
        cluster.compare_checksums(third)  # a snapshot replaces the entries with the old addresses
    first.kill()
    second.kill()
    start_at(cluster, first, addresses[first], third)
    first.kill()
    start_at(cluster, second, addresses[second], third)
    third.kill()
    start_at(cluster, first, addresses[first], second)


def test_no_thread_has_a_lower_priority(cluster):
    """On a busy core, such a thread keeps the sockets of a killed node open for seconds."""
    port = cluster.reserve_port()
    [node] = cluster.start(cluster.add_group("a", "--http-port", port, numbers=[1]))
    urllib.request.urlopen(f"http://127.0.0.1:{port}/livez").close()
    threads = os.listdir(f"/proc/{node.child.pid}/task")
    assert len({os.getpriority(os.PRIO_PROCESS, int(thread)) for thread in threads}) == 1
