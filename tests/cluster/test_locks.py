"""multiraftctl lock and elect."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import threading

import pytest
from clock import RunningClock
from harness import eventually
from lockers import finish, is_running, launcher, parent_of
from tcp_proxy import TcpProxy

# Appends its token for as long as it lives, and does not stop when it is asked to.
STUBBORN = 'trap "" TERM; while :; do echo $MULTIRAFT_LOCK_TOKEN $PPID >> "$0"; sleep 0.05; done'

# Prints the pids of three descendants that ignore SIGTERM: one in its own process group, one in its
# own session, and one that has also lost its parent.
ESCAPING = """
job='trap "" TERM; echo $$; exec sleep 120'
timeout 120 sh -c "$job" &
setsid sh -c "$job" &
(setsid sh -c "$job" &)
read line
"""

ctl = pytest.fixture(launcher, name="ctl")


@pytest.mark.smoke
def test_the_command_gets_its_words_and_a_growing_token(cluster, ctl):
    script = 'echo $MULTIRAFT_LOCK_TOKEN "$@"; exit 42'
    runs = [finish(ctl(cluster, "lock", "l/../1", "--", "sh", "-c", script, "-", "--ttl", "[a,b]"))
            for _ in range(2)]
    assert [(status, out.split()[1:]) for status, out, _ in runs] == [(42, ["--ttl", "[a,b]"])] * 2
    assert int(runs[0][1].split()[0]) < int(runs[1][1].split()[0])
    status, _, err = finish(ctl(cluster, "lock", "l/../1", "--wait", "0", "--", "no-such-program"))
    assert (status, "no-such-program" in err) == (127, True)
    assert finish(ctl(cluster, "get", "l/../1"))[0] == 3


@pytest.mark.smoke
def test_a_waiter_gives_up_or_follows(cluster, ctl):
    holder = ctl(cluster, "-g", "1", "lock", "l2", "--ttl", "10m")
    assert holder.stdout.readline().strip().isdigit()
    waiter = ctl(cluster, "-g", "1", "lock", "l2", "--", "true")
    status, _, err = finish(ctl(cluster, "-g", "1", "lock", "l2", "--wait", "1s", "--", "true"))
    assert (status, f'"pid":{holder.pid}' in err, waiter.poll()) == (4, True, None)
    holder.terminate()
    assert finish(holder)[0] == finish(waiter)[0] == 0


def test_signals_reach_the_command(cluster, ctl):
    # The shell runs its trap only between commands, and a sleep that is starting misses the signal.
    script = 'trap "exit 9" INT; echo; while :; do sleep 0.1; done'
    holder = ctl(cluster, "lock", "l3", "--", "sh", "-c", script)
    holder.stdout.readline()
    holder.send_signal(signal.SIGINT)
    assert finish(holder)[0] == 9


@pytest.mark.parametrize("fault", ["deleted", "killed"])
def test_children_end_with_the_lock(cluster, ctl, fault):
    script = 'trap "" TERM; sleep 60 & echo $!; wait'
    holder = ctl(cluster, "lock", fault, "--ttl", "5", "--", "sh", "-c", script)
    child = int(holder.stdout.readline())
    if fault == "killed":
        holder.kill()
    else:
        assert finish(ctl(cluster, "del", fault))[0] == 0
        status, _, err = finish(holder)
        assert (status, "lost" in err) == (4, True)
    eventually(lambda: not is_running(child), "the child ends")


@pytest.mark.long("group-killed-*", "holder-frozen-*")
@pytest.mark.parametrize("fault, status", [
    ("deleted", 4), ("overwritten", 4), ("holder-killed", -9), ("group-killed", -9),
    ("guard-killed", 4), ("parent-killed", 4), ("holder-frozen", 4),
])
def test_all_descendants_end_before_the_lock_passes_on(cluster, ctl, fault, status):
    holder = ctl(cluster, "lock", fault, "--ttl", "5", "--", "sh", "-c", "echo $PPID" + ESCAPING,
                 stdin=subprocess.PIPE, start_new_session=True)
    parent, *descendants = (int(holder.stdout.readline()) for _ in range(4))
    {
        "deleted": lambda: finish(ctl(cluster, "del", fault)),
        "overwritten": lambda: finish(ctl(cluster, "put", fault, "other", "--ttl", "1")),
        "holder-killed": holder.kill,
        "group-killed": lambda: os.killpg(holder.pid, signal.SIGKILL),
        "guard-killed": lambda: os.kill(parent_of(parent), signal.SIGKILL),
        "parent-killed": lambda: os.kill(parent, signal.SIGKILL),
        "holder-frozen": lambda: holder.send_signal(signal.SIGSTOP),
    }[fault]()
    if fault in ("deleted", "overwritten"):
        holder.wait(60)  # Here the next holder does not wait for the grace period.
    assert finish(ctl(cluster, "lock", fault, "--", "true"))[0] == 0
    assert [pid for pid in descendants if is_running(pid)] == []
    holder.send_signal(signal.SIGCONT)
    assert holder.wait(60) == status


@pytest.mark.parametrize("command", [[], ["--", "sh", "-c", 'trap "" TERM; echo; sleep 600']],
                         ids=["alone", "stubborn"])
@pytest.mark.parametrize("change", [["del"], ["del", "--prefix"], ["put", "other"]], ids=" ".join)
def test_a_loss_is_noticed_long_before_the_next_renewal(cluster, ctl, change, command):
    holder = ctl(cluster, "lock", "lost", "--ttl", "1h", *command)
    holder.stdout.readline()
    with RunningClock() as clock:
        assert finish(ctl(cluster, change[0], "lost", *change[1:]))[0] == 0
        changed = clock.now()
        status, _, err = finish(holder)
        clock.expect_within("the holder ends", changed, 3)
    reason = "overwritten" if "put" in change else "deleted"
    assert (status, f"lost because its key was {reason}" in err) == (4, True)
    assert finish(ctl(cluster, "get", "lost"))[1] == ("other" if "put" in change else "")
    finish(ctl(cluster, "del", "lost"))


def test_the_deletion_of_its_group_ends_a_lock(cluster, ctl):
    assert finish(ctl(cluster, "group", "create", "53", "2"))[0] == 0
    holder = ctl(cluster, "-g", "53", "lock", "l", "--ttl", "1h")
    assert holder.stdout.readline().strip().isdigit()
    assert finish(ctl(cluster, "group", "delete", "53", "--yes"))[0] == 0
    assert finish(holder)[0] == 4


@pytest.fixture
def waiter(ctl):
    """Starts multiraftctl, and returns once it has found the lock taken and watches the key."""

    def start(cluster, *words):
        watches = threading.Event()

        def passes(request):
            if b"/watch" in request:
                watches.set()
            return True

        proxy = proxies.enter_context(TcpProxy(cluster[1].api_port, lambda: passes))
        process = ctl(cluster, "--endpoints", proxy.address, *words)
        eventually(watches.is_set, "the waiter watches the key")
        return process

    with contextlib.ExitStack() as proxies:
        yield start


@pytest.mark.long
def test_waiters_and_listeners_outlast_an_outage(new_cluster, ctl, waiter):
    cluster = new_cluster().start(1)
    short = ("--timeout", "2")
    leader = ctl(cluster, "elect", "e", "a:1", "--ttl", "10")
    leader.stdout.readline()
    listener = ctl(cluster, *short, "elect", "e", "--listen")
    assert listener.stdout.readline() == "a:1\n"
    standby = waiter(cluster, *short, "elect", "e", "b:2")
    cluster[1].kill()
    # The leader gives up after 6 s, which is far longer than the timeout of the others.
    assert finish(leader)[0] == 4
    assert finish(ctl(cluster, *short, "lock", "e"))[0] == 5, "it has never reached the cluster"
    cluster[1].start().wait_ready()
    assert standby.stdout.readline().strip().isdigit()
    assert (listener.stdout.readline().strip() or listener.stdout.readline().strip()) == "b:2"
    for process in (listener, standby):
        process.terminate()
        assert finish(process)[2].count("the cluster is unavailable") == 1


@pytest.mark.long
def test_the_limit_of_wait_also_holds_in_an_outage(new_cluster, ctl, waiter):
    cluster = new_cluster().start(1)
    ctl(cluster, "lock", "w", "--ttl", "1h").stdout.readline()
    limited = waiter(cluster, "lock", "w", "--wait", "5", "--", "true")
    cluster[1].kill()
    assert finish(limited)[0] == 5


@pytest.mark.smoke
def test_listeners_learn_each_leader(cluster, ctl):
    listener = ctl(cluster, "elect", "e", "--listen")
    assert listener.stdout.readline() == "\n"
    first = ctl(cluster, "elect", "e", "a:1")
    assert listener.stdout.readline() == "a:1\n"
    assert json.loads(finish(ctl(cluster, "get", "e"))[1])["value"] == "a:1"
    ctl(cluster, "elect", "e", "b:2", "--", "sleep", "60")
    first.terminate()
    assert (listener.stdout.readline().strip() or listener.stdout.readline().strip()) == "b:2"


def test_two_commands_never_run_together(new_cluster, ctl, tmp_path):
    cluster = new_cluster(flags=["-election_ms=500", "-heartbeat_ms=50"]).start(3)
    log = tmp_path / "log"
    log.touch()

    def lines():
        return [tuple(map(int, line.split())) for line in log.read_text().split("\n")[:-1]]

    def passes_on(fault):
        """The fault hits the holder or the cluster; returns once somebody else has the lock."""
        token, parent = eventually(lines, "a process holds the lock")[-1]
        pid = parent_of(parent_of(parent))
        ctl(cluster, "-g", "1", "lock", "x", "--ttl", "4", "--", "sh", "-c", STUBBORN, log)
        fault(pid)
        eventually(lambda: lines()[-1][0] != token, "the lock passes on", 60)

    def kill_leader_and_holder(pid):
        leader = cluster.leader()
        leader.kill()
        os.kill(pid, signal.SIGKILL)
        leader.start().wait_ready()

    def freeze_majority(pid):
        leader = cluster.leader()
        frozen = [leader, cluster.others(leader)[0]]
        for node in frozen:
            node.signal(signal.SIGSTOP)
        eventually(lambda: not is_running(pid), "the holder gives up")
        for node in frozen:
            node.signal(signal.SIGCONT)

    def freeze_leader_and_holder(pid):
        cluster.leader().signal(signal.SIGSTOP)
        os.kill(pid, signal.SIGSTOP)

    ctl(cluster, "-g", "1", "lock", "x", "--ttl", "4", "--", "sh", "-c", STUBBORN, log)
    for fault in (kill_leader_and_holder, freeze_majority, freeze_leader_and_holder):
        passes_on(fault)
    seen = len(lines())
    eventually(lambda: len(lines()) > seen + 20, "the last holder works")
    tokens = [token for token, _ in itertools.groupby(token for token, _ in lines())]
    assert tokens == sorted(set(tokens)) and len(tokens) >= 4
