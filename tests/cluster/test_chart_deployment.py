"""The chart's nodes, backup followers and alerts, with real binaries. The tests do the part of the
kubelet and of the Prometheus Operator."""

import base64
import contextlib
import copy
import json
import re
import subprocess
import urllib.parse

import chart
import http_client
import kubernetes
import pytest
from chart import MANUAL, VALUES_OF_MANUAL, pod_of, render
from harness import BIN, PORTS, ROOT, eventually, launch
from kubernetes import environment_of
from s3_mock import MockS3, error
from s3_server import ACCESS_KEY, BUCKET, SECRET_KEY
from test_containers import ENTER, PATH, pods  # noqa: F401
from test_s3 import TOKEN
from test_s3_roles import from_sts
from test_tls import PROMETHEUS

pytestmark = pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING)

# Without a kubelet, Kubernetes can neither see that a pod is ready nor run a command in it.
KUBELET = """
packaging/container/rollout() { :; }
kubectl() {
  if [[ $3 != exec ]]; then command kubectl "$@"; else "${in_pod[@]}" "${@:6}"; fi
}
"""


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


def start(stack, command, log):
    process = launch(command, log)
    stack.callback(lambda: print(log.read_text()[-3000:]))
    stack.callback(process.wait)
    stack.callback(process.kill)


def in_pod(nodes):
    """The words before a command that runs as with `kubectl exec multiraft-0`."""
    return ["ip", "netns", "exec", nodes.network.namespace(1), "env", "-i", f"PATH={PATH}",
            f"MULTIRAFTCTL_SECURITY_DIR={nodes.folder}/secret"]


def as_client(nodes):
    """The words before a command for which the name of the Service leads to the first pod."""
    hosts = nodes.folder / "client.hosts"
    if not hosts.exists():
        hosts.write_text(f"{nodes.network.address(1)} multiraft\n")
    return ["unshare", "--mount", "--uts", "sh", "-c", ENTER, "sh", hosts, "client"]


def ctl(nodes, *words):
    return subprocess.check_output([*in_pod(nodes), "multiraftctl", *words], text=True)


def files_in(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir()}


def container_words(nodes, pod, secrets, issue_token=None):
    """The command line of the container of `pod`, with its volumes below the directory `root`."""
    (container,) = pod["containers"]
    root = nodes.folder / "root"
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    for mount in container["volumeMounts"]:
        volume, files = volumes[mount["name"]], {}
        if secret := volume.get("secret"):
            files = secrets[secret["secretName"]]
            if "items" in secret:
                files = {item["path"]: files[item["key"]] for item in secret["items"]}
        for source in volume.get("projected", {}).get("sources", ()):
            request = source["serviceAccountToken"]
            files[request["path"]] = issue_token(request["audience"]).encode()
        directory = root / mount["mountPath"].lstrip("/")
        directory.mkdir(parents=True)
        for name, data in files.items():
            (directory / name).write_bytes(data)
    assert not list(root.rglob("tls.key")), "a follower must not be able to act as a node"
    variables = environment_of({}, container)
    for source in container.get("envFrom", ()):
        variables |= secrets[source["secretRef"]["name"]]
    words = [*map("=".join, variables.items()), *container["command"], *container["args"]]
    words = [word.replace("=/", f"={root}/") for word in words]
    return ["env", "-i", f"PATH={PATH}", *words]


def start_follower(stack, nodes, pod, secrets, issue_token=None):
    start(stack, [*as_client(nodes), *container_words(nodes, pod, secrets, issue_token)],
          nodes.folder / "follower.log")


def assert_restores_a_write(nodes, s3, location, key_file):
    """The key exists before the follower starts, so the first restore point has it."""
    command = [BIN / "multiraftctl", "--endpoints", "multiraft:9090", "--security-dir",
               nodes.security, "backup", "restore", location, "--key-file", key_file,
               "--prefix=colour", "--to-prefix=old", "--yes"]
    environment = s3.environment() | {"AWS_REGION": s3.region, "AWS_SESSION_TOKEN": s3.token or ""}

    def is_restored():
        done = subprocess.run([*as_client(nodes), *command], env=environment, capture_output=True,
                              text=True)
        print(done.stderr)
        return done.returncode == 0

    eventually(is_restored, "the backup can be restored", interval_s=0.3)
    assert ctl(nodes, "get", "old").strip() == "blue"
    assert location in ctl(nodes, "backup", "list")


