"""The invariants of the applications.

A program reports facts. The fact {"fact": "audit", "total": 7} calls audit(total=7) of its class
here, which raises a Finding if that contradicts the earlier facts.
"""

import collections
import json

from deployment import Finding

# The outcome of a write is "applied", "not_applied" or "unknown".
APPLIED, NOT_APPLIED = "applied", "not_applied"


def require(condition: bool, failure: str) -> None:
    if not condition:
        raise Finding(failure)


class Invariants:
    is_complete = False  # The last fact, which describes the final state, sets this.


class Versions:
    """Keys with one writer each, which raises their version by one with each conditional write."""

    def __init__(self) -> None:
        self.lowest: collections.Counter[str] = collections.Counter()
        self.highest: collections.Counter[str] = collections.Counter()

    def read(self, key: str, version: int) -> None:
        lowest, highest = self.lowest[key], self.highest[key]
        require(version >= lowest, f"{key} has lost a write: version {version} after {lowest}")
        require(version <= highest, f"{key} has version {version}, but only {highest} were written")
        self.lowest[key] = version

    def write(self, key: str, outcome: str) -> None:
        if outcome != NOT_APPLIED:
            self.highest[key] = self.lowest[key] + 1
        if outcome == APPLIED:
            self.lowest[key] += 1


class Bank(Invariants):
    """Transfers keep the total of each branch, and each one is applied exactly once."""

    BRANCHES, BRANCH_TOTAL = 8, 3000

    def __init__(self) -> None:
        self.sequences = Versions()

    def transfer(self, teller: str, sequence: int | None, outcome: str) -> None:
        """The transaction has read the teller's number of transfers, and raised it."""
        if sequence is not None:
            self.sequences.read(teller, sequence)
        self.sequences.write(teller, outcome)

    def audit(self, balances: list[int]) -> None:
        require(sum(balances) == self.BRANCH_TOTAL and min(balances) >= 0,
                f"a branch has the balances {balances}, and should have {self.BRANCH_TOTAL} in all")

    def closed(self, sequences: dict[str, int]) -> None:
        for teller, sequence in sequences.items():
            self.sequences.read(teller, sequence)
        self.is_complete = True


class Ledger(Invariants):
    """The copy in SQLite always has the whole total, and has applied each entry exactly once."""

    TOTAL = 3000

    def __init__(self) -> None:
        self.entry: int | None = None  # The copy begins at any entry, because the feed starts late.

    def copied(self, balances: list[int], entries: list[int]) -> None:
        """`entries` has the numbers that the consumer has applied since the previous fact."""
        require(sum(balances) == self.TOTAL,
                f"the copy has the balances {balances}, and should have {self.TOTAL} in all")
        for entry in entries:
            require(self.entry in (None, entry - 1),
                    f"the consumer has applied entry {entry} after {self.entry}")
            self.entry = entry

    def compared(self, copied: dict[str, int], stored: dict[str, int]) -> None:
        require(copied == stored, f"the copy has {copied}, but the cluster has {stored}")
        self.is_complete = True


class Shop(Invariants):
    """Each order is stored once with its price, and the counters are the exact sums of them."""

    def __init__(self) -> None:
        self.prices: dict[str, int | None] = {}  # None if the outcome is unknown.
        self.revenue = 0

    def ordered(self, order: str, price: int | None, outcome: str) -> None:
        if outcome != NOT_APPLIED:
            self.prices[order] = price

    def audit(self, revenue: int, sales: list[int]) -> None:
        require(revenue == sum(sales), f"the revenue is {revenue}, but the clerks have {sales}")
        require(revenue >= self.revenue, f"the revenue falls from {self.revenue} to {revenue}")
        self.revenue = revenue

    def closed(self, items: dict[str, str]) -> None:
        orders = check_shop(items)
        for order in sorted({*orders, *self.prices}):
            price = self.prices.get(order, "no order")
            require(price in (None, orders.get(order)),
                    f"{order} has the price {orders.get(order)} instead of {price}")
        self.audit(sum(orders.values()), list(orders.values()))
        self.is_complete = True


