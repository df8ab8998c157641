"""multiraftctl among other clusters, without a majority, and while its credentials are replaced."""

import subprocess
import threading
from collections.abc import Callable
from pathlib import Path

import pytest
from harness import BIN, PORTS, STEADY, Cluster, Node, eventually
from lockers import finish, launcher
from tcp_proxy import TcpProxy

ctl = pytest.fixture(launcher, name="ctl")

Launcher = Callable[..., subprocess.Popen[str]]
NewCluster = Callable[..., Cluster]

NOT_FOUND, LOST, UNAVAILABLE = 3, 4, 5


def id_of(node: Node) -> str:
    return str(node.ask("GET", "/v1/cluster").json()["id"])


def next_line(process: subprocess.Popen[str]) -> str:
    assert process.stdout
    return process.stdout.readline()


def start_watch(cluster: Cluster, ctl: Launcher, *options: object) -> subprocess.Popen[str]:
    """Returns once the watch has printed a change."""
    assert finish(ctl(cluster, "-g", "1", *options, "put", "w", "before"))[0] == 0
    watch = ctl(cluster, "-g", "1", *options, "watch", "w", "--from-index", "1")
    assert next_line(watch) == "put\tw\tbefore\n"
    return watch


def test_ClusterId_KeepsAWriteFromAnotherCluster(new_cluster: NewCluster, ctl: Launcher) -> None:
    ours, other = new_cluster().start(1), new_cluster().start(1)
    put = ("--cluster-id", id_of(ours[1]), "put", "k", "v")
    down_and_other = f"127.0.0.1:{PORTS.take()},{other[1].url}"
    status, _, err = finish(ctl(ours, "--endpoints", down_and_other, *put))
    assert status == UNAVAILABLE and f"belongs to cluster {id_of(other[1])}" in err
    assert finish(ctl(ours, "--endpoints", f"{down_and_other},{ours[1].url}", *put))[0] == 0
    assert finish(ctl(ours, "get", "k"))[1] == "v"
    assert finish(ctl(other, "get", "k"))[0] == NOT_FOUND


CHANGES = """
    backup abandon, backup accept-loss b, backup expire DIR --keep 2d, backup follow DIR,
    backup forget b, backup now b, backup restore DIR, backup rollback DIR --prefix k,
    backup save DIR, bench put, elect e v, feed ack f 1, feed create f, feed delete f,
    feed read f, fence lift 1, group create 7 1, group delete 7, group restore 7 1 DIR,
    group set 7, import DIR, leader transfer 1, lock l, member add 2, member demote 2,
    member promote 2, member remove 2, member set 1, node drain 1, node remove 1,
    node undrain 1, operation cancel 1, placement force, placement pause, placement resume,
    range merge 1, range move 1 1 2, range release 1, range split k, rule remove r, rule set r,
    security confirm, security reinstate DIR, security revoke DIR, set-aside delete 1 1,
    snapshot create, snapshot release 1, snapshot renew 1, snapshot take, token create ada,
    token revoke ada 1, unsafe rebuild-registry, unsafe recover, user remove ada,
    user set ada monitor"""


def test_EndpointsOfTwoClusters_StopEveryChangingCommand(
    new_cluster: NewCluster, ctl: Launcher, tmp_path: Path
) -> None:
    ours, other = new_cluster().start(1), new_cluster().start(1)
    for line in CHANGES.split(","):
        words = [tmp_path / "none" if word == "DIR" else word for word in line.split()]
        status, _, err = finish(ctl(ours, "--endpoints", f"{other[1].url},{ours[1].url}", *words))
        assert status == UNAVAILABLE and "lead to two clusters" in err, (line, err)
    assert not (tmp_path / "none").exists()


def test_Agent_WaitsWhileAllEndpointsAreDown(ctl: Launcher, tmp_path: Path) -> None:
    down = f"127.0.0.1:{PORTS.take()},127.0.0.1:{PORTS.take()}"
    agent = ctl([], "--endpoints", down, "--timeout", "1", "backup", "follow", tmp_path / "b")
    with pytest.raises(subprocess.TimeoutExpired):
        agent.wait(timeout=3)


def test_EndpointsOfTwoClusters_StopAChange(new_cluster: NewCluster, ctl: Launcher) -> None:
    ours, other = new_cluster().start(1), new_cluster().start(1)
    down, mixed = f"127.0.0.1:{PORTS.take()}", f"{other[1].url},{ours[1].url}"
    grant = ("user", "set", "ada", "monitor")
    for endpoints, words in [(mixed, grant), (mixed, ("del", "--prefix", "k")),
                             (mixed, ("bench", "put")), (f"{down},{mixed}", ("put", "k", "v"))]:
        status, _, err = finish(ctl(ours, "--endpoints", endpoints, *words))
        assert status == UNAVAILABLE and id_of(ours[1]) in err and id_of(other[1]) in err
    assert finish(ctl(ours, "--endpoints", mixed, "--cluster-id", id_of(ours[1]), *grant))[0] == 0
    assert finish(ctl(ours, "--endpoints", f"{ours[1].url},{down}", *grant))[0] == 0
    for words in ("get", "k"), ("user", "show", "ada"):
        assert finish(ctl(other, *words))[0] == NOT_FOUND


