"""Writes counters and requests with an Idempotency-Time."""

import json

from contents import SHARDED, Item, Json, key_path
from dates import YEAR_S
from writer import Writer

INT64_MAX = 2**63 - 1


def additions(addends: dict[str, int], **fields: int) -> str:
    adds: list[Json] = [{"key": key, "by": str(by), **fields} for key, by in addends.items()]
    return json.dumps({"then": [{"add": add} for add in adds]})


def add(writer: Writer, space: str, addends: dict[str, int], **fields: int) -> None:
    """One transaction. A TTL must apply only to the counters that it creates."""
    response = writer.send_stamped(200, "POST", f"{space}/txn", additions(addends, **fields))
    for (name, by), result in zip(addends.items(), response.json()["results"], strict=True):
        key = name.encode()
        before = writer.items(space).get(key)
        total = str(int(before.value or 0) + by if before else by)
        assert result["add"]["value"] == total, (name, result)
        expires_at = (before or writer.stored(space, key)).expires_at
        assert before or bool(expires_at) == ("ttl" in fields), name
        writer.items(space)[key] = Item(total.encode(), int(result["add"]["etag"]), expires_at)


def write_counters(writer: Writer, space: str, round_: str) -> None:
    """Once the keyspace is split, the transactions with several keys cross ranges."""
    for area in "bt":
        add(writer, space, {f"{area}/counter": 5})
        for by in (1, -3):
            add(writer, space, {f"{area}/{round_}/counter-with-ttl": by}, ttl=YEAR_S)
    add(writer, space, {f"{area}/counter": -7 for area in "bhnt"})

    # The key becomes a valid counter afterwards, so a second execution would succeed.
    for code, value in (("not_a_number", "text"), ("overflow", str(INT64_MAX))):
        key = f"t/{round_}/{code}"
        writer.put(space, key.encode(), value.encode())
        for addends in ({key: 1}, {"b/counter": 1, key: 1}):
            failed = writer.send_stamped(422, "POST", f"{space}/txn", additions(addends))
            assert failed.json()["code"] == code, failed
        writer.put(space, key.encode(), b"0")


def write_counter_rules(writer: Writer, round_: str) -> None:
    """Needs cluster version 7. Each change is made within one range, and then across ranges."""

    def send(status: int, keys: list[str], kind: str, **fields: object) -> None:
        body = json.dumps({"then": [{kind: {"key": key, **fields}} for key in keys]})
        writer.send_stamped(status, "POST", "/v1/txn", body)

    for areas in ("b", "bt"):
        bounded, zero, highest = (
            [f"{area}/{round_}/{name}-{areas}" for area in areas]
            for name in ("bounded", "zero", "highest")
        )
        send(200, bounded, "add", by="5", at_most="5", contested=True)
        send(422, bounded, "add", by="1", at_most="5")
        send(422, bounded, "add", by="-4", at_least="2", sum=False)
        send(200, bounded, "add", by="-3", at_least="2", sum=False)
        for by in ("2", "-2"):
            send(200, zero, "add", by=by, delete_at_zero=True)
        send(412, zero, "put", value="it has no TTL to keep", keep_ttl=True)
        for to in ("-7", "9", "8"):
            send(200, highest, "max", to=to)
        for keys, value in ((bounded, b"2"), (highest, b"9")):
            for key in map(str.encode, keys):
                writer.items(SHARDED)[key] = Item(value, writer.stored(SHARDED, key).etag)


def write_stamped(writer: Writer, space: str, round_: str) -> None:
    key = f"n/{round_}/stamped".encode()
    writer.send_stamped(204, "PUT", key_path(space, key), "first")
    writer.send_stamped(204, "DELETE", key_path(space, key))
    writer.put(space, key, b"a second execution would replace or delete it")
    if space == SHARDED:
        # While "k" is a boundary, each of the two ranges remembers its own part of the deletion.
        for brief in (b"j/brief", b"k/brief"):
            writer.put(space, brief, b"deleted")
        writer.send_stamped(204, "DELETE", f"{space}/kv?start=j&end=l")
        for brief in (b"j/brief", b"k/brief"):
            writer.put(space, brief, b"a second execution would delete it")
