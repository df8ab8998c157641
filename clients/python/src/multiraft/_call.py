"""The attempts of one call: retries and hedges that never apply a write twice."""

import math
import os
import ssl
from collections.abc import Awaitable

from . import _policy as policy
from ._addresses import NEVER, Address
from ._cluster import OldNode, OtherRequest, RefusedName, WrongCluster
from ._connection import Interrupted
from ._gate import Gate
from ._http import EncodedResponse
from ._messages import NotANode, Request, Response, Stamp, too_old
from ._policy import PROBE_AFTER_SECONDS
from ._pool import Exchange
from ._prober import TICK_SECONDS
from ._scope import Scope
from ._system import chance, log, now
from .errors import Error, InvalidRequest, OutcomeUnknown, Unavailable

# A larger body is an upload. It counts for at most the second size, so that several can run.
SMALL_BODY_BYTES = 64 << 10
UPLOAD_WEIGHT_MAX = 512 << 10
UPLOAD_CHECK_SECONDS = 0.1
# A call without a connection notices within this time that its client has been closed.
CLOSE_CHECK_SECONDS = 0.25


class Call:
    """One thread or task at a time runs proceed(). Any other one may call abandon()."""

    # Most calls never change these, so they are not set for each one.
    _is_abandoned = False
    _is_lost = False  # An attempt of the write has ended, and may have been applied.
    _may_retry = True
    _needs_turn = True
    _is_queued = False
    _needs_address = False
    _needs_new_connection = False
    _retry_at = NEVER
    _lane_slot_until = NEVER
    _retries = 0
    _hedges = 0
    _idempotency_key = ""
    _time_ms = 0
    _cluster_id: str | None = None  # Of the attempts that may have been applied.
    _refusal: Error | None = None
    _lane: Gate | None = None

    def __init__(self, scope: Scope, request: Request, time: float, deadline: float) -> None:
        self.scope = scope
        self._request = request
        self._started_at = time
        self._deadline = deadline
        self._replacements = scope.cluster.replacements
        self._is_upload = len(request.body or b"") > SMALL_BODY_BYTES
        self._open: list[Exchange] = []
        self._gates: list[Gate] = []
        self._tried: dict[Address, float] = {}
        self._waits: dict[Address, float] = {}  # How long the last failure of each has taken.
        self._failures: dict[str, OSError] = {}
        self._lines = "Multiraft-Leader-Wait: 250\r\n"
        for name, text in request.headers.items():
            self._lines += f"{name}: {text}\r\n"
        if stamp := request.stamp:
            self._is_lost = not request.is_new
            self._time_ms, self._cluster_id = stamp.time_ms, stamp.cluster
        if request.writes:
            self._idempotency_key = stamp.key if stamp else os.urandom(16).hex()
            self._lines += f"Idempotency-Key: {self._idempotency_key}\r\n"
        if request.failed_address:
            self._tried[request.failed_address] = time
            self._needs_new_connection = True

    async def proceed(self, until: float = math.inf) -> Response | None:
        """Returns a node's successful response, or raises an Error by the deadline.

        At `until` it returns None, and the attempts stay open for the next proceed().
        """
        runtime = self.scope.runtime
        try:
            if self._open:
                runtime.poll([attempt.connection for attempt in self._open])
            has_waited = False
            while True:
                time = now()
                if self._open and (response := self._collect(time)):
                    self._close_attempts()
                    return response
                self._check_end(time)
                if has_waited and time >= until:
                    self._needs_turn = True
                    return None
                has_waited = True
                if self._needs_turn and not self._open and time >= self._retry_at:
                    if not self._take_turn():
                        await self._gates[-1].wait(self, min(until, self._deadline))
                        continue
                await self._step(time, min(until, self._deadline))
        except BaseException:
            if self._open:
                self._close_attempts()
                self.scope.prober.remind()
            raise
        finally:
            self._leave_all()

    def abandon(self) -> None:
        self._is_abandoned = True
        for attempt in self._open.copy():
            self.scope.pool.discard(attempt.connection)

    def _check_end(self, time: float) -> None:
        scope = self.scope
        if self._is_abandoned or scope.pool.is_closed:
            self._refusal = InvalidRequest("the client is closed", "closed")
        elif self._has_lost_its_cluster():
            detail = "the cluster has been replaced by another one: start the operation again"
            self._refusal = Unavailable(detail, "wrong_cluster")
        elif time < self._deadline and (self._open or self._may_start(time)):
            return
        raise self._error()

    def _has_lost_its_cluster(self) -> bool:
        replacements = self.scope.cluster.replacements
        if replacements != self._replacements:
            # The new cluster does not know the idempotency key, and its responses do not count.
            if self._is_in_doubt():
                return True
            self._close_attempts()
            self._replacements = replacements
        return self._request.replacements not in (None, replacements)

    def _is_in_doubt(self) -> bool:
        is_awaited = any(attempt.connection.was_sent for attempt in self._open)
        return self._is_lost or self._request.writes and is_awaited

    def _may_start(self, time: float) -> bool:
        start_at = max(time, self._retry_at)
        return self._may_retry and policy.may_send(
            is_write=self._request.writes,
            is_first=not (self._retries or self._open),
            may_be_applied=self._is_in_doubt(),
            has_time=bool(self._time_ms),
            elapsed=start_at - self._started_at,
            left=self._deadline - start_at,
        )

    def _take_turn(self) -> bool:
        """Returns False while the call is queued at the last of its gates."""
        if self._gates and not self._is_queued:
            self._leave_all()
        scope, request = self.scope, self._request
        # A call that waits for its lane or for the link must not hold what other calls need.
        wanted = [(self._lane, 1)] if self._lane else []
        if self._is_upload:
            wanted.append((scope.uploads, min(len(request.body or b""), UPLOAD_WEIGHT_MAX)))
        if scope.slots and not self._lane:
            wanted.append((scope.slots, 1))
        for gate, weight in () if request.is_urgent else wanted:
            if gate not in self._gates:
                self._gates.append(gate)
            if not gate.enter(self, weight):
                self._is_queued = True
                return False
        self._needs_turn = self._is_queued = False
        return True

    def _leave_all(self) -> None:
        while self._gates:
            self._gates[-1].leave(self)
            self._gates.pop()

    def _leave(self, gate: Gate | None) -> None:
        if gate and gate in self._gates:
            gate.leave(self)
            self._gates.remove(gate)

    def _step(self, time: float, until: float) -> Awaitable[None]:
        """Starts an attempt if one is due. Returns the wait for the next thing to happen."""
        scope, prober = self.scope, self.scope.prober
        current = scope.cluster.current
        is_slow = bool(self._open or self._retries or self._needs_address) or current is None
        if self._open:
            self._observe(time)
        elif self._needs_turn and time < self._lane_slot_until:
            until = min(until, self._lane_slot_until)
        elif self._needs_turn:
            self._leave_all()
        if time >= prober.due_at or not current or time >= current.suspect_at:
            prober.tend()
        elif is_slow and prober.is_busy() or prober.needs_reader():
            prober.tend()

        start_at = self._next_start(time)
        if time >= start_at and (self._open or not self._needs_turn):
            patience = min(PROBE_AFTER_SECONDS, (self._deadline - self._started_at) / 4)
            address = prober.choose(self._tried, self._started_at, patience, time)
            self._needs_address = address is None
            if address:
                self._start(address, time)
                start_at = self._next_start(time)
            elif scope.cluster.seems_misconfigured(self._started_at):
                raise self._error()
            else:
                is_slow, start_at = True, time + self._tick(time)

        interval = PROBE_AFTER_SECONDS if self._open else CLOSE_CHECK_SECONDS
        until = min(until, start_at, time + interval)
        if self._open:
            if self._is_upload:
                until = min(until, time + UPLOAD_CHECK_SECONDS)
            until = min(until, self._keep_probing(time))
            if current := scope.cluster.current:
                until = min(until, current.suspect_at)
        own = [attempt.connection for attempt in self._open]
        if is_slow and prober.is_busy() or prober.needs_reader():
            until = min(until, time + self._tick(time))
            return scope.runtime.wait(own, until, prober.connections())
        return scope.runtime.wait(own, until)

    def _tick(self, time: float) -> float:
        """Nothing wakes a call when a lookup ends, or when another thread has read a probe."""
        return min(max((time - self._started_at) / 4, 0.001), TICK_SECONDS)

    def _observe(self, time: float) -> None:
        """Notes the progress of the open attempts, and gives back what they no longer need."""
        scope = self.scope
        for attempt in self._open:
            connection, address = attempt.connection, attempt.address
            is_uploading = self._is_upload and connection.is_uploading()
            if (self._is_upload or attempt.response.status) and connection.was_sent:
                silent_at = connection.active_at + PROBE_AFTER_SECONDS
                address.suspect_at = max(address.suspect_at, silent_at)
            if connection.was_sent and not is_uploading:
                self._leave(scope.uploads)
                slot_until = attempt.started_at + policy.slot_time(address.usual_seconds)
                if time + TICK_SECONDS >= slot_until:  # The call may wake slightly too early.
                    self._move_to_spare_slot()

    def _keep_probing(self, time: float) -> float:
        """Finds out whether the node of a slow attempt still lives. Returns when to do so again."""
        last = self._open[-1]
        due_at = max(last.connection.active_at, last.address.heard_at) + PROBE_AFTER_SECONDS
        if time < due_at:
            return due_at
        if not last.address.is_proxy:
            self.scope.prober.probe_if_silent(last.address)
        return math.inf

    def _move_to_spare_slot(self) -> None:
        scope = self.scope
        if scope.slots in self._gates and scope.spare_slots.try_enter(self, 1):
            self._gates.append(scope.spare_slots)
            self._leave(scope.slots)

    def _next_start(self, time: float) -> float:
        if not self._open:
            return self._retry_at
        if not (self._may_start(time) and self._has_room_for_hedge(time)):
            return math.inf
        hedge_at, needs_token = self._plan_hedge(time)
        token_at = self.scope.tokens.available_at if needs_token else NEVER
        return max(hedge_at, token_at, self._retry_at)

    def _plan_hedge(self, time: float) -> tuple[float, bool]:
        """Returns when the hedge is due, and whether it needs a token."""
        request, last = self._request, self._open[-1]
        address = last.address
        silent_since = max(attempt.connection.active_at for attempt in self._open)
        after, needs_token = policy.hedge(
            timeout=self._deadline - self._started_at,
            hedges=self._hedges,
            usual=address.usual_seconds,
            heard=address.heard_at - silent_since,
            was_sent=last.connection.was_sent,
            is_proxy=address.is_proxy,
            loses_requests=time < address.loses_requests_until,
            has_stalled=self.scope.cluster.has_stalled(address, time),
            are_all_down=self._are_addresses_down(),
            is_long_work=request.is_long_work,
            is_renewal=request.is_renewal,
            body_bytes=len(request.body or b""),
        )
        return silent_since + after, needs_token

    def _are_addresses_down(self) -> bool:
        return all(attempt.address.failure for attempt in self._open)

    def _has_room_for_hedge(self, time: float) -> bool:
        if len(self._open) == 1:
            return True
        address = self._open[1].address
        was_down = address.failure is not None or address.failed_at > self._open[0].started_at
        return policy.has_room(
            open=len(self._open),
            is_write=self._request.writes,
            is_in_doubt=self._is_lost,
            is_second_suspect=was_down or time < address.loses_requests_until,
        )

    def _start(self, address: Address, time: float) -> None:
        scope, request = self.scope, self._request
        cluster_id = scope.cluster.id
        if scope.cluster.replacements != self._replacements:
            return  # It has just changed, so _check_end() has to decide first.
        if request.stamp and request.stamp.cluster != cluster_id:
            detail = f"the write was sent to the cluster {self._cluster_id}: use a client for it"
            raise OutcomeUnknown(detail, "other_cluster")
        may_reuse = True
        if self._open:
            if self._plan_hedge(time)[1]:
                scope.tokens.take(time)
            self._make_room_for_hedge()
            may_reuse = address not in self._tried
        elif self._needs_new_connection and self._tried.get(address) == max(self._tried.values()):
            # If the address is a proxy, only a new connection can lead to another node.
            scope.pool.discard_last_used(address)
            may_reuse = False
        # The time is renewed until an attempt is in doubt, so that an outage does not make the
        # request older than what its group remembers.
        if request.writes and not (self._open or self._is_lost or request.stamp):
            if (offset := scope.cluster.time_offset(address)) is not None:
                self._time_ms, self._cluster_id = int((time + offset) * 1000), cluster_id
        scope.credentials.check(time)
        sender_lines, lines = scope.credentials.header_line, self._lines
        if self._time_ms:
            lines += f"Idempotency-Time: {self._time_ms}\r\n"
        lines += f"Multiraft-Timeout: {policy.node_timeout_ms(self._deadline - time)}\r\n"
        if cluster_id is not None:
            sender_lines += f"Multiraft-Cluster: {cluster_id}\r\n"
        if address.suspect_at == math.inf:
            address.suspect_at = time + PROBE_AFTER_SECONDS
        # A write without a time could not be retried, so the loss of a bundle would end its call.
        may_share = request.may_be_bundled and may_reuse and (self._time_ms or not request.writes)
        if scope.bundler and may_share and address.offers_bundles and not request.is_urgent:
            attempt = scope.bundler.send(address, request, sender_lines, lines)
        else:
            attempt = scope.pool.send(
                address, request.method, request.target, sender_lines + lines, request.body,
                may_reuse, request.is_stream,
            )
        self._open.append(attempt)
        self._tried[address] = time

    def _make_room_for_hedge(self) -> None:
        self._hedges += 1
        self._leave(self.scope.uploads)
        if self._request.writes and not self._time_ms:
            self._close_attempts()  # None has been sent, and only one may be.
        elif len(self._open) >= policy.OPEN_ATTEMPTS_MAX:
            # A proxy may have passed all to a frozen node. The oldest stays, as it may be slow.
            self._is_lost |= self._request.writes and self._open[1].connection.was_sent
            self.scope.pool.discard(self._remove(self._open[1]).connection)

    def _remove(self, attempt: Exchange) -> Exchange:
        self._open.remove(attempt)
        return attempt

    def _close_attempts(self) -> None:
        while self._open:
            self.scope.pool.discard(self._remove(self._open[-1]).connection)

    def _collect(self, time: float) -> Response | None:
        """Concludes the attempts that have ended, and returns a successful response."""
        for attempt in self._open.copy():
            parser = attempt.response
            if parser.is_complete or self._request.is_stream and parser.status == 200:
                response = self._take_response(self._remove(attempt), time)
                if response is None:
                    continue
                if response.status < 300:
                    self._note_service(attempt, time)
                    return response
                self._on_refusal(attempt, response, time)
            elif failure := attempt.connection.failure:
                self._on_failure(self._remove(attempt), failure, time)
        return None

    def _take_response(self, attempt: Exchange, time: float) -> Response | None:
        scope, parser = self.scope, attempt.response
        response = Response(attempt.address, parser.status, parser.fields)
        failure = scope.cluster.verify(attempt, time)
        if failure is None and self._request.is_stream and parser.status == 200:
            response.stream = attempt.connection
            return response
        if failure is None:
            response.body = parser.take_body()
            if self._request.returns_json or parser.status >= 300:
                failure = response.parse_document()
        if failure:
            self._on_failure(attempt, failure, time)
            return None
        scope.pool.give_back(attempt.connection)
        return response

    def _note_service(self, attempt: Exchange, time: float) -> None:
        """Learns from the attempt that has decided the call."""
        cluster, address = self.scope.cluster, attempt.address
        duration = time - attempt.started_at
        if not self._request.is_stream:  # That of a watch may have waited for the application.
            address.usual_seconds = policy.usual_time(address.usual_seconds, duration)
        if address is not cluster.current:
            self._note_rescue(attempt, time)
        if not self._open or (oldest := self._open[0]).started_at > attempt.started_at:
            return
        lesson = policy.on_overtaking(
            took=duration,
            silent=time - oldest.connection.active_at,
            is_same_address=oldest.address is address,
            is_reused=oldest.is_reused,
        )
        if lesson.earns_tokens:
            self.scope.tokens.reward()
        if lesson.loses_requests:
            address.loses_requests_until = time + policy.LOSS_MEMORY_SECONDS
        if lesson.closes_idle:
            self.scope.pool.discard_idle(oldest.address, oldest.started_at)

    def _note_rescue(self, served: Exchange, time: float) -> None:
        cluster, current = self.scope.cluster, self.scope.cluster.current
        # An older attempt does not count, or each call that an election has delayed would move the
        # client once more.
        if current is None or self._tried.get(current, NEVER) < cluster.used_since:
            return
        if current.node_key != served.address.node_key:
            older = [each.address for each in self._open if each.started_at < served.started_at]
            cluster.leave(current, time, current in older, self._waits.get(current, 0))
        cluster.use(served.address, time)

    def _on_failure(self, attempt: Exchange, failure: OSError, time: float) -> None:
        scope, connection, address = self.scope, attempt.connection, attempt.address
        log.debug("a request to %s has failed: %r", address, failure)
        scope.pool.discard(connection)
        self._failures[str(address)] = failure
        self._waits[address] = time - attempt.started_at
        damage = policy.on_failure(
            cause=self._cause_of(attempt, failure),
            is_write=self._request.writes,
            was_sent=connection.was_sent,
        )
        self._is_lost |= damage.is_in_doubt
        if damage.address == "probe":
            address.suspect_at = time
        elif damage.address == "down" and address.failure is not failure:
            scope.cluster.mark_down(address, failure, time)
        self._plan_retry(time, needs_new_connection=True)

    def _cause_of(self, attempt: Exchange, failure: OSError) -> policy.Cause:
        connection = attempt.connection
        has_new_files = self.scope.credentials.have_replaced(connection.tls, failure)
        if isinstance(failure, WrongCluster):
            is_refused = attempt.response.status == 421
            return "refused_by_other_cluster" if is_refused else "served_by_other_cluster"
        if isinstance(failure, OtherRequest):
            return "other_request"
        if isinstance(failure, NotANode):
            return "not_a_node"
        if connection.was_sent or has_new_files or isinstance(failure, Interrupted):
            return "broken"
        return "unreachable"

    def _on_refusal(self, attempt: Exchange, response: Response, time: float) -> None:
        reaction = policy.on_refusal(
            status=response.status,
            code=str(response.document["code"]),
            outcome=response.document.get("outcome", ""),
            is_write=self._request.writes,
            has_new_credentials=response.status == 401 and self._has_new_credentials(attempt),
        )
        self._is_lost |= reaction.is_in_doubt
        if reaction.action == "end":
            self._note_service(attempt, time)
            raise response.error()
        self._refusal = response.error()
        self._waits[attempt.address] = time - attempt.started_at
        if reaction.action == "await_others":
            self._may_retry = False
            return
        if reaction.needs_lane:
            if self._lane in self._gates:
                self._lane_slot_until = attempt.started_at + policy.LANE_SLOT_SECONDS
            self._lane = self.scope.lane(response.lane)
        asked = response.headers.get("retry-after", "")
        self._plan_retry(time, reaction.needs_new_connection, asked)

    def _has_new_credentials(self, attempt: Exchange) -> bool:
        credentials = self.scope.credentials
        credentials.reload()
        is_new_token = credentials.changed_at > attempt.started_at
        return is_new_token or credentials.tls is not attempt.connection.tls

    def _plan_retry(self, time: float, needs_new_connection: bool, asked: str = "") -> None:
        pause = policy.pause(failures=self._retries, retry_after=asked, chance=chance.random())
        # No timer could give the lane's slot back later, so the call waits for that itself.
        self._retry_at = max(time + pause, self._lane_slot_until)
        self._retries += 1
        self._needs_turn, self._needs_new_connection = True, needs_new_connection
        if not self._open:
            self._leave(self.scope.slots)
            self._leave(self.scope.spare_slots)
            self._leave(self.scope.uploads)

    def _error(self) -> Error:
        error = self._refusal or self._unreachable()
        if not self._is_in_doubt():
            return error
        if self._time_ms and self._cluster_id:
            self._request.stamp = Stamp(self._idempotency_key, self._time_ms, self._cluster_id)
        detail = (
            f"{error.detail}; the write may have been applied, or may still be, so calling again "
            "could apply it twice: if this error has a retry_text, pass that to retry()"
        )
        return OutcomeUnknown(detail, error.code, error.request_id)

    def _unreachable(self) -> Error:
        cluster = self.scope.cluster
        failures = {str(each.address): TimeoutError("no response in time") for each in self._open}
        known = failures | self._failures | ({} if cluster.current else cluster.failures())
        if not known:
            return Unavailable("the call has timed out: raise the timeout, or send less", "timeout")

        def has(kind: type[OSError]) -> bool:
            return any(isinstance(failure, kind) for failure in known.values())

        if has(OldNode) and not cluster.current:
            return too_old()
        code, advice = "unreachable", "check the endpoints and that the nodes are running"
        if has(WrongCluster) and not cluster.current:
            code, advice = "wrong_cluster", "check the endpoints and the id of the cluster"
        elif has(ssl.SSLCertVerificationError):
            code, advice = "tls", "check that ca is the cluster's CA certificate, and the host name"
        elif has(ssl.SSLError):
            code, advice = "tls", "check that the nodes use TLS and accept the client certificate"
        causes = "; ".join(f"{address}: {failure}" for address, failure in known.items())
        if has(RefusedName) and not cluster.current:
            return Unavailable(f"the node does not accept this host name ({causes})", code)
        if has(EncodedResponse):
            advice = "turn off compression in the proxy, which ignores Accept-Encoding: identity"
            return Unavailable(f"cannot read the response ({causes}): {advice}", "encoded_response")
        if cluster.current and not self._failures and not self._are_addresses_down():
            advice = "raise the timeout, or check the load and the health of the nodes"
            return Unavailable(f"the cluster is reachable, but slow ({causes}): {advice}", code)
        return Unavailable(f"no node of the cluster responds ({causes}): {advice}", code)
