"""Runs the commands of a page of the manual as they are written. README.md has the rules.

Each page gets namespaces of its own for network, mounts and processes. So the usual ports are free,
nothing but loopback can be reached, and whatever the page has started ends with it.
"""

import os
import re
import shlex
import subprocess
import tempfile
import textwrap
from dataclasses import dataclass, field

from clock import SLOWDOWN
from harness import BIN, ROOT

PATTERNS = ("README.md", "docs/start.md", "docs/security.md", "docs/use/*.md", "docs/operate/*.md")
# Other tests install the libraries as these pages say, and run their programs: tests/clients those
# in Go and TypeScript, and tests/install that in C++. Only their output is recorded here.
PROGRAM_PAGES = {"docs/use/go.md", "docs/use/typescript.md", "docs/use/library.md"}
# tests/etcd/kubernetes runs this page, with a real etcd and a real kube-apiserver.
MOVING_PAGE = "docs/use/moving-from-etcd.md"
DEADLINE_S = 180

PART = re.compile(
    r"<!-- test: (?P<step>.*?) -->"
    r"|(?P<skipped><!-- not run: \S[^\n]* -->\n)?"
    r"^ *```(?P<language>\w*)(?P<output> output)?\n(?P<body>.*?)^ *```$"
    r"|\n\n(?P<indented>    )\S",
    re.M | re.S,
)
COMMENT = re.compile(r"\s+# (?:(prints|fails with) (.*)|.*)$")
SHELLS = ("sh", "bash", "shell", "console")
PROGRAMS = ("python", "go", "ts", "cpp")  # manual.sh has a function for each.
FILE_NAME = re.compile(r"# (\w+\.py)\n")
# show_output of manual.sh prints these lines.
SHOWN = re.compile(r"^--- output\n(.*?)^--- end of output$", re.M | re.S)


@dataclass
class Page:
    has_cluster: bool = True
    calls: list[str] = field(default_factory=list)  # Of the functions in manual.sh.
    skipped: int = 0
    outputs: list[re.Match[str]] = field(default_factory=list)  # The blocks ```text output.


def pages() -> list[str]:
    found = {str(path.relative_to(ROOT)) for glob in PATTERNS for path in ROOT.glob(glob)}
    return sorted(found - PROGRAM_PAGES - {MOVING_PAGE})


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
        if re.match(r"multiraft (?!-init ).*-state_dir", command, re.S):
            function = "run_node"
        elif command.endswith("&"):
            function = "run_in_background"
        else:
            function = "run_failing" if verb == "fails with" else "run"
        calls.append(shlex.join([function, command.removesuffix("&"), expected]))
    assert not lines, f"an incomplete command: {lines}"
    return calls


def parse(text: str, runs_commands: bool = True) -> Page:
    """Without `runs_commands`, it runs only the programs that an output follows."""
    page = Page()
    example = None
    for part in PART.finditer(text):
        is_skipped = part["skipped"] or (part["language"] in SHELLS and not runs_commands)
        if part["step"] == "no cluster":
            page.has_cluster = False
        elif part["step"]:
            page.calls += calls_of(part["step"])
        elif is_skipped:
            page.skipped += 1
        elif part["language"] in SHELLS:
            page.calls += ["begin_example", *calls_of(part["body"])]
        elif part["output"]:
            assert example, f"an output must follow a block that is run: {part[0]}"
            if example["language"] in PROGRAMS:
                command = shlex.join([f"run_{example['language']}_program", example["body"]])
                page.calls += ["begin_example", shlex.join(["run", command, ""])]
            page.calls.append("show_output")
            page.outputs.append(part)
        elif part["language"] == "python" and (name := FILE_NAME.match(part["body"])):
            page.calls.append(f"printf %s {shlex.quote(part['body'])} >{name[1]}")
        else:
            assert part["language"], f"a block needs ```sh, ```text or the like: {part[0]}"
        example = part if part["language"] in SHELLS + PROGRAMS and not is_skipped else None
    return page


def first_output(path: str) -> str:
    """For the tests that run the program of one of PROGRAM_PAGES."""
    return parse((ROOT / path).read_text(), runs_commands=False).outputs[0]["body"]


def unshare() -> list[str]:
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    return ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]


def execute(page: Page, slowdown: int) -> tuple[str, list[str]]:
    """Returns what has gone wrong or nothing, and the real text of each of the page's outputs."""
    if not page.calls:
        return "", []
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
    failure = f"status {done.returncode}\n{done.stdout}" if done.returncode else ""
    shown = [output.expandtabs().strip("\n") for output in SHOWN.findall(done.stdout)]
    return failure, [re.sub(r"[ \r]+$", "", output, flags=re.M) + "\n" for output in shown]


def missing_words(recorded: str, real: str) -> list[str]:
    """Numbers, times, ids and positions differ between runs, so only plain words are compared."""
    words = set(re.findall(r"[\w-]+", recorded)) - set(re.findall(r"[\w-]+", real))
    return sorted(word for word in words if re.fullmatch(r"[A-Z]?[a-z_-]{3,20}|[A-Z]{4,}", word))


def run(text: str, slowdown: int = SLOWDOWN) -> str:
    """Returns what has gone wrong, or nothing."""
    page = parse(text)
    failure, outputs = execute(page, slowdown)
    if failure:
        return failure
    for block, real in zip(page.outputs, outputs, strict=True):
        if not block["body"].strip():
            return "an output is empty; run scripts/record_output"
        if missing := missing_words(block["body"], real):
            return f"the output lacks {missing}; if intended, run scripts/record_output\n{real}"
    return ""


def record(text: str, runs_commands: bool = True, slowdown: int = SLOWDOWN) -> tuple[str, str]:
    """Returns what has gone wrong or nothing, and the page with the outputs of this run."""
    page = parse(text, runs_commands)
    while page.calls and page.calls[-1] != "show_output":
        page.calls.pop()
    failure, outputs = execute(page, slowdown)
    if not failure:
        for block, real in reversed(list(zip(page.outputs, outputs, strict=True))):
            indented = textwrap.indent(real, block[0].partition("`")[0])
            text = text[:block.start("body")] + indented + text[block.end("body"):]
    return failure, text
