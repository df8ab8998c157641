"""What keeps operators, web pages and other users of the machine away from the keys of a store."""

import contextlib

import pytest

import http_client
from certificates import Pair
from credentials import store_admits
from harness import PORTS, STEADY, eventually
from stores import Store, Tenant, b64, etcd_host, start_with_stores

EXPIRY = 'multiraft_tls_certificate_expiry_timestamp_seconds{certificate="store_authority"}'


@pytest.fixture(scope="module")
def secure(new_shared_cluster):
    return start_with_stores(new_shared_cluster(flags=STEADY, security="strict"), 1)


@pytest.fixture(scope="module")
def operator(secure):
    secure[1].ask("PUT", "/v1/auth/users/op", {"grants": [{"role": "operator"}]})
    token = secure[1].ask("POST", "/v1/auth/users/op/tokens", {}).json()["token"]
    return {"Authorization": f"Bearer {token}"}


def change(store, headers=None, **settings):
    return store.cluster[1].ask("PATCH", f"/v1/groups/{store.group}", {"etcd": settings}, headers)


def test_Operator_MayLoosenLimits_ButNotTightenThem(secure, operator, tmp_path):
    limits = {"quota_bytes": 1000, "compact_after_s": 1000, "requests_per_s": 1000}
    store = Store.create(secure, tenant=Tenant(tmp_path / "tenant"), **limits)
    for name in limits:
        for value, status in ((999, 403), (1000, 200), (2000, 200), (1000, 403)):
            assert change(store, operator, **{name: value}).status == status, (name, value)
    for name in ("compact_after_s", "requests_per_s"):
        assert change(store, operator, **{name: 0}).status == 200
        assert "needs the role admin" in change(store, operator, **{name: 9999}).json()["detail"]
    assert change(store, **limits).status == 200


def test_Operator_MayRaiseRequestLimits_ButNotLowerThem(secure, operator, tmp_path):
    store = Store.create(secure, tenant=Tenant(tmp_path / "tenant"))
    for name, default in (("max_txn_ops", 128), ("max_request_bytes", 1_572_864)):
        for value, status in ((default - 1, 403), (default + 1, 200), (default, 403)):
            assert change(store, operator, **{name: value}).status == status, (name, value)


def test_PortOfAStore_GoesToAnotherOne_OnlyByAnAdmin(secure, operator, tmp_path):
    node, tenant = secure[1], Tenant(tmp_path / "tenant")

    def create(group, port, headers=None):
        etcd = {"port": port, "client_ca": tenant.authority.read_text()}
        body = {"id": group, "members": [1], "etcd": etcd}
        return node.ask("POST", "/v1/groups", body, headers).status

    store, second, unused = Store.create(secure, tenant=tenant), PORTS.take(), PORTS.take()
    assert change(store, operator, port=second).status == 403
    assert change(store, port=second).status == 200
    assert create(7, store.port, operator) == 403
    assert create(7, second, operator) == create(7, second) == 409
    assert node.ask("POST", "/v1/groups/0/snapshot").status == 200
    assert node.ask("DELETE", f"/v1/groups/{store.group}").status == 204
    node.kill()
    node.start().wait_ready()
    assert [create(store.group, port, operator) for port in (store.port, second)] == [403, 403]
    assert [create(7, unused, operator) for _ in range(2)] == [201, 200]
    assert create(8, second) == 201


def test_CertificatesThatEtcdAccepts_AreAdmitted_AndARefusalHasItsReason(secure):
    node, port, ca = secure[1], PORTS.take(), Pair("kubernetes")
    group = {"id": port, "members": [1], "etcd": {"port": port, "client_ca": ca.pem.decode()}}
    assert node.ask("POST", "/v1/groups", group).status in (200, 201)
    eventually(lambda: store_admits(node, port, Pair("client", ca)), "the store serves")
    assert store_admits(node, port, Pair("of OpenSSL's recipe", ca, may_sign=False))
    assert store_admits(node, port, Pair("kubernetes", ca, has_issuer_key_id=False))
    stranger = Pair("kubernetes", Pair("kubernetes"), has_issuer_key_id=False)

    def is_explained():
        assert not store_admits(node, port, stranger)
        return "another CA with the same name" in node.log_path.read_text(errors="replace")

    eventually(is_explained, "the node logs the reason")
    assert node.ask("DELETE", f"/v1/groups/{port}").status == 204


