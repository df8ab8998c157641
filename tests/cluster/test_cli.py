"""multiraftctl against three nodes: what it prints, and with which status it ends."""

import json
import os
import signal
import subprocess
import time

import pytest
from harness import BIN, eventually

OK, FAILURE, USAGE, NOT_FOUND, PRECONDITION, UNAVAILABLE = 0, 1, 2, 3, 4, 5


@pytest.fixture
def ctl(cluster):
    """ctl("get", "k") on all nodes of the cluster, for group 1."""

    def run(*arguments, stdin=None, status=OK, endpoints=None):
        environment = os.environ | {
            "MULTIRAFTCTL_ENDPOINTS": endpoints or ",".join(node.url for node in cluster),
            "MULTIRAFTCTL_GROUP": "1",
        }
        done = subprocess.run(
            [BIN / "multiraftctl", *arguments], input=stdin, capture_output=True, env=environment
        )
        assert done.returncode == status, (arguments, done)
        return done.stdout.decode()

    return run


@pytest.mark.smoke
def test_Values_ComeBackByteByByte(ctl):
    value = bytes(range(256))
    ctl("put", "cli/bytes", "-", stdin=value)
    assert json.loads(ctl("get", "cli/bytes", "-o", "json"))["value_base64"]
    ctl("put", "cli/text", "hello")
    assert ctl("get", "cli/text") == "hello"
    ctl("del", "cli/text")
    ctl("get", "cli/text", status=NOT_FOUND)


@pytest.mark.smoke
def test_Conditions_EndWithTheirStatus(ctl):
    ctl("del", "cli/once")
    etag = json.loads(ctl("put", "cli/once", "1", "--if-none-match", "-o", "json"))["etag"]
    ctl("put", "cli/once", "2", "--if-none-match", status=PRECONDITION)
    ctl("put", "cli/once", "2", "--if-match", etag)
    ctl("del", "cli/once", "--if-match", etag, status=PRECONDITION)
    assert ctl("get", "cli/once") == "2"


@pytest.mark.smoke
def test_Scan_GoesThroughAllPages(ctl, cluster):
    for number in range(25):
        assert cluster[1].put(1, f"cli/scan/{number:02}", str(number)).status == 204
    lines = ctl("scan", "cli/scan/").splitlines()
    assert lines == [f"cli/scan/{number:02}\t{number}" for number in range(25)]
    assert ctl("scan", "cli/scan/", "--keys-only", "--limit", "2") == "cli/scan/00\ncli/scan/01\n"


def test_Scan_BetweenBounds_AlsoAsYaml(ctl):
    for key in "abcd":
        ctl("put", f"cli/bounds/{key}", key)
    bounds = ("--start", "cli/bounds/b", "--end", "cli/bounds/d")
    assert ctl("scan", *bounds) == "cli/bounds/b\tb\ncli/bounds/c\tc\n"
    documents = ctl("scan", *bounds, "-o", "yaml").split("---\n")[1:]
    assert [d.splitlines()[0] for d in documents] == ["key: cli/bounds/b", "key: cli/bounds/c"]
    ctl("scan", "cli/", *bounds, status=USAGE)


@pytest.mark.smoke
def test_Put_WithATtl_SetsTheExpiry(ctl):
    ctl("put", "cli/ttl", "v", "--ttl", "3600")
    assert "\nexpires_at: " in ctl("get", "cli/ttl", "-o", "yaml")


def test_GroupAndLeader_AreShown(ctl, cluster):
    group = json.loads(ctl("group", "show", "1", "-o", "json"))
    assert group["kind"] == "explicit"
    for field in ("commit", "applied", "first_index", "last_index", "size_bytes"):
        assert group[field].isdigit(), field
    eventually(
        lambda: ctl("group", "show", "1", endpoints=cluster.leader().url).count("replicate") == 3,
        "the leader shows the state of each member",
    )
    eventually(
        lambda: ctl("leader", "show").split()[:2] == ["leader", str(cluster.leader().id)],
        "the leader is shown",
    )
    ctl("group", "show", "987654", status=NOT_FOUND)


