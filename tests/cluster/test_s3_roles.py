"""Credentials from a command, a web identity or a container's agent. All mocks are on loopback."""

import json
import os
import signal
import urllib.parse

import pytest
from harness import PORTS
from s3_mock import MockS3, Response, error, respond
from s3_server import ACCESS_KEY, SECRET_KEY
from test_s3 import ONCE, TOKEN, fail, succeed

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
ISSUED = {"AccessKeyId": ACCESS_KEY, "SecretAccessKey": SECRET_KEY,
          "Expiration": "2200-01-01T00:00:00Z"}
ARN = "arn:aws:iam::1:role/a+b"


def from_agent(token=TOKEN):
    return respond(Response(200, json.dumps(ISSUED | {"Token": token}).encode()))


def from_sts(token=TOKEN):
    fields = "".join(f"<{name}>{value}</{name}>"
                     for name, value in (ISSUED | {"SessionToken": token}).items())
    return respond(Response(200, (
        '<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">'
        f"<AssumeRoleWithWebIdentityResult><Credentials>{fields}</Credentials>"
        "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>").encode()))


def sts_error(status, code, message=""):
    return respond(Response(status, (f"<ErrorResponse><Error><Code>{code}</Code><Message>{message}"
                                     "</Message></Error></ErrorResponse>").encode()))


@pytest.fixture
def s3():
    with MockS3() as server:
        server.token = TOKEN
        yield server


@pytest.fixture
def provider():
    """Serves only the responses in its list of faults."""
    with MockS3() as server:
        yield server


@pytest.fixture
def token_file(tmp_path):
    (tmp_path / "token").write_text("first+token\n")
    return tmp_path / "token"


@pytest.fixture
def web_identity(provider, token_file):
    return NO_KEYS | {"AWS_ENDPOINT_URL_STS": provider.endpoint, "AWS_ROLE_ARN": ARN,
                      "AWS_WEB_IDENTITY_TOKEN_FILE": str(token_file)}


