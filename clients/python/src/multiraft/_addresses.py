"""Endpoints, the lookups of their names, and what the client knows about each of their addresses.

Threads update an Address without a lock. A race costs at most a needless probe or hedge.
"""

import ipaddress
import math
import socket
import threading
from typing import Any

from ._settings import HostPort
from ._system import backoff, now, reraise_if_foreign

ADDRESSES_PER_NAME_MAX = 32
LOOKUP_SECONDS = 60
LOOKUP_AFTER_FAILURE_SECONDS = 1
SURVEY_REQUESTS = 5
ROUND_TRIPS_MAX = 4 * SURVEY_REQUESTS
NEVER = -math.inf


class Address:
    """One IP address of an endpoint."""

    def __init__(self, endpoint: HostPort, is_given: bool, family: int, socket_address: Any):
        self.endpoint = endpoint
        self.host_header = str(endpoint)
        self.first_lines = f"Host: {endpoint}\r\nAccept-Encoding: identity\r\n"  # Of each request.
        self.is_given = is_given
        self.family = family
        self.socket_address = socket_address

        self.failure: OSError | None = None  # Why the address is down.
        self.failed_at = NEVER
        self.heard_at = NEVER
        self.probed_at = NEVER  # When a probe has last succeeded.
        self.suspect_at = math.inf  # When an unanswered request calls for a probe.
        self.next_probe_at = NEVER
        self._failures = 0

        self.cluster: str | None = None  # The one that it has last named.
        self.foreign_probes = 0  # How many in a row have named the same other cluster.
        self.foreign_since = NEVER
        # The cluster's time minus now(). A node that has just started may not know it.
        self.time_offset: float | None = None

        self.node: str | None = None
        self.is_proxy = False
        self.replaces_ids = False
        self.loses_requests_until = NEVER
        self.offers_bundles = False
        # True after a node has accepted a bundle, and False after a proxy has responded instead.
        self.passes_bundles: bool | None = None
        self.bundles_paused_until = NEVER
        self.bundle_pause_seconds = 1  # After the next bundle that fails.
        self.usual_seconds = 0.0
        self.round_trips: tuple[float, ...] = ()  # The seconds of its last probes.

    def __str__(self) -> str:
        ip = self.socket_address[0]
        return self.host_header if ip == self.endpoint.host else f"{self.host_header} at {ip}"

    @property
    def node_key(self) -> str:
        """The same for all addresses of a node. A proxy counts as a node of its own."""
        return self.node if self.node and not self.is_proxy else str(self)

    @property
    def ip_and_port(self) -> HostPort:
        return HostPort(*self.socket_address[:2])

    @property
    def distance(self) -> float:
        return min(self.round_trips, default=math.inf)

    def note_round_trip(self, seconds: float) -> None:
        self.round_trips = (*self.round_trips, seconds)[-ROUND_TRIPS_MAX:]

    def hear(self, time: float) -> None:
        self.heard_at, self.suspect_at, self.failure = time, math.inf, None

    def pass_probe(self, time: float) -> None:
        self.probed_at, self._failures = time, 0

    def fail(self, failure: OSError, time: float) -> None:
        self.failure, self.failed_at = failure, time
        self.next_probe_at = time + backoff(self._failures, longest=0.5)
        self._failures += 1


class Endpoint:
    """A host and port. Its name is resolved by a thread, which no call has to outlive."""

    def __init__(self, host_port: HostPort, is_given: bool) -> None:
        self.host_port = host_port
        self.is_given = is_given
        self.addresses: list[Address] = []
        self.failure: OSError | None = None
        self.looked_up_at = NEVER
        self.lookup: Lookup | None = None
        try:
            family = socket.AF_INET6 if ":" in host_port.host else socket.AF_INET
            self._take([(family, (str(ipaddress.ip_address(host_port.host)), host_port.port))])
            self.looked_up_at = math.inf
        except ValueError:
            pass

    def refresh(self, time: float) -> None:
        """Starts a lookup if the result is old, or if its addresses fail."""
        is_failing = all(address.failure for address in self.addresses)
        age_max = LOOKUP_AFTER_FAILURE_SECONDS if is_failing else LOOKUP_SECONDS
        if time - self.looked_up_at >= age_max:
            self.look_up()

    def look_up(self) -> None:
        if self.lookup is None and self.looked_up_at != math.inf:
            self.lookup = Lookup(self.host_port)

    def collect(self) -> None:
        """Takes the result of a lookup that has ended. After a failure the old result stays."""
        if self.lookup and self.lookup.has_ended():
            lookup, self.lookup = self.lookup, None
            self.failure, self.looked_up_at = lookup.failure, lookup.ended_at
            if lookup.found:
                self._take(lookup.found)

    def _take(self, found: list[tuple[int, Any]]) -> None:
        known = {address.socket_address: address for address in self.addresses}
        self.addresses = [
            known.get(where) or Address(self.host_port, self.is_given, family, where)
            for family, where in list(dict.fromkeys(found))[:ADDRESSES_PER_NAME_MAX]
        ]


class Lookup:
    def __init__(self, host_port: HostPort) -> None:
        self.found: list[tuple[int, Any]] = []
        self.failure: OSError | None = None
        self.ended_at = math.inf
        self._thread = threading.Thread(
            target=self._run, args=host_port, name="multiraft-lookup", daemon=True
        )
        try:
            self._thread.start()
        except RuntimeError as error:  # For example, Python starts no thread while it exits.
            reraise_if_foreign(error)
            self._run(*host_port)

    def has_ended(self) -> bool:
        # A thread that still needs the interpreter at a fork in C can hang the child.
        return not self._thread.is_alive()

    def _run(self, host: str, port: int) -> None:
        try:
            found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
            self.found = [(entry[0], entry[4]) for entry in found]
        except UnicodeError:
            self.failure = socket.gaierror("the host name is not valid")
        except OSError as error:
            if threading.current_thread() is not self._thread:
                reraise_if_foreign(error)
            self.failure = error.with_traceback(None)
        finally:
            self.ended_at = now()
