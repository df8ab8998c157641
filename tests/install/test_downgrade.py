"""The package leaves a configuration with which an earlier release starts."""

import os
import pathlib
import subprocess

import pytest

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"
SAMPLE = (PACKAGING / "multiraft.conf").read_text()
LINE = "\ninitial_group_id = 0\n"


@pytest.mark.parametrize("next_version, edit, keeps_line", [
    ("0.4.0", "labels = zone=b\n", False),
    ("0.4.0", "", True),  # dpkg replaces the file without asking, as long as it is unchanged.
    ("0.5.0~dev+1", "labels = zone=b\n", True),
])
def test_Downgrade_DisablesTheSettingThatEarlierReleasesRefuse(
        tmp_path: pathlib.Path, next_version: str, edit: str, keeps_line: bool) -> None:
    assert LINE in SAMPLE
    for directory, text in (("usr/share/multiraft", SAMPLE), ("etc/multiraft", SAMPLE + edit)):
        (tmp_path / directory).mkdir(parents=True)
        (tmp_path / directory / "multiraft.conf").write_text(text)
    subprocess.run(["sh", PACKAGING / "debian/prerm", "upgrade", next_version], check=True,
                   env={**os.environ, "DPKG_ROOT": str(tmp_path)})
    expected = SAMPLE if keeps_line else SAMPLE.replace(LINE, "\n#initial_group_id = 0\n")
    assert (tmp_path / "etc/multiraft/multiraft.conf").read_text() == expected + edit
