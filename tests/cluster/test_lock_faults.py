"""multiraftctl lock with frozen nodes, late requests, and processes that outlive the command."""

import os
import signal
import subprocess
import sys

import pytest
from clock import RunningClock
from harness import eventually
from holding_proxy import HoldingProxy
from lockers import finish, is_held, is_running, launcher

ctl = pytest.fixture(launcher, name="ctl")

# Prints each SIGTERM, and exits when its input ends.
CLEANER = """
import signal, sys
signal.signal(signal.SIGTERM, lambda *_: print("signal", flush=True))
print("ready", flush=True)
sys.stdin.read()
print("cleaned")
"""


def with_leftover(cluster, ctl, key):
    """Returns once the command has exited, and its child has run on for seconds."""
    script = 'exec 3<&0; (read line <&3; echo "got $line") & exit 7'
    holder = ctl(cluster, "lock", key, "--", "sh", "-c", script, stdin=subprocess.PIPE)
    assert "keeping the lock" in holder.stderr.readline()
    return holder


def test_Leftover_KeepsTheLockUntilItHasFinished(cluster, ctl):
    holder = with_leftover(cluster, ctl, "left")
    assert is_held(cluster, "left")
    assert holder.communicate("input\n", timeout=60)[0] == "got input\n"
    assert (holder.returncode, is_held(cluster, "left")) == (7, False)


@pytest.mark.long
def test_Leftover_IsStoppedByALoss_OrByASignal(cluster, ctl):
    holder = with_leftover(cluster, ctl, "left")
    assert finish(ctl(cluster, "del", "left"))[0] == 0
    assert holder.wait(60) == 4 and "its key was deleted" in holder.stderr.read()
    holder = with_leftover(cluster, ctl, "left")
    holder.terminate()
    assert (holder.wait(60), holder.stdout.read()) == (7, "")


@pytest.mark.parametrize("send", [os.kill, os.killpg], ids=["process", "group"])
def test_ChildThatCleansUp_GetsOneSignal_AndItsTime(cluster, ctl, send):
    holder = ctl(cluster, "lock", "clean", "--", "sh", "-c", '"$0" -c "$1"; true', sys.executable,
                 CLEANER, stdin=subprocess.PIPE, start_new_session=True)
    assert holder.stdout.readline() == "ready\n"
    send(holder.pid, signal.SIGTERM)
    assert "keeping the lock" in holder.stderr.readline()
    assert finish(holder)[:2] == (128 + signal.SIGTERM, "signal\ncleaned\n")


def test_SignalThatEndsTheCommand_ReachesChildrenInOtherGroups(cluster, ctl):
    script = "timeout 600 sh -c 'echo ready; exec sleep 600'; true"
    holder = ctl(cluster, "lock", "groups", "--", "sh", "-c", script)
    assert holder.stdout.readline() == "ready\n"
    holder.terminate()
    assert (holder.wait(60), is_held(cluster, "groups")) == (128 + signal.SIGTERM, False)


def test_StoppedParent_DoesNotHideTheExitOfTheCommand(cluster, ctl):
    holder = ctl(cluster, "lock", "parent", "--", "sh", "-c", "kill -STOP $PPID; exit 7")
    assert holder.wait(60) == 7


@pytest.mark.parametrize("script", ["setsid sleep 600 & echo $!",
                                    "(true & exec setsid sleep 600) & echo $!"],
                         ids=["alone", "with-a-zombie"])
def test_Daemon_IsStopped_AndReported(cluster, ctl, script):
    status, out, err = finish(ctl(cluster, "lock", "daemon", "--", "sh", "-c", script))
    assert (status, "detached" in err, is_running(int(out))) == (0, True, False)


def test_CommandWithItsOwnGroup_IsNotOrphaned(cluster, ctl):
    """The kernel discards SIGTSTP and SIGTTIN for a group without a parent in its session."""
    script = "import os; os.setpgid(0, 0); print(os.getsid(os.getppid()) == os.getsid(0))"
    assert finish(ctl(cluster, "lock", "own", "--", sys.executable, "-c", script))[1] == "True\n"


def test_LateClaim_DoesNotTakeTheLock(cluster, ctl):
    with HoldingProxy(cluster[1].api_port, b"/txn", freezes=True) as proxy:
        endpoints = f"{proxy.address},{cluster[2].url}"
        holder = ctl(cluster, "--endpoints", endpoints, "lock", "late", "--ttl", "1h", "--", "true")
        assert finish(holder) == (0, "", "")
        assert "Idempotency-Replayed" in proxy.deliver()
    assert not is_held(cluster, "late")


def test_ClaimThatStaysInDoubt_IsReported_AndExpiresSoon(cluster, ctl):
    with HoldingProxy(cluster[1].api_port, b"/txn", freezes=True) as proxy:
        status, _, err = finish(ctl(cluster, "--endpoints", proxy.address, "--timeout", "2", "lock",
                                    "doubt", "--ttl", "1h", "--", "true"))
        assert status == 5 and "may still be applied" in err and "nothing was changed" not in err
        proxy.deliver()
    assert int(cluster[1].ask("GET", "/v1/kv/doubt").headers["Multiraft-Expires-In"]) <= 15


def test_StandbyWhoseNodeFreezes_TakesAFreedKeySoon(cluster, ctl):
    leader = ctl(cluster, "elect", "frozen", "a", "--ttl", "1h")
    leader.stdout.readline()
    with HoldingProxy(cluster[1].api_port, b"/watch", freezes=True) as proxy:
        standby = ctl(cluster, "--endpoints", f"{proxy.address},{cluster[2].url}", "elect",
                      "frozen", "b", "--ttl", "1h")
        eventually(proxy.is_holding.is_set, "the standby watches the key")
        with RunningClock() as clock:
            leader.terminate()
            freed = clock.now()
            assert standby.stdout.readline().strip().isdigit()
            clock.expect_within("the standby takes over", freed, 6)


def test_FailedRelease_IsRetried_AndThenReported(new_cluster, ctl):
    cluster = new_cluster().start(1)
    command = ["--ttl", "1h", "--", "sh", "-c", "echo; read line; exit 0"]
    hasty = ctl(cluster, "--timeout", "2", "lock", "a", *command, stdin=subprocess.PIPE)
    patient = ctl(cluster, "--timeout", "60", "lock", "b", *command, stdin=subprocess.PIPE)
    assert hasty.stdout.readline() == patient.stdout.readline() == "\n"
    cluster[1].kill()
    patient.stdin.close()
    status, _, err = finish(hasty)
    assert status == 0 and "cannot release the lock" in err and "until about 20" in err
    cluster[1].start().wait_ready()
    assert (patient.wait(60), patient.stderr.read()) == (0, "")
    assert (is_held(cluster, "a"), is_held(cluster, "b")) == (True, False)


@pytest.mark.parametrize("words", ["lock l echo hi", "lock l ls --all", "elect e me echo hi"])
def test_CommandWithoutDashes_GetsAHint(cluster, ctl, words):
    status, _, err = finish(ctl(cluster, *words.split()))
    assert status == 2 and "Put -- before the command" in err
