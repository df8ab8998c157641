"""Decides which address an attempt goes to, by probes and by discovering the other nodes.

Probes and discovery belong to no call. Any call that waits drives them, and so does an event loop.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass

from ._addresses import NEVER, Address
from ._cluster import Cluster, OldNode, RefusedName
from ._connection import Connection, Interrupted
from ._credentials import Credentials
from ._messages import parse_object
from ._policy import (
    ADDRESSES_AT_ONCE, DOWN_AFTER_SECONDS, FRESH_SECONDS, PROBE_OPEN_SECONDS, PROBES_PER_ADDRESS,
)
from ._pool import Exchange, Pool
from ._runtime import Runtime
from ._survey import Survey
from ._system import chance, log, now, reraise_if_foreign
from ._values import Json

# How long a retry waits for the probe of an address that it has not tried.
ALTERNATIVE_WAIT_SECONDS = 0.25
# The interval of discovery, and of the probe that corrects the drift against the cluster's time.
REFRESH_SECONDS = 60
TICK_SECONDS = 0.05


@dataclass(eq=False, slots=True)
class Errand:
    """A request that the client makes for itself."""

    exchange: Exchange
    is_probe: bool  # Otherwise it asks for the list of nodes.
    is_overdue: bool = False


class Prober:
    def __init__(
        self, cluster: Cluster, pool: Pool, runtime: Runtime, credentials: Credentials
    ) -> None:
        self.due_at = NEVER  # When a call has to run tend(), even if all is well.
        self._cluster = cluster
        self._pool = pool
        self._runtime = runtime
        self._credentials = credentials
        self._errands: list[Errand] = []
        self._survey = Survey(cluster, pool)
        self._first_discovery_at = NEVER
        self._next_sweep_at = NEVER
        self._has_reminder = False

    def connections(self) -> list[Connection]:
        own = [errand.exchange.connection for errand in self._errands.copy()]
        return own + self._survey.connections()

    def is_busy(self) -> bool:
        return bool(self._errands or self._survey.open) or self._cluster.is_resolving()

    def needs_reader(self) -> bool:
        """Without an event loop, a survey's times are right only if the calls wait for it too."""
        return bool(self._survey.open) and self._runtime.is_blocking

    def choose(
        self, tried: dict[Address, float], since: float, patience: float, time: float
    ) -> Address | None:
        """Returns None if the call has to wait. It began at `since`, and `tried` has the times of
        its attempts. It waits at most `patience` for work that only later calls need."""
        cluster = self._cluster
        current = cluster.current
        if current and not tried and time >= self._first_discovery_at + patience:
            return current
        with cluster.lock:
            ready = [each for each in cluster.addresses() if self._is_ready(each, time)]
            chance.shuffle(ready)
            if not ready:
                cluster.forget_early_failures(since)
                self._search(time, is_urgent=True)
                return None
            is_avoided = cluster.departures.is_avoided
            welcome = [each for each in ready if not is_avoided(each, time)]
            if (current := cluster.current) is None:
                if not welcome and self._awaits(lambda each: not is_avoided(each, time), time):
                    return None
                cluster.use(current := cluster.pick_nearest(welcome or ready), time)
                self.due_at = NEVER
                if self._discover(current, time):
                    self._first_discovery_at = time
            # An application may make one call, and its next one only after the node has failed.
            if time < self._first_discovery_at + patience:
                if cluster.is_resolving() or not all(each.is_probe for each in self._errands):
                    return None
                self._first_discovery_at = NEVER
            asked = {each.node_key: tried[each] for each in sorted(tried, key=tried.__getitem__)}
            if current.node_key not in asked:
                return current
            if all(each.node_key in asked for each in welcome):
                if self._awaits(lambda each: each.node_key not in asked, time):
                    return None
            return min(ready, key=lambda each: (
                asked.get(each.node_key, NEVER), each not in welcome, tried.get(each, NEVER)
            ))

    def _is_ready(self, address: Address, time: float) -> bool:
        if address is self._cluster.current:
            return True
        is_recent = time - address.heard_at < FRESH_SECONDS and self._is_fresh(address, time)
        return is_recent and self._cluster.is_up(address)

    def _is_fresh(self, address: Address, time: float) -> bool:
        """While calls succeed, they need not wait for the periodic probe."""
        return time - address.probed_at < REFRESH_SECONDS * (1 + (time - address.heard_at < 1))

    def _awaits(self, is_better: Callable[[Address], bool], time: float) -> bool:
        """Probes the other addresses. Returns whether a better one may be ready very soon."""
        self._search(time, is_urgent=False)
        probes = [errand.exchange for errand in self._errands if errand.is_probe]
        return any(
            time < probe.started_at + ALTERNATIVE_WAIT_SECONDS
            for probe in probes
            if not probe.address.failure and is_better(probe.address)
        )

    def _search(self, time: float, is_urgent: bool) -> None:
        """Probes the addresses that are not ready. It is urgent if none is."""
        cluster = self._cluster
        for endpoint in cluster.endpoints():
            endpoint.refresh(time)
        wanted = [each for each in cluster.addresses() if self._wants_probe(each, time, is_urgent)]
        chance.shuffle(wanted)
        wanted.sort(key=lambda each: (bool(each.failure), not each.is_given, each.failed_at))
        busy = sum(errand.is_probe and not errand.is_overdue for errand in self._errands)
        for address in wanted[:max(ADDRESSES_AT_ONCE - busy, 0)]:
            if len(probes := self._probes_of(address)) >= PROBES_PER_ADDRESS:
                self._drop(probes[1])  # The oldest stays, as the link may be slow.
            self._probe(address)

    def _wants_probe(self, address: Address, time: float, is_urgent: bool) -> bool:
        if self._is_ready(address, time) or time < address.next_probe_at:
            return False
        probes = self._probes_of(address)
        if not is_urgent:
            return not probes and time >= address.failed_at + FRESH_SECONDS
        if not self._cluster.is_chosen and not address.failure and address.probed_at > NEVER:
            return False  # It has voted.
        # A proxy may have passed the earlier probes to a frozen node.
        return all(each.is_overdue for each in probes)

    def _probes_of(self, address: Address) -> list[Errand]:
        return [e for e in self._errands if e.is_probe and e.exchange.address is address]

    def probe_if_silent(self, address: Address) -> None:
        with self._cluster.lock:
            if not (address.failure or self._probes_of(address)) and now() >= address.next_probe_at:
                self._probe(address)

    def _probe(self, address: Address) -> None:
        self._credentials.check(now())
        exchange = self._pool.send(address, "GET", "/livez", may_reuse=False)
        self._begin(Errand(exchange, is_probe=True))

    def _begin(self, errand: Errand) -> None:
        self._errands.append(errand)
        self.due_at = min(self.due_at, errand.exchange.started_at + TICK_SECONDS)
        self.remind()

    def remind(self) -> None:
        """Lets an event loop continue the work after the calls have ended."""
        if not self._has_reminder:
            self._has_reminder = True
            self._runtime.call_later(TICK_SECONDS, self._on_reminder)

    def _on_reminder(self) -> None:
        self._has_reminder = False
        if not self._pool.is_closed:
            self.tend()
            current = self._cluster.current
            if self._errands or self._survey.open or current and current.suspect_at != math.inf:
                self.remind()

    def tend(self) -> None:
        """Takes the results that have arrived, and starts what is due."""
        cluster = self._cluster
        with cluster.lock:
            self._runtime.poll(self.connections())
            time = now()
            cluster.collect_lookups()
            for errand in self._errands.copy():
                self._check(errand, time)
            if not cluster.is_chosen:
                cluster.count_votes(time, self._awaits_votes())
            self.due_at = self._tend_current(time)
            self._survey.tend(time)
            self.due_at = min(self.due_at, self._survey.due_at)
            if self._survey.open:
                self.remind()
            if self.is_busy():
                self.due_at = min(self.due_at, time + TICK_SECONDS)

    def _awaits_votes(self) -> bool:
        is_unasked = (each.probed_at == each.failed_at for each in self._cluster.addresses())
        return self._cluster.is_resolving() or any(is_unasked)

    def _tend_current(self, time: float) -> float:
        """Returns when it has to run again."""
        cluster = self._cluster
        current = cluster.current
        if current is None:
            return NEVER
        if current not in cluster.addresses() or not self._is_fresh(current, time):
            cluster.current = None
            return NEVER
        if time >= current.suspect_at:
            current.suspect_at = math.inf
            for probe in self._probes_of(current):
                if probe.exchange.started_at < current.heard_at:
                    self._drop(probe)  # Its silence can no longer show that the address is down.
            if not self._probes_of(current):
                self._probe(current)
        elif time >= current.probed_at + REFRESH_SECONDS and not self._probes_of(current):
            if time >= current.next_probe_at:
                self._probe(current)
        for endpoint in cluster.endpoints():
            if current in endpoint.addresses:
                endpoint.refresh(time)
        self._discover(current, time)
        if time >= self._next_sweep_at:
            self._next_sweep_at = time + 1
            self._pool.discard_expired(cluster.addresses())
        return time + 1

    def _drop(self, errand: Errand) -> None:
        self._errands.remove(errand)
        self._pool.discard(errand.exchange.connection)

    def _check(self, errand: Errand, time: float) -> None:
        exchange = errand.exchange
        connection, address = exchange.connection, exchange.address
        is_expired = time >= exchange.started_at + PROBE_OPEN_SECONDS
        if errand.is_probe and is_expired:
            self._drop(errand)  # If it has a response that nobody has read, that is too old.
        elif exchange.response.is_complete:
            self._errands.remove(errand)
            if failure := self._cluster.verify(exchange, time, errand.is_probe):
                self._pool.discard(connection)
                self._on_failure(errand, failure, time)
            else:
                self._pool.give_back(connection, idle_max=1)
                if errand.is_probe:
                    self._on_probe(exchange, time)
                else:
                    self._on_nodes(exchange)
        elif connection.failure or is_expired:
            failure = connection.failure or TimeoutError("no response in time")
            self._drop(errand)
            self._on_failure(errand, failure, time)
        elif errand.is_probe and not errand.is_overdue:
            # The silence starts at the last step, which may have waited for a call to drive it.
            if time >= connection.active_at + DOWN_AFTER_SECONDS:
                errand.is_overdue = True
                if address.heard_at < exchange.started_at:
                    self._cluster.mark_down(address, TimeoutError("no response in time"), time)

    def _on_failure(self, errand: Errand, failure: OSError, time: float) -> None:
        address, connection = errand.exchange.address, errand.exchange.connection
        if not errand.is_probe:
            log.debug("the discovery at %s has failed: %r", address, failure)
            self._cluster.next_discovery_at = min(self._cluster.next_discovery_at, time + 1)
        elif isinstance(failure, Interrupted) or failure is address.failure:
            pass
        elif self._credentials.have_replaced(connection.tls, failure):
            pass  # The next probe uses the new files.
        elif not connection.was_sent or address.heard_at < errand.exchange.started_at:
            self._cluster.mark_down(address, failure, time)
        else:
            address.next_probe_at = time + TICK_SECONDS

    def _on_probe(self, exchange: Exchange, time: float) -> None:
        cluster, address = self._cluster, exchange.address
        status = exchange.response.status
        if status != 200:
            problem = document_of(exchange)
            kind = RefusedName if problem.get("code") == "unknown_host" else ConnectionError
            failure = kind(f"/livez has returned status {status}: {problem.get('detail', '')}")
            cluster.mark_down(address, failure, time)
            return
        address.offers_bundles = exchange.response.fields.get("multiraft-bundles") == "true"
        if not (address.offers_bundles or address.cluster):
            cluster.mark_down(address, OldNode("the node is older than release 0.5.0"), time)
            return
        address.note_round_trip(exchange.connection.active_at - exchange.started_at)
        address.pass_probe(time)

    def _discover(self, address: Address, time: float) -> bool:
        is_due = self._cluster.has_discovery and time >= self._cluster.next_discovery_at
        if is_due:
            self._cluster.next_discovery_at = time + REFRESH_SECONDS
            lines = self._credentials.header_line
            if self._cluster.id is not None:
                lines += f"Multiraft-Cluster: {self._cluster.id}\r\n"
            self._begin(Errand(self._pool.send(address, "GET", "/v1/nodes", lines), is_probe=False))
        return is_due

    def _on_nodes(self, exchange: Exchange) -> None:
        if exchange.response.status == 403:
            self._cluster.next_discovery_at = math.inf  # The user lacks the role monitor.
            return
        try:
            self._cluster.learn(document_of(exchange)["nodes"], exchange.address)
        except (LookupError, TypeError) as error:
            reraise_if_foreign(error)
            log.debug("%s has not listed the nodes: %r", exchange.address, error)


def document_of(exchange: Exchange) -> Json:
    return parse_object(exchange.response.take_body()) or {}
