"""Runs the manual's index. In each round two users want one address, while all are listed."""

import contextlib
import random
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from functools import partial

import multiraft
import recipes
from reporting import SEED, announce_ready, call, report, stopping

IDS, CITIES, EMAILS = "012345", ("Oslo", "Rome"), 12
PAUSE_S = 1

users = recipes.load("users")


def save(db: multiraft.Client, user_id: str, email: str, city: str) -> None:
    with call("save"), contextlib.suppress(users.EmailTaken):
        db.transact(partial(users.save, user={"id": user_id, "email": email, "city": city}))


def list_all(db: multiraft.Client) -> None:
    cities = db.transact(lambda txn: {city: users.in_city(txn, city) for city in CITIES})
    report(fact="listed", cities=cities, ids=list(IDS))


def list_if_upgraded(db: multiraft.Client) -> None:
    with call("list"):
        try:
            list_all(db)
        except multiraft.Error as error:
            if error.code != "upgrade_needed":
                raise


def main() -> None:
    chance = random.Random(SEED)
    with multiraft.Client(timeout=60) as db, ThreadPoolExecutor(2) as pool:
        for user_id in IDS:
            save(db, user_id, user_id, CITIES[0])
        announce_ready()
        while not stopping.wait(PAUSE_S):
            email = str(chance.randrange(EMAILS))
            saves = [pool.submit(save, db, user_id, email, chance.choice(CITIES))
                     for user_id in chance.sample(IDS, 2)]
            # A listing takes many requests, so it should have to run again at most once.
            wait(saves, return_when=FIRST_COMPLETED)
            list_if_upgraded(db)
            for each in saves:
                each.result()
        list_all(db)
        owners = {item.key.decode().split("/")[-1]: item.text for item in db.scan("users/email/")}
        report(fact="closed", owners=owners)


if __name__ == "__main__":
    main()
