"""Server-sent events, as a client of .../watch reads them."""

import dataclasses
import http.client
import json
import time

import http_client
from clock import SLOWDOWN

SILENCE_S = 60 * SLOWDOWN


@dataclasses.dataclass
class Event:
    id: int | str  # Text for a watch of several ranges.
    kind: str
    data: dict


class Events:
    """One connection. Iterate over it, or take() the next change. Without a group: the keyspace."""

    def __init__(self, node, query="", group=1, last_event_id=None, timeout=20, headers=None,
                 position=None, request=None):
        """A `position` is sent in the body of a POST. `request` is another path, with its body."""
        self.connection = http_client.connect(node.address, node.api_port, timeout=timeout)
        headers = dict(headers or {})
        if last_event_id is not None:
            headers["Last-Event-ID"] = str(last_event_id)
        path = "/v1/watch" if group is None else f"/v1/groups/{group}/watch"
        body = json.dumps({"position": position}) if position else None
        if request:
            path, body = request[0], json.dumps(request[1])
        self.connection.request("POST" if body else "GET", path + query, body, headers)
        self.response = self.connection.getresponse()
        self.status = self.response.status
        self.last_id = position if last_event_id is None else last_event_id

    def __iter__(self):
        """Until the stream ends, or breaks."""
        fields = {}
        try:
            for line in self.response:
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    fields[name] = value
                    continue
                text = fields.get("id", str(self.last_id or 0))
                self.last_id = int(text) if text.isdigit() else text
                yield Event(self.last_id, fields["event"], json.loads(fields["data"]))
                fields = {}
        except (OSError, http.client.HTTPException):
            return

    def take(self, count=1):
        """The next changes, without the signs of life between them."""
        changes = []
        deadline = time.monotonic() + SILENCE_S
        for event in self:
            if event.kind != "progress":
                changes.append(event)
                deadline = time.monotonic() + SILENCE_S
            assert time.monotonic() < deadline, f"only signs of life came after {changes}"
            if len(changes) == count:
                return changes
        raise AssertionError(f"the stream ended after {changes}")

    def close(self):
        self.connection.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
