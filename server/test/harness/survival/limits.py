"""Limits on the memory of a node. Each is a context in which a command prefix imposes it."""
import contextlib
import os
import pathlib


@contextlib.contextmanager
def ulimit(size, _name):
    yield ["prlimit", f"--data={size}"]


def parent_control_group():
    if "TROUPE_CGROUP" in os.environ:
        return pathlib.Path(os.environ["TROUPE_CGROUP"])
    groups = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    return pathlib.Path("/sys/fs/cgroup" + ("/memory" + groups["memory"] if "memory" in groups else groups.get("", "")))


@contextlib.contextmanager
def cgroup(size, name):
    parent = parent_control_group()
    if (parent / "cgroup.subtree_control").exists():
        (parent / "cgroup.subtree_control").write_text("+memory")
        limit, swap, no_swap = "memory.max", "memory.swap.max", 0
    else:
        limit, swap, no_swap = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", size
    group = parent / f"troupe-survival-{os.getpid()}-{name}"
    group.mkdir()
    try:
        (group / limit).read_text()  # any other directory would let the next line create the file
        (group / limit).write_text(str(size))
        if (group / swap).exists():
            (group / swap).write_text(str(no_swap))
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]
    finally:
        group.rmdir()
