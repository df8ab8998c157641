"""multiraftctl lock and elect."""

import itertools
import json
import os
import pathlib
import signal
import subprocess

import pytest
from harness import BIN, eventually

# Appends its token for as long as it lives, and does not stop when it is asked to.
STUBBORN = 'trap "" TERM; while :; do echo $MULTIRAFT_LOCK_TOKEN $PPID >> "$0"; sleep 0.05; done'


@pytest.fixture
def ctl():
    started = []

    def start(cluster, *words):
        endpoints = ",".join(node.url for node in cluster)
        started.append(subprocess.Popen(
            [BIN / "multiraftctl", "--endpoints", endpoints, *words], text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()


def finish(process):
    out, err = process.communicate(timeout=60)
    return process.returncode, out, err


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().split()[2] != "Z"
    except OSError:
        return False


def test_the_command_gets_its_words_and_a_growing_token(cluster, ctl):
    script = 'echo $MULTIRAFT_LOCK_TOKEN "$@"; exit 42'
    runs = [finish(ctl(cluster, "lock", "l/../1", "--", "sh", "-c", script, "-", "--ttl", "[a,b]"))
            for _ in range(2)]
    assert [(status, out.split()[1:]) for status, out, _ in runs] == [(42, ["--ttl", "[a,b]"])] * 2
    assert int(runs[0][1].split()[0]) < int(runs[1][1].split()[0])
    status, _, err = finish(ctl(cluster, "lock", "l/../1", "--wait", "0", "--", "no-such-program"))
    assert (status, "no-such-program" in err) == (127, True)
    assert finish(ctl(cluster, "get", "l/../1"))[0] == 3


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
        token, pid = eventually(lines, "somebody holds the lock")[-1]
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
