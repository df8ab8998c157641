"""The cluster's records of its backups, their age in health and metrics, and the role `backup`."""

import json
import re
import subprocess

import pytest
from backup_reports import ago
from events import Events
from harness import BIN, STEADY, eventually
from history import Snapshot, acknowledge, problem_of
from test_backup import ctl
from test_backup_faults import one_node
from test_users import ctl as secure_ctl
from test_users import new_user

FORBIDDEN = (403, "forbidden")


def report(node, name, headers=None, **body):
    answer = node.ask("PUT", f"/v1/backups/{name}", body, headers)
    assert answer.status == 200, answer
    return answer.json()


def gauges(node, metric):
    text = node.request("GET", "/metrics").text()
    found = re.findall(rf'(?m)^multiraft_backup_{metric}\{{name="(.*)"\}} (\S+)$', text)
    return {name: float(value) for name, value in found}


def health_of(node):
    return node.ask("GET", "/v1/health").json()


@pytest.fixture(scope="module")
def secure(new_shared_cluster):
    """Group 7 is only on node 2, so that node 1 has to forward its backup."""
    cluster = new_shared_cluster(flags=STEADY, security="strict").start(3)
    assert cluster[1].ask("POST", "/v1/groups", {"id": 7, "members": [2]}).status in (200, 201)
    assert cluster[1].ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    for path in ("/v1/kv/a", "/v1/kv/z", "/v1/groups/7/kv/a"):
        assert cluster[1].ask("PUT", path, b"kept").status == 204
    return cluster


@pytest.fixture(scope="module")
def saver(secure):
    return new_user(secure, "saver", [{"role": "backup"}])


@pytest.mark.smoke
def test_Record_HasOneFollower_AndIsCurrentOnEveryNode(secure, saver):
    point = ago(5)
    first = report(secure[1], "b", saver, location="s3://b/p", follower="ab12", max_age=300)
    assert first.keys() > {"name", "location", "follower", "reports", "reported_at", "max_age",
                           "stale", "now"}
    assert not first.keys() & {"restore_point", "age_seconds"}
    for count, node in enumerate(secure, start=2):
        report(node, "b", saver, follower="ab12", restore_point=point if count == 2 else ago(60))
        for other in secure:
            shown = other.ask("GET", "/v1/backups/b", headers=saver).json()
            assert (shown["reports"], shown["restore_point"]) == (count, point)
            assert (shown["location"], shown["max_age"]) == ("s3://b/p", 300)
    node = secure[2]
    assert problem_of(node.ask("PUT", "/v1/backups/b", {"follower": "cd34"})) == (409, "conflict")
    assert report(node, "b", follower="cd34", replaces="ab12")["follower"] == "cd34"
    assert report(node, "b", follower="", replaces="cd34")["follower"] == ""
    assert "b" in [each["name"] for each in node.ask("GET", "/v1/backups").json()["backups"]]
    assert node.ask("DELETE", "/v1/backups/b", headers=saver).status == 204
    for method in ("GET", "DELETE"):
        assert problem_of(secure[3].ask(method, "/v1/backups/b")) == (404, "no_such_backup")


@pytest.mark.parametrize("name, body, said", [
    ("-b", {}, "begin with a letter"),
    ("b", {"restore_point": "yesterday"}, "time in UTC"),
    ("b", {"restore_point": "9999-01-01T00:00:00Z"}, "in the future"),
    ("b", {"max_age": -1}, "whole number"),
    ("b", {"location": 7}, "must be a string"),
    ("b", {"location": "a\nb"}, "control characters"),
    ("b", {"follower": "a b"}, "id of a backup agent"),
    ("b", {"age": 1}, "unknown field"),
])
def test_BadReport_IsRefused(secure, name, body, said):
    answer = secure[1].ask("PUT", f"/v1/backups/{name}", body)
    assert answer.status == 400 and said in answer.json()["detail"], answer
    assert secure[1].ask("GET", "/v1/backups/b").status == 404