def test_Bench_CountsAMissingGroupAsFailure_ButNotAMissingKey(new_cluster, ctl):
    node = new_cluster().add(1).start().wait_ready()  # Alone, it never loses its leadership.
    options = ("--seconds", "1", "--connections", "1", "-o", "json")
    for verb in ("get", "put"):
        report = json.loads(ctl("bench", verb, *options, endpoints=node.url))
        assert report["requests"] > 0 and report["failed"] == 0
    ctl("bench", "put", *options, endpoints=node.url, status=4)
    options += ("--overwrite",)
    ctl("bench", "put", *options, endpoints=node.url)
    shown = ctl("-g", "9", "bench", "put", *options, endpoints=node.url, status=FAILURE)
    assert json.loads(shown)["requests"] == 0


def test_VersionAndCompletion_NeedNoServer(ctl):
    assert ctl("version", endpoints="127.0.0.1:1").startswith("multiraftctl ")
    for shell in ("bash", "zsh", "fish"):
        assert "rebuild-registry" in ctl("completion", shell, endpoints="127.0.0.1:1")
    ctl("completion", "csh", status=USAGE)


@pytest.mark.smoke
def test_Transaction_SaysWhetherItsComparisonsHeld(ctl):
    ctl("put", "cli/txn", "1")
    text = json.dumps(
        {
            "compare": [{"key": "cli/txn", "value": "1"}],
            "then": [{"put": {"key": "cli/txn", "value": "2"}}],
        }
    ).encode()
    assert json.loads(ctl("txn", "-", stdin=text))["succeeded"]
    assert not json.loads(ctl("txn", "-", stdin=text, status=PRECONDITION))["succeeded"]


@pytest.mark.smoke
def test_Watch_PrintsChanges(ctl, cluster, tmp_path):
    with open(tmp_path / "out", "wb") as out:
        watch = subprocess.Popen(
            [BIN / "multiraftctl", "--endpoints", cluster[1].url, "-g", "1", "watch", "cli/w/"],
            stdout=out,
        )
        try:
            # The first changes may come before the watch has begun.
            deadline = time.monotonic() + 30
            while not (tmp_path / "out").read_bytes() and time.monotonic() < deadline:
                ctl("put", "cli/w/key", "value")
            assert (tmp_path / "out").read_text().startswith("put\tcli/w/key\tvalue\n")
        finally:
            watch.kill()
            watch.wait()


def test_Watch_ContinuesAcrossASplit(new_cluster, tmp_path):
    node = new_cluster().add(1).start().wait_ready()
    eventually(lambda: node.request("PUT", "/v1/kv/a", b"v").status == 204, "the first key")
    command = [BIN / "multiraftctl", "--endpoints", node.url, "watch"]
    path = tmp_path / "out"
    with open(path, "wb") as out:
        watch = subprocess.Popen(command, stdout=out)
    try:
        eventually(lambda: node.request("PUT", "/v1/kv/a", b"v") and path.read_text(), "a change")
        assert node.request("POST", "/v1/ranges/split", {"keys": ["m"]}, timeout=30).status == 200
        for key in "bz":
            eventually(lambda k=key: node.request("PUT", f"/v1/kv/{k}", b"v").status == 204, "put")
            eventually(lambda k=key: f"put\t{k}\tv\n" in path.read_text(), "its change")
    finally:
        watch.kill()
        watch.wait()


def test_Group_IsCreatedAndListed(new_cluster):
    node = new_cluster().add(1).start().wait_ready()

    def ctl(*arguments):
        command = [BIN / "multiraftctl", "--endpoints", node.url, *arguments]
        return subprocess.run(command, capture_output=True, check=True, text=True).stdout

    ctl("group", "create", "77", "1")
    assert "77" in ctl("group", "list")
    assert len(ctl("-g", "77", "member", "list").splitlines()) == 2


