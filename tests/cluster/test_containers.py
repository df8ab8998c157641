"""packaging/container/start-node with the settings of the StatefulSet that the chart generates. A
pod is a network namespace with a host name, and its volume a folder."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest
import yaml
from harness import BIN, ROOT, eventually
from kubernetes import environment_of
from networks import Network

CONTAINER = ROOT / "packaging/container"
MANIFESTS = list(yaml.safe_load_all((CONTAINER / "kubernetes.yaml").read_text()))
(SET,) = (each["spec"] for each in MANIFESTS if each["kind"] == "StatefulSet")
(JOB,) = (each["spec"]["template"]["spec"] for each in MANIFESTS if each["kind"] == "Job")
(TEMPLATE,) = SET["template"]["spec"]["containers"]
ORDINALS = range(SET["replicas"])
PATH = f"{BIN}:{os.environ['PATH']}"
LIGHT = ("-workers=1", "-log_segment_mb=13", "-election_ms=500", "-heartbeat_ms=50")
# `ip netns exec` has made the mounts private.
ENTER = 'mount --bind "$1" /etc/hosts && hostname "$2" && shift 2 && exec "$@"'


class Pods:
    def __init__(self, folder, network):
        self.folder, self.network = folder, network
        self.running = {}
        self.container = TEMPLATE
        self.security = folder / "security"
        subprocess.run([BIN / "multiraftctl", "security", "init", self.security], check=True)
        hosts = JOB["containers"][0]["command"][-1].replace("$(NAMESPACE)", "db")
        subprocess.run([BIN / "multiraftctl", "security", "node", self.security, "--hosts", hosts,
                        "--out", folder / "secret"], check=True)
        lines = [f"{network.address(n + 1)} {self.host(n)}\n" for n in ORDINALS]
        (folder / "hosts").write_text("".join(["127.0.0.1 localhost\n", *lines]))

    def host(self, ordinal):
        return f"multiraft-{ordinal}.{SET['serviceName']}.db.svc"

    def start(self, *ordinals, **changes):
        for ordinal in ordinals:
            zone_file = self.folder / f"{ordinal}.zone"
            zone_file.write_text(f"eu-west-1{'abc'[ordinal]}\n")
            environment = environment_of({"metadata": {"namespace": "db"}}, self.container)
            if "ZONE_FILE" in environment:
                environment["ZONE_FILE"] = zone_file
            environment |= {"PATH": PATH, "MULTIRAFT_STATE_DIR": self.folder / str(ordinal),
                            "MULTIRAFT_SECURITY_DIR": self.folder / "secret", **changes}
            with (self.folder / f"{ordinal}.log").open("w") as log:
                self.running[ordinal] = subprocess.Popen(
                    ["ip", "netns", "exec", self.network.namespace(ordinal + 1), "unshare", "--uts",
                     "setpriv", "--pdeathsig=KILL", "sh", "-c", ENTER, "sh", self.folder / "hosts",
                     f"multiraft-{ordinal}", CONTAINER / "start-node", *LIGHT],
                    env=environment, stdout=log, stderr=log)

    def kill(self, *ordinals):
        for ordinal in ordinals:
            self.running[ordinal].kill()
            self.running.pop(ordinal).wait()

    def lose_volume(self, ordinal):
        shutil.rmtree(self.folder / str(ordinal))

    def wait_for_line(self, ordinal, text):
        eventually(lambda: text in (self.folder / f"{ordinal}.log").read_text(), text)

    def curl(self, ordinal, url, *options):
        """The body of a successful answer, or None."""
        address = self.network.address(ordinal + 1)
        done = subprocess.run(["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "5",
                               "--connect-to", f"::{address}:9090", url, *options],
                              capture_output=True, text=True)
        return done.stdout if done.returncode == 0 else None

    def ask(self, ordinal, path, *options):
        """As a client of the Service, with the admin's token."""
        token = (self.security / "admin.token").read_text().strip()
        return self.curl(ordinal, f"https://multiraft.db.svc{path}", "--oauth2-bearer", token,
                         "--cacert", self.security / "ca.crt", *options)

    def probe(self, ordinal, kind):
        path = self.container[f"{kind}Probe"]["httpGet"]["path"]
        return self.curl(ordinal, f"http://{self.network.address(ordinal + 1)}:9090{path}")

    def wait_for_one_cluster(self):
        """Returns its id, once all pods are ready and vote in all groups."""
        for ordinal in ORDINALS:
            eventually(lambda: self.probe(ordinal, "readiness"), f"pod {ordinal} is ready")
        for path in ("/v1/groups/0", "/v1/ranges"):
            eventually(lambda: (self.ask(0, path) or "").count('"voter"') == 3, f"voters of {path}")
        answers = [json.loads(self.ask(ordinal, "/v1/cluster")) for ordinal in ORDINALS]
        assert [answer["node"] for answer in answers] == [1, 2, 3]
        (cluster,) = {answer["id"] for answer in answers}
        return cluster


