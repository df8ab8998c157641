"""GCC, CMake and Node.js from conda-forge, for roots whose own versions are too old."""

import dataclasses
import platform
import shutil
from pathlib import Path

from roots import CACHE, ENVIRONMENT, Sandbox, run

GCC, CMAKE, NODE = "16", "4.4", "26"
IN_ROOT = "/opt/toolchain"


def create(prefix: Path, *arguments: str) -> None:
    assert shutil.which("micromamba"), "install micromamba, which gets the compiler for the roots"
    run("micromamba", "create", "--yes", "--prefix", prefix, "--override-channels",
        "--channel", "conda-forge", *arguments)


def installed() -> Path:
    """Returns a folder that is made once, and whose commands work when it is mounted at IN_ROOT."""
    folder = CACHE / f"toolchain-{GCC}-{CMAKE}-{NODE}"
    if (folder / "bin").exists():
        return folder
    shutil.rmtree(folder, ignore_errors=True)
    machine = platform.machine()
    target = "linux-64" if machine == "x86_64" else f"linux-{machine}"
    # The compiler has its own prefix and no dependencies, so that it finds Debian's glibc and
    # libraries instead of those of conda-forge.
    parts = [f"{part}_{target}" for part in ("gcc_impl", "gxx_impl", "libgcc-devel",
                                             "libstdcxx-devel")]
    create(folder / "gcc", "--no-deps", f"binutils_impl_{target}", f"ld_impl_{target}",
           *(f"{part}={GCC}" for part in [*parts, "libgcc", "libstdcxx"]))
    create(folder / "tools", f"cmake={CMAKE}", f"nodejs={NODE}")

    commands = folder / "bin.unfinished"
    commands.mkdir()
    for name in ("cc", "c++", "gcc", "g++"):
        compiler = f"{IN_ROOT}/gcc/bin/{machine}-conda-linux-gnu-{name}"
        (commands / name).write_text(f'#!/bin/sh\nexec {compiler} --sysroot=/ "$@"\n')
        (commands / name).chmod(0o755)
    for name in ("cmake", "node", "npm"):
        (commands / name).symlink_to(f"../tools/bin/{name}")
    commands.rename(folder / "bin")
    return folder


def with_toolchain(sandbox: Sandbox) -> Sandbox:
    """Adds the tools, and the C++ runtime for the programs that they build."""
    return dataclasses.replace(
        sandbox, mounts={**sandbox.mounts, f"{IN_ROOT}:ro": installed()},
        environment={**sandbox.environment, "PATH": f"{IN_ROOT}/bin:{ENVIRONMENT['PATH']}",
                     "LD_LIBRARY_PATH": f"{IN_ROOT}/gcc/lib"})
