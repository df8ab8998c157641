"""docs/internals/features.md names a test for each feature: that test has to exist."""

import re
import subprocess

from harness import ROOT


def test_EveryTestThatTheTableNames_Exists():
    rows = [
        line
        for line in (ROOT / "docs/internals/features.md").read_text().splitlines()
        if line.startswith("| ") and not line.startswith("| feature |")
    ]
    assert len(rows) > 20
    for row in rows:
        name = re.search(r"\| `([\w.]+)` \|", row)
        assert name, f"no test: {row}"
        suite, _, test = name[1].rpartition(".")
        pattern = rf"^TEST(_F|_P)?\({suite}, *{test}\)" if suite else rf"^def {test}\("
        found = subprocess.run(
            ["git", "grep", "-qE", pattern, "--", "src", "tests"], cwd=ROOT, check=False
        )
        assert found.returncode == 0, name[1]
