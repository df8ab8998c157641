"""What the Helm chart renders and refuses. test_kubernetes.py installs it on an API server."""

import re
import shutil
import subprocess

import chart
import pytest
import yaml
from chart import CHART, VALUES_OF_MANUAL, helm, objects_of, pod_of, render
from harness import ROOT
from test_kubernetes import with_replicas

pytestmark = pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING)

RULES = "packaging/prometheus/multiraft.rules.yml"
MONITORED = {"monitoring": {"enabled": True}}
PLAIN = {"zones": {"clusterRole": False}, "guards": False, "security": {"jobTtlSeconds": 30}}


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(ROOT / "packaging", tmp_path / "packaging", symlinks=True)
    (tmp_path / "scripts").mkdir()
    shutil.copy(ROOT / "scripts/manifests", tmp_path / "scripts")
    return tmp_path


def alerts_of(groups):
    return {rule["alert"]: rule for group in groups for rule in group["rules"]}


def rendered_alerts(values, **options):
    return alerts_of(render(values, **options)["PrometheusRule/multiraft"]["spec"]["groups"])


@pytest.mark.smoke
def test_Manifests_AreThoseOfTheChart():
    done = subprocess.run([ROOT / "scripts/manifests", "--check"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_ChangedChart_FailsTheCheck_UntilTheManifestsAreGenerated(checkout):
    values = checkout / "packaging/chart/values.yaml"
    values.write_text(values.read_text().replace("every: 5s", "every: 6s"))
    script = checkout / "scripts/manifests"
    done = subprocess.run([script, "--check"], capture_output=True, text=True)
    assert done.returncode == 1 and "backup.yaml is out of date" in done.stderr
    subprocess.run([script], check=True)
    assert "--every=6s" in (checkout / "packaging/container/backup.yaml").read_text()


@pytest.mark.parametrize("values", [{}, VALUES_OF_MANUAL], ids=["defaults", "manual"])
def test_Chart_PassesLint(values):
    helm("lint", "--strict", CHART, values=values)


@pytest.mark.parametrize("count", [4, 6])
def test_Replicas_ChangeWhatTheManualChangesInThePlainManifest(count):
    assert render(PLAIN | {"replicas": count}) == objects_of(with_replicas(count))


def test_NoZones_DeletesTheMarkedBlocks_AndNeedsNoClusterRole():
    plain = re.sub(r"# BEGIN ZONES.*?# END ZONES", "", with_replicas(3), flags=re.S)
    values = PLAIN | {"zones": {"enabled": False}}
    assert render(values, "--kube-version=1.30.0") == objects_of(plain)


def test_ClusterRole_DoesNotDependOnTheVersionThatHelmAssumes():
    assert "ClusterRole/multiraft-db" in render({}, "--kube-version=1.35.0")


def variables_of_nodes(*flags, typed="{}"):
    done = subprocess.run([chart.HELM, "template", "any", CHART, "--values=-", *flags], input=typed,
                          env=chart.OFFLINE, capture_output=True, text=True)
    if done.returncode != 0:
        return done.stderr
    (container,) = pod_of(objects_of(done.stdout)["StatefulSet/multiraft"])["containers"]
    return {each["name"].removeprefix("MULTIRAFT_").lower(): each.get("value")
            for each in container["env"]}


def test_Settings_ArriveAsTheyWereTyped():
    flags = (ROOT / "docs/reference/flags.md").read_text()
    booleans = set(re.findall(r"^- `-(\w+)=(?:true|false)`", flags, re.M)) | {"merge"}
    booleans &= set((CHART / "settings.txt").read_text().split())
    typed = dict.fromkeys(booleans - {"bootstrap", "replace_lost_disk"}, "false") | {
        "gossip": "off", "placement": "on", "restore_users": "no", "split_ops": "1000000"}
    text = "settings:\n" + "".join(f"  {name}: {value}\n" for name, value in typed.items())
    variables = variables_of_nodes("--set=settings.replace_disk=12345678901234567", typed=text)
    assert (typed | {"replace_disk": "12345678901234567"}).items() <= variables.items()


@pytest.mark.parametrize("typed", [
    "settings: {replace_disk: 12345678901234567}", "settings: {log_level: off}",
    "settings: {gossip: on}", "backup: {location: 's3://b', env: {A: 1.10}}",
    "backup: {location: 's3://b', env: {A: no}}"])
def test_ValueThatYamlHasChanged_IsRefused(typed):
    assert "put it in quotes" in variables_of_nodes(typed=typed)


def test_Names_AreTheSameInTheCertificatesAndInAllowedHosts():
    objects = render({"clusterDomain": "corp",
                      "settings": {"allowed_hosts": "a.example, b.example."},
                      "security": {"hosts": ["c.example", "*.d.example", "::2"]}})
    (job,) = (each for name, each in objects.items() if name.startswith("Job/"))
    names = pod_of(job)["containers"][0]["command"][-1].split(",")
    variables = {each["name"]: each.get("value", "").split(",")
                 for each in pod_of(objects["StatefulSet/multiraft"])["containers"][0]["env"]}
    assert {"multiraft", "*.multiraft-nodes.$(NAMESPACE).svc.corp", "b.example"} <= set(names)
    assert variables["MULTIRAFT_TLS_NAMES"] == names
    assert set(variables["MULTIRAFT_ALLOWED_HOSTS"]) == {
        name.replace("*", f"multiraft-{ordinal}")
        for name in set(names) - {"*.d.example", "::2"} for ordinal in range(3)}


def test_Chart_CanBeAConditionalDependency(tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/multiraft")
    (tmp_path / "Chart.yaml").write_text(
        "{apiVersion: v2, name: shop, version: 1.0.0, "
        "dependencies: [{name: multiraft, version: '*', condition: multiraft.enabled}]}")
    values = {"enabled": True, "rollout": {"enabled": True}}
    assert "ConfigMap/multiraft-rollout" in render({"multiraft": values}, chart=tmp_path)
    assert not render({"multiraft": {"enabled": False}}, chart=tmp_path)


def test_PlatformThatAssignsUsers_GetsNoFixedOne():
    values = {"rollout": {"enabled": True}, "backup": {"location": "s3://b/p"}}
    assert "10001" in helm("template", "any", CHART, values=values)
    assert "10001" not in helm("template", "any", CHART, "--set=platformAssignsUser=true",
                               values=values)


def test_Pods_GetTheImage_AndTheirOwnPlacement():
    toleration = {"key": "database", "operator": "Exists"}
    objects = render({
        "image": {"repository": "localhost:5000/db", "tag": "1", "pullSecrets": ["pull"]},
        "nodeSelector": {"pool": "db"}, "tolerations": [toleration], "priorityClassName": "high",
        "security": {"hosts": ["db.example.com"]},
        "backup": {"location": "s3://b/p", "nodeSelector": {"pool": "other"}}})
    pods = {each["kind"]: pod_of(each) for each in objects.values()
            if "template" in each.get("spec", {})}
    for pod in pods.values():
        containers = pod["containers"] + pod.get("initContainers", [])
        assert {each["image"] for each in containers} == {"localhost:5000/db:1"}
        assert pod["imagePullSecrets"] == [{"name": "pull"}]
    assert {kind: (pod["nodeSelector"]["pool"], pod.get("tolerations"))
            for kind, pod in pods.items()} == {
        "StatefulSet": ("db", [toleration]), "Job": ("db", [toleration]),
        "Deployment": ("other", None)}
    assert pods["StatefulSet"]["priorityClassName"] == "high"
    assert pods["Job"]["containers"][0]["command"][-1].endswith(".local,db.example.com")


def test_Settings_AreTheFlagsOfTheServer():
    flags = set(re.findall(r"^- `-(\w+)", (ROOT / "docs/reference/flags.md").read_text(), re.M))
    flags -= {"version", "help", "openapi", "memory_budgets", "check_config", "init"}
    assert set((CHART / "settings.txt").read_text().split()) == flags


def test_Agents_CanKeepTheirVersion_WhileTheNodesAreDowngraded():
    objects = render({"image": {"tag": "0.4.0"},
                      "backup": {"location": "s3://b/p", "imageTag": "0.5.0", "every": "1h"}})
    assert [pod_of(objects[name])["containers"][0]["image"]
            for name in ("StatefulSet/multiraft", "Deployment/multiraft-backup")] == [
        "multiraft:0.4.0", "multiraft:0.5.0"]
    assert "ready" not in str(pod_of(objects["Deployment/multiraft-backup"]))


def test_Job_IsNoHook_BecauseThePodsWaitForIt():
    # helm/charts#5266
    assert "kind: Job" in helm("template", "any", CHART, "--no-hooks")


def test_Alerts_AreThoseOfTheFile_LimitedToTheNamespace():
    original = alerts_of(yaml.safe_load((ROOT / RULES).read_text())["groups"])
    rendered = rendered_alerts(MONITORED)
    del original["MultiraftNodeMissing"]
    assert list(rendered) == list(original)
    for name, rule in rendered.items():
        # Without the limited selectors, the lists of labels and the functions, no name may remain.
        rest = re.sub(r'\w+\{namespace="db"[^}]*\}|\b(by|without|on|ignoring) \([^)]*\)', "",
                      rule["expr"])
        names = set(re.findall(r"\b[a-z_]\w*\b(?! *\()", re.sub(r'"[^"]*"', "", rest)))
        assert names <= {"and", "or", "unless", "bool", "offset", "group_left"}, rule["expr"]
        assert rule["labels"].pop("namespace") == "db"
        rule["expr"] = re.sub(r'\{namespace="db"\}|namespace="db",', "", rule["expr"])
        if name == "MultiraftNodeDown":  # test_node_alerts.py covers its expression.
            rule["expr"] = original[name]["expr"]
        assert rule == original[name]


def test_NewAlert_IsPackagedWithTheChart_AndAnotherCanBeLeftOut(checkout):
    with (checkout / RULES).open("a") as rules:
        rules.write("      - {alert: New, expr: multiraft_new > 0}\n")
    helm("package", checkout / "packaging/chart", "--destination", checkout)
    (archive,) = checkout.glob("*.tgz")
    values = {"monitoring": {"enabled": True, "disabledAlerts": ["MultiraftNodeDown"]}}
    alerts = rendered_alerts(values, chart=archive)
    assert alerts["New"]["expr"] == 'multiraft_new{namespace="db"} > 0'
    assert "MultiraftNodeDown" not in alerts and "MultiraftNoMetrics" in alerts


@pytest.mark.parametrize("setting, said", [
    ("replica=5", "'replica' not allowed"),
    ("backup.locaton=s3://b/p", "'locaton' not allowed"),
    ("replicas=three", "'/replicas': got string, want integer"),
    ("replicas=2", "set zones.enabled=false"),
    ("workers=0", "'/workers': minimum"),
    ("cpu=lots", "'/cpu'"),
    ("memory=639Mi", "at least 640Mi"),
    ("memory=2GB", "such as 2Gi"),
    ("storage.size=20m", "such as 20Gi"),
    ("storage=null", "missing property 'storage'"),
    ("image.repository=multiraft:1", "put that into image.tag"),
    ("settings.-merge=true", "without its dash"),
    ("settings.hold_cluster_verison=5", "the server has no such flag"),
    ("settings.hold_cluster_version=", "must be the number"),
    ("settings.hold_cluster_version=0.4.0", "must be the number"),
    ("settings.workers=4", "set the value `workers`"),
    ("settings.state_dir=/data", "the chart chooses this flag"),
    ("settings.labels=zone=a", "remove the label `zone`"),
    ("security.hosts={" + ",".join("abcdefghijklmnopqrs") + "}", "more than 18 names"),
    ("backup.location=/backups", "s3://BUCKET/PREFIX"),
    ("backup.s3.region=eu-west-1", "also set backup.location"),
    ("backup.keep=6m", "backup.keep is less than a day"),
    ("backup.keep=7", "backup.keep must be a duration with a unit"),
    ("backup.every=1h1s", "between 100ms and 1h"),
    ("backup.every=99ms", "between 100ms and 1h"),
    ("backup.location=s3://b,image.tag=0.4.0", "set backup.imageTag="),
    ("backup.every=", "backup.every must be a duration with a unit"),
    ("backup.location=s3://b,backup.s3.roleArn=arn:a,backup.s3.keysSecret=k", "set only one"),
    ("backup.location=s3://b,backup.s3.stsEndpoint=http://localhost", "also set backup.s3.roleArn"),
    ("monitoring.enabled=true,monitoring.disabledAlerts={NodeDown}", "there is no alert NodeDown"),
])
def test_BadValue_IsRefused(setting, said):
    assert said in helm("template", "any", CHART, f"--set={setting}", status=1)
