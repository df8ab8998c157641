"""The agent saves access and small groups promptly, and verifies its own files."""

import itertools
import os
import pathlib
import time
from typing import Any

import pytest
from contents import get_json, group_space, read_items
from following import QUICKLY, Location, seconds_of
from harness import Node, eventually
from history import values_of
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_feeds import NewCluster
from test_continuous_backup import change_files, keys_of, put, restored
from test_continuous_follower import records, stop


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    started: Node = one_node(new_cluster)
    return started


def record(node: Node) -> dict[str, Any]:
    found = records(node)
    return found[0] if found else {}


def scrubbed_at(node: Node) -> float:
    text = record(node).get("scrubbed_at")
    return seconds_of(text) if text else 0


def has_problem(node: Node, code: str) -> bool:
    return code in node.request("GET", "/v1/health").body.decode()


def sets(directory: pathlib.Path) -> list[pathlib.Path]:
    return list(directory.glob("groups/*/MANIFEST"))


def flip_a_bit(path: pathlib.Path) -> None:
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def create_user(node: Node, name: str) -> None:
    assert node.ask("PUT", f"/v1/auth/users/{name}", {"grants": []}).status == 200


def tokens_of(node: Node, name: str) -> list[str]:
    return [token["id"] for token in get_json(node, f"/v1/auth/users/{name}/tokens")["tokens"]]


@pytest.mark.smoke
def test_RevokedToken_IsSavedWithinSeconds_AndManyTokensCostFewSets(
        new_cluster: NewCluster, location: Location, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster, "strict")
    location.acts_as_admin = True
    create_user(node, "ada")
    for _ in range(2):
        assert node.ask("POST", "/v1/auth/users/ada/tokens").status == 201
    follower = location.follow([node])
    eventually(lambda: record(node).get("users_at"), "a base")
    for number in range(100):
        create_user(node, f"user{number}")
    kept, revoked = tokens_of(node, "ada")
    ctl(node, "token", "revoke", "ada", revoked)
    # A set that began earlier may have this change too, so another one follows it.
    changed = time.time()
    names = (f"later{number}" for number in itertools.count())

    def is_saved() -> bool:
        create_user(node, next(names))
        return seconds_of(record(node)["users_at"]) > changed

    eventually(is_saved, "a set before the next round for groups", 30, interval_s=0.5)
    follower.kill()
    target = one_node(new_cluster, "strict")
    location.run(target, "restore", "--yes", "--add-users")
    assert tokens_of(target, "ada") == [kept]
    assert len(sets(tmp_path / "backup")) < 8


def test_Restart_SavesAChangedGroupAtOnce_AndNoSetForAnIdleOne(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    def run_agent() -> None:
        began = time.time()
        follower = location.follow([node])
        eventually(lambda: record(node).get("groups_max_age") == 2 * 45 + 300 and all(
            seconds_of(group["saved_at"]) > began for group in record(node)["groups"]), "a round")
        saved.append(len(sets(tmp_path / "backup")))
        stop(follower)

    saved: list[int] = []
    ctl(node, "group", "create", 7, 1)
    run_agent()
    put(node, b"k", space=group_space(7))
    run_agent()
    run_agent()
    assert saved == [0, 1, 1]
    assert values_of(read_items(restored(new_cluster, location), group_space(7))) == {"k": "v"}


@pytest.mark.long
def test_Group_LosesAtMostAMinute_ByDefault(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    ctl(node, "group", "create", 7, 1)
    follower = location.follow([node])
    eventually(lambda: record(node).get("groups_max_age") == 2 * 45 + 300, "the first round")
    put(node, b"k", space=group_space(7))
    eventually(lambda: list(tmp_path.glob("backup/groups/*/INTERIM")), "a set", 60)
    follower.kill()
    assert values_of(read_items(restored(new_cluster, location), group_space(7))) == {"k": "v"}


@pytest.mark.smoke
def test_DamagedBase_IsFoundByTheAgent_AndTreatedAsVerifyDoes(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    put(node, b"k", os.urandom(1_000))
    follower = location.follow([node], "--every", "1s", "--verify-every", "1s", "--max-age", "60s")
    eventually(lambda: scrubbed_at(node), "the first pass")
    assert "verified_at" not in record(node)
    (damaged,) = tmp_path.glob("backup/bases/*/range-*")
    flip_a_bit(damaged)
    location.wait_logged(follower, "saved the base", times=2)
    assert damaged.name in record(node)["verify_error"]
    eventually(lambda: has_problem(node, "backup_history_lost"), "health reports the loss")
    location.next_point(node)
    assert keys_of(restored(new_cluster, location)) == keys_of(node)

    # Neither a later pass nor verify may take the same damage for news.
    ctl(node, "backup", "accept-loss", record(node)["name"])
    location.run(node, "verify", status=1)
    accepted = time.time()
    eventually(lambda: scrubbed_at(node) > accepted, "another pass")
    eventually(lambda: not has_problem(node, '"backup_'), "health accepts the loss")
    assert location.log_of(follower).count("saved the base") == 2


# OpenZFS issue 9393: a scrub began again after each restart, and so never finished.
def test_Pass_IsContinuedByTheNextAgent(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node], *QUICKLY, "--verify-rate", "0")
    while len(change_files(tmp_path / "backup")) < 8:
        location.next_point(node)
    stop(follower)
    assert not scrubbed_at(node)

    follower = location.follow([node], "--every", "1s", "--verify-rate", "64KiB")
    eventually(lambda: list(tmp_path.glob("backup/verification/0000000002-*")), "some progress")
    stop(follower)
    assert not scrubbed_at(node), "the rate allows only one file a second"
    restarted = time.time()
    flip_a_bit(next(tmp_path.glob("backup/bases/*/registry")))
    location.follow([node])
    assert eventually(lambda: scrubbed_at(node), "the end of the pass") < restarted
    assert "verify_error" not in record(node), "the files that were done are not read again"


def test_Backup_ThatNobodyVerifies_IsReportedByHealth(node: Node, location: Location) -> None:
    assert "64KiB" in location.run(node, "follow", "--verify-rate", "50", status=2).stderr
    location.follow([node], *QUICKLY, "--verify-rate", "0", "--verify-every", "1s",
                    "--max-age", "1s")
    eventually(lambda: has_problem(node, "backup_unverified"), "health reports it")

    def is_verified() -> bool:
        location.run(node, "verify")
        return not has_problem(node, "backup_unverified")

    eventually(is_verified, "verify ends the report")
