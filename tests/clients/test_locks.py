"""Locks: who gets them, and when their holders learn that they are lost."""

import signal
import subprocess
import threading

import pytest
from driver import REPLY_DEADLINE_S, at_once, outcome
from fault_proxy import Fault
from harness import BIN, eventually


def wait_expired(cluster, key):
    """From then on, another client can acquire the lock."""
    path = "/v1/kv/" + key.decode()
    eventually(lambda: cluster.nodes[1].ask("GET", path).status == 404, f"{key} expires")


@pytest.mark.smoke
def test_Lock_AndMultiraftctl_ExcludeEachOther(db, cluster, prefix):
    command = [BIN / "multiraftctl", "--endpoints", cluster.nodes[1].url, "lock", prefix]
    lock = db.handle()
    cluster.plan.script(Fault.DROP_RESPONSE, Fault.DROP_RESPONSE)
    first = int(lock.lock(prefix, ttl=60))
    assert subprocess.run([*command, "--wait=0", "--", "true"]).returncode == 4
    lock.unlock()

    command += ["--ttl=60", "--wait=0", "--", "sh", "-c", "echo $MULTIRAFT_LOCK_TOKEN; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        second = int(holder.stdout.readline())
        cluster.heal()
        waiting = lock.begin("lock", prefix, ttl=60)
        eventually(lambda: any(r.is_for("watch") for r in cluster.plan.requests), "it waits")
        assert not waiting.done()
    assert first < second < int(waiting.result(REPLY_DEADLINE_S))
    assert holder.returncode == 0 and not lock.lost()
    lock.unlock()


@pytest.mark.smoke
def test_Lock_IsRenewed_AndLostWhenOverwritten(drivers, cluster, prefix):
    def overwrite(driver):
        db, key = driver.open(cluster.endpoints), prefix + driver.language.encode()
        lock = db.handle()
        token = int(lock.lock(key, ttl=15))
        eventually(lambda: int(db.get(key)["etag"]) > token, "a renewal")
        assert not lock.lost()
        db.put(key, b"another holder")
        eventually(lock.lost, "the lock is lost")
        lock.begin("unlock").exception(REPLY_DEADLINE_S)
        assert db.get(key)["value"] == b"another holder"

    at_once(overwrite, drivers)


def test_Lock_OfAFrozenProcess_IsLostAtTheFirstLook(drivers, cluster, prefix):
    locks = [driver.open(cluster.endpoints).handle() for driver in drivers]
    at_once(lambda lock: lock.lock(lock.own(prefix), ttl=3), locks)
    try:
        for driver in drivers:
            driver.process.send_signal(signal.SIGSTOP)
        for lock in locks:
            wait_expired(cluster, lock.own(prefix))
        # The question is waiting when the process continues, so it races with any timer.
        replies = {lock.language: lock.begin("lost") for lock in locks}
    finally:
        for driver in drivers:
            driver.process.send_signal(signal.SIGCONT)
    for language, reply in replies.items():
        assert reply.result(REPLY_DEADLINE_S), language


def test_Lock_WhoseRenewalHangs_IsLostBeforeItExpires_AndStaysLost(drivers, cluster, prefix):
    def check(lock):
        wait_expired(cluster, lock.own(prefix))
        assert lock.lost(), lock.language

    locks = [driver.open(cluster.endpoints).handle() for driver in drivers]
    at_once(lambda lock: lock.lock(lock.own(prefix), ttl=3), locks)
    cluster.plan.choose = lambda request: Fault.SILENCE
    at_once(check, locks)
    cluster.heal()
    for proxy in cluster.proxies:
        proxy.break_connections()
    for lock in locks:
        assert lock.get(lock.own(prefix)) is None and lock.lost()


def test_Lock_WhoseReadsHang_IsStillRenewed(drivers, cluster, prefix):
    def check(lock):
        key = lock.own(prefix)
        token = int(lock.lock(key, ttl=10))
        taken.wait(REPLY_DEADLINE_S)
        path = "/v1/kv/" + key.decode()
        eventually(lambda: lock.lost() or renewals_of(path, token) >= 2, "two renewals")
        assert not lock.lost(), lock.language

    def renewals_of(path, token):
        seen = etags.setdefault(path, {token})
        seen.add(int(cluster.nodes[1].ask("GET", path).headers["etag"].strip('"')))
        return len(seen) - 1

    def silence_reads():
        cluster.plan.choose = lambda request: Fault.SILENCE if request.is_for("kv") else None

    etags, taken = {}, threading.Barrier(len(drivers), silence_reads)
    at_once(check, [driver.open(cluster.endpoints).handle() for driver in drivers])


def test_Lock_WhoseRenewalsAreConfirmedTooLate_IsNotRevived(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def hold_back(response):
            eventually(lock.lost, "the lock is lost")
            return response

        proxy = new_proxy(cluster.nodes[1])
        lock = driver.open([proxy.address]).handle()
        lock.lock(lock.own(prefix), ttl=5)
        proxy.plan.edit_response = hold_back
        wait_expired(cluster, lock.own(prefix))
        assert lock.lost(), driver.language

    at_once(check, drivers)


# etcd-io/etcd#22082
@pytest.mark.smoke
def test_Unlock_ThatArrivesAgainLater_LeavesTheNextAcquisitionAlone(db, cluster, prefix):
    first, second = db.handle(), db.handle()
    first.lock(prefix, ttl=300)
    holds = iter([Fault.HOLD])
    cluster.plan.choose = lambda r: None if r.head.startswith(b"GET") else next(holds, None)
    first.unlock()
    second.lock(prefix, ttl=300)
    assert any(proxy.held for proxy in cluster.proxies)
    for proxy in cluster.proxies:
        proxy.release_held()
    assert db.get(prefix) and not second.lost()
    second.unlock()


# etcd-io/etcd#18082
def test_Wait_ForALock_EndsAlsoIfNoNodeResponds(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def choose(request):
            is_waiting = any(earlier.is_for("watch") for earlier in proxy.plan.requests)
            return Fault.SILENCE if is_waiting else None

        proxy = new_proxy(cluster.nodes[1], choose=choose)
        lock = driver.open([proxy.address], timeout=2).handle()
        assert outcome(lock.begin("lock", prefix, ttl=60, wait=1)) in ("LockTaken", "Unavailable")

    cluster.put_all([prefix], "another holder")
    at_once(check, drivers)
