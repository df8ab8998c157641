"""A standard EventSource misses nothing across restarts and partitions, or is told so."""

import http.client
import itertools
import json

import pytest
from harness import eventually
from test_range_watches import split, start

QUIET = "a/quiet"


class EventSource:
    """As the HTML standard has it, behind a proxy that passes over nodes that are down."""

    def __init__(self, nodes, path):
        self.nodes, self.path, self.last_id = itertools.cycle(nodes), path, None
        self.events = self.read()
        assert next(self.events)[0] == "progress" and self.last_id is not None

    def read(self):
        for node in self.nodes:
            headers = {"Accept": "text/event-stream"}
            if self.last_id is not None:
                headers["Last-Event-ID"] = self.last_id
            connection = http.client.HTTPConnection(node.address, node.api_port, timeout=40)
            try:
                connection.request("GET", self.path, headers=headers)
            except ConnectionRefusedError:
                continue
            response, fields = connection.getresponse(), {}
            assert response.status == 200, f"it gives up for good: {response.read()}"
            assert response.headers["Content-Type"].startswith("text/event-stream")
            for line in response:
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    fields[name] = value
                    continue
                self.last_id = fields.get("id", self.last_id)
                yield fields["event"], json.loads(fields["data"])
                fields = {}
            connection.close()

    def take(self, kind):
        events = itertools.islice(self.events, 200)
        return next(data for name, data in events if name == kind)


def put(node, space, key):
    assert node.ask("PUT", f"{space}/kv/{key}", b"v").status == 204


@pytest.mark.parametrize("watcher_is_member", [True, False])
def test_RollingRestart_WatchesOfQuietKeysGoOn(new_cluster, watcher_is_member):
    cluster, inside, outside = start(new_cluster)
    members = [node for node in cluster if node is not outside]
    split(cluster, inside, ["m"])
    created = inside.ask("POST", "/v1/groups", {"id": 7, "members": [n.id for n in members]})
    assert created.status == 201
    cluster.wait_serving(7, [node.id for node in members])
    entrance = inside if watcher_is_member else outside
    nodes = [entrance, *(node for node in members if node is not entrance)]
    paths = ["/v1/groups/7/watch?prefix=a/&forward=1", "/v1/watch?prefix=a/"]
    paths.append("/v1/watch?start=a/&end=z0")
    # Watches through a node without replicas begin at different members.
    sources = [EventSource(nodes, path) for path in paths for _ in members]
    for node in reversed(members):
        for space in ("/v1/groups/7", "/v1"):
            for key in ("0/busy", "zz/busy"):
                put(node, space, key)
        assert node.stop() == 0
        node.start().wait_ready()
        cluster.wait_serving(7, [node.id])
    for space in ("/v1/groups/7", "/v1"):
        put(inside, space, QUIET)
    for source in sources:
        assert source.take("put")["key"] == QUIET


@pytest.mark.long
def test_NodeThatIsCutOff_EndsItsWatches_AndSaysWhy(separate_cluster):
    cluster, network = separate_cluster(3)
    split(cluster, cluster[1], ["m"])
    paths = ("/v1/groups/1/watch", "/v1/watch?prefix=a/", "/v1/watch")
    moving = [EventSource([cluster[3], cluster[2]], path) for path in paths]
    staying = EventSource([cluster[3]], paths[0])
    network.isolate(3)
    for space in ("/v1/groups/1", "/v1"):
        put(cluster[1], space, QUIET)
    assert staying.take("unavailable")["code"] == "unavailable"
    for source in moving:
        assert source.take("put")["key"] == QUIET
    assert cluster[3].request("GET", paths[0], timeout=30).status == 503
    network.heal()
    eventually(lambda: cluster[3].leader_of(1), "node 3 is back")
    assert staying.take("put")["key"] == QUIET
