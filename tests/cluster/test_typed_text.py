"""Files from pipes, JSON as editors save it, and rules with blanks."""

import subprocess

import pytest
from harness import BIN, run_to_exit

RULE = "/v1/placement/rules/typed"
TRANSACTION = '{"then":[{"put":{"key":"a","value":"b"}}]}'


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    return new_shared_cluster().add(1).start().wait_ready()


def test_Configuration_MayComeFromAPipe_ButMustEnd():
    command = [BIN / "multiraft", "-config", "/dev/stdin", "-check_config"]
    text = b"# " + b"x" * 200_000 + b"\nstate_dir = data\nid = 1\n"
    subprocess.run(command, input=text, capture_output=True, check=True)
    status, said = run_to_exit(["-config", "/dev/zero", "-check_config"])
    assert status == 2 and "has no end" in said


@pytest.mark.parametrize(
    "path, text", [("/1", '{"Key":"a","Value":"b"}'), ("/v1/txn", TRANSACTION)]
)
def test_Json_MayHaveAByteOrderMark_AndUtf16IsNamed(node, path, text):
    assert node.ask("POST", path, text.encode("utf-8-sig")).status in (200, 204)
    for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
        refused = node.ask("POST", path, text.encode(encoding))
        assert refused.status == 400 and b"UTF-16" in refused.body


def test_WrongJson_IsRefusedWithItsPlace(node):
    refused = node.ask("POST", "/v1/txn", b'{\n"then": [,]}')
    assert "line 2, column 10" in refused.json()["detail"]


def test_Rule_LosesItsBlanks_AndHasOnlyLabelsThatNodesCanHave(node):
    rule = {"voters": 1, "constraints": ["disk != hdd"], "spread": ["zone", " rack"]}
    assert node.ask("PUT", RULE, rule).status == 200
    stored = node.ask("GET", RULE).json()
    assert (stored["constraints"], stored["spread"]) == (["disk!=hdd"], ["zone", "rack"])
    for wrong in ({"constraints": ['disk="ssd"']}, {"leaders": ["a b=c"]}, {"spread": ["a;b"]}):
        assert node.ask("PUT", RULE, wrong).status == 400, wrong
