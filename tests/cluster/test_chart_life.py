"""The commands of docs/operate/containers.md, from the installation to the loss of the namespace.
They run against a real control plane, and kubelet.py runs the pods."""

import contextlib
import copy
import datetime
import json
import re
import subprocess

import chart
import harness
import kubernetes
import pytest
from chart import MANUAL, VALUES_OF_MANUAL
from clock import SLOWDOWN
from harness import ROOT
from kubelet import Kubelet
from kubernetes import eventually
from networks import Network
from s3_mock import MockS3
from s3_server import BUCKET
from test_s3 import TOKEN
from test_s3_roles import from_sts

pytestmark = [pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING),
              pytest.mark.skipif(not kubernetes.INSTALLED, reason=kubernetes.MISSING)]

MACHINES = ("a1", "b1", "c1")
ROWS = {f"orders/{number:03}": f"order {number}" for number in range(300)}


def block(start: str) -> str:
    """The commands of the manual that begin with this text."""
    (found,) = re.findall(rf"```sh\n({re.escape(start)}.*?)```", MANUAL, re.S)
    return str(found).replace("s3://my-bucket", f"s3://{BUCKET}")


class Operator:
    """Has a checkout, a values file and a shell."""

    def __init__(self, directory, values):
        self.directory, self.values, self.kubelet = directory, values, None
        directory.mkdir()
        (directory / "packaging").symlink_to(ROOT / "packaging")

    def run(self, commands, status=0, stdin=""):
        (self.directory / "values.yaml").write_text(json.dumps(self.values))
        environment = self.kubelet.environment
        done = subprocess.run(
            ["bash", "-ec", block("run_job() {") + commands], cwd=self.directory, text=True,
            env=environment | {"PATH": f"{chart.HELM.parent}:{environment['PATH']}"}, input=stdin,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600 * SLOWDOWN)
        print(commands, done.stdout[-1500:], sep="\n")
        assert status is None or done.returncode == status
        return done.stdout

    def ctl(self, words, **options):
        return self.run(f"kubectl -n db exec multiraft-0 -- multiraftctl {words}", **options)

    def orders(self):
        lines = self.ctl("export orders/ 2>/dev/null").splitlines()
        return {row["key"]: row["value"] for row in map(json.loads, lines)}

    def save_restore_point(self):
        location = self.values["backup"]["location"]
        harness.eventually(lambda: location in self.ctl("backup list"),
                           "an agent has started", deadline_s=120, interval_s=2)
        self.ctl("backup now --point --wait")


def check_names(operator):
    notes = operator.run("helm get notes multiraft -n db")
    names = re.search(r"multiraft,\S+", notes)[0].replace("*", "multiraft-1").split(",")
    assert names.pop() == "kv.example.com"
    assert {"multiraft", "multiraft-nodes.db.svc",
            "multiraft-1.multiraft-nodes.db.svc.cluster.local"} <= set(names)
    for name in names:
        assert operator.ctl(f"--endpoints {name}:9090 get colour").strip() == "blue"


def undo_a_mistake(operator):
    operator.save_restore_point()
    before = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
    operator.ctl("del --prefix orders/1")
    operator.save_restore_point()
    keys, dry_run, rollback = block("keys=").splitlines()
    keys = f"before={before}\n{keys}\n"
    assert "This would create 100," in operator.run(keys + dry_run)
    assert len(operator.orders()) == 200
    assert "to undo this rollback" in operator.run(keys + rollback)
    assert operator.orders() == ROWS


def roll_out(operator):
    kubelet = operator.kubelet
    before = {uid for uid, pod in kubelet.pods.copy().items() if pod.machine}
    changes = len(kubelet.ready_counts)
    operator.values["rollout"] = {"enabled": True}
    operator.values["settings"]["labels"] = "rack=7"
    operator.run(block("helm upgrade multiraft"))
    assert len(before) == 3 and not before & set(kubelet.pods.copy())
    assert min(kubelet.ready_counts[changes:]) == 2
    assert operator.ctl("node list -o json").count('"rack"') == 3


@pytest.mark.long
def test_Manual_RollsBackAndOut_AndRestoresALostNamespace(tmp_path):
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(Network(len(MACHINES)))
        s3, sts = stack.enter_context(MockS3()), stack.enter_context(MockS3())
        plane = stack.enter_context(kubernetes.running("deployment", "replicaset", "namespace"))
        chart.define_monitoring_kinds(plane)
        plane.add_storage_class()
        for machine in MACHINES:
            plane.add_machine(machine, zone=machine[0])
            for life in ("first", "second"):
                plane.add_volume(f"{life}-{machine}", machine)
        values = copy.deepcopy(VALUES_OF_MANUAL) | {
            "memory": "1Gi", "workers": 1,
            "settings": {"log_segment_mb": 13, "allowed_hosts": "kv.example.com"}}
        values["backup"]["location"] = f"s3://{BUCKET}/prod"
        values["backup"]["s3"] |= {"endpoint": s3.endpoint, "stsEndpoint": sts.endpoint}
        s3.token, s3.region = TOKEN, values["backup"]["s3"]["region"]
        sts.faults = [from_sts()] * 1000
        operator = Operator(tmp_path / "operator", values)

        with Kubelet(plane, "db", network, tmp_path / "first") as operator.kubelet:
            operator.run(block("helm install"))
            operator.run(block("for name in multiraft-security multiraft-security-keys"))
            check_names(operator)
            operator.ctl("import - --format jsonl", stdin="".join(
                json.dumps({"key": key, "value": value}) + "\n" for key, value in ROWS.items()))
            undo_a_mistake(operator)
            assert "all files are intact" in operator.run(block("run_job --set verify"))
            roll_out(operator)
            operator.ctl("put colour green")
            operator.save_restore_point()

        plane.call("DELETE", "/api/v1/namespaces/db")
        plane.call("DELETE", "/api/v1/namespaces/db/pods?gracePeriodSeconds=0")
        eventually(lambda: plane.request("GET", "/api/v1/namespaces/db")[0] == 404,
                   "the namespace is gone")

        values["backup"]["location"] += "-2"
        values["platformAssignsUser"] = True
        with Kubelet(plane, "db", network, tmp_path / "second") as operator.kubelet:
            operator.run("kubectl create namespace db; for name in multiraft-security*; do "
                         "kubectl -n db create secret generic $name --from-file $name; done")
            commands = block("helm upgrade --install")
            operator.run(commands)
            assert operator.orders() == ROWS and operator.ctl("get colour").strip() == "green"
            operator.save_restore_point()
            assert any(key.startswith("prod-2/") for key in s3.objects.copy())

            # Another pod of the Job must not bring back what clients have deleted since.
            operator.ctl("del --prefix orders/")
            operator.run(commands.splitlines()[-1])
            assert not operator.orders()
