"""A node refuses new requests while the sum of its memory budgets is used up."""

import contextlib
import re
import signal
import socket
import subprocess
from typing import Any

import pytest
from harness import BIN, STEADY, eventually
from stores import Store, b64, start_with_stores

VALUE = bytes(8 << 20)
STUCK_GROUPS = range(10, 34)
LOCAL_GROUP = 2


def memory_metrics(node: Any) -> dict[str, float]:
    text = node.request("GET", "/metrics").text()
    return {name: float(value)
            for name, value in re.findall(r"^multiraft_memory_(\S+) (\S+)$", text, re.M)}


def begin_put(stack: contextlib.ExitStack, node: Any, group: int, body: bytes) -> socket.socket:
    """Announces the whole of VALUE, sends `body`, and does not wait for the response."""
    client = stack.enter_context(socket.create_connection((node.address, node.api_port), 30))
    head = f"PUT /v1/groups/{group}/kv/k HTTP/1.1\r\nHost: h\r\n"
    head += f"Content-Length: {len(VALUE)}\r\n\r\n"
    with contextlib.suppress(ConnectionError):  # The node may refuse it before its body.
        client.sendall(head.encode() + body)
    return client


@pytest.mark.smoke
def test_PrintedBudgets_AreThoseOfTheRunningNode(new_cluster: Any) -> None:
    flags = ["-memory_mb=512", "-workers=2"]
    table = subprocess.check_output([BIN / "multiraft", "-memory_budgets", *flags], text=True)
    printed = {row[0]: int(row[2]) for row in map(str.split, table.splitlines()[1:])}
    metrics = memory_metrics(new_cluster(flags=flags).start(1)[1])
    assert printed.pop("parent") == int(metrics["parent_limit_bytes"]) >> 20
    assert printed == {name.split('"')[1]: int(value) >> 20 for name, value in metrics.items()
                       if name.startswith("budget_limit_bytes")}


def test_SeveralBudgetsWithRoom_WhoseSumHasNone_RefuseRequestsUntilTheClientsHaveGone(
    new_cluster: Any,
) -> None:
    cluster = start_with_stores(new_cluster(flags=[*STEADY, "-memory_mb=512", "-workers=4"]), 2)
    node, store = cluster[1], Store.create(cluster, [1])
    for group, members in {LOCAL_GROUP: [1], **dict.fromkeys(STUCK_GROUPS, [1, 2])}.items():
        assert node.ask("POST", "/v1/groups", {"id": group, "members": members}).status == 201
        node.write(group, "k", "v")
    cluster[2].signal(signal.SIGSTOP)
    key = f"/v1/groups/{LOCAL_GROUP}/kv/k"

    def is_used_up() -> bool:
        metrics = memory_metrics(node)
        return metrics["parent_used_bytes"] >= metrics["parent_limit_bytes"]

    def observe_full_node() -> tuple[Any, ...] | None:
        """Returns None if the stuck writes have timed out before all responses were collected."""
        with contextlib.ExitStack() as stack:
            # These uploads begin while there is room, so they can grow far beyond the parent.
            uploads = [begin_put(stack, node, LOCAL_GROUP, b"") for _ in range(19)]
            for group in STUCK_GROUPS:
                begin_put(stack, node, group, VALUE)
            for unfinished in uploads:
                with contextlib.suppress(ConnectionError):
                    unfinished.sendall(memoryview(VALUE)[:-1])
            if not is_used_up():
                return None
            upload = begin_put(stack, node, LOCAL_GROUP, b"")
            read = node.request("GET", key)
            call = store.post("kv/put", {"key": b64("k"), "value": b64("v" * 4096)})
            passing = [node.request("GET", path).status for path in ("/livez", "/v1/groups")]
            for method in "put", "deleterange":
                passing.append(store.post(f"kv/{method}", {"key": b64("k")})[0])
            passing.append(node.request("PUT", key + "-lock", b"renewed").status)
            with contextlib.closing(store.connect(1)) as probe:
                probe.request("GET", "/health")
                passing.append(probe.getresponse().status)
            metrics = memory_metrics(node)
            return (metrics, read, call, upload.recv(12), passing) if is_used_up() else None

    metrics, read, call, upload, passing = eventually(observe_full_node, "the parent is used up")
    for budget in ("requests", "writes_in_progress"):
        label = f'{{budget="{budget}"}}'
        used, limit = metrics["budget_used_bytes" + label], metrics["budget_limit_bytes" + label]
        assert len(VALUE) <= used <= limit < metrics["parent_limit_bytes"]
    assert read.status == 429 and "raise -memory_mb" in read.json()["detail"]
    assert call[0] == 503 and "raise -memory_mb" in call[1]["message"]
    assert upload.endswith(b"429")
    assert passing == [200, 200, 200, 200, 204, 200]
    assert metrics["parent_refusals_total"] >= 2

    cluster[2].signal(signal.SIGCONT)
    eventually(lambda: memory_metrics(node)["parent_used_bytes"] < 1 << 20, "the memory is free")
    assert node.request("PUT", key, VALUE).status == 204
    store.put("k", "v")
