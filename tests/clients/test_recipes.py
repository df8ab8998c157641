"""The code of docs/use/recipes.md, with each recipe's keys in several ranges."""

import contextlib
import itertools
import random
import re
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import multiraft
import pytest
import recipes
from harness import ROOT, STEADY, eventually

BOUNDARIES = ["files/used/", "jobs/input/", "outbox/log/", "outbox/relay", "queue/log/",
              "queue/log/5", "queue/share/", "users/city/Oslo/3", "users/email/", "users/id/"]
users, quota, outbox, work_queue, jobs = map(
    recipes.load, ("users", "quota", "outbox", "work_queue", "jobs"))


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    made = new_shared_cluster(flags=STEADY).start(1)[1]
    assert made.ask("POST", "/v1/ranges/split", {"keys": BOUNDARIES}).status == 200
    yield made
    made.kill()


@pytest.fixture
def db(node):
    with multiraft.Client([node.url], timeout=120) as client:
        yield client
        for prefix in "files/", "jobs/", "outbox/", "queue/", "users/":
            client.delete_prefix(prefix)


@pytest.fixture
def run_program(node, db, tmp_path):
    for name, code in recipes.MODULES.items():
        (tmp_path / f"{name}.py").write_text(code)
    env = {"MULTIRAFTCTL_ENDPOINTS": node.url, "PYTHONPATH": str(ROOT / "clients/python/src")}
    return lambda code: subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, env=env, stdout=subprocess.PIPE, text=True)


def save(db, user_id, email, city="Oslo"):
    with contextlib.suppress(users.EmailTaken):
        db.transact(lambda txn: users.save(txn, {"id": str(user_id), "email": email, "city": city}))
        return True
    return False


def ids_in(txn, *cities, **page):
    return [user["id"] for city in cities for user in users.in_city(txn, city, **page)]


@pytest.mark.smoke
def test_Examples_PrintWhatThePageSays(node, run_program):
    assert node.ask("PUT", "/v1/feeds/stock", {"prefix": "stock/", "compact": True}).status == 200
    assert len(recipes.EXAMPLES) == len(recipes.MODULES.keys() - {"jobs"})
    for code in recipes.EXAMPLES:
        done = run_program(code)
        assert (done.returncode, done.stdout.splitlines()) == (0, re.findall("# prints (.*)", code))


def test_Example_OfSnapshots_PrintsWhatItSays(db, run_program):
    db.delete_prefix("orders/")
    [code] = recipes.blocks_of(recipes.PAGE.with_name("snapshots.md"))
    done = run_program(code)
    assert (done.returncode, done.stdout.splitlines()) == (0, re.findall("# prints (.*)", code))


def test_Example_OfFeeds_PrintsTheOutputThatFollowsIt(node, db, run_program):
    page = recipes.PAGE.with_name("feeds.md")
    db.delete_prefix("orders/")
    db.put("orders/17", "open")
    assert node.ask("PUT", "/v1/feeds/shipping", {"prefix": "orders/"}).status == 200
    [code] = recipes.blocks_of(page)
    output = re.findall(r"```python.*?```text output\n(.*?)```", page.read_text(), re.S)
    done = run_program(code)
    assert (done.returncode, [done.stdout]) == (0, output)


def test_Example_OfTheReadme_PrintsWhatItSays(node, run_program):
    assert node.ask("PUT", "/v1/kv/seats/bob", b"17A").status == 204
    assert node.ask("PUT", "/v1/feeds/bookings", {"prefix": "seats/"}).status == 200
    [code] = recipes.blocks_of(ROOT / "README.md")
    done = run_program(re.sub(r"localhost:\d+", node.url, code))
    assert (done.returncode, done.stdout.splitlines()) == (0, re.findall("# prints (.*)", code))


def test_Email_HasOneOwner_UntilThatOneGivesItUp(db):
    with ThreadPoolExecutor(8) as pool:
        saved = list(pool.map(lambda number: save(db, number, "wanted"), range(8)))
    assert (saved.count(True), db.count(prefix="users/")) == (1, 3)
    assert save(db, saved.index(True), "other", "Rome") and save(db, "next", "wanted")
    db.transact(lambda txn: [users.remove(txn, each) for each in (saved.index(True), "next")])
    assert db.count(prefix="users/") == 0


