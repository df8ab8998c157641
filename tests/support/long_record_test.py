"""A long check counts as passed only for the code on which it has really run."""

import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMIT = "git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -am change"
PASS = 'record_pass fuzz "$(commit_of_this_code)" 61'


def shell(checkout, script):
    script = f"set -uo pipefail; source '{ROOT}/scripts/long_record.sh'; {script}"
    return subprocess.run(["bash", "-c", script], cwd=checkout, capture_output=True, text=True)


@pytest.fixture
def checkout(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/long_checks").write_text("# A heading.\n")
    (tmp_path / "source").write_text("one\n")
    assert shell(tmp_path, f"git init -q && git add . && {COMMIT}").returncode == 0
    return tmp_path


@pytest.mark.parametrize(("script", "has_passed"), [
    ("true", False),
    (PASS, True),
    (f"{PASS}; {COMMIT}", True),
    (f"{PASS}; echo two >source", False),
    (f"{PASS}; echo two >source; {COMMIT}", False),
    (f"echo two >source; {PASS}; git checkout -q source", False),
    (f'c=$(commit_of_this_code); echo two >source; {COMMIT}; record_pass fuzz "$c" 1', False),
    ('record_pass fuzz-1 "$(commit_of_this_code)" 1', False),
    ("echo 'fuzz 0123456789ab 2020-01-01 1' >>tests/long_checks", False),
])
def test_Check_HasPassed_OnlyOnTheCodeThatItRanOn(checkout, script, has_passed):
    shell(checkout, script)
    assert (shell(checkout, "has_passed_on_this_code fuzz").returncode == 0) == has_passed


def test_Record_KeepsOneRowPerCheck_WithItsLastCommit(checkout):
    shell(checkout, f'record_pass drills "$(commit_of_this_code)" 1; {PASS}; {COMMIT}; {PASS}')
    head = shell(checkout, "git rev-parse --short=12 HEAD").stdout.strip()
    heading, drills, fuzz = (checkout / "tests/long_checks").read_text().splitlines()
    assert heading == "# A heading."
    assert drills.split()[0] == "drills" and head not in drills
    assert (fuzz.split()[:2], fuzz.split()[3]) == (["fuzz", head], "2")


def test_Check_ThatTakesOverAnHour_IsReported(checkout):
    done = shell(checkout, 'record_pass fuzz "$(commit_of_this_code)" 3601')
    assert "took 61 minutes" in done.stdout


def test_List_HasUniqueNames_AndTheRecordHasNoOthers():
    listing = subprocess.run([ROOT / "scripts/check", "--long", "--list"], capture_output=True,
                             text=True, check=True).stdout
    names = [line.split()[0] for line in listing.splitlines()[1:]]
    assert len(names) == len(set(names)) > 20
    rows = (ROOT / "tests/long_checks").read_text().splitlines()
    assert {row.split()[0] for row in rows if not row.startswith("#")} <= set(names)
