"""Writes users, grants and tokens, and checks what each of the tokens may do."""

from contents import Json, get_json
from dates import HOUR_S, YEAR_S
from harness import NOT_YET, Node, eventually
from history import Snapshot, create_feed

USERS = "/v1/auth/users"
SHOP = [
    {"role": "writer", "group": "sharded", "prefix": "shop/"},
    {"role": "reader", "group": "1"},
]
GRANTS: dict[str, list[Json]] = {
    "shop": SHOP,
    "binary": [{"role": "writer", "group": "*", "prefix_base64": "//4="}],
    "monitor": [{"role": "monitor"}],
    "operator": [{"role": "operator"}],
    "backup": [{"role": "backup"}],
    "root": [{"role": "admin"}],
    "nobody": [],
}
# Each request, and the users who may send it. All others must get 403.
REQUESTS = (
    ("PUT", "/v1/kv/shop/probe", b"v", {"shop", "root"}),
    ("PUT", "/v1/kv/shoq", b"v", {"root"}),
    ("GET", "/v1/groups/1/kv", None, {"shop", "backup", "root"}),
    ("PUT", "/v1/groups/1/kv/shop/probe", b"v", {"root"}),
    ("PUT", "/v1/groups/1/kv/%FF%FEprobe", b"v", {"binary", "root"}),
    ("GET", "/v1/nodes", None, {"monitor", "operator", "backup", "root"}),
    ("PUT", "/v1/placement", {"paused": False}, {"operator", "root"}),
    ("GET", USERS, None, {"root"}),
)
FEED = {"prefix": "shop/"}
ONCE = ("PUT", "/v1/kv/shop/once", b"once")


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def set_grants(node: Node, user: str, grants: list[Json]) -> None:
    answer = node.ask("PUT", f"{USERS}/{user}", {"grants": grants})
    assert answer.status == 200, answer


def create_token(node: Node, user: str, **fields: int) -> Json:
    answer = node.ask("POST", f"{USERS}/{user}/tokens", fields, again=(503,))
    assert answer.status == 201, answer
    return dict(answer.json())


def new_record() -> Json:
    """Tokens of each user that stay valid, and tokens that must be rejected, by the reason."""
    return {"valid": {}, "rejected": {}, "etags": {}}


def write_users(node: Node, record: Json, round_: str) -> None:
    """Makes every kind of change. The round is a suffix of the names of the users."""
    for kind, grants in GRANTS.items():
        user = f"{kind}@{round_}"
        set_grants(node, user, [{"role": "admin"}])
        tokens = [create_token(node, user), create_token(node, user, ttl=YEAR_S)]
        set_grants(node, user, grants)  # The tokens stay, and must lose the first grant.
        record["valid"][user] = [token["token"] for token in tokens]

    root, removed = f"root@{round_}", f"removed@{round_}"
    # Unlike the built-in admin, this user is checked again whenever the log is replayed.
    as_root = bearer(record["valid"][root][0])
    revoked = create_token(node, root)
    assert node.ask("DELETE", f"{USERS}/{root}/tokens/{revoked['id']}", None, as_root).status == 204
    set_grants(node, removed, [{"role": "admin"}])
    record["rejected"][f"revoked@{round_}"] = revoked["token"]
    record["rejected"][f"expired@{round_}"] = create_token(node, root, ttl=HOUR_S)["token"]
    record["rejected"][removed] = create_token(node, removed)["token"]
    assert node.ask("DELETE", f"{USERS}/{removed}", None, as_root).status == 204

    # An idempotency key belongs to its user, so each round can use the same one.
    shop = f"shop@{round_}"
    answer = node.ask(*ONCE, {**bearer(record["valid"][shop][0]), "Idempotency-Key": "once"})
    assert answer.status == 204 and "Idempotency-Replayed" not in answer.headers, answer
    record["etags"][shop] = answer.headers["ETag"]


def write_feeds(node: Node, record: Json, round_: str) -> None:
    """A user creates one feed, and is given another. Such a user's name must not contain an @."""
    user = f"shop{round_}"
    # The deletion of the group withdraws the last grant.
    assert node.ask("POST", "/v1/groups", {"id": 6, "members": [1]}).status == 201
    grants = {"grants": [*SHOP, {"role": "writer", "group": "6"}]}
    assert node.ask("PUT", f"{USERS}/{user}", grants, {"If-None-Match": "*"}).status == 200
    assert node.ask("DELETE", "/v1/groups/6").status == 204
    token = create_token(node, user)["token"]
    assert node.ask("PUT", f"/v1/feeds/{user}.own", FEED, bearer(token)).status == 200
    create_feed(node, f"{user}.given", user=user, **FEED)
    record.setdefault("with_feeds", {})[user] = token


def check_feeds(node: Node, record: Json) -> None:
    """Each user may delete only the feed that it has created."""
    for user, token in record.get("with_feeds", {}).items():
        for name, status in (("given", 403), ("own", 204)):
            response = node.ask("DELETE", f"/v1/feeds/{user}.{name}", None, bearer(token))
            assert response.status == status, response


def take_snapshots(node: Node, record: Json, round_: str) -> None:
    """The pin of a snapshot stores its user, and whether it is for a backup."""
    shop, backup = (bearer(record["valid"][f"{kind}@{round_}"][0]) for kind in ("shop", "backup"))
    for headers in (shop, {**backup, "Multiraft-Purpose": "backup"}):
        Snapshot(node, headers, prefix="shop/", ttl=HOUR_S)


def list_snapshots(node: Node) -> list[Json]:
    listed = get_json(node, "/v1/snapshots")["snapshots"]
    return [{name: row[name] for name in ("id", "user", "backup", "expires_at")} for row in listed]


def check_users(node: Node, record: Json, is_next_day: bool = True) -> None:
    """The tokens with a TTL of an hour must be rejected only if the node runs at NEXT_DAY."""
    listed = {user["name"]: user["grants"] for user in get_json(node, USERS)["users"]}
    grants = {user: GRANTS[user.partition("@")[0]] for user in record["valid"]}
    assert listed == grants | dict.fromkeys(record.get("with_feeds", ()), SHOP)
    for user, tokens in record["valid"].items():
        for token in tokens:
            answer = node.ask("GET", "/v1/auth/whoami", headers=bearer(token))
            assert (answer.status, answer.json().get("user")) == (200, user), answer
        for method, path, body, allowed in REQUESTS:
            answer = node.ask(method, path, body, bearer(tokens[0]), again=NOT_YET)
            statuses = (200, 204) if user.partition("@")[0] in allowed else (403,)
            assert answer.status in statuses, (user, method, path, answer)
    for reason, token in record["rejected"].items():
        if reason.startswith("expired") and not is_next_day:
            continue
        # A node that has just started accepts revoked tokens until it has caught up.
        eventually(
            lambda: node.ask("GET", "/v1/auth/whoami", headers=bearer(token)).status == 401,
            f"the token {reason} is rejected",
        )


def check_idempotency_keys(node: Node, record: Json) -> None:
    """The node must run at the date of the recording, because these keys expire after an hour."""
    for user, etag in record["etags"].items():
        headers = {**bearer(record["valid"][user][0]), "Idempotency-Key": "once"}
        answer = node.ask(*ONCE, headers)
        assert (answer.headers["Idempotency-Replayed"], answer.headers["ETag"]) == ("true", etag)
