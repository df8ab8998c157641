"""A consumer that opens and reads a feed by its name, and keeps a copy of its keys."""

from collections.abc import Callable
from typing import Any

from contents import Json, get_json
from events import Event, Events
from harness import Node, eventually
from history import CHECKPOINT, Headers
from http_client import Answer


class FeedCopy:
    """`position` describes `keys` exactly, as if both were stored in one transaction."""

    def __init__(self, name: str, headers: Headers = None, part: int | None = None) -> None:
        self.path = f"/v1/feeds/{name}"
        self.headers = headers
        self.part = part
        self.keys: dict[str, str] = {}
        self.position: str | None = None
        self.session: str | None = None

    def body(self, **more: Any) -> Json:
        fields = {"position": self.position, "session": self.session, "part": self.part, **more}
        return {name: value for name, value in fields.items() if value is not None}

    def status(self, node: Node) -> Json:
        return get_json(node, self.path)

    def open(self, node: Node, **more: Any) -> Answer:
        body = self.body(session=None, **more)
        answer: Answer = node.ask("POST", f"{self.path}/open", body, self.headers)
        if answer.status == 200:
            self.session = answer.json()["session"]
        return answer

    def acknowledge(self, node: Node) -> Answer:
        answer: Answer = node.ask("POST", f"{self.path}/ack", self.body(), self.headers)
        return answer

    def stream(self, node: Node, **more: Any) -> Events:
        """It is refused only for a lasting reason."""
        request = (f"{self.path}/read", self.body(**{"checkpoint": CHECKPOINT, **more}))

        def opened() -> Events | None:
            events = Events(node, headers=self.headers, request=request)
            if events.status not in (429, 503):
                return events
            events.close()
            return None

        events: Events = eventually(opened, f"node {node.id} starts the stream", interval_s=0.1)
        return events

    def apply(self, change: Event) -> None:
        if change.kind == "put":
            self.keys[change.data["key"]] = change.data["value"]
        elif change.kind == "delete":
            self.keys.pop(change.data["key"], None)
        else:
            assert change.kind == "delete_span", change
            start, end = change.data["start"], change.data["end"]
            for key in [key for key in self.keys if start <= key and (not end or key < end)]:
                del self.keys[key]

    def follow(self, events: Events, is_enough: Callable[[Event, int], bool]) -> list[Event] | None:
        """Returns the changes, or None if the stream has ended first."""
        assert events.status == 200, events.response.read()
        changes: list[Event] = []
        applied = 0
        for event in events:
            if event.kind in ("put", "delete", "delete_span"):
                changes.append(event)
            elif event.kind != "lagging":
                for change in changes[applied:]:
                    self.apply(change)
                applied, self.position = len(changes), str(event.id)
                if is_enough(event, applied):
                    return changes
        return None

    def catch_up(self, node: Node, changes_max: int | None = None) -> list[Event]:
        """Reads to a checkpoint, or to the first position after so many changes."""

        def is_enough(event: Event, count: int) -> bool:
            return event.kind == "checkpoint" or (changes_max is not None and count >= changes_max)

        while True:
            with self.stream(node) as events:
                if (changes := self.follow(events, is_enough)) is not None:
                    return changes
