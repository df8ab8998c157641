"""Requests, the responses of nodes, and the errors that those stand for."""

import json
from dataclasses import dataclass, field

from . import errors
from ._addresses import Address
from ._connection import Connection
from ._policy import error_type
from ._system import reraise_if_foreign
from ._values import Json, valid_ttl


class NotANode(ConnectionError):
    """A proxy or another server has responded."""


@dataclass(slots=True)
class Stamp:
    """What makes a cluster recognize the attempts of one write."""

    key: str
    time_ms: int
    cluster: str


@dataclass(slots=True)
class Request:
    method: str
    target: str
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    writes: bool = False
    returns_json: bool = False
    is_stream: bool = False
    is_urgent: bool = False  # It waits for no slot.
    is_renewal: bool = False  # Its hedges need no token.
    is_long_work: bool = False  # A healthy node may need any time for it.
    may_be_bundled: bool = False  # It concerns single keys, and has a small response.
    replacements: int | None = None  # If set, it fails once Cluster.replacements differs.
    failed_address: Address | None = None  # It prefers any other one.
    stamp: Stamp | None = None  # A call that ends in doubt sets it, and a later one continues it.
    is_new: bool = False  # The stamp was made in advance, and no earlier call has sent it.


@dataclass(slots=True)
class Response:
    address: Address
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
    def ttl(self) -> int | None:
        text = self.headers.get("multiraft-expires-in", "")
        return valid_ttl(int(text)) if text.isdecimal() else None

    @property
    def lane(self) -> str:
        """Ranges and groups share one space of ids. The version of a range does not count."""
        name = self.headers.get("multiraft-group") or self.headers.get("multiraft-range") or ""
        return name.partition(";")[0]

    def parse_document(self) -> OSError | None:
        """Returns the failure if the body is not a node's."""
        document = parse_object(self.body)
        if document is None or (self.status >= 300 and "code" not in document):
            return foreign_response(self.status)
        self.document = document
        return None

    def error(self) -> errors.Error:
        code, detail = str(self.document["code"]), str(self.document.get("detail", ""))
        request_id = self.document.get("request_id", "")
        # Only a node that is too old lacks a route or a field that the client sends.
        has_unknown_field = self.status == 400 and "unknown field" in detail
        if has_unknown_field or code in ("no_such_path", "method_not_allowed"):
            return too_old(request_id)
        return error_type(self.status, code)(detail, code, request_id)


def too_old(request_id: str = "") -> errors.Unavailable:
    detail = (
        "the cluster is older than release 0.5.0 (cluster version 6), or too old for this call: "
        "upgrade the cluster, or use the library of its release"
    )
    return errors.Unavailable(detail, "upgrade_needed", request_id)


def parse_object(body: bytes) -> Json | None:
    try:
        document = json.loads(body)
    except (ValueError, RecursionError) as error:
        reraise_if_foreign(error)
        return None
    return document if isinstance(document, dict) else None


def foreign_response(status: int) -> NotANode:
    return NotANode(f"HTTP status {status} from a proxy or another server, not from a node")