def check_shop(items: dict[str, str]) -> dict[str, int]:
    """Compares the counters of one state of the shop with its orders, and returns those."""
    orders = {key: int(value) for key, value in items.items() if key.startswith("shop/orders/")}
    sums: collections.Counter[str] = collections.Counter()
    for order, price in orders.items():
        sums.update({"shop/totals/revenue": price, f"shop/clerks/{order.split('/')[2]}": price})
    counters = {key: int(value) for key, value in items.items()
                if key.startswith(("shop/totals/", "shop/clerks/"))}
    require(counters == dict(sums), f"the shop has counted {counters}, but its orders are {sums}")
    return orders


class Files(Invariants):
    """The quota is exact, and the directory has the time of the latest create.

    A reader that follows the log finds each create once, in the order of commits, and no entry
    appears behind it. A file is named by its tick, which is the time of its create.
    """

    LIMIT = 12

    def __init__(self) -> None:
        self.possible: set[int] = set()  # The files that may exist.
        self.certain: set[int] = set()
        # For each open create, all other files that may have existed while it ran.
        self.rivals: dict[int, set[int]] = {}
        self.latest_applied = self.latest_possible = self.modified = 0
        self.log: dict[str, int] = {}  # The entries that the reader has found, in their order.
        self.unlogged: set[int] = set()  # These creates were applied, and have not been found yet.
        # For each create that may still be found, those that must come before it.
        self.predecessors: dict[int, set[int]] = {}
        self.due: set[int] = set()  # The reader's current scan must find these.

    def creating(self, tick: int) -> None:
        for rivals in self.rivals.values():
            rivals.add(tick)
        self.rivals[tick] = set(self.possible)
        self.possible.add(tick)
        self.predecessors[tick] = set(self.unlogged)

    def created(self, tick: int, outcome: str) -> None:
        rivals = self.rivals.pop(tick)
        if outcome == "refused":
            require(len(rivals) >= self.LIMIT,
                    f"a create is refused although there are at most {len(rivals)} files")
        if outcome in ("refused", NOT_APPLIED):
            require(self.predecessors.pop(tick, None) is not None,
                    f"the log has the create {tick}, which has failed")
            self.possible.remove(tick)
            return
        self.latest_possible = max(self.latest_possible, tick)
        if outcome == APPLIED:
            self.certain.add(tick)
            if tick in self.predecessors:
                self.unlogged.add(tick)
            self.latest_applied = max(self.latest_applied, tick)
            require(len(self.certain) <= self.LIMIT, f"{len(self.certain)} files exceed the quota")

    def tailing(self) -> None:
        self.due = set(self.unlogged)

    def logged(self, key: str, tick: int) -> None:
        last = next(reversed(self.log), "")
        require(key > last, f"the log has {key} after {last}")
        require(tick in self.predecessors, f"the create {tick} is logged twice, or has failed")
        overtaken = self.predecessors.pop(tick) & self.unlogged
        require(not overtaken, f"the log has the create {tick} before {sorted(overtaken)}")
        self.log[key] = tick
        self.unlogged.discard(tick)

    def tailed(self) -> None:
        missed = self.due & self.unlogged
        require(not missed, f"the reader of the log has missed the creates {sorted(missed)}")

    def removing(self, tick: int) -> None:
        self.certain.discard(tick)

    def removed(self, tick: int) -> None:
        self.possible.discard(tick)

    def audit(self, used: int, modified: int) -> None:
        require(0 <= used <= self.LIMIT, f"the quota of {self.LIMIT} has counted {used} files")
        require(modified >= self.modified,
                f"the directory's time falls from {self.modified} to {modified}")
        self.modified = modified

    def closed(self, items: dict[str, str]) -> None:
        ticks, modified = check_files(items)
        self.audit(len(ticks), modified)
        require(self.certain <= ticks <= self.possible,
                f"the files are {sorted(ticks)} instead of {sorted(self.certain)}")
        require(self.latest_applied <= modified <= self.latest_possible,
                f"the directory's time is {modified} instead of {self.latest_applied}")
        # A create with an unknown outcome may commit after the reader's last scan.
        last = next(reversed(self.log), "")
        passed = {key: tick for key, tick in log_of(items).items() if key <= last}
        differences = sorted(passed.items() ^ self.log.items())
        require(not differences, f"the log and its reader differ in {differences}")
        self.is_complete = True


