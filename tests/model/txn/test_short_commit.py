"""The short commit, as an addition to the model in test_protocol.py.

A first attempt has no begin. It locks all ranges but the home's, and then sends one `decide` to the
home. Since there is no pending record that an abort could remove, the home's ticket floor is what
keeps an aborted attempt from committing. After a refusal the coordinator becomes an ordinary `Txn`.
With "again" among the spare events, it may make one more short attempt first.

A coordinator may take any ticket. The second one tries a lower, the same and a higher one.
"""

import pytest
from test_protocol import (
    APART, BRANCHES, COUNTS, GUESTS, KEYS, LEFT, READS_ONLY, RIGHT, ROLES, A, B, C,
    Backup, Decision, Fault, Put, Read, TicketId, Txn,
    abort, branch_of, by_range, explore, finishing, happen, key_locks, lock, named_keys,
    next_revision, put, require_current, send, set_record, span_locks, spend,
)


class Short(Txn):
    """A coordinator in its first attempt. While it locks, `todo` has the parts that are left."""

    __slots__ = ()


def short(txn):
    return Short(*txn)._replace(step="plan")


def refusal_of(s, id_, keys, txn):
    # A key that is behind the idempotency horizon is refused as well, so it counts as known.
    if txn.name in s.tokens and s.without != "token_at_decide":
        return "replayed"
    if id_ in dict(s.records) and s.without != "decide_checks_record":
        return "ended"
    if id_.ticket <= s.floors[id_.home] and s.without != "decide_checks_floor":
        return "ended"
    if s.fences[id_.home] and s.without != "decide_checks_fence":
        return "fenced"
    checked = named_keys(txn, keys) if s.without == "decide_checks_its_spans" else keys
    if key_locks(s, checked) and s.without != "decide_checks_locks":
        return "locked"
    if span_locks(s, checked) and s.without != "decide_checks_span_locks":
        return "locked"
    return None


def decide(s, id_, keys, txn):
    """`keys` is the home's part. `txn` has the locks and the reads of all other parts."""
    if len(by_range(s, keys)) > 1:
        return s, "moved"
    if refusal := refusal_of(s, id_, keys, txn):
        return s if s.without == "refusal_aborts" else abort(s, id_)[0], refusal
    reads = txn.reads + tuple((key, s.data[key]) for key in keys)
    require_current(s, txn.name, reads)
    decision = Decision(branch_of(txn, reads), txn.parts)
    written = txn.writes[decision.branch] if txn.writes else txn.keys
    s = happen(next_revision(s, id_.home)[0], txn.name, written)
    s = s._replace(data=put(s.data, set(keys) & set(written), txn.name))
    s = s._replace(tokens=s.tokens | {txn.name})
    return s if s.without == "decide_writes_record" else set_record(s, id_, decision), decision


def plan(s, me):
    others = tuple(part for part in by_range(s, me.keys) if me.keys[0] not in part)
    place = next(i for i, actor in enumerate(s.actors) if actor is me)
    nonce = 0 if s.without == "id_has_nonce" else place
    # One ticket stays fixed, because only the order of the two matters.
    for ticket in (1, 2, 3) if place else (2,):
        id_ = TicketId(me.keys[0], ticket, nonce)
        yield f"takes ticket {ticket}", s, me._replace(step="prepare", id=id_, todo=others)


def ending(s, me, step, decision=None):
    locked = by_range(s, [key for key, _ in me.parts])
    return me._replace(step=step, decision=decision, parts=(), reads=(), todo=locked)


def lock_others(s, me):
    request = Txn(me.name, me.keys, writes=me.writes, span=me.span)
    for keys in me.todo:
        for t, answer in send(s, lock, me.id, keys, request):
            if answer == "locked" and s.without == "first_attempt_never_waits":
                continue
            # No decide has been sent, so the locks are dropped without asking the home.
            if isinstance(answer, str):
                yield f"lock {keys}: {answer}", t, ending(t, me, "drop")
                continue
            if "lose" in t.spare:
                yield f"?lock {keys}, unanswered", spend(t, "lose"), ending(t, me, "drop")
            parts, reads = (tuple(sorted(a + b)) for a, b in zip((me.parts, me.reads), answer[1:]))
            todo = tuple(part for part in me.todo if part != keys)
            yield f"lock {keys}", t, me._replace(parts=parts, reads=reads, todo=todo)


def plan_again(s, me):
    yield "begins instead", s, Txn(*me)._replace(step=Txn(me.name, ()).step)
    others = tuple(part for part in by_range(s, me.keys) if me.keys[0] not in part)
    for ticket in (1, 3) if "again" in s.spare else ():
        retry = me._replace(step="prepare", id=TicketId(me.keys[0], ticket, -1), todo=others)
        yield f"?stays short with ticket {ticket}", spend(s, "again"), retry


def after_decide(s, me, answer):
    if isinstance(answer, Decision):
        return ending(s, me, "complete", answer)
    # Only these two refusals prove that no copy of the decide has committed or will commit.
    if answer in ("locked", "fenced") or s.without == f"{answer}_asks_home":
        return ending(s, me, "drop")._replace(token=me.token or answer not in ("locked", "fenced"))
    return ending(s, me, "settle")._replace(token=me.token or s.without != "retry_keeps_token")


