"""What the record of a backup says can be restored, in health, metrics, alerts and the CLI."""

import json
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from backup_reports import ago, fill_metrics, healthy_report, provoke
from following import Location
from harness import BIN, ROOT, STEADY, eventually
from history import problem_of
from test_backup import ctl
from test_backup_faults import one_node
from test_backup_records import gauges, health_of, report

CODES = re.findall(r'"(backup_\w+)"', (ROOT / "src/service/health/problem.h").read_text())


@pytest.fixture(scope="module")
def shared(new_shared_cluster: Any) -> Any:
    node = new_shared_cluster(flags=STEADY).start(1)[1]
    eventually(lambda: health_of(node)["status"] == "ok", "the cluster is healthy")
    return node


@pytest.fixture
def node(shared: Any) -> Iterator[Any]:
    yield shared
    for record in shared.ask("GET", "/v1/backups").json()["backups"]:
        shared.ask("DELETE", f"/v1/backups/{record['name']}")


def severities(node: Any) -> dict[str, str]:
    return {each["code"]: each["severity"] for each in health_of(node)["problems"]}


@pytest.mark.parametrize("code", CODES)
def test_EachProblem_HasAMetricAndAnAlert_ButBlocksNoMaintenance(node: Any, code: str) -> None:
    provoke(node, code)
    is_notice = code in ("backup_missing", "backup_overdue", "backup_agent_old")
    expected = {code: "notice" if is_notice else "degraded"}
    eventually(lambda: severities(node) == expected, f"health has {expected}")
    metrics = node.request("GET", "/metrics").text()
    pattern = r'(?m)^multiraft_backup_problem\{code="(\w+)",name="backup-1"\} 1$'
    assert re.findall(pattern, metrics) == [code]
    rules = (ROOT / "packaging/prometheus/multiraft.rules.yml").read_text()
    series = f"multiraft_{code}" if code == "backup_stale" else f'problem{{code="{code}"}}'
    assert series in rules
    assert code in ctl(node, "backup", "list") and code in ctl(node, "backup", "status")
    ctl(node, "health", status=0 if is_notice else 8)
    ctl(node, "health", "--exit-when-healthy")


def test_ClusterWithoutAnyBackup_HasANotice_UnlessItNeedsNone(
        new_cluster: Any, tmp_path: Any) -> None:
    exempt, node = (new_cluster(flags=[*STEADY, f"-expect_backup_s={seconds}"]).start(1)[1]
                    for seconds in (0, 1))
    ctl(node, "put", "k", "v")
    eventually(lambda: severities(node) == {"backup_missing": "notice"}, "only the notice")
    assert "-expect_backup_s=0" in ctl(node, "health", "--exit-when-healthy")
    series = 'multiraft_health_problem{code="backup_missing"}'
    assert f"{series} 1" in node.request("GET", "/metrics").text()
    assert series in (ROOT / "packaging/prometheus/multiraft.rules.yml").read_text()
    assert "backup_missing" not in severities(exempt)
    ctl(node, "backup", "save", tmp_path / "saved")
    eventually(lambda: not severities(node), "the notice has ended")


def test_Status_ShowsTheNewestGaps(node: Any) -> None:
    gaps = [{"from": ago(100 * n + 50), "until": ago(100 * n)} for n in (5, 4, 3, 2, 1)]
    checks = {"gaps": gaps, "gap_count": 40}
    assert node.ask("PUT", "/v1/backups/b", {**healthy_report(), "checks": checks}).status == 200
    shown = ctl(node, "backup", "status")
    newest = f"{gaps[-1]['from']} to {gaps[-1]['until']}"
    assert re.search(f"gaps +{newest}, .* 37 earlier", shown), shown


@pytest.mark.smoke
def test_StatusAndMetrics_ShowWhatCanBeRestored(node: Any) -> None:
    fill_metrics(node, "backup-1")
    ages = {"oldest_point": 86_400, "base": 600, "groups": 300, "users": 120, "last_error": 0,
            "verify": 0}
    for part, seconds in ages.items():
        assert seconds <= gauges(node, f"{part}_age_seconds")["backup-1"] < seconds + 100, part
    shown = ctl(node, "backup", "status")
    for line in (r"oldest restore point +\S+ \((24 h|1 day) ago\)", r"newest base +\S+ \(1\d min",
                 r"groups and stores +7: \S+ \(\d min ago\)", r"current error +.*: timeout",
                 r"last verification +.*: intact"):
        assert re.search(line, shown), shown
    status = json.loads(ctl(node, "backup", "status", "-o", "json"))
    assert status["restores"] == [] and status["backups"][0]["name"] == "backup-1"


