"""Runs binaries at fixed dates, so that nothing in the archives depends on today's date."""

import datetime
import os
import pathlib
import subprocess
import time

from harness import BIN
from s3_mock import MockS3

# Almost everything is recorded at this date, so its TTLs have not expired when the tests run.
FUTURE = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)
# Keys that are written with a TTL at this date have expired when the tests run.
PAST = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
# Certificates are valid only for some years from FUTURE on, so archives that contain them are
# opened at FUTURE or at this date, when the recorded TTLs of an hour have expired.
NEXT_DAY = FUTURE + datetime.timedelta(days=1)
# At this date, a snapshot with the longest TTL still exists, and a backup needs no new base.
HOURS_LATER = FUTURE + datetime.timedelta(hours=2)

HOUR_S = 3600
YEAR_S = 31_536_000


class Clock:
    """A wall clock for child processes. It starts at `date` and runs at the normal speed.

    With `s3`, the processes also get the address and the credentials of that server.
    """

    def __init__(
        self, directory: pathlib.Path, date: datetime.datetime, s3: MockS3 | None = None
    ) -> None:
        library = directory / "shifted_clock.so"
        if not library.exists():
            source = pathlib.Path(__file__).with_name("shifted_clock.c")
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
        self.shift_s = int(date.timestamp() - time.time())
        self.env = {"LD_PRELOAD": str(library), "CLOCK_SHIFT_S": str(self.shift_s)}
        self.command_env = (s3.environment() if s3 else dict(os.environ)) | self.env

    def ctl(self, *arguments: object, status: int = 0, timeout_s: int = 60) -> str:
        """Runs multiraftctl, which must exit with `status`, and returns its output."""
        command = [str(BIN / "multiraftctl"), f"--timeout={timeout_s}", *map(str, arguments)]
        env = self.command_env
        done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == status, done
        return done.stdout
