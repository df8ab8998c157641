"""The chart and its plain manifests on a real API server, scheduler and controller manager."""

import collections
import contextlib
import itertools
import shutil
import subprocess

import chart
import kubernetes
import pytest
from chart import CHART, MANUAL, VALUES_OF_MANUAL
from harness import ROOT, launch
from kubernetes import ZONE, environment_of, eventually

pytestmark = pytest.mark.skipif(not kubernetes.INSTALLED, reason=kubernetes.MISSING)
needs_helm = pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING)

CONTAINER = ROOT / "packaging/container"
MANIFEST = (CONTAINER / "kubernetes.yaml").read_text()
NUMBERS = itertools.count()


class Site(kubernetes.Namespace):
    """A namespace, and machines that each have a local volume. Machine `a1` is in zone `a`."""

    def __init__(self, plane, directory):
        super().__init__(plane, f"db{next(NUMBERS)}")
        self.directory = directory
        self.set_path = f"/apis/apps/v1/namespaces/{self.name}/statefulsets/multiraft"

    def add_machines(self, *names, with_zones=True):
        for name in names:
            self.plane.add_machine(name, name[0] if with_zones else None)
            self.plane.add_volume(f"{self.name}-{name}", name)

    def helm(self, verb, *words, **options):
        return chart.helm(verb, "release", *words, f"--namespace={self.name}",
                          environment=self.plane.environment, **options)

    def pod_ids(self):
        return [pod["metadata"]["uid"] for pod in self.members()]

    def members(self):
        return self.pods("app.kubernetes.io/name=multiraft")

    def wait_for_zones(self, **counts):
        """Waits until the zones have that many pods, and the scheduler has refused `none` pods."""

        def zone(pod):
            refused = any(each.get("reason") == "Unschedulable"
                          for each in pod["status"].get("conditions", ()))
            return pod["spec"].get("nodeName", "")[:1] or ("none" if refused else "undecided")

        def reached():
            pods = self.members()
            return collections.Counter(map(zone, pods)) == counts and pods

        return eventually(reached, f"pods by zone: {counts}")

    def pod_path(self, pod):
        return f"{self.path}/pods/{pod['metadata']['name']}"

    def delete(self, pod):
        self.plane.call("DELETE", f"{self.pod_path(pod)}?gracePeriodSeconds=0")

    def report(self, pod, ready):
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}
        self.plane.call("PATCH", f"{self.pod_path(pod)}/status", {"status": status})

    def wait_for_budget(self, healthy, evictions):
        def counted():
            path = f"/apis/policy/v1/namespaces/{self.name}/poddisruptionbudgets/multiraft"
            status = self.plane.call("GET", path)["status"]
            return (status["currentHealthy"], status["disruptionsAllowed"]) == (healthy, evictions)

        eventually(counted, f"the budget allows {evictions} of {healthy} pods to be evicted")

    def refusal(self, *words, stdin=""):
        """Waits until the API server refuses this command of kubectl, and returns its message."""
        command = [kubernetes.PROGRAMS / "kubectl", f"--namespace={self.name}", *words,
                   "--dry-run=server"]

        def refused():
            done = subprocess.run(command, env=self.plane.environment, input=stdin, text=True,
                                  capture_output=True)
            return done.returncode != 0 and done.stderr

        return eventually(refused, f"{words} is refused")

    def replicas(self):
        return self.plane.call("GET", self.set_path)["spec"]["replicas"]

    def wait_for_controller(self):
        def observed():
            found = self.plane.call("GET", self.set_path)
            return found["status"].get("observedGeneration") == found["metadata"]["generation"]

        eventually(observed, "the controller has seen the StatefulSet")

    def on_host(self, pod, container, path):
        """Maps a path in a container to the directory that stands for its volume, or its image."""
        for mount in container["volumeMounts"]:
            if path.startswith(mount["mountPath"]):
                volume = self.directory / pod["metadata"]["uid"] / mount["name"]
                volume.mkdir(parents=True, exist_ok=True)
                return volume / path.removeprefix(mount["mountPath"]).lstrip("/")
        return CONTAINER / path.removeprefix("/usr/share/multiraft/container/")

    def initialize(self, pod):
        """Runs the init container that finds the zone."""
        container = pod["spec"]["initContainers"][0]
        command = [self.on_host(pod, container, word) for word in container["command"]]
        environment = environment_of(pod, container) | self.plane.write_account(pod, command[-1])
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)

    def zone_of_server(self, pod):
        (container,) = pod["spec"]["containers"]
        path = self.on_host(pod, container, environment_of(pod, container)["ZONE_FILE"])
        return path.read_text().strip() if path.exists() else None

    @contextlib.contextmanager
    def rollout(self):
        """Runs the script, and yields a function that waits for a text in its output. Each node
        says that it can stop."""
        log = self.directory / "rollout.log"
        log.unlink(missing_ok=True)
        kubectl = self.directory / "kubectl"
        kubectl.write_text(
            f'#!/bin/sh\n[ "$3" = exec ] || exec {kubernetes.PROGRAMS}/kubectl "$@"\n')
        kubectl.chmod(0o755)
        path = f"{self.directory}:{self.plane.environment['PATH']}"
        variables = map("=".join, (self.plane.environment | {"PATH": path}).items())
        process = launch(["env", "-i", *variables, CONTAINER / "rollout", "-n", self.name], log)
        try:
            yield lambda text: eventually(lambda: text in log.read_text(), f"it prints {text!r}")
        finally:
            process.kill()
            process.wait()
            print(log.read_text())