def send_decide(s, me):
    keys = tuple(sorted(set(me.keys) - {key for key, _ in me.parts}))
    command = (decide, me.id, keys, me)
    for t, answer in send(s, *command):
        if answer == "locked" and s.without == "first_attempt_never_waits":
            continue
        yield f"decide: {answer}", t, after_decide(t, me, answer)
        if "lose" in t.spare:
            t = spend(t, "lose")
            yield f"?decide: {answer}, unanswered", t, after_decide(t, me, "silence")
            yield f"?decide: {answer}, to be sent again", t, me
    if "lose" in s.spare and "copy" in s.spare:
        t = spend(spend(s, "lose"), "copy")._replace(copy=command)
        yield "?decide is delayed", t, after_decide(t, me, "silence")


def coordinate(s, me):
    over = Txn(me.name, (), step="over")
    if "crash" in s.spare:
        yield "?dies", spend(s, "crash"), over
    if me.step == "plan":
        yield from plan(s, me)
    elif me.step == "plan again":
        yield from plan_again(s, me)
    elif me.step == "prepare":
        yield from lock_others(s, me) if me.todo else send_decide(s, me)
    elif me.step == "settle":
        for t, found in send(s, abort, me.id):
            step = "complete" if found else "drop"
            yield f"abort finds {found}", t, me._replace(step=step, decision=found)
    elif me.step == "complete":
        yield from finishing(s, me, over)
    else:
        if me.name in s.done and not me.token:
            raise Fault(f"{me.name} counts as not applied, but it was")
        again = Txn(me.name, me.keys, me.token, me.compared, me.writes, me.span, ordered=True)
        if "again" in s.spare:
            again = Short(*again)._replace(step="plan again")
        yield from finishing(s, me, again)


TRANSFER, BACKWARDS = short(Txn("T", (A, C))), short(Txn("T", (C, A)))
RETRIED = Txn("T", (C, A), token=True)
SCENARIOS = {
    "write": (RIGHT, [short(Txn("T", KEYS)), Put("W", (C,))], "crash copy suspect"),
    "lost response": (APART, [TRANSFER], "crash copy lose suspect"),
    "short again after silence": (APART, [TRANSFER], "again copy lose"),
    "short again after a lock": (APART, [TRANSFER, Txn("U", (A, B))], "again suspect"),
    "boundaries": (RIGHT, [BACKWARDS], "crash suspect split merge"),
    "late decide and boundaries": (RIGHT, [BACKWARDS], "copy lose split merge"),
    "home divides": (LEFT, [short(Txn("T", KEYS))], "copy split merge"),
    "lost idempotency key": (APART, [TRANSFER], "copy amnesia"),
    "same home": (APART, [TRANSFER, short(Txn("U", (A, B)))], "suspect"),
    "opposite homes": (APART, [TRANSFER, short(Txn("U", (C, A)))], "crash"),
    "both protocols": (APART, [TRANSFER, Txn("U", (A, B))], "copy"),
    "both protocols and sweeper": (APART, [TRANSFER, Txn("U", (C, A))], "crash suspect"),
    "idempotency key": (LEFT, [short(RETRIED), short(RETRIED)], "lose"),
    "retry on an old node": (LEFT, [short(RETRIED), RETRIED], "crash lose"),
    "backup": (LEFT, [TRANSFER, Backup()], "crash expire merge"),
    "backup and late decide": (LEFT, [TRANSFER, Backup()], "copy lose"),
    "branches": (RIGHT, [short(BRANCHES), Put("W", (C,)), Read((B, C))], "crash split"),
    "only reads": (LEFT, [TRANSFER, Txn("R", (C, A), writes=READS_ONLY)], "suspect"),
    "count": (RIGHT, [short(COUNTS), Put("W", (C,))], "crash suspect split"),
    "count at home": (LEFT, [short(GUESTS[0]), Txn("U", (C, B))], "crash"),
    "insert at home": (APART, [short(COUNTS._replace(keys=(A, B), span=(B,))),
                               short(Txn("U", (B, C)))], "crash"),
    "last seat": (LEFT, [short(guest) for guest in GUESTS], "crash merge"),
}
RULES = {
    "id_has_nonce": "same home",
    "first_attempt_never_waits": "opposite homes",
    "token_at_decide": "idempotency key",
    "decide_checks_record": "lost idempotency key",
    "decide_checks_floor": "write",
    "decide_checks_fence": "backup",
    "decide_checks_locks": "both protocols",
    "decide_checks_span_locks": "insert at home",
    "decide_checks_its_spans": "count at home",
    "decide_writes_record": "write",
    "refusal_aborts": "both protocols",
    "abort_raises_floor": "write",
    "forget_raises_floor": "lost idempotency key",
    "floor_only_rises": "same home",
    "split_copies_floor": "boundaries",
    "merge_keeps_floor": "boundaries",
    "silence_asks_home": "lost response",
    "replayed_asks_home": "lost response",
    "moved_asks_home": "home divides",
    "retry_keeps_token": "lost response",
}
WITH_SHORT = {**ROLES, Short: coordinate}


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_ShortCommit_HasNoFault(scenario):
    trace = explore(*SCENARIOS[scenario], roles=WITH_SHORT)
    assert trace is None, trace


@pytest.mark.parametrize("rule", RULES)
def test_ShortCommit_WithoutARule_HasAFault(rule):
    trace = explore(*SCENARIOS[RULES[rule]], without=rule, roles=WITH_SHORT)
    print(trace)
    assert trace
