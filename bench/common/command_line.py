"""The flags that the benchmarks have in common."""

import argparse
import pathlib
import signal
import sys

import idempotency_keys
import load
import storage


def numbers(text):
    return sorted({int(word) for word in text.split(",")})


class Parser(argparse.ArgumentParser):
    """`quick` has the defaults of --quick; flags that are given take precedence over them."""

    def __init__(self, description, *, seconds, rounds, quick, server_flags=True):
        super().__init__(
            description=description, formatter_class=argparse.RawDescriptionHelpFormatter
        )
        self.quick = quick
        profile = " ".join(f"--{name.replace('_', '-')} {value}" for name, value in quick.items())
        self.add_argument("--quick", action="store_true", help=f"a short run: {profile}")
        if seconds is not None:
            self.add("--seconds", seconds, "duration of each measurement")
        self.add("--rounds", rounds, "the tables show their median")
        self.add_argument(
            "--server",
            action="append",
            default=[],
            metavar="NAME=FOLDER",
            help="once for each build to compare; FOLDER is its build/release/bin",
        )
        self.add_argument(
            "--before", metavar="FOLDER", help="the programs of an older build, to compare with"
        )
        if server_flags:
            self.add_argument(
                "--flag", action="append", default=[], help="for the nodes: --flag=-workers=1"
            )
        self.add_argument(
            "--no-idempotency-keys",
            action="store_true",
            help=f"send writes without them, as {idempotency_keys.SWITCH}=0 does",
        )
        where = "disk: in --dir; fast: on a loop device on tmpfs (needs root); memory: on tmpfs"
        self.add("--storage", "disk", where, type=str, choices=storage.KINDS)
        self.add("--dir", storage.DISK, "a folder on the disk to measure", type=str)
        self.add_argument("--json", type=pathlib.Path, metavar="FILE", help="for all figures")

    def add(self, flag, default, meaning, type=int, **more):
        self.add_argument(flag, default=default, type=type, help=f"{meaning} [{default}]", **more)

    def add_subset(self, flag, choices):
        def subset(text):
            if not set(text.split(",")) <= set(choices):
                raise argparse.ArgumentTypeError(f"choose from {','.join(choices)}")
            return text.split(",")

        self.add(flag, ",".join(choices), "any of", type=subset)

    def parse(self):
        """Also makes SIGTERM end the program in an orderly way, which removes its files."""
        signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
        if self.parse_args().quick:
            self.set_defaults(**self.quick)
        options = self.parse_args()
        if options.no_idempotency_keys:
            idempotency_keys.enable(False)
        if options.before:
            own = options.server or [f"multiraft={load.harness.BIN}"]
            options.server = [f"before={options.before}", *own]
        return options
