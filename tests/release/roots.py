"""Debian systems in folders, and commands that run in them."""

import os
import shlex
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "multiraft"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8",
               "HOME": "/tmp", "DEBIAN_FRONTEND": "noninteractive"}
APT_INSTALL = "apt-get -q install --yes --no-install-recommends"


def run(*command: str | Path) -> str:
    """Returns both outputs of a command that must succeed."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    assert done.returncode == 0, f"status {done.returncode}:\n{done.stdout[-8000:]}"
    return done.stdout


def mirror() -> str:
    """The mirror of Debian that this system's apt uses."""
    targets = run("apt-get", "indextargets", "--format", "$(REPO_URI) $(ORIGIN) $(LABEL)")
    found = [line.split()[0] for line in targets.splitlines() if line.endswith(" Debian Debian")]
    assert found, "apt knows no mirror of Debian: run apt-get update"
    return found[0]


@dataclass
class Sandbox:
    """What a command in a root gets besides its files."""

    # Path in the root -> file or folder outside, which is read-only if the path ends with ":ro".
    mounts: Mapping[str, Path] = field(default_factory=dict)
    environment: Mapping[str, str] = field(default_factory=dict)
    # "host" for the mirror, "none" for loopback alone, or the name of a network namespace.
    network: str = "none"
    hostname: str = "multiraft-test"
    user: str = "0:0"
    read_only: bool = False


@dataclass
class Root:
    path: Path

    @staticmethod
    def cached(suite: str, name: str = "") -> "Root":
        """A minimal system that is made once. Give a `name` to one that you change."""
        path = CACHE / "roots" / (name or suite)
        if not path.exists():
            unfinished = path.with_suffix(".unfinished")
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir(parents=True)
            run("unshare", "--mount", "debootstrap", "--variant=minbase", suite, unfinished,
                mirror())
            for package in unfinished.glob("var/cache/apt/archives/*.deb"):
                package.unlink()
            unfinished.rename(path)
        return Root(path)

    def copy(self, path: Path) -> "Root":
        run("cp", "--archive", "--reflink=auto", self.path, path)
        (path / "etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n")
        # An installer or a container engine writes this file, debootstrap does not.
        (path / "etc/hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
        return Root(path)

    def command(self, words: list[str], sandbox: Sandbox) -> list[str]:
        """Runs `words` as the first process of its namespaces, so nothing outlives it."""
        root = shlex.quote(str(self.path))
        steps = [f"hostname {sandbox.hostname}", f"mount --bind {root} {root}",
                 f"mount -t proc proc {root}/proc"]
        for place, source in sandbox.mounts.items():
            target = self.path / place.removesuffix(":ro").lstrip("/")
            if source.is_dir():
                target.mkdir(parents=True, exist_ok=True)
            elif not target.exists():
                target.touch()
            options = "bind,ro" if place.endswith(":ro") else "bind"
            steps.append(shlex.join(["mount", "-o", options, str(source), str(target)]))
        if sandbox.read_only:
            steps.append(f"mount -o remount,bind,ro {root}")
        namespaces = ["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child"]
        if sandbox.network == "none":
            namespaces.append("--net")
            steps.append("ip link set lo up")
        elif sandbox.network != "host":
            namespaces = ["ip", "netns", "exec", sandbox.network, *namespaces]
        variables = [f"{name}={value}"
                     for name, value in {**ENVIRONMENT, **sandbox.environment}.items()]
        if sandbox.user != Sandbox.user:
            # A change of the user clears the signal of --kill-child.
            words = ["setpriv", "--pdeathsig", "KILL", "--", *words]
        return [*namespaces, "sh", "-ec", "; ".join([*steps, 'exec "$@"']), "sh", "env", "-i",
                *variables, "chroot", f"--userspec={sandbox.user}", str(self.path), *words]

    def shell(self, script: str, sandbox: Sandbox | None = None) -> str:
        words = ["bash", "-euo", "pipefail", "-c", script]
        return run(*self.command(words, sandbox or Sandbox()))

    def install(self, packages: str, folder: Path) -> str:
        """Installs with apt. Patterns that begin with ./ are files in `folder`."""
        sandbox = Sandbox(mounts={"/packages:ro": folder}, network="host")
        return self.shell(f"cd /packages; apt-get -q update; {APT_INSTALL} {packages}", sandbox)


def first_commands() -> list[str]:
    """The commands with which the manual installs the package, and stores and reads a key."""
    page = (CHECKOUT / "docs/operate/install.md").read_text()
    return page.split("```sh\n")[1].split("```")[0].splitlines()


def first_program() -> str:
    """The first program of the library's manual. Each run prints a bid that is higher by 10."""
    return (CHECKOUT / "docs/use/library.md").read_text().split("```cpp\n")[1].split("```")[0]
