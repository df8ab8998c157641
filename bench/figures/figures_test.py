"""The manual shows the recorded figures, and the generator changes nothing else."""

import pytest

import blocks
import idle_machine
import pages
from catalog import Benchmark
from recording import Recording, Refusal, duration, rounded

BENCHMARKS = {"split": Benchmark("bench/split/run", "", {"split": blocks.split})}
BY_HAND = "Before.\n<!-- figures: split -->\nIt takes 1 ms.\n<!-- end of figures -->\nAfter.\n"


def record(root, name="split", machine="a toaster", **milliseconds):
    rows = [{"case": case, "system": "multiraft", "figures": {"p50_ms": value}}
            for case, value in milliseconds.items()]
    run = Recording("bench/split/run", "multiraft 9 (commit abc)", machine, "", 1, {}, rows)
    run.write(pages.result_file(root, name))


def page_of(root):
    return pages.expected_files(root, BENCHMARKS)[pages.PERFORMANCE]


@pytest.fixture
def root(tmp_path):
    (tmp_path / "docs").mkdir()
    (tmp_path / pages.PERFORMANCE).write_text(BY_HAND)
    (tmp_path / "README.md").write_text("")
    return tmp_path


def test_Manual_MatchesTheRecordedResults():
    for path, text in pages.expected_files(pages.ROOT).items():
        assert (pages.ROOT / path).read_text() == text, f"{path}: run bench/figures/run --pages"


def test_BlockWithoutAResult_KeepsItsText(root):
    assert page_of(root) == BY_HAND


def test_RecordedBlock_HasTheFiguresAndTheirSource(root):
    record(root, split=28.6, merge=1234)
    page = page_of(root)
    assert page.startswith("Before.\n") and page.endswith("\nAfter.\n")
    assert "29 ms during a split, and 1.2 s during a merge" in page
    assert "`bench/split/run` on multiraft 9 (commit abc)." in page
    assert "It takes 1 ms" not in page


def test_UsualMachine_IsNamedOnce_AndAnotherOneWithItsResult(root):
    machines = {"a": "a kettle", "b": "a toaster", "c": "a toaster"}
    (root / pages.PERFORMANCE).write_text(
        "".join(BY_HAND.replace("split", name) for name in ("machine", *machines)))
    for name, machine in machines.items():
        record(root, name, machine, split=29, merge=50)
    benchmarks = {name: Benchmark("", "", {name: blocks.split}) for name in machines}
    page = pages.expected_files(root, benchmarks)[pages.PERFORMANCE]
    assert "the machine has a toaster." in page and page.count("toaster") == 1
    assert "(commit abc), on a kettle." in page


def test_FigureThatWasEditedByHand_IsPutBack(root):
    record(root, split=29, merge=50)
    page = page_of(root)
    (root / pages.PERFORMANCE).write_text(page.replace("29 ms", "2 ms"))
    assert page_of(root) == page


def test_GeneratedBlockWhoseResultIsGone_IsRefused(root):
    record(root, split=29, merge=50)
    (root / pages.PERFORMANCE).write_text(page_of(root))
    pages.result_file(root, "split").unlink()
    with pytest.raises(Refusal, match="its result is missing"):
        page_of(root)


def test_ResultThatLacksAFigure_IsRefused(root):
    record(root, split=29)
    with pytest.raises(Refusal, match="no p50_ms of multiraft for 'merge'"):
        page_of(root)


def test_ResultOfNoBenchmark_IsRefused(root):
    record(root, "splits")
    with pytest.raises(Refusal, match="no benchmark is named splits"):
        page_of(root)


@pytest.mark.parametrize("text", ["", "[]", "{}"])
def test_DamagedResult_IsRefused(root, text):
    record(root)
    pages.result_file(root, "split").write_text(text)
    with pytest.raises(Refusal, match="record it again"):
        page_of(root)


@pytest.mark.parametrize("page, message", [
    (BY_HAND * 2, "appears twice"),
    (BY_HAND.replace("split", "spilt"), "is unknown"),
    (BY_HAND.replace("<!-- end of figures -->\n", ""), "no page has markers for split"),
])
def test_WrongMarkers_AreRefused(root, page, message):
    (root / pages.PERFORMANCE).write_text(page)
    with pytest.raises(Refusal, match=message):
        page_of(root)


@pytest.mark.parametrize("options", [{"rounds": 2}, {"rounds": 3, "quick": True}])
def test_ShortRun_IsRefused(options):
    Recording("run", "", "", "", 1, {"rounds": 3, "quick": False}, []).require_full_run()
    with pytest.raises(Refusal, match="not a full run"):
        Recording("run", "", "", "", 1, options, []).require_full_run()


def test_Figures_HaveTwoSignificantDigits():
    values = [0, 0.0312, 0.996, 2, 9.96, 576, 154_321, -0.25]
    assert list(map(rounded, values)) == ["0", "0.031", "1.0", "2.0", "10", "580", "150,000",
                                          "-0.25"]
    assert [duration(ms) for ms in (19.2, 996, 5400)] == ["19 ms", "1.0 s", "5.4 s"]


def test_RunOnABusyHost_IsRefused(tmp_path, monkeypatch):
    stat = tmp_path / "stat"
    monkeypatch.setattr(idle_machine, "STAT", stat)
    stat.write_text("cpu 0 0 0 0 0 0 0 5000")
    with idle_machine.idle_host():
        stat.write_text("cpu 900 0 50 0 0 0 0 5050")
    with pytest.raises(Refusal, match="20% of the CPU time"), idle_machine.idle_host():
        stat.write_text("cpu 1600 0 150 9000 0 0 0 5250")
