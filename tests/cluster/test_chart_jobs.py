"""What the chart's Jobs get and refuse. test_chart_life.py runs them all in a namespace."""

import shutil
import subprocess

import chart
import pytest
from chart import CHART, helm, pod_of, render
from harness import BIN, eventually
from kubernetes import expand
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
    (job,) = jobs_in(objects).values()
    pod = pod_of(job)
    assert f"ServiceAccount/{pod['serviceAccountName']}" in objects
    assert "Deployment/multiraft-backup" not in objects
    assert {"name": "AWS_ROLE_ARN", "value": "arn:role"} in pod["containers"][0]["env"]
    (admin,) = (volume["secret"] for volume in pod["volumes"] if volume["name"] == "admin")
    assert [item["key"] for item in admin["items"]] == ["admin.token"]
    assert "--no-users" in pod["containers"][0]["args"]

    values["restore"]["at"] = "2030-01-31T12:00:00Z"
    (job,) = jobs_in(render(values)).values()
    assert "--at=2030-01-31T12:00:00Z" in pod_of(job)["containers"][0]["args"]


def test_Restore_OfAPart_MayUseTheClustersOwnBackup():
    assert jobs_in(render({"backup": {"location": LOCATION}, "restore": {
        "location": LOCATION, "users": "omit", "extraArgs": ["--only=7", "--merge"]}}))


def test_Rollback_IsADryRunByDefault_NeverRunsTwice_AndGetsItsPrefixAsTyped():
    prefix = 'a$$b/$(TMPDIR)/"\u00e9\n'
    job = render({"rollback": {"location": LOCATION, "prefix": prefix}})["Job/multiraft-rollback-"]
    words = [expand(word, {"TMPDIR": "/var/tmp"}) for word in pod_of(job)["containers"][0]["args"]]
    assert {"--dry-run", f"--prefix={prefix}"} <= set(words) and "--yes" not in words
    assert (job["spec"]["backoffLimit"], pod_of(job)["restartPolicy"]) == (0, "Never")


def test_VerifyAndRollout_HaveNoAdminToken():
    values = {"verify": {"location": LOCATION}, "rollout": {"enabled": True}}
    objects = render(values)
    jobs = [each for name, each in objects.items()
            if name.startswith(("Job/multiraft-verify", "Job/multiraft-rollout"))]
    assert len(jobs) == 2 and "admin" not in str(jobs)


def test_Rollout_GetsANewJobForEachChangeOfTheNodes():
    def name(**values):
        objects = render({"rollout": {"enabled": True}, **values})
        return next(name for name in objects if name.startswith("Job/multiraft-rollout"))

    assert name() == name() != name(memory="4Gi")


@pytest.mark.parametrize("setting, said", [
    ("restore.location=/backups", "s3://BUCKET/PREFIX"),
    ("restore.location=s3://b/p", "set restore.users=add"),
    ("restore.at=2030-01-31", "also set restore.location"),
    ("restore.location=s3://b/p,restore.at=now", "the same restore point"),
    ("restore.location=s3://b/p/,backup.location=s3://b/p", "a new prefix"),
    ("restore.location=s3://b/p,restore.extraArgs={--replace}", "makes it a rollback"),
    ("rollback.location=s3://b/p", "set rollback.prefix"),
    ("rollback.location=s3://b/p,rollback.prefix=17", "want string"),
    ("rollback.location=s3://b/p,rollback.prefix=a,rollback.at=10m ago", "the same restore point"),
    ("rollback.prefix=a", "also set rollback.location"),
    ("verify.location=s3://b/p,restore.location=s3://b/p", "one Job at a time"),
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