def test_Listing_HasEachUserOnce_WhileTheyMove(db):
    ids, cities = list("012345"), ["Oslo", "Oslo/East"]
    for each in ids:
        save(db, each, each)
    assert db.transact(lambda txn: ids_in(txn, "Oslo", after="1", limit=3)) == ids[2:5]
    chance = random.Random(1)
    with ThreadPoolExecutor(2) as pool:
        for _ in range(15):
            moves = [pool.submit(save, db, each, each, chance.choice(cities))
                     for each in chance.sample(ids, 3)]
            assert sorted(db.transact(lambda txn: ids_in(txn, *cities))) == ids
            assert all(move.result() for move in moves)


def test_Quota_IsFilledExactly_AndLetsATenantAboveItShrink(db):
    def store(name, size, limit=100):
        with contextlib.suppress(multiraft.ConditionFailed):
            db.transact(lambda txn: quota.save(txn, "ada", name, bytes(size), limit))
            return name

    with ThreadPoolExecutor(16) as pool:
        names = list(filter(None, pool.map(lambda number: store(str(number), 5), range(48))))
    assert (len(names), db.count("files/data/"), db.get("files/used/ada").text) == (20, 20, "100")
    assert not store(names[0], 6) and store(names[0], 5) and store(names[0], 4, limit=10)
    assert store(names[1], 6)
    db.transact(lambda txn: [quota.remove(txn, "ada", name) for name in (*names, "missing")])
    assert [item.text for item in db.scan("files/")] == ["0"]


def test_Outbox_SendsMessagesInTheOrderOfCommits_AlsoIfItsRelayFails(db):
    def count(txn):
        number = int(item.value) + 1 if (item := txn.get("files/number")) else 1
        txn.put("files/number", str(number))
        outbox.publish(txn, str(number))

    def send(key, message):
        if key > max(received, default=b""):
            received[key] = int(message)
            if len(received) == 60:
                stop.set()
            elif len(received) % 7 == 0:
                raise ConnectionError

    def relay():
        while not stop.is_set():
            with contextlib.suppress(ConnectionError):
                outbox.relay(db, send, stop)

    received, stop = {}, threading.Event()
    with ThreadPoolExecutor(6) as pool:
        relays = [pool.submit(relay) for _ in range(2)]
        try:
            list(pool.map(lambda _: db.transact(count), range(60)))
            assert stop.wait(120)
        finally:
            stop.set()
    for each in relays:
        each.result()
    assert (list(received.values()), db.count(outbox.LOG)) == (list(range(1, 61)), 0)


def test_Queue_RunsEachJobOnceAndInOrder_WhileWorkersJoinFailAndLeave(db):
    def handle(txn, job):
        if job in failing:
            failing.remove(job)
            raise ValueError(job)
        topic, number = job.decode().split()
        earlier = txn.get(f"files/{topic}")
        txn.put(f"files/{topic}", f"{earlier.text if earlier else ''}{number}")

    def submit(*numbers):
        for number, topic in itertools.product(numbers, topics):
            db.transact(lambda txn: work_queue.submit(txn, topic, f"{topic} {number}"))

    topics, failing = [f"topic-{number}" for number in range(24)], {b"topic-3 1", b"topic-7 4"}
    shares = [db.share("queue/share/", work_queue.LOGS) for _ in range(3)]
    with ThreadPoolExecutor(3) as pool, shares[0], shares[1], shares[2]:
        workers = []
        for number, share in enumerate(shares):
            workers.append(pool.submit(work_queue.work, db, share, handle))
            submit(2 * number, 2 * number + 1)
            eventually(lambda: not db.count("queue/log/"), "an empty queue", 120)
        shares[0].close()
        submit(6, 7)
        eventually(lambda: not db.count("queue/log/"), "an empty queue", 120)
    for worker in workers:
        worker.result()
    assert [item.text for item in db.scan("files/")] == ["01234567"] * len(topics)
    assert not failing and db.count("queue/share/") == 0


def test_Queue_ThatIsRolledBackBesideItsWorker_RunsTheRestoredJobs(db):
    def submit(job):
        db.transact(lambda txn: work_queue.submit(txn, "topic", job))

    submit("a")
    [restored] = db.scan("queue/log/")
    with ThreadPoolExecutor(1) as pool, db.share("queue/share/", work_queue.LOGS) as share:
        pool.submit(work_queue.work, db, share, lambda txn, job: txn.add(b"files/" + job))
        eventually(lambda: not db.count("queue/log/"), "an empty queue", 120)
        [cursor] = db.scan("queue/cursor/")
        db.batch([multiraft.Op.put(restored.key, "a"), multiraft.Op.delete(cursor.key)])
        submit("b")
        eventually(lambda: not db.count("queue/log/"), "an empty queue", 120)
    assert [item.text for item in db.scan("files/")] == ["2", "1"]


