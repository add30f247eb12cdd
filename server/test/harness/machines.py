"""Gives each node its own network namespace, volume and certificate, so that each can fail alone. Requires root."""
import contextlib
import ctypes
import os
import secrets
import shutil

import pytest

CLONE_FS, CLONE_NEWNS, CLONE_NEWNET = 0x200, 0x20000, 0x40000000
PEERS = "10.77.0.0/24"  # NAME.peers. Clients use NAME, in 10.78.0.0/24, so that faults can single out the peers' traffic


@contextlib.contextmanager
def private_namespaces():
    """Gives this thread its own network and mounts, which end with the last process that has them."""
    libc, directory = ctypes.CDLL(None, use_errno=True), os.getcwd()
    with open("/proc/thread-self/ns/net") as network, open("/proc/thread-self/ns/mnt") as mounts:
        if libc.unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
            pytest.fail(f"this test requires root, to create namespaces: {os.strerror(ctypes.get_errno())}", pytrace=False)
        try:
            yield
        finally:
            assert libc.unshare(CLONE_FS) == libc.setns(network.fileno(), 0) == libc.setns(mounts.fileno(), 0) == 0
            os.chdir(directory)


class Machines:
    def __init__(self, cluster, volume="300m"):
        """Takes over the nodes of the cluster, which must not have started."""
        self.cluster, self.volume = cluster, volume
        self.hosts, self.hosts_file = {"localhost": "127.0.0.1"}, cluster.directory / "hosts"
        cluster.enter_context(private_namespaces())
        cluster.callback(self.keep_data)
        self.hosts_file.touch()
        self.run("mount --make-rprivate /", "mkdir -p /run/netns", "mount -t tmpfs netns /run/netns", "ip link set lo up",
                 "ip link add switch type bridge", "ip address add 10.78.0.1/24 dev switch", "ip link set switch up")
        cluster.run("mount", "--bind", self.hosts_file, "/etc/hosts")
        cluster.admin("certificates", cluster.directory / "certificates", *cluster.nodes)
        cluster.password, cluster.reply_seconds = secrets.token_hex(16), 10
        (cluster.directory / "password").write_text(cluster.password + "\n")
        for number, node in enumerate(cluster.nodes, 11):
            self.add(node, number)

    def run(self, *commands):
        for line in commands:
            self.cluster.run(*line.split())

    def run_on(self, node, line, check=True):
        return self.cluster.run("ip", "netns", "exec", node, *line.split(), check=check)

    def add(self, node, number):
        node.data.mkdir()
        self.cluster.run("mount", "-t", "tmpfs", "-o", f"size={self.volume}", "troupe", node.data)
        self.run(f"ip netns add {node}", f"ip link add v-{node} type veth peer name eth0 netns {node}",
                 f"ip link set v-{node} master switch up", f"ip -netns {node} link set eth0 up", f"ip -netns {node} link set lo up")
        self.set_address(node, node.name, f"10.78.0.{number}")
        self.set_address(node, f"{node}.peers", f"10.77.0.{number}")
        node.host, node.port, node.peer_address, node.data = node.name, 6379, f"{node}.peers:16379", node.data / "store"
        node.wrapper = ["ip", "netns", "exec", node.name, *node.wrapper]
        node.arguments += ["--bind", "0.0.0.0", "--advertise", node.name, "--advertise-peer", f"{node}.peers",
                           "--password-file", self.cluster.directory / "password",
                           "--peer-certs", self.cluster.directory / "certificates",
                           "--read-consistency", os.environ.get("TROUPE_READ_CONSISTENCY", "quorum")]

    def set_address(self, node, host, address):
        self.run_on(node, f"ip address add {address}/24 dev eth0")
        self.hosts[host] = address
        with self.hosts_file.open("r+") as file:  # it never shrinks, so a reader never finds it empty
            file.write("".join(f"{address} {host}\n" for host, address in self.hosts.items()))

    def peer_ip(self, node):
        return self.hosts[f"{node}.peers"]

    def resize(self, node, size, check=True):
        self.cluster.run("mount", "-o", f"remount,size={size}", node.data.parent, check=check)

    def keep_data(self):
        """The volumes end with the namespace."""
        for node in self.cluster.nodes:
            if self.cluster.failure and node.data.exists():
                shutil.copytree(node.data, self.cluster.directory / f"{node}.store")
