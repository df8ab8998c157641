"""Replays clients/tuples.json against the Python client, and checks random tuples."""

import enum
import json
import math
import pathlib
import random
import struct
from uuid import UUID

import pytest
from multiraft import InvalidRequest, Subspace

ROOT = pathlib.Path(__file__).resolve().parents[2]
VECTORS = json.loads((ROOT / "clients/tuples.json").read_text())
PARSERS = {"int": int, "bytes": bytes.fromhex, "float": float, "uuid": UUID}
TYPES_IN_ORDER = [type(None), bytes, str, tuple, int, float, bool, UUID]
PLAIN = Subspace()


def parsed(element):
    if isinstance(element, dict):
        ((kind, text),) = element.items()
        return PARSERS[kind](text)
    return tuple(map(parsed, element)) if isinstance(element, list) else element


def refusal(function, *arguments):
    with pytest.raises(InvalidRequest) as caught:
        function(*arguments)
    assert caught.value.code == "bad_tuple"
    return caught.value.detail


def random_element(rng, depth):
    kind = rng.choice(TYPES_IN_ORDER)
    if kind is bytes:
        return bytes(rng.choices(b"\0\1a\xff", k=rng.randrange(4)))
    if kind is str:
        return "".join(rng.choices("\0a\xe9\uffff\U00010000", k=rng.randrange(4)))
    if kind is int:
        return max(-2**63, rng.choice([-1, 1]) * rng.getrandbits(rng.randrange(65)))
    if kind is float:
        number = rng.choice([0.0, -0.0, *struct.unpack("dd", rng.randbytes(16))])
        return math.inf if math.isnan(number) else number
    if kind is tuple and depth < 3:
        return random_tuple(rng, depth + 1)
    return {bool: rng.random() < 0.5, UUID: UUID(bytes=rng.randbytes(16))}.get(kind)


def random_tuple(rng, depth=0):
    return tuple(random_element(rng, depth) for _ in range(rng.randrange(4)))


def order_of(element):
    """The order that the manual promises, without the encoding."""
    rank = TYPES_IN_ORDER.index(type(element))
    if isinstance(element, tuple):
        return rank, [order_of(inner) for inner in element]
    return rank, element, math.copysign(1, element) if isinstance(element, float) else 0


def test_Vectors_PackAndUnpack_AndAreInOrder():
    for case in VECTORS["ordered"]:
        elements, key = parsed(case["tuple"]), bytes.fromhex(case["key"])
        assert PLAIN.pack(elements) == key, case
        # With ==, True would pass for 1, and 0.0 for -0.0.
        assert repr(PLAIN.unpack(key)) == repr(elements), case
    keys = [case["key"] for case in VECTORS["ordered"]]
    assert keys == sorted(set(keys))


def test_Nan_WithAnyBits_IsUnpacked_AndPackedAsOneKey():
    for key in VECTORS["other_nans"]:
        assert PLAIN.pack(PLAIN.unpack(bytes.fromhex(key))) == PLAIN.pack((math.nan,))


def test_Key_ThatIsMalformed_IsRefused():
    for case in VECTORS["malformed"]:
        assert case["error"] in refusal(PLAIN.unpack, bytes.fromhex(case["key"])), case
    assert "levels deep" in refusal(PLAIN.unpack, b"\x05" * 1_000_000)
    assert "must be bytes" in refusal(PLAIN.unpack, "text")


def test_Span_HasTheTupleAndLongerOnes():
    for case in VECTORS["spans"]:
        outer, elements = Subspace(bytes.fromhex(case["prefix"])), parsed(case["tuple"])
        inner = outer.subspace(elements)
        bounds = {name: bytes.fromhex(case[name]) for name in ("start", "end")}
        assert outer.span(elements) == inner.span() == bounds
        assert inner.prefix == bounds["start"]
        for key in map(bytes.fromhex, case["inside"]):
            assert inner.contains(key) and outer.unpack(key) == elements + inner.unpack(key)
        for key in map(bytes.fromhex, case["outside"]):
            assert not inner.contains(key) and "not in this subspace" in refusal(inner.unpack, key)


def test_Element_ThatHasNoEncoding_IsRefused():
    cycle = []
    cycle.append(cycle)
    for elements, problem in [
        ("ada", "(x,)"), (b"ada", "(x,)"), (17, "(x,)"), ((2**64,), "range"),
        ((-2**63 - 1,), "range"), ((10**5000,), "range"), (("\ud800",), "UTF-8"),
        (({1},), "type set"), (cycle, "levels deep"),
        ((PLAIN.unpack(b"\x05" * 32 + bytes(32)),), "levels deep"),
    ]:
        assert problem in refusal(PLAIN.pack, elements)


def test_RelatedTypes_HaveTheSameKey():
    number, text = enum.IntEnum("Number", {"x": -300}).x, enum.StrEnum("Text", ["ada"]).ada
    key = PLAIN.pack([number, text, bytearray(b"\0"), memoryview(b"a"), [None]])
    assert key == PLAIN.pack((-300, "ada", b"\0", b"a", (None,)))
    assert repr(PLAIN.unpack(bytearray(key))) == repr(PLAIN.unpack(key))


@pytest.mark.parametrize("seed", range(3))
def test_RandomTuples_RoundTrip_AndSortLikeTheirKeys(seed):
    rng, space = random.Random(seed), Subspace("app/")
    tuples = [random_tuple(rng) for _ in range(1000)]
    for each in tuples:
        assert repr(space.unpack(space.pack(each))) == repr(each)
    assert repr(sorted(tuples, key=space.pack)) == repr(sorted(tuples, key=order_of))


@pytest.mark.parametrize("seed", range(3))
def test_DamagedKey_IsRefused_OrIsTheKeyOfItsTuple(seed):
    rng = random.Random(seed)
    for _ in range(1000):
        key = PLAIN.pack(random_tuple(rng))
        at = rng.randrange(len(key) + 1)
        key = key[:at] + rng.choice([b"", b"\0", b"\xff", rng.randbytes(1)]) + key[at + 1:]
        try:
            elements = PLAIN.unpack(key)
        except InvalidRequest as error:
            assert error.code == "bad_tuple"
        else:
            assert PLAIN.pack(elements) == key or "nan" in repr(elements)
