"""Stands in for the kubelets and the DNS of one namespace, and runs its pods with real binaries.

A container has the variables and the user of its pod, its volumes, and a read-only root that is
laid out like the image. The pod of a node has a network namespace. The others share that of the
test, where they reach the API server and the mocks. Names resolve only through a hosts file, in
which the Service has the pods that are ready.
"""

import base64
import contextlib
import datetime
import http.client
import itertools
import json
import os
import pathlib
import re
import shlex
import subprocess
import threading
import time

from harness import BIN, ROOT, launch
from kubernetes import PROGRAMS, ControlPlane, environment_of, expand
from networks import Network
from stores import Json

IMAGE = ROOT / "packaging/container"
IMAGE_VARIABLES = dict(re.findall(r"(MULTIRAFT\w+)=(\S+)", (IMAGE / "Containerfile").read_text()))
IMAGE_USER = 10001
# OpenShift gives a pod that names no user one like this.
ASSIGNED_USER = 1_000_660_000
RESTART_PAUSE_S = 3

SYSTEM_DIRECTORIES = ("/usr/bin", "/usr/lib", "/usr/lib64", "/dev", "/proc")
# The API server would pass these two commands on to a kubelet.
KUBECTL = """#!/bin/bash
words=("$@")
while (($# > 0)) && [[ $1 != exec && $1 != logs ]]; do shift; done
case $1 in
  exec) pod=$2; until [[ $1 == -- ]]; do shift; done; exec bash "$PODS/$pod.exec" "${@:2}" ;;
  logs) exec cat "$PODS/${2#*/}"-?????.log ;;
  *) exec "$REAL_KUBECTL" "${words[@]}" ;;
esac
"""


def library_directories() -> set[str]:
    """Those outside the system's own, such as that of the compiler's C++ runtime."""
    libraries = subprocess.check_output(["ldd", BIN / "multiraft"], text=True)
    return set(re.findall(r"=> (/(?!lib/|usr/lib/)\S+)/", libraries))


