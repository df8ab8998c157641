"""--s3-as-of reads a backup that was deleted or overwritten in a bucket with versioning."""

import datetime
import subprocess
from xml.etree import ElementTree

import pytest
import s3_server
from harness import BIN, eventually, launch
from s3_mock import MockS3, Response, error, respond
from s3_server import S3Server
from test_backup_storage import URL, VALUES, ctl, source, start_node, values_at  # noqa: F401

VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
AS_OF = "--s3-as-of=2031-01-31T12:00:00Z"


def now():
    return datetime.datetime.now(datetime.timezone.utc)


def versions_in(s3):
    listing = ElementTree.fromstring(s3.succeed("GET", "", {"versions": ""}))
    return sorted(each.text for each in listing.iterfind(".//{*}VersionId"))


def destroy(s3):
    """Deletes or overwrites each object, and returns the option for the time before that."""
    before = now()
    # The times of versions are whole seconds.
    eventually(lambda: now().replace(microsecond=0) > before, "the next second")
    for number, key in enumerate(s3.keys()):
        if number % 3 == 2:
            s3.put(key, b"overwritten")
        else:
            s3.delete(key)
    return f"--s3-as-of={before.isoformat(timespec='milliseconds')}"


@pytest.mark.skipif(not s3_server.WEED, reason=s3_server.MISSING)
def test_DestroyedBackups_AreReadAsTheyWere(source, new_cluster, tmp_path):  # noqa: F811
    # rancher/backup-restore-operator#601
    continuous = "s3://backups/continuous"
    with S3Server(tmp_path / "s3") as s3:
        s3.succeed("PUT", "", {"versioning": ""}, VERSIONING)
        env = s3.environment()
        ctl(env, *source, "backup", "save", URL)
        with launch([BIN / "multiraftctl", *source, "backup", "follow", continuous],
                    tmp_path / "agent.log", env) as agent:
            try:
                eventually(lambda: continuous in ctl(env, *source, "backup", "list"), "the agent")
                ctl(env, *source, "backup", "now", "--point", "--wait")
            finally:
                agent.terminate()
        as_of = destroy(s3)
        versions = versions_in(s3)
        for location in (URL, continuous):
            ctl(env, "backup", "verify", location, fails=True)
            assert "holds no backup" in ctl(env, "backup", "verify", location,
                                            "--s3-as-of=2001-01-01T00:00:00Z", fails=True)
            ctl(env, *source, "backup", "verify", location, as_of)
            node = start_node(new_cluster)
            ctl(env, "--endpoints", node.url, "backup", "restore", location, as_of, "--yes")
            assert values_at(node) == VALUES

        ctl(env, *source, "put", "small", "a mistake")
        rollback = (*source, "backup", "rollback", URL, as_of, "--prefix=small", "--yes")
        assert "--undo-to" in ctl(env, *rollback, fails=True)
        assert versions_in(s3) == versions
        ctl(env, *rollback, "--undo-to=s3://backups/undo")
        assert ctl(env, *source, "get", "small").strip().encode() == VALUES["small"]


def page(key, next_id=None):
    end = ("<IsTruncated>false</IsTruncated>" if next_id is None else
           f"<IsTruncated>true</IsTruncated><NextKeyMarker>{key}</NextKeyMarker>"
           f"<NextVersionIdMarker>{next_id}</NextVersionIdMarker>")
    return respond(Response(200, (
        f"<ListVersionsResult>{end}<Version><Key>{key}</Key><VersionId>a+b</VersionId>"
        "<LastModified>2031-01-01T00:00:00.000Z</LastModified></Version>"
        "</ListVersionsResult>").encode()))


@pytest.mark.smoke
def test_Listing_IsReadToItsEnd_AndAnExpiredVersionIsNoAbsentFile():
    with MockS3() as s3:
        s3.faults = [page("prod/first/A", "1+1"), page("prod/first/MANIFEST"),
                     error(404, "NoSuchVersion")]
        assert "lifecycle rule" in ctl(s3.environment(), "backup", "verify", URL, AS_OF, fails=True)
        assert [request.query for request in s3.requests[1:]] == [
            {"versions": "", "prefix": "prod/first/", "key-marker": "prod/first/A",
             "version-id-marker": "1+1"}, {"versionId": "a+b"}]
        s3.faults = [page("prod/first/A", "1")] * 2
        assert "same page" in ctl(s3.environment(), "backup", "verify", URL, AS_OF, fails=True)
        assert "--s3-as-of" in ctl(s3.environment(), "backup", "verify", URL, fails=True)


@pytest.mark.parametrize("words, said", [
    (["verify", URL, "--s3-as-of=2031-01-31T12:00:00"], "a time with a zone"),
    (["verify", "directory", AS_OF], "needs a location like s3://"),
    (["follow", URL, AS_OF], "--s3-as-of"),
    (["expire", URL, "--keep=3d", AS_OF], "--s3-as-of"),
])
def test_WrongUse_IsRefused(words, said):
    with MockS3() as s3:
        done = subprocess.run([BIN / "multiraftctl", "backup", *words], env=s3.environment(),
                              capture_output=True, text=True, check=False)
        assert done.returncode == 2 and said in done.stderr and not s3.requests
