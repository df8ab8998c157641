"""Runs five nodes with aged data under faults, and checks every answer against a model."""

import argparse
import contextlib
import pathlib
import random
import signal
import sys
import time
import traceback

import pytest
import scratch
import verdict
from aging import AGED
from bank import Bank
from client import Clients
from faults import FAULTS, Faults
from harness import BIN
from model import Violation, require
from networks import Network
from power import NoPowerFailures, PoweredDisks, isolate_mounts
from servers import NODES, Servers, can_age
from tally import Tally

# A run goes on for at most this long after its time, while something has not happened yet.
OVERTIME_S = 300
REQUESTS_BETWEEN_FAULTS = 100
ATTEMPTS_MAX = 10


def fault_names(text: str) -> list[str]:
    names = [] if text == "none" else text.split(",")
    for name in names:
        if name not in FAULTS:
            raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(FAULTS)}")
    return names


def positive(text: str) -> int:
    if int(text) <= 0:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/torture", description=__doc__)
    add = parser.add_argument
    add("--seconds", type=positive, default=60, help="duration of requests and faults (60)")
    add("--seed", type=int, default=random.randrange(10**9), help="default: a new one")
    add("--bin", type=pathlib.Path, default=BIN, help="folder of multiraft and multiraftctl")
    add("--faults", type=fault_names, help=f"none, or of {','.join(FAULTS)}")
    add("--value-bytes", type=positive, default=800, help="average size of a value (800)")
    add("--disk-mb", type=positive, help="gives each node a tmpfs of this size; needs root")
    add("--secure", action="store_true", help="TLS everywhere, and a token with every request")
    add("flags", nargs="*", help="after --: further flags for the servers")
    arguments = parser.parse_args()
    if not (arguments.bin / "multiraft").is_file():
        parser.error(f"there is no {arguments.bin / 'multiraft'}: build it, or give --bin")
    arguments.faults_were_named = arguments.faults is not None
    if not arguments.faults_were_named:
        arguments.faults = list(FAULTS)
    return arguments


def leave_out(arguments: argparse.Namespace, fault: str, reason: object) -> None:
    """A run goes on without a fault that this machine cannot make, unless --faults names it."""
    if arguments.faults_were_named:
        sys.exit(f"scripts/torture: the fault {fault} is not possible: {reason}")
    print(f"SKIPPED: this run lacks the fault {fault}: {reason}", flush=True)
    arguments.faults.remove(fault)


def prepare_power_failures(arguments: argparse.Namespace) -> None:
    """Tries one on an empty disk, so that a run does not find out in the middle."""
    if "power-failure" not in arguments.faults:
        return
    if arguments.disk_mb:
        leave_out(arguments, "power-failure", "the tmpfs of --disk-mb cannot lose unsynced data")
        return
    folder = scratch.create()
    try:
        isolate_mounts()
        with contextlib.closing(PoweredDisks(folder, NODES)) as disks:
            disks.lose_power()
    except (NoPowerFailures, OSError) as reason:
        leave_out(arguments, "power-failure", reason)
    finally:
        scratch.remove(folder)


def network_for(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> Network | None:
    if "partition" not in arguments.faults:
        return None
    try:
        network: Network = stack.enter_context(Network(NODES))
        return network
    except pytest.skip.Exception as reason:
        leave_out(arguments, "partition", reason)
        return None


class Run:
    def __init__(self, arguments: argparse.Namespace, network: Network | None) -> None:
        self.seconds: int = arguments.seconds
        self.fault_names: list[str] = arguments.faults
        self.aged = can_age(arguments.bin)
        flags = [*(AGED if self.aged else ()), *arguments.flags]
        self.tally = Tally()
        programs = arguments.bin.resolve()
        self.servers = Servers(programs, flags, arguments.disk_mb or 0, arguments.secure, network)
        self.clients = Clients(
            self.servers.nodes, arguments.seed, arguments.value_bytes, self.tally
        )
        self.faults = Faults(self.servers, self.clients, arguments.seed)
        self.bank = Bank(self.servers.nodes, clients=2, pause_s=0.01)
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:7.1f} s  {text}", flush=True)

    def missing(self) -> list[str]:
        faults = [name for name in self.fault_names if not self.tally.events[f"fault: {name}"]]
        return faults + self.clients.missing()

    def inject(self, name: str) -> None:
        for _ in range(ATTEMPTS_MAX):
            if FAULTS[name](self.faults):
                self.tally.event(f"fault: {name}")
                self.say(f"{name}; {self.tally.total} requests so far")
                return
            self.clients.wait_requests(10)
        self.say(f"{name} was declined")

    def torment(self) -> None:
        """Every fault has its turn before one is repeated."""
        end = time.monotonic() + self.seconds
        turns: list[str] = []
        while time.monotonic() < end or self.missing():
            require(time.monotonic() < end + OVERTIME_S, f"never happened: {self.missing()}")
            turns = turns or self.faults.chance.sample(self.fault_names, len(self.fault_names))
            if turns:
                self.inject(turns.pop())
            self.clients.wait_requests(REQUESTS_BETWEEN_FAULTS)
            self.bank.check()
            for node in self.servers.nodes:
                self.servers.inspect(node)

    def run(self) -> None:
        if not self.aged:
            self.say("this program has no flags for small table files")
        if "power-failure" in self.fault_names:
            self.servers.use_powered_disks()
        self.servers.start_cluster()
        self.faults.prepare()
        has_bank = self.servers.have_transactions_across_ranges()
        if has_bank:
            self.bank.open()
        self.clients.start(meets_old_nodes=not has_bank)
        self.clients.wait_filled()
        self.say("the keys are written")
        self.torment()
        self.clients.stop()
        self.clients.raise_failure()
        if has_bank:
            self.bank.close()
        for name, count in self.bank.counts.items():
            self.tally.event(f"bank: {name}", count)
        self.say(verdict.check_data(self.servers, self.clients.models()))
        self.say(verdict.check_resources(self.servers, self.clients.models(), self.aged))
        for name, count in self.servers.counts.items():
            self.tally.event(name, count)
        required = ["change checked by a watch", "request forwarded to a range"]
        required += ["bank: transfer", "bank: audit"] * has_bank
        if not self.servers.security_mode:  # A secure node forwards instead.
            required.append("redirect")
        for name in required + ["read from a cold cache"] * self.aged:
            require(self.tally.events[name], f"never happened: {name}")


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"seed {arguments.seed}, {arguments.seconds} s", flush=True)
    prepare_power_failures(arguments)
    network = contextlib.ExitStack()
    run = Run(arguments, network_for(arguments, network))
    failure = "interrupted"
    try:
        run.run()
        failure = ""
    except (Violation, AssertionError) as violation:
        failure = str(violation)
    except (Exception, KeyboardInterrupt):
        failure = traceback.format_exc()
    finally:
        run.clients.stop()
        run.bank.stop()
        run.servers.close(failed=bool(failure))
        network.close()
    print(run.tally.report([node.id for node in run.servers.nodes]))
    run.say(f"FAILED with seed {arguments.seed}: {failure}" if failure else "passed")
    return 1 if failure else 0


if __name__ == "__main__":
    sys.exit(main())
