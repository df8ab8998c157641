"""Shortening a continuous backup, holds of restores, write-once buckets and mistyped locations.
src/backup/agent/retention_test.cc has the cases that need days."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
from collections.abc import Callable

import pytest
from following import SHORT, Location
from harness import Cluster, Node, eventually
from lockers import ctl_words
from s3_mock import MockS3, Request, Response, error_response
from test_backup_faults import one_node
from test_continuous_backup import keys_of, put

HURRIED = ("--every", "100ms", "--base-every", "1s")
NewCluster = Callable[..., Cluster]


class WriteOnceS3(MockS3):
    def serve(self, request: Request) -> Response:
        is_stored = request.path.split("/", 2)[-1] in self.objects
        if request.method in ("DELETE", "POST") or (request.method == "PUT" and is_stored):
            return error_response(403, "RetentionPolicyNotMet")
        return super().serve(request)


class SmallS3(MockS3):
    objects_max = 1_000_000

    def serve(self, request: Request) -> Response:
        if request.method == "PUT" and len(self.objects) >= self.objects_max:
            return error_response(403, "QuotaExceeded")
        return super().serve(request)


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    started: Node = one_node(new_cluster)
    return started


@pytest.mark.smoke
def test_ShorterKeep_DeletesNothing_UntilExpireIsConfirmed(node: Node, location: Location) -> None:
    assert "does not exist" in location.run(node, "expire", "--keep=1d", status=3).stderr
    follower = location.follow([node], *HURRIED, "--keep", "30d")
    location.wait_logged(follower, "saved the base", times=3)
    follower.terminate()
    follower.wait()
    oldest = location.points(node)[0]
    follower = location.follow([node], "--every", "100ms", "--keep", "1s", SHORT)
    location.wait_logged(follower, "backup expire")
    location.next_point(node)

    for options in (), ("--keep", "7"), ("--keep", "6M"):
        assert "--keep" in location.run(node, "expire", "--yes", *options, status=2).stderr
    for words in ("expire", "--yes"), ("follow",):
        for keep in "6m", "23h59m":
            assert SHORT in location.run(node, *words, "--keep", keep, status=2).stderr
    assert f"from {oldest}" in location.run(node, "expire", "--keep=1s", SHORT, status=2).stderr
    dry_run = location.run(node, "expire", "--keep=1s", SHORT, "--dry-run", "-o", "json")
    plan = json.loads(dry_run.stdout)
    assert plan["deleted"]["from"] == location.points(node)[0] == oldest
    location.run(node, "expire", "--keep=1s", SHORT, "--yes")
    assert location.points(node)[0] >= plan["kept"]["from"] > oldest
    location.next_point(node)
    location.run(node, "verify")


def test_RestoreThatWaitsForItsConfirmation_KeepsItsPoint(node: Node, location: Location) -> None:
    put(node, b"orders/1")
    follower = location.follow([node], *HURRIED, "--keep", "2s", SHORT)
    moment = location.next_point(node)
    follower.send_signal(signal.SIGSTOP)
    assert node.ask("DELETE", "/v1/kv/orders/1").status == 204
    terminal, other_end = os.openpty()
    command = [*ctl_words([node]), "backup", "restore", *location.words, "--at", moment,
               "--prefix", "orders/"]
    with subprocess.Popen(command, stdin=other_end, stderr=subprocess.PIPE, text=True) as restore:
        try:
            assert restore.stderr and any("This will" in line for line in restore.stderr)
            follower.send_signal(signal.SIGCONT)
            location.wait_logged(follower, "a restore still needs")
            expiry = location.run(node, "expire", "--keep=2s", SHORT, "--yes")
            assert "--ignore-holds" in expiry.stderr
            os.write(terminal, b"yes\n")
            assert restore.wait(60) == 0
        finally:
            restore.kill()
            os.close(terminal)
            os.close(other_end)
    assert b"orders/1" in keys_of(node)
    eventually(lambda: (location.points(node) or [""])[0] > moment, "the point is removed")


def test_WriteOnceBucket_GetsItsBases_AndOneWarning(node: Node, tmp_path: pathlib.Path) -> None:
    with WriteOnceS3() as s3, Location("s3://backups/p", tmp_path, (), s3.environment()) as bucket:
        follower = bucket.follow([node], *HURRIED, "--keep", "1s", SHORT)
        bucket.wait_logged(follower, "cannot remove old files")
        bases = bucket.log_of(follower).count("saved the base")
        bucket.wait_logged(follower, "saved the base", times=bases + 2)
        log = bucket.log_of(follower)
        assert log.count("warning:") == 1 and "cannot save" not in log and "credentials" not in log
        bucket.run(node, "verify")
        refused = bucket.run(node, "expire", "--keep=1s", SHORT, "--yes", status=1)
        assert "RetentionPolicyNotMet" in refused.stderr


def test_FullBucket_IsFreedByExpire_AndTheFollowerContinues(
        node: Node, tmp_path: pathlib.Path) -> None:
    with SmallS3() as s3, Location("s3://backups/p", tmp_path, (), s3.environment()) as bucket:
        follower = bucket.follow([node], *HURRIED)
        bucket.wait_logged(follower, "saved the base", times=4)
        s3.objects_max = len(s3.objects)
        put(node, b"a")
        bucket.wait_logged(follower, "QuotaExceeded")
        follower.kill()
        follower.wait()
        bucket.run(node, "expire", "--keep=1s", SHORT, "--yes")
        follower = bucket.follow([node])
        bucket.wait_logged(follower, "kept for 1 s")
        bucket.next_point(node)
        bucket.run(node, "verify")


def test_RemoteAddress_IsRefusedByEachCommand_WithoutItsSecret(
        node: Node, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    here = tmp_path / "here"
    here.mkdir()
    monkeypatch.chdir(here)
    with MockS3() as s3:
        def run(name: str, *words: str, status: int = 2) -> str:
            done = Location(name, tmp_path, (), s3.environment()).run(node, *words, status=status)
            assert "hunter2" not in done.stdout + done.stderr
            return done.stderr

        for name in ("s3:backups/prod", "arn:aws:s3:::backups", "me@nas:prod", "me:hunter2@nas:/x",
                     "127.0.0.15:9000/backups", "s3.amazonaws.com/backups", r"\\nas\backups",
                     "~/backups", "$HOME/backups", " s3://backups/p", "s3://backups/p ", "prod ",
                     "s3://backups?key=hunter2", "https://me:hunter2@localhost/backups"):
            assert "LOCATION" in run(name, "save"), name
        for words in ["follow"], ["inspect"], ["verify"], ["restore"], ["expire", "--keep=1d"]:
            assert "remote address" in run("offsite:prod", *words)
            assert "no query" in run("s3://backups/p?AWS_SECRET_ACCESS_KEY=hunter2", *words)
        assert not list(here.iterdir()) and not s3.requests

        for name in "./s3:prod", "backup-2031-01-31T12:00:00+01:00", "s3://backups/why?/.":
            run(name, "save", status=0)
        assert (here / "s3:prod/MANIFEST").exists() and "why?/MANIFEST" in s3.objects


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can write to another user's directory")
def test_WhatRootCreates_BelongsToTheOwnerOfTheLocation(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node])
    location.next_point(node)
    follower.kill()
    follower.wait()
    top = tmp_path / "backup"
    shutil.rmtree(top / "retention", ignore_errors=True)  # As in a location of 0.4.0.
    for path in top, *top.rglob("*"):
        os.chown(path, 65534, 65533)
    location.run(node, "expire", "--keep", "1d", "--yes")
    assert list(top.glob("retention/keep_*"))
    assert {(path.stat().st_uid, path.stat().st_gid) for path in top.rglob("*")} == {(65534, 65533)}