class Pod:
    def __init__(self, kubelet: "Kubelet", pod: Json) -> None:
        self.kubelet, self.object, self.spec = kubelet, pod, pod["spec"]
        self.name = pod["metadata"]["name"]
        self.directory = kubelet.directory / pod["metadata"]["uid"]
        self.log = kubelet.directory / f"{self.name}.log"
        node = re.fullmatch(r"multiraft-(\d+)", self.name)
        self.machine = int(node[1]) + 1 if node else None
        self.user = self.spec["securityContext"].get("runAsUser", ASSIGNED_USER)
        self.containers = [*self.spec.get("initContainers", ()), *self.spec["containers"]]
        self.volumes: dict[str, pathlib.Path] | None = None
        self.api_variables: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None
        self.start_at = self.probe_at = 0.0
        self.is_ready = self.is_stopping = self.has_ended = False

    def step(self, is_deleted: bool) -> None:
        if is_deleted:
            self.stop()
        elif self.has_ended:
            pass
        elif self.volumes is None:
            self.volumes = self.make_volumes()
        elif self.process is None:
            if time.monotonic() >= self.start_at:
                self.start()
        elif self.process.poll() is not None:
            self.on_exit(self.process.returncode)
        elif len(self.containers) == 1 and time.monotonic() >= self.probe_at:
            self.probe()

    def make_volumes(self) -> dict[str, pathlib.Path] | None:
        """None while a Secret is missing."""
        volumes = {}
        for volume in self.spec["volumes"]:
            path = self.directory / volume["name"]
            if claim := volume.get("persistentVolumeClaim"):
                found = self.kubelet.get(f"persistentvolumeclaims/{claim['claimName']}")
                assert found
                path = self.kubelet.directory / found["spec"]["volumeName"]
            files = self.files_of(volume)
            if files is None:
                return None
            path.mkdir(parents=True, exist_ok=True)
            os.chown(path, 0, self.user)
            path.chmod(0o2775)
            for name, data in files.items():
                (path / name).write_bytes(data)
                (path / name).chmod(0o440)
            volumes[volume["name"]] = path
        for volume in self.spec["volumes"]:
            if "projected" in volume:
                self.api_variables = self.kubelet.plane.write_account(self.object,
                                                                      volumes[volume["name"]])
        return volumes

    def files_of(self, volume: Json) -> dict[str, bytes] | None:
        if source := volume.get("configMap"):
            found = self.kubelet.get(f"configmaps/{source['name']}")
            return found and {name: text.encode() for name, text in found["data"].items()}
        if not (source := volume.get("secret")):
            return {}
        if not (found := self.kubelet.get(f"secrets/{source['secretName']}")):
            return {} if source.get("optional") else None
        paths = {item["key"]: item["path"] for item in source.get("items", ())}
        return {paths.get(key, key): base64.b64decode(found["data"][key])
                for key in paths or found["data"]}

    def enter(self) -> list[str]:
        """The words before a command that runs in the current container."""
        assert self.volumes is not None
        container = self.containers[0]
        root = self.directory / f"root-{container['name']}"
        mounts = [(path, path, True) for path in (*SYSTEM_DIRECTORIES, *self.kubelet.libraries)]
        mounts += [(str(BIN), "/usr/local/bin", True),
                   (str(IMAGE), "/usr/share/multiraft/container", True),
                   (str(self.kubelet.directory / "names"), "/etc/names", True)]
        mounts += [(str(self.volumes[mount["name"]]), mount["mountPath"],
                    mount.get("readOnly", False)) for mount in container["volumeMounts"]]
        if not root.exists():
            for _, target, _ in mounts:
                (root / target[1:]).mkdir(parents=True)
            for name in ("bin", "lib", "lib64"):
                (root / name).symlink_to(f"usr/{name}")
            (root / "etc/hosts").symlink_to("names/hosts")
            (root / "etc/nsswitch.conf").write_text("hosts: files\n")
            security = root / "etc/multiraft/security"
            security.mkdir(parents=True, exist_ok=True)
            security.chmod(0o700)
            os.chown(security, IMAGE_USER, IMAGE_USER)
        steps = [["hostname", self.name], ["mount", "-o", "bind,ro", str(root), str(root)]]
        steps += [["mount", "-o", "rbind,ro" if is_read_only else "rbind", source,
                   f"{root}{target}"] for source, target, is_read_only in mounts]
        variables = {"PATH": "/usr/local/bin:/usr/bin",
                     "LD_LIBRARY_PATH": ":".join(self.kubelet.libraries), **IMAGE_VARIABLES,
                     **self.api_variables, **environment_of(self.object, container)}
        network = ["ip", "netns", "exec", self.kubelet.network.namespace(self.machine)] \
            if self.machine else []
        # A change of the user clears the signal that ends the process with the test.
        return [*network, "unshare", "--mount", "--uts", "sh", "-ec",
                "; ".join([*map(shlex.join, steps), 'exec "$@"']), "sh",
                "chroot", f"--userspec={self.user}:{self.user}", str(root),
                "setpriv", "--pdeathsig=KILL", "env", "-i",
                f"--chdir={container.get('workingDir', '/')}", *map("=".join, variables.items())]

    def start(self) -> None:
        container, enter = self.containers[0], self.enter()
        variables = environment_of(self.object, container)
        words = [expand(word, variables)
                 for word in container["command"] + container.get("args", [])]
        self.log.with_suffix(".exec").write_text(f'exec {shlex.join(enter)} "$@"\n')
        self.process = launch([*enter, *words], self.log)
        if len(self.containers) == 1:
            self.report("Running")

    def on_exit(self, status: int) -> None:
        self.process, self.is_ready = None, False
        policy = self.spec["restartPolicy"]
        if len(self.containers) > 1 and status == 0:
            self.containers.pop(0)
        elif policy == "Never" or (policy == "OnFailure" and status == 0):
            self.has_ended = True
            state = {"terminated": {"exitCode": status if status >= 0 else 128 - status}}
            self.report("Failed" if status else "Succeeded",
                        containerStatuses=[{"name": self.containers[0]["name"], "state": state}])
        else:
            self.start_at = time.monotonic() + RESTART_PAUSE_S
            self.report("Running" if len(self.containers) == 1 else "Pending")

    def probe(self) -> None:
        if not (probe := self.containers[0].get("readinessProbe")):
            return
        if "exec" in probe:
            is_ready = subprocess.run([*self.enter(), *probe["exec"]["command"]]).returncode == 0
        else:
            assert self.machine
            connection = http.client.HTTPConnection(
                self.kubelet.network.address(self.machine), 9090, timeout=30)
            is_ready = False
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("GET", probe["httpGet"]["path"])
                is_ready = connection.getresponse().status == 200
        self.probe_at = time.monotonic() + probe["periodSeconds"]
        if is_ready != self.is_ready:
            self.is_ready = is_ready
            self.report("Running")

    def report(self, phase: str, **more: object) -> None:
        now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now}
        status, text = self.kubelet.plane.request(
            "PATCH", f"{self.kubelet.path}/pods/{self.name}/status",
            {"status": {"phase": phase, "conditions": [ready], **more}})
        assert status in (200, 404), text

    def stop(self) -> None:
        if self.process and self.process.poll() is None:
            if not self.is_stopping:
                self.process.terminate()
            self.is_stopping, self.is_ready = True, False
            return
        self.kubelet.plane.request("DELETE", f"{self.kubelet.path}/pods/{self.name}", {
            "gracePeriodSeconds": 0, "preconditions": {"uid": self.object["metadata"]["uid"]}})

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class Kubelet:
    """Runs the pods in a thread. The end of the context kills them, as a power failure would."""

    def __init__(self, plane: ControlPlane, namespace: str, network: Network,
                 directory: pathlib.Path) -> None:
        self.plane, self.namespace, self.network = plane, namespace, network
        self.directory, self.path = directory, f"/api/v1/namespaces/{namespace}"
        self.libraries = sorted(library_directories())
        self.pods: dict[str, Pod] = {}
        self.ready_counts: list[int] = []  # Of the nodes, after each change.
        self.closing = threading.Event()
        self.thread = threading.Thread(target=self.run)
        for name in ("names", "bin"):
            (directory / name).mkdir(parents=True)
        (directory / "bin/kubectl").write_text(KUBECTL)
        (directory / "bin/kubectl").chmod(0o755)
        # With these variables, `kubectl exec` and `kubectl logs` reach the pods.
        self.environment = plane.environment | {
            "PATH": f"{directory}/bin:{plane.environment['PATH']}:/usr/sbin",
            "PODS": str(directory), "REAL_KUBECTL": str(PROGRAMS / "kubectl")}

    def __enter__(self) -> "Kubelet":
        self.thread.start()
        return self

    def __exit__(self, kind: type | None, *_: object) -> None:
        self.closing.set()
        self.thread.join()
        for log in sorted(self.directory.glob("*.log")) if kind else ():
            print(f"-- {log.name}\n{log.read_text()[-1500:]}")

    def get(self, name: str) -> Json | None:
        status, text = self.plane.request("GET", f"{self.path}/{name}")
        assert status in (200, 404), text
        return json.loads(text) if status == 200 else None

    def run(self) -> None:
        try:
            while not self.closing.wait(0.5):
                self.step()
        finally:
            for pod in self.pods.values():
                pod.kill()

    def step(self) -> None:
        scheduled = self.plane.call("GET", f"{self.path}/pods?fieldSelector=spec.nodeName!=")
        found = {pod["metadata"]["uid"]: pod for pod in scheduled["items"]}
        for uid in self.pods.keys() - found:
            self.pods.pop(uid).kill()
        for uid, pod in found.items():
            if uid not in self.pods:
                self.pods[uid] = Pod(self, pod)
        self.publish_names()
        for uid, pod in found.items():
            self.pods[uid].step("deletionTimestamp" in pod["metadata"])

    def publish_names(self) -> None:
        nodes = [pod for pod in self.pods.values() if pod.machine]
        suffixes = ["", *itertools.accumulate([f".{self.namespace}", ".svc", ".cluster.local"])]
        lines = ["127.0.0.1 localhost"]
        for pod in nodes:
            assert pod.machine
            names = [f"{pod.name}.multiraft-nodes", "multiraft-nodes"]
            names += ["multiraft"] if pod.is_ready else []
            lines.append(" ".join([self.network.address(pod.machine),
                                   *(name + suffix for name in names for suffix in suffixes)]))
        (self.directory / "names/next").write_text("\n".join(lines) + "\n")
        (self.directory / "names/next").rename(self.directory / "names/hosts")
        count = sum(pod.is_ready for pod in nodes)
        if self.ready_counts[-1:] != [count]:
            self.ready_counts.append(count)
