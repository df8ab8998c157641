"""Withdrawn credentials stay out of a node, whatever is wrong with it."""

import contextlib
import functools
import http.client
import signal
import ssl
import time
from collections.abc import Iterator
from typing import Any

import pytest

from certificates import Pair
from credentials import Company, api_identity, connect
from degraded_states import STATES, Site, problem_codes, stalled_worker
from harness import STEADY, eventually
from stores import b64, etcd_host
from test_identity import REVOCATIONS, add_user, open_watch, read_to_end, wait_reported

WHOAMI = "/v1/auth/whoami"
UNCONFIRMED = "Multiraft-Unconfirmed-Nodes"
# In these states node 3 cannot follow the registry.
BEHIND = {"disk_stalled", "disk_low"}
# Only a cluster of an old release has this problem, and it cannot revoke certificates.
# tests/compat/test_old_clusters.py removes a user there. test_many_ranges.py causes `limit_near`,
# which needs thousands of ranges and affects no request.
CODES = [code for code in problem_codes() if code not in ("version_too_low", "limit_near")]


def new_token(node: Any, user: str) -> Any:
    add_user(node, user)
    return node.ask("POST", f"/v1/auth/users/{user}/tokens").json()


def unconfirmed_in(response: Any) -> list[int]:
    assert response.status < 300, response
    return [int(node) for node in response.headers.get(UNCONFIRMED, "").split(",") if node]


class Client:
    """Keeps its connection to a node, and opens another one if that is closed."""

    def __init__(self, connection: http.client.HTTPSConnection, token: str = "") -> None:
        self.connection = connection
        self.connection.timeout = 3
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}

    def status(self, path: str = WHOAMI, body: str | None = None) -> int:
        """0 if there is no response."""
        try:
            self.connection.request("POST" if body else "GET", path, body, self.headers)
            response = self.connection.getresponse()
            response.read()
            return response.status
        except (OSError, http.client.HTTPException):
            self.connection.close()
            return 0


