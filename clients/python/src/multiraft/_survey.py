"""Measures the distances of the addresses, and moves the client to a nearer or preferred node."""

import math
from dataclasses import dataclass, field

from . import _policy as policy
from ._addresses import SURVEY_REQUESTS, Address
from ._cluster import Cluster
from ._connection import Connection
from ._departures import Departure
from ._pool import Exchange, Pool
from ._system import chance, log

SURVEY_SECONDS_MAX = 2


@dataclass(eq=False, slots=True)
class Measurement:
    exchange: Exchange
    seconds: list[float] = field(default_factory=list)


class Survey:
    """Its failures mark no address as down. The caller of tend() holds the lock of the cluster."""

    def __init__(self, cluster: Cluster, pool: Pool) -> None:
        self.due_at = math.inf  # When the next survey starts, or the running one ends.
        self.open: list[Measurement] = []
        self._cluster = cluster
        self._pool = pool
        self._medians: dict[Address, float] = {}  # Of the complete measurements.
        self._pause: float = policy.SURVEY_PAUSE_SECONDS_MIN
        self._count = 0
        self._departure: Departure | None = None  # The last one that has hastened the surveys.

    def connections(self) -> list[Connection]:
        return [each.exchange.connection for each in self.open.copy()]

    def tend(self, time: float) -> None:
        current = self._cluster.current
        if current and self.due_at == math.inf:
            self.due_at = time + self._pause
        departure = self._cluster.departures.latest
        if departure and departure is not self._departure and not self.open:
            self._departure, self._pause = departure, min(self._pause, departure.pause)
            self.due_at = min(self.due_at, departure.until)
        if self.open:
            for measurement in self.open.copy():
                self._check(measurement, time)
            if not self.open:
                self._conclude(time)
        elif current and time >= self.due_at:
            self._start(current, time)

    def _start(self, current: Address, time: float) -> None:
        cluster = self._cluster
        others = []
        for endpoint in cluster.endpoints():
            endpoint.refresh(time)
            others += [each for each in endpoint.addresses if each is not current]
        if not others or cluster.id is None:
            self._conclude(time)
            return
        chance.shuffle(others)
        self.due_at = time + SURVEY_SECONDS_MAX
        for address in current, *others[:policy.ADDRESSES_AT_ONCE - 1]:
            # The idle connection to the current address is for the call that is about to start.
            self.open.append(Measurement(self._send(address, may_reuse=address is not current)))

    def _send(self, address: Address, may_reuse: bool = True) -> Exchange:
        return self._pool.send(address, "GET", "/readyz", may_reuse=may_reuse)

    def _check(self, measurement: Measurement, time: float) -> None:
        exchange, seconds, cluster = measurement.exchange, measurement.seconds, self._cluster
        address, connection, response = exchange.address, exchange.connection, exchange.response
        if not (connection.has_ended() or time >= self.due_at):
            return
        self.open.remove(measurement)
        is_ready = response.is_complete and response.status == 200 and time < self.due_at
        if not is_ready or response.fields.get("multiraft-cluster") != cluster.id:
            if response.status == 503:
                address.round_trips = ()
            self._pool.discard(connection)
            return
        seconds.append(connection.active_at - exchange.started_at)
        address.note_round_trip(seconds[-1])
        self._pool.give_back(connection)
        if len(seconds) < SURVEY_REQUESTS:
            self.open.append(Measurement(self._send(address), seconds))
        elif cluster.verify(exchange, time, is_probe=True) is None:
            address.pass_probe(time)
            self._medians[address] = sorted(seconds)[SURVEY_REQUESTS // 2]

    def _conclude(self, time: float) -> None:
        cluster, current = self._cluster, self._cluster.current
        medians, self._medians = self._medians, {}
        self._pause = policy.next_survey_pause(self._pause)
        self.due_at = time + self._pause
        if current and (better := self._better_than(current, medians, time)):
            address = cluster.pick_nearest(better)
            log.debug("the client moves from %s to %s", current, address)
            if current.distance == math.inf:  # It is not ready.
                cluster.leave(current, time)
            cluster.use(address, time)
        self._count += 1

    def _better_than(
        self, current: Address, medians: dict[Address, float], time: float
    ) -> list[Address]:
        cluster = self._cluster
        usable = [
            each for each in medians
            if cluster.is_up(each) and not cluster.departures.is_avoided(each, time)
        ]
        nearer = [a for a in usable if policy.is_clearly_nearer(medians[a], current.distance)]
        least, rank = min(a.distance for a in (current, *usable)), cluster.rank(current.node_key)
        return nearer or [
            each for each in usable
            if policy.spreads(
                surveys=self._count, distance=each.distance, least=least,
                outranks=cluster.rank(each.node_key) > rank,
            )
        ]
