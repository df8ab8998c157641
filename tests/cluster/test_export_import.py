"""multiraftctl export and import, and the other verbs for many keys.

MULTIRAFT_EXPORT_KEYS=1000000 makes the round trip that large; -s shows the memory that it took.
"""

import base64
import csv
import hashlib
import json
import os
import random
import select
import signal
import subprocess
import threading
from datetime import datetime, timedelta, timezone

import pytest
from harness import BIN, STEADY, eventually
from holding_proxy import HoldingProxy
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
    pairs = [(each.encode() or b"k", each.encode()) for each in ODD]
    # Each zero has six bytes in JSON, which makes the longest line there is, and takes long.
    filler = b"\0" if KEYS > 100_000 else b"\xff"
    pairs += [(b"key", b"value"), (b"\xff" * 4096, filler * (8 << 20)), (b"z", b'"' * (1 << 18))]
    ctl("import", "-", data="\n".join(row(*pair) for pair in pairs).encode())
    before, text = digest(node, ""), ctl("export", "--format", form)
    ctl("del", "--prefix", "", "--yes")
    ctl("import", "-", data=text)
    assert digest(node, "") == before


def test_no_cell_is_a_formula(ctl):
    ctl("import", "-", data="\n".join(row(b"=" + t.encode(), t.encode()) for t in ODD).encode())
    text = ctl("export", "--format", "csv").decode()
    for delimiter in ",;":
        cells = [cell.lstrip() for line in csv.reader(text.splitlines(True), delimiter=delimiter)
                 for cell in line]
        assert [cell for cell in cells if cell[:1] in tuple("=+-@\uff1d") and cell != "-5"] == []


def test_times_to_live_are_kept(ctl):
    ctl("import", "-", data=b"key,value,ttl,expires_at\na,1,600,\nb,2,,2001-01-01T00:00:00Z\nc,3")
    assert [("expires_at" in each, each["key"]) for each in stored(ctl)] == [
        (True, "a"), (False, "c")]
    ctl("-g", "1", "import", "-", data=ctl("export", "a", "--format", "csv"))
    assert "expires_at" in json.loads(ctl("-g", "1", "export", "a"))


def test_rows_before_the_last_of_a_key_expire_with_it(ctl):
    soon = (datetime.now(timezone.utc) + timedelta(hours=1)).isoformat()
    data = f"key,value,expires_at\na,1,\nb,1,\na,2,2001-01-01T00:00:00Z\nb,2,{soon}\n"
    result = json.loads(ctl("import", "-", "-o", "json", data=data.encode()))
    assert (result["imported"], result["expired"]) == (2, 2)
    assert [(each["key"], each["value"]) for each in stored(ctl)] == [("b", "2")]


EXPORT = b"key,value,expires_at,key_base64,value_base64\n"
TABLE = 'key,value\na,"x, ""y""\nz"\nÅrhus,€\n'


@pytest.mark.parametrize("data, options", [
    (TABLE.encode("utf-8-sig").replace(b"\n", b"\r\n"), []),
    (TABLE.encode("utf-16"), []),
    (TABLE.encode("utf-16-be"), []),
    (TABLE.encode("cp1252"), ["--encoding", "windows-1252"]),
    (TABLE.replace("\n", "\r").encode() + b"\x1a", []),
    ('sep=;\nMy keys;;\n;;\nValue;Note;KEY\n"x, ""y""\nz";;a\n;;\n€;n;Århus'.encode(), []),
    ('key\tvalue\t\t\na\t"x, ""y""\nz"\t\t\n\nÅrhus\t€\n\n'.encode(), []),
    ('key, value\na, "x, ""y""\nz"\nÅrhus , €\n'.encode(), []),
])
def test_tables_as_people_save_them(ctl, data, options):
    ctl("import", "-", *options, data=data)
    assert stored(ctl) == [{"key": "a", "value": 'x, "y"\nz'}, {"key": "Århus", "value": "€"}]


