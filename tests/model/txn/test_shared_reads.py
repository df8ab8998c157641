"""An exhaustive model of shared locks, of reads without locks, and of failing early.

There are two ranges with one key each. A value is the set of the transactions that it results from,
so an add joins the set and a put replaces it. The empty set is a missing key, which also stands for
a span. As in test_protocol.py, `truth` changes at each commit entry, and whatever a client sees
must have been the truth at one moment of its request.

A read of a stale state is modeled as a read that happens before the request begins. Lost and late
steps are left to test_protocol.py, and waiting to test_shared_queue.py.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from test_protocol import Fault, put, trace_to

KEYS = A, B = 0, 1
READ, ADD, PUT, DELETE = "read", "add", "put", "delete"
Value = frozenset[str]
MISSING: Value = frozenset()
INITIAL: Value = frozenset("-")
Seen = frozenset[tuple[Value, ...]]


class Lock(NamedTuple):
    owner: int
    operation: str
    revision: int


class Range(NamedTuple):
    value: Value
    etag: int  # It is 0 for a missing key.
    revision: int = 1
    changed_at: int = 1  # The history of changes knows this, even for a missing key.
    locks: frozenset[Lock] = frozenset()


class State(NamedTuple):
    ranges: tuple[Range, ...]
    truth: tuple[Value, ...]
    actors: tuple[Any, ...]
    without: str | None
    tokens: frozenset[tuple[str, bool]] = frozenset()  # The responses that the home has stored.
    outcomes: frozenset[tuple[str, bool]] = frozenset()  # Whether each request has succeeded.


class Txn(NamedTuple):
    """Its `else` is empty. A short one executes its first operation at the commit, without a lock.

    A short one with one key is therefore a command.
    """

    name: str
    operations: tuple[tuple[int, str], ...]
    short: bool = False
    token: bool = False
    compared: int | None = None  # This key must have the `etag` that belongs to `expected`.
    expected: Value = INITIAL
    etag: int = 1
    step: str = "lock"
    stale_etag: int | None = None  # What a deposed leader sees.
    reads: tuple[tuple[int, Value], ...] = ()
    matches: bool = True


class Get(NamedTuple):
    key: int
    step: str = "look"
    found: frozenset[Lock] = frozenset()
    seen: Seen = frozenset()


class GetMany(NamedTuple):
    middle: int | None = None  # This range is read only between the passes.
    compared: int | None = None  # It fails unless this key exists.
    step: str = "read"
    noted: tuple[tuple[Value, int] | None, ...] = (None,) * len(KEYS)
    confirmed: frozenset[int] = frozenset()
    has_changed: bool = False
    seen: Seen = frozenset()


Moves = Iterator[tuple[str, State, Any]]


def changing(its: Range) -> frozenset[Lock]:
    return frozenset(lock for lock in its.locks if lock.operation != READ)


def is_locked(s: State, key: int, operation: str) -> bool:
    def shares(other: str) -> bool:
        pair = {operation, other}
        return (
            pair in ({READ}, {ADD})
            or (pair == {READ, ADD} and s.without == "reads_exclude_adds")
            or (pair == {READ, PUT} and s.without == "reads_exclude_writes")
            or (pair == {ADD, PUT} and s.without == "adds_exclude_writes")
        )

    return not all(shares(lock.operation) for lock in s.ranges[key].locks)


def effect(value: Value, operation: str, name: str) -> Value:
    return {READ: value, ADD: value | {name}, PUT: frozenset([name]), DELETE: MISSING}[operation]


def with_range(s: State, key: int, its: Range) -> State:
    return s._replace(ranges=put(s.ranges, [key], its))


def write(s: State, key: int, operation: str, name: str, etag: int | None = None) -> State:
    if operation == READ:
        return s
    its = s.ranges[key]
    value, revision = effect(its.value, operation, name), its.revision + 1
    etag = (etag or revision) if value else 0
    return with_range(s, key, Range(value, etag, revision, revision, its.locks))


def happen(s: State, me: Txn) -> State:
    if (me.name, True) in s.outcomes:
        raise Fault(f"{me.name} is executed twice")
    operations = dict(me.operations)
    truth = tuple(effect(s.truth[key], operations.get(key, READ), me.name) for key in KEYS)
    actors = tuple(
        a._replace(seen=a.seen | {truth}) if getattr(a, "seen", None) else a for a in s.actors
    )
    return s._replace(truth=truth, actors=actors)


def respond(s: State, me: Txn, succeeded: bool) -> State:
    if (me.name, not succeeded) in s.outcomes:
        raise Fault(f"{me.name} both succeeds and fails")
    return s._replace(outcomes=s.outcomes | {(me.name, succeeded)})


def remember(s: State, me: Txn, succeeded: bool) -> State:
    return s._replace(tokens=s.tokens | {(me.name, succeeded)}) if me.token else s


def observe(s: State, me: Txn, key: int, operation: str) -> Txn:
    its = s.ranges[key]
    is_read = operation == READ or key == me.compared
    matches = me.matches and (key != me.compared or its.etag == me.etag)
    reads = (*me.reads, (key, its.value)) if is_read else me.reads
    return me._replace(reads=reads, matches=matches)


def fail_early(s: State, me: Txn) -> Moves:
    """Each way has a step that notices the failure. The home's entry follows in `transact`."""
    if me.compared is None:
        return
    its, failed = s.ranges[me.compared], me._replace(step="fail", reads=(), stale_etag=None)
    if me.stale_etag is None:
        yield "a leader is deposed", s, me._replace(stale_etag=its.etag)
    for etag in {its.etag, its.etag if me.stale_etag is None else me.stale_etag}:
        is_above = etag != me.etag if s.without == "only_higher_etags_fail" else etag > me.etag
        if is_above and (me.etag or s.without == "absence_does_not_fail_early"):
            if s.truth[me.compared] == me.expected:
                raise Fault(f"{me.name} fails at the ETag {etag}, but its comparison holds")
            yield f"sees the ETag {etag}", s, failed
    if its.etag != me.etag and not changing(its):
        yield "reads that its comparison is false", s, failed


