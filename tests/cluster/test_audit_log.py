"""The audit log has the whole change and the credential, whatever the sender and the log level."""

import contextlib
import hashlib
import json
import uuid

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import http_client
from certificates import Pair
from harness import PORTS, STEADY, eventually


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    flags = [*STEADY, "-log_level=error", "-log_format=json"]
    return new_shared_cluster(flags=flags, security="strict").start(1)[1]


def audit(node, method, path, body=None, token=None, user=None):
    """Sends a request, and returns its status and its lines in the log."""
    request_id, end = uuid.uuid4().hex, uuid.uuid4().hex
    headers = {"X-Request-Id": request_id} | ({"Authorization": f"Bearer {token}"} if token else {})
    connection = node.security.connection(node.address, node.api_port, 60, user)
    with contextlib.closing(connection):
        status = http_client.exchange(connection, method, path, body, headers).status
    node.ask("DELETE", f"/v1/auth/users/{end}")
    eventually(lambda: end in node.log_path.read_text(), "the log is written")
    lines = node.log_path.read_text().splitlines()
    return status, [json.loads(line) for line in lines if request_id in line]


def test_LongAndPaddedBody_IsLoggedWhole(node):
    grants = [{"role": "reader", "group": "1", "prefix": f"{n}/" + "é€😀" * 9} for n in range(40)]
    body = {"grants": [*grants, {"role": "admin"}]}
    sent = " " * 5000 + json.dumps(body).replace("admin", "\\u0061dmin")
    status, lines = audit(node, "PUT", "/v1/auth/users/long", sent.encode())
    assert status == 200
    assert [line["part"] for line in lines] == ["1/3", "2/3", "3/3"]
    assert "".join(line["body"] for line in lines) == json.dumps(body, separators=(",", ":"))


def test_RepeatedFieldAndLongTarget_HideNothing(node):
    status, lines = audit(node, "POST", "/mgmt/groups", b'{"IDs":[],"GroupID":9,"IDs":[1]}')
    assert (status, json.loads(lines[0]["body"])["GroupID"]) == (400, 9)
    target = f"/v1/nodes/5?wait={'0' * 2000}s&force=1"
    assert audit(node, "DELETE", target)[1][0]["request"] == f"DELETE {target}"


def test_Certificates_AreLoggedAsHashes_AndKeysNotAtAll(node):
    first, second = Pair("first"), Pair("second")
    etcd = {"client_ca": (first.pem + first.key_pem + second.pem).decode(), "port": PORTS.take()}
    body = json.dumps([{"members": [1], "etcd": etcd}]).encode()
    status, (request, failure) = audit(node, "POST", "/v1/groups", body)
    assert (status, failure["event"]) == (400, "audit: failed")
    prints = [each.certificate.fingerprint(hashes.SHA256()).hex() for each in (first, second)]
    assert json.loads(request["body"])[0]["etcd"] == etcd | {"client_ca": prints}
    assert audit(node, "POST", "/v1/groups", body[:-1])[1][0]["body"] == "(not valid JSON)"


@pytest.mark.smoke
def test_Lines_NameTheCredential(node):
    request = ("PUT", "/v1/placement", {"paused": False})
    node.ask("PUT", "/v1/auth/users/ops", {"grants": [{"role": "operator"}]})
    token = node.ask("POST", "/v1/auth/users/ops/tokens", {}).json()
    _, (line,) = audit(node, *request, token=token["token"])
    assert (line["user"], line["token_id"]) == ("ops", token["id"])
    _, (line,) = audit(node, *request)
    assert line["token_id"] == hashlib.sha256(node.security.token.encode()).hexdigest()[:16]

    _, (line,) = audit(node, *request, user="ops")
    pem = node.security.client_certificate("ops")[0].read_bytes()
    key = x509.load_pem_x509_certificate(pem).public_key()
    encoded = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    assert line["certificate"] == hashlib.sha256(encoded).hexdigest() and "token_id" not in line

    node.ask("DELETE", f"/v1/auth/users/ops/tokens/{token['id']}")
    status, (line,) = audit(node, *request, token=token["token"])
    assert (status, line["event"], line["token_id"]) == (401, "audit: refused", token["id"])
    assert "token_id" not in audit(node, *request, token="a-password")[1][0]
    assert token["token"] not in node.log_path.read_text()
