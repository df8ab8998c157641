"""`feed read` as a feed's one consumer: takeovers, progress between checkpoints, compact feeds."""

import json
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from contents import get_json
from harness import STEADY, Node, eventually
from lockers import finish, launcher
from test_backup import ctl
from test_backup_faults import one_node, write
from test_cli_feeds import QUICK, NewCluster, Start, await_position, kill, kinds_of, lines_until

Lines = list[list[str]]


@pytest.fixture(scope="module")
def node(new_shared_cluster: NewCluster) -> Node:
    started: Node = one_node(new_shared_cluster)
    return started


@pytest.fixture
def start() -> Iterator[Start]:
    yield from launcher()


def fill(node: Node, prefix: str, count: int, value: str = "v") -> set[str]:
    keys = [f"{prefix}{number:06}" for number in range(count)]
    for first in range(0, count, 500):
        puts = [{"put": {"key": key, "value": value}} for key in keys[first:first + 500]]
        assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    return set(keys)


def keys_in(lines: Lines) -> set[str]:
    return {line[1] for line in lines if line[0] == "put"}


def catch_up(reader: subprocess.Popen[str], file: pathlib.Path) -> Lines:
    lines = lines_until(reader, "checkpoint")
    await_position(file, lines[-1][2])
    return lines


def await_consumer(node: Node, name: str) -> None:
    eventually(lambda: get_json(node, f"/v1/feeds/{name}")["has_consumer"], "an acknowledgement")