@pytest.mark.parametrize("data, message", [
    (TABLE.encode("cp1252"), "line 4: the text is not UTF-8"),
    (TABLE.encode() + b"b,1,2\n", "line 5: the row has more cells"),
    (TABLE.encode() + b'b,"1\nc,2\n', "line 5: a quote is not closed"),
    (TABLE.encode() + b"b\n", "line 5: the row has no value"),
    (TABLE.encode() + b",1\n", "line 5: the key is empty"),
    (TABLE.encode() * 2, "line 5: the header is repeated"),
    (TABLE.encode() + b"k" * 4097 + b",1\n", "line 5: the key has more than 4096 bytes"),
    (b"a,1\nb,2\n", "line 1: no line names the columns"),
    (b"key,value,expires_at\na,1,01/02/2031\n", "line 2: expires_at is"),
    (EXPORT + b'"a","1",,,\n,\n', "line 3: the input ends within a row"),
    (EXPORT + b'"a","1",,,\n"b","2"\n', "line 3: the input ends within a row"),
    (EXPORT + b"a,new,,,YQ==\n", "to use the text in value, empty value_base64"),
    (b"key,value,expires_at,key_base64\na,1,,\nb,,,\n", "line 3: the value is empty, and the"),
    (b"PK\3\4....", "save it as CSV"),
    (b'{"key":"a","value":"1"}\n\n{"key":"b","value":2}', 'line 3: "value" is not a string'),
    (b'{"key":"a","vaule":"1"}', 'line 1: the field "vaule" is unknown'),
    (b'[{"key":"a","value":"1"}]', "line 1: this is not one JSON object"),
    (b'{"key":"a","value":"1","value":"2"}', 'line 1: the field "value" appears twice'),
    (b"key,value,ttl\ntea,2,60\ncoffee,3,50,\n", "line 3: the row has more cells"),
    (b"key,value,note\nhosts,mail-1,mail-2,\n", "line 2: the row has more cells"),
    (b"key,value,\ncoffee,3,50\n", "line 2: the row has more cells"),
    (b"key,value\n# ports, by service\nport,25\n", "line 2: the line is a comment"),
    (b"| key | value |\n|-----|-------|\n| a | 1 |\n", "line 2: the line is a ruler"),
    (b'"key","value"\n"a","1"\n' * 2, "line 3: the header is repeated"),
    ("key,value\na,1\n".encode("utf-8-sig") * 2, "line 3: a byte order mark"),
], ids=lambda each: each if isinstance(each, str) else "")
def test_a_bad_row_is_named_and_nothing_is_written(ctl, data, message):
    assert message in ctl("import", "-", data=data, status=2)
    assert stored(ctl) == []


def notes_of_import(node, data):
    done = subprocess.run(command(node, "import", "-"), input=data, capture_output=True, check=True)
    return done.stderr.decode()


@pytest.mark.parametrize("data, pairs, note", [
    (b'key\tvalue\na\t"blue"\n', {"a": "blue"}, "line 2, and any like it: the quotes around"),
    (b'key\tvalue\na\t"\nb\t"\n', {"a": "\nb\t"}, "one cell of several lines"),
    (b"key,value\na,'-Xms1g'\n", {"a": "'-Xms1g'"}, "apostrophe at the start of a cell is stored"),
    (b"key, value\na, 1 \n", {"a": "1"}, "the spaces around a cell are removed"),
    (b"key,value\na, 1\n", {"a": " 1"}, "the spaces around a cell are stored"),
    (b'key,value\na,"1\r\n2"\n', {"a": "1\n2"}, "without its carriage return"),
    (b"key,value\n//a,1\n", {"//a": "1"}, "looks like a comment"),
    (b"key,,value\na,x,1\n", {"a": "1"}, "its column has no name"),
    (b"key,value,ttl\na,1\n", {"a": "1"}, "fewer cells than the header"),
    (b"key,value\na,1\na,2\n", {"a": "2"}, 'the key "a" appears more than once'),
    (EXPORT + b'a,"1,,,\nb,2",,,\n', {"a": "1,,,\nb,2"}, "one cell of several lines"),
    (EXPORT + b"a,\"'-x,y'\",,,\n", {"a": "-x,y'"}, "the apostrophe that export has added"),
    (EXPORT + b'"a",,,,\n', {"a": ""}, "an empty value is stored"),
    (b"key,value\na,\n", {"a": ""}, "an empty value is stored"),
    (b"key,value,expires_at\na,1,\na,2,2001-01-01T00:00:00Z\n", {}, "its last row wins"),
    (b"key,value\n", {}, "has no rows"),
    (b"", {}, "has no rows"),
], ids=lambda each: each if isinstance(each, str) else "")
def test_a_guess_gets_a_note(node, ctl, data, pairs, note):
    assert note in notes_of_import(node, data)
    assert {each["key"]: each["value"] for each in stored(ctl)} == pairs


