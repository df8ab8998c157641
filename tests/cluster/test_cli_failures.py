"""multiraftctl against a scripted server, which fails exactly where a test wants it to."""

import http.server
import json
import os
import re
import socket
import subprocess
import threading

import pytest
from harness import BIN

FAILURE, NOT_FOUND, UNKNOWN, NOT_ALLOWED = 1, 3, 6, 7
USAGE, UNAVAILABLE = 2, 5
NO_ANSWER = ""


def answer(status, /, **fields):
    body = json.dumps(fields)
    return f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}"


def problem(status, code, **fields):
    plain = answer(status, code=code, **fields)
    return plain.replace("\r\n", "\r\nContent-Type: application/problem+json\r\n", 1)


def stream(*events, breaks=True):
    head = "HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
    chunks = "".join(f"{len(event):x}\r\n{event}\r\n" for event in events)
    return head + chunks + ("" if breaks else "0\r\n\r\n")


def put(index, key):
    return f'id: {index}\nevent: put\ndata: {{"key":"{key}","value":"v"}}\n\n'


def progress(index):
    return f"id: {index}\nevent: progress\ndata: {{}}\n\n"


def run(command, *answers, first="", out=subprocess.PIPE, group="1", lines=0, liveness=None):
    """Answers one request after the other. Returns the ended process and the requests.

    With `lines`, the process is killed once it has printed that many.
    """
    requests, left = [], iter(answers)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.path == "/livez":  # Without Multiraft-Time, so writes are not retried.
                self.wfile.write((liveness or answer(200)).encode())
                return
            requests.append(self)
            self.wfile.write(next(left, NO_ANSWER).encode())

        do_PUT = do_POST = do_PATCH = do_DELETE = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            ctl = [BIN / "multiraftctl", "--endpoints", f"{first}127.0.0.1:{server.server_port}"]
            ctl += command.split()
            env = os.environ | {"MULTIRAFTCTL_GROUP": group}
            if lines:
                with subprocess.Popen(ctl, stdout=out, text=True, env=env) as process:
                    text = "".join(process.stdout.readline() for _ in range(lines))
                    process.kill()
                return subprocess.CompletedProcess(ctl, process.returncode, text), requests
            done = subprocess.run(ctl, stdout=out, stderr=subprocess.PIPE, text=True, timeout=60,
                                  env=env)
            return done, requests
        finally:
            server.shutdown()


def test_Watch_ThatBreaksWithinAnIndex_PrintsEveryChangeOnce():
    lagging = "event: lagging\ndata: {}\n\n"
    done, requests = run(
        "watch --from-index 3",
        stream(put(5, "a"), put(7, "b"), put(7, "c")),
        stream(progress(6), lagging, breaks=False),  # A member that is behind.
        stream(put(7, "b")),
        stream(put(7, "b"), put(7, "c"), put(7, "d"), lagging),
        stream(put(8, "e"), breaks=False),
        stream(put(9, "f"), progress(9)),
        answer(410),
    )
    assert done.stdout.splitlines() == [f"put\t{key}\tv" for key in "abcdef"]
    assert "from_index=3" in requests[0].path
    assert [int(r.headers["Last-Event-ID"]) for r in requests[1:]] == [6, 6, 6, 7, 8, 9]
    assert done.returncode == FAILURE


def test_Watch_SendsTheHistoryOfItsPosition_AndEndsWhenThatIsGone():
    def in_history(name, *events):
        return stream(*events).replace("\r\n", f"\r\nMultiraft-History: {name}\r\n", 1)

    done, requests = run("watch", in_history("h1", put(5, "a")), in_history("h2", ": idle\n\n"),
                         in_history("h3", put(6, "b")), problem(410, "compacted"))
    assert [r.headers["Multiraft-History"] for r in requests] == [None, "h1", "h1", "h3"]
    assert done.returncode == FAILURE and "start a new watch" in done.stderr


def test_UnknownOutcome_DoesNotAdviseToCheckBeforeARetry():
    for given in (NO_ANSWER, problem(504, "outcome_unknown", outcome="unknown")):
        assert "or may still be. Retry it only if" in run("put k v", given)[0].stderr


def test_Watch_AsYaml_PrintsADocumentPerChange():
    done, _ = run("watch -o yaml", stream(put(5, "a")), answer(410))
    assert done.stdout == '---\nkey: a\nvalue: v\nevent: put\nindex: "5"\n'


@pytest.mark.parametrize("poll", [NO_ANSWER, answer(404)], ids=["silence", "404"])
def test_Change_WhosePollFails_IsUnknown_AndNamesItsOperation(poll):
    done, _ = run("--timeout 1 member add 4", answer(202, operation="12"), poll)
    assert done.returncode == UNKNOWN
    assert "operation wait 12" in done.stderr and "nothing was changed" not in done.stderr


