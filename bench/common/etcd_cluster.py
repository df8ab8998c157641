"""Three nodes of etcd 3.5, which is downloaded from Debian if the system lacks it."""

import base64
import contextlib
import http.client
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import tempfile
from typing import Any

import harness
import http_client
import load
import self_signed

RELEASE = "trixie"  # Debian 13; Debian 12 has etcd 3.4.
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run(command, capture_output=True, text=True, cwd=cwd, check=False)
    if done.returncode != 0:
        sys.exit(f"`{' '.join(map(str, command))}` failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def unpack(folder: pathlib.Path) -> None:
    """From the mirror that apt uses, with package lists of its own. Nothing is installed."""
    mirrors = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian")
    if not mirrors:
        sys.exit("apt knows no Debian mirror: run apt-get update, or set ETCD_35 to etcd 3.5")
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as name:
        work = pathlib.Path(name)
        (work / "lists/partial").mkdir(parents=True)
        (work / "sources.list").write_text(f"deb {mirrors.split()[0]} {RELEASE} main\n")
        settings = [f"Dir::Etc::SourceList={work}/sources.list", "Dir::Etc::SourceParts=/dev/null",
                    f"Dir::State::Lists={work}/lists", f"Dir::Cache={work}",
                    "Acquire::Languages=none"]
        apt = ["apt-get", *(f"-o{setting}" for setting in settings)]
        output_of(*apt, "update")
        output_of(*apt, "download", f"etcd-server/{RELEASE}", cwd=work)
        output_of("dpkg-deb", "--extract", next(work.glob("*.deb")), work / "files")
        (work / "files").rename(folder)


def program() -> str:
    """The one that ETCD_35 names, the system's if it is 3.5, or one in the user's cache."""
    def is_35(path: str) -> bool:
        return "Version: 3.5." in output_of(path, "--version")

    if named := os.environ.get("ETCD_35"):
        if not shutil.which(named) or not is_35(named):
            sys.exit(f"ETCD_35 names '{named}', which is not etcd 3.5")
        return named
    if (installed := shutil.which("etcd")) and is_35(installed):
        return installed
    folder = CACHE / "multiraft/etcd-3.5"
    if not folder.exists():
        print(f"fetching etcd 3.5 into {folder}", file=sys.stderr)
        unpack(folder)
    return str(folder / "usr/bin/etcd")


class Etcd:
    """Unless it `is_plain`, all connections use TLS, and the load comes from a user with a role.

    etcd has no continuous backup, which is in its favour.
    """

    name = "etcd 3.5"
    kind = "etcd"
    headers = ""

    def __init__(self, *, is_plain: bool) -> None:
        self.program = program()
        self.is_plain = is_plain
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="etcd-bench-"))
        self.client_ports: list[int] = [harness.PORTS.take() for _ in range(load.NODES)]
        self.processes: list[subprocess.Popen[bytes]] = []
        self.ca_file: pathlib.Path | None = None
        self.token = ""

    def start(self) -> None:
        host = "http://127.0.0.1" if self.is_plain else "https://127.0.0.1"
        peers = [f"{host}:{harness.PORTS.take()}" for _ in self.client_ports]
        members = ",".join(f"n{i}={peer}" for i, peer in enumerate(peers))
        flags = [f"--initial-cluster={members}", "--log-level=error", "--auth-token-ttl=86400"]
        if not self.is_plain:
            self.ca_file, key = self_signed.create(self.directory)
            flags += ["--peer-client-cert-auth", f"--peer-trusted-ca-file={self.ca_file}"]
            for role in ("", "peer-"):
                flags += [f"--{role}cert-file={self.ca_file}", f"--{role}key-file={key}"]
        for i, (port, peer) in enumerate(zip(self.client_ports, peers)):
            command = [self.program, f"--name=n{i}", f"--data-dir={self.directory}/{i}",
                       f"--listen-client-urls={host}:{port}", f"--listen-peer-urls={peer}",
                       f"--advertise-client-urls={host}:{port}",
                       f"--initial-advertise-peer-urls={peer}", *flags]
            self.processes.append(harness.launch(command, self.directory / f"{i}.log"))
        self.ports()
        if not self.is_plain:
            self._create_user()

    def call(self, path: str, **body: object) -> Any:
        """Uses the JSON gateway of the leader."""
        response = self._request(self.ports()[0], "POST", f"/v3/{path}", body)
        if response.status != 200:
            sys.exit(f"etcd has refused {path}: {response.text()}")
        return response.json()

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes]

    def ports(self) -> list[int]:
        """The leader's comes first."""
        def leads(port: int) -> bool:
            with contextlib.suppress(OSError, http.client.HTTPException):
                return b"\netcd_server_is_leader 1" in self._request(port, "GET", "/metrics").body
            return False

        leader = harness.eventually(lambda: next(filter(leads, self.client_ports), None),
                                    "etcd has a leader", interval_s=0.1)
        return [leader, *(port for port in self.client_ports if port != leader)]

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _create_user(self) -> None:
        password, zero = os.urandom(16).hex(), base64.b64encode(b"\0").decode()
        for name in ("root", "application"):  # Authentication cannot be enabled without root.
            self.call("auth/user/add", name=name, password=password)
            self.call("auth/role/add", name=name)
            self.call("auth/user/grant", user=name, role=name)
        all_keys = {"permType": "READWRITE", "key": zero, "range_end": zero}
        self.call("auth/role/grant", name="application", perm=all_keys)
        self.call("auth/enable")
        self.token = self.call("auth/authenticate", name="application", password=password)["token"]

    def _request(self, port: int, method: str, path: str, body: object = None) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        if self.ca_file:
            context = ssl.create_default_context(cafile=self.ca_file)
            connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=30, context=context)
        with contextlib.closing(connection):
            headers = {"Authorization": self.token} if self.token else {}
            return http_client.exchange(connection, method, path, body, headers)