def test_Queue_OfAKilledWorker_IsTakenOver(db, run_program):
    db.transact(lambda txn: work_queue.submit(txn, "topic", "job"))
    killed = run_program(
        "import multiraft, signal, work_queue\n"
        "db, die = multiraft.Client(), lambda txn, job: signal.raise_signal(signal.SIGKILL)\n"
        "work_queue.work(db, db.share('queue/share/', work_queue.LOGS, ttl=3), die)")
    assert killed.returncode == -9
    with ThreadPoolExecutor(1) as pool, db.share("queue/share/", work_queue.LOGS) as share:
        pool.submit(work_queue.work, db, share, lambda txn, job: txn.add(b"files/" + job))
        eventually(lambda: not db.count("queue/log/"), "an empty queue", 120)
    assert db.get("files/job").text == "1"


def test_SixteenWorkers_RarelyClaimTheSameJob(db, monkeypatch):
    inputs = [b"%03d" % number for number in range(320)]
    for data in inputs:
        jobs.submit(db, data.decode(), data)
    monkeypatch.setattr(jobs, "claim", mock.Mock(wraps=jobs.claim))
    monkeypatch.setattr(jobs, "random", random.Random(1))
    handle, stop = mock.Mock(wraps=bytes), threading.Event()
    with ThreadPoolExecutor(16) as pool:
        workers = [pool.submit(jobs.work, db, handle, stop, lease=3600) for _ in range(16)]
        try:
            eventually(lambda: not db.count(prefix="jobs/due/"), "an empty queue", 120, 0.2)
        finally:
            stop.set()
    for worker in workers:
        worker.result()
    assert sorted(call.args[0] for call in handle.call_args_list) == inputs
    assert [item.value for item in db.scan("jobs/")] == inputs
    # On average a claim races with at most 15 others, however slow the machine is.
    assert len(jobs.claim.call_args_list) <= 1.5 * len(inputs)


def test_JobOfAKilledWorker_IsTakenOver(db, run_program):
    jobs.submit(db, "a/b", "input")
    killed = run_program(
        "import jobs, multiraft, signal, threading\n"
        "die = lambda data: signal.raise_signal(signal.SIGKILL)\n"
        "jobs.work(multiraft.Client(), die, threading.Event(), lease=0.5)")
    assert killed.returncode == -9
    job = eventually(lambda: jobs.take(db), "the lease ends")
    assert (job.id, job.input) == ("a/b", b"input")


@pytest.mark.parametrize("is_sent", [False, True])
@pytest.mark.parametrize("has_rival", [False, True])
def test_Payment_OfAKilledProcess_IsAppliedOnce(db, run_program, is_sent, has_rival):
    program = """
import multiraft, once, signal, sys
def pay(txn):
    txn.get("jobs/limit")
    txn.add("jobs/paid", 40)
def die(frame, event, argument):
    if event == "return" and frame.f_code.co_name == %r:
        signal.raise_signal(signal.SIGKILL)
sys.setprofile(die)
once.transact(multiraft.Client(), once.connect("commits"), "payment", pay)
"""
    assert run_program(program % ("commit" if is_sent else "store")).returncode == -9
    assert db.count("jobs/paid") == is_sent
    if has_rival:
        db.put("jobs/limit", "100")
    assert run_program(program % "no such function").returncode == 0
    assert db.get("jobs/paid").text == "40"


def test_Job_GetsOneResult_DespiteALateWorkerAndRepeatedSubmissions(db):
    jobs.submit(db, "job", "input")
    late = jobs.take(db, lease=0.01)
    job = eventually(lambda: jobs.take(db), "the lease ends")
    jobs.submit(db, "job", "again")
    assert not jobs.claim(db, late.key, 60) and not jobs.finish(db, late, "late")
    assert jobs.finish(db, jobs.claim(db, job.key, 60), "result")
    jobs.submit(db, "job", "again")
    assert [item.text for item in db.scan("jobs/")] == ["result"]


def test_Worker_SurvivesBadJobs_AndLeavesThemForALaterRun(db, caplog):
    results = {b"good": "done", b"none": None, b"number": 7}
    waiting, stop = {b"raises", *results}, threading.Event()
    for data in waiting:
        jobs.submit(db, data.decode(), data)

    def handle(data):
        waiting.remove(data)
        if not waiting:
            stop.set()
        return results[data]

    jobs.work(db, handle, stop, lease=3600)
    assert [item.text for item in db.scan("jobs/result/")] == ["done", ""]
    assert db.count("jobs/due/") == 2
    assert "job raises" in caplog.text and "job number" in caplog.text
