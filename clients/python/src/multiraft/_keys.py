"""The requests for the keys of the sharded keyspace, or of one explicit group."""

import copy
import json
import math
import os
import time
from collections.abc import Awaitable, Callable, Iterable
from datetime import datetime
from typing import Any

from ._addresses import Address
from ._call import Call
from ._caller import Caller
from ._messages import Request, Response, Stamp
from ._operations import Compare, Op, TxnResult, checked_list, has_writes, transaction_body
from ._prober import REFRESH_SECONDS
from ._retry_text import PLAIN_CALLS, Retry, Write, format_retry, parse_retry
from ._span import Span
from ._system import now
from ._values import (
    KEY_BYTES_MAX,
    Data,
    Item,
    Json,
    checked_bytes,
    checked_int,
    checked_key,
    checked_ttl,
    checked_value,
    decode,
    decode_base64,
    encode,
    to_json,
    valid_ttl,
)
from .errors import ConditionFailed, InvalidRequest, OutcomeUnknown, Unavailable

# The flag -read of a node may choose a weaker default, which this parameter overrides.
LINEARIZABLE = {"consistency": "linearizable"}
LOCAL = {"consistency": "local"}
# After these, a further retry by the same client would end in the same way.
HOPELESS_CODES = ("idempotency_key_expired", "response_expired", "other_cluster")
PAGE_ITEMS = 1000
# The other calls have a single key, so their home is no choice.
MARKED_CALLS = ("txn", "batch", "transact")

Hook = Callable[[str], Awaitable[None]]


