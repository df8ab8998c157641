"""Creating, changing and deleting etcd stores, and what health and metrics say about them."""

import socket
import subprocess

import pytest

from harness import BIN, PORTS, STEADY, eventually, run_to_exit
from stores import Store, Tenant, b64, etcd_host, start_with_stores


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stderr if status else done.stdout


def create(node, group, **etcd):
    return node.ask("POST", "/v1/groups", {"id": group, "members": [1], "etcd": etcd})


def patch(node, group, headers=None, **etcd):
    return node.ask("PATCH", f"/v1/groups/{group}", {"etcd": etcd}, headers)


def reasons(node):
    return " ".join(node.request("GET", "/v1/health").json()["reasons"])


def test_Creation_IsRepeatable_AndAPortHasOneStore(store_cluster):
    node, port, other = store_cluster[1], PORTS.take(), PORTS.take()
    assert create(node, port, port=port).status == 201
    assert create(node, port, port=port).status == 200
    assert "other settings" in create(node, port, port=port, quota_bytes=5).json()["detail"]
    assert node.ask("POST", "/v1/groups", {"id": port, "members": [1]}).status == 409
    taken = create(node, other, port=port)
    assert taken.status == 409 and f"group {port}" in taken.json()["detail"]
    assert "not an etcd store" in create(node, 1, port=other).json()["detail"]
    twins = [{"id": group, "members": [1], "etcd": {"port": other}} for group in (other, 7)]
    assert [g["status"] for g in node.ask("POST", "/v1/groups", twins).json()] == [201, 409]
    assert patch(node, other, port=port).status == 409

    Store(store_cluster, port, port, [1]).wait().put("k", b"v" * 1000)
    group = node.request("GET", f"/v1/groups/{port}").json()
    assert (group["kind"], group["etcd"].pop("revision")) == ("etcd", "2")
    assert 1000 < group["etcd"].pop("used_bytes") < 2000
    assert group["etcd"].pop("calls") > group["etcd"].pop("refusals")
    assert group["etcd"] == {
        "port": port,
        "quota_bytes": 2 << 30,
        "compact_after_s": 0,
        "progress_s": 600,
        "first_revision": 1,
        "requests_per_s": 0,
        "max_txn_ops": 128,
        "max_request_bytes": 1_572_864,
        "snapshot_format": "etcd",
        "endpoints": [f"http://{etcd_host(1)}:{port}"],
    }


@pytest.mark.parametrize(
    "etcd, named",
    [
        ({}, "port"),
        ({"port": 0}, "65535"),
        ({"port": 70000}, "65535"),
        ({"port": 2**32 + 80}, "too large"),
        ({"port": "80"}, "whole number"),
        ({"port": 80, "quota_bytes": -1}, "quota_bytes"),
        ({"port": 80, "progress_s": 0}, "progress_s"),
        ({"port": 80, "first_revision": 0}, "first_revision"),
        ({"port": 80, "quota": 1}, "unknown field"),
        ({"port": 80, "client_ca": "x"}, "-security_dir"),
    ],
)
def test_WrongSettings_AreRefusedByName(store_cluster, etcd, named):
    answer = create(store_cluster[1], 99, **etcd)
    assert answer.status == 400 and named in answer.json()["detail"], answer


def test_NativeRoutes_AreRefusedFromTheFirstMoment_AlsoWithoutAReplica(store_cluster):
    port = PORTS.take()
    body = {"id": port, "members": [1], "etcd": {"port": port}}
    assert store_cluster[1].ask("POST", "/v1/groups?wait=0s", body).status in (201, 202)
    base = f"/v1/groups/{port}"
    for node in (store_cluster[1], store_cluster[2]):
        for method, path, body in [
            ("PUT", f"{base}/kv/k", b"v"),
            ("GET", f"{base}/kv/m?consistency=local", None),
            ("GET", f"{base}/kv", None),
            ("DELETE", f"{base}/kv?prefix=h", None),
            ("POST", f"{base}/txn", {"then": [{"get": {"key": "m"}}]}),
            ("GET", f"{base}/watch?prefix=h", None),
            ("PUT", f"/{port}", {"Key": "k", "Value": "v"}),
            ("GET", f"/{port}/m", None),
        ]:
            answer = node.ask(method, path, body, again=(307, 503))
            assert (answer.status, answer.json()["code"]) == (409, "conflict"), (path, answer)
    assert Store(store_cluster, port, port, [1]).wait().put("k", "v") == 2


