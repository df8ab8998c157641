"""Three nodes that advertise their fault proxies, so that clients cannot go around them."""

import os
from typing import Any

from driver import Client, Driver
from fault_proxy import FaultProxy, Plan
from harness import PORTS, Cluster, eventually


class ProxiedCluster:
    def __init__(self, nodes: Cluster) -> None:
        self.nodes = nodes
        self.plan = Plan()
        self.proxies = []
        for node_id in 1, 2, 3:
            node = nodes.add(node_id, join=nodes[1] if node_id > 1 else None)
            self.proxies.append(FaultProxy(PORTS.take(), node.api_port, self.plan))
            node.flags.append(f"-advertise_api={self.proxies[-1].address}")
        self.endpoints = [proxy.address for proxy in self.proxies]
        nodes.start_added()
        eventually(
            lambda: all("Multiraft-Time" in n.request("GET", "/livez").headers for n in nodes),
            "all nodes offer the cluster's time",
        )

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """Sends a request past the proxies. It must be safe to apply twice."""
        response = self.nodes[1].ask(method, path, body)
        assert response.status < 300, response
        return response

    def put_all(self, keys: list[bytes], value: str) -> None:
        for first in range(0, len(keys), 1000):
            puts = [{"put": {"key": key.decode(), "value": value}} for key in keys[first:][:1000]]
            self.ask("POST", "/v1/txn", {"then": puts})

    def split(self, *keys: bytes) -> None:
        body = {"keys": [key.decode() for key in keys]}
        response = self.nodes[1].ask("POST", "/v1/ranges/split", body, again=(409, 503, 504))
        assert response.status == 200, response

    def address_used_by(self, db: Client) -> str:
        key = os.urandom(8).hex().encode()
        db.put(key, key, ttl=60)
        return [request.via for request in self.plan.requests if request.body == key][-1]

    def open_at(self, proxy: FaultProxy, driver: Driver, **options: Any) -> Client:
        """Returns a client that knows all endpoints, and has chosen this one."""

        def attempt() -> Client | None:
            db = driver.open(self.endpoints, **options)
            return db if self.address_used_by(db) == proxy.address else None

        db: Client = eventually(attempt, f"a client for {driver.language} uses {proxy.address}")
        return db

    def heal(self) -> None:
        self.plan = Plan()
        for proxy in self.proxies:
            proxy.plan = self.plan

    def close(self) -> None:
        for proxy in self.proxies:
            proxy.close()