@pytest.fixture
def pods(tmp_path):
    with Network(len(ORDINALS)) as network:
        made = Pods(tmp_path, network)
        yield made
        made.kill(*made.running)


@pytest.mark.long
def test_Pods_FormOneCluster_AndKeepItOverRestartsAndLostVolumes(pods):
    pods.start(0, 1)
    pods.wait_for_line(0, f"waiting for {pods.host(2)}")
    eventually(lambda: pods.probe(1, "liveness"), "pod 1 is alive while it waits")
    assert pods.probe(1, "readiness") is None and not (pods.folder / "0").exists()
    pods.start(2)
    cluster = pods.wait_for_one_cluster()
    assert json.loads(pods.ask(2, "/v1/cluster"))["groups"] == 0
    put = ("--request", "PUT", "--data", "blue")
    eventually(lambda: pods.ask(1, "/v1/kv/colour", *put) is not None, "a write")
    for scheme in ("http", "https"):
        assert pods.curl(1, f"{scheme}://multiraft/v1/kv/colour", "--insecure") is None

    # The worst moment for a lost volume: nobody is there to object to a new cluster.
    pods.kill(0, 1, 2)
    pods.lose_volume(0)
    pods.start(0)
    pods.wait_for_line(0, f"waiting for {pods.host(2)}")
    assert not (pods.folder / "0").exists()
    pods.start(1, 2)
    pods.wait_for_line(0, f"belongs to cluster {cluster}")
    assert pods.wait_for_one_cluster() == cluster
    assert eventually(lambda: pods.ask(0, "/v1/kv/colour"), "a read") == "blue"

    # Two empty volumes agree that there is no cluster, but the third one knows better.
    pods.kill(0, 1, 2)
    pods.lose_volume(0)
    pods.lose_volume(1)
    pods.start(1)
    eventually(lambda: pods.ask(1, "/v1/cluster"), "pod 1 answers")
    pods.start(0)
    pods.wait_for_line(0, f"waiting for {pods.host(2)}")
    pods.start(2)
    pods.wait_for_line(0, f"belongs to cluster {cluster}")
    assert json.loads(eventually(lambda: pods.ask(0, "/v1/cluster"), "an answer"))["id"] == "0"


@pytest.mark.parametrize("changes, labels, memory_mb", [
    ({}, {}, 1638),
    ({"MULTIRAFT_LABELS": "disk=ssd", "MULTIRAFT_MEMORY_MB": "700"}, {"disk": "ssd"}, 700),
], ids=["as shipped", "with settings"])
def test_Pod_GivesItsNodeTheZone_AndMostOfTheMemoryLimit(pods, changes, labels, memory_mb):
    pods.start(0, CLUSTER_SIZE="1", **changes)
    eventually(lambda: pods.probe(0, "readiness"), "pod 0 is ready")
    (node,) = json.loads(pods.ask(0, "/v1/nodes"))["nodes"]
    assert node["labels"] == {"zone": "eu-west-1a", **labels}
    variables = pathlib.Path(f"/proc/{pods.running[0].pid}/environ").read_text().split("\0")
    assert f"MULTIRAFT_MEMORY_MB={memory_mb}" in variables


