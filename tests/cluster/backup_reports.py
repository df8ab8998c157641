"""Reports that give a backup each of its problems in health, as a follower would send them."""

import datetime
from typing import Any

from harness import eventually

LONG_AGO = "2020-01-01T00:00:00.000Z"


def ago(seconds: float) -> str:
    moment = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(seconds=seconds)
    return moment.strftime("%Y-%m-%dT%H:%M:%S.000Z")


def period(oldest_seconds: float, newest_seconds: float) -> dict[str, str]:
    return {"oldest": ago(oldest_seconds), "newest": ago(newest_seconds)}


def healthy_report() -> dict[str, Any]:
    return {"location": "s3://b/p", "location_id": "id1", "max_age": 3_600, "keep": 86_400,
            "period": period(86_400, 0), "base_at": ago(600), "base_max_age": 86_400,
            "users_at": ago(120), "groups": [{"id": "7", "saved_at": ago(300)}],
            "groups_max_age": 3_600}


def provoke(node: Any, code: str, name: str = "backup-1") -> None:
    """Creates the record `name` with this problem, and no other."""
    healthy = healthy_report()
    first_reports: dict[str, dict[str, Any]] = {
        "backup_missing": {"restored_from": "continuous", "location": "/old"},
        "backup_unreachable": {"max_age": 3_600, "error": "connection refused"},
    }
    changes: dict[str, dict[str, Any]] = {
        "backup_failing": {"max_age": 0, "error": "no space left"},
        "backup_in_future": {"base_at": ago(-86_400)},
        "backup_history_lost": {"period": period(60, 0)},
        "backup_base_stale": {"base_at": LONG_AGO},
        "backup_groups_stale": {"groups": [{"id": "7", "saved_at": LONG_AGO}]},
        "backup_users_stale": {"users_at": LONG_AGO},
        "backup_last_point_failed": {"checks": {"last_point_error": "the storage is down"}},
        "backup_unverified": {"checks": {"verify_max_age": 1}},
        "backup_agent_old": {"follower": "old", "renews_turn": True},
    }
    first_reports["backup_stale"] = {**healthy, "period": period(86_400, 7_200)}
    first_reports["backup_overdue"] = {"restore_point": ago(27 * 3_600)}
    path = f"/v1/backups/{name}"
    response = node.ask("PUT", path, first_reports.get(code, healthy))
    if code in changes:
        response = node.ask("PUT", path, changes[code])
    if code == "backup_verify_failed":
        event = {"type": "verify_failed", "location_id": "id1", "message": "a file is damaged"}
        response = node.ask("POST", f"{path}/events", event)
    if code == "backup_other_history":
        epoch = {"previous": response.json()["cluster_epoch"]}
        response = node.ask("POST", "/v1/cluster/epoch", epoch)
    assert response.status < 300, response
    eventually(lambda: node.ask("GET", path).json().get("problems") == [code], code)


def fill_metrics(node: Any, name: str) -> None:
    """Creates a record that has a value for every metric of backups."""
    path = f"/v1/backups/{name}"
    assert node.ask("PUT", path, {**healthy_report(), "error": "timeout"}).status == 200
    event = {"type": "verified", "location_id": "id1"}
    assert node.ask("POST", f"{path}/events", event).status == 200
