"""Health, readiness, `ok-to-stop` and the alerts in a cluster with zones."""

import contextlib
import json
import pathlib
from collections.abc import Callable

import http_client
import pytest
from harness import PORTS, ROOT, Cluster, eventually, launch
from test_lost_majority import ctl
from test_safe_stop import wait_gauge, wait_health
from test_tls import PROMETHEUS

NewCluster = Callable[..., Cluster]


def start_in_zones(cluster: Cluster, zones: str) -> Cluster:
    """Starts one node per letter, and waits until any zone may fail."""
    for node_id, zone in enumerate(zones, 1):
        first = cluster[1] if node_id > 1 else None
        cluster.add(node_id, join=first, flags=[f"-labels=zone={zone}"])
    cluster.start_added()
    wait_gauge(cluster[1], "zone_failure_tolerance 1")
    return cluster


@pytest.mark.smoke
def test_MajorityInOneZone_IsNamed_AndItsCommandFixesIt(new_cluster: NewCluster) -> None:
    cluster = start_in_zones(new_cluster(), "abca")
    outsider = cluster[3]
    ctl(outsider, "group", "create", "7", "1,2,4")
    health = wait_health(outsider, "degraded", "zone a: group 7")
    assert health["zone_failure_tolerance"] == 0
    assert [zone["nodes"] for zone in health["zones"]] == [[1, 4], [2], [3]]
    assert "zone a must keep running" in ctl(outsider, "node", "ok-to-stop", "--zone=a", status=8)
    assert "zone b can be stopped" in ctl(outsider, "node", "ok-to-stop", "--zone=b", "--wait")

    (command,) = (p["command"] for p in health["problems"] if "zone a: group 7" in p["summary"])
    ctl(outsider, *command.split()[1:])
    ctl(outsider, "node", "ok-to-stop", "--zone=a", "--wait")
    assert "zone failure tolerance  1" in ctl(outsider, "health", "--exit-when-healthy")

    assert "zone=d" in ctl(outsider, "node", "ok-to-stop", "--zone=d", "--wait", status=3)
    ctl(outsider, "node", "ok-to-stop", status=2)
    ctl(outsider, "node", "ok-to-stop", "1", "--zone=a", status=2)


def test_GroupOne_BlocksAStopOnlyOnceItIsUsed(new_cluster: NewCluster) -> None:
    cluster = new_cluster().start(3)
    one = cluster[1]
    ctl(one, "-g", "1", "member", "set", "1,2")

    def is_needed() -> bool:
        verdict = one.ask("GET", "/v1/nodes/2/ok-to-stop").json()
        return "group 1" in str(verdict["reasons"])

    ctl(one, "node", "ok-to-stop", "2", "--wait")
    one.write(1, "key", "value")
    eventually(is_needed, "the group is in use")
    for node in cluster:
        node.stop()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    wait_health(one, "ok")
    ctl(one, "node", "ok-to-stop", "2", status=8)


def test_RegistryWithoutLeader_LeavesANodeWithWorkingGroupsReady(new_cluster: NewCluster) -> None:
    cluster = new_cluster().start(3)
    one = cluster[1]
    for group in ("7", "8"):
        ctl(one, "group", "create", group, "1")
    cluster[2].kill()
    cluster[3].kill()

    def checks() -> str:
        return one.request("GET", "/readyz?verbose").text()

    eventually(lambda: "[+]registry ok: group 0" in checks(), "the registry has no leader")
    assert one.is_ready(), checks()
    one.write(7, "key", "value")


@pytest.mark.long
@pytest.mark.skipif(not PROMETHEUS, reason="needs Prometheus: run scripts/deps")
def test_Alerts_FollowZonesAndDrains(new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = start_in_zones(new_cluster(), "abca")
    targets = [f"127.0.0.1:{node.api_port}" for node in cluster]
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(ROOT / "packaging/prometheus/multiraft.rules.yml")],
        "scrape_configs": [{"job_name": "multiraft", "static_configs": [{"targets": targets}]}],
    }
    (tmp_path / "config.yml").write_text(json.dumps(config))
    port = PORTS.take()
    command = [PROMETHEUS, f"--config.file={tmp_path}/config.yml"]
    command += [f"--storage.tsdb.path={tmp_path}/data", f"--web.listen-address=127.0.0.1:{port}"]

    def wait_alerts(**expected: int) -> None:
        """Pending alerts count too, because they fire only after minutes."""

        def matches() -> bool:
            with contextlib.suppress(OSError, ValueError):
                alerts = http_client.request(port, "GET", "/api/v1/alerts").json()["data"]["alerts"]
                names = [alert["labels"]["alertname"] for alert in alerts]
                return all(names.count(f"Multiraft{name}") == n for name, n in expected.items())
            return False

        eventually(matches, f"the alerts are {expected}")

    with launch(command, tmp_path / "log") as prometheus:
        try:
            ctl(cluster[1], "group", "create", "7", "1,2,4")
            wait_alerts(ZoneMajority=1, DrainForgotten=0)
            ctl(cluster[1], "-g", "7", "member", "set", "1,2,3")
            ctl(cluster[1], "node", "drain", "4")
            wait_alerts(ZoneMajority=0, DrainForgotten=1, Unavailable=0)
            for node in cluster:
                ctl(node, "node", "drain", str(node.id), "--no-wait")
            wait_alerts(DrainForgotten=1, Unavailable=1)
            for node in cluster:
                ctl(node, "node", "undrain", str(node.id))
            wait_alerts(DrainForgotten=0, Unavailable=0)
        finally:
            prometheus.kill()