def test_Values_ReachTheNode_AndAFollowerWithKeys(pods, stack):  # noqa: F811
    s3 = stack.enter_context(MockS3())
    location = f"s3://{BUCKET}/prod"
    objects = render({
        "replicas": 1, "zones": {"enabled": False}, "memory": "1Gi",
        # Helm reads a number as a float, and by default prints this one as 1e+06.
        "settings": {"labels": "disk=ssd", "compare_every_s": 1_000_000, "console": False},
        "backup": {"location": location, "every": "100ms", "keep": "30d",
                   "extraArgs": ["--groups-every=1h"],
                   "s3": {"endpoint": s3.endpoint, "keysSecret": "keys"}}})
    (pods.container,) = pod_of(objects["StatefulSet/multiraft"])["containers"]
    pods.start(0)
    eventually(lambda: pods.probe(0, "readiness"), "pod 0 is ready")
    (node,) = json.loads(pods.ask(0, "/v1/nodes"))["nodes"]
    assert node["labels"] == {"disk": "ssd"} and pods.ask(0, "/console/") is None

    ctl(pods, "put", "colour", "blue")
    ctl(pods, "user", "set", "backup", "backup")
    (pods.folder / "key").write_text("5a" * 32)
    follower = pod_of(objects["Deployment/multiraft-backup"])
    probe = follower["containers"][0]["readinessProbe"]["exec"]["command"]
    ready_file = pods.folder / f"root{probe[-1]}"
    s3.faults = [error(503, "SlowDown")] * 10_000
    start_follower(stack, pods, follower, {
        "multiraft-security": files_in(pods.folder / "secret"),
        "multiraft-backup": {"token": ctl(pods, "token", "create", "backup").encode(),
                             "key": (pods.folder / "key").read_bytes()},
        "keys": {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}})
    eventually(lambda: len(s3.requests) >= 3, "the follower retries")
    assert not ready_file.exists()
    with s3.lock:
        s3.faults.clear()
    eventually(ready_file.exists, "the follower is ready")
    assert_restores_a_write(pods, s3, location, pods.folder / "key")


def start_prometheus(stack, nodes, monitor, rules, secrets):
    """Returns a function that calls its API. Another namespace has a node that is down."""
    (endpoint,) = monitor["podMetricsEndpoints"]
    (port,) = (each["containerPort"] for each in nodes.container["ports"]
               if each["name"] == endpoint["port"])

    def file_of(reference):
        path = nodes.folder / f"prometheus-{reference['key']}"
        path.write_bytes(secrets[reference["name"]][reference["key"]])
        return str(path)

    def target(address, namespace, pod):
        return {"targets": [address], "labels": {
            "namespace": namespace, "pod": pod, "__meta_kubernetes_pod_name": pod}}

    targets = [target(f"{nodes.network.address(n + 1)}:{port}", "db", f"multiraft-{n}")
               for n in range(3)]
    (nodes.folder / "rules.yml").write_text(json.dumps(rules))
    (nodes.folder / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{
            "job_name": "podMonitor/db/multiraft/0",
            "scheme": endpoint["scheme"], "metrics_path": endpoint["path"],
            "tls_config": {"server_name": endpoint["tlsConfig"]["serverName"],
                           "ca_file": file_of(endpoint["tlsConfig"]["ca"]["secret"])},
            "authorization": {
                "credentials_file": file_of(endpoint["authorization"]["credentials"])},
            "relabel_configs": [{key.replace("Label", "_label"): each[key] for key in each}
                                for each in endpoint["relabelings"]],
            "static_configs": [*targets, target(f"127.0.0.1:{PORTS.take()}", "other", "other-0")],
        }]}))
    own_port = PORTS.take()
    start(stack, [PROMETHEUS, f"--config.file={nodes.folder}/prometheus.yml",
                  f"--storage.tsdb.path={nodes.folder}/metrics",
                  f"--web.listen-address=127.0.0.1:{own_port}"], nodes.folder / "prometheus.log")

    def call(path, field):
        with contextlib.suppress(OSError, ValueError):
            return http_client.request(own_port, "GET", f"/api/v1/{path}").json()["data"][field]
        return []

    return call


