"""Which cluster the client uses, which addresses belong to it, and whose response has arrived."""

import collections
import hashlib
import ipaddress
import math
import os
import socket
import ssl
import threading

from . import _policy as policy
from ._addresses import NEVER, Address, Endpoint
from ._departures import Departures
from ._http import ResponseParser
from ._messages import foreign_response, parse_object
from ._pool import Exchange
from ._settings import HostPort, parse_endpoint
from ._system import log
from ._values import Json

LEARNED_MAX = 8
VOTE_SECONDS = 0.25
REPLACEMENT_PROBES = 5
REPLACEMENT_SECONDS = 2
# With these, a node may refuse a request whose headers it has not read, and close the connection.
UNREAD_CODES = (
    "malformed_http", "target_too_long", "header_too_large", "bad_expectation", "timeout",
    "too_many_connections",
)


class WrongCluster(ConnectionError):
    """A node of another cluster has responded."""


class RefusedName(ConnectionError):
    """A node does not accept the host name of an endpoint."""


class OldNode(ConnectionError):
    """A node is so old that it would ignore the headers of a request."""


class OtherRequest(ConnectionError):
    """The response has the id of another request."""


CONFIGURATION_ERRORS = (
    ConnectionRefusedError, socket.gaierror, ssl.SSLCertVerificationError, WrongCluster, OldNode
)


def is_unread_refusal(response: ResponseParser) -> bool:
    if response.status < 400 or not response.closes:
        return False
    return (parse_object(response.peek_body()) or {}).get("code") in UNREAD_CODES


