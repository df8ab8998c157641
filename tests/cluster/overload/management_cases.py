"""The cases of the HTTP routes that manage and observe the cluster."""

from collections.abc import Callable
from typing import Any

from harness import eventually

from .http_requests import Http
from .key_cases import KEY_BYTES, RANGES, boundaries, large_values_in_many_ranges, many_ranges
from .shape import Case, Client, Fixed, Mode, Shape, Step
from .testbed import GROUP, Testbed

FIRST_GROUP, GROUPS, USERS, RULES, TOKENS = 1000, 50, 25, 60, 100
GROUPS_PER_REQUEST, GRANTS, PREFIX_BYTES = 10_000, 64, 256
CONTROL = "\x01"  # JSON spells it with six characters.
EVENT_STREAM = "Accept: text/event-stream"
MISSING = 999_999  # No node, group, range or operation has this id.

ONE_RECORD = "it reads one record, whose size has a small limit"
ONE_CHANGE = "its body has at most 64 KiB, and it changes one record of the registry"
OPERATION = "it starts or joins one operation, and at most 1,000 of those run at a time"
MEMBERS = "a group has at most 64 members"


def many_groups(bed: Testbed) -> None:
    ids = range(FIRST_GROUP, FIRST_GROUP + GROUPS * bed.form.scale)
    bed.ask("POST", "/v1/groups", [{"id": group, "members": [1]} for group in ids])


def largest_user() -> dict[str, Any]:
    prefixes = (str(n).ljust(PREFIX_BYTES, CONTROL) for n in range(GRANTS))
    return {"grants": [{"role": "reader", "group": "*", "prefix": each} for each in prefixes]}


def many_users(bed: Testbed) -> None:
    for n in range(USERS * bed.form.scale):
        bed.ask("PUT", f"/v1/auth/users/u{n}", largest_user())


def many_tokens(bed: Testbed) -> None:
    bed.prepare_once(many_users)
    # A node without security stores no token.
    for _ in range(TOKENS if bed.cluster.security else 0):
        bed.ask("POST", "/v1/auth/users/u0/tokens")


def many_revocations(bed: Testbed) -> None:
    for n in range(TOKENS * bed.form.scale):
        bed.ask("PUT", f"/v1/auth/revocations/{n:064x}", {"note": '"' * 128})


def largest_rule(bed: Testbed) -> dict[str, Any]:
    """It covers no key of any shape."""
    start, end = (prefix.ljust(KEY_BYTES, CONTROL) for prefix in "yz")
    return {"start": start, "end": end, "voters": len(bed.members), "constraints": ["data=yes"]}


def many_rules(bed: Testbed) -> None:
    for n in range(RULES * bed.form.scale):
        bed.ask("PUT", f"/v1/placement/rules/r{n}", largest_rule(bed))


def many_ranked_ranges(bed: Testbed) -> None:
    bed.prepare_once(large_values_in_many_ranges)
    eventually(lambda: len(bed.ask("GET", "/v1/ranges/top?limit=100")["largest"]) >= RANGES,
               "the ranges have been measured")


def listing(path: str, *needs: Step, name: str = "longest list") -> list[Shape]:
    """A response that grows with the cluster. Each node builds it without forwarding."""
    return [Shape(name, lambda c: Http("GET", path), 200, 8, modes=Mode.UNREAD, needs=needs)]


def sample(method: str, path: str, body: object = b"") -> Callable[[Client], Http]:
    return lambda client: Http(method, path.format(range=client.bed.range), body)


def most_groups(client: Client) -> Http:
    """They exist already, because 10,000 new replicas would be data, not the cost of a request."""
    ids = (FIRST_GROUP + n % GROUPS for n in range(GROUPS_PER_REQUEST))
    return Http("POST", "/v1/groups", [{"id": group, "members": [1]} for group in ids])


def longest_lookups(client: Client) -> Http:
    return Http("POST", "/v1/ranges/lookup", {"keys": boundaries(client.bed)[:15]})


def longest_splits(client: Client) -> Http:
    """The ranges begin at these keys already."""
    return Http("POST", "/v1/ranges/split", {"keys": boundaries(client.bed)[:15]})


def replace_rule(client: Client) -> Http:
    return Http("PUT", "/v1/placement/rules/r0", largest_rule(client.bed))


def same_members(client: Client) -> Http:
    return Http("PUT", f"/v1/groups/{GROUP}/members", client.bed.members)


def same_quota(client: Client) -> Http:
    body = {"etcd": {"quota_bytes": 1 << 40}}
    return Http("PATCH", f"/v1/groups/{client.bed.stores[0].group}", body)


def same_group(method: str) -> Fixed:
    def request(client: Client) -> Http:
        return Http(method, "/mgmt/groups", {"GroupID": GROUP, "IDs": client.bed.members})

    return Fixed(ONE_CHANGE, request)


def missing(reason: str, method: str, path: str, body: object = b"") -> Fixed:
    """The sample names something that does not exist, because it would otherwise change it."""
    return Fixed(reason, sample(method, path, body), expected=("404",))


