"""Machines in zones that are far apart. It must run in the sandbox.

All machines are on one bridge. A machine sends the packets for other zones to the bridge's own
hardware address, so that this namespace routes them through the delay line. The applications, the
proxy and the operator run in this namespace, and reach every machine without a delay.
"""

import pathlib
import subprocess
import sys

from harness import launch
from networks import NOBODY, Network, ip
from sandbox import CannotRun

ROUND_TRIP_MS = 50
MACHINES_MAX = 250
MTU = "9000"
ROUTER = "02:00:00:00:00:fe"
TUNNEL = "distance"
TABLE = "100"


class ZonedNetwork(Network):
    def __init__(self) -> None:
        super().__init__(0)
        self.zones: dict[int, str] = {}
        self.unplugged: list[int] = []
        self.own_address = f"{self.subnet}.254"
        try:
            ip("link", "add", self.name, "address", ROUTER, "mtu", MTU, "up", "type", "bridge")
            ip("tuntap", "add", TUNNEL, "mode", "tun")
        except subprocess.CalledProcessError as error:
            command = " ".join(error.cmd)
            raise CannotRun(f"`{command}` fails ({error.stderr.strip()}); run it as root") from None
        ip("addr", "add", f"{self.own_address}/24", "dev", self.name)
        ip("link", "set", TUNNEL, "mtu", MTU, "txqueuelen", "10000", "up")
        ip("route", "add", "default", "dev", TUNNEL, "table", TABLE)
        settings = pathlib.Path("/proc/sys/net/ipv4")
        (settings / "ip_forward").write_text("1")
        for name in ("rp_filter", "send_redirects"):
            for path in settings.glob(f"conf/*/{name}"):
                path.write_text("0")

    def add_latency(self, log: pathlib.Path) -> subprocess.Popen[bytes]:
        program = pathlib.Path(__file__).with_name("delay_line.py")
        process: subprocess.Popen[bytes]
        process = launch([sys.executable, program, TUNNEL, str(ROUND_TRIP_MS // 2)], log)
        ip("rule", "add", "iif", self.name, "lookup", TABLE)
        return process

    def address(self, number: int) -> str:
        return f"{self.subnet}.{number % MACHINES_MAX + 1}"

    def hardware(self, number: int) -> str:
        return f"02:00:00:00:00:{number % MACHINES_MAX + 1:02x}"

    def point(self, a: int, b: int, hardware: str) -> None:
        is_routed = hardware != NOBODY and self.zones[a] != self.zones[b]
        super().point(a, b, ROUTER if is_routed else hardware)

    def attach(self, number: int, zone: str) -> None:
        self.add(number)
        ip("link", "set", self.outside(number), "mtu", MTU)
        ip("-n", self.namespace(number), "link", "set", "eth0", "mtu", MTU)
        # Without permanent entries, a failed ARP request would tell a sender about an outage.
        ip("neigh", "replace", self.address(number), "lladdr", self.hardware(number),
           "dev", self.name, "nud", "permanent")
        ip("-n", self.namespace(number), "neigh", "replace", self.own_address, "lladdr", ROUTER,
           "dev", "eth0", "nud", "permanent")
        others = list(self.zones)
        self.zones[number] = zone
        for other in others:
            self.point(number, other, self.hardware(other))
            self.point(other, number, self.hardware(number))

    def detach(self, number: int) -> None:
        del self.zones[number]
        ip("link", "del", self.outside(number))
        ip("netns", "del", self.namespace(number))

    def unplug(self, number: int) -> None:
        """Drops all packets from and to this machine, including those of clients."""
        ip("link", "set", self.outside(number), "nomaster")
        self.unplugged.append(number)

    def heal(self) -> None:
        super().heal()
        while self.unplugged:
            ip("link", "set", self.outside(self.unplugged.pop()), "master", self.name)
