"""Runs SeaweedFS, a real S3-compatible server, on loopback and with authentication.

    with S3Server(tmp_path / "s3") as s3:
        subprocess.run([multiraftctl, "backup", "save", s3.url("prod")], env=s3.environment())
        s3.kill()    # kill -9
        s3.start()   # with the same data and ports

Call start() on a thread that outlives the server, because the server is killed when that thread
ends. Without `with`, call close() at the end.

kill() ends the process that serves S3 and holds all objects and their metadata. The master, which
only assigns volumes, runs in a second process and stays, because a restarted master refuses writes
for 15 seconds.

An acknowledged PUT survives kill() without any further setting: SeaweedFS writes the data and its
index to files before it responds, and the page cache outlives the process. Only a crash of the
machine would need `fs.configure -fsync`.
"""

import datetime
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import urllib.parse
from collections.abc import Mapping
from xml.etree import ElementTree

from harness import PORTS, eventually

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
WEED = shutil.which(CACHE / "multiraft/seaweedfs-4.18/bin/weed")
MISSING = "needs SeaweedFS: run scripts/deps"

SERVICES = ("master", "volume", "filer", "s3")

BUCKET = "backups"
REGION = "us-east-1"
# The user of multiraftctl cannot create buckets, which SeaweedFS would do for an administrator.
ACCESS_KEY, SECRET_KEY = "AKIATESTBACKUP", "backup/secret+of-the-tests"
ADMIN_KEY, ADMIN_SECRET = "AKIATESTADMIN", "admin-secret-of-the-tests"


def quote(text: str, safe: str = "") -> str:
    return urllib.parse.quote(text, safe=safe)


def canonical_query(query: Mapping[str, str]) -> str:
    return "&".join(f"{quote(name)}={quote(value)}" for name, value in sorted(query.items()))


