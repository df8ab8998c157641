"""The requests that change keys. Each checks its answer, and tells the model what has happened."""

import contextlib
import time
from collections.abc import Iterator
from typing import Any

from contents import Item, Json, bytes_field, etag_of, item_of, key_path, query_of
from gateway import Failed, NotApplied, Unknown
from harness import Node
from keyspace import NAMES, SHORT_TTLS, Keyspace
from model import Effects, Version, end_of, require, shelf_of

ATTEMPTS_MAX = 6
# A request is repeated up to so long after its answer: across splits, merges, moves and restarts,
# but before its group has seen 10,000 further idempotency keys.
REPEATED_WITHIN_S = 60


@contextlib.contextmanager
def or_ghosts(space: Keyspace, shelf: bytes, *ghosts: Effects) -> Iterator[None]:
    """Around a write: what it may have done if its outcome stays unknown."""
    try:
        yield
    except Unknown:
        space.tally.event("write with an unknown outcome")
        space.model.doubt(shelf, list(ghosts))
        raise


def send_once(
    space: Keyspace,
    node: Node,
    method: str,
    path: str,
    expected: tuple[int, ...],
    body: Any,
    headers: dict[str, str],
) -> Any:
    """With an idempotency key: asks other nodes until it has a definite answer."""
    headers["Idempotency-Key"] = space.unique()
    failure: Failed = NotApplied()
    for attempt in range(ATTEMPTS_MAX):
        try:
            answer = space.send(node, method, path, expected, body, headers)
            if isinstance(failure, Unknown):
                space.tally.event("unknown outcome settled by a repetition")
            elif "Idempotency-Replayed" in answer.headers:
                # A node resends a write whose leader it has lost. The model checks the effects.
                require(attempt == 0, "a request that was refused is replayed")
                space.tally.event("write that its node has resent")
            return answer
        except Unknown as unknown:
            failure = unknown
        except NotApplied:
            pass
        node = space.gateway.pick()
    raise failure


def put(space: Keyspace, node: Node, ttl: int = 0) -> None:
    key = space.key()
    version = Version(b"", ttl) if space.one_in(20) else space.version(ttl)
    path = key_path(space.path, key) + (f"?ttl={ttl}" if ttl else "")
    with or_ghosts(space, shelf_of(key), {key: version}):
        answer = space.send(node, "PUT", path, (204,), version.value)
    space.model.apply({key: version}, etag_of(answer))


def put_with_ttl(space: Keyspace, node: Node) -> None:
    put(space, node, space.ttl())


def note_deletion(space: Keyspace, key: bytes, existed: bool) -> None:
    space.model.observe(key, Item(None, 0) if existed else None, with_expiry=False)
    space.model.apply({key: None})


def delete(space: Keyspace, node: Node) -> None:
    key = space.key()
    with or_ghosts(space, shelf_of(key), {key: None}):
        answer = space.send(node, "DELETE", key_path(space.path, key), (204,))
    note_deletion(space, key, answer.headers["Multiraft-Deleted"] == "1")


def condition_for(space: Keyspace, key: bytes, deletes: bool) -> dict[str, str]:
    version = space.model.versions.get(key)
    conditions = [{"If-Match": "*"}] + ([] if deletes else [{"If-None-Match": "*"}])
    if version and version.etag > 1:
        conditions += [{"If-Match": f'"{version.etag - n}"'} for n in (0, 0, 1)]
    return space.chance.choice(conditions)


def holds(condition: dict[str, str], version: Version | None) -> bool:
    if "If-None-Match" in condition:
        return version is None
    return version is not None and condition["If-Match"] in ("*", f'"{version.etag}"')


def note_conditional(
    space: Keyspace, condition: dict[str, str], key: bytes, version: Version | None, answer: Any
) -> None:
    model = space.model
    if answer.status == 412:
        shown = Item(None, etag_of(answer)) if "ETag" in answer.headers else None
        model.observe(key, shown, with_expiry=False)
    elif "If-None-Match" in condition:
        model.observe(key, None)
    present = model.versions.get(key)
    applied = answer.status == 204
    require(holds(condition, present) == applied, f"answer {answer.status}, key has {present}")
    if applied:
        model.apply({key: version}, etag_of(answer) if version else 0)


