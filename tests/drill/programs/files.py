"""Writers fill the manual's hard quota, and a reader follows the log of their creates.

Each create also raises the time of their one directory.
"""

import contextlib
import itertools
import threading
from functools import partial

import multiraft
import recipes
from reporting import announce_ready, call, report, stopping

TENANT, MODIFIED, LIMIT = "drill", "files/modified", 12
LOG = b"files/log/"
WRITERS = ("ada", "bob", "cy")
PAUSE_S, AUDIT_PAUSE_S, TAIL_PAUSE_S, PROBE_TIMEOUT_S = 1, 2, 0.3, 2

quota = recipes.load("quota")
ticks = itertools.count(1)  # The time of the directory, which no clock can disturb.


def wait_for_upgrade(db: multiraft.Client) -> None:
    """Bounds and logs need cluster version 7. Until then, a read shows that the program lives."""
    with multiraft.Client(timeout=PROBE_TIMEOUT_S) as impatient:
        while not stopping.is_set():
            with contextlib.suppress(multiraft.Error):
                impatient.max(MODIFIED, 0)
                return
            with call("wait for the upgrade"):
                db.get(MODIFIED)
            stopping.wait(PAUSE_S)


def create(db: multiraft.Client, name: str, tick: int) -> bool:
    def function(txn: multiraft.Transaction) -> None:
        quota.save(txn, TENANT, name, b"x", LIMIT)
        txn.max(MODIFIED, tick)
        txn.append(LOG, str(tick))

    try:
        db.transact(function)
    except multiraft.ConditionFailed as error:
        if error.code != "out_of_bounds":
            raise
        return False
    return True


def write(db: multiraft.Client, writer: str) -> None:
    """After a refusal it removes its oldest file, so the counter stays near its bound."""
    own: list[str] = []
    while not stopping.wait(PAUSE_S):
        tick, is_refused = next(ticks), False
        name = f"{writer}/{tick}"
        report(fact="creating", tick=tick)
        with call("create") as result:
            is_refused = not create(db, name, tick)
        report(fact="created", tick=tick, outcome="refused" if is_refused else result.outcome)
        if not is_refused:
            own.append(name)
        elif own:
            report(fact="removing", tick=int(own[0].split("/")[1]))
            with call("remove") as result:
                db.transact(partial(quota.remove, tenant=TENANT, name=own[0]))
            if result.outcome == "applied":
                report(fact="removed", tick=int(own.pop(0).split("/")[1]))


def audit(db: multiraft.Client) -> None:
    """It reads only the counters, because a scan would have to wait for its turn among creates."""
    while not stopping.wait(AUDIT_PAUSE_S):
        with call("audit"):
            items = db.get_many([f"files/used/{TENANT}", MODIFIED])
            used, modified = (int(item.value) if item else 0 for item in items)
            report(fact="audit", used=used, modified=modified)


class Tail:
    """It reads only the entries after the last one that it has seen."""

    def __init__(self, db: multiraft.Client) -> None:
        self.db, self.cursor = db, LOG

    def advance(self) -> None:
        report(fact="tailing")
        for entry in self.db.scan(LOG, start=self.cursor + b"\0"):
            self.cursor = entry.key
            report(fact="logged", key=entry.key.decode(), tick=int(entry.value))
        report(fact="tailed")

    def follow(self) -> None:
        while not stopping.wait(TAIL_PAUSE_S):
            with call("tail"):
                self.advance()


def main() -> None:
    with multiraft.Client() as db:
        announce_ready()
        wait_for_upgrade(db)
        threads = [threading.Thread(target=write, args=(db, writer)) for writer in WRITERS]
        tail = Tail(db)
        threads += [threading.Thread(target=audit, args=[db]), threading.Thread(target=tail.follow)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        tail.advance()
        report(fact="closed", items={item.key.decode(): item.text for item in db.scan("files/")})


if __name__ == "__main__":
    main()