def authorization(method: str, path: str, query: Mapping[str, str], headers: Mapping[str, str],
                  credentials: tuple[str, str], region: str) -> str:
    """The header of Signature Version 4. `path` is not encoded, and header names are lowercase."""
    names = ";".join(sorted(headers))
    request = "\n".join([
        method, quote(path, "/"), canonical_query(query),
        *(f"{name}:{headers[name]}" for name in sorted(headers)), "",
        names, headers["x-amz-content-sha256"]])
    scope = [headers["x-amz-date"][:8], region, "s3", "aws4_request"]
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope),
                      hashlib.sha256(request.encode()).hexdigest()])
    key = f"AWS4{credentials[1]}".encode()
    for part in [*scope, text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return (f"AWS4-HMAC-SHA256 Credential={credentials[0]}/{'/'.join(scope)}, "
            f"SignedHeaders={names}, Signature={key.hex()}")


def client_environment(endpoint: str) -> dict[str, str]:
    """The environment of this process, with only these S3 settings and without proxies."""
    inherited = {name: value for name, value in os.environ.items()
                 if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
    return inherited | {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": ACCESS_KEY,
                        "AWS_SECRET_ACCESS_KEY": SECRET_KEY}


class S3Server:
    """Has one bucket, BUCKET. Keys are relative to it."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.log = directory / "weed.log"
        self.ports = {f"{service}.port{kind}": PORTS.take()
                      for service in SERVICES for kind in ("", ".grpc")}
        self.address = f"127.0.0.1:{self.ports['s3.port']}"
        self.endpoint = f"http://{self.address}"
        self.process: subprocess.Popen[bytes] | None = None
        self.master: subprocess.Popen[bytes] | None = None
        (directory / "data").mkdir(parents=True, exist_ok=True)
        users = [("admin", ADMIN_KEY, ADMIN_SECRET, ["Admin", "Read", "Write", "List"]),
                 ("backup", ACCESS_KEY, SECRET_KEY, ["Read", "Write", "List"])]
        (directory / "users.json").write_text(json.dumps({"identities": [
            {"name": name, "credentials": [{"accessKey": key, "secretKey": secret}],
             "actions": actions} for name, key, secret, actions in users]}))

    def __enter__(self) -> "S3Server":
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self, wait: bool = True) -> "S3Server":
        assert self.process is None
        ports = [f"-{name}={port}" for name, port in self.ports.items()]
        self.master = self.master or self.launch(
            "-volume=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024",
            *(flag for flag in ports if flag.startswith("-master")))
        self.process = self.launch(
            "-master=false", f"-master.peers=127.0.0.1:{self.ports['master.port']}"
                             f".{self.ports['master.port.grpc']}",
            "-volume.max=64", "-volume.minFreeSpace=0", "-filer", "-filer.localSocket=filer.sock",
            "-s3", "-s3.config=users.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
            *(flag for flag in ports if not flag.startswith("-master")))
        if wait:
            eventually(self.is_ready, "SeaweedFS accepts writes", deadline_s=120, interval_s=0.1)
        return self

    def launch(self, *flags: str) -> subprocess.Popen[bytes]:
        assert WEED, MISSING
        command = ["setpriv", "--pdeathsig", "KILL", "--", str(WEED), "-logtostderr", "server",
                   "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.directory),
                       "TMPDIR": str(self.directory), "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}
        with self.log.open("ab") as log:
            return subprocess.Popen([*command, *flags], cwd=self.directory, env=environment,
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def close(self) -> None:
        self.kill()
        if self.master:
            self.master.kill()
            self.master.wait()
            self.master = None
        # No flag moves these sockets.
        for service in SERVICES:
            port = self.ports[f"{service}.port.grpc"]
            pathlib.Path(f"/tmp/seaweedfs-{service}-grpc-{port}.sock").unlink(missing_ok=True)

    def is_ready(self) -> bool:
        assert self.process and self.process.poll() is None, self.log.read_text()[-4000:]
        try:
            # A new master accepts one write, and delays the next until it has run for 15 seconds.
            return (self.request("PUT", "")[0] in (200, 409)
                    and all(self.request("PUT", ".ready", body=b"x")[0] == 200 for _ in range(2))
                    and self.request("DELETE", ".ready")[0] == 204)
        except (OSError, http.client.HTTPException):
            return False

    def url(self, prefix: str) -> str:
        return f"s3://{BUCKET}/{prefix}"

    def environment(self) -> dict[str, str]:
        """For multiraftctl, which then needs no further option."""
        return client_environment(self.endpoint)

    def request(self, method: str, key: str, query: Mapping[str, str] | None = None,
                body: bytes = b"") -> tuple[int, bytes]:
        path = f"/{BUCKET}/{key}" if key else f"/{BUCKET}"
        now = datetime.datetime.now(datetime.timezone.utc)
        headers = {"host": self.address, "x-amz-date": now.strftime("%Y%m%dT%H%M%SZ"),
                   "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}
        headers["authorization"] = authorization(method, path, query or {}, headers,
                                                 (ADMIN_KEY, ADMIN_SECRET), REGION)
        target = quote(path, "/") + (f"?{canonical_query(query)}" if query else "")
        connection = http.client.HTTPConnection(self.address, timeout=60)
        try:
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def succeed(self, method: str, key: str, query: Mapping[str, str] | None = None,
                body: bytes = b"") -> bytes:
        status, response = self.request(method, key, query, body)
        assert status in (200, 204), (method, key, status, response)
        return response

    def keys(self, prefix: str = "") -> list[str]:
        """Lists all objects whose keys begin with `prefix`."""
        query = {"list-type": "2", "prefix": prefix}
        found: list[str] = []
        while True:
            page = ElementTree.fromstring(self.succeed("GET", "", query))
            found += [key.text or "" for key in page.iterfind("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return sorted(found)
            query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")

    def get(self, key: str) -> bytes:
        return self.succeed("GET", key)

    def put(self, key: str, body: bytes) -> None:
        self.succeed("PUT", key, body=body)

    def delete(self, key: str) -> None:
        self.succeed("DELETE", key)
