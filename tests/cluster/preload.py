"""Compiles the C libraries with which tests replace functions of the C library in a process."""

import pathlib
import subprocess


def preload(library: pathlib.Path, source: str) -> dict[str, str]:
    """Compiles `source` into `library`, and returns the environment variable that loads it."""
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-o", str(library), "-"]
    subprocess.run(compiler, input=source, text=True, check=True)
    return {"LD_PRELOAD": str(library)}
