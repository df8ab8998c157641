"""The codes of errors: each is documented, and each has a test."""

import json
import re
import subprocess

import http_client
import pytest
from harness import ROOT

LONG = b"y" * 70_000


@pytest.mark.parametrize(
    ("request_bytes", "status", "code"),
    [
        (b"GET / HTTP/9.9\r\n\r\n", 400, "malformed_http"),
        (b"GET /1/" + LONG + b" HTTP/1.1\r\nHost: x\r\n\r\n", 414, "target_too_long"),
        (b"GET /1/k HTTP/1.1\r\nHost: x\r\nX-Long: " + LONG + b"\r\n\r\n", 431, "header_too_large"),
        (
            b"PUT /1 HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999\r\n\r\n",
            413,
            "body_too_large",
        ),
        (
            b"PUT /1 HTTP/1.1\r\nHost: x\r\nExpect: tea\r\nContent-Length: 2\r\n\r\n{}",
            417,
            "bad_expectation",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_RequestThatIsNoRequest_SaysWhatIsWrong(cluster, request_bytes, status, code):
    head, _, body = http_client.raw_exchange(cluster[1].api_port, request_bytes).partition(
        b"\r\n\r\n"
    )
    assert head.startswith(b"HTTP/1.1 %d " % status), head
    problem = json.loads(body)
    assert (problem["status"], problem["code"]) == (status, code)


def codes_in_sources():
    text = (ROOT / "src/api/problem.cc").read_text()
    return set(re.findall(r'make\(\s*\d{3},\s*"(\w+)"', text))


def test_EveryCode_IsDocumented_AndHasATest():
    table = (ROOT / "docs/reference/errors.md").read_text()
    documented = {
        code
        for row in re.findall(r"^\| [0-9, ]+ \|([^|]+)\|", table, re.MULTILINE)
        for code in re.findall(r"`(\w+)`", row)
    }
    assert len(documented) > 25
    in_sources = codes_in_sources()
    assert len(in_sources) > 20
    assert in_sources <= documented, in_sources - documented
    untested = [
        code
        for code in sorted(documented)
        if subprocess.run(
            ["git", "grep", "-qE", rf'"{code}\\?"', "--", "src/*_test.cc", "tests/cluster"],
            cwd=ROOT, check=False,
        ).returncode
    ]
    assert not untested
