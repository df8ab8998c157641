"""multiraftctl export and import, and the other verbs for many keys.

The formats of the files are tested in src/cli/rows/transfer_test.cc.
MULTIRAFT_EXPORT_KEYS=1000000 makes the round trip that large; -s shows the memory that it took.
"""

import base64
import hashlib
import json
import os
import random
import select
import signal
import subprocess
import threading

import pytest
from harness import BIN, STEADY, eventually
from holding_proxy import HoldingProxy
from preload import failing_close
from tcp_proxy import TcpProxy

KEYS = int(os.environ.get("MULTIRAFT_EXPORT_KEYS", 6000))
ODD = ["", " ", "=1+1", "'=1", "''@x", "-5", "-x", "+1", "\t=1", " =1", "a;=1", "a\r\nb", "a\nb",
       '"', ",", "'tis", "\ufeff", "Århus", "\x00", "\x1a", "key", "value", "\uff1d1", "\\x41"]


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    made = new_shared_cluster(flags=STEADY).start(1)[1]
    assert made.ask("POST", "/v1/ranges/split", {"keys": ["k/3", "k/7", "k/8"]}).status == 200
    return made


def command(node, *words):
    return [BIN / "multiraftctl", "--endpoints", node.url, *words]


@pytest.fixture
def ctl(node):
    def run(*words, status=0, data=b""):
        done = subprocess.run(command(node, *words), input=data, capture_output=True, check=False)
        assert done.returncode == status, done.stderr
        return done.stdout if status == 0 else done.stderr.decode()

    run("del", "--prefix", "", "--yes")
    return run


def row(key, value):
    encoded = {"key_base64": key, "value_base64": value}
    return json.dumps({name: base64.b64encode(each).decode() for name, each in encoded.items()})


def rows(count):
    generator = random.Random(count)
    for number in range(count):
        value = generator.choice([generator.randbytes(20), generator.choice(ODD).encode()])
        yield row(b"k/%d" % number, value) + "\n"


def stored(ctl, *words):
    return [json.loads(line) for line in ctl(*words, "export").splitlines()]


def digest(node, group):
    """Of the keys and values as the server has them."""
    result, token = hashlib.sha256(), ""
    while token is not None:
        page = node.ask("GET", f"/v1{group}/kv?limit=10000" + (token and f"&page_token={token}"))
        for item in page.json()["items"]:
            del item["etag"]
            result.update(json.dumps(item).encode())
        token = page.json().get("next_page_token")
    return result.hexdigest()


def peak_kib(node, *words):
    # Measured by a small parent: a child begins with the peak of the process that starts it.
    done = subprocess.run(["/usr/bin/time", "-f", "%M", *command(node, *words)],
                          capture_output=True, check=True)
    return int(done.stderr.split()[-1])


@pytest.mark.parametrize("name", ["keys.csv", "keys.jsonl"])
def test_keys_survive_a_round_trip_in_constant_memory(node, ctl, tmp_path, name):
    peaks = []
    for count in (3000, KEYS):
        ctl("-g", "1", "del", "--prefix", "", "--yes")
        with open(tmp_path / "source", "w") as source:
            source.writelines(rows(count))
        ctl("import", tmp_path / "source")
        (tmp_path / name).unlink(missing_ok=True)
        peaks.append((peak_kib(node, "export", "--file", tmp_path / name),
                      peak_kib(node, "-g", "1", "import", tmp_path / name)))
        assert int(ctl("-g", "1", "scan", "--count")) == count
        assert digest(node, "") == digest(node, "/groups/1")
    print(f"KiB for export and import of 3000 keys: {peaks[0]}; of {KEYS}: {peaks[1]}")


@pytest.mark.parametrize("form", ["csv", "jsonl"])
def test_odd_and_largest_keys_survive(node, ctl, form):
    # One row looks like the header of a CSV file.
    pairs = [(each.encode() or b"k", b"value" if each == "key" else each.encode()) for each in ODD]
    # Each zero has six bytes in JSON, which makes the longest line there is, and takes long.
    filler = b"\0" if KEYS > 100_000 else b"\xff"
    pairs += [(b"\xff" * 4096, filler * (8 << 20)), (b"z", b'"' * (1 << 18))]
    ctl("import", "-", data="\n".join(row(*pair) for pair in pairs).encode())
    before, text = digest(node, ""), ctl("export", "--format", form)
    ctl("del", "--prefix", "", "--yes")
    ctl("import", "-", data=text)
    assert digest(node, "") == before


