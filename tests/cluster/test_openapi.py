"""The OpenAPI document is whole. conftest.py checks the answers of all tests against it."""

import email.message
import json
import re

import openapi
import pytest
from harness import BIN, ROOT
from http_client import Answer


@pytest.fixture
def document():
    return openapi.document_of(BIN / "multiraft")


@pytest.mark.smoke
def test_a_node_serves_what_the_program_prints(cluster, document):
    assert cluster[1].request("GET", "/openapi.json").json() == document


@pytest.mark.smoke
def test_every_route_is_described(document):
    ids = []
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            assert operation["operationId"], f"operations.json lacks {method.upper()} {path}"
            ids.append(operation["operationId"])
            for parameter in operation["parameters"]:
                assert "schema" in parameter, f"fields.json lacks {parameter['name']}"
    assert len(ids) == len(set(ids))
    described = json.loads((ROOT / "src/api/openapi/operations.json").read_text())
    assert sorted(ids) == sorted(each["id"] for each in described.values())


def test_every_reference_leads_somewhere(document):
    references = re.findall(r'"#/components/(\w+)/([^"]*)"', json.dumps(document))
    assert len(references) > 100
    assert {each for each in references if each[1] not in document["components"][each[0]]} == set()


def test_the_codes_are_those_of_the_manual(document):
    page = (ROOT / "docs/reference/errors.md").read_text()
    cells = re.findall(r"^\| [\d, ]+ \| (.*?) \|", page, re.MULTILINE)
    codes = document["components"]["schemas"]["Problem"]["properties"]["code"]["enum"]
    assert set(codes) == set(re.findall(r"`(\w+)`", " ".join(cells)))


@pytest.mark.parametrize("status, header, body, fault", [
    (200, None, {"index": "7"}, None),
    (200, None, {"index": 7}, "is not of type 'string'"),
    (200, None, {"index": "7", "more": 1}, "'more' was unexpected"),
    (200, None, {}, "'index' is a required property"),
    (200, "Multiraft-New", {"index": "7"}, "header Multiraft-New is not described"),
    (201, None, {"index": "7"}, "status is not described"),
    (409, None, {"index": "7"}, "type 'application/json' is not described"),
])
def test_the_checker_notices(status, header, body, fault):
    headers = email.message.Message()
    headers["Content-Type"] = "application/json"
    for name in filter(None, ["Multiraft-Served-By", header]):
        headers[name] = "1"
    checker = openapi.Checker(BIN / "multiraft")
    checker.check("POST", "/v1/groups/7/snapshot", None,
                  Answer(status, headers, json.dumps(body).encode()))
    assert [fault in each for each in checker.faults] == ([True] if fault else [])
