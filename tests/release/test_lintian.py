"""Debian's rules for packages."""

from roots import run


def test_Packages_HaveNoErrorAndNoWarning(packages):
    debs = sorted(packages.glob("*.deb"))
    assert len(debs) == 2
    said = run("lintian", "--allow-root", "--display-info", "--fail-on", "error,warning", *debs)
    print(said)
    assert "hardening-no" not in said
