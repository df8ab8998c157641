"""What one run of a transaction has read, and the comparisons which show that it still holds."""

from bisect import bisect_left
from dataclasses import dataclass

from ._operations import Compare
from ._span import Span
from ._values import Item


@dataclass(slots=True)
class Scanned:
    """The part of its span that a scan has passed, and the number of stored keys in that part."""

    span: Span = Span(b"", b"")
    count: int = 0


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
        return keys + [Compare({**span.fields(), "count": count(span)}) for span in self._union()]

    def _union(self) -> list[Span]:
        union: list[Span] = []
        for span in sorted(scan.span for scan in self.scans if not scan.span.is_empty()):
            if union and span.start <= union[-1].end:
                union[-1] = Span(union[-1].start, max(union[-1].end, span.end))
            else:
                union.append(span)
        return union
