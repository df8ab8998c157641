"""Appends to logs, which needs cluster version 7."""

import json

from contents import Item, Json
from writer import Writer


def append(writer: Writer, space: str, prefix: str, *others: Json) -> bytes:
    """Returns the new key. Its id must be above all earlier ones, even if the clock is behind."""
    body = {"then": [{"append": {"prefix": prefix, "value": "entry"}}, *others]}
    response = writer.send_stamped(200, "POST", f"{space}/txn", json.dumps(body))
    result = response.json()["results"][0]["append"]
    entry_id = result["key"].removeprefix(prefix)
    assert entry_id > writer.expected.last_appends.get(space, ""), result
    writer.expected.last_appends[space] = entry_id
    key: bytes = result["key"].encode()
    writer.items(space)[key] = Item(b"entry", int(result["etag"]))
    return key


def write_appends(writer: Writer, space: str, round_: str) -> None:
    """All logs are in one range. Only that range remembers the id of the deleted last entry."""
    prefix = f"n/{round_}/log/"
    append(writer, space, prefix)
    append(writer, space, prefix, {"delete": {"key": "b/of-another-range"}})
    writer.delete(space, append(writer, space, prefix))
