"""Conditional changes of users, rules and groups, and grants that end with their group."""

import concurrent.futures
import json
import subprocess
from typing import Any

import pytest
from contents import Json, get_json
from harness import BIN, PORTS, STEADY, Node, eventually

USERS, RULES = "/v1/auth/users", "/v1/placement/rules"
ABSENT = {"If-None-Match": "*"}
KINDS = ["user", "rule", "store"]


@pytest.fixture(scope="module")
def newest(new_shared_cluster: Any) -> Any:
    return new_shared_cluster(flags=STEADY).start(2)


@pytest.fixture(scope="module")
def held(new_shared_cluster: Any) -> Any:
    return new_shared_cluster(flags=[*STEADY, "-hold_cluster_version=6"]).start(2)


def ctl(node: Node, *arguments: Any, status: int = 0) -> str:
    command = [BIN / "multiraftctl", "--endpoints", node.url, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stdout if status == 0 else done.stderr


def create_group(node: Node, **fields: Any) -> int:
    answer = node.ask("POST", "/v1/groups", {"members": [1], **fields})
    assert answer.status == 201, answer
    return int(answer.json()["id"])


class Record:
    """A new user, rule or store, whose contents follow from a number."""

    def __init__(self, node: Node, kind: str, name: str) -> None:
        self.node, self.kind = node, kind
        self.method = "PATCH" if kind == "store" else "PUT"
        self.list = {"user": USERS, "rule": RULES, "store": "/v1/groups"}[kind]
        if kind == "store":
            self.path = f"{self.list}/{create_group(node, etcd={'port': PORTS.take()})}"
        else:
            self.path = f"{self.list}/{name}"
            assert self.write(0, ABSENT).status == 200

    def write(self, number: int, headers: dict[str, str], node: Node | None = None) -> Any:
        bodies: dict[str, Json] = {
            "user": {"grants": [{"role": "reader", "group": "*", "prefix": str(number)}]},
            "rule": {"priority": number},
            "store": {"etcd": {"progress_s": number}},
        }
        return (node or self.node).ask(self.method, self.path, bodies[self.kind], headers)

    def read(self) -> dict[str, str]:
        """The condition that it is still as it is now."""
        answer = self.node.ask("GET", self.path)
        assert answer.headers["ETag"] == f'"{answer.json()["etag"]}"'
        return {"If-Match": answer.headers["ETag"]}


@pytest.mark.smoke("newest-*")
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("version", ["newest", "held"])
def test_StaleChange_IsRefused_AndARetryIsNot(request: Any, version: str, kind: str) -> None:
    one, two = request.getfixturevalue(version)
    assert (get_json(one, "/v1/cluster")["cluster_version"] == 6) == (version == "held")
    record = Record(one, kind, "stale")
    first = record.read()
    (items,) = get_json(one, record.list).values()
    assert first["If-Match"] in [f'"{item.get("etag")}"' for item in items]

    written = record.write(1, first)
    assert (written.status, written.headers["ETag"]) == (200, record.read()["If-Match"])
    assert record.write(1, first, two).status == 200
    for refused in (record.write(2, first, two), two.ask("DELETE", record.path, None, first)):
        problem = refused.json()
        assert (refused.status, problem["code"]) == (412, "precondition_failed")
        assert problem["outcome"] == "not_applied" and "read it again" in problem["detail"]
    assert record.write(2, ABSENT).status == 412
    last = record.read()
    assert last["If-Match"] == written.headers["ETag"]

    assert one.ask("DELETE", record.path, None, last).status == 204
    assert two.ask("DELETE", record.path, None, last).status in (204, 404)
    assert record.write(1, last).status == (404 if kind == "store" else 412)


@pytest.mark.parametrize("kind", KINDS)
def test_ConcurrentChanges_HaveOneWinner(newest: Any, kind: str) -> None:
    record = Record(newest[1], kind, "race")
    read = record.read()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = pool.map(lambda n: record.write(n, read, newest[n % 2 + 1]), range(1, 9))
    assert sorted(answer.status for answer in answers) == [200] + [412] * 7


def test_Conditions_AreParsedAsForKeys(newest: Any) -> None:
    record = Record(newest[1], "user", "forms")
    etag = record.read()["If-Match"]
    for value, status in ((etag.strip('"'), 400), ("", 400), (f"W/{etag}", 412), ('"7"', 412)):
        assert record.write(1, {"If-Match": value}).status == status, value
    assert record.write(1, {"If-None-Match": etag}).status == 400
    assert record.write(1, {"If-Match": etag, **ABSENT}).status == 400
    assert record.write(1, {"If-Match": f'"other", {etag}'}).status == 200
    assert record.write(2, {"If-Match": "*"}).status == 200


def test_RuleThatIsSentBack_CarriesItsCondition(newest: Any) -> None:
    node, path = newest[1], Record(newest[1], "rule", "back").path
    read = get_json(node, path)
    assert node.ask("PUT", path, {**read, "priority": 1}).status == 200
    assert node.ask("PUT", path, {**read, "priority": 2}).status == 412


def test_Commands_TakeConditions(newest: Any) -> None:
    node = newest[1]
    ctl(node, "user", "set", "cli", "monitor", "--if-none-match")
    ctl(node, "rule", "set", "cli", "--if-none-match")
    store = create_group(node, etcd={"port": PORTS.take()})
    for path, change, removal in (
        (f"{USERS}/cli", lambda n: ("user", "set", "cli", f"reader:*:{n}"), "user"),
        (f"{RULES}/cli", lambda n: ("rule", "set", "cli", "--priority", n), "rule"),
        (f"/v1/groups/{store}", lambda n: ("group", "set", store, "--quota-bytes", f"{n}GiB"), ""),
    ):
        etag = get_json(node, path)["etag"]
        ctl(node, *change(3), "--if-match", etag)
        assert "has changed since" in ctl(node, *change(4), "--if-match", etag, status=4)
        if removal:
            assert "already exists" in ctl(node, *change(4), "--if-none-match", status=4)
            ctl(node, removal, "remove", "cli", "--if-match", etag, status=4)
    assert get_json(node, f"{USERS}/cli")["etag"] in ctl(node, "user", "show", "cli")
    assert get_json(node, f"{RULES}/cli")["etag"] in ctl(node, "rule", "list")
    assert get_json(node, f"/v1/groups/{store}")["etag"] in ctl(node, "group", "show", store)


def grants_of(node: Node, name: str) -> list[Json]:
    return list(json.loads(ctl(node, "user", "show", name, "-o", "json"))["grants"])


def test_Grants_NeedTheirGroup_AndEndWithIt(newest: Any) -> None:
    node = newest[1]
    grant = ("user", "set", "tenant", "writer:70,monitor")
    assert "create the group first" in ctl(node, *grant, status=1)
    create_group(node, id=70)
    ctl(node, *grant)
    ctl(node, "group", "delete", 70, "--yes")
    create_group(node, id=70)
    assert grants_of(node, "tenant") == [{"role": "monitor"}]


def test_OrphanedGrants_SurviveNeitherARestoreNorTheUpgrade(new_cluster, tmp_path):
    cluster = new_cluster()
    old = cluster.add(1)
    old.env["MULTIRAFT_HOLD_CLUSTER_VERSION"] = "6"
    cluster.start_added()
    ctl(old, "user", "set", "tenant", "writer:70,reader:1")
    ctl(old, "backup", "save", tmp_path / "backup")
    kept = [{"role": "reader", "group": "1"}]

    target = new_cluster().start(1)[1]
    create_group(target, id=70)
    ctl(target, "backup", "restore", tmp_path / "backup", "--add-users", "--yes")
    assert grants_of(target, "tenant") == kept

    assert old.stop() == 0
    old.env["MULTIRAFT_HOLD_CLUSTER_VERSION"] = "0"
    old.start().wait_ready()
    eventually(lambda: grants_of(old, "tenant") == kept, "the upgrade withdraws the grant")


@pytest.mark.parametrize("space", ["/v1", "/v1/groups/1"])
def test_EmptyPrefix_DeletesNothing(newest: Any, space: str) -> None:
    node = newest[1]
    for key in ("%00", "%FF"):
        assert node.ask("PUT", f"{space}/kv/{key}", b"v").status == 204
    for query in ("prefix=", "start=", "prefix_base64="):
        assert "start=%00" in node.ask("DELETE", f"{space}/kv?{query}").json()["detail"]
    assert get_json(node, f"{space}/kv?count_only=true") == {"count": 2}
    assert node.ask("DELETE", f"{space}/kv?start=%00").status == 204
    assert get_json(node, f"{space}/kv?count_only=true") == {"count": 0}
