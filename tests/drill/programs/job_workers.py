"""Runs the manual's job queue. Its workers abandon some jobs, as if they had been killed."""

import itertools
import random
import threading
import time

import multiraft
import recipes
from reporting import SEED, announce_ready, call, report, stopping

WORKERS = ("ada", "bob")
PAUSE_S = 1
LEASE_S = 5

jobs = recipes.load("jobs")


def run_job(db: multiraft.Client, worker: str, abandons: bool = False) -> None:
    job = None
    with call("take"):
        job = jobs.take(db, LEASE_S)
    if job and not abandons:
        with call("finish"):
            if jobs.finish(db, job, worker):
                report(fact="finished", job=job.id, worker=worker)


def work(db: multiraft.Client, worker: str) -> None:
    chance = random.Random(SEED + worker)
    while not stopping.wait(PAUSE_S * chance.uniform(0.5, 1)):
        run_job(db, worker, abandons=chance.random() < 0.1)


def main() -> None:
    with multiraft.Client() as db:
        announce_ready()
        threads = [threading.Thread(target=work, args=(db, worker)) for worker in WORKERS]
        for thread in threads:
            thread.start()
        ids = map(str, itertools.count())
        while not stopping.wait(2 * PAUSE_S):
            job_id = next(ids)
            with call("submit") as result:
                jobs.submit(db, job_id, "input")
            report(fact="submitted", job=job_id, outcome=result.outcome)
        for thread in threads:
            thread.join()
        while db.count(prefix="jobs/due/"):
            run_job(db, WORKERS[0])
            time.sleep(0.1)
        results = {item.key.decode().split("/")[-1]: item.text for item in db.scan("jobs/result/")}
        report(fact="drained", results=results)


if __name__ == "__main__":
    main()
