"""A job queue with leases. It finds the cluster through the MULTIRAFTCTL_* variables.

    python3 job_queue.py submit hello world
    python3 job_queue.py work --drain -- tr a-z A-Z      # in any number of processes
    multiraftctl scan queue/done/

A worker passes each job to the standard input of a command, and stores the output. Meanwhile it
renews a lease, which is a key with a time to live. If the worker dies, the lease expires and
another worker takes the job. A job may therefore run more than once, but it gets exactly one
result, because only the holder of the lease can finish it.
"""

import argparse
import subprocess
import sys
import tempfile
import time
import uuid

import multiraft

PENDING = "queue/pending/"
ATTEMPTS_MAX = 3
OUTPUT_BYTES_MAX = 1 << 20
IDLE_SECONDS = 0.5


class Attempt:
    """One attempt at a job. The methods that take `txn` are transactions."""

    def __init__(self, job: str, lease_seconds: int) -> None:
        self.job = job
        self.lease_seconds = lease_seconds
        self.lease_key = "queue/leases/" + job
        self.attempts_key = "queue/attempts/" + job
        self.owner = uuid.uuid4().hex

    def claim(self, txn: multiraft.Transaction) -> bytes | None:
        """Returns the job's input if the job is now ours."""
        if txn.get(self.lease_key) or not (pending := txn.get(PENDING + self.job)):
            return None
        earlier = txn.get(self.attempts_key)
        attempts = int(earlier.value) if earlier else 0
        if attempts >= ATTEMPTS_MAX:
            self.move(txn, "queue/failed/", pending.value)
            return None
        txn.put(self.attempts_key, str(attempts + 1))
        txn.put(self.lease_key, self.owner, ttl=self.lease_seconds)
        return pending.value

    def holds_lease(self, txn: multiraft.Transaction) -> bool:
        lease = txn.get(self.lease_key)
        return lease is not None and lease.text == self.owner

    def renew(self, txn: multiraft.Transaction) -> bool:
        if not self.holds_lease(txn):
            return False
        txn.put(self.lease_key, self.owner, ttl=self.lease_seconds)
        return True

    def finish(self, txn: multiraft.Transaction, output: bytes | None) -> None:
        """Without an output, the job stays in the queue for another attempt."""
        if self.holds_lease(txn):
            txn.delete(self.lease_key)
            if output is not None:
                self.move(txn, "queue/done/", output)

    def move(self, txn: multiraft.Transaction, prefix: str, value: bytes) -> None:
        txn.delete(PENDING + self.job)
        txn.delete(self.attempts_key)
        txn.put(prefix + self.job, value)


def execute(db: multiraft.Client, attempt: Attempt, command: list[str], data: bytes) -> None:
    with tempfile.TemporaryFile() as stdin, tempfile.TemporaryFile() as stdout:
        stdin.write(data)
        stdin.seek(0)
        process = subprocess.Popen(command, stdin=stdin, stdout=stdout)
        try:
            while process.returncode is None:
                try:
                    process.wait(attempt.lease_seconds / 3)
                except subprocess.TimeoutExpired:
                    if not db.transact(attempt.renew):
                        return
        finally:
            process.kill()
            process.wait()
        stdout.seek(0)
        output = stdout.read(OUTPUT_BYTES_MAX + 1)
    has_succeeded = process.returncode == 0 and len(output) <= OUTPUT_BYTES_MAX
    db.transact(lambda txn: attempt.finish(txn, output if has_succeeded else None))


def work(db: multiraft.Client, command: list[str], lease_seconds: int, drains: bool) -> None:
    while True:
        try:
            for item in db.scan(PENDING):
                attempt = Attempt(item.key.decode().removeprefix(PENDING), lease_seconds)
                if (data := db.transact(attempt.claim)) is not None:
                    execute(db, attempt, command, data)
            if drains and not any(db.scan(PENDING, limit=1)):
                return
        except (multiraft.Unavailable, multiraft.OutcomeUnknown) as error:
            # Whatever became of the last write, its job is either finished or will be free again.
            print(f"waiting for the cluster: {error}", file=sys.stderr)
        time.sleep(IDLE_SECONDS)


def main() -> None:
    parser = argparse.ArgumentParser(description="A job queue with leases.")
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("submit", help="add jobs").add_argument("inputs", nargs="+")
    worker = actions.add_parser("work", help="run a command for each job")
    worker.add_argument("--lease", type=int, default=30, metavar="SECONDS")
    worker.add_argument("--drain", action="store_true", help="exit once the queue is empty")
    worker.add_argument("command", nargs="+")
    arguments = parser.parse_args()
    with multiraft.Client() as db:
        if arguments.action == "work":
            work(db, arguments.command, arguments.lease, arguments.drain)
        else:
            for data in arguments.inputs:
                job = f"{db.add('queue/last-id'):012}"
                db.put(PENDING + job, data)
                print(job)


if __name__ == "__main__":
    main()
