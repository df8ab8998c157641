"""What systemd says about the units without running it."""

import re

import pytest
from roots import run


@pytest.mark.parametrize("name", ["multiraft", "multiraft-backup"])
def test_Unit_IsValid_AndHardened(packages, folder, name):
    run("dpkg-deb", "--extract", *packages.glob("multiraft_*.deb"), folder)
    unit = folder / f"usr/lib/systemd/system/{name}.service"
    unit.write_text(unit.read_text().replace("=/usr/bin/", f"={folder}/usr/bin/"))
    assert run("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit) == ""
    rating = run("systemd-analyze", "security", "--offline=yes", unit).splitlines()[-1]
    print(rating)
    assert float(re.search(r": (\d+\.\d)", rating)[1]) <= 2.5
