"""Runs the commands of a page of the manual as they are written. README.md has the rules.

Each page gets namespaces of its own for network, mounts and processes. So the usual ports are free,
nothing but loopback can be reached, and whatever the page has started ends with it.
"""

import os
import re
import shlex
import subprocess
import tempfile
from dataclasses import dataclass, field

from clock import SLOWDOWN
from harness import BIN, ROOT

PATTERNS = ("README.md", "docs/start.md", "docs/security.md", "docs/use/*.md", "docs/operate/*.md")
# tests/clients runs these pages, with a copy of the package and access to the npm registry.
CLIENT_PAGES = {"docs/use/go.md", "docs/use/typescript.md"}
# tests/etcd/kubernetes runs this page, with a real etcd and a real kube-apiserver.
MOVING_PAGE = "docs/use/moving-from-etcd.md"
DEADLINE_S = 180

PART = re.compile(
    r"<!-- test: (?P<step>.*?) -->"
    r"|(?P<skipped><!-- not run: \S[^\n]* -->\n)?"
    r"^ *```(?P<language>\w*)\n(?P<body>.*?)^ *```$"
    r"|\n\n(?P<indented>    )\S",
    re.M | re.S,
)
COMMENT = re.compile(r"\s+# (?:(prints|fails with) (.*)|.*)$")


@dataclass
class Page:
    has_cluster: bool = True
    calls: list[str] = field(default_factory=list)  # Of the functions in manual.sh.
    skipped: int = 0


def pages() -> list[str]:
    found = {str(path.relative_to(ROOT)) for glob in PATTERNS for path in ROOT.glob(glob)}
    return sorted(found - CLIENT_PAGES - {MOVING_PAGE})


def is_complete(command: str) -> bool:
    checked = subprocess.run(["bash", "-n"], input=command, text=True, capture_output=True)
    return checked.returncode == 0 and not checked.stderr and not command.endswith("\\")


def calls_of(block: str) -> list[str]:
    calls = []
    lines: list[str] = []
    for line in block.splitlines():
        lines.append(line)
        command = "\n".join(lines).strip()
        if not is_complete(command):
            continue
        lines = []
        if not command or command.startswith("#"):
            continue
        assert not re.search(r"\bsudo\b", command), f"needs <!-- not run: REASON -->: {command}"
        comment = COMMENT.search(command)
        verb, expected = comment.groups("") if comment else ("", "")
        command = COMMENT.sub("", command)
        if re.match(r"multiraft .*-state_dir", command, re.S):
            function = "run_node"
        elif command.endswith("&"):
            function = "run_in_background"
        else:
            function = "run_failing" if verb == "fails with" else "run"
        calls.append(shlex.join([function, command.removesuffix("&"), expected]))
    assert not lines, f"an incomplete command: {lines}"
    return calls


def parse(text: str) -> Page:
    page = Page()
    for part in PART.finditer(text):
        if part["step"] == "no cluster":
            page.has_cluster = False
        elif part["step"]:
            page.calls += calls_of(part["step"])
        elif part["skipped"]:
            page.skipped += 1
        elif part["language"] in ("sh", "bash", "shell", "console"):
            page.calls += calls_of(part["body"])
        else:
            assert part["language"], f"a block needs ```sh, ```text or the like: {part[0]}"
    return page


def unshare() -> list[str]:
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    return ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]


def run(text: str, slowdown: int = SLOWDOWN) -> str:
    """Returns what has gone wrong, or nothing."""
    page = parse(text)
    if not page.calls:
        return ""
    with tempfile.TemporaryDirectory(prefix="multiraft-test-") as folder:
        script = [
            f"manual_slowdown={slowdown}",
            shlex.join(["source", str(ROOT / "tests/cluster/manual.sh")]),
            shlex.join(["prepare", str(ROOT), str(BIN.resolve()), folder]),
            "start_cluster" if page.has_cluster else "",
            *page.calls,
            "check_background",
        ]
        done = subprocess.run(
            ["setpriv", "--pdeathsig", "KILL", *unshare(), "bash", "-c", "\n".join(script)],
            env={name: value for name, value in os.environ.items() if "MULTIRAFT" not in name},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            timeout=DEADLINE_S * slowdown,
        )
    return f"status {done.returncode}\n{done.stdout}" if done.returncode else ""