def log_of(items: dict[str, str]) -> dict[str, int]:
    return {key: int(tick) for key, tick in items.items() if key.startswith("files/log/")}


def check_files(items: dict[str, str]) -> tuple[set[int], int]:
    """Compares the counters and the log of a state with its files. Returns ticks and the time."""
    ticks = {int(key.split("/")[-1]) for key in items if key.startswith("files/data/")}
    used, modified = (int(items.get(key, 0)) for key in ("files/used/drill", "files/modified"))
    require(used == len(ticks) <= Files.LIMIT,
            f"the quota of {Files.LIMIT} has counted {used} of {len(ticks)} files")
    require(all(tick <= modified for tick in ticks),
            f"the directory's time is {modified}, but it has the files {sorted(ticks)}")
    logged = set(log_of(items).values())
    require(ticks <= logged, f"the log lacks the files {sorted(ticks - logged)}")
    require(max(logged, default=0) == modified,
            f"the directory's time is {modified}, but the log ends at {max(logged, default=0)}")
    return ticks, modified


def check_export(items: dict[str, str]) -> None:
    """An export of the bank, which was taken while its tellers were working."""
    branches: dict[str, list[int]] = collections.defaultdict(list)
    for key, value in items.items():
        if not key.startswith("bank/teller/"):
            branches[key.split("/")[-1]].append(int(value))
    require(len(branches) == Bank.BRANCHES, f"an export has the branches {sorted(branches)}")
    for balances in branches.values():
        require(sum(balances) == Bank.BRANCH_TOTAL,
                f"an export has a branch with {balances}, which should have {Bank.BRANCH_TOTAL}")


def check_restored(items: dict[str, bytes]) -> None:
    """The keys of a restore point from a time at which all applications were working."""

    def under(prefix: str) -> dict[str, str]:
        return {key: value.decode() for key, value in items.items() if key.startswith(prefix)}

    check_export(under("bank/"))
    check_shop(under("shop/"))
    check_files(under("files/"))
    balances = [int(value) for key, value in under("ledger/").items() if key != "ledger/entry"]
    require(sum(balances) == Ledger.TOTAL, f"a restored ledger has the balances {balances}")
    records = under("users/id/")
    indexed = {}
    for user in map(json.loads, records.values()):
        indexed[f"users/email/{user['email']}"] = user["id"]
        indexed[f"users/city/{user['city']}/{user['id']}"] = user["id"]
    require(under("users/") == records | indexed, f"the restored users are {under('users/')}")
    for prefix, waiting, done in ("jobs/", "input/", "result/"), ("queue/", "pending/", "done/"):
        both = [key for key in under(prefix + waiting) if key.replace(waiting, done) in items]
        require(not both, f"the restored jobs {both} are both waiting and finished")


class Archive(Invariants):
    """Each document stays, and has the contents of its latest version."""

    def __init__(self) -> None:
        self.versions = Versions()

    def read(self, key: str, version: int, is_intact: bool) -> None:
        require(is_intact, f"{key} is missing or has wrong contents")
        self.versions.read(key, version)

    def revised(self, key: str, outcome: str) -> None:
        self.versions.write(key, outcome)

    def scanned(self, found: int, stored: int) -> None:
        require(found == stored, f"a scan finds {found} of {stored} documents")
        self.is_complete = True