@pytest.mark.long
@pytest.mark.skipif(not kubernetes.INSTALLED, reason=kubernetes.MISSING)
@pytest.mark.skipif(not PROMETHEUS, reason="needs Prometheus: run scripts/deps")
def test_Manual_InstallsThreeZones_ABackupWithARole_AndAlerts(pods, stack):  # noqa: F811
    plane = stack.enter_context(kubernetes.running())
    chart.define_monitoring_kinds(plane)
    s3, sts = stack.enter_context(MockS3()), stack.enter_context(MockS3())
    values = copy.deepcopy(VALUES_OF_MANUAL)
    location = values["backup"]["location"] = f"s3://{BUCKET}/prod"
    values["backup"]["s3"] |= {"endpoint": s3.endpoint, "stsEndpoint": sts.endpoint}
    values["memory"] = "2Gi"
    s3.token, s3.region, sts.faults = TOKEN, values["backup"]["s3"]["region"], [from_sts()]
    (pods.folder / "values.yaml").write_text(json.dumps(values))
    (pods.folder / "packaging").symlink_to(ROOT / "packaging")

    def run(commands):
        path = f"{chart.HELM.parent}:{plane.environment['PATH']}:/usr/sbin"
        script = f'in_pod=("$@"){KUBELET}{commands}'
        subprocess.run(["bash", "-ec", script, "bash", *in_pod(pods)], cwd=pods.folder, check=True,
                       env=plane.environment | {"PATH": path})

    def get(name):
        return json.loads(plane.kubectl("--namespace=db", "get", name, "--output=json"))

    installation, users = re.search(r"```sh\n(helm install.*?)\n\n(.*?)```", MANUAL, re.S).groups()
    run(installation)
    (pods.container,) = pod_of(get("statefulset/multiraft"))["containers"]
    pods.start(0, 1, 2)
    pods.wait_for_one_cluster()
    run(users)
    secrets = {each["metadata"]["name"]: {name: base64.b64decode(data)
                                          for name, data in each["data"].items()}
               for each in get("secrets")["items"]}
    secrets["multiraft-security"] = files_in(pods.folder / "secret")

    call = start_prometheus(stack, pods, get("podmonitor/multiraft")["spec"],
                            get("prometheusrule/multiraft")["spec"], secrets)

    def lacks_backup():
        names = [alert["labels"]["alertname"] for alert in call("alerts", "alerts")]
        return "MultiraftBackupNotStarted" in names

    eventually(lacks_backup, "Prometheus sees that no backup agent has started")
    follower = pod_of(get("deployment/multiraft-backup"))
    account = follower["serviceAccountName"]
    start_follower(stack, pods, follower, secrets, lambda audience: plane.kubectl(
        "--namespace=db", "create", "token", account, "--audience", audience))
    assert_restores_a_write(pods, s3, location, pods.folder / "backup.key")
    form = dict(urllib.parse.parse_qsl(sts.requests[0].body.decode()))
    claims = json.loads(base64.urlsafe_b64decode(form["WebIdentityToken"].split(".")[1] + "=="))
    assert form["RoleArn"] == values["backup"]["s3"]["roleArn"]
    assert f"`{claims['sub']}` with the audience `{claims['aud'][0]}`" in MANUAL

    eventually(lambda: not lacks_backup(), "Prometheus sees the backup")
    eventually(lambda: sorted(each["health"] for each in call("targets", "activeTargets"))
               == ["down", "up", "up", "up"], "all nodes are scraped")
    pods.kill(2)

    def reported():
        return [(labels["alertname"], labels["namespace"], labels.get("instance"))
                for labels in (alert["labels"] for alert in call("alerts", "alerts"))
                if labels["alertname"] in ("MultiraftNodeDown", "MultiraftNoMetrics")]

    eventually(lambda: reported() == [("MultiraftNodeDown", "db", "multiraft-2")],
               "only the node of this namespace is reported")
    rules = [rule for group in call("rules", "groups") for rule in group["rules"]]
    assert {rule["health"] for rule in rules} == {"ok"}
