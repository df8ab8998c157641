"""PostgreSQL with two standbys, of which one must have synced a write before it is acknowledged.

The servers are children of the benchmark and listen on loopback. No system service is involved.
"""

import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile

import harness
import load

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
UNPACKED = CACHE / "multiraft/postgresql"  # By scripts/deps.
SETTINGS = """
listen_addresses = '127.0.0.1'
shared_buffers = 256MB
max_wal_size = 4GB
max_connections = 300
# Every statement of the benchmark has one good plan, which uses the primary key.
jit = off
enable_seqscan = off
plan_cache_mode = force_generic_plan
"""
# Only the owner of the directory reaches the superuser, through the socket in it.
ACCESS = """
local all admin trust
host replication admin 127.0.0.1/32 trust
host postgres bench 127.0.0.1/32 trust
"""
# The free space lets an update stay on its page, so that it need not change the index.
SCHEMA = """
CREATE ROLE bench LOGIN;
CREATE TABLE records (key text PRIMARY KEY, value text) WITH (fillfactor = 80);
CREATE TABLE accounts (key text PRIMARY KEY, balance bigint) WITH (fillfactor = 80);
GRANT ALL ON records, accounts TO bench;
"""


def find_tools(root: pathlib.Path) -> pathlib.Path | None:
    """The directory with the binaries of the newest version."""
    servers = sorted(root.glob("usr/lib/postgresql/*/bin/postgres"))
    return servers[-1].parent if servers else None


class Postgres:
    name = "PostgreSQL"
    kind = "postgres"

    def __init__(self) -> None:
        tools = find_tools(UNPACKED) or find_tools(pathlib.Path("/"))
        if not tools:
            sys.exit("PostgreSQL is missing; run scripts/deps bench")
        self.tools = tools
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="postgres-"))
        self.port = harness.PORTS.take()
        self.servers: list[subprocess.Popen[bytes]] = []
        self.as_owner = ["setpriv", "--pdeathsig=QUIT"]

    def start(self) -> None:
        if os.geteuid() == 0:
            self._give_up_root()
        primary = self.directory / "0"
        self._run("initdb", "--username=admin", "--auth=trust", "--locale=C", "--no-sync", primary)
        (primary / "pg_hba.conf").write_text(ACCESS)
        with (primary / "postgresql.conf").open("a") as settings:
            settings.write(f"{SETTINGS}unix_socket_directories = '{self.directory}'\n")
        self._launch(primary, self.port)
        is_ready = [f"{self.tools}/pg_isready", "-q", f"--host={self.directory}", f"-p{self.port}"]
        harness.eventually(lambda: subprocess.call(is_ready) == 0, "PostgreSQL starts")
        self.sql(SCHEMA)

        for number in range(1, load.NODES):
            standby = self.directory / str(number)
            self._run("pg_basebackup", "--host=127.0.0.1", f"--port={self.port}", "-Uadmin",
                      "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "-D", standby)
            self._launch(standby, harness.PORTS.take())
        self.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
        self.sql("SELECT pg_reload_conf()")
        in_quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        harness.eventually(lambda: int(self.sql(in_quorum)) == load.NODES - 1, "a quorum")

    def sql(self, statements: str) -> str:
        return self._run("psql", f"--host={self.directory}", f"--port={self.port}", "-Uadmin",
                         "--no-psqlrc", "-At", "-c", statements, "postgres")

    def ports(self) -> list[int]:
        """Only the primary's, because a standby may return outdated values."""
        return [self.port]

    def pids(self) -> list[int]:
        """The three servers and their children, which do all the work."""
        parents = {server.pid for server in self.servers}
        found = list(parents)
        for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
            try:
                if int(path.read_text().rpartition(")")[2].split()[1]) in parents:
                    found.append(int(path.parent.name))
            except OSError:
                continue  # The process has exited.
        return found

    def close(self) -> None:
        for server in self.servers:
            server.send_signal(signal.SIGQUIT)  # Unlike SIGKILL, this also stops its children.
            server.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _give_up_root(self) -> None:
        """PostgreSQL refuses to run as root, and other users cannot read root's cache."""
        user = pwd.getpwnam("nobody")
        self.as_owner += [f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
        os.chown(self.directory, user.pw_uid, user.pw_gid)
        for parent in self.directory.parents:
            if parent.name.startswith("multiraft-bench-"):
                parent.chmod(0o711)
        if self.tools.is_relative_to(UNPACKED):
            shutil.copytree(UNPACKED, self.directory / "package", symlinks=True)
            self.tools = self.directory / "package" / self.tools.relative_to(UNPACKED)

    def _run(self, tool: str, *arguments: str | pathlib.Path) -> str:
        done = subprocess.run([*self.as_owner, self.tools / tool, *arguments], cwd=self.directory,
                              env={"PATH": os.defpath}, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"{tool} has failed:\n{done.stderr}")
        return done.stdout

    def _launch(self, data: pathlib.Path, port: int) -> None:
        command = [*self.as_owner, str(self.tools / "postgres"), "-D", str(data), "-p", str(port)]
        with data.with_suffix(".log").open("ab") as log:
            self.servers.append(subprocess.Popen(command, cwd=self.directory, stderr=log,
                                                 env={"PATH": os.defpath}))
