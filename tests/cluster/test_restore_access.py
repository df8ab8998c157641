"""Access that was withdrawn after a restore point stays withdrawn in the restored cluster."""

import dataclasses
import json
import pathlib
import shutil
import time
from collections.abc import Callable
from typing import Any

import pytest
from following import Location, seconds_of, time_text
from harness import Cluster, Node, eventually
from test_backup import ctl
from test_backup_faults import one_node
from test_restore_state import relay, states

NewCluster = Callable[..., Cluster]
LEAKED_KEY = "ab" * 32


@dataclasses.dataclass
class History:
    directory: pathlib.Path
    before: str  # A time before the withdrawals.
    early_copy: pathlib.Path  # The location as it was then.
    kept_token: str
    leaked_token: str


def location_at(directory: pathlib.Path, logs: pathlib.Path) -> Location:
    return Location(directory, logs, acts_as_admin=True)


def access_in(node: Node) -> dict[str, Any]:
    users = node.ask("GET", "/v1/auth/users").json()["users"]
    revocations = node.ask("GET", "/v1/auth/revocations").json()["revocations"]
    access = {"revoked": [each["fingerprint"] for each in revocations]}
    for user in users:
        tokens = node.ask("GET", f"/v1/auth/users/{user['name']}/tokens").json()["tokens"]
        access[user["name"]] = [grant["role"] for grant in user["grants"]] + [
            token["id"] for token in tokens]
    return access


@pytest.fixture(scope="module")
def history(new_shared_cluster: NewCluster) -> History:
    node = one_node(new_shared_cluster, "strict")
    folder = node.state_dir.parent
    ctl(node, "put", "k", "v")
    for name in ("ann", "bob", "zoe"):
        ctl(node, "user", "set", name, "writer:*")
    kept, leaked = (node.ask("POST", "/v1/auth/users/ann/tokens").json()["id"] for _ in range(2))
    with location_at(folder / "backups", folder) as location:
        follower = location.follow([node])
        before = location.next_point(node)
        follower.terminate()
        follower.wait()
        early_copy = shutil.copytree(folder / "backups", folder / "early")

        follower = location.follow([node], "--every", "100ms", "--groups-every", "1s")
        assert node.ask("DELETE", f"/v1/auth/users/ann/tokens/{leaked}").status == 204
        assert node.ask("DELETE", "/v1/auth/users/bob").status == 204
        assert node.ask("PUT", f"/v1/auth/revocations/{LEAKED_KEY}", {"note": ""}).status < 300
        ctl(node, "user", "set", "ann", "reader:*")
        ctl(node, "user", "set", "later", "admin")
        changed = time.time()

        def is_saved() -> bool:
            moment = location.next_point(node)
            plan = location.run(node, "inspect", "--at", moment, "-o", "json")
            return seconds_of(json.loads(plan.stdout)["groups_until"]) > changed + 1

        eventually(is_saved, f"the registry is saved after {time_text(changed)}", interval_s=0.2)
        follower.terminate()
        follower.wait()
    node.stop()
    return History(folder / "backups", before, early_copy, kept, leaked)


def expected_access(history: History) -> dict[str, Any]:
    return {"revoked": [LEAKED_KEY], "ann": ["reader", history.kept_token], "zoe": ["writer"]}


# As in hashicorp/vault#28378, where a spent token reappears with a snapshot.
@pytest.mark.smoke
def test_RestoreToAnEarlierTime_NeverWritesWithdrawnAccess_AndNamesIt(
        new_cluster: NewCluster, history: History, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster, "strict")
    requests: list[str] = []
    with relay([node], lambda path, body: requests.append(f"{path} {body!r}")) as front:
        said = location_at(history.directory, tmp_path).run(
            front, "restore", "--at", history.before, "--add-users", "--yes").stderr
    assert access_in(node) == expected_access(history)
    for withdrawn in "the user bob", "grants of ann", history.leaked_token, LEAKED_KEY:
        assert withdrawn in said
    assert not any(history.leaked_token in each or "users/bob" in each for each in requests)
    assert not any("users/ann" in each and "writer" in each for each in requests)
    revoked, loaded = (next(i for i, each in enumerate(requests) if word in each)
                       for word in (LEAKED_KEY, "/load"))
    assert revoked < loaded


def test_ResumedRestore_TakesBackWhatWasWithdrawnSinceItsFirstRun(
        new_cluster: NewCluster, history: History, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster, "strict")
    words = ("restore", "--at", history.before, "--add-users", "--yes", "--continue")
    with relay([node], lambda path, _: path.endswith("/zoe") and (400, "bad_request")) as front:
        location_at(history.early_copy, tmp_path).run(front, *words, status=1)
    assert history.leaked_token in access_in(node)["ann"] and "bob" in access_in(node)
    assert node.ask("DELETE", f"/v1/auth/users/ann/tokens/{history.kept_token}").status == 204
    location_at(history.directory, tmp_path).run(node, *words)
    assert access_in(node) == expected_access(history) | {"ann": ["reader"]}


def test_DamagedNewestRegistry_IsRefused_UnlessAnOlderOneIsAccepted(
        new_cluster: NewCluster, history: History, tmp_path: pathlib.Path) -> None:
    directory = shutil.copytree(history.directory, tmp_path / "backups")
    newest = max(directory.glob("*/*/registry"), key=lambda path: path.parent.name)
    whole = newest.read_bytes()
    node, location = one_node(new_cluster, "strict"), location_at(directory, tmp_path)
    words = ("restore", "--at", history.before, "--add-users", "--yes")
    for damaged in whole[:-1], whole[:-20] + bytes([whole[-20] ^ 1]) + whole[-19:], None:
        newest.write_bytes(damaged) if damaged else newest.unlink()
        said = location.run(node, *words, status=1).stderr
        assert newest.parent.name in said and "--accept-older-access" in said
    assert not states(node)
    location.run(node, *words, "--accept-older-access")
    assert node.ask("GET", "/v1/kv/k").body == b"v"
