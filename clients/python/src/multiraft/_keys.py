"""The requests for the keys of the sharded keyspace, or of one explicit group."""

import copy
import json
import math

from ._call import Call
from ._caller import Caller
from ._messages import Request, Response
from ._values import (
    Data,
    Item,
    Json,
    checked_int,
    checked_key,
    checked_ttl,
    checked_value,
    decode,
    encode,
    key_fields,
)
from .errors import InvalidRequest

PAGE_ITEMS = 1000


class Keys:
    def __init__(self, caller: Caller, group: int | None) -> None:
        self.caller = caller
        self._root = "/v1" if group is None else f"/v1/groups/{group}"
        self._forward = [] if group is None else ["forward=1"]
        self.replacements: int | None = None
        self._is_urgent = False

    def pinned(self, is_urgent: bool = False) -> "Keys":
        """A copy whose reads and commits fail once the client has followed a replacement."""
        keys = copy.copy(self)
        keys.replacements, keys._is_urgent = self.caller.cluster.replacements, is_urgent
        return keys

    def is_outdated(self) -> bool:
        return self.replacements not in (None, self.caller.cluster.replacements)

    def target(self, route: str, parameters: dict[str, str]) -> str:
        """The values of the parameters must be safe in a URL."""
        query = "&".join([*map("=".join, parameters.items()), *self._forward])
        return f"{self._root}/{route}?{query}" if query else f"{self._root}/{route}"

    async def get(self, key: Data, deadline: float | None = None) -> Item | None:
        key = checked_key(key)
        # The key is not in the path, which proxies normalize.
        request = Request("GET", self.target("kv", {"key_base64": encode(key)}))
        request.replacements, request.is_urgent = self.replacements, self._is_urgent
        try:
            response = await self.caller.call(request, deadline)
        except InvalidRequest as error:
            if error.code == "no_such_key":
                return None
            raise
        return Item(key, response.body, response.etag, response.ttl)

    async def put(
        self, key: Data, value: Data, ttl: int | None, if_match: int | None, if_absent: bool
    ) -> int:
        parameters = {"key_base64": encode(checked_key(key))}
        if ttl is not None:
            parameters["ttl"] = str(checked_ttl(ttl))
        target, headers = self.target("kv", parameters), _condition(if_match, if_absent)
        request = Request("PUT", target, checked_value(value), headers, writes=True)
        return (await self.caller.call(request)).etag

    async def delete(self, key: Data, if_match: int | None) -> bool:
        target = self.target("kv", {"key_base64": encode(checked_key(key))})
        request = Request("DELETE", target, None, _condition(if_match, False), writes=True)
        return (await self.caller.call(request)).headers.get("multiraft-deleted") == "1"

    async def add(self, key: Data, by: int, ttl: int | None) -> int:
        fields = key_fields(checked_key(key), ttl=ttl)
        fields["by"] = str(checked_int("the number to add", by, -(2**63), 2**63 - 1))
        return int((await self.commit([], [{"add": fields}]))["results"][0]["add"]["value"])

    async def commit(
        self, compare: list[Json], writes: list[Json], deadline: float | None = None
    ) -> Json:
        request = Request(
            "POST",
            self.target("txn", {}),
            json.dumps({"compare": compare, "then": writes}).encode(),
            {"Content-Type": "application/json"},
            writes=bool(writes),
            returns_json=True,
            is_urgent=self._is_urgent,
            replacements=self.replacements,
        )
        return (await self.caller.call(request, deadline)).document


def _condition(if_match: int | None, if_absent: bool) -> dict[str, str]:
    if if_match is None:
        return {"If-None-Match": "*"} if if_absent else {}
    if if_absent:
        raise InvalidRequest("if_match and if_absent exclude each other")
    return {"If-Match": f'"{checked_int("if_match", if_match, 1)}"'}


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

    async def next(self) -> list[Item]:
        return self.take(await self._keys.caller.call(self._request()))

    def begin(self) -> Call:
        """Starts the call for the next page, whose response goes to take()."""
        return self._keys.caller.begin(self._request())

    def _request(self) -> Request:
        self._parameters["limit"] = str(min(self._left, PAGE_ITEMS))
        target = self._keys.target("kv", self._parameters)
        return Request("GET", target, returns_json=True, replacements=self._keys.replacements)

    def take(self, response: Response) -> list[Item]:
        page = response.document
        self._keys = self._keys.pinned()  # All pages must come from one cluster.
        if token := page.get("next_page_token"):
            self._left -= len(page["items"])
            self._parameters["page_token"] = token
            # The token replaces this bound. Three long keys would not fit into a request.
            self._parameters.pop(self._first_bound, None)
        else:
            self._left = 0
        return [Item(decode(i, "key"), decode(i, "value"), int(i["etag"])) for i in page["items"]]
