"""Machines of their own for the nodes of a test: a network namespace each, joined by a bridge, in
which one direction between two of them can be cut.

A cut is a wrong hardware address in the sender's neighbour table: packets leave and reach nobody,
silently, as on a broken path. It needs nothing but iproute2 and root.
"""

import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import reserve

NOBODY = "02:00:00:00:ff:ff"


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True, capture_output=True, text=True)


def remove_abandoned_namespaces():
    """Removes the namespaces of test processes that were killed before they could clean up."""
    for path in Path("/run/netns").glob("mrt*"):
        name = re.fullmatch(r"mrt\d+-(?P<pid>\d+)-\d+", path.name)
        if name and not Path("/proc", name["pid"]).exists():
            subprocess.run(["ip", "netns", "del", path.name], capture_output=True)


class Network:
    """Use as a context manager, around everything that runs in it."""

    def __init__(self, size):
        self.size = size
        number, self.reservation = reserve("network", range(64 * 256))
        self.name = f"mrt{number}"
        self.subnet = f"10.{64 + number // 256}.{number % 256}"
        self.cuts = set()

    def __enter__(self):
        if os.geteuid() != 0:
            pytest.skip("network namespaces need root")
        self.remove()  # What a killed run may have left.
        remove_abandoned_namespaces()
        try:
            ip("link", "add", self.name, "type", "bridge")
        except (OSError, subprocess.CalledProcessError) as error:
            pytest.skip(f"no bridges here: {getattr(error, 'stderr', error)}")
        try:
            ip("addr", "add", f"{self.subnet}.254/24", "dev", self.name)
            ip("link", "set", self.name, "up")
            for number in range(1, self.size + 1):
                self.add(number)
            for a in range(1, self.size + 1):
                for b in range(1, self.size + 1):
                    if a != b:
                        self.point(a, b, self.hardware(b))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.remove()
        self.reservation.close()

    def remove(self):
        for number in range(1, self.size + 1):
            # The end of a namespace takes its links with it, but later: their names are still taken
            # when the next test wants them.
            subprocess.run(["ip", "link", "del", self.outside(number)], capture_output=True)
            subprocess.run(["ip", "netns", "del", self.namespace(number)], capture_output=True)
        subprocess.run(["ip", "link", "del", self.name], capture_output=True)

    def namespace(self, number):
        """The name has our process ID, because an isolated run may reserve the same number."""
        return f"{self.name}-{os.getpid()}-{number}"

    def outside(self, number):
        """The end of the node's cable that is in the bridge."""
        return f"{self.name}p{number}"

    def address(self, number):
        return f"{self.subnet}.{number}"

    def hardware(self, number):
        return f"02:00:00:00:00:{number:02x}"

    def add(self, number):
        namespace, outside = self.namespace(number), self.outside(number)
        ip("netns", "add", namespace)
        ip("link", "add", outside, "type", "veth", "peer", "name", "eth0", "netns", namespace)
        ip("link", "set", outside, "master", self.name, "up")
        ip("-n", namespace, "link", "set", "eth0", "address", self.hardware(number), "up")
        ip("-n", namespace, "link", "set", "lo", "up")
        ip("-n", namespace, "addr", "add", f"{self.address(number)}/24", "dev", "eth0")

    def point(self, a, b, hardware):
        ip("-n", self.namespace(a), "neigh", "replace", self.address(b), "lladdr", hardware,
           "dev", "eth0", "nud", "permanent")

    def cut(self, a, b):
        """What a sends does not reach b any more."""
        if a != b:
            self.point(a, b, NOBODY)
            self.cuts.add((a, b))

    def isolate(self, number):
        for other in range(1, self.size + 1):
            self.cut(number, other)
            self.cut(other, number)

    def part(self, one_side, other_side):
        """Nothing passes between the two."""
        for a in one_side:
            for b in other_side:
                self.cut(a, b)
                self.cut(b, a)

    def split(self, one_side):
        """Between these and all others nothing passes."""
        self.part(one_side, [n for n in range(1, self.size + 1) if n not in one_side])

    def heal(self):
        for a, b in self.cuts:
            self.point(a, b, self.hardware(b))
        self.cuts.clear()
