"""The manual is true: its commands work as written, and its lists are those of the programs."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import manual
import pytest
from harness import ROOT

# They mostly wait, for elections and for placement.
PAGES_AT_ONCE = 6
SKIPPED_BLOCKS_MAX = 24


@pytest.fixture(scope="module")
def namespaces():
    if subprocess.run([*manual.unshare(), "true"], capture_output=True).returncode != 0:
        pytest.skip("namespaces need root here")


@pytest.fixture(scope="module")
def runs(request, namespaces):
    """Starts all pages that were selected."""
    items = [item for item in request.session.items if "runs" in item.fixturenames]
    pages = [item.callspec.params["page"] for item in items]
    with ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        yield {page: pool.submit(manual.run, (ROOT / page).read_text()) for page in pages}


@pytest.mark.smoke("README.md")
@pytest.mark.parametrize("page", manual.pages())
def test_Page_ItsCommands_WorkAsWritten(runs, page):
    if failure := runs[page].result():
        pytest.fail(f"{page}: {failure}", pytrace=False)


@pytest.mark.parametrize("command, failure", [
    ("multiraftctl no-such-verb", "FAILED: multiraftctl"),
    ("echo red | cat   # prints blue", "does not print: blue"),
    ("true   # fails with 412", "does not fail"),
    ("multiraft -state_dir x -no_such_flag", "the node has ended"),
    ("multiraft -state_dir x -id 1\ncurl localhost:9090/v1/no-such-route", "FAILED: curl"),
])
def test_Page_WithAWrongCommand_Fails(namespaces, command, failure):
    assert failure in manual.run(f"<!-- test: no cluster -->\n```sh\n{command}\n```\n")


def test_Output_IsRecorded_AndFailsWhenItsWordsChange(namespaces):
    page = "<!-- test: no cluster -->\n```sh\necho before\n```\n"
    page += "```python\n# a.py\nprint('red')\n```\n"
    page += "```sh\npython3 a.py\nprintf 'id %s ' 17\n```\n\n```text output\n{}```\n"
    assert "is empty" in manual.run(page.format(""))
    assert manual.record(page.format("old\n")) == ("", page.format("red\nid 17\n"))
    assert manual.run(page.format("red\nid 18\n")) == ""
    assert "lacks ['blue']" in manual.run(page.format("blue\nid 17\n"))


def test_Output_AfterAProgram_IsThatOfTheProgram_AndKeepsItsIndentation(namespaces):
    page = "<!-- test: no cluster -->\n```python\nprint('red')\n```\n"
    page += "\n  ```text output\n{}  ```\n"
    assert manual.record(page.format("")) == ("", page.format("  red\n"))
    assert "lacks ['blue']" in manual.run(page.format("  blue\n"))


@pytest.mark.parametrize("text", [
    "```\nls\n```\n", "Type:\n\n    ls\n", "```sh\nsudo ls\n```\n",
    "```text output\nmade up\n```\n",
])
def test_Block_ThatWouldEscapeOrNeedsRoot_IsRefused(text):
    with pytest.raises(AssertionError):
        manual.parse(text)


def test_Blocks_ThatAreNotRun_AreFew():
    skipped = {page: manual.parse((ROOT / page).read_text()).skipped for page in manual.pages()}
    assert sum(skipped.values()) <= SKIPPED_BLOCKS_MAX, skipped


@pytest.mark.smoke
def test_Reference_OfFlagsMetricsAndVerbs_IsThatOfThePrograms():
    done = subprocess.run([ROOT / "scripts/reference", "--check"], capture_output=True, text=True)
    if done.returncode != 0:
        pytest.fail(done.stdout + done.stderr, pytrace=False)


@pytest.mark.smoke
def test_Reference_HasEveryMetricOfTheSources():
    """A family without samples is not exported, so `scrape` of the script has to cause one."""
    sources = [path for path in ROOT.glob("src/**/*.cc") if not path.stem.endswith("_test")]
    text = "".join(path.read_text() for path in sources)
    page = (ROOT / "docs/reference/metrics.md").read_text()
    missing = set(re.findall(r'"(multiraft_\w+[a-z])"', text)) - set(re.findall(r"- `(\w+)", page))
    assert not missing, "run scripts/reference; if they are still missing, extend its scrape()"


@pytest.mark.smoke
def test_PictureOfTheArchitecture_HasTheModulesOfEachPart():
    page = (ROOT / "ARCHITECTURE.md").read_text()
    tables = re.findall(r"^### ([^\n]*)\n\n\| module \|(.*?)\n\n", page, re.M | re.S)
    listed = {part: sorted(re.findall(r"^\| `(.*?)`", rows, re.M)) for part, rows in tables}
    drawn = {}
    for box in (ROOT / "docs/pictures/modules.svg").read_text().split('bold">')[1:]:
        rows = re.findall(r'"monospace">(.*?)<', box)
        drawn[box.partition("<")[0]] = sorted(re.findall(r"[\w/]+", " ".join(rows)))
    assert drawn and drawn == listed
