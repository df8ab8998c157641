"""Runs Helm on packaging/chart."""

import json
import os
import pathlib
import re
import subprocess
from collections.abc import Mapping

import yaml
from clock import SLOWDOWN
from harness import ROOT
from kubernetes import CACHE, ControlPlane, eventually
from stores import Json

HELM = CACHE / "multiraft/helm-4.2/bin/helm"
INSTALLED = HELM.exists()
MISSING = "needs Helm: install micromamba, and run scripts/deps"

CHART = ROOT / "packaging/chart"
PAGES = ("operate/containers.md", "operate/kubernetes-secrets.md", "operate/kubernetes-backups.md",
         "reference/kubernetes.md")
MANUAL = "".join((ROOT / "docs" / page).read_text() for page in PAGES)
(VALUES_OF_MANUAL,) = map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", MANUAL, re.S))
# Without a control plane, Helm only gets commands that connect to nothing.
OFFLINE = {"KUBECONFIG": os.devnull}


def helm(*words: object, values: Json | None = None, status: int = 0,
         environment: Mapping[str, str] = OFFLINE) -> str:
    """Returns the output, or the error message if `status` is not 0."""
    command = [str(HELM), *map(str, words), *([] if values is None else ["--values=-"])]
    done = subprocess.run(command, env=environment, input=json.dumps(values), text=True,
                          capture_output=True, timeout=120 * SLOWDOWN)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status else done.stdout


def objects_of(manifest: str) -> dict[str, Json]:
    """By KIND/NAME, or by KIND/PREFIX if the API server chooses the name."""
    objects = filter(None, yaml.load_all(manifest, yaml.CSafeLoader))
    return {each["kind"] + "/" + each["metadata"].get("name", each["metadata"].get("generateName")):
            each for each in objects}


def render(values: Json, *flags: str, chart: pathlib.Path = CHART) -> dict[str, Json]:
    return objects_of(helm("template", "any", chart, "--namespace=db", *flags, values=values))


def pod_of(workload: Json) -> Json:
    return dict(workload["spec"]["template"]["spec"])


def define_monitoring_kinds(plane: ControlPlane) -> None:
    """Lets the API server store the objects of the Prometheus Operator, with any fields."""
    group = "monitoring.coreos.com"
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    for kind in ("PodMonitor", "PrometheusRule"):
        plural = f"{kind.lower()}s"
        plane.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced",
                     "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True,
                                   "schema": {"openAPIV3Schema": schema}}]}})
        eventually(lambda: kind.encode() in plane.request("GET", f"/apis/{group}/v1")[1], kind)
