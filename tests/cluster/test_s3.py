"""The S3 storage without a cluster: against SeaweedFS, and against a mock that injects faults."""

import email.utils
import random
import ssl
import subprocess
import time

import pytest
import s3_server
from certificates import Pair
from harness import BIN, PORTS
from s3_mock import (
    MockS3,
    Response,
    cut,
    error,
    error_response,
    listing,
    lose_response,
    no_fault,
    respond,
)
from s3_server import ACCESS_KEY, SECRET_KEY, S3Server

CONTENT = random.Random(1).randbytes(300_000)
ODD_PREFIXES = ["a b+c", "ü/日本", "k=v&x=<y>", "100%25?#", "it's(~*!)@:,;$", "trailing "]
TOKEN = "session/token+of=the-tests"
SMALL_PARTS = {"STORAGE_TOOL_PART_BYTES": "100000"}
ONCE = {"AWS_MAX_ATTEMPTS": "1"}


def run(server, *calls, at="s3://backups/p", data=b"", env=None):
    done = subprocess.run([BIN / "storage_tool", at, *calls], input=data, capture_output=True,
                          env=server.environment() | (env or {}), timeout=120, check=False)
    for secret in (ACCESS_KEY, SECRET_KEY, TOKEN):
        assert secret.encode() not in done.stderr
    return done