def write_if(space: Keyspace, node: Node, once: bool = False) -> None:
    key = space.key()
    version = None if space.one_in(4) else space.version()
    condition = condition_for(space, key, deletes=version is None)
    method, body = ("PUT", version.value) if version else ("DELETE", None)
    request = method, key_path(space.path, key), (204, 412), body, dict(condition)
    with or_ghosts(space, shelf_of(key), {key: version}):
        answer = send_once(space, node, *request) if once else space.send(node, *request)
    note_conditional(space, condition, key, version, answer)
    if once:
        space.remembered.append((time.monotonic(), request, answer))
        require_replay(space, space.gateway.pick(), request, answer)


def require_replay(space: Keyspace, node: Node, request: Any, answer: Any) -> None:
    """A second execution would change the key behind the back of the model."""
    again = space.send(node, *request)
    require(
        again.headers["Idempotency-Replayed"] == "true"
        and (again.status, again.headers["ETag"]) == (answer.status, answer.headers["ETag"]),
        f"the answer was {answer}, and its replay is {again}",
    )


def repeat_late(space: Keyspace, node: Node) -> None:
    oldest = time.monotonic() - REPEATED_WITHIN_S
    space.remembered = [each for each in space.remembered if each[0] > oldest]
    if not space.remembered:
        write_once(space, node)
    _, request, answer = space.chance.choice(space.remembered)
    require_replay(space, node, request, answer)


def write_once(space: Keyspace, node: Node) -> None:
    write_if(space, node, once=True)


def write_by_original_route(space: Keyspace, node: Node) -> None:
    key = space.text_key()
    version = None if space.one_in(4) else Version(space.text())
    with or_ghosts(space, shelf_of(key), {key: version}):
        if version:
            body = {"Key": key.decode(), "Value": version.value.decode()}
            method = space.chance.choice(("PUT", "POST"))
            space.gateway.send(node, method, f"/{space.group}", (204,), body)
        else:
            space.gateway.send(node, "DELETE", f"/{space.group}/{key.decode()}", (204,))
    space.model.apply({key: version})


def delete_many(space: Keyspace, node: Node) -> None:
    shelf = space.shelf()
    if space.one_in(2):
        start = shelf + space.chance.choice((b"", b"0", b"1", b"2", b"3"))
        end, query = end_of(start), query_of(prefix=start)
    else:
        start, end = sorted(shelf + name for name in space.chance.sample(NAMES, 2))
        query = query_of(start=start, end=end)
    effects: Effects = dict.fromkeys(space.model.keys_between(start, end))
    ghosts: list[Effects] = [{key: None} for key in effects]  # Ranges take their turns.
    with or_ghosts(space, shelf, *ghosts):
        space.send(node, "DELETE", f"{space.path}/kv?{query}", (204,))
    space.model.apply(effects)


def empty_closed_shelf(space: Keyspace, node: Node) -> None:
    shelf = space.model.closed[0]
    space.model.doom(shelf)
    space.send(node, "DELETE", f"{space.path}/kv?{query_of(prefix=shelf)}", (204,))
    space.model.forget(shelf)


class Operations:
    """A branch of a transaction, or a batch. It writes each key at most once."""

    def __init__(self) -> None:
        self.steps: list[tuple[str, bytes]] = []
        self.effects: Effects = {}
        self.json: list[Json] = []

    def add(self, kind: str, key: bytes, version: Version | None = None) -> None:
        fields = bytes_field("key", key)
        if version:
            fields |= bytes_field("value", version.value)
            fields |= {"ttl": version.ttl} if version.ttl else {}
        if kind != "get":
            self.effects[key] = version
        self.steps.append((kind, key))
        self.json.append({kind: fields})

    @staticmethod
    def random(space: Keyspace, keys: list[bytes]) -> "Operations":
        operations = Operations()
        for key in keys:
            kind = space.chance.choice(("put", "put", "put", "delete", "get"))
            ttl = space.ttl() if space.one_in(6) else 0
            operations.add(kind, key, space.version(ttl) if kind == "put" else None)
            if space.one_in(4):
                operations.add("get", key)
        return operations

    def note(self, space: Keyspace, kind: str, key: bytes, result: Json) -> None:
        if kind == "put":
            space.model.apply({key: self.effects[key]}, int(result["etag"]))
        elif kind == "delete":
            note_deletion(space, key, result["deleted"])
        else:
            space.model.observe(key, item_of(result) if "etag" in result else None)