@pytest.mark.smoke
def test_times_to_live_are_kept(ctl):
    ctl("import", "-", data=b"key,value,ttl,expires_at\na,1,600,\nb,2,,2001-01-01T00:00:00Z\nc,3\n")
    assert [("expires_at" in each, each["key"]) for each in stored(ctl)] == [
        (True, "a"), (False, "c")]
    ctl("-g", "1", "import", "-", data=ctl("export", "a", "--format", "csv"))
    assert "expires_at" in json.loads(ctl("-g", "1", "export", "a"))


@pytest.mark.parametrize("form", ["csv", "jsonl"])
def test_an_interrupted_export_cannot_pass_for_a_whole_one(node, ctl, tmp_path, form):
    ctl("import", "-", data="".join(rows(3000)).encode())
    path, partial = tmp_path / f"keys.{form}", tmp_path / f"keys.{form}.partial"
    with TcpProxy(node.api_port, lambda: lambda request: b"page_token" not in request) as proxy:
        export = [BIN / "multiraftctl", "--endpoints", proxy.address, "--timeout", "2", "export",
                  "--format", form]
        piped = subprocess.run(export, capture_output=True, check=False)
        to_file = subprocess.run([*export, "--file", path], capture_output=True, check=False)
    assert (piped.returncode, to_file.returncode, path.exists()) == (5, 5, False)
    assert "unfinished export" in ctl("import", partial, status=2)
    for data in (piped.stdout, partial.read_bytes()):
        assert "did not finish" in ctl("import", "-", data=data, status=2)
    for other in (["k/"], ["-g", "1"]):
        said = ctl("export", *other, "--file", path, "--continue", status=2)
        assert "another prefix or group" in said
    ctl("export", "--file", path, "--continue", "--no-snapshot")
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (ctl("export", "--format", form), [path])


def test_a_group_is_exported_in_several_reads_only_on_request(ctl, tmp_path):
    ctl("-g", "1", "import", "-", data=numbered_table(1500))
    assert "--no-snapshot" in ctl("-g", "1", "export", "n/", status=2)
    for group, status in ("1", 2), ("99", 3):
        said = ctl("-g", group, "export", "n/", "--file", tmp_path / "n.jsonl", status=status)
        assert "run the command again" not in said and not [*tmp_path.glob("n.jsonl*")]
    assert len(ctl("-g", "1", "export", "n/000").splitlines()) == 100
    assert len(ctl("-g", "1", "export", "n/", "--no-snapshot").splitlines()) == 1500
    ctl("-g", "1", "del", "--prefix", "n/")


def test_an_error_at_close_fails_the_export(node, ctl, tmp_path):
    ctl("put", "k", "v")
    env = os.environ | failing_close(tmp_path / "close.so", "/lost-keys")
    path = tmp_path / "lost-keys"
    with open(tmp_path / "lost-keys-2", "wb") as output:
        for words in (["--file", path], []):
            done = subprocess.run(command(node, "export", *words), env=env, stdout=output,
                                  stderr=subprocess.PIPE, check=False)
            assert done.returncode != 0 and b"quota exceeded" in done.stderr
    assert not path.exists()


def test_an_export_that_is_killed_at_a_full_pipe_ends_within_a_row(node, ctl):
    # Each row has 128 bytes, so the capacity of a pipe is a whole number of rows.
    lines = [f'{{"key":"{number:04}","value":"{"x" * 102}"}}\n' for number in range(1000)]
    assert len(lines[0]) == 128
    ctl("import", "-", data="".join(lines).encode())
    with subprocess.Popen(command(node, "export"), stdout=subprocess.PIPE) as export:
        select.select([export.stdout], [], [])
        export.kill()
        export.wait()
        data = export.stdout.read()
    assert "nothing was imported" in ctl("import", "-", data=data, status=2)


def test_an_import_continues_after_it_was_killed(node, ctl, tmp_path):
    path, mark = tmp_path / "keys", tmp_path / "keys.imported"
    path.write_text("".join(rows(30000)))

    def passes(_):
        """Kills the import when it sends its next request after it has recorded some rows."""
        if mark.exists() and not is_killed.is_set():
            is_killed.set()
            process.kill()
        return True

    is_killed = threading.Event()
    with TcpProxy(node.api_port, lambda: passes) as proxy:
        words = ["--endpoints", proxy.address, "import", path]
        process = subprocess.Popen([BIN / "multiraftctl", *words])
        assert process.wait() == -signal.SIGKILL
        assert "another group" in ctl("-g", "1", *words, "--continue", status=2)
        result = json.loads(ctl(*words, "--continue", "-o", "json"))
        assert json.loads(ctl(*words, "--continue", "-o", "json"))["imported"] == 0
    assert result["before"] > 0 and result["before"] + result["imported"] == 30000
    assert int(ctl("scan", "--count")) == 30000


