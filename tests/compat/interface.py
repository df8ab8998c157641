"""Lists what the programs of a release offer, one fact per line, by asking them."""

import argparse
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from harness import STEADY, Cluster, Node, eventually

Request = tuple[str, str, Any]

TXN = {"compare": [{"key": "k", "exists": True}], "then": [{"get": {"key": "k"}}]}
FIRST_REQUESTS: list[Request] = [
    ("PUT", "/1", {"Key": "k", "Value": "v"}),
    ("POST", "/1", {"Key": "gone", "Value": "v"}),
    ("DELETE", "/1/gone", None),
    ("PUT", "/1", {"Key": 1}),
    ("PUT", "/v1/groups/1/kv/gone", b"v"),
    ("DELETE", "/v1/groups/1/kv/gone", None),
    ("PUT", "/mgmt/groups", {"GroupID": 2, "IDs": [1, 2]}),
    ("POST", "/mgmt/groups", {"GroupID": 3, "IDs": [2]}),
    ("PUT", "/mgmt/groups", {"GroupID": 3, "IDs": [1]}),
    ("DELETE", "/2/mgmt/nodes/2", None),
    ("PATCH", "/1/k", None),
    *(("HEAD", path, None) for path in ("/1/k", "/v1/groups/1/kv/k", "/v1/groups", "/metrics")),
    *(
        ("GET", path, None)
        for path in (
            "/1/k /1/gone /3/k /99/k /nothing /1/mgmt/nodes /v1/groups/1/kv/k /v1/groups/1/kv/gone "
            "/v1/groups/1/kv/k?consistency=linearizable /v1/groups/1/kv/k?consistency=lease "
            "/v1/groups/1/kv/k?consistency=local /v1/groups/1/kv/k?misspelt=1 /v1/groups "
            "/v1/groups/0 /v1/groups/1 /v1/groups/3 /v1/nodes /livez /readyz /readyz?verbose"
        ).split()
    ),
]
# For releases that describe themselves in /openapi.json.
LATER_REQUESTS: list[Request] = [
    ("PUT", "/v1/kv/k?ttl=9999", b"v"),
    ("PUT", "/v1/kv/z", b"\xff"),
    ("POST", "/v1/txn", TXN),
    ("POST", "/v1/groups/1/txn", TXN),
    ("POST", "/v1/batch", {"ops": [{"get": {"key": "k"}}]}),
    ("DELETE", "/v1/kv?prefix=none", None),
    ("DELETE", "/v1/groups/1/kv?prefix=none", None),
    ("POST", "/v1/ranges/split", {"keys": ["m"]}),
    ("POST", "/v1/ranges/lookup", {"keys": ["k"]}),
    ("PUT", "/v1/placement/rules/r", {"start": "x", "constraints": ["disk!=tape"]}),
    ("PUT", "/v1/placement", {"paused": False}),
    ("POST", "/v1/groups", {"id": 4, "members": [1]}),
    ("POST", "/v1/groups/4/members", {"id": 2, "type": "learner"}),
    ("PATCH", "/v1/groups/4/members/2", {"type": "voter"}),
    ("DELETE", "/v1/groups/4/members/2", None),
    ("PUT", "/v1/groups/4/members", [1]),
    ("POST", "/v1/groups/4/leader", {"id": 1}),
    ("POST", "/v1/groups/4/snapshot", None),
    ("DELETE", "/v1/groups/4", None),
    ("POST", "/v1/nodes/2/drain", None),
    ("DELETE", "/v1/nodes/2/drain", None),
    *(
        ("GET", path, None)
        for path in (
            "/v1/kv/k /v1/kv /v1/kv?limit=1 /v1/kv?count_only=true /v1/groups/1/kv /v1/ranges "
            "/v1/ranges/4611686018427387904 /v1/placement /v1/placement/rules "
            "/v1/placement/rules/r /v1/groups/1/members /v1/cluster /v1/nodes/1 /v1/operations "
            "/v1/health /v1/events?limit=1"
        ).split()
    ),
]
UNSTABLE_HEADERS = ("date", "connection", "content-length", "transfer-encoding")
JSON_TYPES = {bool: "boolean", int: "number", float: "number", str: "string"}