def test_ExitStatus_FollowsTheAnswer():
    for command, given, status in [
        ("put k v", NO_ANSWER, UNKNOWN),
        ("put k v", answer(504), UNKNOWN),
        ("put k v", answer(401), NOT_ALLOWED),
        ("put k v", answer(403), NOT_ALLOWED),
        ("group create 7 1", answer(202, id=7), UNKNOWN),
        ("operation wait 12", problem(404, "no_such_operation"), NOT_FOUND),
    ]:
        assert run(command, given)[0].returncode == status, (command, given)


@pytest.mark.parametrize("command", ["group create 7 1", "group delete 7 --yes"])
def test_LongTimeout_AsksForNoLongerWaitThanServersAllow(command):
    _, requests = run(f"--timeout 1000 {command}", answer(200), answer(200))
    assert requests[-1].path.endswith("?wait=300000ms")


def test_GroupDelete_SparesALaterGroupWithTheNumber():
    answers = answer(200, etag="a"), answer(202), problem(412, "precondition_failed")
    done, requests = run("group delete 7 --yes", *answers)
    assert (done.returncode, requests[-1].headers["If-Match"]) == (0, '"a"')


def test_GroupSet_ChecksTheQuotaAgain_IfTheStoreHasChanged():
    small = answer(200, etag="a", etcd={"quota_bytes": 1 << 30})
    grown = answer(200, etag="b", etcd={"quota_bytes": 8 << 30, "used_bytes": 3 << 30})
    unmet = problem(412, "precondition_failed")
    done, requests = run("group set 7 --quota-bytes 2GiB", small, unmet, grown)
    assert [request.headers["If-Match"] for request in requests] == [None, '"a"', None]
    assert done.returncode == USAGE and "the store uses" in done.stderr


def test_UserSet_DoesNotReplaceWhatItHasNotRead():
    present = answer(200, grants=[]).replace("\r\n", '\r\nETag: "a"\r\n', 1)
    for former, header, value in [(present, "If-Match", '"a"'),
                                  (problem(404, "no_such_user"), "If-None-Match", "*")]:
        done, requests = run("user set ada monitor", former, problem(412, "precondition_failed"))
        assert done.returncode == 4
        assert [request.headers[header] for request in requests] == [None, value]