def test_Reports_LeaveNoEventsOrOperations_ButADeletionIsAudited(secure, saver):
    def traces(node):
        events = node.ask("GET", "/v1/events").json()["events"]
        return ([event["fields"] for event in events if "/v1/backups/quiet" in json.dumps(event)],
                node.ask("GET", "/v1/operations").json()["operations"])

    _, operations = traces(secure[2])
    for _ in range(5):
        report(secure[2], "quiet", saver, follower="a")
    assert secure[2].ask("PUT", "/v1/backups/quiet", {"follower": "b"}, saver).status == 409
    assert traces(secure[2]) == ([], operations)
    assert secure[2].ask("DELETE", "/v1/backups/quiet", headers=saver).status == 204
    assert [fields["user"] for fields in traces(secure[2])[0]] == ["saver"]


@pytest.mark.smoke
def test_BackupRole_SavesTheCluster_ButCannotRestoreOrChangeIt(secure, saver, tmp_path):
    token = saver["Authorization"].split()[1]
    secure_ctl(secure, "backup", "save", tmp_path / "saved", token=token)
    files = json.loads(secure_ctl(secure, "backup", "verify", tmp_path / "saved", "-o", "json"))
    assert {"0", "7"} < {file["group"] for file in files["files"]}
    secure_ctl(secure, "backup", "restore", tmp_path / "saved", "--only", "7", "--merge",
               "--yes", token=token, status=7)
    put = {"put": {"key": "a", "value": "changed"}}
    for node in secure:
        for method, path, body in [
            ("PUT", "/v1/kv/a", b"changed"), ("DELETE", "/v1/kv?prefix=a", None),
            ("PUT", "/v1/groups/7/kv/a", b"changed"), ("POST", "/v1/txn", {"then": [put]}),
            ("POST", "/v1/groups/7/txn", {"then": [put]}), ("POST", "/v1/batch", {"ops": [put]}),
            ("PUT", "/v1/auth/users/saver", {"grants": [{"role": "admin"}]}),
            ("POST", "/v1/groups/7/members", {"id": 1}),
        ]:
            assert problem_of(node.ask(method, path, body, saver)) == FORBIDDEN, path
        for path in ("/v1/kv/a", "/v1/groups/7/kv/a"):
            assert node.ask("GET", path, headers=saver).text() == "kept"
    answer = secure[1].ask("POST", "/v1/ranges/cut", headers=saver)
    assert answer.status == 200, answer


def test_RestoreOfAPrefix_ThatIsRefused_NamesTheRoleAndTheTarget(secure, tmp_path):
    assert secure[1].ask("PUT", "/v1/kv/seats/1", b"ada").status == 204
    secure_ctl(secure, "backup", "save", tmp_path / "saved")
    words = ("backup", "restore", tmp_path / "saved", "--prefix", "seats/", "--to-prefix", "old/")
    # The first user fails while the keys are compared, and the second when they are written.
    for name, prefix in (("stranger", "seats/"), ("onlooker", "old/")):
        user = new_user(secure, name, [{"role": "reader", "group": "sharded", "prefix": prefix}])
        token = user["Authorization"].removeprefix("Bearer ")
        refusal = secure_ctl(secure, *words, "--yes", token=token, status=7)
        assert "needs the role writer for the prefix old/" in refusal


def test_BackupRole_UsesOnlyItsOwnFeedsAndSnapshots(secure, saver):
    node = secure[3]
    assert node.ask("PUT", "/v1/feeds/billing", {}).status == 200
    assert node.ask("PUT", "/v1/feeds/backup-1", {}, saver).status == 200
    with Snapshot(node, saver) as snapshot:
        assert node.ask("GET", f"/v1/kv/z?snapshot={snapshot.id}", headers=saver).text() == "kept"
        with Events(node, "?checkpoint=100ms", group=None, position=snapshot.position,
                    headers=saver) as events:
            assert events.status == 200
        assert acknowledge(node, "backup-1", snapshot.position, saver).status == 204
        assert problem_of(acknowledge(node, "billing", snapshot.position, saver)) == FORBIDDEN
    with Snapshot(node) as other:
        assert node.ask("DELETE", f"/v1/snapshots/{other.id}", headers=saver).status == 403
    feeds = node.ask("GET", "/v1/feeds", headers=saver).json()["feeds"]
    assert [feed["name"] for feed in feeds] == ["backup-1"]
    for method, suffix, body in [("GET", "", None), ("PUT", "", {}), ("POST", "/restart", None),
                                 ("DELETE", "", None)]:
        assert problem_of(node.ask(method, f"/v1/feeds/billing{suffix}", body, saver)) == FORBIDDEN
        assert node.ask(method, f"/v1/feeds/backup-1{suffix}", body, saver).status in (200, 204)
    assert node.ask("DELETE", "/v1/feeds/billing").status == 204