def help_of(*command: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def section(text: str, title: str) -> list[str]:
    """The first column of the lines below a title in the help of multiraftctl."""
    found = re.search(rf"^{title}:\n((?:  .*\n)+)", text, re.MULTILINE)
    return re.findall(r"^  (\S.*?)(?:  |$)", found[1], re.MULTILINE) if found else []


def verbs(program: pathlib.Path, words: tuple[str, ...] = ()) -> Iterator[str]:
    text = help_of(program, *words, "--help")
    name = " ".join((program.name, *words))
    for line in section(text, "Options"):
        yield from (f"{name} {option}" for option in line.split()[0].split(","))
    for line in section(text, "Subcommands"):
        names = line.split(", ")
        yield from (f"{name} {verb}" for verb in names)
        yield from verbs(program, (*words, names[0]))


def command_lines(programs: pathlib.Path) -> Iterator[str]:
    flags = re.findall(r"^  (-\w+)", help_of(programs / "multiraft", "-help"), re.MULTILINE)
    yield from (f"multiraft {flag}" for flag in flags)
    text = help_of(programs / "multiraft-log", "-help")
    words = re.findall(r"^  ([a-z]+)  ", text, re.MULTILINE) + re.findall(r"[ \[](-\w+)", text)
    yield from (f"multiraft-log {word}" for word in words)
    if (programs / "multiraftctl").exists():
        yield from verbs(programs / "multiraftctl")


def fields(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for name, inner in value.items():
            if name != "fields":  # Each kind of event has its own.
                yield from fields(inner, f"{path}.{name}")
    elif isinstance(value, list):
        yield f"{path} list"
        for inner in value:
            yield from fields(inner, f"{path}[]")
    elif value is not None:
        yield f"{path} {JSON_TYPES[type(value)]}"


def answers(node: Node, requests: list[Request]) -> Iterator[str]:
    for method, path, body in requests:
        answer = node.ask(method, path, body)
        name = f"{method} {path} {answer.status}"
        yield name
        headers = {header.lower() for header in answer.headers} - set(UNSTABLE_HEADERS)
        yield from (f"{name} header {header}" for header in headers)
        if "json" in answer.headers.get("Content-Type", "") and answer.body:
            yield from (f"{name} field {field}" for field in fields(answer.json()))
            if answer.status >= 300:
                yield f"{name} code {answer.json().get('code')}"


def metrics(node: Node) -> Iterator[str]:
    text = node.request("GET", "/metrics").text()
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE):
        yield f"metric {name} {kind}"
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
        yield from (f"metric {name} label {label}" for label in re.findall(r'(\w+)="', labels))


def routes(document: Any) -> Iterator[str]:
    for path, item in document["paths"].items():
        for method, operation in item.items():
            name = f"route {method.upper()} {re.sub(r'{[^}]*}', '{}', path)}"
            yield name
            for parameter in operation.get("parameters", []):
                if "$ref" in parameter:
                    shared = document["components"]["parameters"]
                    parameter = shared[parameter["$ref"].split("/")[-1]]
                if parameter["in"] == "query":
                    yield f"{name} parameter {parameter['name']}"


class Tour:
    """Two nodes of some programs, to which every kind of request is sent."""

    def __init__(self, cluster: Cluster, programs: pathlib.Path) -> None:
        for number in (1, 2):
            node = cluster.add(number, cluster.nodes.get(1), [*STEADY, "-workers=1"])
            node.bin = programs
            node.start().wait_ready()
        cluster.wait_voters(1, [1, 2])
        self.node: Node = cluster[1]
        self.facts = set(command_lines(programs))
        self.requests = list(FIRST_REQUESTS)
        described = self.node.request("GET", "/openapi.json")
        if described.status == 200:
            cluster.wait_placed(2)
            self.facts.update(routes(described.json()))
            self.requests += LATER_REQUESTS
        self.facts.update(answers(self.node, self.requests))

    def look(self) -> set[str]:
        """The facts of the reads, some of which appear only after a while."""
        reads = [request for request in self.requests if request[0] == "GET"]
        return {*answers(self.node, reads), *metrics(self.node)}


def record(programs: pathlib.Path) -> set[str]:
    cluster = Cluster(host="127.0.0.1", light=True)
    try:
        tour = Tour(cluster, programs)
        eventually(lambda: tour.node.metric("multiraft_uptime_seconds") > 15, "it has settled")
        changes = {fact for fact in tour.facts if not fact.startswith("GET ")}
        return changes | tour.look()
    finally:
        cluster.close()


def main() -> None:
    parser = argparse.ArgumentParser("tests/compat/generate interface", description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, help="folder of the programs")
    parser.add_argument("out", type=pathlib.Path, help="folder for interface.txt")
    arguments = parser.parse_args()
    if not (arguments.programs / "multiraft-log").is_file():
        parser.error(f"there is no {arguments.programs / 'multiraft-log'}")
    # What depends on chance is no promise.
    facts = record(arguments.programs.resolve()) & record(arguments.programs.resolve())
    (arguments.out / "interface.txt").write_text("".join(f"{fact}\n" for fact in sorted(facts)))


if __name__ == "__main__":
    main()
