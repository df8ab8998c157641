"""Under multiraftctl lock, a command has the terminal, signals, input and status of its caller."""

import os
import signal
import subprocess
import sys

import pytest
from harness import eventually
from lockers import DEFAULT_SIGNALS, Terminal, ctl_words, finish, is_held, launcher, stat_of

ctl = pytest.fixture(launcher, name="ctl")

# Prints the signals that it gets, in order, until it gets SIGUSR2.
COUNTER = """
import signal
wanted = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1,
          signal.SIGUSR2, signal.SIGWINCH}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
print("ready", flush=True)
while (number := signal.sigwait(wanted)) != signal.SIGUSR2:
    print(int(number), flush=True)
"""


@pytest.fixture
def terminal(cluster, tmp_path):
    (tmp_path / "ask.sh").write_text(
        'echo $$ >pid; echo asks; read answer <"${1:-/dev/stdin}"; echo "<$answer>"')
    made = Terminal(cluster, tmp_path)
    yield made
    made.close()


@pytest.mark.parametrize("line", [
    "$CTL lock ask -- sh ask.sh",
    "$CTL lock ask -- sh ask.sh | tee log",
    "echo input | $CTL lock ask -- sh ask.sh /dev/tty",
    "$CTL elect ask me -- sh ask.sh 2>&1 | cat",
])
def test_Command_ThatAsks_GetsItsAnswer(terminal, line):
    terminal.type(line + "; echo status $?\n")
    terminal.expect("asks")
    terminal.type("yes\n")
    terminal.expect("<yes>")
    terminal.expect("status 0")


def test_CtrlC_EndsTheCommandAndItsScript_AndFreesTheLock(cluster, terminal):
    terminal.type("bash -c '$CTL lock c --ttl 1h -- sh ask.sh; touch continued'\n")
    terminal.expect("asks")
    terminal.type("\x03")
    terminal.expect("prompt> ")
    terminal.type("echo status $? $(ls)\n")
    terminal.expect("status 130 ask.sh pid\r")
    assert not is_held(cluster, "c")


def test_CtrlZ_SuspendsTheJob_AndFgResumesIt(terminal, tmp_path):
    terminal.type("$CTL lock z --ttl 1h -- sh ask.sh\n")
    terminal.expect("asks")
    command = int((tmp_path / "pid").read_text())
    terminal.type("\x1a")
    terminal.expect("Stopped")
    terminal.expect("prompt> ")
    # The shell waits only for its own child. A command that has not been scheduled since Ctrl-Z is
    # still in read(), and would take the next character.
    eventually(lambda: stat_of(command)[0] == "T", "the command is suspended")
    terminal.type("fg; echo status $?\n")
    terminal.expect("sh ask.sh")
    terminal.type("yes\n")
    terminal.expect("<yes>")
    terminal.expect("status 0")


@pytest.mark.parametrize("send", [os.kill, os.killpg], ids=["process", "group"])
def test_Signal_ReachesTheCommandOnce(cluster, ctl, send):
    holder = ctl(cluster, "lock", "once", "--", sys.executable, "-c", COUNTER,
                 start_new_session=True)
    assert holder.stdout.readline() == "ready\n"
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1,
                   signal.SIGWINCH):
        send(holder.pid, number)
        assert holder.stdout.readline() == f"{int(number)}\n"
    holder.send_signal(signal.SIGUSR2)
    assert (holder.stdout.read(), holder.wait()) == ("", 0)


@pytest.mark.parametrize("settings", [
    [],
    ["--ignore-signal=HUP,INT,QUIT,PIPE,TTOU"],
    ["--ignore-signal=CHLD", "--block-signal=TERM,USR1"],
], ids=["default", "ignored", "blocked"])
def test_SignalSettings_OfTheCaller_ReachTheCommand(cluster, ctl, settings):
    show = ["grep", "-E", "^Sig(Ign|Blk)", "/proc/self/status"]
    expected = subprocess.check_output([*DEFAULT_SIGNALS, *settings, *show], text=True)
    holder = ctl(cluster, "lock", "masks", "--", *show, before=["env", *settings])
    assert finish(holder) == (0, expected, "")


@pytest.mark.parametrize("words", [
    ["lock", "nohup", "--ttl", "5", "--", "sh", "-c", "echo; exec sleep 600"],
    ["elect", "nohup", "--ttl", "5", "me"],
], ids=["lock", "elect"])
def test_Nohup_ProtectsTheHolder(cluster, ctl, words):
    def etag():
        answer = cluster[1].ask("GET", "/v1/kv?prefix=nohup").json()
        return answer["items"][0]["etag"]

    holder = ctl(cluster, *words, before=["nohup"], start_new_session=True)
    holder.stdout.readline()
    os.killpg(holder.pid, signal.SIGHUP)
    for _ in range(2):
        eventually(lambda before=etag(): etag() != before, "the lock is renewed")
    holder.terminate()
    assert finish(holder)[0] == (128 + signal.SIGTERM if words[0] == "lock" else 0)


def test_Descriptors_AreThoseOfTheCaller(cluster, ctl):
    before = ["sh", "-c", 'exec "$@" 7</dev/null <&-', "-"]
    show = ["ls", "/proc/self/fd"]
    expected = subprocess.check_output([*before, *show], text=True)
    assert finish(ctl(cluster, "lock", "fds", "--", *show, before=before)) == (0, expected, "")


def test_Input_IsLeftToTheCommand(cluster):
    data = bytes(range(256)) * 4096
    command = [*ctl_words(cluster), "lock", "input", "--", "cat"]
    assert subprocess.check_output(command, input=data) == data


@pytest.mark.parametrize("command, status", [
    (["sh", "-c", "exit 255"], 255),
    (["sh", "-c", "kill -KILL $$"], 128 + signal.SIGKILL),
    (["/dev/null"], 126),
])
def test_ExitStatus_IsThatOfAShell(cluster, ctl, command, status):
    assert finish(ctl(cluster, "lock", "status", "--", *command))[0] == status
    assert not is_held(cluster, "status")