def test_CaBelowThatOfAnotherStore_NeedsAnAdmin(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=STEADY, security="strict"), 1)
    node = cluster[1]
    node.ask("PUT", "/v1/auth/users/op", {"grants": [{"role": "operator"}]})
    token = node.ask("POST", "/v1/auth/users/op/tokens", {}).json()["token"]
    operator = {"Authorization": f"Bearer {token}"}

    def create(pem, headers=None):
        port = PORTS.take()
        body = {"id": port, "members": [1], "etcd": {"port": port, "client_ca": pem.decode()}}
        return node.ask("POST", "/v1/groups", body, headers)

    # The CAs of `security tenant` allow no intermediates, so nothing can be below them.
    tenant = Tenant(tmp_path / "tenant")
    Store.create(cluster, tenant=tenant)
    assert create(Pair("team", Pair("company"), is_authority=True).pem, operator).status == 201

    root = Pair("root")
    middle = Pair("middle", root, is_authority=True)
    issuing = Pair("issuing", middle, is_authority=True)
    tenant.authority.write_bytes(root.pem)
    tenant.certificate, tenant.key = Pair("client", issuing).write(tmp_path)
    store = Store.create(cluster, tenant=tenant)

    refused = create(middle.pem, operator)
    assert refused.status == 403
    assert f"below the client_ca of store {store.group}" in refused.json()["detail"]
    other = Pair("other")
    assert create(issuing.pem, operator).status == 403
    assert create(other.pem + issuing.pem, operator).status == 403
    assert create(other.pem, operator).status == create(root.pem, operator).status == 201
    assert store.serves(1)

    assert create(middle.pem).status == 201
    node.wait_logged("can take clients from another store")
    eventually(lambda: not store.serves(1), "the admin's change takes effect")


def test_CaOfAStore_IsReportedBeforeItExpires(secure, tmp_path):
    def is_reported():
        reasons = secure[1].ask("GET", "/v1/health").json()["reasons"]
        return f"group set {store.group} --client-ca" in " ".join(reasons)

    store = Store.create(secure, tenant=Tenant(tmp_path / "tenant"))
    lasting = store.tenant.authority.read_text()
    assert change(store, client_ca=lasting + Pair("ending", days=13).pem.decode()).status == 200
    eventually(is_reported, "health names the store")
    soon = secure[1].metric(EXPIRY)
    assert change(store, client_ca=lasting + Pair("ended", days=-1).pem.decode()).status == 200
    eventually(lambda: not is_reported(), "a CA that was replaced is not reported")
    assert secure[1].metric(EXPIRY) > soon


def test_EngineFiles_ArePrivate_AlsoThoseOfAnEarlierVersion(secure):
    engine = secure[1].state_dir / "kv"
    assert engine.stat().st_mode & 0o077 == 0
    assert secure[1].stop() == 0
    engine.chmod(0o755)
    secure[1].start().wait_ready()
    assert [path for path in engine.parent.iterdir() if is_open(path)] == []


def is_open(path):
    # The harness creates the reserve, which holds only zeros.
    return path.stat().st_mode & 0o077 != 0 and path.name != "reserve"


def test_Gateway_RefusesWebPages_AlsoThroughARelay(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-allowed_hosts=kv.example", "-insecure"])
    first = cluster.add(1, flags=[f"-etcd={etcd_host(1)}"])
    cluster.add(2, first, [f"-etcd={etcd_host(2)}", "-advertise_etcd=two.example"])
    store = Store.create(cluster.start_added(), members=[1]).wait([2])
    cases = [
        ({"Host": "kv.example:1"}, 200),
        ({"Host": "two.example"}, 200),
        ({"Host": "kv.example", "Origin": "http://kv.example"}, 200),
        ({"Host": "other.example"}, 421),
        ({"Origin": "https://other.example"}, 403),
        ({"Origin": "null"}, 403),
        ({"Sec-Fetch-Site": "cross-site"}, 403),
    ]
    for node in cluster:
        for number, (headers, status) in enumerate(cases):
            key = f"{node.id}-{number}"
            body = {"key": b64(key), "value": b64("value")}
            with contextlib.closing(store.connect(node.id)) as connection:
                response = http_client.exchange(connection, "POST", "/v3/kv/put", body, headers)
            assert response.status == status, headers
            assert store.get(key) == (b"value" if status == 200 else None)
