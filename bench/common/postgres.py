"""PostgreSQL with two standbys, of which one must have synced a write before it is acknowledged.

Unless it is plain, all connections use TLS, and pg_receivewal streams the log into an archive. The
servers are children of the benchmark and listen on loopback. No system service is involved.
"""

import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterable

import harness
import load
import self_signed
from delay_relay import Relay

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
UNPACKED = CACHE / "multiraft/postgresql"  # By scripts/deps.
SETTINGS = """
listen_addresses = '127.0.0.1'
shared_buffers = 256MB
max_wal_size = 4GB
max_connections = 300
# The standbys connect under this name, which tells them from the archive.
cluster_name = standby
# Every statement of the benchmark has one good plan, which uses the primary key.
jit = off
enable_seqscan = off
# A bitmap scan locks rows in the order of their pages, so that transfers could deadlock.
enable_bitmapscan = off
plan_cache_mode = force_generic_plan
"""
# Only the owner of the directory reaches the superuser, through the socket in it.
ACCESS = """
local all admin trust
{host} replication admin 127.0.0.1/32 trust
{host} postgres bench 127.0.0.1/32 trust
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
    """If it `is_distant`, the standbys reach the primary through `relay`."""

    name = "PostgreSQL"
    kind = "postgres"
    token = headers = ""

    def __init__(self, *, is_plain: bool, is_distant: bool = False) -> None:
        tools = find_tools(UNPACKED) or find_tools(pathlib.Path("/"))
        if not tools:
            sys.exit("PostgreSQL is missing; run scripts/deps bench")
        self.tools = tools
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="postgres-"))
        self.port = harness.PORTS.take()
        self.servers: list[subprocess.Popen[bytes]] = []
        self.is_plain = is_plain
        self.is_distant = is_distant
        self.relay: Relay | None = None
        self.ca_file: pathlib.Path | None = None
        # A shell makes its background jobs ignore SIGQUIT, and the archiver would inherit that.
        self.as_owner = ["env", "--default-signal=QUIT", "setpriv", "--pdeathsig=QUIT"]

    def start(self) -> None:
        if os.geteuid() == 0:
            self._give_up_root()
        primary = self.directory / "0"
        self._run("initdb", "--username=admin", "--auth=trust", "--locale=C", "--no-sync", primary)
        access = ACCESS.format(host="host" if self.is_plain else "hostssl")
        (primary / "pg_hba.conf").write_text(access)
        with (primary / "postgresql.conf").open("a") as settings:
            settings.write(f"{SETTINGS}unix_socket_directories = '{self.directory}'\n")
            settings.write("" if self.is_plain else self._set_up_tls())
        self._launch("postgres", primary, f"--port={self.port}")
        is_ready = [f"{self.tools}/pg_isready", "-q", f"--host={self.directory}", f"-p{self.port}"]
        harness.eventually(lambda: subprocess.call(is_ready) == 0, "PostgreSQL starts")
        self.sql(SCHEMA)
        # A standby syncs each file when it starts, and two thirds of them belong to the templates.
        for template in ("template0", "template1"):
            self.sql(f"ALTER DATABASE {template} IS_TEMPLATE false")
            self.sql(f"DROP DATABASE {template}")

        self.relay = Relay([self.port]) if self.is_distant else None
        source = ("--host=127.0.0.1", "-Uadmin")
        port = self.relay.ports[self.port] if self.relay else self.port
        for number in range(1, load.NODES):
            standby = self.directory / str(number)
            self._run("pg_basebackup", *source, f"--port={port}", "--write-recovery-conf",
                      "--checkpoint=fast", "--no-sync", "-D", standby)
            self._launch("postgres", standby, f"--port={harness.PORTS.take()}")
        if not self.is_plain:
            archive = self.directory / "archive"
            archive.mkdir()
            self._give_away(archive)
            self._launch("pg_receivewal", archive, *source, f"--port={self.port}", "--no-loop")
            archiver = "SELECT 1 FROM pg_stat_replication WHERE application_name = 'pg_receivewal'"
            harness.eventually(lambda: self.sql(archiver).strip(), "the archiver connects")
        self.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (standby)'")
        self.sql("SELECT pg_reload_conf()")
        in_quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        harness.eventually(lambda: int(self.sql(in_quorum)) == load.NODES - 1, "a quorum")

    def sql(self, statements: str) -> str:
        return self._run("psql", f"--host={self.directory}", f"--port={self.port}", "-Uadmin",
                         "--no-psqlrc", "-At", "-c", statements, "postgres")

    def insert(self, table: str, rows: Iterable[tuple[str, str]]) -> None:
        """Neither keys nor values may contain a tab, a newline or a backslash."""
        file = self.directory / "rows"
        file.write_text("".join(f"{key}\t{value}\n" for key, value in rows))
        self._give_away(file)
        self.sql(f"COPY {table} FROM '{file}'")
        self.sql("VACUUM ANALYZE")

    def ports(self) -> list[int]:
        """Only the primary's, because a standby may return outdated values."""
        return [self.port]

    def connection_string(self, is_far: bool = False) -> str:
        """For a client in the primary's zone, or in another one."""
        port = self.relay.ports[self.port] if self.relay and is_far else self.port
        mode = f"verify-full sslrootcert={self.ca_file}" if self.ca_file else "disable"
        return (f"host=127.0.0.1 port={port} user=bench dbname=postgres client_encoding=UTF8 "
                f"sslmode={mode}")

    def pids(self) -> list[int]:
        """The archiver, the three servers, and their children, which do all the work."""
        if any(server.poll() is not None for server in self.servers):
            logs = (path.read_text()[-500:] for path in self.directory.glob("*.log"))
            sys.exit("a process of PostgreSQL has exited:\n" + "\n".join(logs))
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
        for server in reversed(self.servers):
            server.send_signal(signal.SIGQUIT)  # Unlike SIGKILL, this also stops its children.
            server.wait()
        if self.relay:
            self.relay.close()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _set_up_tls(self) -> str:
        """Returns the settings."""
        self.ca_file, key = self_signed.create(self.directory)
        self._give_away(key)
        return f"ssl = on\nssl_cert_file = '{self.ca_file}'\nssl_key_file = '{key}'\n"

    def _give_away(self, path: pathlib.Path) -> None:
        owner = self.directory.stat()
        os.chown(path, owner.st_uid, owner.st_gid)

    def _give_up_root(self) -> None:
        """PostgreSQL refuses to run as root, and other users cannot read root's cache."""
        user = pwd.getpwnam("nobody")
        self.as_owner += [f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
        os.chown(self.directory, user.pw_uid, user.pw_gid)
        for parent in self.directory.parents:
            if parent.name.startswith("multiraft-bench-"):
                parent.chmod(0o711)
        if self.tools.is_relative_to(UNPACKED):
            shutil.copytree(UNPACKED, self.directory / "package", symlinks=True,
                            ignore=shutil.ignore_patterns("bitcode", "doc", "locale", "man"))
            self.tools = self.directory / "package" / self.tools.relative_to(UNPACKED)

    def _run(self, tool: str, *arguments: str | pathlib.Path) -> str:
        done = subprocess.run([*self.as_owner, self.tools / tool, *arguments], cwd=self.directory,
                              env={"PATH": os.defpath}, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"{tool} has failed:\n{done.stderr}")
        return done.stdout

    def _launch(self, tool: str, data: pathlib.Path, *arguments: str) -> None:
        command = [*self.as_owner, str(self.tools / tool), "-D", str(data), *arguments]
        with data.with_suffix(".log").open("ab") as log:
            self.servers.append(subprocess.Popen(command, cwd=self.directory, stderr=log,
                                                 env={"PATH": os.defpath}))