RANGE_CASES: dict[str, Case] = {
    "GET /v1/ranges": listing("/v1/ranges?limit=1000", many_ranges),
    "GET /v1/ranges/top": listing("/v1/ranges/top?limit=100", many_ranked_ranges),
    "GET /v1/ranges/{id}": Fixed(ONE_RECORD, sample("GET", "/v1/ranges/{range}")),
    "POST /v1/ranges/split": [Shape("longest keys", longest_splits, 200, needs=(many_ranges,))],
    "POST /v1/ranges/release": Fixed(
        ONE_CHANGE, sample("POST", "/v1/ranges/release", {"keys": ["no boundary"]})),
    "POST /v1/ranges/lookup": [
        Shape("longest keys", longest_lookups, 400, modes=Mode.UNREAD, needs=(many_ranges,)),
    ],
    "POST /v1/ranges/cut": [
        Shape("many ranges", sample("POST", "/v1/ranges/cut"), 50, needs=(many_ranges,)),
    ],
    "POST /v1/groups/{group}/backup/renew": Fixed(
        "it sets the time of one cut",
        sample("POST", "/v1/groups/{range}/backup/renew?view=1&keeper=999"),
        expected=("409",)),
    "POST /v1/ranges/{id}/merge": missing(OPERATION, "POST", f"/v1/ranges/{MISSING}/merge"),
    "POST /v1/ranges/{id}/move": missing(
        OPERATION, "POST", f"/v1/ranges/{MISSING}/move", {"from": 1, "to": 2}),
    "GET /v1/restores": Fixed("the registry keeps 64 small records", sample("GET", "/v1/restores")),
    "POST /v1/restores": Fixed(
        ONE_CHANGE,
        sample("POST", "/v1/restores", {"action": "abandon", "run": "2"}),
        expected=("409",),
    ),
    "POST /v1/cluster/epoch": Fixed(
        ONE_CHANGE, sample("POST", "/v1/cluster/epoch", {"previous": "9-0"}), expected=("409",)),
    "GET /v1/placement": listing("/v1/placement", many_ranges),
    "PUT /v1/placement": Fixed(ONE_CHANGE, sample("PUT", "/v1/placement", {"paused": True})),
    "GET /v1/placement/rules": listing("/v1/placement/rules", many_rules),
    "GET /v1/placement/rules/{id}": Fixed(ONE_RECORD, sample("GET", "/v1/placement/rules/home")),
    "PUT /v1/placement/rules/{id}": [Shape("longest bounds", replace_rule, 200, 4)],
    "DELETE /v1/placement/rules/{id}": missing(ONE_CHANGE, "DELETE", "/v1/placement/rules/none"),
}

GROUP_CASES: dict[str, Case] = {
    "PUT /mgmt/groups": same_group("PUT"),
    "POST /mgmt/groups": same_group("POST"),
    "GET /{group}/mgmt/nodes": Fixed(MEMBERS, sample("GET", f"/{GROUP}/mgmt/nodes")),
    "DELETE /{group}/mgmt/nodes/{id}": missing(
        OPERATION, "DELETE", f"/{GROUP}/mgmt/nodes/{MISSING}"),
    "GET /v1/groups": listing("/v1/groups?limit=10000", many_groups),
    "POST /v1/groups": [Shape("most groups", most_groups, 100, needs=(many_groups,), alone=())],
    "GET /v1/groups/{group}": Fixed(ONE_RECORD, sample("GET", f"/v1/groups/{GROUP}")),
    "PATCH /v1/groups/{group}": Fixed("the settings of a store have at most 64 KiB", same_quota),
    "DELETE /v1/groups/{group}": missing(OPERATION, "DELETE", f"/v1/groups/{MISSING}"),
    "GET /v1/groups/{group}/members": Fixed(MEMBERS, sample("GET", f"/v1/groups/{GROUP}/members")),
    "POST /v1/groups/{group}/members": Fixed(
        OPERATION, sample("POST", f"/v1/groups/{GROUP}/members", {"id": 1})),
    "PUT /v1/groups/{group}/members": Fixed(OPERATION, same_members),
    "PATCH /v1/groups/{group}/members/{id}": Fixed(
        OPERATION, sample("PATCH", f"/v1/groups/{GROUP}/members/1", {"type": "voter"})),
    "DELETE /v1/groups/{group}/members/{id}": missing(
        OPERATION, "DELETE", f"/v1/groups/{GROUP}/members/{MISSING}"),
    "POST /v1/groups/{group}/leader": Fixed(
        "it sends one message", sample("POST", f"/v1/groups/{GROUP}/leader", {"id": 1})),
    "POST /v1/groups/{group}/snapshot": Fixed(
        "it waits for a flush, and copies no data", sample("POST", f"/v1/groups/{GROUP}/snapshot")),
}

