"""The alerts for a node that service discovery no longer finds, as when its pod has no address."""

import contextlib
import json

import chart
import http_client
import pytest
from harness import PORTS, ROOT, eventually, launch
from test_tls import PROMETHEUS

pytestmark = pytest.mark.skipif(not PROMETHEUS, reason="needs Prometheus: run scripts/deps")


class Monitor:
    """A Prometheus whose targets can change."""

    def __init__(self, directory):
        self.directory, self.port = directory, PORTS.take()

    @contextlib.contextmanager
    def running(self, rules):
        (self.directory / "config.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(rules)],
            "scrape_configs": [{"job_name": "multiraft", "file_sd_configs": [
                {"files": ["targets.json"], "refresh_interval": "1s"}]}]}))
        with launch([PROMETHEUS, f"--config.file={self.directory}/config.yml",
                     f"--storage.tsdb.path={self.directory}/data",
                     f"--web.listen-address=127.0.0.1:{self.port}"],
                    self.directory / "log") as process:
            try:
                yield
            finally:
                process.kill()

    def discover(self, *nodes):
        (self.directory / "next").write_text(json.dumps([
            {"targets": [f"127.0.0.1:{node.api_port}"],
             "labels": {"namespace": "db", "instance": f"multiraft-{node.id - 1}",
                        "pod": f"multiraft-{node.id - 1}"}} for node in nodes]))
        (self.directory / "next").rename(self.directory / "targets.json")

    def call(self, path, field):
        with contextlib.suppress(OSError, ValueError):
            return http_client.request(self.port, "GET", f"/api/v1/{path}").json()["data"][field]
        return []

    def wait_for_targets(self, *states):
        def found():
            return tuple(sorted(each["value"][1] for each in self.call("query?query=up", "result")))

        eventually(lambda: found() == states, f"the targets are {states}", interval_s=0.3)

    def node_alerts(self):
        """When each began. Pending ones count too, because they fire only after a minute."""
        return {(alert["labels"]["alertname"], alert["labels"].get("instance")): alert["activeAt"]
                for alert in self.call("alerts", "alerts")
                if alert["labels"]["alertname"].startswith("MultiraftNode")}

    def wait_for_alerts(self, *expected):
        eventually(lambda: set(self.node_alerts()) == set(expected), f"the alerts are {expected}",
                   interval_s=0.3)

    def wait_for_evaluation(self):
        def last():
            return [group["lastEvaluation"] for group in self.call("rules", "groups")]

        for _ in range(2):
            before = last()
            eventually(lambda before=before: last() != before, "an evaluation", interval_s=0.3)


def lose_node_and_its_target(monitor, cluster):
    """Returns the alerts from before the target has disappeared."""
    monitor.discover(*cluster)
    monitor.wait_for_targets("1", "1", "1")
    monitor.wait_for_alerts()
    cluster[3].kill()
    monitor.wait_for_alerts(("MultiraftNodeDown", "multiraft-2"))
    alerts = monitor.node_alerts()
    monitor.discover(cluster[1], cluster[2])
    monitor.wait_for_targets("1", "1")
    return alerts


@pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING)
def test_Chart_KeepsTheSameAlert(new_cluster, tmp_path):
    rules = chart.render({"monitoring": {"enabled": True}})["PrometheusRule/multiraft"]["spec"]
    (tmp_path / "rules.yml").write_text(json.dumps(rules))
    monitor = Monitor(tmp_path)
    with monitor.running(tmp_path / "rules.yml"):
        alerts = lose_node_and_its_target(monitor, new_cluster().start(3))
        monitor.wait_for_evaluation()
        assert monitor.node_alerts() == alerts


def test_PlainRules_AskTheOtherNodes(new_cluster, tmp_path):
    monitor = Monitor(tmp_path)
    with monitor.running(ROOT / "packaging/prometheus/multiraft.rules.yml"):
        lose_node_and_its_target(monitor, new_cluster().start(3))
        monitor.wait_for_alerts(("MultiraftNodeMissing", None))