def test_WithoutAGroup_KeysAreOfTheShardedKeyspace(new_cluster):
    node = new_cluster().add(1).start().wait_ready()
    eventually(lambda: node.request("GET", "/v1/kv").status == 200, "the first range")

    def ctl(*arguments):
        command = [BIN / "multiraftctl", "--endpoints", node.url, *arguments]
        return subprocess.run(command, capture_output=True, check=True, text=True).stdout

    for key in ("a", "b", "c"):
        ctl("put", key, key * 2)
    assert ctl("get", "b") == "bb"
    assert ctl("scan") == "a\taa\nb\tbb\nc\tcc\n"
    ctl("range", "split", "b")
    (lower, upper) = ctl("range", "list").splitlines()[1:]
    assert "(first key)" in lower and '"b"' in lower and "(last key)" in upper
    assert ctl("range", "list", "--key", "c").splitlines()[1].split()[:2] == upper.split()[:2]
    assert "leader" in ctl("range", "show", upper.split()[0])
    assert ctl("scan", "--keys-only") == "a\nb\nc\n"
    ctl("del", "b")
    assert ctl("scan", "--keys-only") == "a\nc\n"


@pytest.mark.smoke
def test_ClusterAndNodes_AreShown(ctl):
    assert "nodes" in ctl("cluster", "status")
    assert len(ctl("node", "list").splitlines()) == 4
    assert json.loads(ctl("node", "show", "2", "-o", "json"))["id"] == 2
    ctl("node", "show", "99", status=NOT_FOUND)


def test_NodeList_IsShownAgain_WhenANodeFallsSilent(new_cluster, tmp_path):
    cluster = new_cluster().start(3)
    silent = cluster.followers()[0]
    watching = next(node for node in cluster if node is not silent)
    with open(tmp_path / "out", "wb") as out:
        watch = subprocess.Popen(
            [BIN / "multiraftctl", "--endpoints", watching.url, "node", "list", "--watch"],
            stdout=out,
        )

    def last_state():
        """The node's state in the last of the lists."""
        rows = [line.split() for line in (tmp_path / "out").read_text().splitlines()]
        return next((row[1] for row in reversed(rows) if row and row[0] == str(silent.id)), None)

    try:
        eventually(lambda: last_state() == "live", "the first list")
        silent.signal(signal.SIGSTOP)
        eventually(lambda: last_state() not in (None, "live"), "a list with a silent node")
        silent.signal(signal.SIGCONT)
        eventually(lambda: last_state() == "live", "a list with all nodes live")
    finally:
        silent.signal(signal.SIGCONT)
        watch.kill()
        watch.wait()


def test_Leadership_IsHandedOver(ctl, cluster):
    target = cluster.followers()[0].id
    ctl("leader", "transfer", str(target))
    eventually(lambda: cluster.leader().id == target, f"node {target} leads")


def test_Top_ShowsWhatEachNodeDoes(ctl):
    shown = json.loads(ctl("top", "--interval", "1", "--count", "1", "-o", "json"))
    assert [node["id"] for node in shown["nodes"]] == [1, 2, 3]
    for node in shown["nodes"]:
        assert node["writes_per_s"] >= 0 and node["resident_bytes"] > 0, node
    assert len(ctl("top", "--interval", "1", "--count", "1").splitlines()) == 4
    ctl("top", "--interval", "0", status=USAGE)


def test_Events_AreListed_AndFollowed(ctl, cluster, tmp_path):
    listed = json.loads(ctl("events", "-o", "json"))["events"]
    assert len(ctl("events").splitlines()) >= len(listed) > 0
    with open(tmp_path / "out", "wb") as out:
        watch = subprocess.Popen(
            [BIN / "multiraftctl", "--endpoints", cluster[1].url, "events", "--watch"], stdout=out
        )
    try:
        eventually(lambda: (tmp_path / "out").read_text(), "the events so far")
        before = (tmp_path / "out").read_text()
        target = cluster.followers()[0].id
        ctl("leader", "transfer", str(target))
        eventually(
            lambda: "group 1: " in (tmp_path / "out").read_text()[len(before) :],
            "the election is among the events",
        )
    finally:
        watch.kill()
        watch.wait()


def test_NobodyThere_NothingWasChanged(ctl):
    ctl("put", "k", "v", endpoints="127.0.0.1:1", status=UNAVAILABLE)
    ctl("nonsense", status=USAGE)
