"""multiraftctl lock when one of its own processes is stopped or hangs at a bad moment."""

import os
import pathlib
import signal

import pytest
from harness import eventually
from lockers import finish, is_held, is_running, launcher, stat_of
from preload import preload

ctl = pytest.fixture(launcher, name="ctl")


@pytest.fixture
def lock(cluster, ctl, tmp_path):
    source = pathlib.Path(__file__).with_name("lock_hiccups.c").read_text()
    library = preload(tmp_path / "hiccups.so", source)["LD_PRELOAD"]

    def start(moment, *command):
        variables = ["env", f"LD_PRELOAD={library}", f"HICCUP={moment}"]
        return ctl(cluster, "lock", moment, "--", *command, before=variables)

    return start


@pytest.mark.parametrize("moment", ["parent-before-fork", "parent-after-fork", "guard-exit"])
@pytest.mark.parametrize("command, status", [(["/bin/sh", "-c", "exit 7"], 7), (["/missing"], 127)])
def test_StoppedProcess_DoesNotHideTheExit(cluster, lock, moment, command, status):
    assert (lock(moment, *command).wait(60), is_held(cluster, moment)) == (status, False)


def test_StoppedWitness_DoesNotHoldBackASignal(cluster, lock):
    holder = lock("witness", "/bin/sh", "-c", "echo ready; exec sleep 600")
    assert holder.stdout.readline() == "ready\n"
    holder.terminate()
    assert (holder.wait(60), is_held(cluster, "witness")) == (128 + signal.SIGTERM, False)


def test_CommandThatHangsWhileItStarts_IsStoppedByALoss(cluster, ctl, lock):
    holder = lock("exec", "/bin/true")
    assert holder.stdout.readline() == "starting\n"
    assert finish(ctl(cluster, "del", "exec"))[0] == 0
    assert holder.wait(60) == 4 and "its key was deleted" in holder.stderr.read()


def test_Command_DoesNotStartAfterTheDeadline(lock):
    assert finish(lock("suspension", "/bin/echo", "started"))[:2] == (4, "")


def test_StoppedGuard_StopsTheCommandOfAKilledHolder(cluster, ctl):
    holder = ctl(cluster, "lock", "both", "--", "sh", "-c", "echo $$ $PPID; exec sleep 600")
    command, parent = map(int, holder.stdout.readline().split())
    guard = int(stat_of(parent)[1])
    for process in (holder.pid, guard):
        os.kill(process, signal.SIGSTOP)
        eventually(lambda process=process: stat_of(process)[0] == "T", "a stopped process")
    holder.kill()
    eventually(lambda: not is_running(command), "the end of the command")
