"""longest_wait.py PORT FILE: creates the file, writes until it is deleted, and prints the longest time that a SET took, with its retries."""
import contextlib
import pathlib
import socket
import sys
import time

PAUSE_SECONDS = 0.02


def try_write(port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(b"SET probe 1\r\n")
        return connection.recv(1000) == b"+OK\r\n"


port, flag, longest = int(sys.argv[1]), pathlib.Path(sys.argv[2]), 0
flag.touch()
while flag.exists():
    started = time.monotonic()
    while not try_write(port):
        time.sleep(PAUSE_SECONDS)
    longest = max(longest, time.monotonic() - started)
    time.sleep(PAUSE_SECONDS)
print(f"{longest * 1000:.0f} ms")
