"""Backups: taken while clients write, restored into another cluster, damaged on their way."""

import json
import random
import subprocess
import threading

import pytest
from following import as_admin
from harness import BIN, STEADY, eventually

ACCOUNTS = [f"account-{n}" for n in range(8)]
TOTAL = 100 * len(ACCOUNTS)


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *map(str, arguments)]
    if "--security-dir" not in arguments:
        command[1:1] = as_admin(node)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, (arguments, done)
    return done.stdout if status == 0 else done.stderr


class Bank:
    """Moves money between accounts, below /v1/groups/1 or /v1, until it is closed."""

    def __init__(self, nodes, keyspace):
        self.nodes = nodes
        self.keyspace = keyspace
        self.transfers = 0
        self.closing = threading.Event()
        for account in ACCOUNTS:
            path = f"{keyspace}/kv/{account}"
            eventually(lambda path=path: nodes[0].request("PUT", path, b"100").status == 204, path)
        self.threads = [threading.Thread(target=self.work, args=(n,)) for n in range(3)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        eventually(lambda: self.transfers > 20, "money moves")
        return self

    def __exit__(self, *_):
        self.closing.set()
        for thread in self.threads:
            thread.join()

    def work(self, number):
        chance = random.Random(number)
        node = self.nodes[number % len(self.nodes)]
        while not self.closing.is_set():
            names = chance.sample(ACCOUNTS, 2)
            read = [node.request("GET", f"{self.keyspace}/kv/{name}") for name in names]
            if any(answer.status != 200 for answer in read):
                continue
            amount = chance.randrange(int(read[0].body) + 1)
            done = node.request("POST", f"{self.keyspace}/txn", transfer(names, read, amount))
            self.transfers += done.status == 200 and done.json()["succeeded"]


def transfer(names, read, amount):
    source, target = read
    return {
        "compare": [
            {"key": name, "etag": answer.headers["ETag"].strip('"')}
            for name, answer in zip(names, read)
        ],
        "then": [
            {"put": {"key": names[0], "value": str(int(source.body) - amount)}},
            {"put": {"key": names[1], "value": str(int(target.body) + amount)}},
        ],
    }


def items(node, keyspace, prefix):
    answer = node.ask("GET", f"{keyspace}/kv?prefix={prefix}&limit=10000")
    assert answer.status == 200, answer
    return {item["key"]: (item["value"], item["etag"]) for item in answer.json()["items"]}


def balance(node, keyspace):
    accounts = items(node, keyspace, "account-")
    assert len(accounts) == len(ACCOUNTS)
    return sum(int(value) for value, _ in accounts.values())


def fill(node, keyspace):
    """Some keys that nobody writes later: (value, etag) by key."""
    for n in range(150):
        path = f"{keyspace}/kv/still-{n:03}"
        assert node.ask("PUT", path, b"x" * (n * 14)).status == 204
    return items(node, keyspace, "still-")


@pytest.mark.smoke
def test_BackupUnderLoad_RestoresToAConsistentCut(new_cluster, tmp_path):
    source = new_cluster(flags=STEADY).start(3)
    nodes = list(source)
    assert nodes[0].ask("PUT", "/mgmt/groups", {"GroupID": 7, "IDs": [2, 3]}).status == 200
    eventually(lambda: nodes[0].request("PUT", "/v1/kv/a", b"").status == 204, "the keyspace")
    split = {"keys": ["account-4", "still-100"]}
    assert nodes[0].ask("POST", "/v1/ranges/split", split).status == 200
    ctl(nodes[0], "rule", "set", "r", "--start", "still-100", "--constraints", "disk!=tape")
    rules = nodes[0].request("GET", "/v1/placement/rules").json()
    still = {keyspace: fill(nodes[1], keyspace) for keyspace in ("/v1/groups/1", "/v1")}
    etag = nodes[1].request("PUT", "/v1/groups/7/kv/k?ttl=3000", b"v").headers["ETag"]
    with Bank(nodes, "/v1/groups/1"):
        ctl(nodes[0], "backup", "save", tmp_path / "b")
    assert balance(nodes[0], "/v1/groups/1") == TOTAL
    later = nodes[1].request("PUT", "/v1/groups/7/kv/k", b"after the backup").headers["ETag"]
    ctl(nodes[0], "backup", "save", tmp_path / "b", status=4)  # It holds one already.
    listed = json.loads(ctl(nodes[0], "backup", "verify", tmp_path / "b", "-o", "json"))
    inspected = json.loads(ctl(nodes[0], "backup", "inspect", tmp_path / "b", "-o", "json"))
    for brief, full in zip(inspected["files"], listed["files"], strict=True):
        assert brief.items() <= full.items()
    names = [file["file"] for file in listed["files"]]
    assert names == ["registry", "group-1", "group-7", "range-1", "range-2", "range-3"]
    for node in nodes:
        node.kill()

    # Another cluster, of two nodes: each group has as many replicas as there are nodes.
    restored = new_cluster(flags=STEADY).start(2)
    first = restored[1]
    ctl(first, "backup", "restore", tmp_path / "b", status=2)  # Nobody has agreed.
    ctl(first, "backup", "restore", tmp_path / "b", "--yes")
    assert first.request("GET", "/v1/placement/rules").json() == rules
    assert balance(restored[2], "/v1/groups/1") == TOTAL
    for keyspace, expected in still.items():
        assert items(first, keyspace, "still-") == expected, "with the same ETags"
    read = restored[2].request("GET", "/v1/groups/7/kv/k")
    assert (read.body, read.headers["ETag"]) == (b"v", etag)
    assert 0 < int(read.headers["Multiraft-Expires-In"]) <= 3000
    # What a client of the former cluster has seen never fits something else.
    written = first.request("PUT", "/v1/groups/7/kv/k", b"new", {"If-Match": etag})
    assert written.status == 204 and int(written.headers["ETag"][1:-1]) > int(later[1:-1])
    assert first.request("PUT", "/v1/groups/7/kv/k", b"", {"If-Match": later}).status == 412
    # Not twice, and not over what clients have written since.
    assert "already" in ctl(first, "backup", "restore", tmp_path / "b", "--yes", status=4)
    ctl(first, "backup", "restore", tmp_path / "b", "--yes", "--continue")
    assert first.request("GET", "/v1/groups/7/kv/k").body == b"new"


@pytest.fixture(scope="module")
def backup(new_shared_cluster):
    """The folder with a backup of one node, which is gone."""
    cluster = new_shared_cluster()
    node = cluster.add(1).start().wait_ready()
    fill(node, "/v1/groups/1")
    ctl(node, "backup", "save", cluster.folder / "whole")
    ctl(node, "backup", "save", cluster.folder / "uncompressed", "--uncompressed")
    node.kill()
    return cluster.folder / "whole"


class Nobody:
    url = "http://127.0.0.1:1"


@pytest.mark.parametrize("damage", ["flipped", "cut", "missing", "interrupted"])
@pytest.mark.parametrize("kind", ["whole", "uncompressed"])
def test_DamagedBackup_IsNamedByFileAndOffset(backup, tmp_path, kind, damage):
    copy = tmp_path / "copy"
    subprocess.run(["cp", "-r", backup.with_name(kind), copy], check=True)
    file = copy / "group-1"
    content = bytearray(file.read_bytes())
    expected = f"{file} is damaged at offset " if kind == "whole" else f"{file}: offset "
    status = 1
    if damage == "flipped":
        content[len(content) // 2] ^= 1
        file.write_bytes(content)
    elif damage == "cut":
        file.write_bytes(content[:-100])
        expected = f"{file} is truncated: it ends after " if kind == "whole" else expected
        expected += str(len(content) - 100)
    elif damage == "missing":
        file.unlink()
        expected, status = str(file), 3
    else:
        (copy / "MANIFEST").unlink()
        expected, status = "interrupted", 3
    assert expected in ctl(Nobody, "backup", "verify", copy, status=status)


@pytest.mark.smoke
def test_NewClusterFromABackup_IsReadyOnceAllIsThere(new_cluster, backup):
    cluster = new_cluster()
    node = cluster.add(5).start([f"-restore={backup}"]).wait_ready()
    assert len(items(node, "/v1/groups/1", "still-")) == 150
    node.stop()
    node.start().wait_ready()
    assert len(items(node, "/v1/groups/1", "still-")) == 150
    node.stop()
    node.start([f"-restore={backup}"])
    assert node.wait_exit() == 3
    assert "needs an empty state directory" in node.tail()


def test_RestoreWhoseGroupsElectSlowly_WaitsForThem(new_cluster, backup):
    # With leases a new group has no leader for an election timeout, longer than one call waits.
    node = new_cluster().add(1).start([f"-restore={backup}", "-leases", "-election_ms=4000"])
    eventually(lambda: "restores a backup" in node.log_path.read_text(), "it begins")
    assert len(items(node.wait_ready(), "/v1/groups/1", "still-")) == 150


def test_NodeKilledWhileItRestores_GoesOnAtItsNextStart(new_cluster, backup):
    cluster = new_cluster()
    node = cluster.add(1).start([f"-restore={backup}"])
    eventually(lambda: "restores a backup" in node.log_path.read_text(), "it begins")
    node.kill()
    node.start().wait_ready()
    assert len(items(node, "/v1/groups/1", "still-")) == 150
