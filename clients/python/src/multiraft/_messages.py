"""Requests, the responses of nodes, and the errors that those stand for."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

from . import errors
from ._endpoints import Endpoint
from ._runtime import Connection
from ._values import Json

ERROR_TYPES: dict[int, type[errors.Error]] = {
    401: errors.Unauthenticated,
    403: errors.Forbidden,
    410: errors.Compacted,
    412: errors.ConditionFailed,
}


@dataclass(slots=True)
class Request:
    method: str
    target: str
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    writes: bool = False
    returns_json: bool = False
    is_stream: bool = False
    is_abandoned: Callable[[], bool] | None = None  # Once it returns True, the retries end.


@dataclass(slots=True)
class Response:
    endpoint: Endpoint
    status: int
    headers: dict[str, str]
    body: bytes = b""
    document: Json = field(default_factory=dict)
    stream: Connection | None = None

    @property
    def etag(self) -> int:
        # A proxy that compresses responses makes the tag weak.
        return int(self.headers["etag"].strip('W/"'))

    @property
    def retry_after(self) -> float:
        text = self.headers.get("retry-after", "")
        return float(text) if text.isdecimal() else 0

    def parse_document(self) -> None:
        try:
            document = json.loads(self.body)
        except ValueError:
            document = None
        if not isinstance(document, dict) or (self.status >= 300 and "code" not in document):
            raise foreign_response(self.status)
        self.document = document

    def is_temporary(self) -> bool:
        """Whether another node, or a later attempt, may succeed."""
        if self.document["code"] in ("idempotency_key_expired", "response_expired", "no_space"):
            return False
        return self.status >= 500 or self.status in (307, 408, 421, 429)

    def leaves_doubt(self) -> bool:
        """Whether a write may have been applied despite this problem."""
        if "outcome" in self.document:
            return bool(self.document["outcome"] != "not_applied")
        return self.status >= 500 and self.status != 503

    def is_verdict(self) -> bool:
        """Whether this problem holds for all attempts of a write, and not only for this one."""
        return self.document["code"] in ("precondition_failed", "not_a_number", "overflow")

    def error(self) -> errors.Error:
        kind = ERROR_TYPES.get(self.status, errors.InvalidRequest)
        if self.status >= 500 or self.is_temporary():
            kind = errors.Unavailable
        problem = self.document
        return kind(problem.get("detail", ""), problem["code"], problem.get("request_id", ""))


def foreign_response(status: int) -> ConnectionError:
    return ConnectionError(f"HTTP status {status} from a proxy or another server, not from a node")
