"""A disk with a high latency that serves any number of reads at once, like a network volume."""

import pathlib
import struct
import subprocess


class SlowDisk:
    """Nodes use it if they start with `env`. At first it adds no latency."""

    def __init__(self, directory: pathlib.Path) -> None:
        library = directory / "slow_disk.so"
        source = pathlib.Path(__file__).with_suffix(".c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
        self._state = directory / "slow_disk.state"
        self._state.write_bytes(struct.pack("3i", 0, 0, 0))
        self.env = {"LD_PRELOAD": str(library), "SLOW_DISK": str(self._state)}

    def set_latency(self, milliseconds: int, *, stalled: bool = False) -> None:
        """The latency must be below a second. While the disk is stalled, no delayed read ends."""
        with self._state.open("r+b") as file:
            file.write(struct.pack("2i", milliseconds, stalled))

    def waiting_reads(self) -> int:
        return int(struct.unpack("3i", self._state.read_bytes())[2])