def test_AnswerOfAProxy_IsNotBelieved():
    page = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 2\r\n\r\nhi"
    for command, given, status in [
        ("put k v", answer(502), UNKNOWN),
        ("put k v", answer(503), UNKNOWN),
        ("put k v", answer(412), FAILURE),
        ("put k v", page, FAILURE),
        ("get k", answer(404), FAILURE),
        ("get k", page, FAILURE),
        ("get k", problem(404, "no_such_key"), NOT_FOUND),
        ("node list", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n{", FAILURE),
    ]:
        done, requests = run(command, given)
        assert (done.returncode, len(requests)) == (status, 1), (command, given)


@pytest.mark.parametrize(
    "command", ["get k", "scan", "node list", "operation wait 1", "unsafe recover --lost 2"]
)
def test_FailedRead_IsNeverInDoubt(command):
    for given in (NO_ANSWER, answer(502), problem(504, "outcome_unknown", outcome="unknown")):
        done, _ = run(f"--timeout 1 {command}", given)
        assert done.returncode == UNAVAILABLE, given
        assert "may have been applied" not in done.stderr


@pytest.mark.parametrize("token", [7, None, ["next"]])
def test_Page_WhoseTokenIsNoText_DoesNotPassForTheLast(token):
    done, _ = run("scan", answer(200, items=[], next_page_token=token))
    assert done.returncode == FAILURE and "not a page of keys" in done.stderr, done


def test_Switch_WithAValue_IsObeyedOrRefused():
    for value in ("false", "0", "no", "", "perhaps"):
        done, requests = run(f"group delete 7 --yes={value}")
        assert done.returncode == USAGE, value
        assert all(request.command == "GET" for request in requests)
    assert run("group delete 7 --yes=true", answer(200), answer(200))[0].returncode == 0


def test_Write_PassesOverAnEndpointThatHangs():
    with socket.create_server(("127.0.0.1", 0)) as hung:
        first = f"127.0.0.1:{hung.getsockname()[1]},"
        done, requests = run("--timeout 6 put k v", answer(200), first=first)
    assert done.returncode == 0, done
    assert [request.command for request in requests] == ["PUT"]


def test_OutputThatCannotBeWritten_EndsTheCommand():
    with open("/dev/full", "w") as full:
        for command in ("get k", "version", "--help"):
            done, _ = run(command, answer(200, long="x" * 100_000), out=full)
            assert done.returncode == FAILURE and "No space left" in done.stderr, command
    reader, writer = os.pipe()
    os.close(reader)
    done, requests = run("watch", stream(put(5, "a")), answer(410), out=writer)
    os.close(writer)
    assert (done.returncode, done.stderr, len(requests)) == (FAILURE, "", 1)


def test_ControlCharacters_NeverReachTheTerminal():
    text = "\x1b[2J\x9b\x7f\nall is well"
    rules = answer(200, rules=[{"id": "r", "constraints": [text]}], share=0.0)
    for command, given in [
        ("rule list", rules),
        ("rule list -o json", rules),
        ("rule list -o yaml", rules),
        ("health", answer(200, status="degraded", reasons=[text])),
        ("get k", problem(400, "bad_request", title="t", detail=text)),
    ]:
        done, _ = run(command, given)
        shown = done.stdout + done.stderr
        assert "all is well" in shown and not re.search("[\x1b\x9b\x7f]|\nall", shown), command
    listed = json.loads(run("rule list -o json", rules)[0].stdout)
    assert listed["rules"][0]["constraints"] == [text]
    assert "share: 0.0\n" in run("rule list -o yaml", rules)[0].stdout


def test_Command_ThatAnOldNodeDoesNotKnow_SaysToUpgrade():
    done, _ = run("user list", problem(404, "no_such_path"), group="")
    assert done.returncode == USAGE and "too old for this request: upgrade it" in done.stderr


def test_NodeOfAnOldRelease_GetsNoWrite_ButShowsItsHealth():
    old = answer(200).replace("\r\n", "\r\nMultiraft-Served-By: 1\r\n", 1)
    for command in ("put k v", "member add 4", "placement pause"):
        done, requests = run(command, answer(200), liveness=old)
        assert (done.returncode, requests) == (USAGE, []), command
        assert "older than release 0.5.0" in done.stderr
    assert run("health", answer(200, status="ok"), liveness=old)[0].returncode == 0


def test_Version_AsJson():
    version = json.loads(run("version -o json")[0].stdout)["version"]
    assert run("version")[0].stdout.startswith(f"multiraftctl {version} (commit ")


def test_Import_WithoutIdempotencyKeys_NeverResendsRowsInDoubt(tmp_path):
    (tmp_path / "rows.csv").write_text("key,value\na,1\nb,2\n")
    for given in (NO_ANSWER, answer(502)):
        done, requests = run(f"import {tmp_path}/rows.csv", given, group="")
        assert [request.path for request in requests] == ["/v1/txn"]
        assert done.returncode == UNKNOWN and "may still be applied" in done.stderr


def test_Events_BehindAProxy_AreThoseOfOneNode():
    def events(node, number):
        plain = answer(200, events=[{"id": str(number), "text": f"{node}/{number}"}])
        return plain.replace("\r\n", f"\r\nMultiraft-Served-By: {node}\r\n", 1)

    done, requests = run("events --watch -o json", events(1, 5), events(2, 9), events(1, 6),
                         lines=2)
    assert [json.loads(line)["text"] for line in done.stdout.splitlines()] == ["1/5", "1/6"]
    assert all(request.path.endswith("since=5") for request in requests[1:3])


def test_LeaderShow_WithoutAGroup_MentionsRangeList():
    done, _ = run("leader show", group="")
    assert done.returncode == USAGE and "range list" in done.stderr


def test_RecoveryPlan_ThatCanStillChange_HasAWarning():
    plan = answer(200, groups=[{"id": "7"}, {"id": "8", "provisional": True}])
    done, _ = run("unsafe recover --lost 2 --dry-run", plan, group="")
    assert done.returncode == 0
    assert re.findall(r'group "(\d+)" can still change', done.stderr) == ["8"]
    assert "free disk space" in done.stderr
    result = answer(200, groups=[], complete=True)
    done, _ = run("unsafe recover --lost 2 --yes", plan, result, group="")
    assert done.returncode == 0 and "can still change" in done.stderr


def test_Recovery_ThatStalls_NamesADryRunThatWorks():
    for removed, advice in (([], "--dry-run --lost 2,3, and"), ([2, 3], "--dry-run, and")):
        stalled = answer(200, groups=[], removed=removed, complete=False, unavailable=["7"])
        done, _ = run("unsafe recover --lost 2,3 --yes", *[stalled] * 8, group="")
        assert done.returncode == UNAVAILABLE and advice in done.stderr


def test_Recovery_NamesTheKeysThatAreOlderOrEmpty_AndWhereTheyMayBe():
    spans = {"inherited": [{"start": "a", "end": "m"}], "emptied": [{"start": "m", "end": ""}]}
    result = answer(200, groups=[], removed=[2], complete=True, **spans)
    done, _ = run("unsafe recover --lost 2 --yes", result, result, group="")
    assert re.search(r'return to the range.*"start":"a"', done.stderr)
    assert re.search(r'start empty.*"start":"m".*set-aside list', done.stderr)
