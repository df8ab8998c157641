"""The backup commands with S3 and with keys. test_s3.py has the faults of the S3 protocol."""

import base64
import json
import os
import random
import subprocess
import tarfile

import pytest
import s3_server
from harness import BIN, ROOT, STEADY, eventually
from preload import failing_close
from s3_mock import MockS3, Response
from s3_server import ACCESS_KEY, SECRET_KEY, S3Server

# The large values cannot be compressed, so the range's file has several parts in S3.
VALUES = {"small": b"a secret value",
          **{f"large-{n}": random.Random(n).randbytes(3 << 20) for n in range(3)}}
URL = "s3://backups/prod/first"


def ctl(env, *arguments, fails=False):
    done = subprocess.run([BIN / "multiraftctl", *map(str, arguments)], env=env, text=True,
                          capture_output=True, timeout=120, check=False)
    assert (done.returncode != 0) == fails, done
    assert SECRET_KEY not in done.stdout + done.stderr
    return done.stderr if fails else done.stdout


def start_node(new_cluster):
    node = new_cluster(flags=STEADY).start(1)[1]
    eventually(lambda: node.request("GET", "/v1/kv/small").status == 404, "the keyspace")
    return node


def values_at(node):
    found = {key: node.ask("GET", f"/v1/kv/{key}") for key in VALUES}
    return {key: response.body for key, response in found.items() if response.status == 200}


def new_key(path):
    path.write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
    return "--key-file", path


@pytest.fixture(scope="module")
def source(new_shared_cluster):
    node = start_node(new_shared_cluster)
    for key, value in VALUES.items():
        assert node.ask("PUT", f"/v1/kv/{key}", value).status == 204
    return "--endpoints", node.url


@pytest.fixture
def mock():
    with MockS3() as server:
        yield server


@pytest.mark.skipif(not s3_server.WEED, reason=s3_server.MISSING)
def test_SeaweedFs_KeepsABackup_ThatCanAlsoBeCopiedToADirectory(source, new_cluster, tmp_path):
    with S3Server(tmp_path / "s3") as s3:
        env = s3.environment()
        ctl(env, *source, "backup", "save", URL)
        assert "already holds" in ctl(env, *source, "backup", "save", URL, fails=True)
        verified = json.loads(ctl(env, "backup", "verify", URL, "-o", "json"))
        node = start_node(new_cluster)
        ctl(env, "--endpoints", node.url, "backup", "restore", URL, "--yes")
        assert values_at(node) == VALUES
        (tmp_path / "prod/first").mkdir(parents=True)
        for key in s3.keys():
            (tmp_path / key).write_bytes(s3.get(key))
    assert list((tmp_path / "prod/first").glob("*.part-2.*"))
    copied = json.loads(ctl(env, "backup", "verify", tmp_path / "prod/first", "-o", "json"))
    assert copied["files"] == verified["files"]


@pytest.mark.smoke
def test_WrongKeyOrDamage_IsReportedBeforeAnythingIsLoaded(source, mock, new_cluster, tmp_path):
    env, key = mock.environment(), new_key(tmp_path / "key")
    ctl(env, *source, "backup", "save", URL, *key)
    saved = dict(mock.objects)
    for text in (b"a secret value", VALUES["large-0"][:32], b"multiraft backup"):
        assert not any(text in content for content in saved.values())
    node = start_node(new_cluster)
    restore = ("--endpoints", node.url, "backup", "restore", URL, "--yes")
    assert "is encrypted; give its key" in ctl(env, *restore, fails=True)
    assert "with another key" in ctl(env, *restore, *new_key(tmp_path / "other"), fails=True)

    (part,) = (name for name in saved if ".part-2." in name)
    index, registry = part.partition(".part-")[0], "prod/first/registry"
    flipped = saved[part][:-1] + bytes([saved[part][-1] ^ 1])
    for name, content, expected in [
        (part, None, f"{part} is missing"),
        (part, saved[part][:-1], f"{part} is damaged"),
        (part, flipped, f"{index} is damaged"),
        (index, None, index),
        (registry, saved[registry][:-1], f"{registry} is truncated"),
        ("prod/first/MANIFEST", None, "no backup"),
    ]:
        mock.objects = {other: kept for other, kept in (saved | {name: content}).items() if kept}
        assert expected in ctl(env, "backup", "verify", URL, *key, fails=True)
        assert expected in ctl(env, *restore, *key, fails=True)
        assert values_at(node) == {}
    mock.objects = saved
    ctl(env, *restore, *key)
    assert values_at(node) == VALUES


@pytest.mark.parametrize("name", ["range-", "MANIFEST"])
def test_ErrorAtClose_LeavesNoBackup(source, tmp_path, name):
    env = os.environ | failing_close(tmp_path / "close.so", f"/saved/{name}")
    assert "quota exceeded" in ctl(env, *source, "backup", "save", tmp_path / "saved", fails=True)
    assert not list(tmp_path.glob(f"saved/{name}*"))


