"""Watches, while their cluster returns to an earlier state or is replaced."""

import shutil
import time

import pytest
from driver import at_once
from fault_proxy import Fault, problem
from harness import STEADY


def put(node, key, value):
    response = node.ask("PUT", "/v1/kv/" + key, value)
    assert response.status == 204, response
    return int(response.headers["ETag"].strip('"'))


def write_until(node, etag, key="visits", value=b""):
    while put(node, key, value) < etag:
        pass


class Watchers:
    """For each driver, a plain watch and one that keeps a copy. Both have seen all of Tuesday."""

    def __init__(self, drivers, node, proxy):
        self.proxy = proxy
        clients = [driver.open([proxy.address]) for driver in drivers]
        self.plain = [db.watch(prefix=b"price/") for db in clients]
        self.copies = {db.watch(prefix=b"price/", initial=True): {} for db in clients}
        # Tuesday's keys must come from the stream, so that they advance the position of each watch.
        self.follow_until(b"price/tea")
        write_until(node, put(node, "visits", b"") + 30)
        self.etag_of_cake = put(node, "price/cake", b"tuesday")
        write_until(node, self.etag_of_cake + 100)
        put(node, "price/tea", b"tuesday")
        self.position = put(node, "price/soup", b"tuesday")
        for watch in self.plain:
            while watch.next()["key"] != b"price/soup":
                pass
        self.follow_until(b"price/soup")
        proxy.plan.choose = lambda request: Fault.DROP_REQUEST
        proxy.break_connections()

    def follow_until(self, key):
        def follow(watch):
            copy = self.copies[watch]
            while key not in copy:
                event = watch.next(wait=60)
                assert event, f"{watch.language} has {copy}"
                if event["type"] == "delete":
                    del copy[event["key"]]
                else:
                    copy[event["key"]] = event["value"]

        at_once(follow, self.copies)

    def check_against(self, node):
        """The node has Monday's tea and Wednesday's cake."""
        self.proxy.lead_to(node.api_port)
        self.proxy.plan.choose = lambda request: None
        for error in at_once(lambda watch: watch.failure("next", wait=60), self.plain):
            assert error.kind == "Compacted", error
        # The second key is written after the new listing, so it follows all differences.
        for key in b"price/x", b"price/y":
            put(node, key.decode(), b"")
            self.follow_until(key)
        expected = {b"cake": b"wednesday", b"tea": b"monday", b"x": b"", b"y": b""}
        expected = {b"price/" + key: value for key, value in expected.items()}
        for watch, copy in self.copies.items():
            assert copy == expected, watch.language
            watch.unwatch()


@pytest.fixture
def node(new_cluster):
    node = new_cluster(flags=STEADY).start(1)[1]
    put(node, "price/tea", b"monday")
    return node


def restart(node, meanwhile, flags=()):
    assert node.stop() == 0
    meanwhile()
    node.start(flags).wait_ready()


@pytest.mark.parametrize("is_flagged", [
    pytest.param(True, id="as documented", marks=pytest.mark.smoke),
    pytest.param(False, id="without the flag"),
])
def test_Watches_AcrossARestore_FailOrReportTheDifference(drivers, node, new_proxy, is_flagged):
    def restore():
        shutil.rmtree(node.state_dir)
        copy.rename(node.state_dir)

    copy = node.state_dir.with_name("copy")
    restart(node, lambda: shutil.copytree(node.state_dir, copy))
    watchers = Watchers(drivers, node, new_proxy(node))
    restart(node, restore, [f"-restored_at={int(time.time())}"] * is_flagged)
    # Without the flag, the key gets its old etag with another value, and the watches are ahead of
    # the cluster. With the flag, the cluster is ahead of them.
    write_until(node, watchers.etag_of_cake, "price/cake", b"wednesday")
    watchers.check_against(node)


def test_Watches_AcrossANewCluster_FailOrReportTheDifference(drivers, node, new_cluster, new_proxy):
    watchers = Watchers(drivers, node, new_proxy(node))
    node.kill()
    successor = new_cluster(flags=STEADY).start(1)[1]
    put(successor, "price/tea", b"monday")
    # The key gets its old etag with another value, and the cluster overtakes the watches.
    write_until(successor, watchers.etag_of_cake, "price/cake", b"wednesday")
    write_until(successor, watchers.position + 10)
    watchers.check_against(successor)


@pytest.mark.smoke
def test_Watch_WithAShortTimeout_LearnsThatItsHistoryIsGone(drivers, cluster, new_proxy, prefix):
    """While a member is down, a node needs five seconds to find that nobody has the changes."""

    def check(driver):
        def respond_late(request):
            if not request.header("Last-Event-ID"):
                return None
            has_time = int(request.header("Multiraft-Timeout")) > 6000
            return problem(410, "compacted") if has_time else problem(503, "unavailable")

        proxy = new_proxy(cluster.nodes[1], choose=respond_late)
        db = driver.open([proxy.address], timeout=5)
        watch = db.watch(prefix=prefix)
        proxy.break_connections()
        assert watch.failure("next", wait=30).kind == "Compacted", driver.language

    at_once(check, drivers)