def commit(s: State, me: Txn) -> Moves:
    if (known := dict(s.tokens).get(me.name)) is not None and s.without != "commit_finds_failure":
        yield "is replayed", respond(s, me, known), me._replace(step="abort", reads=())
        return
    key, operation = me.operations[0]
    if me.short:
        if is_locked(s, key, operation) and s.without != "commands_meet_locks":
            return
        me = observe(s, me, key, operation)
    if any(s.truth[k] != value for k, value in me.reads):
        raise Fault(f"{me.name} commits, but what it has read has changed")
    if me.matches:
        s = happen(write(s, key, operation, me.name) if me.short else s, me)
    s = respond(remember(s, me, me.matches), me, me.matches)
    after = me._replace(step="finish" if me.matches else "abort", reads=(), stale_etag=None)
    yield f"commits: {me.matches}", s, after


def learn(s: State, me: Txn) -> Moves:
    """A client gets an ETag from a get, or from the response to a put that is not yet finished."""
    assert me.compared is not None
    its = s.ranges[me.compared]
    if me.stale_etag is None:
        yield "a leader is deposed", s, me._replace(stale_etag=its.etag)
    etags = [] if changing(its) else [its.etag]
    etags += [
        lock.revision for lock in its.locks
        if lock.operation == PUT and s.actors[lock.owner].step == "finish"
    ]
    for etag in etags:
        after = me._replace(step="lock", etag=etag, expected=s.truth[me.compared])
        yield f"learns the ETag {etag}", s, after


def transact(s: State, me: Txn, number: int) -> Moves:
    held = {key: lock for key in KEYS for lock in s.ranges[key].locks if lock.owner == number}
    if me.step == "learn":
        yield from learn(s, me)
    elif me.step == "lock":
        yield from fail_early(s, me)
        rest = [each for each in me.operations[me.short:] if each[0] not in held]
        if not rest:
            yield from commit(s, me)
        for key, operation in rest:
            if not is_locked(s, key, operation):
                its = s.ranges[key]
                locks = its.locks | {Lock(number, operation, its.revision + 1)}
                t = with_range(s, key, its._replace(revision=its.revision + 1, locks=locks))
                yield f"locks {key}", t, observe(s, me, key, operation)
    elif me.step == "fail":
        known = None if s.without == "failure_finds_response" else dict(s.tokens).get(me.name)
        if known is None and s.without != "failure_is_recorded":
            s = remember(s, me, False)
        yield f"fails; stored: {known}", respond(s, me, bool(known)), me._replace(step="abort")
    elif me.step != "over":
        for key, lock in held.items():
            t = with_range(s, key, s.ranges[key]._replace(locks=s.ranges[key].locks - {lock}))
            is_new = lock.operation == ADD and s.without != "add_gets_revision_of_finish"
            if me.step == "finish":
                t = write(t, key, lock.operation, me.name, None if is_new else lock.revision)
            yield f"{me.step} {key}", t, me
        if not held:
            yield "ends", s, Txn(me.name, (), step="over")


