"""The keys and spans that runs of a transaction have used, and their selectors for a refresh."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import IntFlag
from typing import NamedTuple

from ._operations import BYTES_MAX, ITEMS_MAX
from ._span import Span
from ._values import Json, key_fields

SPAN_BYTES = 8 << 10  # What a node charges for a span.


class Use(IntFlag):
    NONE = 0
    READ = 1
    VALUE = 2  # The read needed the value.
    ADD = 4
    WRITE = 8


class Selector(NamedTuple):
    span: Span
    use: Use
    is_key: bool

    def fields(self) -> Json:
        fields: Json = key_fields(self.span.start) if self.is_key else self.span.fields()
        if not self.use & Use.VALUE:
            fields["keys_only"] = True
        if self.use & (Use.ADD | Use.WRITE):
            fields["mode"] = "add" if self.use == Use.ADD else "write"
        return fields


def span_of(key: bytes) -> Span:
    return Span(key, key + b"\0")


def union(spans: Iterable[tuple[Span, Use]]) -> list[tuple[Span, Use]]:
    """Sorts the spans, and joins those that overlap or touch."""
    joined: list[tuple[Span, Use]] = []
    for span, use in sorted(each for each in spans if not each[0].is_empty()):
        if joined and span.start <= joined[-1][0].end:
            last, last_use = joined.pop()
            span, use = Span(last.start, max(last.end, span.end)), last_use | use
        joined.append((span, use))
    return joined


class Cover:
    """A set of keys, made of spans that may overlap."""

    def __init__(self, spans: Iterable[Span]) -> None:
        self._spans = [span for span, _ in union((span, Use.NONE) for span in spans)]
        self._starts = [span.start for span in self._spans]

    def contains(self, span: Span) -> bool:
        index = bisect_right(self._starts, span.start)
        return index > 0 and span.end <= self._spans[index - 1].end

    def overlaps(self, span: Span) -> bool:
        index = bisect_left(self._starts, span.end)
        return index > 0 and span.start < self._spans[index - 1].end


@dataclass(slots=True)
class Footprint:
    keys: dict[bytes, Use] = field(default_factory=dict)
    spans: list[tuple[Span, Use]] = field(default_factory=list)  # A result of union().

    def note(self, key: bytes, use: Use) -> None:
        self.keys[key] = self.keys.get(key, Use.NONE) | use

    def joined(self, other: "Footprint") -> "Footprint":
        both = Footprint(self.keys.copy(), union(self.spans + other.spans))
        for key, use in other.keys.items():
            both.note(key, use)
        return both

    def cover(self) -> Cover:
        return Cover([*map(span_of, self.keys), *(span for span, _ in self.spans)])

    def reads(self) -> "Footprint":
        keys = {key: use & (Use.READ | Use.VALUE) for key, use in self.keys.items()}
        return Footprint({key: use for key, use in keys.items() if use}, self.spans)

    def shared_with(self, other: "Footprint") -> "Footprint":
        cover = other.cover()
        return Footprint(
            {key: use for key, use in self.keys.items() if cover.overlaps(span_of(key))},
            [(span, use) for span, use in self.spans if cover.overlaps(span)],
        )

    def selectors(self, history: "Footprint | None" = None) -> list[Selector]:
        """`history` adds the ways in which other runs have used the same keys."""
        uses = self.joined(history).keys if history else self.keys
        changed = Cover(span_of(key) for key, use in uses.items() if use & (Use.ADD | Use.WRITE))
        selectors = [
            Selector(span, use | Use.WRITE if changed.overlaps(span) else use, False)
            for span, use in self.spans
        ]
        scanned = Cover(span for span, _ in self.spans)
        with_values = Cover(span for span, use in self.spans if use & Use.VALUE)
        for key in self.keys:
            if not (with_values if uses[key] & Use.VALUE else scanned).contains(span_of(key)):
                selectors.append(Selector(span_of(key), uses[key], True))
        return selectors

    def fits_a_refresh(self) -> bool:
        size = sum(map(len, self.keys)) + SPAN_BYTES * len(self.spans)
        return len(self.keys) + len(self.spans) <= ITEMS_MAX and size <= BYTES_MAX
