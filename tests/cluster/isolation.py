"""Gives this process and its children a network namespace of their own.

A node that is started with `:PORT` listens on every interface, and a node on a recorded state
directory connects to its former peers, whose addresses could belong to anybody by now. The
namespace keeps such nodes off the machine's network.
"""

import ctypes
import fcntl
import socket
import struct

CLONE_NEWUTS = 0x04000000
CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS = 0x8914
IFF_UP = 1


def isolate(keep_host_name: bool = False) -> bool:
    """Returns False if the system does not allow it, as it does not without root.

    By default the host name becomes `localhost`, because RocksDB writes it into each table file and
    a recording must not name the machine.
    """
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWUTS) != 0:
        return False
    if not keep_host_name:
        socket.sethostname("localhost")
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    return True
