"""Records a secure node with revoked certificates and former ports of stores, and its backup.

The node runs with a node directory, so the registry knows its key. The archives have all
certificates, and the record names them by their paths without .crt and .key.
"""

import pathlib

from archives import end, save_states
from bucket import save_through_s3
from contents import Json, get_json
from dates import FUTURE, Clock
from harness import Cluster, Node, eventually
from packing import EXPECTED, pack, recording_cluster, save_expected
from recorded_tls import RecordedDirectory
from store_history import RecordedStore, add_store_node, empty_store
from users import create_token, set_grants

STATE = "revocations.tar.xz"
BACKUP = "revocations-backup.tar.xz"
REVOCATIONS = "/v1/auth/revocations"
SECRETS = ["security", "nodes", "users", "tenant", "tenants"]


def start_secure(node: Node, clock: Clock) -> Node:
    """Requests use the admin directory. The node uses its own, because the last flag counts."""
    directory = node.state_dir.parent
    node.flags.append(f"-security_dir={directory}/nodes/{node.id}")
    node.env = clock.env
    node.secure(RecordedDirectory(directory / "security")).start().wait_ready()
    return node


def store_for(cluster: Cluster, client: str) -> RecordedStore:
    """The store's address differs in each run, so the node's certificate cannot name it."""
    store = RecordedStore(cluster, cluster.folder / client)
    assert store.tls
    store.tls.check_hostname = False
    return store


def admin_options(node: Node) -> list[object]:
    return ["--endpoints", node.url, "--security-dir", node.state_dir.parent / "security"]


def write_node_directory(clock: Clock, directory: pathlib.Path, node_id: int) -> None:
    out = ["--out", directory / f"nodes/{node_id}", "--hosts", f"node{node_id}.example.com"]
    clock.ctl("security", "node", directory / "security", *out)


def revoke_clients(clock: Clock, node: Node, record: Json, round_: int) -> None:
    directory = node.state_dir.parent
    security = [*admin_options(node), "security"]
    for issuer, kind in (("security", "users"), ("tenant", "tenants")):
        for fate in ("untouched", "revoked", "reinstated"):
            name = f"{kind}/{fate}-{round_}/admin"
            out = (directory / name).parent
            clock.ctl("security", "cert", directory / issuer, "--user", "admin", "--out", out)
            if fate != "untouched":
                clock.ctl(*security, "revoke", out / "admin.crt", "--note", name)
            if fate == "reinstated":
                clock.ctl(*security, "reinstate", out / "admin.crt")
            record[kind][name] = fate != "revoked"


def add_and_remove_node(
    cluster: Cluster, clock: Clock, record: Json, node_id: int, is_lost: bool = False
) -> None:
    """A lost node has the only copy of a group, and is removed by a recovery."""

    def listed(kind: str) -> list[Json]:
        return list(get_json(cluster[1], REVOCATIONS)[kind])

    write_node_directory(clock, cluster.folder, node_id)
    node = start_secure(cluster.add(node_id, cluster[1]), clock)
    [key] = eventually(
        lambda: [n["fingerprint"] for n in listed("nodes")[1:] if n["revoked_on_removal"]],
        f"node {node_id} reports its key",
    )
    if is_lost:
        assert node.ask("POST", "/v1/groups", {"id": 7, "members": [node_id]}).status == 201
        node.kill()
    removal = ["unsafe", "recover", "--lost"] if is_lost else ["node", "remove"]
    clock.ctl(*admin_options(cluster[1]), *removal, node_id, "--yes")
    eventually(lambda: key in [r["fingerprint"] for r in listed("revocations")], "it is revoked")
    node.kill()
    record["nodes"][f"nodes/{node_id}/tls"] = False


def give_up_a_port(node: Node, record: Json, round_: int) -> None:
    group, port = 30 + round_, 23830 + round_
    assert node.ask("POST", "/v1/groups", empty_store(node, group, port=port)).status == 201
    assert node.ask("DELETE", f"/v1/groups/{group}").status == 204
    record["former_ports"].append(port)


def make(cluster: Cluster, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    clock.ctl("security", "init", directory / "security")
    clock.ctl("security", "tenant", directory / "tenant")
    node = add_store_node(cluster, [])
    write_node_directory(clock, directory, 1)
    start_secure(node, clock)
    cluster.wait_placed(1)
    store_for(cluster, "tenant/client").add_group(directory / "tenant/client-ca.crt")
    set_grants(node, "operator", [{"role": "operator"}])

    # Each certificate is listed with whether it must be admitted.
    record: Json = {"users": {}, "tenants": {}, "nodes": {"nodes/1/tls": True}, "former_ports": []}
    record["operator"] = create_token(node, "operator")["token"]
    # The first round ends up in the saved states, and the second one only in the logs.
    for round_ in (1, 2):
        if round_ == 2:
            save_states(node)
        revoke_clients(clock, node, record, round_)
        add_and_remove_node(cluster, clock, record, 1 + round_)
        give_up_a_port(node, record, round_)
    # This comes last, because no revocation is confirmed for half a minute after it.
    add_and_remove_node(cluster, clock, record, 4, is_lost=True)
    record["listed"] = get_json(node, REVOCATIONS)
    save_expected(directory, record)

    save_through_s3(clock, directory / "backup", *admin_options(node))
    pack(directory, [EXPECTED, "backup", *SECRETS], out / BACKUP)
    end([node], killed=True)
    trust = (node.state_dir / "trust").read_bytes()
    assert all(each["fingerprint"].encode() in trust for each in record["listed"]["revocations"])
    pack(directory, [EXPECTED, "1", *SECRETS], out / STATE)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        make(cluster, out)