class Queue(Invariants):
    """Each submitted job is finished by exactly one worker."""

    def __init__(self) -> None:
        self.submissions: dict[str, str] = {}
        self.workers: dict[str, str] = {}

    def submitted(self, job: str, outcome: str) -> None:
        self.submissions[job] = outcome

    def finished(self, job: str, worker: str) -> None:
        require(job not in self.workers, f"job {job} was finished twice")
        self.workers[job] = worker

    def drained(self, results: dict[str, str]) -> None:
        for job, outcome in self.submissions.items():
            require(outcome != APPLIED or job in results, f"job {job} is lost")
        for job in results:
            require(self.submissions.get(job, NOT_APPLIED) != NOT_APPLIED,
                    f"job {job} has a result, but was not submitted")
        for job, worker in self.workers.items():
            require(results.get(job) == worker, f"job {job} lacks the result of {worker}")
        self.is_complete = True


class Index(Invariants):
    """The indexes agree with the records, and no two users have the same address."""

    def __init__(self) -> None:
        self.owners: dict[str, str] = {}

    def listed(self, cities: dict[str, list[dict[str, str]]], ids: list[str]) -> None:
        for city, residents in cities.items():
            require(all(user["city"] == city for user in residents), f"{city} lists {residents}")
        users = [user for residents in cities.values() for user in residents]
        found = sorted(user["id"] for user in users)
        require(found == ids, f"a listing has the users {found} instead of {ids}")
        self.owners = {user["email"]: user["id"] for user in users}
        require(len(self.owners) == len(users), f"two users share an address: {users}")

    def closed(self, owners: dict[str, str]) -> None:
        require(owners == self.owners, f"the index has {owners}, but the records {self.owners}")
        self.is_complete = True


class Cache(Invariants):
    """The watch delivers each change once and in order. The value of a deleted key is 0."""

    def __init__(self) -> None:
        self.undelivered: dict[str, collections.deque[int]] = collections.defaultdict(
            collections.deque)
        self.values: dict[str, int] = {}
        self.failed: set[str] = set()

    def writing(self, key: str, value: int) -> None:
        self.undelivered[key].append(value)
        self.values[key] = value

    def abandoned(self, key: str) -> None:
        """The last write of this key has failed, and the program does not write it again."""
        self.failed.add(key)

    def delivered(self, key: str, value: int) -> None:
        expected = self.undelivered[key].popleft() if self.undelivered[key] else "no change"
        require(value == expected, f"the watch delivers {value} for {key} instead of {expected}")

    def compared(self, cached: dict[str, int], stored: dict[str, int]) -> None:
        for key in sorted({*cached, *stored, *self.values} - self.failed):
            found = cached.get(key, 0), stored.get(key, 0)
            written = self.values.get(key, 0)
            require(found == (written, written),
                    f"{key} should be {written}, but the cache and the cluster have {found}")
        self.is_complete = True


class Lock(Invariants):
    """The lock has one holder at a time, and each holder has a higher fencing token."""

    def __init__(self) -> None:
        self.holder: str | None = None
        self.token = 0

    def acquired(self, holder: str, token: int) -> None:
        require(self.holder is None, f"{holder} acquires the lock while {self.holder} holds it")
        require(token > self.token, f"the fencing token {token} follows {self.token}")
        self.holder, self.token = holder, token

    def released(self) -> None:
        self.holder = None

    def stopped(self) -> None:
        self.is_complete = True


class EtcdCounter(Invariants):
    """No increment is lost or repeated, and a watch delivers all of them in order."""

    def __init__(self) -> None:
        self.value = 0
        self.watched_value = 0

    def incremented(self, found: int, attempts: int) -> None:
        """A retry may find the value that an earlier attempt has written."""
        require(found == self.value or (attempts > 1 and found == self.value + 1),
                f"the counter is {found} after {self.value} increments")
        self.value += 1

    def watched(self, value: int) -> None:
        require(value == self.watched_value + 1,
                f"the watch delivers {value} after {self.watched_value}")
        self.watched_value = value

    def stopped(self) -> None:
        require(self.watched_value >= self.value,
                f"the watch has stopped at {self.watched_value} of {self.value}")
        self.is_complete = True
