"""One table of the MULTIRAFTCTL_ variables. The libraries and multiraftctl must agree on it."""

import dataclasses
import subprocess

import pytest
from driver import REPLY_DEADLINE_S, ClientError, Driver, at_once, environment_with
from harness import BIN, PORTS

CTL_OUTCOMES = {0: "ok", 2: "InvalidRequest", 5: "Unavailable", 7: "Forbidden"}


@dataclasses.dataclass
class Effect:
    """What becomes of a write."""

    outcome: str = "ok"
    group: int | None = None
    timeout_s: int | None = None
    user: str | None = None


REFUSED = Effect("InvalidRequest")
SECURE = {"ENDPOINTS": "{secure}", "CACERT": "{security}/ca.crt"}
DIRECTORY = {"ENDPOINTS": "{secure}", "SECURITY_DIR": "{security}"}
CERTIFICATE = {"CERT": "{cert}", "KEY": "{key}"}

# ENDPOINTS is {plain} unless a row sets it. The text of TOKEN_FILE is written to a file. To save
# processes, a row combines variables that do not affect each other.
TABLE = [
    ({"ENDPOINTS": "{plain},", "TIMEOUT": "20", "GROUP": "7"}, Effect(group=7, timeout_s=20)),
    ({"ENDPOINTS": " {unused} ,, {plain}\t", "TIMEOUT": "90s"}, Effect(timeout_s=90)),
    ({"ENDPOINTS": "http://{plain}/", "TIMEOUT": "1m30s"}, Effect(timeout_s=90)),
    ({"ENDPOINTS": "\u00a0{plain}", "TIMEOUT": "1.5h"}, Effect(timeout_s=5400)),
    ({"CLUSTER_ID": "{cluster}", "TIMEOUT": "120000ms"}, Effect(timeout_s=120)),
    ({"TIMEOUT": "0.01d6s"}, Effect(timeout_s=870)),
    (dict.fromkeys(["TIMEOUT", "GROUP", "CACERT", "CERT", "KEY", "TOKEN", "SECURITY_DIR",
                    "CLUSTER_ID"], ""), Effect()),
    ({"CLUSTER_ID": "{other_cluster}", "TIMEOUT": "2"}, Effect("Unavailable")),
    ({"ENDPOINTS": "{plain}/v1"}, REFUSED),
    ({"ENDPOINTS": "{plain} {plain}"}, REFUSED),
    ({"TIMEOUT": "0"}, REFUSED),
    ({"TIMEOUT": "1.5s"}, REFUSED),
    ({"TIMEOUT": "1d1h"}, REFUSED),
    ({"TIMEOUT": "soon"}, REFUSED),
    ({"GROUP": "seven"}, REFUSED),
    ({**SECURE, "TOKEN": " {ada}\n"}, Effect(user="ada")),
    ({**SECURE, "TOKEN_FILE": "\ufeff\r\n{ada}\r\n{bob}\r\n"}, Effect(user="ada")),
    ({**SECURE, "TOKEN_FILE": '# The shop.\n "{ada}" # Until May.'}, Effect(user="ada")),
    ({**SECURE, "TOKEN": "{ada}", "TOKEN_FILE": "{bob}"}, Effect(user="bob")),
    ({**SECURE, **CERTIFICATE, "TOKEN": "{ada}"}, Effect(user="ada")),
    ({**SECURE, "TOKEN_FILE": "\n"}, REFUSED),
    ({**SECURE, "CERT": "{cert}"}, REFUSED),
    ({**SECURE, "CACERT": "{security}/missing.crt", "TOKEN": "{ada}"}, REFUSED),
    (DIRECTORY, Effect(user="admin")),
    ({**DIRECTORY, "TOKEN": "{ada}"}, Effect(user="ada")),
    ({**DIRECTORY, **CERTIFICATE}, Effect(user="bob")),
    ({**DIRECTORY, **SECURE, "SECURITY_DIR": "{security}/missing", "TOKEN": "{ada}"},
     Effect(user="ada")),
    ({**DIRECTORY, "SECURITY_DIR": "{node_directory}"}, Effect(user="admin")),
]
SMOKE = [TABLE[0][0], DIRECTORY]