@pytest.mark.parametrize("name", ["registry", "range-", "MANIFEST"])
def test_LateUploadOfAFailedSave_DamagesNoLaterOne(new_cluster, mock, name):
    node, late = start_node(new_cluster), []
    save = ("--endpoints", node.url, "backup", "save", URL)

    def hold(request, serve):
        if request.method != "PUT" or f"/{name}" not in request.path:
            return serve()
        late.append(serve)
        return Response(504)

    assert node.ask("PUT", "/v1/kv/small", b"earlier").status == 204
    mock.faults = [hold] * 1000
    ctl(mock.environment() | {"AWS_MAX_ATTEMPTS": "1"}, *save, fails=True)
    mock.faults = []
    assert node.ask("PUT", "/v1/kv/small", b"later").status == 204
    ctl(os.environ, "--endpoints", node.url, "group", "create", 7, 1)
    output = ctl(mock.environment(), *save, fails=name == "MANIFEST")
    assert ("already holds a complete backup" in output) == (name == "MANIFEST")
    assert {arrive().status for arrive in late} == {200}
    target = start_node(new_cluster)
    ctl(mock.environment(), "--endpoints", target.url, "backup", "restore", URL, "--yes")
    assert values_at(target) == {"small": b"earlier" if name == "MANIFEST" else b"later"}


@pytest.mark.long
def test_UploadsThatOutlastTheNodesPatience_DoNotBreakEveryDownload(new_cluster, mock):
    node = start_node(new_cluster)
    for number in range(1000):  # A node would wait longer for large values.
        assert node.ask("PUT", f"/v1/kv/{number}", os.urandom(60_000)).status == 204

    def delay_first_parts(request, serve):
        if ".part-1." in request.path and [r.path for r in mock.requests].count(request.path) == 1:
            return Response(503, headers={"Retry-After": "35"})  # A node waits about 26 seconds.
        return serve()

    mock.faults = [delay_first_parts] * 1000
    ctl(mock.environment(), "--endpoints", node.url, "backup", "save", URL)
    ctl(mock.environment(), "backup", "verify", URL)
    assert "multiraft_http_timeouts_total 1\n" in node.ask("GET", "/metrics").body.decode()


def test_UploadedBackupOfRelease_0_3_0_IsRestored(mock, new_cluster):
    with tarfile.open(ROOT / "tests/compat/testdata/4b7b4aa/backup.tar.xz") as archive:
        for member in archive:
            if member.isfile():
                mock.objects[os.path.normpath(member.name)] = archive.extractfile(member).read()
    node = start_node(new_cluster)
    ctl(mock.environment(), "--endpoints", node.url, "backup", "restore", "s3://backups/backup",
        "--yes")
    assert node.ask("GET", "/v1/kv?count_only=true").json()["count"] > 0


def test_Options_TakePrecedenceOverVariables(source, mock, tmp_path):
    mock.region = "eu-west-1"
    (tmp_path / "credentials").write_text(
        f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n")
    with MockS3() as other:
        env = other.environment() | {"AWS_SECRET_ACCESS_KEY": "wrong", "AWS_REGION": "wrong"}
        ctl(env, *source, "backup", "save", URL, "--s3-endpoint", mock.endpoint,
            "--s3-region", "eu-west-1", "--s3-credentials", tmp_path / "credentials")
        assert not other.requests
    assert mock.objects["prod/first/MANIFEST"].startswith(b"multiraft backup ")


def test_CredentialProcess_IsRunByTheCommand(source, mock, tmp_path):
    issued = {"Version": 1, "AccessKeyId": ACCESS_KEY, "SecretAccessKey": SECRET_KEY}
    (tmp_path / "config").write_text(f"credential_process = echo '{json.dumps(issued)}'\n")
    env = mock.environment() | {"AWS_SECRET_ACCESS_KEY": "wrong"}
    ctl(env, *source, "backup", "save", URL, "--s3-credentials", tmp_path / "config")


def test_MissingBucket_IsNotAMissingBackup(source, mock):
    for command in ("save", "verify"):
        message = ctl(mock.environment(), *source, "backup", command, "s3://absent/p", fails=True)
        assert "the bucket does not exist" in message


@pytest.mark.parametrize("arguments, expected", [
    (["-"], "cannot stand for standard input"),
    ([""], "it is empty"),
    (["gs://bucket/p"], "only directories and s3://BUCKET/PREFIX"),
    (["s3:/bucket/p"], "only directories and s3://BUCKET/PREFIX"),
    ([f"s3://id:{SECRET_KEY}@bucket/p"], "does not begin with the name of a bucket"),
    (["bucket/p", "--s3-region", "eu-west-1"], "--s3-region needs a location like s3://"),
    (["directory", "--key-file", "absent"], "openssl rand -hex 32"),
], ids=["dash", "empty", "scheme", "slash", "password", "no-scheme", "key"])
def test_MistypedLocation_IsRefused(source, mock, tmp_path, monkeypatch, arguments, expected):
    monkeypatch.chdir(tmp_path)
    assert expected in ctl(mock.environment(), *source, "backup", "save", *arguments, fails=True)
    assert not list(tmp_path.iterdir()) and not mock.requests
