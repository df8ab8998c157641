"""Runs `multiraftctl backup follow`, and the commands that read its location."""

import datetime
import json
import pathlib
import subprocess
import time
from collections.abc import Iterable, Mapping
from typing import Any

from harness import BIN, Node, eventually
from lockers import DEFAULT_SIGNALS, ctl_words

QUICKLY = ("--every", "100ms")
SHORT = "--allow-short-keep"


def as_admin(node: object) -> list[str]:
    """The options of multiraftctl for a secure node. An open node and a relay need none."""
    security = getattr(node, "security", None)
    return ["--security-dir", str(security.path)] if security else []


def if_known(programs: pathlib.Path, verb: str, flag: str) -> list[str]:
    """The flag of a backup command, unless these binaries are too old to have it."""
    words = [str(programs / "multiraftctl"), "backup", verb, "--help"]
    shown = subprocess.run(words, capture_output=True, text=True, check=True).stdout
    return [flag] if flag in shown else []


def time_text(seconds: float) -> str:
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat()


def seconds_of(text: str) -> float:
    return datetime.datetime.fromisoformat(text).timestamp()


class Location:
    """A directory or an S3 URL, with the options and the environment that it needs."""

    def __init__(self, name: object, logs: pathlib.Path, options: Iterable[object] = (),
                 environment: Mapping[str, str] | None = None,
                 acts_as_admin: bool = False) -> None:
        self.acts_as_admin = acts_as_admin
        self.words = [str(name), *map(str, options)]
        self.logs = logs
        self.bin = BIN  # The directory of multiraftctl.
        self.environment = environment
        self.followers: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Location":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for follower in self.followers:
            follower.kill()
            follower.wait()
            if kind is not None:
                print(f"follower {follower.pid}:\n{self.log_of(follower)}")

    def command(self, nodes: Iterable[Node], verb: str) -> list[str]:
        endpoints = list(nodes)
        admin = as_admin(endpoints[0]) if self.acts_as_admin else []
        return [str(self.bin / "multiraftctl"), *ctl_words(endpoints)[1:], *admin,
                "backup", verb, *self.words]

    def follow(self, nodes: Iterable[Node], *options: str) -> "subprocess.Popen[bytes]":
        command = [*DEFAULT_SIGNALS, *self.command(nodes, "follow")]
        with (self.logs / f"follower-{len(self.followers)}.log").open("wb") as log:
            self.followers.append(subprocess.Popen(
                [*command, *(options or QUICKLY)], stdout=log, stderr=log, env=self.environment))
        return self.followers[-1]

    def log_of(self, follower: "subprocess.Popen[bytes]") -> str:
        return (self.logs / f"follower-{self.followers.index(follower)}.log").read_text()

    def wait_logged(self, follower: "subprocess.Popen[bytes]", text: str, times: int = 1) -> None:
        eventually(lambda: self.log_of(follower).count(text) >= times, f"the follower says {text}")

    def run(self, node: Node, verb: str, *options: object,
            status: int | None = 0) -> "subprocess.CompletedProcess[str]":
        command = [*self.command([node], verb), *map(str, options)]
        done = subprocess.run(command, capture_output=True, text=True, env=self.environment,
                              stdin=subprocess.DEVNULL, timeout=300, check=False)
        assert status in (None, done.returncode), done
        return done

    def inspect(self, node: Node) -> dict[str, Any]:
        """Empty before the follower has begun."""
        done = self.run(node, "inspect", "--points", "-o", "json", status=None)
        return json.loads(done.stdout) if done.stdout else {}

    def points(self, node: Node) -> list[str]:
        return [point["time"] for point in self.inspect(node).get("points", [])]

    def bases(self, node: Node) -> int:
        return sum(each["kind"] == "base" for each in self.inspect(node)["archives"])

    def next_point(self, node: Node, clock_shift_s: int = 0) -> str:
        """Waits for a restore point that has all acknowledged writes."""
        now = time.time() + clock_shift_s

        def newest() -> str | None:
            # Deleting a key changes the keyspace, so that an idle feed has a checkpoint.
            assert node.ask("PUT", "/v1/kv/tick", b"").status == 204
            assert node.ask("DELETE", "/v1/kv/tick").status in (204, 404)
            points = self.points(node)
            return points[-1] if points and seconds_of(points[-1]) > now else None

        point: str = eventually(newest, "a new restore point", 90, interval_s=0.1)
        return point
