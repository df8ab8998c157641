"""A disk with a high latency that serves any number of reads at once, like a network volume."""

import pathlib
import struct

from preload import preload


class SlowDisk:
    """Nodes use it if they start with `env`. At first it adds no latency."""

    def __init__(self, directory: pathlib.Path) -> None:
        source = pathlib.Path(__file__).with_suffix(".c").read_text()
        self._state = directory / "slow_disk.state"
        self._state.write_bytes(struct.pack("3i", 0, 0, 0))
        self.env = {**preload(directory / "slow_disk.so", source), "SLOW_DISK": str(self._state)}

    def set_latency(self, milliseconds: int, *, stalled: bool = False) -> None:
        """The latency must be below a second. While the disk is stalled, no delayed read ends."""
        with self._state.open("r+b") as file:
            file.write(struct.pack("2i", milliseconds, stalled))

    def waiting_reads(self) -> int:
        return int(struct.unpack("3i", self._state.read_bytes())[2])