def test_AFullQuota_IsInTheHealthOfAllNodes_UntilItIsRaised(store_cluster):
    store = Store.create(store_cluster, [1], quota_bytes=20_000, first_revision=500)
    large = {"key": b64("k"), "value": b64(b"x" * 6_000)}
    assert store.put("first", "1") == 501
    refusal = eventually(lambda: store.post("kv/put", large)[1].get("message"), "a full store")
    assert "database space exceeded" in refusal
    elsewhere = store_cluster[3]
    eventually(lambda: f"refuse puts: {store.group}" in reasons(elsewhere), "health says it")
    assert store_cluster[1].metric("multiraft_etcd_stores_full") == 1

    changed = patch(elsewhere, store.group, quota_bytes=1_000_000, progress_s=5).json()["etcd"]
    assert (changed["quota_bytes"], changed["progress_s"]) == (1_000_000, 5)
    eventually(lambda: store.post("kv/put", large)[0] == 200, "the new quota holds")
    eventually(lambda: "quota" not in reasons(elsewhere), "health forgets it")
    assert patch(elsewhere, store.group, first_revision=9).status == 400
    assert patch(elsewhere, store.group, progress_s=0).status == 400
    assert patch(elsewhere, 1, quota_bytes=9).status == 409
    assert patch(elsewhere, 98, quota_bytes=9).status == 404


@pytest.mark.smoke
def test_AQuota_ThatCannotBeMeant_NeedsForce(store_cluster):
    store, elsewhere = Store.create(store_cluster, [1]), store_cluster[3]
    store.put("k", "x" * 50_000)

    def shown():
        return store_cluster[1].ask("GET", f"/v1/groups/{store.group}").json()["etcd"]

    eventually(lambda: shown().get("used_bytes", 0) > 50_000, "the size is reported")
    eventually(lambda: elsewhere.ask("GET", f"/v1/groups/{store.group}").status == 200, "the group")
    change = ["group", "set", store.group, "--quota-bytes"]
    assert "8GiB" in ctl(elsewhere, *change, 8, status=2)
    assert "the store uses" in ctl(elsewhere, *change, "40kB", status=2)
    assert shown()["quota_bytes"] == 2 << 30
    ctl(elsewhere, *change, "1MiB")
    ctl(elsewhere, *change, 8, "--force")
    eventually(lambda: shown()["quota_bytes"] == 8, "the forced quota is set")
    create = ["group", "create", 97, "1", "--etcd-port", PORTS.take()]
    assert "2048MiB" in ctl(elsewhere, *create, "--quota-bytes", 2048, status=2)
    short_history = ["group", "set", store.group, "--compact-after", 1]
    assert "--compact-after 1h" in ctl(elsewhere, *short_history, status=2)
    assert shown()["compact_after_s"] == 0
    ctl(elsewhere, *short_history, "--force")
    eventually(lambda: shown()["compact_after_s"] == 1, "the forced age is set")
    ctl(elsewhere, "group", "delete", store.group, "--yes")


def test_APortInUse_IsInTheHealth_AndOpensWhenItIsFree(store_cluster):
    port = PORTS.take()
    with socket.create_server((etcd_host(2), port)):
        assert create(store_cluster[1], port, port=port).status == 201
        store = Store(store_cluster, port, port, [1]).wait()
        eventually(lambda: str(port) in reasons(store_cluster[3]), "health names the port")
        assert "node 2: " in reasons(store_cluster[3])
    store.wait([2])
    eventually(lambda: str(port) not in reasons(store_cluster[3]), "health forgets it")


