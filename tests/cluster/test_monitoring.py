"""Health, events and metrics, as an operator and their monitoring see them."""

import json
import re
import subprocess

import pytest
from backup_reports import fill_metrics
from harness import BIN, ROOT, eventually
from stores import Store, start_with_stores

FAST = ["-election_ms", "500"]


def metric_names(node):
    names = set()
    for path in ("/metrics", "/metrics/groups"):
        for line in node.request("GET", path).text().splitlines():
            if line and not line.startswith("#"):
                names.add(re.match(r"[a-z_0-9]+", line)[0])
    return names


def test_EveryMetricOfAlertsAndBoard_Exists(cluster, new_cluster):
    cluster[1].put(1, "k", "v")
    secure = new_cluster(security="strict").start(1)[1]
    assert secure.ask("PUT", "/v1/feeds/all", {}).status == 200
    fill_metrics(secure, "backup-1")
    known = metric_names(cluster[1]) | metric_names(secure)
    known |= metric_names(Store.create(start_with_stores(new_cluster(), 1)).cluster[1])
    for path in ("packaging/prometheus/multiraft.rules.yml", "packaging/grafana/multiraft.json"):
        named = set(re.findall(r"\bmultiraft_[a-z_0-9]+", (ROOT / path).read_text()))
        assert len(named) > 8
        assert named <= known, named - known


def test_Alerts_SeeAllRequestsForKeys_AndNameSectionsThatExist(cluster):
    rules = (ROOT / "packaging/prometheus/multiraft.rules.yml").read_text()
    for path in ("/1", "/v1/kv/k", "/v1/groups/1/kv/k"):
        cluster[1].request("GET", path)
    metrics = cluster[1].request("GET", "/metrics").text()
    routes = set(re.findall(r'duration_seconds_count\{route="(kv\w*)"', metrics))
    pattern = re.search(r'duration_seconds_bucket\{route=~"([^"]+)"', rules)[1]
    assert len(routes) > 1 and all(re.fullmatch(pattern, route) for route in routes)
    assert set(re.findall(r"\bprocess_\w+", rules)) <= metric_names(cluster[1])
    assert re.search(r'^multiraft_build_info\{version="[^"]+"\} 1$', metrics, re.MULTILINE)
    for page, title in re.findall(r'(docs/\S+\.md), "([^"]+)"', rules):
        assert f"# {title}\n" in (ROOT / page).read_text(), (page, title)


@pytest.mark.smoke
def test_LatencyHistograms_CountWhatHappens(cluster):
    def count(name):
        total = 0
        for node in cluster:
            text = node.request("GET", "/metrics").text()
            found = re.findall(rf"^multiraft_{name}_seconds_bucket\S+ (\S+)$", text, re.MULTILINE)
            buckets = [float(value) for value in found]
            assert len(buckets) > 5 and buckets == sorted(buckets), name
            assert f"multiraft_{name}_seconds_count {found[-1]}\n" in text
            total += buckets[-1]
        return total

    names = ("commit_duration", "apply_duration", "log_sync_duration", "peer_round_trip")
    before = {name: count(name) for name in names}

    def all_have_grown():
        cluster[1].put(1, "k", "v")
        return all(count(name) > before[name] for name in names)

    eventually(all_have_grown, "each histogram has new samples")


@pytest.mark.smoke
def test_GroupMetrics_HaveALineForEachGroup(cluster):
    leaders = 0
    for node in cluster:
        text = node.request("GET", "/metrics/groups").text()
        assert 'multiraft_group_has_leader{group="1"} 1' in text
        leaders += 'multiraft_group_leads{group="1"} 1' in text
    assert leaders == 1


@pytest.mark.smoke
def test_Health_FollowsWhatHappens(new_cluster):
    cluster = new_cluster(flags=[*FAST, "-suspect_s", "1", "-gone_s", "2"]).start(3)

    def health(status):
        def seen():
            answer = cluster[1].request("GET", "/v1/health", timeout=20).json()
            return answer if answer["status"] == status else None

        return eventually(seen, f"health is {status}")

    assert health("ok")["nodes"] == {"live": 3, "suspect": 0, "dead": 0}
    cluster[3].kill()
    degraded = health("degraded")
    assert degraded["groups"]["leaderless"] == 0 and degraded["reasons"]
    ctl = [BIN / "multiraftctl", "--endpoints", cluster[1].url, "health"]
    assert subprocess.run(ctl, capture_output=True).returncode == 8
    cluster[2].kill()
    health("unavailable")
    eventually(
        lambda: cluster[1].request("GET", "/v1/health").json()["groups"]["leaderless"] >= 1,
        "group 1 is known to have no majority",
    )
    waiting = subprocess.Popen([*ctl, "--exit-when-healthy"], stdout=subprocess.DEVNULL)
    try:
        cluster[2].start()
        cluster[3].start()
        assert waiting.wait(60) == 0
    finally:
        waiting.kill()
        waiting.wait()


def test_Events_TellOfAFailure_InOrderAndOnce(new_cluster):
    cluster = new_cluster(flags=FAST).start(3)
    before = cluster[1].request("GET", "/v1/events").json()["events"]
    assert [int(e["id"]) for e in before] == list(range(1, len(before) + 1))
    # The start has used up the rate limit of Raft's log lines, which would hide the election.
    eventually(lambda: cluster[3].metric("multiraft_uptime_seconds") > 4, "the limit has recovered")
    cluster.leader().kill()
    witness = next(node for node in cluster if node.is_alive())
    last = witness.request("GET", "/v1/events").json()["events"][0]["id"]

    def tells():
        path = f"/v1/events?since={last}"
        return "leader" in json.dumps(witness.request("GET", path).json())

    eventually(tells, "the election is among the events")
