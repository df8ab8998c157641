"""Gives this process and its children a network and a host name of their own.

A node that is started with `:PORT` listens on every interface. A recorded state directory remembers
the addresses of the other nodes, which could belong to anybody by now. Neither may involve the
network of the machine.
"""

import ctypes
import fcntl
import socket
import struct

CLONE_NEWUTS = 0x04000000
CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS = 0x8914
IFF_UP = 1


def isolate() -> bool:
    """False if the system does not allow it, as it does not without root."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWUTS) != 0:
        return False
    socket.sethostname("localhost")  # RocksDB writes it into each table file.
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    return True
