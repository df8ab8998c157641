"""Holders of locks and their commands, for the tests of multiraftctl lock and elect."""

import os
import pathlib
import select
import signal
import subprocess

from harness import BIN, eventually

# A shell that runs the tests in the background ignores SIGINT, and commands would inherit that.
DEFAULT_SIGNALS = ["env", "--default-signal"]


def ctl_words(cluster):
    return [BIN / "multiraftctl", "--endpoints", ",".join(node.url for node in cluster)]


def is_held(cluster, key):
    return cluster[1].ask("GET", f"/v1/kv/{key}").status == 200


def launcher():
    """The body of a fixture that starts multiraftctl, and kills it after the test."""
    started = []

    def start(cluster, *words, before=(), **options):
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        command = [*DEFAULT_SIGNALS, *before, *ctl_words(cluster), *words]
        started.append(subprocess.Popen(command, text=True, **{**pipes, **options}))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()


def finish(process):
    out, err = process.communicate(timeout=60)
    return process.returncode, out, err


def stat_of(pid):
    """The fields of /proc/PID/stat from the state on; none if the process is gone."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    except OSError:
        return []


def is_running(pid):
    return stat_of(pid)[:1] not in ([], ["Z"])


def parent_of(pid):
    return int(stat_of(pid)[1])


class Terminal:
    """An interactive bash on a pseudo-terminal, in which $CTL is multiraftctl."""

    def __init__(self, cluster, directory):
        self.descriptor, other_end = os.openpty()
        self.text = ""
        env = {**os.environ, "CTL": " ".join(map(str, ctl_words(cluster))), "HISTFILE": ""}
        self.shell = subprocess.Popen(
            [*DEFAULT_SIGNALS, "setsid", "-c", "bash", "--norc", "--noprofile", "-i"],
            cwd=directory, stdin=other_end, stdout=other_end, stderr=other_end,
            env={**env, "PS1": "prompt> "})
        os.close(other_end)
        self.expect("prompt> ")

    def type(self, text):
        os.write(self.descriptor, text.encode())

    def expect(self, text):
        """Waits for the text, and forgets the output up to its end."""

        def appears():
            while select.select([self.descriptor], [], [], 0)[0]:
                self.text += os.read(self.descriptor, 4096).decode(errors="replace")
            return text in self.text

        try:
            eventually(appears, f"the terminal shows {text!r}")
        finally:
            print(self.text)
        self.text = self.text.partition(text)[2]

    def close(self):
        """The shell passes the hang-up on to its jobs."""
        self.shell.send_signal(signal.SIGHUP)
        os.close(self.descriptor)
        self.shell.wait()
