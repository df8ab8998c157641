"""Returns each packet that is routed to a tunnel device to the kernel, after a delay.

    delay_line.py DEVICE MILLISECONDS

This does the work of netem, which many kernels for virtual machines lack.
"""

import collections
import contextlib
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
PACKET_BYTES_MAX = 65536
PACKETS_MAX = 20_000
# Handling the packets of this period together saves most of the wake-ups.
TICK_S = 0.002


def main() -> None:
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", sys.argv[1].encode(), IFF_TUN_NO_PI))
    # A real network does not slow down when its machines are busy.
    with contextlib.suppress(PermissionError):
        os.nice(-10)
    # On average, a packet waits for half a tick at each end of the queue.
    delay_s = int(sys.argv[2]) / 1000 - TICK_S
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        if queue:
            time.sleep(TICK_S)
        else:
            select.select([device], [], [])
        now = time.monotonic()
        try:
            while len(queue) < PACKETS_MAX:
                queue.append((now + delay_s, os.read(device, PACKET_BYTES_MAX)))
        except BlockingIOError:
            pass
        while queue and queue[0][0] <= now:
            os.write(device, queue.popleft()[1])


if __name__ == "__main__":
    main()