@pytest.fixture(scope="module")
def plane():
    with kubernetes.running("garbagecollector") as made:
        made.add_storage_class()
        chart.define_monitoring_kinds(made)
        yield made


@pytest.fixture
def site(plane, tmp_path):
    made = Site(plane, tmp_path)
    yield made
    for path in (made.set_path.removesuffix("/multiraft"), f"{made.path}/pods?gracePeriodSeconds=0",
                 "/api/v1/nodes", "/api/v1/persistentvolumes"):
        plane.call("DELETE", path)


def with_replicas(count):
    """The manifest, changed as the manual describes."""
    return (MANIFEST.replace("replicas: 3", f"replicas: {count}")
            .replace('value: "3"', f'value: "{count}"')
            .replace("maxSkew: 1", f"maxSkew: {-(-count // 3)}", 1))


def manifests_of_040():
    if subprocess.run(["git", "cat-file", "-e", "5abda7d"], cwd=ROOT).returncode != 0:
        pytest.skip("needs the history of 0.4.0: run git fetch --unshallow")
    names = (f"5abda7d:packaging/container/{name}.yaml" for name in ("kubernetes", "backup"))
    return "---\n".join(
        subprocess.check_output(["git", "show", name], cwd=ROOT, text=True) for name in names)


def command_of_manual(start):
    (line,) = (line for line in MANUAL.splitlines() if line.startswith(start))
    return line


def test_BackupFollowers_AreAdmitted_AndAreNotTakenForNodes(site):
    manifest = (CONTAINER / "backup.yaml").read_text()
    site.apply(f"{MANIFEST}---\n{manifest}")
    path = f"/apis/apps/v1/namespaces/{site.name}/deployments/multiraft-backup"
    template = site.plane.call("GET", path)["spec"]["template"]
    selector = site.plane.call("GET", f"{site.path}/services/multiraft")["spec"]["selector"]
    assert not selector.items() <= template["metadata"]["labels"].items()
    (container,) = template["spec"]["containers"]
    for secret in (template["spec"]["volumes"][0]["secret"]["secretName"],
                   container["envFrom"][0]["secretRef"]["name"]):
        assert f"kubectl create secret generic {secret} " in manifest


def test_Pods_GetOneZoneEach_AndLearnItWithOrWithoutTheLabelOfNewerVersions(site):
    site.add_machines("a1", "a2", "a3", "b1", "c1")
    site.apply(MANIFEST)
    first, second, third = pods = site.wait_for_zones(a=1, b=1, c=1)
    names = [f"{pod['spec']['hostname']}.{pod['spec']['subdomain']}" for pod in pods]
    assert names == [f"multiraft-{ordinal}.multiraft-nodes" for ordinal in range(3)]
    assert site.initialize(first).returncode == 0
    assert site.zone_of_server(first) == first["spec"]["nodeName"][0]

    # Before 1.35, Kubernetes does not copy the label to the pod.
    del second["metadata"]["labels"][ZONE], third["metadata"]["labels"][ZONE]
    refused = site.initialize(second)
    assert refused.returncode == 1 and site.zone_of_server(second) is None
    for line in refused.stderr.splitlines()[1:]:
        assert line.strip().replace(site.name, "db") in MANUAL
        site.plane.kubectl(*line.split()[1:])
    eventually(lambda: site.initialize(second).returncode == 0, "the permission takes effect")
    assert site.zone_of_server(second) == second["spec"]["nodeName"][0]

    for pod in (second, third):
        site.plane.call("PATCH", f"/api/v1/nodes/{pod['spec']['nodeName']}",
                        {"metadata": {"labels": {ZONE: None}, "annotations": {ZONE: "other"}}})
    assert site.initialize(second).returncode == 0, "a pod keeps its zone when it restarts"
    refused = site.initialize(third)
    assert refused.returncode == 1 and f"has no label {ZONE}; add it" in refused.stderr


