"""The one way to the cluster: failover, timeouts, and retries that never apply a write twice."""

import logging
import math
import os
import socket
import ssl
from dataclasses import dataclass, field

from ._endpoints import Endpoint, Endpoints
from ._messages import Request, Response, foreign_response
from ._pool import Pool
from ._runtime import Runtime, Stop, backoff, now
from ._settings import Address, Settings
from .errors import Error, InvalidRequest, OutcomeUnknown, Unavailable

ATTEMPT_SECONDS = 2.0
ATTEMPT_SECONDS_MIN = 0.25
CHECK_SECONDS = 60
UPLOAD_BYTES_PER_SECOND = 1 << 20
RESPONSE_BYTES_MAX = 128 << 20
CONFIGURATION_ERRORS = (ConnectionRefusedError, socket.gaierror, ssl.SSLCertVerificationError)

log = logging.getLogger("multiraft")


@dataclass(slots=True)
class Call:
    """What the attempts of one call share."""

    deadline: float
    patience: float  # An attempt ends after this many seconds of silence.
    timeouts: int = 0
    is_in_doubt: bool = False  # An attempt of the write may have been applied.
    refusal: Error | None = None
    failures: dict[Address, OSError] = field(default_factory=dict)

    def timeout(self, upload_bytes: int = 0) -> float:
        left = self.deadline - now()
        if left <= 0:
            raise TimeoutError
        return min(left, self.patience + upload_bytes // UPLOAD_BYTES_PER_SECOND)

    def note_failure(self, address: Address, failure: OSError) -> None:
        if not isinstance(failure, TimeoutError):
            self.failures[address] = failure
            return
        self.failures.setdefault(address, TimeoutError("no response in time"))
        # One timeout suggests a frozen node. More of them suggest a slow cluster.
        self.timeouts += 1
        if self.timeouts > 1:
            self.patience *= 2

    def error(self) -> Error:
        error = self.refusal or self._unreachable()
        if not self.is_in_doubt:
            return error
        detail = "the write may have been applied, so read the keys before you retry it: "
        return OutcomeUnknown(detail + error.detail, error.code, error.request_id)

    def _unreachable(self) -> Error:
        if not self.failures:
            return Unavailable("the call has reached its timeout", "timeout")
        causes = "; ".join(f"{address}: {failure}" for address, failure in self.failures.items())
        code, advice = "unreachable", "check the endpoints and that the nodes are running"
        if any(isinstance(each, ssl.SSLCertVerificationError) for each in self.failures.values()):
            code, advice = "tls", "check that ca is the cluster's CA certificate, and the host name"
        elif any(isinstance(each, ssl.SSLError) for each in self.failures.values()):
            code, advice = "tls", "check that the nodes use TLS and accept the client certificate"
        return Unavailable(f"no node responds ({causes}): {advice}", code)


class Caller:
    def __init__(self, settings: Settings, runtime: Runtime) -> None:
        self.runtime = runtime
        self.timeout = settings.timeout
        self.pool = Pool(runtime, settings.tls)
        self.before_close: set[Stop] = set()
        self._credentials = settings.credentials
        self._endpoints = Endpoints(settings.addresses)
        self._has_reached_node = False
        self._cluster_id: str | None = None
        self._next_discovery = -math.inf
        # The cluster's time minus now(). Clusters below version 4 do not offer their time.
        self._time_offset: float | None = None

    async def close(self) -> None:
        try:
            for stop in self.before_close.copy():
                await stop()
        finally:
            self.pool.close()

    def fail(self, endpoint: Endpoint) -> None:
        self._endpoints.fail(endpoint)
        # If the endpoint is a proxy, only a new connection can lead to another node.
        self.pool.discard_idle(endpoint.address)

    async def call(self, request: Request, deadline: float | None = None) -> Response:
        """Returns a node's successful response, or raises an Error by the deadline."""
        started = now()
        deadline = started + self.timeout if deadline is None else deadline
        patience = max(min(ATTEMPT_SECONDS, (deadline - started) / 3), ATTEMPT_SECONDS_MIN)
        call = Call(deadline, patience)
        if request.writes:
            request.headers["Idempotency-Key"] = os.urandom(16).hex()
        attempts = 0
        while now() < deadline:
            if self.pool.is_closed or (request.is_abandoned and request.is_abandoned()):
                call.refusal = InvalidRequest("the client is closed", "closed")
                break
            try:
                end_turn = await self.runtime.take_turn(deadline - now())
            except TimeoutError:
                break
            try:
                response = await self._attempt(request, call)
            finally:
                end_turn()
            if response is not None:
                if response.status < 300:
                    return response
                call.refusal = response.error()
                if not response.is_temporary():
                    break
                if response.status == 429:
                    # New connections would add to the node's load.
                    self._endpoints.fail(response.endpoint)
                else:
                    self.fail(response.endpoint)
            # Without the time of its first attempt, a late retry could be applied again.
            if call.is_in_doubt and "Idempotency-Time" not in request.headers:
                break
            pause = backoff(attempts) + (response.retry_after if response else 0)
            if now() + pause >= deadline or self._seems_misconfigured(call):
                break
            attempts += 1
            await self._pause(pause)
        raise call.error()

    async def _pause(self, seconds: float) -> None:
        end = now() + seconds
        while not self.pool.is_closed and (left := end - now()) > 0:
            await self.runtime.sleep(min(left, ATTEMPT_SECONDS_MIN))

    def _seems_misconfigured(self, call: Call) -> bool:
        """No node has ever responded, and no endpoint accepts a connection."""
        return not self._has_reached_node and all(
            isinstance(call.failures.get(endpoint.address), CONFIGURATION_ERRORS)
            for endpoint in self._endpoints.given
        )

    async def _attempt(self, request: Request, call: Call) -> Response | None:
        endpoint = self._endpoints.current
        started = now()
        was_in_doubt = call.is_in_doubt
        try:
            if started - endpoint.checked_at > CHECK_SECONDS:
                await self._check(endpoint, call)
            # The time is renewed until an attempt is in doubt, so that an outage does not make the
            # request older than what its group remembers.
            if request.writes and not was_in_doubt and self._time_offset is not None:
                request.headers["Idempotency-Time"] = str(int((now() + self._time_offset) * 1000))
            response = await self._exchange(endpoint, request, call)
        except OSError as failure:
            log.debug("a request to %s has failed: %r", endpoint.address, failure)
            call.note_failure(endpoint.address, failure)
            self.fail(endpoint)
            return None
        except BaseException:
            # An application that always cancels before our timeout must also leave a frozen node.
            if now() - started > ATTEMPT_SECONDS_MIN:
                self._endpoints.fail(endpoint)
            raise
        if request.writes and response.status >= 300:
            call.is_in_doubt = response.leaves_doubt() or was_in_doubt and not response.is_verdict()
        return response

    async def _check(self, endpoint: Endpoint, call: Call) -> None:
        """Learns the cluster's time, and keeps writes away from a node that is frozen already."""
        probe = await self._exchange(endpoint, Request("GET", "/livez"), call, is_anonymous=True)
        if probe.status != 200:
            raise ConnectionError(str(probe.error()))
        # From the client's network, an advertised address may lead to a different cluster.
        if endpoint.is_learned:
            cluster = await self._get(endpoint, "/v1/cluster", call)
            if cluster.document.get("id") != self._cluster_id:
                raise ConnectionError("the node has not confirmed that it belongs to this cluster")
        if now() >= self._next_discovery:
            try:
                await self._discover(endpoint, call)
            except TimeoutError:
                self._next_discovery = -math.inf
                raise
        endpoint.checked_at = now()

    async def _discover(self, endpoint: Endpoint, call: Call) -> None:
        self._next_discovery = now() + CHECK_SECONDS
        cluster = await self._get(endpoint, "/v1/cluster", call)
        if cluster.status == 403:
            self._next_discovery = math.inf  # The user lacks the role monitor.
        elif cluster.status == 200:
            self._cluster_id = cluster.document["id"]
            nodes = await self._get(endpoint, "/v1/nodes", call)
            if nodes.status == 200:
                self._endpoints.learn(nodes.document["nodes"], endpoint.address)

    async def _get(self, endpoint: Endpoint, target: str, call: Call) -> Response:
        return await self._exchange(endpoint, Request("GET", target, returns_json=True), call)

    async def _exchange(
        self, endpoint: Endpoint, request: Request, call: Call, is_anonymous: bool = False
    ) -> Response:
        """Raises an OSError unless a node has responded. Redirects are never followed."""
        pool, address = self.pool, endpoint.address
        connection = pool.take_idle(address) or await pool.connect(address, call.timeout())
        try:
            timeout = call.timeout(len(request.body or b""))
            request_id = os.urandom(12).hex()
            headers = request.headers | {"X-Request-Id": request_id}
            if not is_anonymous:
                headers |= self._credentials
            call.is_in_doubt |= request.writes
            status, fields = await connection.request(
                request.method, request.target, headers, request.body, timeout
            )
            if "multiraft-served-by" not in fields:
                raise foreign_response(status)
            is_mismatch = fields.get("x-request-id", request_id) != request_id
            if is_anonymous:
                endpoint.replaces_ids = is_mismatch
            elif is_mismatch and not endpoint.replaces_ids:
                raise ConnectionError("the response belongs to another request")
            self._has_reached_node = True
            if (time_ms := fields.get("multiraft-time", "")).isdecimal():
                self._time_offset = int(time_ms) / 1000 - now()
            if request.is_stream and status == 200:
                return Response(endpoint, status, fields, stream=connection)
            pieces, size = [], 0
            while piece := await connection.read(call.timeout()):
                pieces.append(piece)
                size += len(piece)
                if size > RESPONSE_BYTES_MAX:
                    raise ConnectionError(f"the response exceeds {RESPONSE_BYTES_MAX} bytes")
        except BaseException:
            pool.discard(connection)
            raise
        pool.give_back(address, connection)
        response = Response(endpoint, status, fields, b"".join(pieces))
        if request.returns_json or status >= 300:
            response.parse_document()
        return response