def test_SecondConsumer_IsRefused_UnlessItTakesOver(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    def words(file: str) -> tuple[object, ...]:
        return "feed", "read", "one", "--position-file", tmp_path / file, *QUICK

    ctl(node, "feed", "create", "one", "one/")
    first = start([node], *words("first"))
    catch_up(first, tmp_path / "first")
    await_consumer(node, "one")
    assert "--take-over" in ctl(node, *words("second"), status=4)
    ctl(node, "feed", "read", "one", "--exclusive", status=4)
    seen = lines_until(start([node], "feed", "read", "one"), "checkpoint")
    ctl(node, "feed", "ack", "one", seen[-1][2], status=4)
    write(node, "/v1/kv/one/1")
    lines_until(first, "put")

    second = start([node], *words("second"), "--take-over")
    assert keys_in(catch_up(second, tmp_path / "second")) == {"one/1"}
    write(node, "/v1/kv/one/2")
    status, _, error = finish(first)
    assert status == 4 and "another process" in error
    ctl(node, *words("first"), status=4)
    assert lines_until(second, "put")[-1][1] == "one/2"


def test_ConsumerWithoutItsPosition_BeginsAgain_AndNeedsNoTakeover(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    ctl(node, "feed", "create", "again", "again/")
    write(node, "/v1/kv/again/1")
    for _ in range(3):
        reader = start([node], "feed", "read", "again", "--position-file", file)
        assert kinds_of(catch_up(reader, file)) == ["reset", "put", "checkpoint"]
        await_consumer(node, "again")
        kill(reader)
        file.unlink()


def test_ExclusiveReader_ResumesFromAPositionThatItsProgramHasStored(
        node: Node, start: Start) -> None:
    ctl(node, "feed", "create", "own", "own/")
    first = start([node], "feed", "read", "own", "--exclusive")
    position = lines_until(first, "checkpoint")[-1][2]
    ctl(node, "feed", "ack", "own", position)
    kill(first)
    write(node, "/v1/kv/own/1")
    ctl(node, "feed", "read", "own", "--exclusive", status=4)
    second = start([node], "feed", "read", "own", "--exclusive", "--position", position)
    assert keys_in(lines_until(second, "checkpoint")) == {"own/1"}


@pytest.mark.parametrize("is_compact", [False, True])
@pytest.mark.parametrize("work", ["first-copy", "backlog"])
def test_InterruptedRuns_ContinueEachOther(
        node: Node, start: Start, tmp_path: pathlib.Path, is_compact: bool, work: str) -> None:
    name, file = f"{work}-{is_compact}", tmp_path / "position"
    words = ("feed", "read", name, "--position-file", file)
    ctl(node, "feed", "create", name, f"{name}/", *(["--compact"] if is_compact else []))
    if work == "backlog":
        reader = start([node], *words)
        catch_up(reader, file)
        kill(reader)
    keys = fill(node, f"{name}/", 4000, "v" * 1000)

    first = start([node], *words)
    before = lines_until(first, "put")
    with pytest.raises(subprocess.TimeoutExpired):
        first.wait(1.1)  # The pipe is full, and positions are offered once per second.
    before += lines_until(first, "progress")
    await_position(file, before[-1][1])
    kill(first)
    assert keys_in(before) < keys

    after = lines_until(start([node], *words), "checkpoint")
    assert after[0] == ["resume", before[-1][1]]
    assert keys_in(after) == keys - keys_in(before)


@pytest.mark.parametrize("work", ["first-copy", "backlog"])
def test_ProgramThatAppliesEachLine_LosesTheKeysThatWereDeletedBetweenItsRuns(
        node: Node, start: Start, tmp_path: pathlib.Path, work: str) -> None:
    name, file = f"eager-{work}", tmp_path / "position"
    words = ("feed", "read", name, "--position-file", file)
    ctl(node, "feed", "create", name, f"{name}/")
    if work == "backlog":
        reader = start([node], *words)
        catch_up(reader, file)
        kill(reader)
    keys = fill(node, f"{name}/", 4000, "v" * 1000)
    lines: Lines = []
    deleted = set()
    for _ in range(2):
        reader = start([node], *words)
        lines += lines_until(reader, "put")
        with pytest.raises(subprocess.TimeoutExpired):
            reader.wait(1.1)  # The pipe is full, and positions are offered once per second.
        lines += lines_until(reader, "progress")
        lines += lines_until(reader, "put")  # The stored position does not cover this key.
        kill(reader)
        deleted.add(lines[-1][1])
        ctl(node, "del", lines[-1][1])

    lines += catch_up(start([node], *words), file)
    last_lines = {line[1]: line[0] for line in lines if line[0] in ("put", "delete")}
    assert last_lines == {key: "delete" if key in deleted else "put" for key in keys}
    assert sorted(line[1] for line in lines if line[0] == "delete") == sorted(deleted)
    eventually(lambda: not (tmp_path / "position.copy").exists(), "the journal is removed")


def test_BacklogOfLargeBatches_HasPositionsBetweenThem(node: Node, start: Start) -> None:
    ctl(node, "feed", "create", "batches", "batches/")
    position = lines_until(start([node], "feed", "read", "batches"), "checkpoint")[-1][2]
    lines_until(start([node], "watch", "batches/", *QUICK), "checkpoint")
    for batch in range(20):
        puts = [{"put": {"key": f"batches/{batch}/{n}", "value": "v" * 100}} for n in range(999)]
        assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    reader = start([node], "feed", "read", "batches", "--position", position, "--progress")
    lines = lines_until(reader, "put")
    with pytest.raises(subprocess.TimeoutExpired):
        reader.wait(1.1)
    assert len(lines + lines_until(reader, "progress")) < 5000


@pytest.mark.parametrize("name", ["flag", "older-file"])
def test_ProgramThatKnowsOnlyCheckpoints_GetsAnInterruptedBacklogAgain(
        node: Node, start: Start, tmp_path: pathlib.Path, name: str) -> None:
    file = tmp_path / "position"
    words = ["feed", "read", name, "--position-file", file]
    ctl(node, "feed", "create", name, f"{name}/")
    reader = start([node], *words)
    checkpoint = catch_up(reader, file)[-1][2]
    kill(reader)
    if name == "flag":
        words.append("--checkpoints-only")
    else:
        (tmp_path / "position.progress").unlink()
    keys = fill(node, f"{name}/", 4000, "v" * 1000)
    reader = start([node], *words)
    lines_until(reader, "put")
    with pytest.raises(subprocess.TimeoutExpired):
        reader.wait(1.1)
    lines_until(reader, f"put\t{name}/003000")
    kill(reader)
    lines = lines_until(start([node], *words), "checkpoint")
    assert lines[0] == ["resume", checkpoint] and keys_in(lines) == keys
    assert {line[0] for line in lines} == {"resume", "put", "checkpoint"}


def test_RunThatResumesBetweenCheckpoints_SaysSo_OrIsRefused(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    words = ("feed", "read", "between", "--position-file", file)

    def errors_until_resume(*options: str) -> str:
        reader = start([node], *words, *options)
        lines_until(reader, "resume")
        reader.kill()
        return str(finish(reader)[2])

    ctl(node, "feed", "create", "between", "between/")
    fill(node, "between/", 4000, "v" * 1000)
    reader = start([node], *words)
    lines_until(reader, "put")
    with pytest.raises(subprocess.TimeoutExpired):
        reader.wait(1.1)  # The pipe is full, and positions are offered once per second.
    await_position(file, lines_until(reader, "progress")[-1][1])
    kill(reader)
    assert "begin again with --checkpoints-only" in errors_until_resume()
    assert errors_until_resume("--progress") == ""
    assert f"delete {file}" in ctl(node, *words, "--checkpoints-only", status=2)

    reader = start([node], *words)
    catch_up(reader, file)
    kill(reader)
    assert errors_until_resume() == errors_until_resume("--checkpoints-only") == ""


def test_FirstCopy_ReleasesWhatItHasPassed_BeforeItEnds(
        new_cluster: NewCluster, start: Start, tmp_path: pathlib.Path) -> None:
    node = new_cluster(flags=STEADY).add(1).start().wait_ready()
    fill(node, "k/", 4000, "v" * 1000)
    ctl(node, "feed", "create", "f")
    assert node.ask("PUT", "/v1/kv/k/000000", b"new").status == 204
    eventually(lambda: get_json(node, "/v1/feeds/f")["history_bytes"] > 0, "a saved value")
    reader = start([node], "feed", "read", "f", "--position-file", tmp_path / "position")
    await_consumer(node, "f")
    eventually(lambda: get_json(node, "/v1/feeds/f")["history_bytes"] == 0, "it is released")
    assert (tmp_path / "position").read_text() == ""
    assert len(keys_in(lines_until(reader, "checkpoint"))) == 4000


@pytest.mark.smoke
def test_CompactFeed_HasTheNewestValues_AndDeletedSpans(
        new_cluster: NewCluster, start: Start, tmp_path: pathlib.Path) -> None:
    node, file = one_node(new_cluster), tmp_path / "position"
    words = ("feed", "read", "copy", "--position-file", file, "--idle", *QUICK)
    fill(node, "logs/", 1000)
    assert json.loads(ctl(node, "-o", "json", "feed", "create", "copy", "--compact"))["compact"]
    assert "COMPACT" in ctl(node, "feed", "list")
    reader = start([node], *words)
    assert len(keys_in(catch_up(reader, file))) == 1000
    lines_until(reader, "idle")
    kill(reader)
    ctl(node, "del", "--prefix", "logs/")
    for value in "old", "new":
        ctl(node, "put", "logs/1", value)
    assert node.stop() == 0
    node.start().wait_ready()

    position = file.read_text().strip()
    looking = start([node], "-o", "json", "feed", "read", "copy", "--position", position)
    span = json.loads(lines_until(looking, '{"event":"delete_span"')[-1][0])
    assert (span["start"], span["end"]) == ("logs/", "logs0")
    lines = lines_until(start([node], *words), "checkpoint")
    assert [line for line in lines[1:-1] if line[0] != "progress"] == [
        ["delete_span", "logs/", "logs0"], ["put", "logs/1", "new"]]


def test_PositionFileThatIsALink_StaysOne(node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    link, target = tmp_path / "link", tmp_path / "volume/position"
    target.parent.mkdir()
    link.symlink_to("volume/position")
    ctl(node, "feed", "create", "linked", "linked/")
    catch_up(start([node], "feed", "read", "linked", "--position-file", link), target)
    assert link.is_symlink()
    assert "lock" in ctl(node, "feed", "read", "linked", "--position-file", target, status=2)
    (tmp_path / "loop").symlink_to("loop")
    assert "loop" in ctl(node, "feed", "read", "linked", "--position-file", tmp_path / "loop",
                         status=2)


def test_PrefixThatEndsInAStar_GetsAWarning(node: Node, start: Start) -> None:
    status, _, error = finish(start([node], "feed", "create", "starred", "orders/*"))
    assert status == 0 and "no wildcard" in error