def test_SixPods_WhileAZoneIsGone_NoneIsEvicted_AndARestartedOneReturnsToItsVolume(site):
    site.add_machines("a1", "a2", "a3", "b1", "b2", "b3", "c1", "c2")
    site.apply(with_replicas(6))
    pods = sorted(site.wait_for_zones(a=2, b=2, c=2), key=lambda pod: pod["spec"]["nodeName"])
    for pod in pods:
        site.report(pod, ready=True)
    site.wait_for_budget(healthy=6, evictions=1)

    for pod in pods[4:]:
        site.plane.call("DELETE", f"/api/v1/nodes/{pod['spec']['nodeName']}")
        site.delete(pod)
    site.wait_for_budget(healthy=4, evictions=0)
    site.delete(pods[0])
    returned = site.wait_for_zones(a=2, b=2, none=2)
    assert pods[0]["spec"]["nodeName"] in (pod["spec"].get("nodeName") for pod in returned)


@pytest.mark.long
def test_ClusterWithoutZones_RunsNoPod_UntilTheZonesAreDeletedFromTheManifest(site):
    site.add_machines("x1", "x2", "x3", with_zones=False)
    site.apply(MANIFEST)
    site.wait_for_zones(none=3)
    with site.rollout() as wait_for_text:
        wait_for_text("which cannot be scheduled")
        edit = command_of_manual("sed ").split("|")[0]
        site.apply(subprocess.check_output(edit, shell=True, cwd=ROOT, text=True))
        pods = site.wait_for_zones(x=3)
    for pod in pods:
        assert [each["name"] for each in pod["spec"]["initContainers"]] == ["pick-key"]
        assert "ZONE_FILE" not in environment_of(pod, pod["spec"]["containers"][0])


def test_StatefulSetOf030_TakesTheManifest_AndAVolumeInACrowdedZoneIsReplaced(site):
    site.add_machines("a1", "a2", "b1")
    site.apply((ROOT / "tests/cluster/statefulset-0.3.0.yaml").read_text())
    before = site.wait_for_zones(a=2, b=1)
    site.add_machines("a3", "b2", "c1")
    site.apply(MANIFEST)
    site.wait_for_controller()
    assert [pod["metadata"]["uid"] for pod in site.members()] == [
        pod["metadata"]["uid"] for pod in before]

    crowded = next(pod for pod in before if pod["spec"]["nodeName"] == "a2")
    site.delete(crowded)
    site.wait_for_zones(a=1, b=1, none=1)
    name = crowded["metadata"]["name"]
    site.kubectl("delete", f"pvc/state-{name}", f"pod/{name}")
    site.wait_for_zones(a=1, b=1, c=1)


def test_ObjectsOf040_TakeTheManifests_WhileTheirJobExists_AndNoPodRestarts(site):
    site.add_machines("a1", "b1", "c1")
    site.apply(manifests_of_040())
    site.wait_for_zones(a=1, b=1, c=1)
    before = site.pod_ids()
    site.apply(f"{MANIFEST}---\n{(CONTAINER / 'backup.yaml').read_text()}")
    site.wait_for_controller()
    assert site.pod_ids() == before
    assert "multiraft:0.4.0" not in site.kubectl(
        "get", "statefulsets,deployments", "--output=jsonpath={..image}")


