"""A small request on large stored values takes little memory, whichever pins cover them."""

import concurrent.futures

import pytest
from clock import SANITIZED
from contents import get_json
from harness import STEADY, eventually
from history import Snapshot, create_feed
from test_budgets import MEMORY_MIB, peak_mib

pytestmark = pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")

FLAGS = [*STEADY, f"-memory_mb={MEMORY_MIB}", "-split_ops=0"]
KEYS = [f"documents/{n:02}" for n in range(50)]
DOCUMENT = b"v" * (8 << 20)
REPLACE_ALL = {"ops": [{"put": {"key": key, "value": "archived"}} for key in KEYS]}


def store_documents(node, query=""):
    for key in KEYS:
        assert node.ask("PUT", f"/v1/kv/{key}{query}", DOCUMENT).status == 204


def feed_state(node):
    return get_json(node, "/v1/feeds/all")["state"]


@pytest.fixture
def node(new_cluster):
    made = new_cluster(flags=FLAGS).start(1)[1]
    yield made
    assert peak_mib(made) < MEMORY_MIB


@pytest.mark.smoke
def test_BatchBeyondTheSavingLimit_IsApplied_AndItsPinsAreLost(node):
    store_documents(node)
    create_feed(node, "all")
    create_feed(node, "others", prefix="others/")
    with Snapshot(node, prefix="documents/") as snapshot:
        assert node.ask("POST", "/v1/batch", REPLACE_ALL).status == 200
        assert node.request("GET", f"/v1/kv/{KEYS[0]}?snapshot={snapshot.id}").status == 410
    assert node.request("GET", f"/v1/kv/{KEYS[-1]}").body == b"archived"
    eventually(lambda: feed_state(node) == "lost", "the feed is reported as lost")
    assert get_json(node, "/v1/feeds/others")["state"] == "active"
    dropped = 'multiraft_history_pins_dropped_total{reason="space"}'
    eventually(lambda: node.metric(dropped) == 2, "both drops are counted")


def test_ConcurrentSmallPuts_KeepTheSnapshot(node):
    store_documents(node)
    with Snapshot(node, prefix="documents/") as snapshot:
        with concurrent.futures.ThreadPoolExecutor(len(KEYS)) as pool:
            responses = pool.map(lambda key: node.ask("PUT", f"/v1/kv/{key}", b""), KEYS)
            assert {response.status for response in responses} == {204}
        for key in KEYS[::7]:
            assert node.ask("GET", f"/v1/kv/{key}?snapshot={snapshot.id}").body == DOCUMENT


def test_ValuesThatExpireTogether_KeepTheFeed(node):
    create_feed(node, "all")
    store_documents(node, "?ttl=3")
    eventually(lambda: get_json(node, "/v1/kv?count_only=true")["count"] == 0, "all expire", 60)
    assert feed_state(node) == "active"
