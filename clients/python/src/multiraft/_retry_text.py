"""A write in doubt as a text, in the format that clients/README.md specifies for all languages."""

import hashlib
import re
from typing import NamedTuple

from ._messages import Stamp, parse_object
from ._operations import has_writes
from ._values import decode_base64, encode
from .errors import InvalidRequest

# All other calls are sent as a transaction.
PLAIN_CALLS = ("put", "delete", "delete_prefix", "delete_span")
OPERATIONS = ("get", "put", "delete", "add", "max", "append")
FORMAT = re.compile(
    r"retry1\.(put|delete|delete_prefix|delete_span"
    r"|put_keep_ttl|add|max|append|txn|batch|transact)"
    r"\.([\w-]{1,128})\.([0-9a-f]{16}|)\.([1-9]\d{0,18}|)\.([\w-]{1,128})\.([1-9]\d{11,13})"
    r"\.([\w-]*)\.([1-9]\d{0,7}|)\.([1-9]\d{0,19}|absent|)\.([\w-]*)",
    re.ASCII,
)


class Write(NamedTuple):
    """Everything from which the request of a write is built, except for its group."""

    call: str
    key: bytes = b""
    ttl: str = ""
    condition: str = ""  # An etag, or "absent".
    body: bytes = b""  # For delete_span, this is the end, and `key` is the start.


class Retry(NamedTuple):
    write: Write
    group: int | None
    stamp: Stamp
    credentials_id: str


def format_retry(retry: Retry) -> str:
    write, stamp = retry.write, retry.stamp
    text = ".".join([
        "retry1", write.call, stamp.cluster, retry.credentials_id, str(retry.group or ""),
        stamp.key, str(stamp.time_ms), encode(write.key), write.ttl, write.condition,
        encode(write.body),
    ])
    return f"{text}.{_checksum(text)}"


def parse_retry(text: str) -> Retry:
    if not isinstance(text, str):
        raise InvalidRequest(
            f"the retry text must be a str, not {type(text).__name__}: pass the retry_text of an "
            "OutcomeUnknown error, if it has one, or the text that a retry hook received; the "
            "outcome of its write is still unknown",
            "bad_retry_text",
        )
    content, _, checksum = text.strip().rpartition(".")
    match = FORMAT.fullmatch(content)
    if match and checksum == _checksum(content):
        call, cluster, sender, group, name, time_ms, key, ttl, condition, body = match.groups()
        try:
            write = Write(call, decode_base64(key), ttl, condition, decode_base64(body))
            if _is_valid(write):
                stamp = Stamp(name, int(time_ms), cluster)
                return Retry(write, int(group) if group else None, stamp, sender)
        except (ValueError, TypeError, AttributeError, KeyError):
            pass  # The body is not a transaction.
    raise InvalidRequest(
        "the retry text is damaged, or from a newer library: pass the whole retry_text of an "
        "OutcomeUnknown error, or the text that a retry hook received; the outcome of its write "
        "is still unknown",
        "bad_retry_text",
    )


def _is_valid(write: Write) -> bool:
    if write.call == "delete_span":
        return b"" < write.key < write.body
    if write.call in PLAIN_CALLS:
        return bool(write.key)  # An empty prefix would delete all keys.
    body = parse_object(write.body) or {}
    for operation in body.get("then", []) + body.get("else", []):
        ((kind, fields),) = operation.items()
        name = "prefix_base64" if kind == "append" else "key_base64"
        if kind not in OPERATIONS or not decode_base64(fields[name]):
            return False
    is_single = write.call in ("add", "max", "append", "put_keep_ttl")
    return has_writes(body) and (not is_single or len(body["then"]) == 1)


def _checksum(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