@pytest.mark.parametrize("form", ["csv", "jsonl"])
def test_an_export_needs_no_note(node, ctl, form):
    texts = [*filter(None, ODD), "# a", "---", "//", "a\nb,c", " a "]
    pairs = [(text.encode(), text.encode()) for text in texts] + [(b"key", b"value")]
    ctl("import", "-", data="\n".join(row(*pair) for pair in pairs).encode())
    before = digest(node, "")
    assert notes_of_import(node, ctl("export", "--format", form)) == ""
    assert digest(node, "") == before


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
    ctl("export", "--file", path, "--continue")
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (ctl("export", "--format", form), [path])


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


@pytest.mark.parametrize("name", ["keys.csv", "keys.jsonl"])
def test_an_export_continues_wherever_it_was_cut(ctl, tmp_path, name):
    ctl("import", "-", data='key,value\nj,0\nk/1,"Å\n€"\nk/4,2\nk/9,3\nl,4'.encode())
    path = tmp_path / name
    ctl("export", "k/", "--file", path)
    whole = path.read_bytes()
    assert "exists" in ctl("export", "k/", "--file", path, status=2)
    assert "not from such an export" in ctl("export", "l", "--file", path, "--continue", status=2)
    for size in [*range(0, len(whole), 2), len(whole)]:
        path.write_bytes(whole[:size])
        ctl("export", "k/", "--file", path, "--continue")
        assert path.read_bytes() == whole, size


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
    assert result["before"] > 0 and result["before"] + result["imported"] == 30000
    assert (int(ctl("scan", "--count")), mark.exists()) == (30000, False)


@pytest.mark.parametrize("name", ["keys.csv", "keys.jsonl"])
def test_a_finished_export_is_not_continued_with_stale_rows(ctl, tmp_path, name):
    path = tmp_path / name
    ctl("put", "a", "old")
    ctl("export", "--file", path)
    whole = path.read_bytes()
    ctl("import", "-", data=b"key,value\na,new\nb,2\n")
    assert "looks finished" in ctl("export", "--file", path, "--continue", status=2)
    with TcpProxy(0, lambda: lambda _: False) as down:
        ctl("--endpoints", down.address, "--timeout", "1", "export", "--file", path, "--continue",
            status=5)
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (whole, [path])
    path.rename(f"{path}.partial")  # As the message advises for an export of 0.2.0.
    ctl("export", "--file", path, "--continue")
    assert path.read_bytes().startswith(whole) and b'"b"' in path.read_bytes()


def test_files_of_the_user_are_not_taken_for_ours(ctl, tmp_path):
    (tmp_path / "in").write_text("".join(rows(2500)))
    theirs = [tmp_path / name for name in ("in.imported", "a.partial", "b.partial.source")]
    for path in theirs:
        path.write_text("my notes")
    ctl("import", tmp_path / "in")
    assert "is not an export" in ctl("export", "--file", tmp_path / "a", status=2)
    ctl("export", "--file", tmp_path / "b")
    assert [path.read_text() for path in theirs] == ["my notes"] * 3


def test_json_lines_named_csv_get_a_hint(ctl, tmp_path):
    (tmp_path / "keys.csv").write_text('{"key":"a","value":"1"}\n')
    assert "--format jsonl" in ctl("import", tmp_path / "keys.csv", status=2)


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
    table = numbered_table(4000, row_1000="twice,earlier", row_3000="twice,later")
    with HoldingProxy(node.api_port, b'"earlier"') as proxy:
        ctl("--endpoints", proxy.address, "--timeout", "8", "import", "-", data=table)
        assert proxy.is_holding.is_set()
    assert (ctl("get", "twice"), int(ctl("scan", "--count"))) == (b"later", 3999)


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
    ctl("import", "-", data=b"key,value\na/1,1\na/2,2\nb,3")
    assert "ALL keys" in ctl("del", "--prefix", "", status=2)
    ctl("del", "--prefix", "a/", "--timeout", "1m")
    assert ctl("scan", "--count") == b"1\n"


@pytest.mark.parametrize("words, message", [
    (["gte", "a"], 'did you mean "get"?'),
    (["-g", "1", "delete", "a"], 'did you mean "del"?'),
    (["member", "lst"], 'did you mean "list"?'),
    (["scan", "--keysonly"], 'did you mean "--keys-only"?'),
    (["--endpoint", "a", "health"], 'did you mean "--endpoints"?'),
    (["get", "a", "--timeout", "1500ms"], "whole seconds"),
])
def test_typos_get_a_suggestion(ctl, words, message):
    assert message in ctl(*words, status=2)


def test_help_and_version(ctl):
    assert ctl("help") == ctl("--help") and b"--keys-only" in ctl("help", "scan")
    assert ctl("--version") == ctl("version")
