"""scripts/skipped_tests and scripts/slowest_tests, on reports that the real test runners write."""

import os
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def listing(results, expected, *options):
    (results / "expected").write_text(expected)
    command = [ROOT / "scripts/skipped_tests", "--expected", results / "expected", results]
    return subprocess.run([*command, *options], capture_output=True, text=True)


def run_pytest(folder):
    # Without this file, the names of the tests depend on where the checkout is.
    (folder / "pytest.ini").touch()
    source = folder / "test_sample.py"
    source.write_text("import pytest\ndef test_Skips(): pytest.skip('needs a camel')\n"
                      "def test_Passes(): pass\n")
    subprocess.run([ROOT / "scripts/pytest", "-p", "no:cacheprovider", source], check=True,
                   env=os.environ | {"MULTIRAFT_RESULTS_DIR": str(folder)})


def run_ctest(folder):
    (folder / "CTestTestfile.cmake").write_text(
        'add_test(test_Skips echo "needs a camel")\nadd_test(test_Passes true)\n'
        "set_tests_properties(test_Skips PROPERTIES SKIP_REGULAR_EXPRESSION camel)\n")
    subprocess.run(["ctest", "--test-dir", folder, "--output-junit", folder / "c.xml"], check=True)


def run_googletest(folder):
    subprocess.run([os.environ["MULTIRAFT_SKIPPING_TEST"]], check=True,
                   env=os.environ | {"GTEST_OUTPUT": f"xml:{folder}/"})


@pytest.mark.parametrize("run", [run_pytest, run_ctest, run_googletest])
def test_Skip_IsListed_AndFailsStrictRunsUnlessExpected(tmp_path, run):
    run(tmp_path)
    lenient = listing(tmp_path, "")
    assert lenient.returncode == 0
    skip, summary = lenient.stdout.splitlines()
    assert skip.startswith("UNEXPECTED") and "test_Skips: " in skip and "needs a camel" in skip
    assert summary.startswith("1 tests were skipped")

    assert listing(tmp_path, "", "--strict").returncode == 1
    assert listing(tmp_path, "*test_Skips | a llama", "--strict").returncode == 1
    assert listing(tmp_path, "*test_Other | a camel", "--strict").returncode == 1
    assert listing(tmp_path, "# Why.\n*test_Skips | a camel", "--strict").returncode == 0


def test_NoReports_IsAnError(tmp_path):
    done = listing(tmp_path, "")
    assert done.returncode == 1 and "there are no reports" in done.stderr


def slowest(*arguments):
    command = [ROOT / "scripts/slowest_tests", *arguments]
    return subprocess.run(command, capture_output=True, text=True)


def read_table(results):
    return [line.split("\t") for line in (results / "durations.tsv").read_text().splitlines()]


def test_Durations_OfAllRunners_AreRecorded(tmp_path):
    for run in (run_pytest, run_ctest, run_googletest):
        run(tmp_path)
    assert slowest(tmp_path).returncode == 0
    header, *rows = read_table(tmp_path)
    assert header == ["seconds", "runner", "file", "test"]
    assert {row[1] for row in rows if row[3].endswith("test_Skips")} == {
        "pytest", "ctest", "googletest"}
    assert ["pytest", "test_sample", "test_sample.test_Passes"] in [row[1:] for row in rows]


def test_Durations_AreSorted_AndSummedByFile(tmp_path):
    cases = [("many", "a", 6), ("one", "b\t", 10), ("many", "c", 7)]
    elements = "".join(f'<testcase classname="{c}" name="{n}" time="{t}"/>' for c, n, t in cases)
    (tmp_path / "report.xml").write_text(
        f'<testsuites><testsuite name="pytest">{elements}</testsuite></testsuites>')
    _, test, _, file, _ = slowest(tmp_path, "1").stdout.splitlines()
    assert test.split() == ["10.0", "s", "pytest", "one.b"]
    assert file.split() == ["13.0", "s", "pytest", "many", "(tests:", "2)"]
    assert [row[3] for row in read_table(tmp_path)[1:]] == ["one.b", "many.c", "many.a"]


def test_Durations_OfBadInput_AreAnError(tmp_path):
    assert "there are no reports" in slowest(tmp_path).stderr
    (tmp_path / "cut.xml").write_text("<testsuites><testsuite")
    done = slowest(tmp_path)
    assert done.returncode == 1 and "run its tests again" in done.stderr
    assert slowest(tmp_path, "0").returncode == 2
    assert not (tmp_path / "durations.tsv").exists()