class Credentials:
    """One credential of each kind, in use on node 3, and a token that stays valid."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.token = new_token(site.first, "ann")
        self.pairs = {
            "a user's certificate": Pair("ann", site.company.users),
            "the admin's certificate": Pair("admin", site.company.users),
            "a node's certificate": site.company.node_pair(),
        }
        self.of_store = Pair("client", site.tenant)
        self.clients = {name: self.client(pair) for name, pair in self.pairs.items()}
        self.clients["a token"] = self.client(token=self.token["token"])
        self.clients["a removed user"] = self.client(token=new_token(site.first, "bob")["token"])
        self.bystander = self.client(token=new_token(site.first, "eve")["token"])
        self.store_client = Client(self.open(etcd_host(3), site.store, self.of_store))
        eventually(lambda: len(self.served()) == len(self.clients) + 1, "all credentials work")

    def open(self, host: str, port: int, pair: Pair | None) -> http.client.HTTPSConnection:
        return self.site.stack.enter_context(contextlib.closing(connect(host, port, pair)))

    def client(self, pair: Pair | None = None, token: str = "") -> Client:
        return Client(self.open(self.site.tested.address, self.site.tested.api_port, pair), token)

    def served(self) -> list[str]:
        names = [name for name, client in self.clients.items() if client.status() == 200]
        if self.store_client.status("/version") == 200:
            names.append("a store's client")
        return names

    def withdraw(self) -> list[int]:
        """Returns the nodes that have not confirmed it."""
        first = self.site.first
        first.ask("DELETE", f"/v1/auth/users/ann/tokens/{self.token['id']}")
        first.ask("DELETE", "/v1/auth/users/bob")
        for pair in (*self.pairs.values(), self.of_store):
            response = first.ask("PUT", f"{REVOCATIONS}/{pair.fingerprint}")
        return unconfirmed_in(response)


@pytest.fixture
def site(new_cluster: Any) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        yield Site(new_cluster(flags=["-workers=1"], security="strict"), stack)


def test_EveryProblemOfHealth_HasAState() -> None:
    assert "disk_low" in CODES
    assert not set(CODES) - set(STATES), "add them to degraded_states.py"


@pytest.mark.parametrize("code", [
    code if code == "disk_low" else pytest.param(code, marks=pytest.mark.long)
    for code in CODES
])
def test_WithdrawnCredentials_AreRefusedInEachDegradedState(site: Site, code: str) -> None:
    made: list[Credentials] = []

    def prepare() -> None:
        made.append(Credentials(site))
        if code == "registry_unavailable":
            eventually(lambda: not made[0].withdraw(), "all nodes confirm the changes")

    def is_reported() -> bool:
        # A stalled worker of node 3 may be the one that gets the connection.
        with contextlib.suppress(TimeoutError):
            health = site.tested.request("GET", "/v1/health", timeout=5).json()
            return code in [problem["code"] for problem in health.get("problems", [])]
        return False

    site.on_started = prepare
    STATES[code](site)
    (credentials,) = made
    eventually(is_reported, f"node 3 reports {code} to the admin", 90)
    if code != "registry_unavailable":
        unconfirmed = credentials.withdraw()
        assert 3 in unconfirmed or (code not in BEHIND and not credentials.served())
    eventually(lambda: not credentials.served(), "node 3 refuses all of them")
    refusal, others = (503, 503) if code in BEHIND else (401, 200)
    eventually(lambda: credentials.clients["a token"].status() == refusal, "the refusal")
    eventually(lambda: credentials.bystander.status() == others, "the response to other users")
    assert not credentials.served()


def test_FrozenNode_RefusesWhatWasWithdrawn_FromItsFirstRequestOn(site: Site) -> None:
    site.start()
    credentials = Credentials(site)
    site.tested.signal(signal.SIGSTOP)
    assert 3 in credentials.withdraw()
    due = time.monotonic() + 2
    eventually(lambda: time.monotonic() > due, "the promised two seconds have passed")
    waiting = {client: WHOAMI for client in credentials.clients.values()}
    waiting[credentials.store_client] = "/version"
    for client, path in waiting.items():
        client.connection.request("GET", path, headers=client.headers)
    site.tested.signal(signal.SIGCONT)
    for client in waiting:
        with contextlib.suppress(OSError, http.client.HTTPException):
            assert client.connection.getresponse().status in (401, 503)
        client.connection.close()
    eventually(lambda: credentials.bystander.status() == 200, "node 3 serves other users again")
    assert not credentials.served()


def test_NodeWhoseRegistryWorkerStalls_RefusesUsersOnItsOtherWorker(site: Site) -> None:
    site.start("-workers=2")
    token = new_token(site.first, "ann")
    node = site.tested

    def opened(secret: str = "", pair: Pair | None = None) -> list[Client]:
        """Some of the connections belong to each worker."""
        clients = [Client(connect(node.address, node.api_port, pair), secret) for _ in range(16)]
        for client in clients:
            site.stack.callback(client.connection.close)
            eventually(lambda: client.status() == 200, "the credential works")
            client.connection.sock.settimeout(0.5)
        return clients

    users, admins = opened(token["token"]), opened(site.cluster.security.token)
    own_keys, other_keys = opened(pair=site.tested_pair), opened(pair=site.company.node_pair())
    with stalled_worker(node):
        revoked = site.first.ask("DELETE", f"/v1/auth/users/ann/tokens/{token['id']}")
        assert 3 in unconfirmed_in(revoked)
        user, admin, own_key, other_key = (
            next(client for client in clients if client.status("/livez") == 200)
            for clients in (users, admins, own_keys, other_keys)
        )
        for client in (user, admin, own_key, other_key):
            client.connection.sock.settimeout(30)
        eventually(lambda: user.status() == 503, "the user is refused")
        assert (admin.status(), admin.status("/readyz")) == (200, 503)
        assert (own_key.status(), other_key.status()) == (200, 503)
    eventually(lambda: user.status() == 401, "node 3 has caught up")
    node.wait_ready()


@pytest.mark.long
def test_OnlyNodeWhoseRegistryWorkerStalls_ServesUsersOnItsOtherWorker(new_cluster: Any) -> None:
    node = new_cluster(flags=["-workers=2"], security="strict").start(1)[1]
    token = new_token(node, "ann")["token"]
    with contextlib.ExitStack() as stack:
        users = [Client(connect(node.address, node.api_port, None), token) for _ in range(16)]
        for user in users:
            stack.callback(user.connection.close)
            eventually(lambda: user.status() == 200, "the token works")
            user.connection.sock.settimeout(0.5)
        stack.enter_context(stalled_worker(node))
        user = next(client for client in users if client.status("/livez") == 200)
        user.connection.sock.settimeout(30)
        # A node with peers would be behind after two seconds.
        end = time.monotonic() + 4
        eventually(lambda: user.status() != 200 or time.monotonic() > end, "the stall has lasted")
        assert user.status() == 200


@pytest.mark.long
def test_NodeThatFallsBehind_EndsWatches_AndClientsFailOver(site: Site) -> None:
    disk = site.mount_disk(site.tested.state_dir)
    site.start()
    credentials, node = Credentials(site), site.tested
    user = credentials.pairs["a user's certificate"]
    watch = open_watch(credentials.open(node.address, node.api_port, user), "/v1/groups/1/watch")
    create = f'{{"create_request":{{"key":"{b64("k")}"}}}}'
    of_store = credentials.open(etcd_host(3), site.store, credentials.of_store)
    store_watch = open_watch(of_store, "/v3/watch", create)
    disk.freeze()
    # The exit status depends on whether the node has already noticed that it is behind.
    output = site.company.ctl("user", "set", "ann", "reader:1", status=None)
    assert "have not confirmed it: 3" in output
    watch.read()
    read_to_end(store_watch)
    assert "credentials failed" in node.request("GET", "/readyz?verbose").text()

    cert, key = Pair("eve", site.company.users).write(site.cluster.folder)
    endpoints = f"{node.url},{site.first.url}"
    site.company.ctl_as(cert, key, "--endpoints", endpoints, "put", "k", "v")
    disk.thaw()
    eventually(lambda: len(credentials.served()) == len(credentials.clients) + 1, "it serves again")


@pytest.mark.smoke
def test_CommandsThatRevoke_NameTheNodesThatHaveNotConfirmed(new_cluster: Any) -> None:
    company = Company(new_cluster(flags=[*STEADY, "-workers=1"], security="strict"))
    first, _, third = (company.start_node(node_id) for node_id in (1, 2, 3))
    company.cluster.wait_formed()
    tenant, user = company.ca("tenant"), Pair("ann", company.users)
    store, token = company.create_store(tenant), new_token(first, "ann")
    cert, key = user.write(company.cluster.folder)
    ca_file = company.cluster.folder / "tenant.crt"
    ca_file.write_bytes(company.ca("next tenant").pem)
    put_user = ("PUT", "/v1/auth/users/ann", {"grants": [{"role": "admin"}]})
    eventually(lambda: not unconfirmed_in(first.ask(*put_user)), "all nodes confirm")
    company.ctl_as(cert, key, "--endpoints", first.url, "user", "set", "bob", "monitor")

    assert third.stop() == 0
    for command in (
        ("token", "revoke", "ann", token["id"]),
        ("security", "revoke", cert),
        ("user", "set", "ann", "monitor"),
        ("user", "remove", "bob"),
        ("group", "set", store, "--client-ca", ca_file),
        ("security", "confirm"),
    ):
        said = company.ctl(*command, status=8)
        assert "3" in said.partition("have not confirmed it: ")[2].split(".")[0]
        assert "more seconds" in said and "security confirm" in said

    for grants in ("reader:1:a/b", "reader:1:a/b", "writer:*:a/,monitor", "operator,writer:*"):
        assert company.ctl("user", "set", "new", grants) == ""
    for grants in ("operator,writer:*:a/", "operator,writer:1:a/", "operator,reader:1:a/"):
        company.ctl("user", "set", "new", grants, status=8)

    for command in (("get", "k"), ("put", "k", "v"), ("backup", "save", cert.with_name("backup"))):
        said = company.ctl_as(cert, key, "--endpoints", first.url, *command, status=7)
        assert "certificate is revoked" in said

    company.start_node(4)
    said = company.ctl("node", "remove", 4, "--yes", "--force", status=8)
    assert "have not confirmed it: 3" in said and "revoked node key" in said
    third.start().wait_ready()
    eventually(lambda: not unconfirmed_in(first.ask(*put_user)), "node 1 hears node 3 again")
    assert company.ctl("security", "confirm") == ""


def test_NodeThatHandlesItsOwnRemoval_LeavesTheConfirmationToAnother(new_cluster: Any) -> None:
    company = Company(new_cluster(flags=[*STEADY, "-workers=1"], security="strict"))
    nodes = [company.start_node(node_id) for node_id in range(1, 6)]
    company.cluster.wait_formed()
    company.ctl("--endpoints", nodes[4].url, "node", "remove", 5, "--yes")
    nodes[2].kill()
    said = company.ctl("--endpoints", nodes[3].url, "node", "remove", 4, "--yes", "--force",
                       status=8)
    assert "have not confirmed it: 3" in said


def test_NodeRemovedWithoutItsKnowledge_IsNamedByLaterWithdrawals(new_cluster: Any) -> None:
    company = Company(new_cluster(flags=[*STEADY, "-workers=1"], security="strict"))
    shared = company.node_pair()
    pairs = [shared, shared, company.node_pair(), company.node_pair(), company.node_pair()]
    first, *_, fifth = (company.start_node(*each) for each in enumerate(pairs, 1))
    company.cluster.wait_formed()
    wait_reported(first, pairs)
    company.ctl("user", "set", "ops", "operator")
    operator = (*Pair("ops", company.users).write(company.cluster.folder), "--endpoints", first.url)

    assert "will be revoked" in company.ctl_as(*operator, "node", "remove", 4, "--yes")
    said = company.ctl_as(*operator, "node", "remove", 2, "--yes", status=8)
    assert "keeps its access" in said
    assert company.ctl_as(*operator, "security", "confirm") == ""

    fifth.kill()
    company.ctl("node", "remove", 5, "--yes")
    for command in (("user", "remove", "ops"), ("security", "confirm")):
        assert "have not confirmed it: 5." in company.ctl(*command, status=8)


def test_Connection_EndsWhenItsCertificateExpires(new_cluster: Any) -> None:
    company = Company(new_cluster(flags=["-workers=1"], security="strict"))
    node = company.start_node(1)
    began = time.monotonic()
    brief = Pair("admin", company.users, days=4 / 86_400)
    with contextlib.closing(connect(node.address, node.api_port, brief)) as connection:
        open_watch(connection, "/v1/groups/1/watch")
        connection.sock.settimeout(30)
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            while connection.sock.recv(1_000):
                assert time.monotonic() < began + 30
    assert api_identity(node, brief) is None


@pytest.mark.long
def test_NodeWithoutContact_RefusesUsersAfterItsLease_AndCommandsKnowIt(new_cluster: Any) -> None:
    """One cluster loses a node and the other one all but a node, so that the waits overlap."""
    majority, minority = (Company(new_cluster(flags=["-workers=1"], security="strict"))
                          for _ in range(2))
    statuses = []
    for company in (majority, minority):
        first, *_ = [company.start_node(node_id) for node_id in (1, 2, 3)]
        company.cluster.wait_formed()
        headers = {"Authorization": f"Bearer {new_token(first, 'ann')['token']}"}
        statuses.append(functools.partial(first.request, "GET", WHOAMI, None, headers))
    for node in (majority.cluster[3], minority.cluster[2], minority.cluster[3]):
        node.kill()
    assert [status().status for status in statuses] == [200, 200]
    eventually(lambda: statuses[1]().status == 503, "the lease ends", 40)

    def seconds_left() -> str:
        response = majority.cluster[1].ask("GET", f"{REVOCATIONS}?confirm=true")
        return str(response.headers["Multiraft-Unconfirmed-Seconds"])

    eventually(lambda: seconds_left() == "0", "node 3 is known to refuse users", interval_s=0.5)
    assert statuses[0]().status == 200
    assert "They refuse all users" in majority.ctl("user", "remove", "ann")
    assert "They refuse all users" in majority.ctl("security", "confirm")
    leaked = majority.node_pair().fingerprint
    for command in (("security", "revoke", leaked), ("security", "confirm")):
        said = majority.ctl(*command, status=8)
        assert "have not confirmed it: 3." in said and "stop them" in said
    majority.cluster[3].start().wait_ready()
    confirm = functools.partial(majority.cluster[1].ask, "GET", f"{REVOCATIONS}?confirm=true")
    eventually(lambda: not unconfirmed_in(confirm()), "node 3 has the revocation")
    assert majority.ctl("security", "confirm") == ""
    minority.ctl("unsafe", "recover", "--lost", "2,3", "--yes")
    eventually(lambda: statuses[1]().status == 200, "the survivor admits users again")
