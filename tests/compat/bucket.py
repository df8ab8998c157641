"""Moves backups between a mock of S3 and a directory, which has one file for each object."""

import os
import pathlib
import subprocess

from dates import Clock
from harness import BIN
from s3_mock import MockS3


def download(s3: MockS3, directory: pathlib.Path) -> None:
    for key, content in s3.objects.items():
        (directory / key).parent.mkdir(parents=True, exist_ok=True)
        (directory / key).write_bytes(content)


def upload(directory: pathlib.Path, s3: MockS3) -> None:
    for file in filter(os.path.isfile, directory.rglob("*")):
        s3.objects[str(file.relative_to(directory))] = file.read_bytes()


def save_through_s3(clock: Clock, backup: pathlib.Path, *options: object) -> None:
    """A cluster records the location of its backup, and no archive may contain a local path."""
    save = [*map(str, options), "--timeout=60", "backup", "save", f"s3://backups/{backup.name}"]
    with MockS3() as s3:
        subprocess.run([f"{BIN}/multiraftctl", *save], env=s3.environment() | clock.env, check=True)
        download(s3, backup.parent)