def require_seen(seen: Seen, reads: dict[int, Value]) -> None:
    if not any(all(truth[key] == value for key, value in reads.items()) for truth in seen):
        raise Fault(f"a read returns {reads}, which was never true meanwhile")


def get(s: State, me: Get, _: int) -> Moves:
    locks = changing(s.ranges[me.key])
    if me.step == "look":
        yield f"finds {len(locks)} locks", s, Get(me.key, "read", locks, frozenset([s.truth]))
    elif me.step == "read":
        awaited = frozenset() if s.without == "get_waits" else me.found
        if any(lock.operation == ADD for lock in me.found):
            awaited = me.found if s.without == "get_waits_for_later_adds" else locks
        elif s.without != "every_get_checks_for_adds":
            awaited |= {lock for lock in locks if lock.operation == ADD}
        if not awaited & locks:
            require_seen(me.seen, {me.key: s.ranges[me.key].value})
            yield "reads", s, Get(me.key, "over")


def is_unchanged(s: State, its: Range, value: Value, revision: int) -> bool:
    if its.value:
        return its.etag <= revision or s.without == "etags_confirm"
    if value:
        return s.without == "same_keys_exist"
    return its.changed_at <= revision or s.without == "history_confirms_missing_keys"


def read_range(s: State, me: GetMany, key: int) -> Moves:
    its = s.ranges[key]
    others = [k for k in KEYS if k != me.middle]
    noted, has_first_pass = me.noted[key], all(me.noted[k] for k in others)
    after = me._replace(noted=put(me.noted, [key], (its.value, its.revision)))
    is_first = key != me.middle and not noted
    name = "first_pass" if is_first else "middle" if key == me.middle else "second_pass"
    if key in me.confirmed or (changing(its) and s.without != f"{name}_needs_no_lock"):
        return
    if name == "middle" and not has_first_pass and s.without != "middle_follows_first_pass":
        return
    if name == "second_pass":
        if not has_first_pass and s.without != "passes_do_not_overlap":
            return
        is_early = me.middle is not None and me.middle not in me.confirmed
        if is_early and s.without != "second_pass_follows_middle":
            return
    is_stale = is_first or s.without == f"{name}_is_linearizable"
    if not is_stale:
        after = after._replace(seen=me.seen or frozenset([s.truth]))
    if key == me.compared and not its.value:
        if not is_stale or s.without == "only_linearizable_reads_fail":
            yield f"{name} of {key} fails", s, after._replace(step="fail")
            return
    if name == "second_pass":
        assert noted
        if is_unchanged(s, its, *noted):
            after = after._replace(noted=me.noted)
        elif s.without != "change_repeats_second_pass":
            after = after._replace(has_changed=True)
    confirmed = me.confirmed if is_first else me.confirmed | {key}
    yield f"{name} of {key}", s, after._replace(confirmed=confirmed)


def get_many(s: State, me: GetMany, _: int) -> Moves:
    seen = me.seen or frozenset([s.truth])
    if me.step == "fail":
        assert me.compared is not None
        if all(truth[me.compared] for truth in seen):
            raise Fault("a comparison fails, although it was true all the time")
        yield "fails", s, GetMany(step="over")
    elif me.step == "over":
        return
    elif len(me.confirmed) < len(KEYS):
        for key in KEYS:
            yield from read_range(s, me, key)
    elif me.has_changed:
        yield "repeats", s, me._replace(confirmed=frozenset(), has_changed=False)
    else:
        require_seen(seen, {key: noted[0] for key, noted in enumerate(me.noted) if noted})
        yield "responds", s, GetMany(step="over")


ROLES: dict[type, Any] = {Txn: transact, Get: get, GetMany: get_many}


def explore(values: tuple[Value, ...], actors: list[Any], without: str | None = None) -> str | None:
    """Breadth first. Returns the shortest trace to a fault, or None."""
    ranges = tuple(Range(value, int(bool(value))) for value in values)
    states = [State(ranges, values, tuple(actors), without)]
    known, came, has_ended = set(states), [(0, "")], False
    for number, s in enumerate(states):
        try:
            if all(actor.step == "over" for actor in s.actors):
                has_ended = True
                if tuple(its.value for its in s.ranges) != s.truth:
                    raise Fault("the data differ from the truth")
            for i, me in enumerate(s.actors):
                for text, t, after in ROLES[type(me)](s, me, i):
                    if (t := t._replace(actors=put(t.actors, [i], after))) not in known:
                        known.add(t)
                        states.append(t)
                        came.append((number, f"{text} ({getattr(me, 'name', 'reader')})"))
        except Fault as fault:
            return str(trace_to(number, came, fault))
    assert has_ended
    return None