NODE_CASES: dict[str, Case] = {
    "GET /v1/cluster": Fixed(ONE_RECORD, sample("GET", "/v1/cluster")),
    "GET /v1/nodes": Fixed("a cluster has at most 1,024 nodes", sample("GET", "/v1/nodes")),
    "GET /v1/nodes/{id}": Fixed(ONE_RECORD, sample("GET", "/v1/nodes/2")),
    "DELETE /v1/nodes/{id}": missing(OPERATION, "DELETE", f"/v1/nodes/{MISSING}"),
    "POST /v1/nodes/{id}/drain": missing(OPERATION, "POST", f"/v1/nodes/{MISSING}/drain"),
    "DELETE /v1/nodes/{id}/drain": Fixed(ONE_CHANGE, sample("DELETE", "/v1/nodes/2/drain")),
    "GET /v1/operations": listing("/v1/operations?limit=10000", many_groups),
    "GET /v1/operations/{id}": missing(ONE_RECORD, "GET", f"/v1/operations/{MISSING}"),
    "DELETE /v1/operations/{id}": missing(ONE_CHANGE, "DELETE", f"/v1/operations/{MISSING}"),
    "GET /v1/nodes/{id}/set-aside": Fixed("a page has the headers of at most 100 files"),
    "GET /v1/nodes/{id}/set-aside/{copy}": Fixed(
        "it is streamed like the backup of a group, and counts toward the same limit"),
    "DELETE /v1/nodes/{id}/set-aside/{copy}": Fixed("it removes one file"),
    "POST /v1/unsafe/recover": Fixed(
        "only an admin sends it, after a majority is lost; its cost follows the number of groups"),
    "POST /v1/unsafe/rebuild-registry": [
        Shape("dry run", sample("POST", "/v1/unsafe/rebuild-registry", {"dry_run": True}), 50,
              needs=(many_groups,)),
    ],
}

USER_CASES: dict[str, Case] = {
    "GET /v1/auth/whoami": Fixed(ONE_RECORD, sample("GET", "/v1/auth/whoami")),
    "GET /v1/auth/revocations": listing("/v1/auth/revocations", many_revocations),
    "PUT /v1/auth/revocations/{fingerprint}": Fixed(ONE_CHANGE),
    "DELETE /v1/auth/revocations/{fingerprint}": missing(
        ONE_CHANGE, "DELETE", f"/v1/auth/revocations/{'f' * 64}"),
    "GET /v1/auth/users": listing("/v1/auth/users", many_users),
    "GET /v1/auth/users/{name}": listing("/v1/auth/users/u0", many_users, name="most grants"),
    "PUT /v1/auth/users/{name}": [
        Shape("most grants", sample("PUT", "/v1/auth/users/u1", largest_user()), 200, 4),
    ],
    "DELETE /v1/auth/users/{name}": missing(ONE_CHANGE, "DELETE", "/v1/auth/users/none"),
    "GET /v1/auth/users/{name}/tokens": listing("/v1/auth/users/u0/tokens", many_tokens),
    "POST /v1/auth/users/{name}/tokens": Fixed(
        ONE_CHANGE, sample("POST", "/v1/auth/users/none/tokens"), expected=("404", "409")),
    "PUT /v1/auth/users/{name}/tokens/{id}": Fixed(ONE_CHANGE),
    "DELETE /v1/auth/users/{name}/tokens/{id}": missing(
        ONE_CHANGE, "DELETE", f"/v1/auth/users/none/tokens/{'0' * 16}"),
}

CONSTANT = "its response is a constant"
MONITORING_CASES: dict[str, Case] = {
    "GET /v1/health": listing("/v1/health", many_groups, name="many groups"),
    "GET /v1/nodes/{id}/ok-to-stop": listing("/v1/nodes/1/ok-to-stop", many_groups,
                                             name="many groups"),
    "GET /v1/zones/{zone}/ok-to-stop": Fixed(
        "it shares the queue and the work of the check for one node"),
    "GET /v1/events": [
        *listing("/v1/events?limit=10000", many_groups),
        Shape("streams", lambda c: Http("GET", "/v1/events?since=0", header=EVENT_STREAM), 400,
              modes=Mode.UNREAD, waits=True, needs=(many_groups,)),
    ],
    "GET /v1/traffic": Fixed("it returns at most 180 samples", sample("GET", "/v1/traffic?node=2")),
    "GET /livez": Fixed(CONSTANT, sample("GET", "/livez")),
    "GET /readyz": Fixed("it reads a few flags", sample("GET", "/readyz?verbose")),
    "GET /metrics": listing("/metrics", name="all metrics"),
    "GET /metrics/groups": listing("/metrics/groups", many_groups),
    "GET /openapi.json": listing("/openapi.json", name="whole document"),
    # A server that was built without the console returns 404.
    "GET /": Fixed(CONSTANT, sample("GET", "/"), expected=("302", "404")),
    "GET /console": Fixed(CONSTANT, sample("GET", "/console"), expected=("302", "404")),
    "GET /console/{file}": Fixed(
        "all responses share the embedded file", sample("GET", "/console/console.js"), ("404",)),
}

CASES = RANGE_CASES | GROUP_CASES | NODE_CASES | USER_CASES | MONITORING_CASES
