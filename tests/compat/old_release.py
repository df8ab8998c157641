"""The binaries of an earlier release, for the tests of mixed clusters."""

import functools
import os
import pathlib
import re
import subprocess

import pytest

OLD = pathlib.Path(os.environ.get("MULTIRAFT_OLD_BIN_DIR", "")).resolve()

needs_old_release = pytest.mark.skipif(
    not os.environ.get("MULTIRAFT_OLD_BIN_DIR"),
    reason="MULTIRAFT_OLD_BIN_DIR is not set; scripts/build_released prints its value",
)


@functools.cache
def old_version() -> tuple[int, ...]:
    """For example, (0, 2, 0)."""
    command = [str(OLD / "multiraft"), "-version"]
    text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    found = re.search(r"(\d+)\.(\d+)\.(\d+)", text)
    assert found, f"{OLD}/multiraft -version prints no version: {text!r}"
    return tuple(map(int, found.groups()))
