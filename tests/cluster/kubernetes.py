"""A real control plane of Kubernetes on loopback, whose storage is an etcd store of multiraft.

There is no kubelet. Machines are Node objects, and a test does the kubelet's part where needed,
or leaves that to kubelet.py.
"""

import base64
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import secrets
import ssl
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import harness
from clock import SLOWDOWN
from harness import PORTS, STEADY, Cluster, launch
from stores import Json, Store, start_with_stores

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
PROGRAMS = CACHE / "multiraft/kubernetes-1.34/bin"
INSTALLED = (PROGRAMS / "kube-apiserver").exists()
MISSING = "needs Kubernetes: install micromamba, and run scripts/deps"

ZONE = "topology.kubernetes.io/zone"
HOST = "127.0.0.1"
CONTROLLERS = "statefulset,job,serviceaccount,disruption,persistentvolume-binder"


def eventually(condition: Callable[[], Any], what: str) -> Any:
    """Polls less often than the harness, because each request takes much CPU time."""
    return harness.eventually(condition, what, deadline_s=120, interval_s=0.15)


def expand(text: str, variables: dict[str, str]) -> str:
    """Replaces $(NAME) and $$, as a kubelet does in the variables and the words of a container."""
    return re.sub(r"\$\$|\$\((\w+)\)",
                  lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)


def environment_of(pod: Json, container: Json) -> dict[str, str]:
    """The variables that a kubelet would give to this container."""
    values: dict[str, str] = {}
    for variable in container["env"]:
        source = variable.get("valueFrom", {})
        if field := source.get("fieldRef"):
            if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", field["fieldPath"]):
                value = pod["metadata"]["labels"].get(label[1], "")
            else:
                section, name = field["fieldPath"].split(".")
                value = pod[section][name]
        elif field := source.get("resourceFieldRef"):
            assert (field["resource"], field["divisor"]) == ("limits.memory", "1Mi")
            value = str(int(container["resources"]["limits"]["memory"].removesuffix("Gi")) * 1024)
        else:
            value = expand(variable["value"], values)
        values[variable["name"]] = value
    return values