def test_EndpointsOfTwoClusters_StopARead_IfTheFirstIsDown(
    new_cluster: NewCluster, ctl: Launcher
) -> None:
    ours, other = new_cluster().start(1), new_cluster().start(1)
    assert finish(ctl(ours, "put", "k", "ours"))[0] == 0
    assert finish(ctl(other, "put", "k", "other"))[0] == 0
    down, mixed = f"127.0.0.1:{PORTS.take()}", f"{other[1].url},{ours[1].url}"
    for line in ("get k", "scan", "scan --snapshot", "export", "watch", "node list"):
        status, out, err = finish(ctl(ours, "--endpoints", f"{down},{mixed}", *line.split()))
        assert (status, out) == (UNAVAILABLE, "") and "lead to two clusters" in err, (line, err)
    for options in (
        ("--endpoints", f"{ours[1].url},{other[1].url}"),
        ("--endpoints", f"{down},{ours[1].url},{ours[1].url}"),
        ("--endpoints", f"{down},{mixed}", "--cluster-id", id_of(ours[1])),
    ):
        assert finish(ctl(ours, *options, "get", "k"))[:2] == (0, "ours")


@pytest.mark.long
def test_LongCommands_End_WhenTheirClusterIsReplaced(
    new_cluster: NewCluster, ctl: Launcher
) -> None:
    old, new = new_cluster().start(1), new_cluster().start(1)
    with TcpProxy(old[1].api_port, lambda: lambda _: True) as proxy:
        address = ("--endpoints", proxy.address)
        watch = start_watch(old, ctl, *address)
        holder = ctl(old, *address, "lock", "l", "--ttl", "1h")
        others = [ctl(old, *address, *words.split())
                  for words in ("elect e --listen", "health --watch")]
        assert all(next_line(process) for process in (holder, *others))
        proxy.target_port = new[1].api_port
        old[1].kill()
        status, _, err = finish(holder)
        assert status == LOST and "cluster was replaced" in err
        for process in (watch, *others):
            status, _, err = finish(process)
            assert status == UNAVAILABLE and "lead to another cluster" in err


@pytest.mark.long
def test_WriteWithoutAMajority_IsNotInDoubt(new_cluster: NewCluster, ctl: Launcher) -> None:
    cluster = new_cluster().start(3)
    cluster.wait_voters(1, [1, 2, 3])
    cluster[2].kill()
    cluster[3].kill()
    eventually(lambda: cluster[1].put(1, "k", "v").status == 503,
               "the node knows that it has no majority")
    # Left to itself, the node would wait for a leader for longer than this.
    assert finish(ctl(cluster, "-g", "1", "--timeout", "4", "put", "k", "v"))[0] == UNAVAILABLE


@pytest.mark.long
def test_HolderWithoutACommand_ExitsWhileItsRenewalHangs(cluster: Cluster, ctl: Launcher) -> None:
    is_frozen, is_over = threading.Event(), threading.Event()

    def passes(_: bytes) -> bool:
        return not is_frozen.is_set() or is_over.wait()

    with TcpProxy(cluster[1].api_port, lambda: passes) as proxy:
        holder = ctl(cluster, "--endpoints", proxy.address, "lock", "hangs", "--ttl", "8")
        assert next_line(holder).strip().isdigit()
        is_frozen.set()
        successor = finish(ctl(cluster, "lock", "hangs", "--", "true"))
        has_ended = holder.poll()
        is_over.set()
    assert (successor[0], has_ended) == (0, LOST)


def test_WatchAndLock_OutlastARotation(new_cluster: NewCluster, ctl: Launcher) -> None:
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node, directory = cluster[1], cluster.security
    assert directory
    options = ("--security-dir", directory.path)
    watch = start_watch(cluster, ctl, *options)
    holder = ctl(cluster, *options, "lock", "l", "--ttl", "1h", "--", "sh", "-c",
                 "echo; read line", stdin=subprocess.PIPE)
    assert next_line(holder) == "\n"
    assert node.stop() == 0
    for step in "123":
        directory.run("rotate", "--step", step)
    node.start().wait_ready()
    assert finish(ctl(cluster, "-g", "1", *options, "put", "w", "after"))[0] == 0
    assert next_line(watch) == "put\tw\tafter\n"
    assert holder.communicate("\n", timeout=60) == ("", "")
    assert finish(ctl(cluster, *options, "get", "l"))[0] == NOT_FOUND


def test_CredentialsFromPipes_ServeAllConnections(new_cluster: NewCluster) -> None:
    cluster = new_cluster(security="strict").start(1)
    assert cluster.security
    script = '"$0" --endpoints "$1" --cacert <(cat "$2/ca.crt") ' \
             '--token-file <(cat "$2/admin.token") lock l --ttl 10 -- sleep 3'
    words = [BIN / "multiraftctl", cluster[1].url, cluster.security.path]
    done = subprocess.run(["bash", "-c", script, *map(str, words)], capture_output=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, b"")
