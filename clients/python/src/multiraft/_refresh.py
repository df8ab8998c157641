"""The current state of what a transaction has read, from which its next run starts."""

from dataclasses import dataclass

from ._footprint import Selector, Use
from ._keys import Keys
from ._span import Span, first_key_from
from ._system import chance, log, now
from ._values import Item, Json, decode
from .errors import Error

RELEASE_SECONDS = 0.25


@dataclass(slots=True)
class Reservation:
    selectors: list[Selector]
    id: str

    @staticmethod
    def of(selectors: list[Selector]) -> "Reservation":
        return Reservation(selectors, str(chance.randrange(1, 2**63)))

    async def release(self, keys: Keys) -> None:
        body = {"id": self.id, "keys": [each.fields() for each in self.selectors]}
        request = keys.json_request("POST", "txn/release", body)
        request.is_urgent = True
        try:
            await keys.caller.call(request, now() + RELEASE_SECONDS)
        except Error as error:
            log.debug("a reservation is left to expire: %s", error)


class Refreshed:
    """The result of a refresh. It is empty for a run that follows none."""

    def __init__(self, is_consistent: bool = False, is_reserved: bool = False) -> None:
        self.is_consistent = is_consistent
        self.is_reserved = is_reserved
        self._items: dict[bytes, Item | None] = {}
        self._spans: list[tuple[Selector, list[Item]]] = []

    def add(self, selector: Selector, items: list[Item]) -> None:
        if not selector.is_key:
            self._spans.append((selector, items))
        elif not items:
            self._items[selector.span.start] = None
        if selector.use & Use.VALUE:
            self._items.update((item.key, item) for item in items)

    def knows(self, key: bytes) -> bool:
        return key in self._items or any(
            selector.span.has(key) and all(item.key != key for item in items)
            for selector, items in self._spans
        )

    def item(self, key: bytes) -> Item | None:
        return self._items.get(key)

    def scan(self, span: Span, reverse: bool, keys_only: bool) -> tuple[list[Item], Span]:
        """Returns the first items of a scan, and the part of its span that is left to fetch."""
        for (known, use, _), items in self._spans:
            has_first = known.start < span.end <= known.end if reverse else known.has(span.start)
            if has_first and (keys_only or use & Use.VALUE):
                found = [each for each in items if span.has(each.key)]
                if keys_only:
                    found = [Item(each.key, b"", each.etag, each.ttl) for each in found]
                if reverse:
                    return found[::-1], Span(span.start, known.start)
                return found, Span(first_key_from(known.end), span.end)
        return [], span


async def refresh(
    keys: Keys, selectors: list[Selector], deadline: float, is_consistent: bool,
    reserve: Json | None,
) -> Refreshed | None:
    """Returns None if it has failed, unless the cluster needs an upgrade."""
    body: Json = {"keys": [each.fields() for each in selectors], "consistent": is_consistent}
    if reserve:
        body["reserve"] = reserve
    request = keys.json_request("POST", "txn/refresh", body)
    request.returns_json = True
    try:
        response = await keys.caller.call(request, deadline)
    except Error as error:
        if error.code == "upgrade_needed":
            raise
        log.debug("a refresh has failed: %s", error)
        return None
    document = response.document
    results = document.get("results", [])
    refreshed = Refreshed(bool(results and document["consistent"]), document["reserved"])
    for selector, result in zip(selectors, results):
        items = [keys.item(decode(each, "key"), each, response) for each in result["items"]]
        refreshed.add(selector, items)
    return refreshed