@needs_helm
def test_Chart_Installs_UpgradesToANewVersion_AndLeavesTheVolumes(site, tmp_path):
    site.add_machines("a1", "b1", "c1")
    assert "NO " not in site.helm("install", CHART, values=VALUES_OF_MANUAL)
    pod = site.wait_for_zones(a=1, b=1, c=1)[0]
    # Kubernetes 1.34 does not copy the label by default, so this needs the chart's ClusterRole.
    del pod["metadata"]["labels"][ZONE]
    eventually(lambda: site.initialize(pod).returncode == 0, "the pod finds its zone")
    before = site.pod_ids()

    # A version in an immutable field breaks every upgrade: helm/charts#7803, helm/charts#22618.
    newer = shutil.copytree(CHART, tmp_path / "newer")
    (newer / "Chart.yaml").write_text("{apiVersion: v2, name: multiraft, version: 9.0.0, "
                                      "appVersion: 9.0.0}")
    site.helm("upgrade", newer, values=VALUES_OF_MANUAL)
    site.wait_for_controller()
    assert site.pod_ids() == before
    images = site.kubectl("get", "statefulsets,deployments", "--output=jsonpath={..image}")
    assert set(images.split()) == {VALUES_OF_MANUAL["image"]["repository"] + ":9.0.0"}

    site.helm("uninstall")
    assert len(site.plane.call("GET", f"{site.path}/persistentvolumeclaims")["items"]) == 3


@needs_helm
def test_Upgrade_ThatWouldDropNodesOrChangeWhatIsFixed_ChangesNothing(site):
    values = {"replicas": 6, "workers": 4, "storage": {"size": "1024Gi", "className": "local"}}
    notes = site.helm("install", CHART, values=values)
    assert "NO BACKUP" in notes and "NO ALERTS" in notes
    for setting, said in (("replicas=3,scaleDownFrom=4", "then set scaleDownFrom=6"),
                          ("storage.size=20Gi", "set storage.size=1Ti"),
                          ("storage.className=", 'storage.className="local"')):
        assert said in site.helm("upgrade", CHART, f"--set={setting}", values=values, status=1)
    assert site.plane.call("GET", site.set_path)["metadata"]["generation"] == 1
    site.helm("upgrade", CHART, "--set=replicas=5,scaleDownFrom=6", values=values)
    assert site.replicas() == 5


@needs_helm
def test_Rollback_StopsNoNode_EvenWithAnOldConfirmation_AndKeepsTheBackup(site):
    site.helm("install", CHART, values={"replicas": 4})
    assert "node remove" in site.refusal("scale", "statefulset/multiraft", "--replicas=3")
    site.helm("upgrade", CHART, values={"replicas": 3, "scaleDownFrom": 4})
    site.helm("upgrade", CHART, values={"replicas": 6})
    values = {name: VALUES_OF_MANUAL[name] for name in ("backup", "monitoring")}
    site.helm("upgrade", CHART, values=values | {"replicas": 6})
    for revision in (1, 2):
        assert "the cluster has 6 nodes" in site.helm("rollback", revision, status=1)
    site.helm("rollback", 3)
    assert site.replicas() == 6
    site.kubectl("get", "deployment/multiraft-backup", "serviceaccount/multiraft-backup",
                 "prometheusrule/multiraft", "podmonitor/multiraft")
    site.helm("upgrade", CHART, values=values | {"replicas": 6})
    for job in ("rollback.prefix=a,rollback", "restore.users=add,restore", "verify"):
        assert "kubectl create" in site.helm("upgrade", CHART, f"--set={job}.location=s3://b/p",
                                             values=values | {"replicas": 6}, status=1)


@needs_helm
def test_Template_ThatWouldDropNodesOrChangeWhatIsFixed_IsRefusedByTheApiServer(site):
    def manifest(**changes):
        values = {"replicas": 6, "image": {"repository": "own/multiraft"}} | changes
        return chart.helm("template", "any", CHART, f"--namespace={site.name}", values=values)

    def refusal(**changes):
        return site.refusal("apply", "--filename=-", stdin=manifest(**changes))

    site.apply(manifest())
    assert "image.repository has its default" in refusal(image={"repository": "multiraft"})
    # All pods may stop, and the cluster then still has its size.
    site.kubectl("scale", "statefulset/multiraft", "--replicas=0")
    assert "set scaleDownGeneration=2" in refusal(replicas=3)
    site.apply(manifest(replicas=5, scaleDownGeneration=2, workers=4))
    assert site.replicas() == 5
    assert "set scaleDownGeneration=3" in refusal(replicas=4, scaleDownGeneration=2)


