"""A seeded operator follows the manual under load, and checks what the cluster has promised."""

import argparse
import pathlib
import random
import signal
import sys
import time
from collections.abc import Iterator

import maintenance
import recoveries
import restores
from deployment import Deployment, Finding, fetch
from harness import BIN
from routine import Operator
from workload import Workload

PROCEDURES = {
    "rolling-restart": maintenance.rolling_restart,
    "slow-restart": maintenance.slow_restart,
    "replace-node": maintenance.replace_node,
    "replace-disk": maintenance.replace_disk,
    "restore": restores.restore,
    "restore-at-start": restores.restore_at_start,
    "restore-group": restores.restore_group,
    "recover": recoveries.recover,
    "recover-and-return": recoveries.recover_and_return,
    "rebuild-registry": recoveries.rebuild_registry,
}
BEGAN = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:7.1f} s  {text}", flush=True)


def procedure_names(text: str) -> list[str]:
    for name in text.split(","):
        if name not in PROCEDURES:
            raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(PROCEDURES)}")
    return text.split(",")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/torture --drills", description=__doc__)
    add = parser.add_argument
    add("--seconds", type=int, default=0, help="repeat for this long; default: each procedure once")
    add("--seed", type=int, default=random.randrange(10**9), help="default: a new one")
    add("--bin", type=pathlib.Path, default=BIN, help="directory of multiraft and multiraftctl")
    add("--only", type=procedure_names, default=list(PROCEDURES), help=", ".join(PROCEDURES))
    add("--rate", type=int, default=20, help="writes per second, at most (20)")
    add("--keep-going", action="store_true", help="after a finding, continue with a new cluster")
    add("flags", nargs="*", help="after --: further flags for the servers")
    arguments = parser.parse_args()
    if arguments.rate < 1:
        parser.error("--rate must be at least 1")
    if not (arguments.bin / "multiraft").is_file():
        parser.error(f"there is no {arguments.bin / 'multiraft'}: build it, or give --bin")
    return arguments


def schedule(names: list[str], seconds: int, chance: random.Random) -> Iterator[str]:
    """Every procedure has its turn before one is repeated."""
    yield from chance.sample(names, len(names))
    while True:
        for name in chance.sample(names, len(names)):
            if time.monotonic() - BEGAN >= seconds:
                return
            yield name


def drill(arguments: argparse.Namespace, names: Iterator[str], chance: random.Random) -> str:
    """Runs procedures on one cluster. Returns the first finding, or nothing if there is none."""
    name = next(names, "")
    if not name:
        return ""
    nodes = Deployment(arguments.bin.resolve(), arguments.flags, chance, say)
    workload = Workload(nodes, arguments.seed, arguments.rate)
    operator = Operator(nodes, workload)
    try:
        operator.install()
        while name:
            say(f"== {name}")
            PROCEDURES[name](operator)
            operator.finish(name)
            name = next(names, "")
        return ""
    except (Finding, AssertionError) as finding:
        say(f"FINDING: {finding}")
        for node in nodes.running:
            say(f"health of node {node.id}: {fetch(node, '/v1/health').get('reasons')}")
        return f"{name}: {finding}".splitlines()[0]
    finally:
        nodes.cluster.close(failed=bool(name))
        workload.close()
        checks = ", ".join(f"{count} {kind}" for kind, count in operator.oracles.checks.items())
        say(f"{workload.acknowledged} writes were acknowledged; checked: {checks or 'nothing'}")


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"seed {arguments.seed}", flush=True)
    chance = random.Random(arguments.seed)
    names = schedule(arguments.only, arguments.seconds, chance)
    findings = []
    while finding := drill(arguments, names, chance):
        findings.append(finding)
        if not arguments.keep_going:
            break
    for finding in findings:
        say(f"FAILED with seed {arguments.seed} in {finding}")
    if not findings:
        say("passed")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
