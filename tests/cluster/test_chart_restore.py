"""The chart's restore Job, with real binaries. The test does the part of the kubelet."""

import shutil
import subprocess

import chart
import pytest
from chart import CHART, helm, pod_of, render
from harness import BIN, eventually
from s3_mock import MockS3
from s3_server import ACCESS_KEY, BUCKET, SECRET_KEY
from test_backup_faults import one_node
from test_chart_deployment import container_words, ctl, files_in
from test_containers import ENTER, pods  # noqa: F401

pytestmark = pytest.mark.skipif(not chart.INSTALLED, reason=chart.MISSING)

LOCATION = f"s3://{BUCKET}/prod"


def jobs_in(objects):
    return {name: each for name, each in objects.items() if "Job/multiraft-restore" in name}


def test_Job_IsOffByDefault_AndHasTheAgentsRole_ButNoCaKey():
    assert not jobs_in(render({"backup": {"location": LOCATION}}))
    values = {"restore": {"location": LOCATION, "users": "omit"},
              "backup": {"s3": {"roleArn": "arn:role"}}}
    objects = render(values)
    ((name, job),) = jobs_in(objects).items()
    pod = pod_of(job)
    assert f"ServiceAccount/{pod['serviceAccountName']}" in objects
    assert "Deployment/multiraft-backup" not in objects
    assert {"name": "AWS_ROLE_ARN", "value": "arn:role"} in pod["containers"][0]["env"]
    (admin,) = (volume["secret"] for volume in pod["volumes"] if volume["name"] == "admin")
    assert [item["key"] for item in admin["items"]] == ["admin.token"]
    assert "--no-users" in pod["containers"][0]["args"]

    values["restore"]["at"] = "2030-01-31T12:00:00Z"
    ((other_name, job),) = jobs_in(render(values)).items()
    assert other_name != name
    assert "--at=2030-01-31T12:00:00Z" in pod_of(job)["containers"][0]["args"]


@pytest.mark.parametrize("setting, said", [
    ("restore.location=/backups", "s3://BUCKET/PREFIX"),
    ("restore.location=s3://b/p", "set restore.users=add"),
    ("restore.at=2030-01-31", "also set restore.location"),
    ("restore.location=s3://b/p,restore.at=now", "the same restore point"),
    ("restore.location=s3://b/p/,backup.location=s3://b/p", "a new prefix"),
    ("restore.location=s3://b/p,restore.extraArgs={--merge}", "remove --merge"),
])
def test_BadValue_IsRefused(setting, said):
    assert said in helm("template", "any", CHART, f"--set={setting}", status=1)


def test_Job_RestoresOnlyIntoANewCluster_AndOnlyOnce(new_cluster, pods):  # noqa: F811
    former, key_file = one_node(new_cluster), pods.folder / "key"
    key_file.write_text("5a" * 32)
    assert former.ask("PUT", "/v1/kv/colour", b"blue").status == 204
    with MockS3() as s3:
        subprocess.run([BIN / "multiraftctl", "--endpoints", former.url, "backup", "save", LOCATION,
                        "--key-file", key_file], env=s3.environment(), check=True)
        objects = render({
            "replicas": 1, "zones": {"enabled": False}, "memory": "1Gi",
            "restore": {"location": LOCATION, "users": "add"},
            "backup": {"s3": {"endpoint": s3.endpoint, "keysSecret": "keys"}}})
        (pods.container,) = pod_of(objects["StatefulSet/multiraft"])["containers"]
        pods.start(0)
        eventually(lambda: pods.probe(0, "readiness"), "pod 0 is ready")
        (job,) = jobs_in(objects).values()
        secrets = {"multiraft-security": files_in(pods.folder / "secret"),
                   "multiraft-security-admin": files_in(pods.security),
                   "multiraft-backup": {"key": key_file.read_bytes()},
                   "keys": {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}}

        def run_job():
            """Only the names of the pods resolve, as the Service has no endpoints in a restore."""
            shutil.rmtree(pods.folder / "root", ignore_errors=True)
            names = ["unshare", "--mount", "--uts", "sh", "-c", ENTER, "sh", pods.folder / "hosts"]
            words = container_words(pods, pod_of(job), secrets)
            return subprocess.run([*names, "job", *words], check=False).returncode

        ctl(pods, "put", "early", "bird")
        (rule,) = job["spec"]["podFailurePolicy"]["rules"]
        assert run_job() == 4 and 4 in rule["onExitCodes"]["values"]
        ctl(pods, "del", "early")
        assert run_job() == 0 and ctl(pods, "get", "colour").strip() == "blue"
        ctl(pods, "del", "colour")
        assert run_job() == 0 and pods.ask(0, "/v1/kv/colour") is None