def test_GroupOne_ExistsOnlyOnRequest_AndThenStaysWithoutTheSetting(pods):
    def groups_after_start(**changes):
        pods.start(0, CLUSTER_SIZE="1", **changes)
        eventually(lambda: pods.probe(0, "readiness"), "pod 0 is ready")
        groups = json.loads(pods.ask(0, "/v1/cluster"))["groups"]
        pods.kill(0)
        return groups

    assert groups_after_start() == 0
    pods.lose_volume(0)
    assert groups_after_start(MULTIRAFT_INITIAL_GROUP_ID="1") == 1
    assert groups_after_start() == 1


def test_MemberWithoutTheRegistry_StillNamesItsCluster(new_cluster):
    """Ordinal 0 takes the id 0 for proof that a node has no data."""
    one, two = new_cluster().start(2)
    cluster = one.request("GET", "/v1/cluster").json()["id"]
    one.kill()
    two.kill()
    subprocess.run([BIN / "multiraft-log", "repair", "-from_peers", "-yes", two.state_dir],
                   check=True)
    two.start()
    eventually(two.is_listening, "node 2 answers")
    answer = two.request("GET", "/v1/cluster").json()
    assert (answer["id"], answer["nodes"]) == (cluster, 0)


def test_PodThatNamesItsLostDisk_JoinsWithThatFlagAlone(pods):
    pods.start(1, MULTIRAFT_REPLACE_DISK="12345")
    eventually(lambda: pods.probe(1, "liveness"), "pod 1 is alive")
    arguments = pathlib.Path(f"/proc/{pods.running[1].pid}/cmdline").read_text().split("\0")
    assert "-replace_disk=12345" in arguments and "-replace_lost_disk" not in arguments


def test_PodThatWaits_EndsOnSigterm(pods):
    pods.start(0)
    pods.wait_for_line(0, "waiting for")
    pods.running[0].terminate()
    assert pods.running[0].wait(20) == 0


@pytest.mark.parametrize("changes, said", [
    ({"HOSTNAME": "multiraft"}, "must end with an ordinal"),
    ({"HOSTNAME": "multiraft-3"}, "raise it before you add ordinal 3"),
    ({"CLUSTER_SIZE": "three"}, "CLUSTER_SIZE must be"),
    ({"MULTIRAFT_STATE_DIR": ""}, "MULTIRAFT_STATE_DIR must"),
    ({"MULTIRAFT_ENGINE": "paper"}, "-engine"),
    ({"ZONE_FILE": "missing"}, "missing names no zone"),
    ({"ZONE_FILE": "zone", "MULTIRAFT_LABELS": "disk=ssd, zone=b"}, "remove it from MULTIRAFT_"),
    ({"MEMORY_LIMIT_MB": "639"}, "raise it to at least 640 MiB"),
    ({"MEMORY_LIMIT_MB": "2Gi"}, "must be a number of MiB"),
])
def test_WrongSetting_IsRefusedAtOnce(tmp_path, changes, said):
    environment = {"PATH": PATH, "HOSTNAME": "multiraft-0", "CLUSTER_SIZE": "3",
                   "MULTIRAFT_STATE_DIR": tmp_path}
    (tmp_path / "zone").write_text("a\n")
    done = subprocess.run([CONTAINER / "start-node"], env=environment | changes, text=True,
                          cwd=tmp_path, capture_output=True, timeout=20)
    assert done.returncode == 2 and said in done.stderr


def test_Manifests_NameTheImageOfThisRelease():
    build = (ROOT / "CMakeLists.txt").read_text()
    version = re.search(r"project\(multiraft VERSION (\S+)", build)[1]
    suffix = re.search(r"set\(MR_VERSION \$\{PROJECT_VERSION\}(\S*)\)", build)[1]
    for name in ("Containerfile", "compose.yaml", "kubernetes.yaml", "backup.yaml"):
        tags = re.findall(r"multiraft:(\d+\.[\w.-]*)", (CONTAINER / name).read_text())
        assert set(tags) == {version + suffix}, name
    chart = yaml.safe_load((ROOT / "packaging/chart/Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version + suffix