@pytest.fixture
def container(provider, token_file):
    return NO_KEYS | {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{provider.endpoint}/v1/credentials",
                      "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token_file)}


def expire_and_rotate(token_file):
    def fault(request, serve):
        token_file.write_text("second")
        return error(400, "ExpiredToken")(request, serve)
    return fault


def process(tmp_path, command):
    (tmp_path / "config").write_text(f"[profile b]\ncredential_process = {command}\n")
    return NO_KEYS | {"AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "config"), "AWS_PROFILE": "b"}


@pytest.mark.smoke
def test_WebIdentity_IsRenewedWithTheCurrentToken(s3, provider, web_identity, token_file):
    # pgbackrest/pgbackrest#2429, tikv/tikv#8768
    provider.faults = [sts_error(400, "IDPCommunicationError"), from_sts("old"), from_sts()]
    s3.faults = [expire_and_rotate(token_file)]
    assert succeed(s3, "put", "f", "get", "f", data=b"value", env=web_identity) == b"value"
    forms = [dict(urllib.parse.parse_qsl(request.body.decode())) for request in provider.requests]
    assert [form.pop("WebIdentityToken") for form in forms] == ["first+token"] * 2 + ["second"]
    assert forms[0] == {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15",
                        "RoleArn": ARN, "RoleSessionName": "multiraftctl"}
    assert provider.requests[0].headers["content-type"] == "application/x-www-form-urlencoded"


def test_ContainerRole_IsRenewedWithTheCurrentToken(s3, provider, container, token_file):
    # VictoriaMetrics/VictoriaMetrics#9280
    provider.faults = [from_agent("old"), respond(Response(403)), from_agent()]
    s3.faults = [expire_and_rotate(token_file), error(403, "InvalidAccessKeyId")]
    succeed(s3, "put", "f", "list", "", env=container)
    assert [request.headers["authorization"] for request in provider.requests] == [
        "first+token", "second", "second"]


def test_Agent_IsNotAskedThroughAProxy_NorAtTheTargetOfARedirect(s3, provider, container):
    provider.faults = [respond(Response(307, headers={"Location": s3.endpoint}))]
    env = container | {"http_proxy": f"http://127.0.0.1:{PORTS.take()}",
                       "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "",
                       "AWS_CONTAINER_AUTHORIZATION_TOKEN": "Basic a"}
    assert "HTTP 307" in fail(s3, "list", "", env=env | ONCE)
    assert provider.requests[0].headers["authorization"] == "Basic a" and not s3.requests


def test_RefusedIdentity_IsReportedWithoutItsToken(s3, provider, web_identity):
    provider.faults = [sts_error(403, "AccessDenied", "first+token is not trusted")]
    message = fail(s3, "list", "", env=web_identity)
    assert message.startswith("IO_ERROR") and "*** is not trusted. Check the role" in message


def test_MissingPermission_IsNotTemporary_AlthoughNewCredentialsDiffer(s3, provider, container):
    provider.faults = [from_agent("a"), from_agent("b")]
    s3.faults = [error(403, "AccessDenied")] * 2
    message = fail(s3, "put", "f", env=container)
    assert message.startswith("IO_ERROR") and "permissions for this bucket" in message


def test_ExpiredCredentials_ThatCannotBeRenewed_ReportWhy(s3, provider, container):
    provider.faults = [from_agent(), respond(Response(400, b"no such pod"))]
    s3.faults = [error(400, "ExpiredToken")]
    message = fail(s3, "put", "f", env=container | ONCE)
    assert message.startswith("UNAVAILABLE") and "no such pod" in message


def test_Keys_TakePrecedenceOverRoles_EvenIfOneIsMissing(s3, provider, web_identity, container):
    roles = web_identity | container | {"AWS_ACCESS_KEY_ID": ACCESS_KEY}
    assert "set both" in fail(s3, "list", "", env=roles)
    succeed(s3, "list", "",
            env=roles | {"AWS_SECRET_ACCESS_KEY": SECRET_KEY, "AWS_SESSION_TOKEN": TOKEN})
    assert not provider.requests


def test_Process_RunsOnce_AndAgainAfterARejection(s3, tmp_path):
    script = tmp_path / "my helper"
    output = json.dumps(ISSUED | {"Version": 1, "SessionToken": TOKEN})
    script.write_text(f"#!/bin/sh\necho \"$1\" >> {tmp_path}/runs\necho '{output}'\n")
    script.chmod(0o700)
    env = process(tmp_path, f'"{script}" "a #b"')
    succeed(s3, "put", "f", "get", "f", env=env)
    assert (tmp_path / "runs").read_text() == "a #b\n"
    s3.faults = [error(400, "ExpiredToken")]
    succeed(s3, "put", "f", env=env)
    assert (tmp_path / "runs").read_text() == "a #b\n" * 3


def test_Process_MayLeaveADaemon(s3, tmp_path):
    output = json.dumps(ISSUED | {"Version": 1, "SessionToken": TOKEN})
    env = process(tmp_path, f"sleep 200 2>&- & echo $! > {tmp_path}/pid; echo '{output}'")
    succeed(s3, "list", "", env=env)
    os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)


@pytest.mark.parametrize("command, expected", [
    ("echo log in first >&2; exit 3", "log in first\nIO_ERROR"), ("exit 3", "with status 3"),
    (f"echo {SECRET_KEY}", "AccessKeyId"), ("yes", "printed too much"),
], ids=["explained", "status", "output", "endless"])
def test_FailedProcess_IsReported(s3, tmp_path, command, expected):
    assert expected in fail(s3, "list", "", env=process(tmp_path, command))
    assert not s3.requests


def test_Profile_WithoutAFile_IsRefused(s3):
    assert "AWS_PROFILE is set" in fail(s3, "list", "", env=NO_KEYS | {"AWS_PROFILE": "b"})
    assert not s3.requests
