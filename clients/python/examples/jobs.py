"""A queue for long jobs that need no order, as a module that you can copy.

Each worker chooses at random among the oldest jobs, so that few claims conflict. A claim moves the
key jobs/due/TIME/ID into the future. If the worker dies, the job becomes due again. A job therefore
gets exactly one result, but may run more than once. A long job can extend its lease with claim().

A wrong clock delays jobs or takes them over early, but cannot cause a second result. After any
error, it is safe to call submit() or work() again. Delete the keys below jobs/result/ when you no
longer need them.
"""

import logging
import random
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from multiraft import Compare, Keyspace, Op

CHOICES = 128  # About eight times the number of workers.


class Job(NamedTuple):
    id: str
    input: bytes
    key: str


def due_in(seconds: float) -> str:
    return f"jobs/due/{int((time.time() + seconds) * 1e6):017}"


def submit(db: Keyspace, job_id: str, data: str | bytes) -> None:
    """Does nothing if there is a job or a result with this id."""
    db.txn(
        compare=[Compare.absent(f"jobs/input/{job_id}"), Compare.absent(f"jobs/result/{job_id}")],
        then=[Op.put(f"jobs/input/{job_id}", data), Op.put(f"{due_in(0)}/{job_id}", "")],
    )


def claim(db: Keyspace, key: str, lease: float) -> Job | None:
    """Returns None if another worker was faster."""
    job_id = key.split("/", 3)[3]
    later = f"{due_in(lease)}/{job_id}"
    outcome = db.txn(
        compare=[Compare.exists(key)],
        then=[Op.get(f"jobs/input/{job_id}"), Op.delete(key), Op.put(later, "")],
    )
    return Job(job_id, outcome.results[0].value, later) if outcome.succeeded else None


def take(db: Keyspace, lease: float = 60) -> Job | None:
    """Returns a job for `lease` seconds, or None if none is due."""
    while due := list(db.scan(start="jobs/due/", end=due_in(0), limit=CHOICES)):
        if job := claim(db, random.choice(due).key.decode(), lease):
            return job
        # The fewer jobs there are, the more workers should step aside.
        time.sleep(random.uniform(0, 2) / len(due))
    return None


def finish(db: Keyspace, job: Job, result: str | bytes) -> bool:
    """Returns False, and stores nothing, if another worker has taken over the job."""
    writes = [Op.delete(job.key), Op.delete(f"jobs/input/{job.id}")]
    writes.append(Op.put(f"jobs/result/{job.id}", result))
    return db.txn(compare=[Compare.exists(job.key)], then=writes).succeeded


def work(
    db: Keyspace, handle: Callable[[bytes], str | bytes | None], stop: threading.Event,
    lease: float = 60,
) -> None:
    """Runs jobs until `stop` is set. A job whose handler fails runs again after its lease."""
    while not stop.is_set():
        if job := take(db, lease):
            try:
                result = handle(job.input)
                finish(db, job, "" if result is None else result)
            except Exception:
                logging.exception("job %s failed, and may run again after its lease", job.id)
        else:
            stop.wait(random.uniform(0, 2))
