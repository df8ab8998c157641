"""Replays clients/responses.json against the parser of the Python client."""

import json
import pathlib
from typing import Any

import pytest
from multiraft._http import EncodedResponse, ResponseParser

ROOT = pathlib.Path(__file__).resolve().parents[2]
CASES = json.loads((ROOT / "clients/responses.json").read_text())["cases"]


def parse(pieces: list[bytes], header_names: list[str]) -> str | dict[str, Any]:
    """Feeds the pieces, and then the end of the connection if the response is not complete."""
    parser = ResponseParser()
    try:
        for piece in pieces:
            parser.feed(piece)
    except EncodedResponse:
        return "encoded"
    except ValueError:
        return "malformed"
    if not parser.is_complete:
        parser.feed_end()
    if not parser.is_complete:
        return "truncated"
    return {
        "status": parser.status,
        "headers": {name: parser.fields.get(name) for name in header_names},
        "body": parser.take_body().decode("latin-1"),
        "closes": parser.closes,
    }


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_Response_WhereverItIsSplit_IsParsedAsTheTableSays(case: dict[str, Any]) -> None:
    text = case["text"].encode("latin-1")
    then = {"headers": {}, "closes": False, **case.get("then", {})}
    expected, names = case.get("error", then), list(then["headers"])
    assert parse([bytes([byte]) for byte in text], names) == expected
    for cut in range(len(text)):
        assert parse([text[:cut], text[cut:]], names) == expected, cut
    if "then" in case and not case.get("ends_with_connection"):
        assert parse([text + b"H"], names) == then | {"closes": True}
        for cut in range(len(text)):
            assert parse([text[:cut]], names) == "truncated", cut
