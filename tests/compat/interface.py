"""Lists what the binaries of a release offer, one fact per line, by asking them."""

import contextlib
import json
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import bundles
import etcd_interface
from harness import BIN, PORTS, STEADY, Cluster, Node, eventually
from stores import Store, Tenant, add_node
from users import create_token, set_grants

Request = tuple[str, str, Any]

TXN = {"compare": [{"key": "k", "exists": True}], "then": [{"get": {"key": "k"}}]}
BACKUP = {"location": "s3://b/p", "restore_point": "2020-01-01T00:00:00.000Z", "max_age": 300}
RESERVED = [{"key": "k", "mode": "write"}, {"prefix": "n"}]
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
    ("POST", "/v1/txn", {"then": [{"add": {"key": "n", "by": "1", "ttl": 9999}}]}),
    ("POST", "/v1/txn", {"then": [{"add": {"key": "k", "by": 1}}]}),
    ("POST", "/v1/batch", {"ops": [{"add": {"key": "n", "by": "1"}}]}),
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
    ("POST", "/v1/txn",
     {"then": [{"put": {"key": "k", "value": "v", "keep_ttl": True, "ttl": 999}}]}),
    ("POST", "/v1/txn", {"compare": [{"prefix": "none", "count": 0}], "then": TXN["then"]}),
    ("POST", "/v1/ranges/release", {"keys": ["none"]}),
    ("POST", "/v1/snapshots", {"prefix": "k"}),
    *(("PUT", f"/v1/feeds/{name}", {"prefix": "k"}) for name in ("f", "gone")),
    ("POST", "/v1/feeds/f/restart", None),
    ("DELETE", "/v1/feeds/gone", None),
    *(("PUT", f"/v1/backups/{name}", BACKUP) for name in ("b", "gone")),
    ("DELETE", "/v1/backups/gone", None),
    ("POST", "/v1/backups/b/events", {"type": "base_requested"}),
    ("POST", "/v1/txn", {"then": [{"add": {"key": "n", "by": "1", "sum": False}}]}),
    ("POST", "/v1/txn/refresh", {"keys": RESERVED, "reserve": {"id": "1", "ms": 2000}}),
    ("POST", "/v1/txn/release", {"keys": RESERVED, "id": "1"}),
    ("PUT", "/v1/feeds/compact", {"prefix": "k", "compact": True}),
    ("POST", "/v1/feeds/compact/open", {}),
    ("PUT", "/v1/feeds/parts", {"prefix": "k", "parts": ["km"]}),
    ("POST", "/v1/feeds/parts/open", {"part": 1}),
    ("POST", "/v1/txn", {"then": [{"add": {"key": "n", "by": "1", "at_most": "0"}}]}),
    ("POST", "/v1/txn", {"then": [{"max": {"key": "n", "to": "9", "contested": True}}]}),
    ("POST", "/v1/txn", {"then": [{"append": {"prefix": "log/", "value": "v"}}]}),
    ("POST", "/v1/txn", {"then": [{"put": {"key": "none", "value": "v", "keep_ttl": True}}]}),
    *(("POST", "/v1/fences", {"prefix": "w/", "holder": name, "note": "n"}) for name in "ab"),
    ("POST", "/v1/backups/b/events", {"type": "point_requested"}),
    ("POST", "/v1/cluster/epoch", {"previous": "7-0"}),
    *(
        ("GET", path, None)
        for path in (
            "/v1/kv/k /v1/kv /v1/kv?limit=1 /v1/kv?count_only=true /v1/groups/1/kv /v1/ranges "
            "/v1/ranges/4611686018427387904 /v1/placement /v1/placement/rules "
            "/v1/placement/rules/r /v1/groups/1/members /v1/cluster /v1/nodes/1 /v1/operations "
            "/v1/health /v1/events?limit=1 /readyz?caught_up /v1/nodes/2/ok-to-stop /v1/restores "
            "/v1/nodes/1/set-aside /v1/nodes/1/set-aside/1-1 /v1/feeds /v1/feeds/f /v1/feeds/gone "
            "/v1/backups /v1/backups/b /v1/backups/gone /v1/zones/none/ok-to-stop /v1/snapshots "
            "/v1/feeds/parts /v1/fences /v1/fences/999999 /v1/ranges/top"
        ).split()
    ),
]
# For releases with users and stores. They are sent to a secure node.
SECURE_REQUESTS: list[Request] = [
    ("PUT", "/v1/auth/users/u", {"grants": [{"role": "reader", "group": "1", "prefix": "p"}]}),
    ("PUT", "/v1/auth/users/gone", {"grants": []}),
    ("POST", "/v1/auth/users/u/tokens", {"ttl": 9999}),
    ("DELETE", "/v1/auth/users/u/tokens/0123456789abcdef", None),
    ("DELETE", "/v1/auth/users/gone", None),
    ("PATCH", "/v1/groups/20", {"etcd": {"progress_s": 9, "snapshot_format": "etcd"}}),
    ("PUT", f"/v1/auth/revocations/{'a' * 64}", {"note": "stays"}),
    ("PUT", f"/v1/auth/revocations/{'b' * 64}", {}),
    *(("DELETE", f"/v1/auth/revocations/{digit * 64}", None) for digit in "bc"),
    ("POST", "/v1/ranges/split", {"keys": ["m"]}),
    ("POST", "/v1/txn", {"then": [{"put": {"key": key, "value": "v"}} for key in "az"]}),
    ("POST", "/v1/ranges/cut", None),
    *(
        ("GET", path, None)
        for path in (
            "/v1/auth/whoami /v1/auth/users /v1/auth/users/u /v1/auth/users/u/tokens "
            "/v1/auth/users/gone /v1/groups/20 /v1/groups/20/kv /v1/cluster /v1/traffic?limit=1 "
            "/v1/auth/revocations"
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


def answers(
    node: Node, requests: list[Request], credentials: dict[str, str | None] | None = None
) -> Iterator[str]:
    for method, path, body in requests:
        answer = node.ask(method, path, body, credentials)
        name = f"{method} {path} {answer.status}"
        yield name
        headers = {header.lower() for header in answer.headers} - set(UNSTABLE_HEADERS)
        yield from (f"{name} header {header}" for header in headers)
        if "json" in answer.headers.get("Content-Type", "") and answer.body:
            yield from (f"{name} field {field}" for field in fields(answer.json()))
            if answer.status >= 300:
                yield f"{name} code {answer.json().get('code')}"


def bundled(node: Node) -> Iterator[str]:
    """The OpenAPI document cannot describe the responses within a bundle."""
    requests = [("PUT", "/v1/kv/bundled"), ("GET", "/v1/kv/k"), ("GET", "/v1/kv/missing")]
    body = b"".join(bundles.request(*request) for request in requests)
    response = node.ask("POST", "/v1/bundle", body, {"Content-Type": bundles.TYPE})
    for (method, path), part in zip(requests, bundles.parts_of(response.body), strict=True):
        name = f"bundled {method} {path} {part.status}"
        yield from (name, *(f"{name} header {header.lower()}" for header in part.headers))


def metrics(node: Node) -> Iterator[str]:
    text = "".join(node.request("GET", path).text() for path in ("/metrics", "/metrics/groups"))
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE):
        yield f"metric {name} {kind}"
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
        yield from (f"metric {name} label {label}" for label in re.findall(r'(\w+)="', labels))


def resolved(document: Any, value: Any) -> Any:
    """Follows a reference within the OpenAPI document."""
    if "$ref" not in value:
        return value
    _, _, kind, name = value["$ref"].split("/")
    return resolved(document, document["components"][kind][name])


def schema_fields(document: Any, schema: Any, path: str = "") -> Iterator[str]:
    """The type of each field that a schema allows, and the values of its enumerations."""
    schema = resolved(document, schema)
    for alternative in schema.get("oneOf", []) + schema.get("anyOf", []) + schema.get("allOf", []):
        yield from schema_fields(document, alternative, path)
    for name, inner in schema.get("properties", {}).items():
        yield from schema_fields(document, inner, f"{path}.{name}")
    if "items" in schema:
        yield from schema_fields(document, schema["items"], f"{path}[]")
    elif schema.get("type", "object") != "object":
        yield f"{path} {schema['type']}"
    yield from (f"{path} = {value}" for value in schema.get("enum", []))


def body_fields(document: Any, message: Any) -> Iterator[str]:
    for media_type, content in message.get("content", {}).items():
        yield media_type
        if media_type.endswith("json"):
            yield from schema_fields(document, content.get("schema", {}))


def routes(document: Any) -> Iterator[str]:
    """The document also has the fields and problem codes that no request of the tour provokes."""
    problem = document["components"]["responses"]["Problem"]
    yield from (f"problem {field}" for field in body_fields(document, problem))
    for path, item in document["paths"].items():
        for method, operation in item.items():
            name = f"route {method.upper()} {re.sub(r'{[^}]*}', '{}', path)}"
            yield name
            for parameter in (resolved(document, each) for each in operation.get("parameters", [])):
                if parameter["in"] == "query":
                    yield f"{name} parameter {parameter['name']}"
                elif parameter["in"] == "header":
                    yield f"{name} header {parameter['name']}"
            taken = body_fields(document, operation.get("requestBody", {}))
            yield from (f"{name} takes {field}" for field in taken)
            for status, response in operation["responses"].items():
                if "$ref" not in response:
                    yield f"{name} {status}"
                    yield from (f"{name} {status} header {h}" for h in response.get("headers", {}))
                    yield from (f"{name} {status} {f}" for f in body_fields(document, response))


def exit_statuses(node: Node) -> Iterator[str]:
    """`node` is a secure node with the key "a"."""
    directory = node.state_dir.parent
    (directory / "wrong.token").write_text("mrt_" + "0" * 64)
    (directory / "failing.json").write_text(json.dumps({"compare": [{"key": "a", "value": ""}]}))
    assert node.security
    server = ["multiraft", f"-raft=127.0.0.1:{PORTS.take()}", f"-api=127.0.0.1:{PORTS.take()}"]
    client = ["multiraftctl", f"--endpoints={node.url}", f"--cacert={node.security.ca_file}"]
    admin = [*client, f"--token-file={node.security.path}/admin.token", "--timeout=60"]
    stranger = [*client, f"--token-file={directory}/wrong.token", "--timeout=60"]
    nowhere = ["multiraftctl", f"--endpoints=127.0.0.1:{PORTS.take()}", "--timeout=1"]
    in_use, empty = f"-state_dir={node.state_dir}", directory / "empty"
    empty.mkdir()
    (empty / "reserve").touch()  # The server would otherwise write a large file.
    joining = [*server, "-id=9", f"-state_dir={empty}", f"-join={node.raft_address}", "-workers=1"]
    cases = {
        "version": ["multiraft", "-version"],
        "unknown flag": ["multiraft", "-misspelt"],
        "state directory in use": [*server, "-id=1", in_use],
        "join refused": [*joining, "-log_segment_mb=13"],
        "success": [*admin, "get", "a"],
        "no such backup": ["multiraftctl", "backup", "verify", str(directory / "security")],
        "bad row in an import": [*admin, "import", str(directory / "failing.json")],
        "unknown command": ["multiraftctl", "misspelt"],
        "no such key": [*admin, "get", "missing"],
        "failed comparison": [*admin, "txn", str(directory / "failing.json")],
        "not a counter": [*admin, "add", "a", "1"],
        "node is needed": [*admin, "node", "ok-to-stop", "1"],
        "no server": [*nowhere, "put", "a", "v"],
        "wrong token": [*stranger, "get", "a"],
        "wrong usage": ["multiraft-log", "misspelt"],
        "running node": ["multiraft-log", "verify", in_use],
    }
    for case, (binary, *arguments) in cases.items():
        command = [str(BIN / binary), *arguments]
        done = subprocess.run(command, capture_output=True, timeout=120, check=False)
        yield f"{binary} exits with {done.returncode}: {case}"


def reads(requests: list[Request]) -> list[Request]:
    return [request for request in requests if request[0] == "GET"]


class Tour:
    """Sends every kind of request to two open nodes, and to a secure node with an etcd store."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        cluster = self.new_cluster(stack)
        for number in (1, 2):
            cluster.add(number, cluster.nodes.get(1)).start().wait_ready()
        cluster.give_both_a_vote()
        self.node: Node = cluster[1]
        self.secure_node: Node | None = None
        self.facts = set(command_lines(BIN))
        self.requests = list(FIRST_REQUESTS)
        described = self.node.request("GET", "/openapi.json")
        if described.status == 200:
            cluster.wait_placed(2)
            self.facts.update(routes(described.json()))
            self.requests += LATER_REQUESTS
        self.facts.update(answers(self.node, self.requests))
        if "route POST /v1/bundle" in self.facts:
            self.facts.update(bundled(self.node))
        if "multiraft -etcd" in self.facts:
            self.visit_secure_node(self.new_cluster(stack, "strict"))

    @staticmethod
    def new_cluster(stack: contextlib.ExitStack, security: str | None = None) -> Cluster:
        cluster = Cluster([*STEADY, "-workers=1"], light=True, security=security)
        stack.callback(cluster.close)
        return cluster

    def visit_secure_node(self, cluster: Cluster) -> None:
        node = self.secure_node = add_node(cluster, 1).start().wait_ready()
        cluster.wait_placed(1)
        tenant = Tenant(cluster.folder / "tenant")
        store = Store(cluster, 20, PORTS.take(), [1], tenant)
        etcd = {"port": store.port, "client_ca": tenant.authority.read_text()}
        node.ask("POST", "/v1/groups", {"id": store.group, "members": [1], "etcd": etcd})
        store.wait()
        set_grants(node, "idle", [])
        token = create_token(node, "idle")["token"]
        facts = [*answers(node, SECURE_REQUESTS)]
        for authorization in (None, f"Bearer {token}"):
            facts += answers(node, [("PUT", "/v1/kv/a", b"v")], {"Authorization": authorization})
        self.facts.update(f"secure {fact}" for fact in facts)
        self.facts.update(etcd_interface.grpc_methods(store))
        for name, response in etcd_interface.gateway_responses(store):
            self.facts.update([name, *(f"{name} field {field}" for field in fields(response))])
        self.facts.update(exit_statuses(node))

    def look(self) -> set[str]:
        """The facts of the reads, some of which appear only after a while."""
        facts = {*answers(self.node, reads(self.requests)), *metrics(self.node)}
        if self.secure_node:
            facts.update(f"secure {f}" for f in answers(self.secure_node, reads(SECURE_REQUESTS)))
            facts.update(metrics(self.secure_node))
        return facts


def settled_facts() -> set[str]:
    with contextlib.ExitStack() as stack:
        tour = Tour(stack)
        eventually(lambda: tour.node.metric("multiraft_uptime_seconds") > 15, "it has settled")
        settled = tour.look()
    return settled | {fact for fact in tour.facts if not fact.startswith(("GET ", "secure GET "))}


def record(out: pathlib.Path) -> None:
    facts = settled_facts() & settled_facts()  # What depends on chance is no promise.
    (out / "interface.txt").write_text("".join(f"{fact}\n" for fact in sorted(facts)))