class Keys:
    def __init__(self, caller: Caller, group: int | None) -> None:
        self.caller = caller
        self.group = group
        self._root = "/v1" if group is None else f"/v1/groups/{group}"
        self._common = [] if group is None else ["forward=1"]  # The end of each query.
        self._bounds: Span | None = None  # Those that a node assumes if a scan names none.
        self.replacements: int | None = None
        self.is_urgent = False
        self.hook: Hook | None = None  # It gets the retry text before a write is sent.
        self._reservation = ""
        self._may_rerun = False

    def pinned(self, is_urgent: bool = False) -> "Keys":
        """A copy whose reads and commits fail once the client has followed a replacement."""
        keys = copy.copy(self)
        keys.replacements, keys.is_urgent = self.caller.cluster.replacements, is_urgent
        return keys

    def for_run(self, reservation_id: str, is_first: bool) -> "Keys":
        """A copy for a run of transact(). Those that wait for a reservation may hold all slots."""
        keys = copy.copy(self)
        keys._reservation, keys.is_urgent = reservation_id, bool(reservation_id)
        keys._may_rerun = is_first
        return keys

    def with_hook(self, hook: Hook) -> "Keys":
        keys = copy.copy(self)
        keys.hook = hook
        return keys

    def at(self, snapshot_id: str, span: Span) -> "Keys":
        """A copy whose get, count and pages read a snapshot. The id must be safe in a URL."""
        keys = copy.copy(self)
        keys._common, keys._bounds = [f"snapshot={snapshot_id}"], span
        return keys

    def is_outdated(self) -> bool:
        return self.replacements not in (None, self.caller.cluster.replacements)

    def target(self, route: str, parameters: dict[str, str]) -> str:
        """The values of the parameters must be safe in a URL."""
        query = "&".join([*map("=".join, parameters.items()), *self._common])
        return f"{self._root}/{route}?{query}" if query else f"{self._root}/{route}"

    def require_sharded(self, feature: str) -> None:
        if self.group is not None:
            raise InvalidRequest(f"explicit groups have no {feature}: use the sharded keyspace")

    def json_request(self, method: str, route: str, body: Json | None = None) -> Request:
        """A request of a snapshot or a feed. Repeating it is harmless, so it counts as a read."""
        request = Request(method, self.target(route, {}), replacements=self.replacements)
        if body is not None:
            request.body = json.dumps(body).encode()
            request.headers["Content-Type"] = "application/json"
        elif method == "POST":
            request.body = b""
        return request

    async def call_json(
        self, method: str, route: str, body: Json | None, deadline: float | None
    ) -> Json:
        request = self.json_request(method, route, body)
        request.returns_json, request.is_long_work = True, route == "snapshots"
        return (await self.caller.call(request, deadline)).document

    async def get(
        self, key: Data, deadline: float | None = None, parameters: dict[str, str] = {}
    ) -> Item | None:
        key = checked_key(key)
        # The key is not in the path, which proxies normalize.
        request = Request("GET", self.target("kv", {"key_base64": encode(key), **parameters}))
        request.replacements, request.is_urgent = self.replacements, self.is_urgent
        request.may_be_bundled = True
        try:
            response = await self.caller.call(request, deadline)
        except InvalidRequest as error:
            if error.code == "no_such_key":
                return None
            raise
        return Item(key, response.body, response.etag, response.ttl)

    async def get_many(
        self, keys: Iterable[Data], deadline: float | None = None
    ) -> list[Item | None]:
        wanted = [checked_key(key) for key in checked_list("keys", keys)]
        distinct = dict.fromkeys(wanted)
        outcome = await self.txn("txn", (), map(Op.get, distinct), (), deadline)
        found = dict(zip(distinct, outcome.results))
        return [found[key] for key in wanted]

    async def count(self, span: Span) -> int:
        if span.is_empty():
            return 0
        target = self.target("kv", {**span.fields(self._bounds), "count_only": "true"})
        request = Request("GET", target, returns_json=True, replacements=self.replacements)
        request.is_long_work = True
        return int((await self.caller.call(request)).document["count"])

    def pages(
        self,
        span: Span,
        limit: int | None,
        reverse: bool,
        keys_only: bool,
        parameters: dict[str, str] = {},
    ) -> "Pages":
        parameters = span.fields(self._bounds) | parameters
        if keys_only:
            parameters["keys_only"] = "true"
        return Pages(self, parameters, 0 if span.is_empty() else limit, reverse)

    async def put(
        self,
        key: Data,
        value: Data,
        ttl: int | None,
        if_match: int | None,
        if_absent: bool,
        keep_ttl: bool,
    ) -> int:
        condition = _condition(if_match, if_absent)
        if keep_ttl and not if_absent:  # Only a transaction can do this.
            compare = [] if if_match is None else [Compare.etag(key, if_match)]
            put = Op.put(key, value, ttl=ttl, keep_ttl=True)
            return _only_result(await self.txn("put_keep_ttl", compare, [put]))
        seconds = "" if ttl is None else str(checked_ttl(ttl))
        write = Write("put", checked_key(key), seconds, condition, checked_value(value))
        return (await self._write(write)).etag

    async def delete(self, key: Data, if_match: int | None) -> bool:
        write = Write("delete", checked_key(key), condition=_condition(if_match, False))
        return _has_deleted(await self._write(write))

    async def delete_prefix(self, prefix: Data) -> None:
        if not (checked := checked_bytes("prefix", prefix, 0, KEY_BYTES_MAX)):
            raise InvalidRequest("the prefix must not be empty, because that would delete all keys")
        await self._write(Write("delete_prefix", checked))

    async def delete_span(self, start: Data, end: Data) -> None:
        low = checked_bytes("start", start, 0, KEY_BYTES_MAX)
        high = checked_bytes("end", end, 0, KEY_BYTES_MAX)
        if not low or not high:
            raise InvalidRequest("start and end must not be empty: a deletion needs both bounds")
        if high <= low:
            raise InvalidRequest("end must be greater than start")
        await self._write(Write("delete_span", low, body=high))

    async def add(self, add: Op) -> int:
        return _only_result(await self.txn("add", (), [add]))

    async def append(self, prefix: Data, value: Data, ttl: int | None) -> bytes:
        return bytes((await self.txn("append", (), [Op.append(prefix, value, ttl=ttl)])).results[0])

    async def txn(
        self,
        call: str,
        compare: Iterable[Compare],
        then: Iterable[Op],
        otherwise: Iterable[Op] = (),
        deadline: float | None = None,
    ) -> TxnResult:
        """`call` names the application's call, whose result a retry has to return."""
        body = transaction_body(compare, then, otherwise)
        if not any(body.values()):
            return TxnResult(True, [])
        contested, era = self.caller.contested, self.caller.cluster.replacements
        # The marks choose the range that stores the idempotency key, so they must not differ
        # between attempts. They are set only here, and retries and retry texts have these bytes.
        if self.group is None and call in MARKED_CALLS:
            contested.mark(body, era, now())
        encoded = to_json(body)
        if has_writes(body):
            response = await self._write(Write(call, body=encoded), deadline)
        else:
            response = await self.caller.call(self._txn_request(encoded, False), deadline)
        if self.group is None:
            contested.learn(body, response.headers, era, now())
        return self._outcome(body, response)

    async def commit(
        self, compare: list[Json], writes: list[Json], deadline: float | None = None
    ) -> Json:
        """A write of a lock. It has no retry text, because nobody would renew such a lock."""
        body = to_json({"compare": compare, "then": writes})
        return (await self.caller.call(self._txn_request(body, True), deadline)).document

    async def retry(self, text: str, same_user: bool) -> Any:
        write, group, stamp, credentials_id = parse_retry(text)
        self.caller.credentials.reload()
        if not same_user and credentials_id != self.caller.credentials.id():
            raise OutcomeUnknown(
                "the write was sent with other credentials, and another user would apply it again: "
                "use the same ones, or pass same_user=True if both belong to one user",
                "other_credentials",
            )
        response = await Keys(self.caller, group)._write(write, stamp=stamp)
        match write.call:
            case "put":
                return response.etag
            case "delete":
                return _has_deleted(response)
            case "delete_prefix" | "delete_span" | "max":
                return None
        outcome = self._outcome(json.loads(write.body), response)
        match write.call:
            case "txn":
                return outcome
            case "batch":
                return outcome.results
            case "append":
                return outcome.results[0]
            case "transact" if outcome.succeeded:
                return None
            case "transact":
                detail = "the transaction has not committed, and never will: run it again"
                raise ConditionFailed(detail, "conflict")
        return _only_result(outcome)

    async def _write(
        self, write: Write, deadline: float | None = None, stamp: Stamp | None = None
    ) -> Response:
        is_plain = write.call in PLAIN_CALLS
        request = self._plain_request(write) if is_plain else self._txn_request(write.body, True)
        request.stamp = stamp
        if self.hook:
            deadline = deadline or now() + self.caller.timeout
            await self._stamp(request, deadline)
            await self.hook(self._retry_text(write, request))
        try:
            return await self.caller.call(request, deadline)
        except OutcomeUnknown as error:
            if request.stamp and error.code not in HOPELESS_CODES:
                error.retry_text = self._retry_text(write, request)
            raise

    def _retry_text(self, write: Write, request: Request) -> str:
        assert request.stamp
        return format_retry(Retry(write, self.group, request.stamp, self.caller.credentials.id()))

    async def _stamp(self, request: Request, deadline: float) -> None:
        """Fixes the identity of a write before its first attempt."""
        cluster = self.caller.cluster
        replacements, address = cluster.replacements, cluster.current
        is_fresh = address and now() - address.probed_at < 2 * REFRESH_SECONDS
        if not (address and is_fresh and cluster.id and cluster.time_offset(address) is not None):
            address = (await self.caller.call(Request("GET", "/livez"), deadline)).address
            replacements = cluster.replacements
        offset, cluster_id = cluster.time_offset(address), cluster.id
        if offset is None or cluster_id is None:
            raise Unavailable(
                "a retry hook needs the id and the time of the cluster, so nothing was sent: "
                "wait until the nodes have started",
                "unavailable",
            )
        self.caller.credentials.check(now())
        request.stamp = Stamp(os.urandom(16).hex(), int((now() + offset) * 1000), cluster_id)
        request.is_new = True
        if request.replacements is None:
            request.replacements = replacements

    def _plain_request(self, write: Write) -> Request:
        match write.call:
            case "delete_prefix":
                parameters = {"prefix_base64": encode(write.key)}
            case "delete_span":
                parameters = {"start_base64": encode(write.key), "end_base64": encode(write.body)}
            case _:
                parameters = {"key_base64": encode(write.key)}
        headers = {}
        if write.ttl:
            parameters["ttl"] = write.ttl
        if write.condition == "absent":
            headers["If-None-Match"] = "*"
        elif write.condition:
            headers["If-Match"] = f'"{write.condition}"'
        method, body = ("PUT", write.body) if write.call == "put" else ("DELETE", None)
        request = Request(method, self.target("kv", parameters), body, headers, writes=True)
        request.is_long_work = write.call in ("delete_prefix", "delete_span")
        request.may_be_bundled = not request.is_long_work
        return request

    def _txn_request(self, body: bytes, writes: bool) -> Request:
        headers = {"Content-Type": "application/json"}
        if self._reservation:
            headers["Multiraft-Reservation"] = self._reservation
        elif self._may_rerun:
            headers["Multiraft-Rerun"] = "true"
        return Request(
            "POST",
            self.target("txn", {}),
            body,
            headers,
            writes=writes,
            returns_json=True,
            may_be_bundled=writes and b'"get"' not in body,  # Values that it reads may be large.
            is_urgent=self.is_urgent,
            is_renewal=self.is_urgent and not self._reservation,
            replacements=self.replacements,
        )

    def _outcome(self, body: Json, response: Response) -> TxnResult:
        def result(operation: Json, reply: Json) -> Item | int | bytes | None:
            if "append" in reply:
                return decode(reply["append"], "key")
            if "put" in reply:
                return int(reply["put"]["etag"])
            if "add" in reply:
                total = reply["add"].get("value")
                return None if total is None else int(total)
            if "max" in reply:
                return None
            if "delete" in reply:
                return bool(reply["delete"]["deleted"])
            if not reply["get"]["found"]:
                return None
            return self.item(decode_base64(operation["get"]["key_base64"]), reply["get"], response)

        succeeded = response.document["succeeded"]
        operations = body.get("then" if succeeded else "else", ())
        return TxnResult(succeeded, list(map(result, operations, response.document["results"])))

    def item(self, key: bytes, fields: Json, response: Response) -> Item:
        ttl = self.ttl(fields, response.address)
        has_value = "value" in fields or "value_base64" in fields
        return Item(key, decode(fields, "value") if has_value else b"", int(fields["etag"]), ttl)

    def ttl(self, fields: Json, sender: Address) -> int | None:
        if "expires_at" not in fields:
            return None
        offset = self.caller.cluster.time_offset(sender)
        cluster_time = time.time() if offset is None else now() + offset
        return valid_ttl(datetime.fromisoformat(fields["expires_at"]).timestamp() - cluster_time)


