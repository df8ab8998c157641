"""scripts/cluster_tests and its plugin, on a small suite that notes which tests have run."""

import json
import os
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]

CONFTEST = """
import pytest
@pytest.fixture(autouse=True)
def note(request):
    with open(request.config.rootpath / "ran", "a") as file:
        print(request.node.name.removeprefix("test_"), file=file)
"""
FILES = {
    "a": "@pytest.mark.smoke\ndef test_quick(): pass\n@pytest.mark.serial\ndef test_alone(): pass",
    "b": "@pytest.mark.long\ndef test_slow(): pass",
    "d": "@pytest.mark.smoke('x*')\n@pytest.mark.long('x2')\n"
         "@pytest.mark.parametrize('case', ['x1', 'x2', 'y'])\ndef test_some(case): pass",
}


@pytest.fixture
def suite(tmp_path):
    directory = tmp_path / "tests/sample"
    directory.mkdir(parents=True)
    (directory / "pytest.ini").write_text("[pytest]\nmarkers =\n  smoke\n  long\n  serial\n")
    (directory / "conftest.py").write_text(CONFTEST)
    for name, text in FILES.items():
        (directory / f"test_{name}.py").write_text(f"import pytest\n{text}\n")
    return directory


def run(suite, *options):
    """Returns the finished process, and the tests in the order in which they ran."""
    (suite / "ran").write_text("")
    done = subprocess.run(
        [ROOT / "scripts/cluster_tests", f"--durations-file={suite}/times.json", *options, suite],
        env=os.environ | {"MULTIRAFT_TEST_JOBS": "1", "MULTIRAFT_RESULTS_DIR": ""},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done, (suite / "ran").read_text().split()


@pytest.mark.parametrize("options, expected", [
    ("--tier smoke", {"quick", "some[x1]"}),
    ("--tier ci", {"alone", "some[y]"}),
    ("--part 1/2", {"quick", "alone"}),
    ("--tier long --part 2/2", {"slow", "some[x2]"}),
])
def test_TiersAndParts_DivideTheTests(suite, options, expected):
    done, ran = run(suite, *options.split())
    assert done.returncode == 0, done.stdout
    assert sorted(ran) == sorted(expected)


def test_Files_StartWithTheUnknownAndTheLongest(suite):
    times = suite / "times.json"
    times.write_text(json.dumps({"sample/test_a.py::test_quick": 1,
                                 "sample/test_b.py::test_slow": 9, "other/test": 5}))
    assert run(suite)[1] == ["some[x1]", "some[x2]", "some[y]", "slow", "quick", "alone"]
    recorded = json.loads(times.read_text())
    assert len(recorded) == 7 and recorded["other/test"] == 5
    assert recorded["sample/test_b.py::test_slow"] != 9


def test_DamagedDurations_AreReplaced(suite):
    (suite / "times.json").write_text('{"cut')
    assert run(suite)[0].returncode == 0
    assert len(json.loads((suite / "times.json").read_text())) == 6


def test_PatternThatMatchesNoCase_FailsTheRun(suite):
    (suite / "test_d.py").write_text("import pytest\n" + FILES["d"].replace("x*", "renamed"))
    done, _ = run(suite, "--tier", "smoke")
    assert done.returncode != 0 and "no case matches smoke('renamed')" in done.stdout


@pytest.mark.parametrize("options", ["--part 3/2", "--tier quick", "-k nothing"])
def test_OptionsThatSelectNothing_FailTheRun(suite, options):
    done, ran = run(suite, *options.split())
    assert done.returncode != 0 and not ran