@needs_helm
def test_EnlargedVolumes_AreFollowedByTheTemplate_WhileThePodsKeepRunning(site):
    site.add_machines("a1", "b1", "c1")
    site.helm("install", CHART)
    site.wait_for_zones(a=1, b=1, c=1)
    before = site.pod_ids()
    for ordinal in range(3):
        site.plane.call("PATCH", f"{site.path}/persistentvolumeclaims/state-multiraft-{ordinal}",
                        {"spec": {"resources": {"requests": {"storage": "40Gi"}}}})
    command = "delete statefulset multiraft --cascade=orphan"
    assert command in MANUAL
    assert "Set storage.size=40Gi" in site.helm("upgrade", CHART, status=1)
    assert command in site.helm("upgrade", CHART, "--set=storage.size=40Gi", status=1)
    site.kubectl(*command.split())
    site.helm("upgrade", CHART, "--set=storage.size=40Gi")
    site.wait_for_controller()
    assert site.pod_ids() == before
    (claim,) = site.plane.call("GET", site.set_path)["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"] == {"storage": "40Gi"}


def test_Rollout_WaitsForTheBudgetOfADrain_AndReplacesTwoBrokenPods(site):
    def report_all(*ready):
        pods = site.wait_for_zones(a=1, b=1, c=1)
        for pod, is_ready in zip(pods, ready, strict=True):
            site.report(pod, is_ready)
        return pods

    site.add_machines("a1", "b1", "c1")
    site.apply(MANIFEST)
    pods = report_all(True, True, True)
    site.wait_for_budget(healthy=3, evictions=1)
    site.kubectl("rollout", "restart", "statefulset/multiraft")
    # The script cannot see that the budget is used up, as when a drain has been a moment faster.
    budget = f"/apis/policy/v1/namespaces/{site.name}/poddisruptionbudgets/multiraft"
    site.plane.call("PATCH", budget, {"spec": {"maxUnavailable": 0}})
    site.wait_for_budget(healthy=3, evictions=0)
    with site.rollout() as wait_for_text:
        wait_for_text("until the disruption budget allows the eviction of multiraft-2")
        assert not any("deletionTimestamp" in pod["metadata"] for pod in site.members())
        site.plane.call("PATCH", budget, {"spec": {"maxUnavailable": 1}})
        wait_for_text("stopped multiraft-2")
    site.delete(pods[2])
    report_all(False, False, True)
    site.wait_for_budget(healthy=1, evictions=0)
    with site.rollout() as wait_for_text:
        wait_for_text("stopped multiraft-0")


@needs_helm
def test_Upgrade_WithoutTheValuesFile_IsRefused(site):
    site.helm("install", CHART, values=VALUES_OF_MANUAL)
    said = site.helm("upgrade", CHART, "--set=settings.election_ms=2000", status=1)
    assert "image.repository has its default" in said
    values = dict(VALUES_OF_MANUAL)
    for name, target in (("backup", "deployment multiraft-backup"),
                         ("monitoring", "prometheusrule multiraft")):
        del values[name]
        assert f"delete {target}`" in site.helm("upgrade", CHART, values=values, status=1)
        site.kubectl("delete", "--wait=false", *target.split())
        site.helm("upgrade", CHART, values=values)


@needs_helm
def test_ObjectsOf040_AreTakenOverByTheChart_OnlyOnRequest(site):
    site.add_machines("a1", "b1", "c1")
    site.apply(manifests_of_040())
    site.wait_for_zones(a=1, b=1, c=1)
    before = site.pod_ids()
    values = {"image": {"tag": "new"}, "backup": VALUES_OF_MANUAL["backup"]}
    site.kubectl("delete", "--wait=false", "deployment", "multiraft-backup")
    assert "cannot be imported" in site.helm("install", CHART, values=values, status=1)
    # After a server-side apply, kubectl would still own the fields, and the upgrade would fail.
    flags = "--take-ownership --server-side=false"
    assert flags in MANUAL
    site.helm("install", CHART, *flags.split(), values=values)
    site.helm("upgrade", CHART, "--set=image.tag=newer,memory=4Gi", values=values)
    site.wait_for_controller()
    assert site.pod_ids() == before
    images = site.kubectl("get", "statefulsets,deployments", "--output=jsonpath={..image}")
    assert set(images.split()) == {"multiraft:newer"}