def _condition(if_match: int | None, if_absent: bool) -> str:
    if if_match is None:
        return "absent" if if_absent else ""
    if if_absent:
        raise InvalidRequest("if_match and if_absent exclude each other")
    return str(checked_int("if_match", if_match, 1))


def _has_deleted(response: Response) -> bool:
    return response.headers.get("multiraft-deleted") == "1"


def _only_result(outcome: TxnResult) -> int:
    if not outcome.succeeded:
        raise ConditionFailed("the key does not have the etag in if_match", "precondition_failed")
    return int(outcome.results[0])


class Pages:
    """A scan. If next() fails, it can be called again for the same page."""

    def __init__(
        self, keys: Keys, span: dict[str, str], limit: int | None = None, reverse: bool = False
    ) -> None:
        self._keys = keys
        self._parameters = span | {"order": "desc" if reverse else "asc"}
        self._first_bound = "end_base64" if reverse else "start_base64"
        self._left = math.inf if limit is None else checked_int("limit", limit, 0)

    def has_more(self) -> bool:
        return self._left > 0

    async def next(self, deadline: float | None = None) -> list[Item]:
        return self.take(await self._keys.caller.call(self._request(), deadline))

    def begin(self) -> Call:
        """Starts the call for the next page, whose response goes to take()."""
        return self._keys.caller.begin(self._request())

    def _request(self) -> Request:
        self._parameters["limit"] = str(min(self._left, PAGE_ITEMS))
        target = self._keys.target("kv", self._parameters)
        request = Request("GET", target, returns_json=True, replacements=self._keys.replacements)
        request.is_urgent = self._keys.is_urgent
        return request

    def take(self, response: Response) -> list[Item]:
        page = response.document
        # All pages must come from one cluster.
        self._keys = self._keys.pinned(self._keys.is_urgent)
        if token := page.get("next_page_token"):
            self._left -= len(page["items"])
            self._parameters["page_token"] = token
            # The token replaces this bound. Three long keys would not fit into a request.
            self._parameters.pop(self._first_bound, None)
        else:
            self._left = 0
        return [self._keys.item(decode(each, "key"), each, response) for each in page["items"]]
