"""Tellers move money between accounts in different ranges, and audit the branches."""

import random
import threading

import multiraft
from reporting import SEED, announce_ready, call, report, stopping

BRANCHES, ACCOUNTS, OPENING_BALANCE = 8, 3, 1000
TELLERS = ("bank/teller/ada", "bank/teller/bob")
PAUSE_S = 0.4


def accounts_of(branch: int) -> list[str]:
    return [f"bank/{account}/{branch}" for account in range(ACCOUNTS)]


def number_in(item: multiraft.Item | None) -> int:
    return int(item.value) if item else 0


def transfer(db: multiraft.Client, teller: str, source: str, target: str, amount: int) -> None:
    def move(txn: multiraft.Transaction) -> int:
        sequence, balance = number_in(txn.get(teller)), number_in(txn.get(source))
        moved = min(amount, balance)
        txn.put(source, str(balance - moved))
        txn.put(target, str(number_in(txn.get(target)) + moved))
        txn.put(teller, str(sequence + 1))
        return sequence

    sequence = None
    with call("transfer") as result:
        sequence = db.transact(move)
    report(fact="transfer", teller=teller, sequence=sequence, outcome=result.outcome)


def audit(db: multiraft.Client, branch: int) -> None:
    with call("audit"):
        balances = db.transact(lambda txn: [number_in(txn.get(key)) for key in accounts_of(branch)])
        report(fact="audit", balances=balances)


def work(db: multiraft.Client, teller: str) -> None:
    chance = random.Random(SEED + teller)
    while not stopping.wait(PAUSE_S):
        branch = chance.randrange(BRANCHES)
        if chance.random() < 0.3:
            audit(db, branch)
        else:
            source, target = chance.sample(accounts_of(branch), 2)
            transfer(db, teller, source, target, chance.randint(1, 300))


def main() -> None:
    with multiraft.Client() as db:
        for branch in range(BRANCHES):
            for account in accounts_of(branch):
                db.put(account, str(OPENING_BALANCE))
        announce_ready()
        threads = [threading.Thread(target=work, args=(db, teller)) for teller in TELLERS]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        stored = {item.key.decode(): item for item in db.scan("bank/")}
        for branch in range(BRANCHES):
            report(fact="audit", balances=[number_in(stored.get(k)) for k in accounts_of(branch)])
        report(fact="closed", sequences={name: number_in(stored.get(name)) for name in TELLERS})


if __name__ == "__main__":
    main()
