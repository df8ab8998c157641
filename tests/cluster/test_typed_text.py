"""A configuration file that is a pipe or a device."""

import subprocess

import pytest
from harness import BIN, run_to_exit


@pytest.mark.smoke
def test_Configuration_MayComeFromAPipe_ButMustEnd():
    command = [BIN / "multiraft", "-config", "/dev/stdin", "-check_config"]
    text = b"# " + b"x" * 200_000 + b"\nstate_dir = data\nid = 1\n"
    subprocess.run(command, input=text, capture_output=True, check=True)
    status, said = run_to_exit(["-config", "/dev/zero", "-check_config"])
    assert status == 2 and "has no end" in said
