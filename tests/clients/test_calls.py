"""One table of the calls and arguments that every library offers, in each kind of keyspace."""

import pytest
from driver import ClientError, step

TTL = 1000
FIRST_ETAG = "the etag of the first row"
EXPIRES = "a remaining time near TTL"
ANYTHING = "any result that is not an error"

# Each row is an operation, its arguments, and its result or the kind of its error. The rows run in
# order. Keys are relative to a prefix, and items are shown as "key=value".
TABLE = [
    ("put", dict(key="a", value="1"), ANYTHING),
    ("put", dict(key="a", value="2", if_absent=True), "ConditionFailed"),
    ("put", dict(key="a", value="2", if_match=FIRST_ETAG), ANYTHING),
    ("put", dict(key="a", value="3", if_match=FIRST_ETAG), "ConditionFailed"),
    ("get", dict(key="a"), "a=2"),
    ("get", dict(key="b"), None),
    ("put", dict(key="b", value="1", if_absent=True, ttl=TTL), ANYTHING),
    ("get", dict(key="b"), ("b=1", EXPIRES)),
    ("add", dict(key="c", by="-5"), "-5"),
    ("scan", dict(prefix=""), ["a=2", ("b=1", EXPIRES), "c=-5"]),
    ("scan", dict(prefix="", limit=2, reverse=True), ["c=-5", ("b=1", EXPIRES)]),
    ("scan", dict(start="b", end="c"), [("b=1", EXPIRES)]),
    ("scan", dict(prefix="", start="b", keys_only=True), [("b=", EXPIRES), "c="]),
    ("scan", dict(prefix="", end="b", reverse=True), ["a=2"]),
    ("scan", dict(prefix="a", end="a"), []),
    ("scan", dict(prefix="b", start="a"), "InvalidRequest"),  # denoland/deno#19798
    ("count", dict(prefix=""), 3),
    ("count", dict(start="b", end="c"), 1),
    ("count", dict(prefix="a", end="a"), 0),
    # boto/boto3#4131
    ("get_many", dict(keys=["c", "x", "b", "c"]), ["c=-5", None, ("b=1", EXPIRES), "c=-5"]),
    ("get_many", dict(keys=[]), []),
    ("delete", dict(key="a", if_match=FIRST_ETAG), "ConditionFailed"),
    ("delete", dict(key="a"), True),
    ("delete", dict(key="a"), False),

    ("transact", dict(steps=[step("put", "d", "1", ttl=TTL), step("delete", "b")]), ANYTHING),
    ("get", dict(key="d"), ("d=1", EXPIRES)),
    ("transact", dict(steps=[step("get", "b"), step("get", "d"), step("put", "d", "2")]),
     {"runs": 1, "reads": [None, b"1"]}),
    ("get", dict(key="d"), "d=2"),

    ("put", dict(key="t", value="0", keep_ttl=True), "ConditionFailed"),
    ("put", dict(key="t", value="1", keep_ttl=True, ttl=TTL), ANYTHING),
    ("put", dict(key="t", value="2", keep_ttl=True), ANYTHING),
    ("put", dict(key="t", value="3", keep_ttl=True, if_match=FIRST_ETAG), "ConditionFailed"),
    ("put", dict(key="t", value="3", keep_ttl=True, if_absent=True), "ConditionFailed"),
    ("put", dict(key="d", value="3", keep_ttl=True, ttl=TTL), ANYTHING),
    ("get_many", dict(keys=["t", "d"]), [("t=2", EXPIRES), "d=3"]),

    ("batch", dict(steps=[step("put", "e1", "", ttl=TTL), step("put", "f", "")]), ANYTHING),
    ("batch", dict(steps=[step("add", "e2", by="2"), step("get", "e1"), step("delete", "x")]),
     ["2", ("e1=", EXPIRES), False]),
    ("batch", dict(steps=[step("delete", "e2"), step("add", "f", by="1")]), "InvalidRequest"),
    ("batch", dict(steps=[]), []),
    ("txn", dict(compare=[dict(key="e1", exists=True), dict(key="x", exists=False),
                          dict(key="f", value=""), dict(prefix="e", count=2)],
                 then=[step("get", "e2")]), (True, ["e2=2"])),
    ("txn", dict(compare=[dict(key="e1", etag=FIRST_ETAG)], then=[step("delete", "e2")],
                 otherwise=[step("get", "f"), step("add", "e2", by="1")]), (False, ["f=", "3"])),
    ("txn", dict(compare=[dict(start="e", end="e2", count=0)]), (False, [])),
    ("txn", dict(), (True, [])),
    ("delete_prefix", dict(prefix="e"), None),
    ("scan", dict(start="d", end="g"), ["d=3", "f="]),

    ("watch", dict(name="key", key="w"), None),
    ("watch", dict(name="prefix", prefix="w"), None),
    ("watch", dict(name="span", start="w1", end="w2"), None),
    ("next", dict(name="key", wait=0.05), None),
    ("put", dict(key="w2", value="1"), ANYTHING),
    ("put", dict(key="w", value="2"), ANYTHING),
    ("put", dict(key="w1", value="3"), ANYTHING),
    ("delete", dict(key="w"), True),
    ("next", dict(name="key", wait=60), "put w=2"),
    ("next", dict(name="key"), "delete w"),
    ("next", dict(name="prefix"), "put w2=1"),
    ("next", dict(name="span"), "put w1=3"),
    ("next", dict(name="span", wait=0.05), None),
    *[("unwatch", dict(name=name), None) for name in ("key", "prefix", "span")],
    ("watch", dict(name="key", key="w1", initial=True), None),
    ("watch", dict(name="prefix", prefix="w", initial=True), None),
    ("watch", dict(name="span", start="w2", end="x", initial=True), None),
    ("next", dict(name="key"), "put w1=3"),
    ("next", dict(name="key", wait=0.05), None),
    ("next", dict(name="prefix"), "put w1=3"),
    ("next", dict(name="span"), "put w2=1"),
    *[("unwatch", dict(name=name), None) for name in ("key", "prefix", "span")],

    ("lock", dict(name="first", key="lock", ttl=300, wait=0), ANYTHING),
    ("lock", dict(name="second", key="lock", ttl=300, wait=0), "LockTaken"),
    ("lock", dict(name="second", key="lock", ttl=300, wait=0.2), "LockTaken"),
    ("lost", dict(name="first"), False),
    ("unlock", dict(name="first"), None),
    ("lock", dict(name="second", key="lock", ttl=300, wait=60), ANYTHING),
    ("unlock", dict(name="second"), None),
]


