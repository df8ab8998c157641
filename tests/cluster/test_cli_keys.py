"""Appends, local scans, spans and tuples, through multiraftctl."""

import json
import re
import subprocess
from collections.abc import Callable

import pytest
from harness import BIN, Cluster, Node
from test_backup import ctl
from test_backup_faults import one_node, proxy

FAILURE, USAGE, NOT_FOUND = 1, 2, 3


@pytest.fixture(scope="module")
def node(new_shared_cluster: Callable[..., Cluster]) -> Node:
    started: Node = one_node(new_shared_cluster)
    assert started.ask("POST", "/v1/ranges/split", {"keys": ["near/b", "span/c"]}).status == 200
    return started


def piped(node: Node, given: bytes, *words: str) -> bytes:
    command = [str(BIN / "multiraftctl"), "--endpoints", node.url, *words]
    return subprocess.run(command, input=given, stdout=subprocess.PIPE, check=True).stdout


def keys_of(node: Node, *words: str) -> list[str]:
    return str(ctl(node, "scan", "--keys-only", *words)).splitlines()


def test_Append_PrintsRisingKeys(node: Node) -> None:
    first = ctl(node, "append", "log/", "text", "--ttl", "1h").strip()
    assert re.fullmatch("log/[0-9a-f]{20}", first)
    assert "expires_at" in json.loads(ctl(node, "get", first, "-o", "json"))
    second = piped(node, bytes(range(256)), "append", "log/", "-").decode().strip()
    assert piped(node, b"", "get", second) == bytes(range(256))
    third = json.loads(ctl(node, "append", "log/", "", "-o", "json"))
    assert json.loads(ctl(node, "get", third["key"], "-o", "json"))["etag"] == third["etag"]
    body = json.dumps({"then": [{"append": {"prefix": "log/", "value": "v"}}]})
    fourth = json.loads(piped(node, body.encode(), "txn", "-"))["results"][0]["append"]
    assert keys_of(node, "log/") == [first, second, third["key"], fourth["key"]]


def test_Append_ToABlockedLogOrWithoutAPrefix_Fails(node: Node) -> None:
    ctl(node, "put", "blocked/00ff", "v")
    assert "log_blocked" in ctl(node, "append", "blocked/", "v", status=FAILURE)
    assert "prefix" in ctl(node, "append", "", "v", status=USAGE)


def test_LocalScan_SendsItsConsistencyWithEachPage(node: Node) -> None:
    for key in "near/a", "near/b":
        ctl(node, "put", key, "v")
    targets: list[str] = []
    with proxy(node, lambda _, target: targets.append(target)) as front:
        assert keys_of(front, "near/", "--consistency", "local") == ["near/a", "near/b"]
        assert ctl(front, "scan", "near/", "--count", "--consistency", "local") == "2\n"
    scans = [target for target in targets if target.startswith("/v1/kv")]
    assert len(scans) >= 2 and all("consistency=local" in target for target in scans), scans
    ctl(node, "scan", "--consistency", "local", "--snapshot", status=USAGE)


def test_DeletionOfASpan_NeedsBothBounds_AndSparesItsEnd(node: Node) -> None:
    for name in "abcd":
        ctl(node, "put", f"span/{name}", "v")
    bounds = ["--start", "span/b", "--end", "span/d"]
    for wrong in ([], ["--prefix"], bounds[:2], bounds[2:], ["span/a", *bounds],
                  ["--prefix", *bounds], ["--start", "span/b", "--end", ""],
                  ["--start", "", "--end", "span/d"], ["--start", "span/d", "--end", "span/b"]):
        ctl(node, "del", *wrong, status=USAGE)
    assert len(keys_of(node, "span/")) == 4
    ctl(node, "del", *bounds)
    assert keys_of(node, "span/") == ["span/a", "span/d"]


def test_Tuples_NameKeysAndSpans(node: Node) -> None:
    tuples = ['["ada"]', '["ada",9]', '["ada",10]', r'["ada\u0000x"]', '["adam",{"bytes":"ff"}]']
    for each in reversed(tuples):
        ctl(node, "put", "t/", "1", "--tuple", each)
    ctl(node, "put", "t/plain", "1")
    assert node.ask("GET", "/v1/kv/t/%02ada%00%15%09").body == b"1"
    assert keys_of(node, "t/", "--tuple", "[]") == [*tuples, "t/plain"]
    assert keys_of(node, "t/", "--tuple", '["ada"]', "--snapshot") == tuples[:3]
    assert ctl(node, "scan", "t/", "--tuple", '["ada"]', "--count") == "3\n"
    item = json.loads(ctl(node, "scan", "t/", "--tuple", '["ada",9]', "-o", "json"))
    assert item["tuple"] == ["ada", 9]

    assert ctl(node, "add", "t/", 2, "--tuple", '["ada",9]') == "3\n"
    ctl(node, "max", "t/", 7, "--tuple", '["ada",9]')
    assert ctl(node, "get", "t/", "--tuple", '["ada",9]') == "7"
    ctl(node, "del", "t/", "--tuple", '["ada"]')
    ctl(node, "get", "t/", "--tuple", '["ada"]', status=NOT_FOUND)
    assert keys_of(node, "t/", "--tuple", '["ada"]') == tuples[1:3]

    for wrong in "", "ada", "[1.5]":
        assert "--tuple" in ctl(node, "del", "t/", "--prefix", "--tuple", wrong, status=USAGE)
    ctl(node, "del", "t/", "--prefix", "--tuple", '["ada"]')
    assert keys_of(node, "t/", "--tuple", "[]") == [*tuples[3:], "t/plain"]