def test_TheCommandLine_CreatesShowsChangesAndDeletes(store_cluster):
    node, port, second_port = store_cluster[2], PORTS.take(), PORTS.take()
    assert "--etcd-port" in ctl(node, "group", "create", port, "1,2", "--progress=5", status=2)
    options = ["--etcd-port", port, "--quota-bytes", "1MiB", "--compact-after", "5m"]
    store = Store(store_cluster, port, port, [1, 2])
    assert ctl(node, "group", "create", port, "1,2", *options) == ",".join(store.urls()) + "\n"
    store.wait().put("old", "1")
    ctl(node, "group", "set", port, "--rate", 7000, "--etcd-port", second_port)
    moved = Store(store_cluster, port, second_port, [1, 2]).wait()
    assert moved.get("old") == b"1"
    shown = ctl(node, "group", "show", port)
    assert all(text in shown for text in (moved.urls()[0], "1.0 MiB", "300", "7000")), shown
    assert str(second_port) in ctl(node, "group", "list")

    ctl(node, "group", "delete", port, "--yes")
    eventually(lambda: not any(map(moved.serves, (1, 2, 3))), "the port is closed")
    ctl(node, "group", "create", port, "1,2", "--etcd-port", second_port)
    assert moved.wait().get("old") is None
    assert moved.put("new", "1") > 2


def test_TheCommandLine_WarnsBeforeAStoreGetsACa(store_cluster, tmp_path):
    for command in (["security", "tenant", tmp_path / "tenant"], ["group", "set", "--help"]):
        assert "rejects plaintext clients" in " ".join(ctl(store_cluster[1], *command).split())


def test_OnASecureCluster_AStoreNeedsAnAuthority_WhichOnlyAdminsChange(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=STEADY, security="strict"), 1)
    node, first, second = cluster[1], Tenant(tmp_path / "a"), Tenant(tmp_path / "b")
    assert "security tenant" in create(node, 7, port=PORTS.take()).json()["detail"]
    assert create(node, 7, port=PORTS.take(), client_ca="no PEM").status == 400
    store = Store.create(cluster, tenant=first)
    assert node.request("GET", f"/v1/groups/{store.group}").json()["etcd"]["endpoints"] == [
        f"https://{store.address(1)}"
    ]
    store.etcdctl("put", "k", "v")
    stranger = Store(cluster, store.group, store.port, [1], second)
    assert not stranger.serves(1)

    assert node.ask("PUT", "/v1/auth/users/op", {"grants": [{"role": "operator"}]}).status == 200
    token = node.ask("POST", "/v1/auth/users/op/tokens", {}).json()["token"]
    operator = {"Authorization": f"Bearer {token}"}
    authority = second.authority.read_text()
    eventually(lambda: patch(node, store.group, operator, progress_s=9).status == 200, "the token")
    assert patch(node, store.group, operator, client_ca=authority).status == 403
    assert patch(node, store.group, client_ca="").status == 400
    assert patch(node, store.group, client_ca=authority).status == 200
    assert stranger.wait().get("k") == b"v"
    assert not store.serves(1)
    node.wait_logged(f"PATCH /v1/groups/{store.group}")
    assert node.stop() == 0


@pytest.mark.parametrize(
    "flags, named",
    [
        (["-etcd", "127.0.0.1:2379"], "port of its own"),
        (["-advertise_etcd", "a"], "needs -etcd"),
        (["-etcd", "0.0.0.0"], "needs -advertise_etcd"),
    ],
)
def test_WrongHosts_AreRefusedAtTheStart(tmp_path, flags, named):
    status, said = run_to_exit(["-id=1", f"-state_dir={tmp_path}", "-check_config", *flags])
    assert status == 2 and named in said, said
