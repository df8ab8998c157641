"""Runs applications on six nodes in three zones, under faults and the procedures of the manual."""

import argparse
import pathlib
import random
import resource
import shutil
import subprocess
import sys
import time
import traceback
from collections.abc import Iterator

import nginx
import sandbox
from applications import build_programs
from deployment import Finding
from harness import BIN, ROOT
from rig import Rig, Settings
from sandbox import CannotRun
from steps import SHORT_STEPS, STEPS

TOOLS = ("ip", "go", "node", "openssl", "etcdctl")
CANNOT_RUN_STATUS = 3


def positive(text: str) -> int:
    if int(text) <= 0:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def binaries(text: str) -> pathlib.Path:
    for name in ("multiraft", "multiraftctl"):
        if not pathlib.Path(text, name).is_file():
            raise argparse.ArgumentTypeError(f"{text} has no {name}; build it, or name a directory")
    return pathlib.Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "scripts/drill", description=__doc__, epilog=f"The steps are {', '.join(STEPS)}.")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--short", action="store_true", help=f"the form for CI: {', '.join(SHORT_STEPS)}")
    add("--seconds", type=positive, help="repeats the steps for this long; default: each step once")
    add("--minutes", type=positive, help="like --seconds")
    add = parser.add_argument
    add("--seed", type=int, default=random.randrange(10**9), help="default: a new one")
    add("--only", nargs="+", choices=STEPS, metavar="STEP", help="runs these steps, in this order")
    add("--bin", type=binaries, default=str(BIN), metavar="DIR",
        help="the directory of multiraft and multiraftctl")
    add("--old-bin", type=binaries, metavar="DIR",
        help="the binaries that the step upgrade starts from; default: the last release")
    add("--data-mb", type=positive, default=12, help="the size of the archive's data (12)")
    add("flags", nargs="*", help="after --: further flags for the servers")
    return parser.parse_args()


def last_release() -> pathlib.Path:
    done = subprocess.run([ROOT / "scripts/build_released"], stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise CannotRun("the last release cannot be built; name its binaries with --old-bin")
    return pathlib.Path(done.stdout.strip())


def plan(arguments: argparse.Namespace) -> Iterator[str]:
    """The upgrade comes first, because the other steps would otherwise test the last release."""
    given = arguments.only or (SHORT_STEPS if arguments.short else None)
    chance = random.Random(arguments.seed)
    seconds = arguments.seconds or 60 * (arguments.minutes or 0)
    end = time.monotonic() + seconds
    while True:
        shuffled = chance.sample(list(STEPS), len(STEPS))
        shuffled.sort(key=lambda name: name != "upgrade")
        for name in given or shuffled:
            yield name
            if seconds and time.monotonic() > end:
                return
        if not seconds:
            return


def run_steps(rig: Rig, arguments: argparse.Namespace) -> None:
    rig.start()
    for name in plan(arguments):
        with rig.phase(name):
            STEPS[name](rig)
            rig.check_export()
        if not arguments.short:
            with rig.phase("loss of a zone"):
                rig.check_zone_loss()
    if arguments.short:
        with rig.phase("loss of a zone"):
            rig.check_zone_loss()
    rig.finish()


def cpu_seconds() -> float:
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def drill(settings: Settings, arguments: argparse.Namespace) -> int:
    rig = Rig(settings)
    failure = ""
    try:
        run_steps(rig, arguments)
    except Finding as finding:
        failure = str(finding)
    except Exception:
        failure = traceback.format_exc()
    finally:
        rig.close(failed=bool(failure))
    if rig.longest_waits:
        print(rig.table_of_waits())
    verdict = f"FAILED: {failure}" if failure else "passed"
    rig.say(f"seed {settings.seed}, {cpu_seconds():.0f} s of CPU time: {verdict}")
    return 1 if failure else 0


def main() -> int:
    arguments = parse_arguments()
    print(f"seed {arguments.seed}", flush=True)
    try:
        missing = [tool for tool in TOOLS if not shutil.which(tool)] + ["nginx"] * (not nginx.NGINX)
        if missing:
            raise CannotRun(f"it needs {', '.join(missing)}; run scripts/deps")
        names = arguments.only or (SHORT_STEPS if arguments.short else STEPS)
        first = (arguments.old_bin or last_release()) if "upgrade" in names else arguments.bin
        settings = Settings(
            arguments.seed, arguments.bin, first, arguments.data_mb, arguments.flags)
        build_programs()
        return sandbox.run(lambda: drill(settings, arguments))
    except CannotRun as reason:
        print(f"scripts/drill is skipped, because {reason}", file=sys.stderr)
        return CANNOT_RUN_STATUS


if __name__ == "__main__":
    sys.exit(main())