def expand(arguments, prefix, first_etag):
    def expanded(name, given):
        if name in ("key", "prefix", "start", "end"):
            return prefix + given.encode()
        if name == "keys":
            return [expanded("key", each) for each in given]
        if name in ("steps", "compare", "then", "otherwise"):
            return [expand(each, prefix, first_etag) for each in given]
        return given.encode() if name == "value" else first_etag if given == FIRST_ETAG else given

    return {name: expanded(name, given) for name, given in arguments.items()}


def show(result, prefix):
    if isinstance(result, list):
        return [show(item, prefix) for item in result]
    if isinstance(result, dict) and "succeeded" in result:
        return result["succeeded"], show(result["results"], prefix)
    if not isinstance(result, dict) or "key" not in result:
        return result
    text = result["key"].removeprefix(prefix).decode()
    if result["value"] is not None:
        text += "=" + result["value"].decode()
    if "type" in result:
        return f"{result['type']} {text}"
    if (ttl := result.get("ttl")) is not None:
        return text, EXPIRES if TTL - 200 < ttl <= TTL + 2 else ttl
    return text


@pytest.mark.smoke
@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_EveryCall_HasTheResultOfTheTable(db, prefix, group):
    keyspace, first_etag = db.group(group) if group else db, None
    for op, arguments, expected in TABLE:
        if group and arguments.get("name") == "span":
            continue  # The watch of an explicit group has no start and end.
        try:
            result = show(keyspace.call(op, **expand(arguments, prefix, first_etag)), prefix)
        except ClientError as error:
            assert error.kind == expected, (op, arguments, error)
            continue
        first_etag = first_etag or result
        assert expected in (ANYTHING, result), (op, arguments, result)


def test_Load_CountsTheCallsOfEachSecond(db, prefix):
    """The benchmarks depend on this operation of the drivers."""
    result = db.load(prefix, seconds=1, workers=2, pause=0.01, write=True)
    assert result["failed"] == 0 and sum(result["done"]) <= int(db.get(prefix)["value"])
    assert int(db.get(prefix)["value"]) <= sum(result["done"]) + 2