class Cluster:
    """All threads and event loops of a client share it. `lock` guards the lists of endpoints."""

    def __init__(self, endpoints: list[HostPort], named: str | None, discovery: bool) -> None:
        self.lock = threading.RLock()
        self.id = named
        self.is_chosen = named is not None
        self.replacements = 0  # How often the client has followed a replacement.
        self.current: Address | None = None
        self.used_since = NEVER
        self.departures = Departures()
        self.given = [Endpoint(each, is_given=True) for each in dict.fromkeys(endpoints)]
        self.learned: list[Endpoint] = []
        self.has_discovery = discovery
        self.next_discovery_at = NEVER
        self.is_named = named is not None
        # It stays true, because the nodes at the given addresses may be removed from the cluster.
        self._may_learn = False
        # A name that a node advertises, while its lookup decides about learning from this list.
        self._advertised: tuple[Endpoint, list[Json], Address] | None = None
        self._seed = os.urandom(16)
        self._has_been_used = False
        self._first_vote_at = math.inf

    def after_fork(self) -> None:
        """The threads of the parent are gone, and the child makes its own choice of an address."""
        self.lock = threading.RLock()
        self.current, self._seed = None, os.urandom(16)
        if self._advertised:
            self._advertised, self.next_discovery_at = None, NEVER
        for endpoint in self.endpoints():
            endpoint.lookup = None
        for address in self.addresses():
            address.heard_at = address.next_probe_at = NEVER

    def endpoints(self) -> list[Endpoint]:
        return self.given + self.learned

    def addresses(self) -> list[Address]:
        return [address for endpoint in self.endpoints() for address in endpoint.addresses]

    def is_resolving(self) -> bool:
        return bool(self._advertised) or any(endpoint.lookup for endpoint in self.endpoints())

    def collect_lookups(self) -> None:
        for endpoint in self.endpoints():
            endpoint.collect()
        if self._advertised:
            name, nodes, source = self._advertised
            name.collect()
            if not name.lookup:
                self._advertised = None
                if self._given_places() & {each.ip_and_port for each in name.addresses}:
                    self._may_learn = True
                    self.learn(nodes, source)

    def rank(self, node_key: str) -> bytes:
        """It is random, differs between clients, and never changes."""
        return hashlib.sha256(self._seed + node_key.encode()).digest()

    def pick_nearest(self, addresses: list[Address]) -> Address:
        """Returns the one with the highest rank of those that are equally near."""
        farthest = min(each.distance for each in addresses) + policy.EQUAL_SECONDS
        near = [each for each in addresses if each.distance <= farthest]
        return max(near, key=lambda each: self.rank(each.node_key))

    def use(self, address: Address, time: float) -> None:
        address.suspect_at = math.inf
        self.current, self.used_since, self._has_been_used = address, time, True
        self.departures.note_return(address, time)

    def leave(
        self, address: Address, time: float, is_silent: bool = False, waited: float = 0
    ) -> None:
        """Avoids its node for a pause."""
        self.departures.keep_only(self.addresses())
        self.departures.add(address, time, is_silent, waited)

    def has_stalled(self, address: Address, time: float) -> bool:
        """An early hedge helps only if there is another node."""
        return self.departures.has_stalled(address, time) and any(
            each.node and not each.failure and each.node_key != address.node_key
            for each in self.addresses()
        )

    def mark_down(self, address: Address, failure: OSError, time: float) -> None:
        log.debug("%s is down: %r", address, failure)
        address.fail(failure, time)
        if address is self.current:
            self.current = None
            self.leave(address, time, is_silent=isinstance(failure, TimeoutError))

    def is_up(self, address: Address) -> bool:
        # A node that has no cluster yet refuses every request that names one.
        return self.is_chosen and address.cluster in (None, self.id) and address.failure is None

    def time_offset(self, address: Address) -> float | None:
        if address.time_offset is not None:
            return address.time_offset
        # A node that has just started may not know the time yet.
        offsets = (each.time_offset for each in self.addresses() if self.is_up(each))
        return next((offset for offset in offsets if offset is not None), None)

    def verify(self, exchange: Exchange, time: float, is_probe: bool = False) -> OSError | None:
        """Learns from a response, or returns the reason why it must be discarded."""
        address, response = exchange.address, exchange.response
        fields = response.fields
        node = fields.get("multiraft-served-by")
        if "server" in fields or "via" in fields or node and node != (address.node or node):
            address.is_proxy = True
        if node is None:
            return foreign_response(response.status)
        address.node = node
        is_mismatch = fields.get("x-request-id", exchange.id) != exchange.id
        if is_mismatch and is_unread_refusal(response):
            pass  # The node has had to make up an id.
        elif is_probe:
            address.replaces_ids = is_mismatch
        elif is_mismatch and not address.replaces_ids:
            return OtherRequest("the response belongs to another request")

        cluster = fields.get("multiraft-cluster")
        if is_probe or cluster:
            if cluster != address.cluster:
                address.cluster, address.foreign_probes, address.time_offset = cluster, 0, None
            if cluster and cluster != self.id and self.is_chosen:
                # Without an id, the nodes had no cluster yet.
                self.id = self.id or (cluster if address.is_given else None)
                if self.id not in (None, cluster):
                    return self._reject(address, time, is_probe)
        if "multiraft-time" in fields and fields["multiraft-time"].isdecimal():
            # The response to a probe may have waited for the next call to read it.
            if time - exchange.started_at < 1 or time - address.probed_at > 60:
                address.time_offset = int(fields["multiraft-time"]) / 1000 - time
        address.hear(time)
        return None

    def mismatch(self, other: str | None) -> WrongCluster:
        return WrongCluster(f"it belongs to the cluster {other}, not to {self.id}")

    def _reject(self, address: Address, time: float, is_probe: bool) -> OSError:
        failure = self.mismatch(address.cluster)
        self.mark_down(address, failure, time)
        if is_probe and address.is_given and not self.is_named:
            own_heard_at = max(each.heard_at for each in self.addresses())
            if not address.foreign_probes or address.foreign_since <= own_heard_at:
                address.foreign_probes, address.foreign_since = 0, time
            address.foreign_probes += 1
            if self._is_replaced_by(address.cluster, own_heard_at):
                self._follow(address.cluster)
        return failure

    def _is_replaced_by(self, cluster: str | None, own_heard_at: float) -> bool:
        def agrees(address: Address) -> bool:
            return (
                address.cluster == cluster
                and isinstance(address.failure, WrongCluster)
                and address.foreign_probes >= REPLACEMENT_PROBES
                and own_heard_at < address.foreign_since <= address.failed_at - REPLACEMENT_SECONDS
            )

        # A name may have addresses at which no node has ever listened, such as ::1 for localhost.
        known = [[each for each in endpoint.addresses if each.node] for endpoint in self.given]
        return all(addresses and all(map(agrees, addresses)) for addresses in known)

    def _follow(self, cluster: str | None) -> None:
        log.warning("the cluster %s has been replaced by %s, which is now used", self.id, cluster)
        self.replacements += 1
        self.id, self.current, self.learned = cluster, None, []
        self.next_discovery_at, self._advertised = NEVER, None
        self.departures.keep_only([])
        for address in self.addresses():
            address.foreign_probes, address.next_probe_at, address.probed_at = 0, NEVER, NEVER

    def count_votes(self, time: float, is_awaiting_more: bool) -> None:
        """Chooses the cluster, as soon as enough of the given addresses have responded."""
        voters = [each for each in self.addresses() if each.probed_at > NEVER and not each.failure]
        if not voters:
            return
        self._first_vote_at = min(self._first_vote_at, time)
        votes = collections.Counter(each.cluster for each in voters if each.cluster)
        winner = max(votes, key=votes.__getitem__, default=None)  # In a tie, the first one.

        def agrees(endpoint: Endpoint) -> bool:
            named = [each.cluster for each in endpoint.addresses if not each.failure]
            return winner is not None and 2 * named.count(winner) > len(named)

        has_majority = 2 * sum(map(agrees, self.given)) > len(self.given)
        if has_majority or not is_awaiting_more or time >= self._first_vote_at + VOTE_SECONDS:
            self.id, self.is_chosen = winner, True
            for address in voters:
                if address.cluster not in (None, winner):
                    self._reject(address, time, is_probe=False)

    def learn(self, nodes: list[Json], source: Address) -> None:
        """Takes the list of /v1/nodes, as `source` has returned it."""
        known = {endpoint.host_port: endpoint for endpoint in self.learned}
        given = self._given_places()
        # In a large cluster, the ranks make each client learn other nodes.
        nodes = sorted(
            nodes, key=lambda node: (node["state"] == "live", self.rank(str(node["id"]))),
            reverse=True,
        )
        listed = [parse_endpoint(node["api_address"], source.endpoint.host) for node in nodes]
        own = next((each for each, node in zip(listed, nodes) if node["self"]), None)
        has_same_port = own is not None and own.port == source.endpoint.port
        self._may_learn = self._may_learn or policy.learns(
            is_listed=not given.isdisjoint(listed),
            is_loopback=ipaddress.ip_address(source.socket_address[0]).is_loopback,
            has_same_port=has_same_port,
            is_proxy=source.is_proxy,
        )
        if not self._may_learn:
            if own and has_same_port:
                self._advertised = Endpoint(own, is_given=False), nodes, source
                self._advertised[0].look_up()
            return
        others = [each for each in dict.fromkeys(listed) if each and each not in given]
        others.sort(key=lambda each: each != source.endpoint)  # The client must keep its node.
        self.learned = [known.get(each) or Endpoint(each, False) for each in others[:LEARNED_MAX]]

    def _given_places(self) -> set[HostPort]:
        resolved = {each.ip_and_port for each in self.addresses() if each.is_given}
        return resolved | {endpoint.host_port for endpoint in self.given}

    def forget_early_failures(self, since: float) -> None:
        """Until the cluster has been reached, each call finds out for itself."""
        if not self._has_been_used:
            for endpoint in self.given:
                if endpoint.failure and endpoint.looked_up_at < since:
                    endpoint.look_up()
                for address in endpoint.addresses:
                    if address.failed_at < since:
                        address.next_probe_at = NEVER

    def seems_misconfigured(self, since: float) -> bool:
        """The cluster has never been reached, and waiting would not help with any endpoint."""

        def is_hopeless(endpoint: Endpoint) -> bool:
            if not endpoint.addresses:
                return endpoint.failure is not None and endpoint.looked_up_at >= since
            if any(not each.failure or each.failed_at < since for each in endpoint.addresses):
                return False
            failures = [each.failure for each in endpoint.addresses]
            if any(isinstance(each, TimeoutError) for each in failures):
                return False
            return any(isinstance(each, CONFIGURATION_ERRORS) for each in failures)

        return not self._has_been_used and all(map(is_hopeless, self.given))

    def failures(self) -> dict[str, OSError]:
        """Why each of the given endpoints cannot be used."""
        failures: dict[str, OSError] = {}
        for endpoint in self.given:
            if not endpoint.addresses:
                slow = TimeoutError("the name was not resolved in time")
                failures[str(endpoint.host_port)] = endpoint.failure or slow
            for address in endpoint.addresses:
                failures[str(address)] = address.failure or TimeoutError("no response in time")
        return failures