def test_AnotherLocation_IsRefused_UntilTheRecordIsForgotten(node: Any) -> None:
    report(node, "backup-1", **healthy_report())
    other = {"location_id": "id2"}
    refusal = node.ask("PUT", "/v1/backups/backup-1", other)
    assert problem_of(refusal) == (409, "wrong_location")
    assert "backup forget backup-1" in refusal.json()["detail"]
    refusal = node.ask("POST", "/v1/backups/backup-1/events", {"type": "verified", **other})
    assert problem_of(refusal) == (409, "wrong_location")
    ctl(node, "backup", "forget", "backup-1", "--yes")
    assert report(node, "backup-1", **other)["location_id"] == "id2"


@pytest.mark.parametrize("suffix, body, said", [
    ("", {"period": {"newest": "2031-01-31T12:00:00Z"}}, "an oldest and a newest"),
    ("", {"groups": [{"id": str(n + 1)} for n in range(65)]}, "at most 64 groups"),
    ("", {"groups": [{}]}, "needs an"),
    ("", {"error": "e" * 1025}, "at most 1024 bytes"),
    ("/events", {}, "base_requested"),
    ("/events", {"type": "verify_failed"}, "needs a message"),
])
def test_BadBody_IsRefused(node: Any, suffix: str, body: Any, said: str) -> None:
    response = node.ask("POST" if suffix else "PUT", f"/v1/backups/b{suffix}", body)
    assert response.status == 400 and said in response.json()["detail"], response
    assert node.ask("GET", "/v1/backups").json() == {"backups": []}


def test_BackupNow_WaitsForABaseThatBeganAfterIt(node: Any) -> None:
    report(node, "save", restore_point="2020-01-01T00:00:00Z")
    assert "backup save" in ctl(node, "backup", "now", status=4)
    assert "backup list" in ctl(node, "backup", "now", "other", status=3)
    report(node, "backup-1", **healthy_report())
    ctl(node, "backup", "now")
    assert re.search("next base +requested", ctl(node, "backup", "status"))
    command = [BIN / "multiraftctl", "--endpoints", node.url, "backup", "now", "--wait"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as waiting:
        try:
            report(node, "backup-1", base_requests_served=1)
            assert waiting.stderr and any("waiting for a base" in line for line in waiting.stderr)
            assert report(node, "backup-1", base_requests_served=2)["base_requests"] == 2
            assert waiting.wait(30) == 0
        finally:
            waiting.kill()


def test_AcceptLoss_EndsLostHistory_ButNotUnrepairedDamage(node: Any) -> None:
    ctl(node, "backup", "accept-loss", "backup-1", status=3)
    provoke(node, "backup_history_lost")
    provoke(node, "backup_verify_failed", "backup-2")
    ctl(node, "backup", "accept-loss", "backup-1")
    ctl(node, "backup", "accept-loss", "backup-2", status=8)
    assert list(severities(node)) == ["backup_verify_failed"]


def test_ClusterFromASavedBackup_HasANotice_UntilItsOwnBackup(node: Any, new_cluster: Any,
                                                              tmp_path: Any) -> None:
    ctl(node, "backup", "save", tmp_path / "old")
    restored = one_node(new_cluster)
    ctl(restored, "backup", "restore", tmp_path / "old", "--yes")
    eventually(lambda: severities(restored) == {"backup_missing": "notice"}, "only the notice")
    ctl(restored, "backup", "save", tmp_path / "new")
    assert not severities(restored)


def test_Verify_ReportsOnlyTheLatestSave_AndANewOneEndsTheProblem(node: Any, tmp_path: Any) -> None:
    for name in ("older", "latest"):
        ctl(node, "backup", "save", tmp_path / name)
    ctl(node, "backup", "verify", tmp_path / "latest")
    assert "verified_at" in node.ask("GET", "/v1/backups/save").json()
    for name, expected in (("older", []), ("latest", ["backup_verify_failed"])):
        damaged = next((tmp_path / name).glob("range-*"))
        damaged.write_bytes(damaged.read_bytes()[:-1])
        ctl(node, "backup", "verify", tmp_path / name, status=1)
        assert list(severities(node)) == expected
    ctl(node, "backup", "save", tmp_path / "new")
    assert not severities(node)


def test_ClusterFromAContinuousBackup_MissesIt_UntilTheRecordIsForgotten(
        new_cluster: Any, tmp_path: Any) -> None:
    source, restored = one_node(new_cluster), one_node(new_cluster)
    with Location(tmp_path / "backup", tmp_path) as location:
        location.follow([source])
        location.next_point(source)
        location.run(restored, "restore", "--yes")
    eventually(lambda: severities(restored) == {"backup_missing": "notice"}, "only the notice")
    assert str(tmp_path / "backup") in ctl(restored, "health")
    ctl(restored, "backup", "forget", "restored", "--yes")
    assert not severities(restored)
