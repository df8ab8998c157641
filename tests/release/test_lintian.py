"""Debian's rules for packages."""

from roots import run


def test_Packages_HaveNoErrorAndNoWarning(packages):
    debs = sorted(packages.glob("*.deb"))
    assert len(debs) == 2
    said = run("lintian", "--allow-root", "--display-info", "--fail-on", "error,warning", *debs)
    print(said)
    # The compiler's runtime keeps the flags that its distributor chose.
    assert [line for line in said.splitlines()
            if "hardening-no" in line and "[usr/lib/multiraft/" not in line] == []
