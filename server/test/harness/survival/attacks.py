"""Short requests that need much memory."""
from client import command

BITMAP_SCRIPT = "redis.call('BITOP', 'AND', 'tmp', 'a', 'b') return redis.call('BITCOUNT', 'tmp')"


def limit_memory(group, size):
    for node in group:
        node.wrapper = ["prlimit", f"--data={size}"]
    return group


def write_bitmaps(node):
    """Writes the 25 MB that BITMAP_SCRIPT reads, and allows a busy machine the time to run it often."""
    node.call("CONFIG", "SET", "max-request-time-ms", 600_000, "max-script-time-ms", 600_000)
    for key in "ab":
        node.call("SETBIT", key, 100_000_000, 1)


def transact(node, commands):
    with node.connect() as connection:
        return connection.pipeline([command("MULTI"), *commands, command("EXEC")])


def replace_bitmap_in_scripts(node):
    """One transaction discards 1.1 GB."""
    return transact(node, [command("EVAL", BITMAP_SCRIPT, 0)] * 90)