@pytest.fixture(scope="module")
def names(shared_cluster, secure_node, stranger):
    """The values of the names in the table. Users may write the keys that begin with their name."""
    security = secure_node.security
    node_directory = security.path.with_name("security-of-a-node")
    security.run("node", "--out", str(node_directory), "--hosts", "localhost")
    cert, key = security.client_certificate("bob")
    values = {
        "plain": shared_cluster.endpoints[0],
        "unused": f"127.0.0.1:{PORTS.take()}",
        "secure": f"localhost:{secure_node.api_port}",
        "cluster": shared_cluster.ask("GET", "/v1/cluster").json()["id"],
        "other_cluster": stranger.ask("GET", "/v1/cluster").json()["id"],
        "security": security.path,
        "node_directory": node_directory,
        "cert": cert,
        "key": key,
    }
    for user in "ada", "bob":
        grants = [{"role": "writer", "group": "sharded", "prefix": user}]
        assert secure_node.ask("PUT", f"/v1/auth/users/{user}", {"grants": grants}).status == 200
        values[user] = secure_node.ask("POST", f"/v1/auth/users/{user}/tokens", {}).json()["token"]
    return values


def put_with_ctl(settings, key, value):
    command = [BIN / "multiraftctl", "put", key, value]
    done = subprocess.run(command, env=environment_with(settings), timeout=REPLY_DEADLINE_S)
    return CTL_OUTCOMES.get(done.returncode, done.returncode)


def put_with_driver(driver, key, value):
    try:
        driver.open(None, timeout=None).put(key, value)
    except ClientError as error:
        print(error)
        return error.kind
    return "ok"


def row_id(row):
    return ",".join(f"{name}={text}" for name, text in row.items() if SECURE.get(name) != text)


@pytest.mark.parametrize("row, effect", [
    pytest.param(row, effect, id=row_id(row), marks=[pytest.mark.smoke] if row in SMOKE else [])
    for row, effect in TABLE
])
def test_Variables_HaveTheSameEffectEverywhere(drivers, cluster, names, tmp_path, row, effect):
    def put_with_all(key):
        outcomes = at_once(lambda d: put_with_driver(d, key, d.language.encode()), started)
        return dict(zip(programs, [*outcomes, put_with_ctl(settings, key, "multiraftctl")]))

    settings = {name: text.format(**names) for name, text in row.items()}
    settings.setdefault("ENDPOINTS", names["plain"])
    if "TOKEN_FILE" in settings:
        (tmp_path / "token").write_bytes(settings["TOKEN_FILE"].encode())
        settings["TOKEN_FILE"] = str(tmp_path / "token")
    started = [Driver(driver.language, settings) for driver in drivers]
    programs = [driver.language for driver in drivers] + ["multiraftctl"]
    try:
        key = (effect.user or "setting").encode()
        assert put_with_all(key) == dict.fromkeys(programs, effect.outcome)
        if effect.user not in (None, "admin"):
            assert put_with_all(b"admin") == dict.fromkeys(programs, "Forbidden")
    finally:
        at_once(Driver.stop, started)

    writes = {request.body.decode(): request for request in cluster.plan.key_requests()[::-1]}
    assert set(writes) == set(programs if effect.outcome == "ok" and not effect.user else [])
    for program, request in writes.items():
        assert (b" /v1/groups/7/" in request.head) == (effect.group == 7), program
        if effect.timeout_s:
            timeout_s = int(request.header("Multiraft-Timeout")) / 1000
            assert effect.timeout_s - 10 < timeout_s <= effect.timeout_s, program


@pytest.mark.smoke
def test_Variables_AreIgnored_ByAClientThatIsGivenEndpoints(drivers, cluster, names, prefix):
    """Otherwise the token of one cluster would be sent to another."""
    settings = {"TOKEN": names["ada"], "GROUP": "7", "CLUSTER_ID": names["other_cluster"]}
    started = [Driver(driver.language, settings) for driver in drivers]
    at_once(lambda driver: driver.open(cluster.endpoints).add(prefix, by="1"), started)
    at_once(Driver.stop, started)
    assert cluster.ask("GET", "/v1/kv/" + prefix.decode()).text() == str(len(drivers))
    assert not any(request.header("Authorization") for request in cluster.plan.requests)
