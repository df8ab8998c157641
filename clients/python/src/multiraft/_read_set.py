"""What one run of a transaction has read, and the comparisons which show that it still holds."""

from bisect import bisect_left
from dataclasses import dataclass

from ._footprint import Footprint, Use, union
from ._operations import Compare
from ._span import Span
from ._values import Item


@dataclass(slots=True)
class Scanned:
    """The part of its span that a scan has passed, and the number of stored keys in that part."""

    span: Span = Span(b"", b"")
    count: int = 0
    has_values: bool = True


class ReadSet:
    def __init__(self) -> None:
        self.etags: dict[bytes, int] = {}  # A missing key has 0.
        self.items: dict[bytes, Item | None] = {}  # It lacks the keys of a scan without values.
        self.scans: list[Scanned] = []
        self._has_changed = False

    def note(self, key: bytes, item: Item | None, has_value: bool = True) -> None:
        etag = item.etag if item else 0
        if self.etags.setdefault(key, etag) != etag:
            self._has_changed = True
        if has_value:
            self.items.setdefault(key, item)

    def comparisons(self) -> list[Compare] | None:
        """Returns None if the reads contradict each other."""
        found = sorted(key for key, etag in self.etags.items() if etag) if self.scans else []

        def count(span: Span) -> int:
            return bisect_left(found, span.end) - bisect_left(found, span.start)

        # A count differs if a scan has missed a key that another read has found.
        if self._has_changed or any(count(scan.span) != scan.count for scan in self.scans):
            return None
        keys = [
            Compare.etag(key, etag) if etag else Compare.absent(key)
            for key, etag in self.etags.items()
        ]
        spans = [span for span, _ in self._spans()]
        return keys + [Compare({**span.fields(), "count": count(span)}) for span in spans]

    def footprint(self) -> Footprint:
        return Footprint({key: _read(key in self.items) for key in self.etags}, self._spans())

    def _spans(self) -> list[tuple[Span, Use]]:
        return union((scan.span, _read(scan.has_values)) for scan in self.scans)


def _read(has_value: bool) -> Use:
    return Use.READ | Use.VALUE if has_value else Use.READ
