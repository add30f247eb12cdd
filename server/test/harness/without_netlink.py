"""Runs a command that cannot open netlink sockets, as under systemd's RestrictAddressFamilies. See seccomp(2)."""
import ctypes
import errno
import os
import platform
import socket
import struct
import sys

LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
RETURN_ERRNO, ALLOW = 0x0005_0000, 0x7FFF_0000
SET_SECCOMP, SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2
SOCKET_CALL = {"x86_64": 41, "aarch64": 198}[platform.machine()]
FILTER = [(LOAD, 0, 0, 0),  # the number of the call
          (JUMP_IF_EQUAL, 0, 3, SOCKET_CALL),
          (LOAD, 0, 0, 16),  # its first argument
          (JUMP_IF_EQUAL, 0, 1, socket.AF_NETLINK),
          (RETURN, 0, 0, RETURN_ERRNO | errno.EAFNOSUPPORT),
          (RETURN, 0, 0, ALLOW)]

code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in FILTER))
program = struct.pack("HP", len(FILTER), ctypes.addressof(code))
prctl = ctypes.CDLL(None).prctl
if prctl(SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 or prctl(SET_SECCOMP, MODE_FILTER, program, 0, 0) != 0:
    sys.exit("cannot install the filter")
os.execvp(sys.argv[1], sys.argv[1:])
