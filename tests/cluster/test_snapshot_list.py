"""Snapshots can be listed, opened and removed, and applications cannot keep backups from them."""

import json
import signal
import subprocess
from typing import Any

import pytest
from contents import Json, get_json
from harness import BIN, STEADY, Node, eventually
from history import Snapshot, merge, problem_of, split, start_with_outsider
from test_keyspace_snapshots import EXPIRED, take_until_refused
from test_users import new_user

BACKUP = {"Multiraft-Purpose": "backup"}


def listed(node: Node) -> list[Json]:
    return list(get_json(node, "/v1/snapshots")["snapshots"])


def problems(node: Node) -> dict[str, Json]:
    return {each["code"]: each for each in node.request("GET", "/v1/health").json()["problems"]}


def ctl(node: Node, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(BIN / "multiraftctl"), "--endpoints", node.url, *words],
                          capture_output=True, text=True, timeout=120, check=False)


def test_Snapshot_IsListedOnceAndOpenedOnAnyNode_ThroughSplitsAndMerges(new_cluster: Any) -> None:
    cluster = start_with_outsider(new_cluster(flags=STEADY), ["k/h", "k/p"])
    node = cluster[1]
    for key in "k/a", "k/z":
        assert node.ask("PUT", f"/v1/kv/{key}", bytes(5000)).status == 204
    snapshot = Snapshot(node, prefix="k/", ttl=600)
    assert get_json(cluster[4], snapshot.path) == snapshot.fields
    for key in "k/a", "k/z":
        assert node.ask("PUT", f"/v1/kv/{key}", b"new").status == 204
    token = get_json(node, f"/v1/kv?snapshot={snapshot.id}&limit=1")["next_page_token"]
    assert node.ask("GET", f"/v1/kv?page_token={token}").status == 400
    assert get_json(cluster[4], f"/v1/kv?snapshot={snapshot.id}&page_token={token}")
    split(node, "k/c")
    merge(node, "k/p")
    for each in cluster:
        eventually(lambda: [row["history_bytes"] // 5000 for row in listed(each)] == [2], "a size")
        (row,) = listed(each)
        assert (row["id"], row["prefix"], row["user"]) == (snapshot.id, "k/", "")
        assert row["age_seconds"] < 600 and row["expires_at"] > snapshot.fields["time"]
        opened = get_json(each, snapshot.path)
        assert {**opened, "position": ""} == {**snapshot.fields, "position": ""}

    assert row["number"] in ctl(node, "snapshot", "list").stdout
    assert ctl(node, "snapshot", "release", row["number"]).returncode == 0
    assert problem_of(cluster[4].ask("GET", snapshot.path)) == EXPIRED
    assert listed(node) == []
    unknown = ctl(node, "snapshot", "release", row["number"])
    assert unknown.returncode == 3 and "no snapshot has the number" in unknown.stderr
    assert "GET /v1/snapshots" in node.ask("GET", f"/v1/snapshots/{row['number']}").json()["detail"]


def test_ForgottenSnapshots_AreReported_AndStopNoBackup(new_cluster: Any, tmp_path: Any) -> None:
    node = new_cluster(flags=STEADY).start(1)[1]
    paths = take_until_refused(node)
    eventually(lambda: "snapshots_full" in problems(node), "health reports the range")
    saved = ctl(node, "backup", "save", str(tmp_path / "backup"))
    assert saved.returncode == 0, saved.stderr

    numbers: list[str] = []
    page: Json = {"next_page_token": ""}
    while "next_page_token" in page:
        page = get_json(node, f"/v1/snapshots?limit=10&page_token={page['next_page_token']}")
        numbers += [row["number"] for row in page["snapshots"]]
    assert len(set(numbers)) == len(numbers) == len(paths)
    printed = json.loads(ctl(node, "--output", "json", "snapshot", "list").stdout)
    assert [row["number"] for row in printed["snapshots"]] == numbers
    for query in "page_token=x", "limit=0":
        assert node.ask("GET", f"/v1/snapshots?{query}").status == 400
    assert node.ask("DELETE", paths[0]).status == 204
    eventually(lambda: "snapshots_full" not in problems(node), "the range has room again")


def test_Snapshots_NameTheirUsers_AndEndWithThem(new_cluster: Any) -> None:
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node = cluster[1]
    reader = [{"role": "reader", "group": "sharded", "prefix": "k/"}]
    grants = {"app": reader, "other": reader, "saver": [{"role": "backup"}],
              "boss": [{"role": "admin"}]}
    users = {name: new_user(cluster, name, each) for name, each in grants.items()}
    taken = {name: Snapshot(node, headers, prefix="k/") for name, headers in users.items()}
    Snapshot(node, {**users["app"], **BACKUP}, prefix="k/")
    everything = Snapshot(node, BACKUP)
    assert sorted((row["user"], row["backup"]) for row in listed(node)) == [
        ("", True), ("app", False), ("app", False), ("boss", False), ("other", False),
        ("saver", True)]
    assert node.ask("GET", "/v1/snapshots", None, users["other"]).status == 403
    assert node.ask("GET", taken["app"].path, None, users["other"]).status == 200
    assert node.ask("GET", everything.path, None, users["other"]).status == 403

    for name in "app", "boss":
        assert node.ask("DELETE", f"/v1/auth/users/{name}").status < 300
    eventually(lambda: sorted(row["user"] for row in listed(node)) == ["", "other", "saver"],
               "the snapshots of removed users end")
    assert problem_of(node.ask("GET", taken["app"].path)) == EXPIRED


@pytest.mark.long
def test_WithoutAMajority_TheListSaysThatItIsIncomplete(new_cluster: Any) -> None:
    cluster = start_with_outsider(new_cluster(), ["k/h"])
    snapshot = Snapshot(cluster[4], prefix="k/")
    for member in 1, 2:
        cluster[member].signal(signal.SIGSTOP)
    eventually(lambda: not get_json(cluster[4], "/v1/snapshots")["complete"], "leaders are missing")
    assert cluster[4].request("GET", snapshot.path, timeout=60).status == 503