def succeed(server, *calls, **options):
    done = run(server, *calls, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def fail(server, *calls, **options):
    done = run(server, *calls, **options)
    assert done.returncode == 1, done
    return done.stderr.decode()


def names(server, directory="", **options):
    return succeed(server, "list", directory, **options).decode().splitlines()


@pytest.fixture
def mock():
    with MockS3() as server:
        yield server


@pytest.fixture(scope="module")
def weed(tmp_path_factory):
    if not s3_server.WEED:
        pytest.skip(s3_server.MISSING)
    with S3Server(tmp_path_factory.mktemp("s3")) as server:
        yield server


@pytest.fixture(params=["mock", "weed"])
def server(request):
    return request.getfixturevalue(request.param)


@pytest.mark.smoke("mock-0")
@pytest.mark.parametrize("number", range(len(ODD_PREFIXES)))
def test_Files_AreWrittenListedReadAndRemoved_UnderAnyPrefix(server, number):
    at = f"s3://backups/{ODD_PREFIXES[number]}"
    succeed(server, "put", "neighbour", at=f"{at}2")
    assert names(server, at=at) == []
    succeed(server, "put", "d/e/large", "put", "empty", at=at, data=CONTENT, env=SMALL_PARTS)
    assert names(server, at=f"{at}/") == ["d/", "empty"]
    assert names(server, "d/e", at=at) == ["large"]
    assert succeed(server, "get", "empty", "get", "d/e/large", at=at) == CONTENT
    succeed(server, "remove-tree", "d", "remove", "empty", "remove", "empty", at=at)
    assert names(server, "d/e", at=at) == []
    assert "empty" not in names(server, at=at)
    assert fail(server, "get", "d/e/large", at=at).startswith("NOT_FOUND")
    assert names(server, at=f"{at}2") == ["neighbour"]


@pytest.mark.parametrize("call", ["get", "put", "list", "remove", "remove-tree"])
def test_MissingBucket_IsNeitherEmptyNorAMissingFile(server, call):
    message = fail(server, call, "f", at="s3://absent/p")
    if isinstance(server, S3Server) and call == "put":  # It would create the bucket for an admin.
        assert "AccessDenied" in message and "permissions for this bucket" in message
    else:
        assert message.startswith("INVALID_ARGUMENT") and "the bucket does not exist" in message


def test_WrongSecret_IsReported(server):
    message = fail(server, "list", "", env={"AWS_SECRET_ACCESS_KEY": "wrong"})
    assert "SignatureDoesNotMatch" in message and "Check the credentials" in message


@pytest.mark.long
def test_SeaweedFs_ListsAndRemovesMoreThanAPage(weed):
    files = [f"{number:04} +ü" for number in range(1100)]
    at = weed.url("many")
    succeed(weed, *(word for name in files for word in ("put", name)), at=at)
    assert names(weed, at=at) == files
    succeed(weed, "remove-tree", "", at=at)
    assert weed.keys("many/") == []


def test_SeaweedFs_KeepsAcknowledgedFilesThroughAKill_AndListensOnLoopback(weed):
    large = random.Random(2).randbytes(17 << 20)
    at = weed.url("killed")
    succeed(weed, "put", "f", at=at, data=large)
    assert len(weed.keys("killed/")) == 4
    weed.kill()
    weed.start()
    assert succeed(weed, "get", "f", at=at) == large
    sockets = subprocess.check_output(["ss", "-Hlntup"], text=True).splitlines()
    own = [line.split()[4] for line in sockets
           if any(f"pid={process.pid}," in line for process in (weed.master, weed.process))]
    assert sorted(own) == sorted(f"127.0.0.1:{port}" for port in weed.ports.values())


def test_Tree_CanBeCopiedBetweenADirectoryAndS3(mock, tmp_path):
    succeed(mock, "put", "f", data=CONTENT, env=SMALL_PARTS)
    (tmp_path / "p").mkdir()
    for key, content in mock.objects.items():
        (tmp_path / key).write_bytes(content)
    assert names(mock, at=tmp_path / "p") == ["f"]
    assert succeed(mock, "get", "f", at=tmp_path / "p") == CONTENT
    succeed(mock, "put", "g", at=tmp_path / "p", data=CONTENT)
    mock.objects["p/g"] = (tmp_path / "p/g").read_bytes()
    assert succeed(mock, "get", "g", env=SMALL_PARTS) == CONTENT


def test_Listing_ContinuesAfterEmptyPages_AndSkipsDirectoryMarkers(mock):
    mock.objects = dict.fromkeys(["p/", "p/a", "p/b/", "p/b/x", "p/b.c/x", "p/c", "pp/d"], b"")
    mock.page_size = 2
    mock.faults = [respond(listing(token="+/= "))]
    assert names(mock) == ["b/", "b.c/", "a", "c"]
    assert len(mock.requests) == 4
    assert names(mock, at="s3://backups") == ["p/", "pp/"]
    succeed(mock, "remove-tree", "")
    assert list(mock.objects) == ["pp/d"]


@pytest.mark.parametrize("responses, expected", [
    ([listing(token="")], "no continuation token"),
    ([listing(token="a")] * 2, "the same page again"),
    ([listing("<Contents><Key>other/a</Key></Contents>")], "another prefix"),
    ([Response(200, b"<html><body>Sign in</body></html>")], "not an S3 listing"),
    ([Response(200)], "not an S3 listing"),
    ([Response(200, b" " * (9 << 20))], "too large"),
])
def test_FaultyListing_IsAnError(mock, responses, expected):
    mock.faults = [respond(response) for response in responses]
    assert expected in fail(mock, "list", "")


@pytest.mark.parametrize("fault", [
    error(503, "SlowDown"), respond(Response(429, headers={"Retry-After": "0"})),
    error(500, "InternalError"), error(200, "InternalError"), error(400, "RequestTimeout"),
    respond(Response(502, b"<html>Bad Gateway")), lose_response,
], ids=["503", "429", "500", "200", "400", "502", "lost"])
def test_TemporaryFailure_IsRetried(mock, fault):
    mock.faults = [fault, no_fault] * 3 + [no_fault, fault]
    output = succeed(mock, "put", "f", "get", "f", "list", "", "remove", "f", data=CONTENT)
    assert output == CONTENT + b"f\n"
    assert not mock.faults and not mock.objects


def test_LostResponses_OfPartsAndIndex_LeaveOneCompleteFile(mock):
    mock.faults = [lose_response, no_fault] * 4
    succeed(mock, "put", "f", data=CONTENT, env=SMALL_PARTS)
    assert len(mock.objects) == 4 and mock.requests[-1].path == "/backups/p/f"
    assert succeed(mock, "get", "f") == CONTENT


def test_LastingFailure_EndsAsUnavailable(mock):
    mock.faults = [error(503, "SlowDown", "Reduce your request rate.")] * 4
    assert fail(mock, "put", "f", env={"AWS_MAX_ATTEMPTS": "3"}) == (
        "UNAVAILABLE: cannot write s3://backups/p/f: HTTP 503 SlowDown: Reduce your request rate "
        "(3 attempts)\n")
    assert len(mock.requests) == 3
    closed = ONCE | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{PORTS.take()}"}
    assert fail(mock, "get", "f", env=closed).startswith("UNAVAILABLE")


def test_InterruptedDownload_Resumes_MoreOftenThanTheLimitOfAttempts(mock):
    mock.objects["p/f"] = CONTENT
    mock.faults = [cut(50_000)] * 4
    assert succeed(mock, "get", "f", env={"AWS_MAX_ATTEMPTS": "2"}) == CONTENT
    assert mock.requests[-1].headers["range"] == "bytes=200000-"


def test_InterruptedDownload_FromAServerThatIgnoresRange_RepeatsNoByte(mock):
    mock.objects["p/f"] = CONTENT
    mock.faults = [cut(50_000), respond(mock.get("p/f"))]
    assert succeed(mock, "get", "f") == CONTENT


@pytest.mark.parametrize("replacement", [CONTENT[::-1], b""], ids=["other", "empty"])
def test_InterruptedDownload_DoesNotContinueInAnotherVersion(mock, replacement):
    mock.objects = {"p/f": CONTENT, "new": replacement}
    mock.faults = [cut(50_000), respond(mock.get("new"))]
    done = run(mock, "get", "f")
    assert b"was replaced while it was being read" in done.stderr
    assert done.stdout == CONTENT[:50_000]


def test_FrozenServer_TimesOut(mock):
    stall = {"STORAGE_TOOL_STALL_S": "1"}
    mock.faults = [cut(-1, freezes=True)]
    assert "timed out" in fail(mock, "list", "", env=stall | ONCE)
    mock.objects["p/f"] = CONTENT
    mock.faults = [cut(50, freezes=True)]
    assert succeed(mock, "get", "f", env=stall) == CONTENT


@pytest.mark.long
def test_SlowUpload_IsNoStall_AndIsRetriedAfterTheTimeForRetries(mock):
    mock.upload_bytes_per_second = 200_000
    mock.faults = [error(503, "SlowDown")]
    limits = {"STORAGE_TOOL_STALL_S": "3", "STORAGE_TOOL_RETRY_S": "5"}
    succeed(mock, "put", "f", data=CONTENT * 10, env=limits)
    assert [len(request.body) for request in mock.requests] == [len(CONTENT) * 10] * 2


@pytest.mark.parametrize("status", [200, 404])
@pytest.mark.parametrize("call", ["get", "put"])
def test_WebServer_IsNotTakenForS3(mock, call, status):
    mock.faults = [respond(Response(status, b"<html>Welcome</html>"))]
    done = run(mock, call, "f")
    assert done.stderr.startswith(b"IO_ERROR") and b"check that the endpoint" in done.stderr
    assert done.stdout == b""


def test_WrongRegion_NamesTheRightOne(mock):
    mock.region = "eu-north-1"
    assert "give --s3-region eu-north-1" in fail(mock, "list", "")
    assert names(mock, env={"AWS_REGION": "eu-north-1"}) == []
    mock.faults = [respond(Response(301, headers={"x-amz-bucket-region": "ap-east-1"}))]
    assert "give --s3-region ap-east-1" in fail(mock, "put", "f")


def test_Redirect_IsNotFollowed(mock):
    with MockS3() as other:
        mock.faults = [respond(Response(307, headers={"Location": f"{other.endpoint}/backups/f"}))]
        assert "Redirects are not followed" in fail(mock, "put", "f")
        assert not other.requests


def test_SkewedClock_IsReportedWithItsDirection(mock):
    response = error_response(403, "RequestTimeTooSkewed")
    response.headers["Date"] = email.utils.formatdate(time.time() + 3600, usegmt=True)
    mock.faults = [respond(response)]
    assert "seconds behind the service; synchronize" in fail(mock, "list", "")


def test_ExpiredCredentials_AreReadAgainFromTheirFile(mock, tmp_path):
    file = tmp_path / "credentials"
    profile = "[b]\naws_access_key_id={}\naws_secret_access_key={}\naws_session_token={}\n"
    file.write_text(profile.format("old-key", "old-secret", "old-token"))
    mock.token = TOKEN

    def expire_and_write(text):
        def fault(request, serve):
            assert request.headers["x-amz-security-token"] == "old-token"
            file.write_text(text)
            return error_response(400, "ExpiredToken")
        return fault

    mock.faults = [expire_and_write(""),
                   expire_and_write(profile.format(ACCESS_KEY, SECRET_KEY, TOKEN))]
    env = {"AWS_ACCESS_KEY_ID": "", "AWS_SHARED_CREDENTIALS_FILE": str(file), "AWS_PROFILE": "b"}
    succeed(mock, "put", "f", env=env)
    mock.faults = [error(400, "ExpiredToken")]
    assert f"write new ones to {file}" in fail(mock, "put", "f", env=env | ONCE)


def test_ExpiredVariables_AreReportedAtOnce_WithoutTheCredentials(mock):
    mock.faults = [error(400, "ExpiredToken", f"{ACCESS_KEY} {SECRET_KEY} {TOKEN}\n" * 100)]
    message = fail(mock, "put", "f", env={"AWS_SESSION_TOKEN": TOKEN})
    assert "set the AWS_* variables again" in message and message.count("\n") == 1
    assert len(mock.requests) == 1


def test_DefaultCredentialsFile_IsNotRead(mock, tmp_path):
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text(
        f"[default]\naws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY}\n")
    env = {"HOME": str(tmp_path), "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
    assert "S3 needs credentials" in fail(mock, "list", "", env=env)
    assert not mock.requests


@pytest.mark.parametrize("fault", [
    error(501, "NotImplemented"),
    respond(Response(200, b"<DeleteResult><Error><Key>p/a</Key></Error></DeleteResult>")),
], ids=["unsupported", "partly"])
def test_FailedDeletionOfManyObjects_FallsBackToSingleRequests(mock, fault):
    mock.objects = {"p/a": b"", "p/b": b"", "p/../kept": b""}
    mock.faults = [no_fault, fault]
    succeed(mock, "remove-tree", "")
    assert list(mock.objects) == ["p/../kept"]


def test_BucketInTheHostName_AndOneConnection(mock):
    env = {"AWS_ENDPOINT_URL": f"http://{{bucket}}.localhost:{mock.server_port}"} | SMALL_PARTS
    assert succeed(mock, "put", "f", "list", "", "get", "f", data=CONTENT, env=env) == (
        b"f\n" + CONTENT)
    assert mock.requests[0].path.startswith("/p/f.part-1.")
    assert len({request.connection for request in mock.requests}) == 1


def test_PrivateCa_IsTrustedOnlyIfNamed(tmp_path):
    authority = Pair("private CA")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*Pair("s3", authority).write(tmp_path))
    with MockS3(context) as mock:
        assert "set AWS_CA_BUNDLE" in fail(mock, "list", "")
        assert not mock.requests
        env = {"AWS_CA_BUNDLE": str(authority.write(tmp_path, "ca")[0])}
        assert succeed(mock, "put", "f", "get", "f", data=CONTENT, env=env) == CONTENT


def test_BodyThatAProxyRefuses_IsExplained(mock):
    mock.faults.append(respond(Response(413, b"<html>Request Entity Too Large</html>")))
    assert "300000 bytes as too large" in fail(mock, "put", "f", data=CONTENT)


def test_RetryThatAWriteOnceBucketRefuses_SucceedsOnlyIfTheObjectIsStored(mock):
    locked = error(403, "RetentionPolicyNotMet")
    mock.faults += [lose_response, locked]
    succeed(mock, "put", "f", data=CONTENT)
    mock.faults += [error(503, "SlowDown"), locked]
    assert "RetentionPolicyNotMet" in fail(mock, "put", "f", data=CONTENT[:-1])