def both(name: str, at_a: str, at_b: str, **options: Any) -> Txn:
    return Txn(name, ((A, at_a), (B, at_b)), **options)


def alone(name: str, key: int, operation: str) -> Txn:
    return Txn(name, ((key, operation),), short=True)


FULL, EMPTY, HALF = (INITIAL, INITIAL), (MISSING, MISSING), (INITIAL, MISSING)
T_PUTS, T_ADDS, U_ADDS = both("T", PUT, PUT), both("T", ADD, ADD), both("U", ADD, ADD)
SHORT_ADDS = U_ADDS._replace(short=True)
COMPARES = both("C", PUT, PUT, compared=B)
LEARNS = COMPARES._replace(step="learn")
CREATES = COMPARES._replace(expected=MISSING, etag=0)
SCENARIOS: dict[str, tuple[tuple[Value, ...], list[Any]]] = {
    "write skew": (FULL, [both("T", READ, PUT), both("U", PUT, READ), both("V", READ, READ)]),
    "adds": (FULL, [T_ADDS, both("U", READ, ADD), both("V", ADD, PUT, short=True)]),
    "commands": (FULL, [both("T", READ, ADD), alone("P", A, PUT), alone("Q", B, ADD), Get(B)]),
    "get of a counter": (FULL, [T_ADDS, SHORT_ADDS, alone("P", B, ADD), Get(B)]),
    "get after a put": (FULL, [T_PUTS, U_ADDS, alone("P", B, ADD), Get(B)]),
    "two passes": (FULL, [T_PUTS, SHORT_ADDS, GetMany()]),
    "two passes and adds": (FULL, [T_ADDS, alone("P", A, ADD), alone("Q", B, ADD), GetMany()]),
    "deletion": (FULL, [both("T", DELETE, PUT), GetMany()]),
    "come and gone": (
        EMPTY,
        [both("T", PUT, PUT, short=True), alone("P", A, DELETE), alone("Q", B, DELETE), GetMany()],
    ),
    "middle": (FULL, [T_PUTS, SHORT_ADDS, alone("P", B, PUT), GetMany(middle=B)]),
    "false comparison": (FULL, [T_PUTS, alone("P", B, DELETE), GetMany(compared=B)]),
    "early failure": (FULL, [T_PUTS, alone("P", B, DELETE), LEARNS]),
    "early failure and adds": (FULL, [SHORT_ADDS, alone("P", B, ADD), LEARNS]),
    "creation": (HALF, [alone("P", B, PUT), alone("Q", B, DELETE), CREATES]),
    "retry": (FULL, [COMPARES._replace(token=True)] * 2 + [alone("P", B, PUT)]),
    "short retry": (
        FULL, [COMPARES._replace(token=True, short=short) for short in (True, False)]
        + [alone("P", B, PUT)],
    ),
    "retry of a creation": (FULL, [CREATES._replace(token=True)] * 2 + [alone("P", B, DELETE)]),
}
# Each rule with a scenario that needs it.
RULES = {
    "reads_exclude_writes": "write skew",
    "reads_exclude_adds": "adds",
    "adds_exclude_writes": "adds",
    "commands_meet_locks": "commands",
    "get_waits": "get after a put",
    "get_waits_for_later_adds": "get of a counter",
    "every_get_checks_for_adds": "get after a put",
    "first_pass_needs_no_lock": "two passes",
    "second_pass_needs_no_lock": "two passes",
    "second_pass_is_linearizable": "two passes",
    "passes_do_not_overlap": "two passes",
    "etags_confirm": "two passes",
    "change_repeats_second_pass": "two passes",
    "same_keys_exist": "deletion",
    "history_confirms_missing_keys": "come and gone",
    "middle_needs_no_lock": "middle",
    "middle_is_linearizable": "middle",
    "middle_follows_first_pass": "middle",
    "second_pass_follows_middle": "middle",
    "only_linearizable_reads_fail": "false comparison",
    "only_higher_etags_fail": "early failure",
    "add_gets_revision_of_finish": "early failure and adds",
    "absence_does_not_fail_early": "creation",
    "failure_finds_response": "retry",
    "failure_is_recorded": "retry of a creation",
    "commit_finds_failure": "retry of a creation",
}


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_SharedReads_HaveNoFault(scenario: str) -> None:
    trace = explore(*SCENARIOS[scenario])
    assert trace is None, trace


@pytest.mark.parametrize("rule", RULES)
def test_SharedReads_WithoutARule_HaveAFault(rule: str) -> None:
    trace = explore(*SCENARIOS[RULES[rule]], without=rule)
    print(trace)
    assert trace