class ControlPlane:
    """An API server, a scheduler and a controller manager, which end with `stack`."""

    def __init__(self, directory: pathlib.Path, store: Store, stack: contextlib.ExitStack,
                 more_controllers: tuple[str, ...]) -> None:
        self.directory, self.stack = directory, stack
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.port, self.token = PORTS.take(), secrets.token_hex()
        self.certificate, key = directory / "tls.crt", directory / "tls.key"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=test",
             "-addext", f"subjectAltName=IP:{HOST}", "-keyout", key, "-out", self.certificate],
            check=True, capture_output=True)
        self.tls = ssl.create_default_context(cafile=self.certificate)
        (directory / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        config = self.write_config()
        # Nothing is inherited, so that no program can reach a cluster of the user.
        self.environment = {"PATH": f"{PROGRAMS}:/usr/bin:/bin", "HOME": str(directory),
                            "KUBECONFIG": str(config)}
        self.start(
            "kube-apiserver", f"--etcd-servers={store.urls()[0]}", f"--secure-port={self.port}",
            f"--bind-address={HOST}", f"--advertise-address={HOST}",
            "--endpoint-reconciler-type=none",  # The others refuse a loopback address.
            f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={key}",
            f"--token-auth-file={directory}/tokens", "--authorization-mode=RBAC",
            "--service-account-issuer=test", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}", "--service-cluster-ip-range=10.0.0.0/24",
            "--feature-gates=PodTopologyLabelsAdmission=true",  # This is the default since 1.35.
            # These add taints and finalizers that only a kubelet or other controllers remove.
            "--disable-admission-plugins=TaintNodesByCondition,StorageObjectInUseProtection")
        eventually(self.is_ready, "the API server is ready")
        client = (f"--kubeconfig={config}", "--leader-elect=false", "--secure-port=0",
                  "--kube-api-qps=500", "--kube-api-burst=500")
        self.start("kube-controller-manager", *client,
                   f"--controllers={','.join((CONTROLLERS, *more_controllers))}")
        self.start("kube-scheduler", *client)

    def write_config(self) -> pathlib.Path:
        ca = base64.b64encode(self.certificate.read_bytes()).decode()
        server = {"server": f"https://{HOST}:{self.port}", "certificate-authority-data": ca}
        path = self.directory / "config"
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        return path

    def start(self, name: str, *flags: str) -> None:
        # Frequent garbage collection takes a large part of the CPU time of their start.
        command = ["env", "-i", "GOGC=400", str(PROGRAMS / name), *flags]
        process = self.processes[name] = launch(command, self.directory / f"{name}.log")
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)

    def is_ready(self) -> bool:
        try:
            return self.request("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def request(self, method: str, path: str, body: Json | None = None) -> tuple[int, bytes]:
        for name, process in self.processes.items():
            assert process.poll() is None, (self.directory / f"{name}.log").read_text()[-2000:]
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        connection = http.client.HTTPSConnection(
            HOST, self.port, timeout=60 * SLOWDOWN, context=self.tls)
        with contextlib.closing(connection):
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method: str, path: str, body: Json | None = None) -> Any:
        """Sends a request that must succeed. It is much cheaper than a run of kubectl."""
        status, text = self.request(method, path, body)
        assert status < 300, text
        return json.loads(text)

    def kubectl(self, *words: object, stdin: str = "") -> str:
        done = subprocess.run([PROGRAMS / "kubectl", *map(str, words)], env=self.environment,
                              input=stdin, capture_output=True, text=True, timeout=120 * SLOWDOWN)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def add_storage_class(self) -> None:
        self.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "local",
                         "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True,
            "volumeBindingMode": "WaitForFirstConsumer"})

    def add_machine(self, name: str, zone: str | None) -> None:
        labels = {"kubernetes.io/hostname": name} | ({ZONE: zone} if zone else {})
        self.call("POST", "/api/v1/nodes", {
            "metadata": {"name": name, "labels": labels},
            "status": {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "20"}}})

    def add_volume(self, name: str, machine: str) -> None:
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
        self.call("POST", "/api/v1/persistentvolumes", {
            "metadata": {"name": name},
            "spec": {"storageClassName": "local", "accessModes": ["ReadWriteOnce"],
                     "capacity": {"storage": "20Gi"}, "local": {"path": "/disk"},
                     "nodeAffinity": {"required": {
                         "nodeSelectorTerms": [{"matchExpressions": [here]}]}}}})

    def write_account(self, pod: Json, directory: pathlib.Path) -> dict[str, str]:
        """Writes the files of the pod's service account, and returns the API server's variables."""
        namespace, account = pod["metadata"]["namespace"], pod["spec"]["serviceAccountName"]
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        token = self.call("POST", path, {"spec": {}})["status"]["token"]
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "token").write_text(token)
        (directory / "namespace").write_text(namespace)
        (directory / "ca.crt").write_text(self.certificate.read_text())
        return {"KUBERNETES_SERVICE_HOST": HOST, "KUBERNETES_SERVICE_PORT": str(self.port)}


class Namespace:
    """A new namespace with the strictest policy for pods."""

    def __init__(self, plane: ControlPlane, name: str) -> None:
        self.plane, self.name = plane, name
        self.path = f"/api/v1/namespaces/{name}"
        self.kubectl = functools.partial(plane.kubectl, f"--namespace={name}")
        labels = {f"pod-security.kubernetes.io/{key}": "restricted" for key in ("enforce", "warn")}
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})

    def apply(self, manifest: str) -> None:
        self.kubectl("apply", "--validate=strict", "--warnings-as-errors", "--filename=-",
                     stdin=manifest)

    def pods(self, selector: str) -> list[Json]:
        return list(self.plane.call("GET", f"{self.path}/pods?labelSelector={selector}")["items"])


@contextlib.contextmanager
def running(*more_controllers: str) -> Iterator[ControlPlane]:
    assert INSTALLED, MISSING
    with contextlib.ExitStack() as stack:
        cluster = Cluster(flags=STEADY, light=True)
        stack.callback(cluster.close)
        yield ControlPlane(cluster.folder, Store.create(start_with_stores(cluster, 1)), stack,
                           more_controllers)