@pytest.mark.smoke
def test_StaleBackup_DegradesHealth_AlsoAfterARestart_UntilItIsRenewed(new_cluster):
    node = one_node(new_cluster)
    eventually(lambda: health_of(node)["status"] == "ok", "the cluster is healthy")
    assert health_of(node)["backup"] is None
    report(node, "starting", max_age=3_600)
    report(node, "save", restore_point=ago(90_000))
    assert health_of(node)["status"] == "ok"
    point = ago(1_000)
    report(node, "backup-1", location="/backups", restore_point=point, max_age=300)
    node.kill()
    node.start().wait_ready()
    eventually(lambda: [each["code"] for each in health_of(node)["problems"]] == ["backup_stale"],
               "the stale backup is the only problem")
    health = health_of(node)
    assert health["status"] == "degraded" and node.is_ready()
    assert (health["backup"]["name"], health["backup"]["restore_point"]) == ("backup-1", point)
    ages = gauges(node, "age_seconds")
    assert ages.keys() == {"backup-1", "save"}
    assert 1_000 <= ages["backup-1"] < 90_000 <= ages["save"]
    assert gauges(node, "max_age_seconds") == {"backup-1": 300, "starting": 3_600}
    assert gauges(node, "stale") == {"backup-1": 1, "save": 0, "starting": 0}
    shown = subprocess.run([BIN / "multiraftctl", "--endpoints", node.url, "health"],
                           capture_output=True, text=True, check=False)
    assert shown.returncode == 8 and "multiraftctl backup list" in shown.stdout
    assert point in shown.stdout and point in ctl(node, "cluster", "status")
    assert re.search(rf"backup-1 +/backups +{point} +\d+ +300 +yes", ctl(node, "backup", "list"))

    report(node, "backup-1", restore_point=ago(0))
    assert health_of(node)["status"] == "ok"
    report(node, "starting", max_age=1)
    eventually(lambda: gauges(node, "stale")["starting"], "the silent follower counts as stale")


def test_Forget_NeedsAConfirmation_AndDeletesOnlyTheFeedOfAFollower(secure, saver):
    node, token = secure[1], saver["Authorization"].split()[1]
    for name in ("backup-2", "orders"):
        report(node, name)
        assert node.ask("PUT", f"/v1/feeds/{name}", {}).status == 200
    report(node, "backup-3")
    assert "--yes" in secure_ctl(secure, "backup", "forget", "backup-2", token=token, status=2)
    assert node.ask("GET", "/v1/feeds/backup-2").status == 200
    for name in ("backup-2", "backup-3", "orders"):
        secure_ctl(secure, "backup", "forget", name, "--yes", token=token)
        assert "backup list" in secure_ctl(secure, "backup", "forget", name, "--yes", status=3)
    assert node.ask("GET", "/v1/feeds/backup-2").status == 404
    assert node.ask("DELETE", "/v1/feeds/orders").status == 204


def test_FullRestore_BringsBackTheRole_ButNoFormerRecord(secure, saver, new_cluster, tmp_path):
    report(secure[1], "former", restore_point=ago(0))
    secure_ctl(secure, "backup", "save", tmp_path / "saved")
    restored = new_cluster(security="strict").start(1)
    secure_ctl(restored, "backup", "restore", tmp_path / "saved", "--add-users", "--yes")
    records = restored[1].ask("GET", "/v1/backups", headers=saver).json()["backups"]
    assert [record["name"] for record in records] == ["restored"]
