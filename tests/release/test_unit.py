"""What systemd says about the unit without running it."""

import re

from roots import run


def test_Unit_IsValid_AndHardened(packages, folder):
    run("dpkg-deb", "--extract", *packages.glob("multiraft_*.deb"), folder)
    unit = folder / "usr/lib/systemd/system/multiraft.service"
    unit.write_text(unit.read_text().replace("=/usr/bin/", f"={folder}/usr/bin/"))
    assert run("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit) == ""
    rating = run("systemd-analyze", "security", "--offline=yes", unit).splitlines()[-1]
    print(rating)
    assert float(re.search(r": (\d+\.\d)", rating)[1]) <= 2.5