def comparison_for(space: Keyspace, key: bytes) -> tuple[Json, bool]:
    """A comparison, and whether it holds."""
    version = space.model.versions.get(key)
    is_true = not space.one_in(5)
    choices: list[Json] = [{"exists": (version is not None) == is_true}]
    if version:
        choices.append(bytes_field("value", version.value + (b"" if is_true else b"?")))
    if version and version.etag:
        choices.append({"etag": str(version.etag + (not is_true))})
    return bytes_field("key", key) | space.chance.choice(choices), is_true


def transaction(space: Keyspace, node: Node) -> None:
    shelf, versions = space.shelf(), space.model.versions

    def some_keys() -> list[bytes]:
        return [shelf + name for name in space.chance.sample(NAMES, space.chance.randint(1, 4))]

    lasting = [k for k in some_keys() if k not in versions or versions[k].ttl not in SHORT_TTLS]
    comparisons = [comparison_for(space, key) for key in lasting]
    then, otherwise = Operations.random(space, some_keys()), Operations.random(space, some_keys())
    succeeds = all(is_true for _, is_true in comparisons)
    branch = then if succeeds else otherwise
    body = {"compare": [c for c, _ in comparisons], "then": then.json, "else": otherwise.json}
    request = "POST", f"{space.path}/txn", (200,), body
    # A ghost may take the other branch, once its shelf is emptied.
    with or_ghosts(space, shelf, then.effects, otherwise.effects):
        once = space.one_in(2)
        answer = send_once(space, node, *request, {}) if once else space.send(node, *request)
    outcome = answer.json()
    require(outcome["succeeded"] == succeeds, f"{body['compare']} gives {outcome['succeeded']}")
    for (kind, key), result in zip(branch.steps, outcome["results"], strict=True):
        if kind == "put" and space.group is not None:
            require(result["put"]["etag"] == outcome["index"], f"not one: {outcome}")
        branch.note(space, kind, key, result[kind])


def run_batch(space: Keyspace, node: Node, operations: Operations) -> None:
    model = space.model
    try:
        answer = space.send(node, "POST", "/v1/batch", (200,), {"ops": operations.json})
        results = answer.json()["results"]
    except Unknown:
        results = [{"status": 504, "outcome": "unknown"}] * len(operations.steps)
    for (kind, key), result in zip(operations.steps, results, strict=True):
        if result["status"] in ((200, 404) if kind == "get" else (204,)):
            operations.note(space, kind, key, result)
            continue
        require(result["status"] in (429, 503, 504), f"{kind} of {key!r} gives {result}")
        if kind != "get" and result["outcome"] == "unknown":
            model.doubt(shelf_of(key), [{key: operations.effects[key]}])
    if any(result["status"] > 404 for result in results):
        raise Failed


def batch(space: Keyspace, node: Node) -> None:
    keys = sorted({space.key() for _ in range(space.chance.randint(1, 8))})
    space.chance.shuffle(keys)
    run_batch(space, node, Operations.random(space, keys))


def fill(space: Keyspace, node: Node, shelf: bytes) -> None:
    operations = Operations()
    for name in NAMES:
        operations.add("put", shelf + name, space.version())
    if space.group is None:
        run_batch(space, node, operations)
        return
    with or_ghosts(space, shelf, operations.effects):
        answer = space.send(node, "POST", f"{space.path}/txn", (200,), {"then": operations.json})
    space.model.apply(operations.effects, int(answer.json()["index"]))
