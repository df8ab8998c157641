"""Workers in all languages that divide parts among themselves."""

import threading

import pytest
from driver import Client, ClientError, at_once, step
from fault_proxy import problem
from harness import eventually

TTL = 60


class Worker:
    """An application that keeps iterating, and stops its work on a part only when it is polled."""

    def __init__(self, db, prefix, count, ttl=TTL):
        self.db, self.share, self.parts, self.errors = db, db.handle(), set(), []
        self.share.call("share", prefix=prefix, count=count, ttl=ttl)
        self.thread = threading.Thread(target=self.iterate, daemon=True)
        self.thread.start()

    def iterate(self):
        try:
            while (part := self.share.next_part()) is not None:
                self.parts.add(part)
        except ClientError as error:
            self.errors.append(error)

    def lock(self, part):
        name = f"{self.share.fields['name']}/{part}"
        return Client(self.db.driver, **self.db.fields, name=name)

    def lost(self):
        return [part for part in self.parts.copy() if self.lock(part).lost()]

    def release(self, part):
        self.parts.remove(part)
        self.lock(part).unlock()

    def poll(self):
        for part in self.lost():
            self.release(part)
        return sorted(self.parts)

    def leave(self):
        self.share.unshare()
        self.thread.join(300)
        assert (self.thread.is_alive(), self.errors, self.poll()) == (False, [], [])


def await_balance(workers, count):
    def is_balanced():
        held = [worker.poll() for worker in workers]
        sizes = list(map(len, held))
        return sorted(sum(held, [])) == list(range(count)) and max(sizes) - min(sizes) <= 1

    eventually(is_balanced, f"{len(workers)} workers have equal shares")


@pytest.mark.smoke
def test_Workers_DivideThePartsEvenly_AsTheyJoinAndLeave(drivers, cluster, prefix):
    workers = [Worker(driver.open(cluster.endpoints), prefix, 9) for driver in drivers]
    await_balance(workers, 9)
    for worker in workers:
        lock = worker.lock(min(worker.parts))
        worker.db.transact(steps=[step("require", name=lock.fields["name"])])
    workers.append(Worker(drivers[0].open(cluster.endpoints), prefix, 9))
    await_balance(workers, 9)
    at_once(Worker.leave, workers[:-1])
    await_balance(workers[-1:], 9)
    workers[-1].leave()
    assert workers[0].db.count(prefix=prefix) == 0


def test_Part_MovesOnlyAfterItsLockIsReleased(drivers, cluster, prefix):
    def check(driver):
        db = driver.open(cluster.endpoints)
        own = db.own(prefix) + b"/"
        first = Worker(db, own, 2)
        await_balance([first], 2)
        second = Worker(db, own, 2)
        [part] = eventually(first.lost, "the first worker gives up a part")
        required = [step("require", name=first.lock(part).fields["name"])]
        assert db.failure("transact", steps=required).kind == "LockLost"
        assert db.get(own + b"parts/%d" % part) and not second.parts
        await_balance([first, second], 2)
        # A worker whose work has failed releases the lock, and gets the part again.
        second.release(part)
        await_balance([first, second], 2)
        db.close()
        for worker in first, second:
            worker.thread.join(300)
            assert (worker.thread.is_alive(), worker.errors) == (False, []), db.language
        assert driver.open(cluster.endpoints).count(prefix=own) == 0, db.language

    at_once(check, drivers)


def test_Worker_WaitsOutAnOutage_ButReportsOneAtItsStart(drivers, cluster, prefix):
    clients = [driver.open(cluster.endpoints, timeout=1) for driver in drivers]
    cluster.plan.script(then=problem(503, "unavailable"))
    for worker in [Worker(db, prefix, 4) for db in clients]:
        worker.thread.join(300)
        assert [error.kind for error in worker.errors] == ["Unavailable"]
    cluster.plan.script()
    clients = [driver.open(cluster.endpoints, timeout=3) for driver in drivers]
    workers = [Worker(db, prefix, 4, ttl=8) for db in clients]
    await_balance(workers, 4)
    cluster.plan.script(then=problem(503, "unavailable"))
    eventually(lambda: all(len(each.lost()) == len(each.parts) for each in workers), "lost locks")
    for worker in workers:
        worker.parts.clear()
    cluster.plan.script()
    await_balance(workers, 4)
    at_once(Worker.leave, workers)


def test_Share_WithInvalidArguments_SendsNothing(db, cluster, prefix):
    valid = dict(prefix=prefix, count=1, ttl=3)
    for wrong in (dict(prefix=b""), dict(prefix=bytes(4057)), dict(count=0), dict(count=1025),
                  dict(ttl=2)):
        with pytest.raises(ClientError, match="InvalidRequest"):
            (share := db.handle()).call("share", **valid | wrong)
            share.next_part()
    assert cluster.plan.key_requests() == []