@pytest.mark.parametrize("group", [(), ("-g", "1")], ids=["sharded", "group"])
def test_rows_that_arrive_late_do_not_overwrite_newer_values(node, ctl, group):
    with HoldingProxy(node.api_port, b"POST ") as proxy:
        ctl(*group, "--endpoints", proxy.address, "--timeout", "4", "import", "-",
            data=b"key,value\nk/1,old\nk/9,old\n")
        ctl(*group, "put", "k/1", "new")
        proxy.deliver()
    assert (ctl(*group, "get", "k/1"), ctl(*group, "get", "k/9")) == (b"new", b"old")


def numbered_table(count, **replaced):
    """A batch has 1,000 of these rows. `row_7="a,b"` replaces a row."""
    lines = [replaced.get(f"row_{number}", f"n/{number:05},v") for number in range(count)]
    return "\n".join(["key,value", *lines, ""]).encode()


def test_the_last_row_wins_over_an_earlier_batch_that_is_slow(node, ctl):
    # Once they are sorted, one row ends the second batch, and the other begins the third.
    table = numbered_table(4000, row_1000="n/01999x,earlier", row_3000="n/01999x,later")
    with HoldingProxy(node.api_port, b'"earlier"') as proxy:
        ctl("--endpoints", proxy.address, "--timeout", "8", "import", "-",
            "--accept", "duplicate-keys", data=table)
        assert proxy.is_holding.is_set()
    assert (ctl("get", "n/01999x"), int(ctl("scan", "--count"))) == (b"later", 3999)


def test_shuffled_rows_are_written_in_transactions_of_adjacent_keys(node, ctl):
    numbers = random.Random(1).sample(range(3000), 3000)
    lines = [f"n/{number:05},v,600\n" for number in numbers]
    ctl("import", "-", data="".join(["key,value,ttl\n", *lines]).encode())
    items = node.ask("GET", "/v1/kv?prefix=n/&limit=3000").json()["items"]
    etags = [{item["etag"] for item in items[first:first + 1000]} for first in (0, 1000, 2000)]
    assert [len(each) for each in etags] == [1, 1, 1]
    assert all("expires_at" in item for item in items)


def test_an_import_continues_at_a_failed_batch_although_later_ones_are_written(node, ctl, tmp_path):
    path = tmp_path / "keys.csv"
    path.write_bytes(numbered_table(4000))

    def passes(piece):
        return is_mended or b'"n/01000"' not in piece

    is_mended = False
    with TcpProxy(node.api_port, lambda: passes) as proxy:
        words = ["--endpoints", proxy.address, "import", path]
        assert "add --continue" in ctl("--timeout", "4", *words, status=6)
        eventually(lambda: int(ctl("scan", "--count")) == 3000, "all other batches")
        is_mended = True
        assert json.loads(ctl(*words, "--continue", "-o", "json"))["before"] == 1000
    assert int(ctl("scan", "--count")) == 4000


def test_rows_may_replace_more_data_than_one_transaction_can(ctl):
    for number in range(9):
        ctl("put", f"k/{number}", "-", data=b"x" * (8 << 20))
    ctl("import", "-", data=b"key,value\n" + b"".join(b"k/%d,v\n" % each for each in range(9)))
    assert [each["value"] for each in stored(ctl)] == ["v"] * 9


def test_an_empty_prefix_asks_first(ctl):
    ctl("import", "-", data=b"key,value\na/1,1\na/2,2\nb,3\n")
    assert "ALL keys" in ctl("del", "--prefix", "", status=2)
    ctl("del", "--prefix", "a/", "--timeout", "1m")
    assert ctl("scan", "--count") == b"1\n"


def test_PipeThatCannotBeCopied_NamesTheDirectoryAndItsError(ctl, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path / "missing"))
    said = ctl("import", "-", data=b'{"key":"a","value":"1"}\n', status=2)
    assert f"{tmp_path}/missing: No such file or directory; set TMPDIR" in said
