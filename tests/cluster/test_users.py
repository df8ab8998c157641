"""Users, grants and tokens on real secure clusters."""

import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import re
import socket
import subprocess
import threading
import time

import http_client
import pytest
from clock import SLOWDOWN
from harness import BIN, STEADY, eventually

ROLES = ["reader", "writer", "monitor", "operator", "backup", "admin"]
FEED = "/v1/feeds/{feed}"
SPACES = {"7": "/v1/groups/7", "sharded": "/v1"}
WRONG = {"Authorization": "Bearer mrt_" + "0" * 64}
NOBODY = {"Authorization": None}


@pytest.fixture(scope="module")
def secure(new_shared_cluster):
    """Group 7 is only on node 1, and each range is missing on one node."""
    cluster = new_shared_cluster(flags=STEADY, security="strict").start(4)
    assert cluster[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status in (200, 201)
    split = {"keys": ["a/m", "c"], "sticky_seconds": 3600}
    assert cluster[1].ask("POST", "/v1/ranges/split", split).status == 200
    for node in cluster:
        for space in SPACES.values():
            assert node.ask("PUT", f"{space}/kv/c/secret", b"hidden").status == 204
    return cluster


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def whoami(node, headers):
    return node.request("GET", "/v1/auth/whoami", headers=headers)


def set_grants(cluster, name, grants):
    """Returns when all nodes know them."""
    path = f"/v1/auth/users/{name}"
    answer = cluster[1].ask("PUT", path, {"grants": grants})
    assert (answer.status, answer.json()["grants"]) == (200, grants)
    for node in cluster:
        assert node.ask("GET", path).json()["grants"] == grants


def new_token(cluster, name, body=None):
    answer = cluster[1].ask("POST", f"/v1/auth/users/{name}/tokens", body)
    assert answer.status == 201, answer
    for node in cluster:
        node.ask("GET", f"/v1/auth/users/{name}")  # Brings its registry up to date.
    return answer.json()


def new_user(cluster, name, grants):
    """The header fields of its requests."""
    set_grants(cluster, name, grants)
    return bearer(new_token(cluster, name)["token"])


def connect(cluster, node, user=None):
    context, timeout = cluster.security.context(user), 20 * SLOWDOWN
    return contextlib.closing(
        http.client.HTTPSConnection("127.0.0.1", node.api_port, timeout=timeout, context=context)
    )


def ctl(cluster, *arguments, token=None, status=0):
    command = [BIN / "multiraftctl", "--endpoints", cluster[1].url]
    if token:
        (cluster.folder / "token").write_text(token)
        command += ["--cacert", cluster.security.ca_file, "--token-file", cluster.folder / "token"]
    else:
        command += ["--security-dir", cluster.security.path]
    done = subprocess.run([*command, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stdout if status == 0 else done.stderr


def roles_for(method, path):
    """Who may use a route, according to the manual. None: it needs no credentials."""
    if path in ("/", "/livez", "/readyz") or path.startswith("/console"):
        return None
    if (method, path) in [("PUT", FEED), ("DELETE", FEED)]:
        return ["operator", "admin"]  # See also test_backup_records.py, test_shared_feeds.py.
    if re.search(r"/(backup|renew|cut|epoch)$", path) or ("/backups/" in path and method != "GET"):
        return ["backup", "admin"]
    if (method, path) == ("GET", "/v1/snapshots"):
        return ["monitor", "operator", "backup", "admin"]
    if (method, path) == ("GET", "/v1/snapshots/{snapshot}"):
        return ["reader", "writer", "backup", "admin"]
    if path.startswith("/v1/fences"):
        return ["nothing", *ROLES] if method == "GET" else ["writer", "admin"]
    # Snapshots and feeds have owners, which test_keyspace_snapshots.py and test_feeds.py check.
    if path.startswith(("/v1/auth/whoami", "/v1/bundle", "/v1/snapshots/", "/v1/feeds")):
        return ["nothing", *ROLES]
    if (method, path) == ("GET", "/v1/auth/revocations"):
        return ["operator", "admin"]
    if re.search(r"^/v1/(auth|unsafe)/|/load$|/set-aside", path):
        return ["admin"]
    if (method, path) in [("DELETE", "/v1/groups/{group}"), ("POST", "/v1/restores")]:
        return ["admin"]
    if re.search(r"/(txn|txn/refresh|txn/release|batch|snapshots|watch)$", path):
        return ["reader", "writer", "backup", "admin"]
    if re.search(r"/(kv|\{key\})$|^/\{group\}$", path):
        return ["reader", "writer", "backup", "admin"] if method == "GET" else ["writer", "admin"]
    if method == "GET" or path == "/v1/ranges/lookup":
        return ["monitor", "operator", "backup", "admin"]
    return ["operator", "admin"]


def test_every_route_needs_its_role(secure):
    senders = {"nothing": new_user(secure, "nothing", [])}
    for role in ROLES:
        keys = {"group": "*"} if role in ("reader", "writer") else {}
        senders[role] = new_user(secure, f"a-{role}", [{"role": role, **keys}])
    paths = secure[2].request("GET", "/openapi.json").json()["paths"]
    routes = [(method.upper(), path) for path in paths for method in paths[path]]
    assert len(routes) > 60
    with connect(secure, secure[2]) as connection:
        for method, path in [*routes, ("GET", "/readyz?verbose")]:
            # Nothing has the number 999, and no route can do harm with this body.
            target = re.sub(r"\{\w+\}", "999", path).replace("/watch", "/watch?from_index=x")
            body = None if method in ("GET", "DELETE") else b"{"
            allowed = roles_for(method, path)
            for sender, headers in [("none", {}), ("wrong", WRONG), *senders.items()]:
                # The name of a feed is checked after the body has been parsed.
                is_refused_late = (method, path) == ("PUT", FEED) and sender not in (allowed or [])
                sent = b"{}" if is_refused_late else body
                answer = http_client.exchange(connection, method, target, sent, headers)
                case = (method, path, sender, answer)
                if allowed is None or sender in allowed:
                    assert answer.status not in (401, 403), case
                    continue
                problem = answer.json()
                assert method == "GET" or problem["outcome"] == "not_applied", case
                if sender in senders:
                    assert (answer.status, problem["code"]) == (403, "forbidden"), case
                    assert f"needs the role {allowed[0]}" in problem["detail"], case
                else:
                    assert (answer.status, problem["code"]) == (401, "unauthenticated"), case
                    assert answer.headers["WWW-Authenticate"].startswith("Bearer"), case


def page(border):
    return base64.urlsafe_b64encode(border.encode()).decode().rstrip("=")


def get(key):
    return {"get": {"key": key}}


def put(key):
    return {"put": {"key": key, "value": "changed"}}


# For a user who writes a/ and reads b/.
WITHIN = [
    ("PUT", "/kv/a/1?ttl=600", b"v"),
    ("GET", "/kv/a/1", None),
    ("DELETE", "/kv/a/2", None),
    ("GET", "/kv?prefix=b/", None),
    ("GET", "/kv?prefix=a/&count_only=true", None),
    ("GET", "/kv?start=a/1&end=a0&order=desc", None),
    ("GET", f"/kv?prefix=a/&page_token={page('aa/n')}", None),
    ("DELETE", "/kv?prefix=a/", None),
    ("POST", "/txn", {"compare": [{"key": "b/1", "exists": False}], "then": [put("a/x")]}),
    ("POST", "/txn", {"then": [get("b/1")]}),
]
BEYOND = [
    ("GET", "/kv/c/secret", None),
    ("GET", "/kv/c/missing", None),
    ("GET", "/kv/a", None),
    ("PUT", "/kv/b/1", b"v"),
    ("PUT", "/kv/b/1?ttl=5", b"v"),
    ("DELETE", "/kv/c/secret", None),
    ("GET", "/kv", None),
    ("GET", "/kv?prefix=a", None),
    ("GET", "/kv?start=b/", None),
    ("GET", "/kv?start=a/&end=b0&count_only=true", None),
    ("GET", f"/kv?end=b0&order=desc&page_token={page('da0')}", None),
    ("GET", f"/kv?start=c/&end=c0&page_token={page('ac0')}", None),
    ("DELETE", "/kv?prefix=b/", None),
    ("DELETE", "/kv?start=a/", None),
    ("GET", "/watch", None),
    ("GET", "/watch?key=c/secret", None),
    ("GET", "/watch?prefix=a&from_index=1", None),
    ("POST", "/txn", {"compare": [{"key": "c/secret", "value": "guess"}], "then": [put("a/no")]}),
    ("POST", "/txn", {"then": [put("a/no")], "else": [get("c/secret")]}),
    ("POST", "/txn", {"then": [put("a/no")], "else": [put("b/1")]}),
    ("POST", "/txn", {"then": [put("a/no"), {"delete": {"key": "c/secret"}}]}),
    ("POST", "/txn", {"then": [get("c/secret")]}),
]


@pytest.mark.parametrize("group", SPACES)
def test_no_request_reaches_beyond_its_grants_through_any_node(secure, group):
    user = new_user(secure, f"tenant-{group}", [
        {"role": "writer", "group": group, "prefix": "a/"},
        {"role": "reader", "group": group, "prefix": "b/"},
    ])
    space = SPACES[group]
    within = [(method, space + path, body) for method, path, body in WITHIN]
    beyond = [(method, space + path, body) for method, path, body in BEYOND]
    beyond += [("GET", f"{other}/kv/a/1", None) for other in SPACES.values() if other != space]
    beyond += [("GET", f"/v1/groups/{other}/kv/a/1", None) for other in (1, 999)]
    if group == "sharded":
        within += [("POST", "/v1/batch", {"ops": [put("a/1"), put("a/z"), get("b/1")]})]
        within += [("POST", "/v1/txn", {"then": [put("a/1"), put("a/z"), get("b/1")]})]
        beyond += [("POST", "/v1/batch", {"ops": [put("a/no"), get("c/secret")]})]
        beyond += [("GET", "/v1/watch?start=a/&end=d&from_index=1", None)]
    else:
        within += [("PUT", "/7", {"Key": "a/1", "Value": "v"}), ("GET", "/7/a/1", None)]
        beyond += [("PUT", "/7", {"Key": "b/1", "Value": "v"}), ("DELETE", "/7/c/secret", None)]
        beyond += [("GET", "/7/c/secret", None), ("GET", "/7/c/secret?redirect=1", None)]
    for node in secure:
        for method, path, body in within:
            answer = node.ask(method, path, body, user)
            assert answer.status in (200, 204), (node.id, method, path, answer)
        with connect(secure, node) as connection:
            for method, path, body in beyond:
                answer = http_client.exchange(connection, method, path, body, user)
                assert answer.status == 403, (node.id, method, path, answer)
                telling = {"Location", "ETag", "Multiraft-Range", "Multiraft-Index"}
                assert not telling & set(answer.headers), answer
                assert "members" not in answer.json()
        assert node.ask("GET", f"{space}/kv/a/no").status == 404
        assert node.ask("GET", f"{space}/kv/c/secret").body == b"hidden"


def test_locked_keys_are_shown_only_to_their_readers(secure):
    writer = new_user(secure, "locker", [{"role": "writer", "group": "sharded", "prefix": "a/"}])
    monitor = new_user(secure, "lock-monitor", [{"role": "monitor"}])
    range_id = secure[1].request("GET", "/v1/ranges?key=a/z").json()["ranges"][0]["id"]
    done = threading.Event()

    def transact(node):
        while not done.is_set():
            body = {"then": [put("a/1"), put("a/z")]}
            assert node.request("POST", "/v1/txn", body, writer).status == 200

    def locks():
        shown = secure[2].request("GET", f"/v1/ranges/{range_id}", headers=monitor).json()
        return shown.get("locks", {}).get("oldest")

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        clients = pool.map(transact, secure)
        try:
            assert set(eventually(locks, "a lock")[0]) == {"coordinator", "age_ms"}
            table = re.compile(r"LOCKED KEY +HOME +COORDINATOR +AGE MS\na/z +a/1 +[1-4] +\d+\n")
            eventually(lambda: table.search(ctl(secure, "range", "show", range_id)), "its key")
        finally:
            done.set()
        list(clients)


def test_a_range_is_not_a_group(secure):
    last = secure[1].ask("GET", "/v1/ranges?key=c/secret").json()["ranges"][0]["id"]
    grants = {"grants": [{"role": "reader", "group": str(last)}]}
    assert secure[1].request("PUT", "/v1/auth/users/ranger", grants).status == 400
    user = new_user(secure, "ranger", [{"role": "writer", "group": "*", "prefix": "a/"}])
    for path in (f"/{last}/c/secret", f"/v1/groups/{last}/kv", f"/v1/groups/{last}/watch"):
        assert secure[1].request("GET", path, headers=user).json()["code"] == "no_such_group"
    assert secure[1].request("GET", f"/v1/groups/{last}/backup", headers=user).status == 403


@pytest.mark.smoke
def test_the_forms_of_credentials(secure):
    node = secure[2]
    set_grants(secure, "ann", [{"role": "monitor"}])
    token = new_token(secure, "ann")["token"]

    def basic(name, password):
        pair = base64.b64encode(f"{name}:{password}".encode()).decode()
        return {"Authorization": f"Basic {pair}"}

    expected = {"user": "ann", "grants": [{"role": "monitor"}], "security": "strict"}
    assert whoami(node, bearer(token)).json() == expected
    assert whoami(node, basic("ann", token)).json() == expected
    assert whoami(node, basic("admin", secure.security.token)).json()["user"] == "admin"
    for wrong in (basic("admin", token), basic("ann", ""), bearer(token[:-1]), bearer("")):
        assert whoami(node, wrong).status == 401
    with connect(secure, node, "ann") as connection:
        path = "/v1/auth/whoami"
        assert http_client.exchange(connection, "GET", path).json() == expected
        assert http_client.exchange(connection, "GET", path, headers=WRONG).status == 401
        named = {"Multiraft-User": "admin"}
        assert http_client.exchange(connection, "GET", path, headers=named).status == 403
        assert node.ask("DELETE", "/v1/auth/users/ann").status == 204
        assert http_client.exchange(connection, "GET", path).status == 401
    assert whoami(node, {**NOBODY, **named, "Multiraft-Forwarded-For": "x"}).status == 401
    from_page = whoami(node, {**NOBODY, "Sec-Fetch-Site": "same-origin"})
    assert from_page.headers.get_all("WWW-Authenticate") == ['Bearer realm="multiraft"']


@pytest.mark.smoke
def test_a_change_holds_at_once_on_the_node_that_made_it(secure):
    set_grants(secure, "hasty", [])
    path = "/v1/auth/users/hasty/tokens"
    for node in secure:
        with connect(secure, node) as connection:

            def send(method, target, token):
                return http_client.exchange(connection, method, target, None, bearer(token))

            for _ in range(25):
                made = send("POST", path, secure.security.token).json()
                assert send("GET", "/v1/auth/whoami", made["token"]).status == 200
                assert send("DELETE", f"{path}/{made['id']}", secure.security.token).status == 204
                assert send("GET", "/v1/auth/whoami", made["token"]).status == 401


def test_a_stranger_is_refused_before_its_body_is_read(secure):
    with socket.create_connection(("127.0.0.1", secure[1].api_port), 20 * SLOWDOWN) as plain:
        with secure.security.context().wrap_socket(plain, server_hostname="localhost") as stream:
            stream.sendall(b"PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\nContent-Length: 8000000\r\n\r\n")
            assert stream.recv(4096).startswith(b"HTTP/1.1 401 Unauthorized")


def test_a_secure_node_forwards_unless_asked_to_redirect(secure):
    node = secure[3]
    user = new_user(secure, "ops", [{"role": "operator"}, {"role": "reader", "group": "7"}])
    assert node.ask("GET", "/7/c/secret", headers=user).body == b"hidden\n"
    moved = node.request("GET", "/7/c/secret?redirect=1", headers=user)
    assert moved.status == 307
    assert f":{secure[1].api_port}/7/c/secret" in moved.headers["Location"]
    assert node.ask("POST", "/v1/groups/7/snapshot", headers=user).status == 200
    assert node.ask("GET", "/v1/traffic?node=1", headers=user).status == 200
    assert b"hidden" in node.ask("GET", "/v1/groups/7/backup").body
    for name, method, last in (("ops", "POST", "snapshot"), ("admin", "GET", "backup")):
        line = audit_lines(secure[1], f"{method} /v1/groups/7/{last}")[-1]
        assert line["user"] == name and line["forwarded_for"].startswith("127.0.0.1:")
        assert "certificate" not in line and len(line["node_certificate"]) == 64


def audit_lines(node, request, text="audit: request"):
    events = node.request("GET", "/v1/events?limit=10000").json()["events"]
    return [e["fields"] for e in events if e["text"] == text and e["fields"]["request"] == request]


@pytest.mark.parametrize("group", SPACES)
def test_an_idempotency_key_belongs_to_its_user(secure, group):
    grants = [{"role": "writer", "group": group, "prefix": "d/"}]
    first, second = (new_user(secure, f"{name}-{group}", grants) for name in ("one", "two"))

    def send(node, user, **more):
        headers = {**user, "Idempotency-Key": "k" * 128, **more}
        return node.ask("POST", f"{SPACES[group]}/txn", {"then": [get("d/1"), put("d/1")]}, headers)

    answer = send(secure[1], first)
    for node in secure:
        again = send(node, first)
        assert (again.body, again.headers["Idempotency-Replayed"]) == (answer.body, "true")
    other = send(secure[2], second)
    assert other.status == 200 and "Idempotency-Replayed" not in other.headers
    as_stored = hashlib.sha256(f"one-{group}:{'k' * 128}".encode()).hexdigest()
    as_a_node = {"Idempotency-Key": as_stored, "Multiraft-Forwarded-For": "x"}
    posing = send(secure[1], second, **as_a_node)
    assert posing.status == 200 and "Idempotency-Replayed" not in posing.headers
    set_grants(secure, f"one-{group}", [{**grants[0], "prefix": "e/"}])
    assert send(secure[1], first).status == 403


STREAMS = ["/v1/groups/7/watch?prefix=a/", "/v1/watch?prefix=a/", "/v1/watch?key=a/1", "/v1/events"]
STREAM_DEADLINE_S = 20 * SLOWDOWN


def lines_of(stream, what):
    """Fails after a deadline. The number of progress events is no measure of time, because a watch
    of several ranges also sends them whenever a range splits or moves."""
    deadline = time.monotonic() + STREAM_DEADLINE_S
    for line in stream:
        assert time.monotonic() < deadline, f"not within {STREAM_DEADLINE_S} s: {what}"
        yield line


@pytest.mark.parametrize("loss", ["token", "grant", "user", "expiry"])
def test_streams_end_with_their_credentials(secure, loss):
    name = f"watcher-{loss}"
    grants = [{"role": "monitor"}, {"role": "reader", "group": "*", "prefix": "a/"}]
    set_grants(secure, name, grants)
    bystander = new_user(secure, f"bystander-{loss}", grants)
    with contextlib.ExitStack() as stack:

        def follow(node, path, user):
            connection = stack.enter_context(connect(secure, node))
            connection.request("GET", path, headers={**user, "Accept": "text/event-stream"})
            return connection.getresponse()

        # All streams must be open before the token expires. A slow machine needs a longer ttl.
        for ttl in (5, 20, 80) if loss == "expiry" else (0,):
            began = time.monotonic()
            token = new_token(secure, name, {"ttl": ttl} if ttl else None)
            user = bearer(token["token"])
            streams = [follow(node, path, user) for node in secure for path in STREAMS]
            if time.monotonic() < began + ttl:
                break
        stays = follow(secure[4], STREAMS[0], bystander)
        for stream in [*streams, stays]:
            assert stream.status == 200, stream.read()
        set_grants(secure, f"bystander-{loss}", [*grants, {"role": "operator"}])
        path = f"/v1/auth/users/{name}"
        if loss == "grant":
            set_grants(secure, name, [{**grants[1], "prefix": "b/"}])
        elif loss == "expiry":
            eventually(lambda: whoami(secure[2], user).status == 401, "the token expires", ttl + 30)
        else:
            path += f"/tokens/{token['id']}" if loss == "token" else ""
            assert secure[2].ask("DELETE", path).status == 204
        for stream in streams:
            list(lines_of(stream, "the stream ends"))
        for node in secure:
            status = node.request("GET", STREAMS[1], headers=user).status
            assert status == (403 if loss == "grant" else 401)
        assert secure[1].ask("PUT", "/v1/groups/7/kv/a/later", b"v").status == 204
        assert any(b"a/later" in line for line in lines_of(stays, "the bystander sees the write"))


def test_wrong_requests_about_users(secure):
    node = secure[2]
    set_grants(secure, "bea", [])
    for grant in (
        {"role": "reader"},
        {"role": "root"},
        {"role": "admin", "group": "7"},
        {"role": "reader", "group": "0"},
        {"role": "reader", "group": "7", "prefx": "a"},
        {"role": "reader", "group": "7", "prefix": None},
        {"role": "reader", "group": "7", "prefix": "a" * 257},
    ):
        assert node.request("PUT", "/v1/auth/users/bea", {"grants": [grant]}).status == 400, grant
    for name in ("admin", "a%20b", "a" * 65):
        assert node.request("PUT", f"/v1/auth/users/{name}", {"grants": []}).status == 400
    for ttl in (0, -1, 1.5, "60", 10**10):
        assert node.request("POST", "/v1/auth/users/bea/tokens", {"ttl": ttl}).status == 400
    for method, path, code in (
        ("GET", "nobody", "no_such_user"),
        ("DELETE", "nobody", "no_such_user"),
        ("POST", "nobody/tokens", "no_such_user"),
        ("DELETE", "bea/tokens/" + "0" * 16, "no_such_token"),
    ):
        assert node.ask(method, f"/v1/auth/users/{path}").json()["code"] == code


@pytest.mark.smoke
def test_the_commands(secure):
    ctl(secure, "user", "set", "cli", r"monitor,writer:sharded:x\x2c:\xff,reader:7")
    assert json.loads(ctl(secure, "user", "show", "cli", "-o", "json"))["grants"] == [
        {"role": "monitor"},
        {"role": "writer", "group": "sharded", "prefix_base64": "eCw6/w=="},
        {"role": "reader", "group": "7"},
    ]
    assert "is empty" in ctl(secure, "user", "set", "cli", "writer:7:", status=2)
    assert "needs a group" in ctl(secure, "user", "set", "cli", "writer", status=2)
    ctl(secure, "user", "set", "cli", "reader:7:c/")
    token = ctl(secure, "token", "create", "cli", "--ttl", "600")
    assert re.fullmatch(r"mrt_[0-9a-f]{64}\n", token)
    assert re.search(r"cli +1 +reader:7:c/\n", ctl(secure, "user", "list"))
    assert re.search(r"user +cli\ngrants +reader:7:c/\n", ctl(secure, "whoami", token=token))
    assert ctl(secure, "-g", "7", "get", "c/secret", token=token).strip() == "hidden"
    assert "role writer" in ctl(secure, "-g", "7", "put", "c/secret", "v", token=token, status=7)
    token_id = hashlib.sha256(token.strip().encode()).hexdigest()[:16]
    assert token_id in ctl(secure, "token", "list", "cli")
    ctl(secure, "token", "revoke", "cli", token_id)
    ctl(secure, "whoami", token=token, status=7)
    ctl(secure, "user", "remove", "cli")
    ctl(secure, "user", "show", "cli", status=3)


def test_many_wrong_tokens_make_few_lines(secure):
    node = secure[4]
    request = "GET /v1/groups/{group}/kv/{key}"
    before = len(audit_lines(node, request, "audit: refused"))
    with connect(secure, node) as connection:
        for n in range(2000):
            connection.request("GET", "/v1/groups/7/kv/private-key", headers=bearer(f"mrt_{n:064}"))
            answer = connection.getresponse()
            assert answer.read() and answer.status == 401
    assert len(audit_lines(node, request, "audit: refused")) - before < 200 * SLOWDOWN
    assert "private-key" not in node.log_path.read_text()


def test_users_outlast_restarts_and_come_back_from_a_backup(new_cluster, tmp_path):
    old = new_cluster(flags=STEADY, security="strict").start(2)
    grants = [{"role": "writer", "group": "1", "prefix_base64": "/w=="}, {"role": "monitor"}]
    set_grants(old, "ann", grants)
    kept = new_token(old, "ann", {"ttl": 3600})
    assert old[1].ask("POST", "/v1/groups/0/snapshot").status == 200
    revoked = new_token(old, "ann")
    assert old[1].ask("DELETE", f"/v1/auth/users/ann/tokens/{revoked['id']}").status == 204
    assert old[1].ask("PUT", "/v1/groups/1/kv/%FF", b"v", bearer(kept["token"])).status == 204
    assert old[1].request("DELETE", f"/v1/auth/users/ann/tokens/{kept['token']}").status == 400
    (line,) = audit_lines(old[1], "PUT /v1/auth/users/ann")
    assert (line["user"], json.loads(line["body"])) == ("admin", {"grants": grants})
    (line,) = audit_lines(old[1], "DELETE /v1/auth/users/{name}/tokens/{id}", "audit: failed")
    assert line["status"] == "400"
    ctl(old, "backup", "save", tmp_path / "backup", token=kept["token"], status=7)
    ctl(old, "backup", "save", tmp_path / "backup")

    def check(cluster):
        for node in cluster:
            tokens = node.ask("GET", "/v1/auth/users/ann/tokens").json()["tokens"]
            assert tokens == [{name: kept[name] for name in ("id", "created_at", "expires_at")}]
            assert whoami(node, bearer(kept["token"])).json()["grants"] == grants
            assert whoami(node, bearer(revoked["token"])).status == 401
            assert node.ask("GET", "/v1/groups/1/kv/%FF", None, bearer(kept["token"])).body == b"v"

    old.kill_all()
    old[2].start()
    eventually(old[2].is_listening, "node 2 listens")
    assert whoami(old[2], {}).json()["user"] == "admin"  # Group 0 has no leader.
    old[1].start()
    old.wait_ready()
    check(old)
    new = new_cluster(flags=STEADY, security="strict").start(1)
    ctl(new, "backup", "restore", tmp_path / "backup", "--add-users", "--yes")
    check(new)

    old.kill_all()
    secrets = [each[4:].encode() for each in (kept["token"], revoked["token"], old.security.token)]
    files = [node.log_path for node in old]
    for folder in (tmp_path, *(node.state_dir for node in old)):
        files += [path for path in folder.rglob("*") if path.is_file()]
    for path in files:
        content = path.read_bytes()
        assert not any(secret in content for secret in secrets), path


def test_the_permissive_mode_serves_and_counts_strangers(new_cluster):
    cluster = new_cluster(flags=STEADY, security="permissive").start(2)
    node = cluster[2]
    assert node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status in (200, 201)
    assert node.ask("PUT", "/v1/groups/7/kv/k", b"v").status == 204
    user = new_user(cluster, "ann", [])
    name = "multiraft_insecure_requests_total"
    before = [each.metric(name) for each in cluster]
    assert node.request("GET", "/7/k", headers=NOBODY).status == 200
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.api_port)) as plain:
        assert http_client.exchange(plain, "GET", "/7/k").status == 200
        assert http_client.exchange(plain, "GET", "/livez").status == 200
    assert node.request("GET", "/7/k", headers=WRONG).status == 401
    assert node.request("GET", "/7/k", headers=user).status == 403
    assert [each.metric(name) for each in cluster] == [before[0], before[1] + 2]
    assert whoami(node, NOBODY).json() == {
        "user": None, "grants": [{"role": "admin"}], "security": "permissive"
    }
    for method, path, body in (("PUT", "/v1/auth/users/eve", {"grants": [{"role": "admin"}]}),
                               ("POST", "/v1/auth/users/ann/tokens", {})):
        refusal = node.request(method, path, body, NOBODY)
        assert refusal.status == 401 and "permissive" in refusal.json()["detail"], refusal
    assert node.ask("GET", "/v1/auth/users/eve").status == 404


def test_an_open_node_ignores_credentials_but_checks_host_names(new_cluster):
    node = new_cluster(flags=["-allowed_hosts", "kv.example.com, other"]).start(1)[1]
    assert whoami(node, WRONG).json() == {
        "user": None, "grants": [{"role": "admin"}], "security": "off"
    }
    for host in ("KV.example.com:443", "other", "localhost:1", "10.0.0.1", "[::1]:9"):
        assert node.request("GET", "/v1/cluster", headers={"Host": host}).status == 200, host
    for host in ("example.com", "kv.example.com.example.org", "third"):
        answer = node.request("GET", "/v1/cluster", headers={"Host": host})
        assert (answer.status, answer.json()["code"]) == (421, "unknown_host")
    proxied = {"Host": "kv.example.com", "Origin": "https://kv.example.com"}
    assert node.ask("PUT", "/v1/kv/k", b"v", proxied).status == 204
    foreign = {**proxied, "Origin": "https://example.org"}
    assert node.request("PUT", "/v1/kv/k", b"v", foreign).status == 403


def test_an_open_node_stores_no_token(new_cluster, tmp_path):
    cluster = new_cluster().start(1)
    node = cluster[1]
    set_grants(cluster, "eve", [{"role": "admin"}])
    digest = hashlib.sha256(b"mrt_" + b"ab" * 32).hexdigest()
    stored = {"sha256": digest, "created_at": "2026-12-17T21:04:05.678Z"}
    tokens = "/v1/auth/users/eve/tokens"
    for refusal in node.ask("POST", tokens), node.ask("PUT", f"{tokens}/{digest[:16]}", stored):
        assert refusal.status == 409 and "-security_dir" in refusal.json()["detail"], refusal
    assert node.ask("GET", tokens).json()["tokens"] == []
