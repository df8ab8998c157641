"""The busiest and the largest ranges of the whole keyspace, and numbered pages of ranges."""

import json
import os
import signal
from typing import Any

import pytest
from credentials import run_ctl
from harness import STEADY, Cluster, Node, eventually

BOUNDARIES = [f"k{n:02}" for n in range(1, 25)]
SIZES_KIB = {"k20": 900, "k03": 500, "k11": 200}


def get(node: Node, path: str) -> Any:
    answer = node.ask("GET", path)
    assert answer.status == 200, answer
    return answer.json()


def starts_of(ranges: list[dict[str, Any]]) -> list[str]:
    return [each["start"] for each in ranges]


def lead_from(cluster: Cluster, key: str, leader: int) -> None:
    def is_led() -> bool:
        (found,) = get(cluster[1], f"/v1/ranges?key={key}")["ranges"]
        if found["leader"] != leader:
            cluster[1].request("POST", f"/v1/groups/{found['id']}/leader?forward=1", {"id": leader})
        return bool(found["leader"] == leader)

    eventually(is_led, f"node {leader} leads {key}")


@pytest.fixture(scope="module")
def cluster(new_shared_cluster: Any) -> Cluster:
    """It has 25 ranges, and each node leads one of the three large ones."""
    started: Cluster = new_shared_cluster(flags=STEADY).start(3)
    first = started[1]

    def voters() -> int:
        ranges = get(first, "/v1/ranges")["ranges"]
        return sum(member["type"] == "voter" for each in ranges for member in each["members"])

    eventually(lambda: voters() == 3, "the first range has its voters")
    assert first.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert first.ask("POST", "/v1/ranges/split", {"keys": BOUNDARIES}).status == 200
    for leader, (key, kib) in enumerate(SIZES_KIB.items(), start=1):
        assert first.ask("PUT", f"/v1/kv/{key}", os.urandom(kib * 1024)).status == 204
        lead_from(started, key, leader)
    return started


def wait_largest(node: Node) -> None:
    def largest() -> list[tuple[str, int]]:
        ranges = get(node, "/v1/ranges/top?limit=3")["largest"]
        return [(each["start"], each["leader"]) for each in ranges]

    expected = [(key, leader) for leader, key in enumerate(SIZES_KIB, start=1)]
    eventually(lambda: largest() == expected, "the largest ranges are ranked")


@pytest.mark.smoke
def test_LargestRanges_OfDifferentLeaders_AreRankedByEachNode(cluster: Cluster) -> None:
    for node in cluster:
        wait_largest(node)
    words = ["--endpoints", cluster[2].url, "range", "list"]
    assert '"k20"' in run_ctl([*words, "--largest", 1], 0).splitlines()[1]
    listed = json.loads(run_ctl([*words, "--largest", 2, "--output", "json"], 0))
    assert (starts_of(listed["ranges"]), listed["missing_nodes"]) == (["k20", "k03"], [])
    assert "1 to 100" in run_ctl([*words, "--largest", 101], 2)
    assert "only one" in run_ctl([*words, "--largest", 1, "--busiest", 1], 2)


def test_BusiestRange_IsListedFirst(cluster: Cluster) -> None:
    def is_first() -> bool:
        for _ in range(20):
            cluster[1].ask("PUT", "/v1/kv/k17", b"v")
        table = run_ctl(["--endpoints", cluster[3].url, "range", "list", "--busiest", 1], 0)
        return '"k17"  "k18"' in table

    eventually(is_first, "the range with the writes is the busiest")


def test_NumberedPages_CoverAllRanges_WithTheirMeasurements(cluster: Cluster) -> None:
    def pages() -> list[Any]:
        return [get(cluster[2], f"/v1/ranges?limit=10&page={number}") for number in (1, 2, 3)]

    eventually(lambda: all("size_bytes" in each for page in pages() for each in page["ranges"]),
               "each leader has reported its ranges")
    assert [(page["page"], page["total"]) for page in pages()] == [(1, 25), (2, 25), (3, 25)]
    assert [start for page in pages() for start in starts_of(page["ranges"])] == ["", *BOUNDARIES]
    for query, number, start in [("page=9", 3, "k20"), ("page_of=k19x", 2, "k10"),
                                 ("page_of=k20", 3, "k20"), ("page_of=a", 1, "")]:
        page = get(cluster[2], f"/v1/ranges?limit=10&{query}")
        assert (page["page"], page["ranges"][0]["start"]) == (number, start), query


@pytest.mark.parametrize("query", [
    "?page=0", "?page=1&page_of=a", "?page=1&node=1", "?page_of=a&start=b", "/top?limit=0",
    "/top?limit=101"])
def test_WrongParameters_AreRefused(cluster: Cluster, query: str) -> None:
    assert cluster[1].request("GET", f"/v1/ranges{query}").status == 400


def test_NodeThatHangs_IsNamed_AndTheOthersAreStillRanked(cluster: Cluster) -> None:
    wait_largest(cluster[1])
    cluster[3].signal(signal.SIGSTOP)
    try:
        eventually(lambda: get(cluster[1], "/v1/ranges/top")["missing_nodes"] == [3],
                   "node 3 is missing")
        table = run_ctl(["--endpoints", cluster[1].url, "range", "list", "--largest", 1], 0)
        assert '"k20"' in table
        assert "node 3 has not reported" in table
    finally:
        cluster[3].signal(signal.SIGCONT)
