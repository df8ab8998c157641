"""An exhaustive model of transactions across ranges (src/keyspace/txn/README.md).

A range is one linearizable state machine, which is what Raft gives. There are three keys and no
clock. At any step, as often as a scenario's `spare` allows: a border comes or goes, a coordinator
dies, a command is executed again later, the answer to a commit is lost, a fence runs out, the
sweeper suspects a coordinator that still runs.

`truth` is a store without ranges, in which a transaction happens at its commit entry. Whatever a
client sees must have been the truth at one moment of its request. Where nothing can move any more,
no client waits, no lock or record is left, and the data equal the truth. Such an end can be
reached from every state without further faults.

A count is modeled as a read of each key of its span, where a key with its initial value does not
exist. test_short_commit.py adds the first attempt that has no begin.
"""

from collections import defaultdict, namedtuple
from itertools import groupby

import pytest

KEYS = A, B, C = 0, 1, 2
NOTHING = (None,) * len(KEYS)
INITIAL = "-"

State = namedtuple(
    "State",
    "data truth locks spans records tokens done ranges revs floors fences actors copy spare "
    "without",
)
# An id is a TicketId, or the home key and the revision of the begin entry.
TicketId = namedtuple("TicketId", "home ticket nonce")
Lock = namedtuple("Lock", "id rev value effects")  # `effects` has one per branch.
SpanLock = namedtuple("SpanLock", "id rev keys")  # It is a row under its first key.
Decision = namedtuple("Decision", "branch parts")  # A part is a key and the revision of its lock.
# keys[0] is the home. The first branch is taken if the key `compared` has its initial value.
# `writes` has the keys that each branch writes; None stands for all. `span` has those of `keys`
# that are counted, and the first branch also requires that none of them exists.
Txn = namedtuple(
    "Txn",
    "name keys token compared writes span step ordered id parts reads todo decision seen",
    defaults=(False, None, None, (), "begin", False, None, (), (), (), None, frozenset()),
)
# Any write of one range. With a `span`, it is a transaction that also counts.
Put = namedtuple("Put", "name keys span step", defaults=((), "send"))
# One key or a page. If `whole`, a transaction of one range that only reads.
Read = namedtuple("Read", "keys whole step index seen", defaults=(False, "ask", 0, frozenset()))
Sweeper = namedtuple("Sweeper", "step id decision todo", defaults=("idle", None, None, ()))
Backup = namedtuple(
    "Backup", "step fences views seen", defaults=("cut", NOTHING, NOTHING, frozenset())
)
READS_ONLY = ((), ())


class Fault(Exception):
    pass


def put(row, keys, value):
    return tuple(value if i in keys else old for i, old in enumerate(row))


def by_range(s, keys):
    return tuple(tuple(part) for _, part in groupby(sorted(keys), lambda key: s.ranges[key]))


def around(s, key):
    return tuple(k for k in KEYS if s.ranges[k] == s.ranges[key])


def next_revision(s, key):
    return s._replace(revs=put(s.revs, around(s, key), s.revs[key] + 1)), s.revs[key] + 1


def spend(s, what):
    at = s.spare.index(what)
    return s._replace(spare=s.spare[:at] + s.spare[at + 1:])


def happen(s, name, keys):
    """The moment of a write. Readers that are under way may see it."""
    if name in s.done:
        raise Fault(f"{name} is executed twice")
    truth = put(s.truth, keys, name)
    actors = tuple(
        a._replace(seen=a.seen | {truth}) if getattr(a, "seen", None) else a for a in s.actors
    )
    return s._replace(truth=truth, done=s.done | {name}, actors=actors)


def require_seen(reader, reads):
    if not any(all(truth[key] == value for key, value in reads) for truth in reader.seen):
        raise Fault(f"a read returns {reads}, which was never true meanwhile")


def set_record(s, id_, record):
    """A record is "pending" or a Decision. None removes it."""
    rest = frozenset(each for each in s.records if each[0] != id_)
    return s._replace(records=rest if record is None else rest | {(id_, record)})


def require_current(s, name, reads):
    if any(s.truth[key] != value for key, value in reads):
        raise Fault(f"{name} commits, but what it has read has changed")


def branch_of(txn, reads):
    return int(any(value != INITIAL for key, value in reads if key in (txn.compared, *txn.span)))


def named_keys(txn, keys):
    """Leaves out the keys that are only counted."""
    return [k for k in keys if k not in txn.span or any(k in each for each in txn.writes)]


def key_locks(s, keys):
    return [s.locks[key] for key in keys if s.locks[key]]


def span_locks(s, keys):
    """A range sees only the rows under its own keys."""
    return [
        span for span in sorted(s.spans)
        if any(k in span.keys and s.ranges[k] == s.ranges[span.keys[0]] for k in keys)
    ]


def raise_floor(s, id_):
    if not isinstance(id_, TicketId):
        return s
    floor = id_.ticket if s.without == "floor_only_rises" else max(id_.ticket, s.floors[id_.home])
    return s._replace(floors=put(s.floors, around(s, id_.home), floor))


# -- The steps. Each returns a state and an answer.


def lock(s, id_, keys, txn):
    """Without an id this is `begin`: it also makes the record, and may name no keys."""
    home = txn.keys[0]
    named = keys + (home,) * (id_ is None)
    if len(by_range(s, named)) > 1:
        return s, "moved"
    if s.fences[named[0]] and s.without != "backup_fence":
        return s, "fenced"
    if id_ is None and s.without == "id_is_a_revision":
        id_ = (home, txn.name, txn.ordered)
        s = s if id_ in dict(s.records) else set_record(s, id_, "pending")
    met = key_locks(s, named_keys(txn, keys) if s.without == "lock_refuses_span" else keys)
    met += [] if s.without == "span_refuses_locks" else span_locks(s, keys)
    if any(held.id != id_ for held in met):
        return s, "locked"
    own = [held.rev for held in met]
    s, rev = (s, own[0]) if own else next_revision(s, named[0])
    if id_ is None:
        id_ = (home, rev)
        s = set_record(s, id_, "pending")
    counted = tuple(key for key in keys if key in txn.span)
    if counted and not own:
        s = s._replace(spans=s.spans | {SpanLock(id_, rev, counted)})
    for key in () if own else named_keys(txn, keys):
        effects = tuple(key in written for written in txn.writes or (keys, keys))
        if any(effects) or s.without != "compared_keys_are_locked":
            s = s._replace(locks=put(s.locks, [key], Lock(id_, rev, txn.name, effects)))
    return s, (id_, tuple((k, rev) for k in keys), tuple((k, s.data[k]) for k in keys))


def finish(s, id_, keys, decision):
    if len(by_range(s, keys)) > 1:
        if s.without != "finish_owns_all":
            return s, "moved"
        keys = by_range(s, keys)[0]
    for span in s.spans:
        is_own = span.id == id_ or s.without == "finish_keeps_foreign_spans"
        if is_own and span.keys[0] in keys and s.without != "finish_drops_spans":
            s = s._replace(spans=s.spans - {span})
    for key in keys:
        if not (held := s.locks[key]) or held.id != id_:
            continue
        if decision and ((key, held.rev) in decision.parts or s.without == "finish_names_revision"):
            if held.effects[0 if s.without == "finish_names_branch" else decision.branch]:
                s = s._replace(data=put(s.data, [key], held.value))
        s = s._replace(locks=put(s.locks, [key], None))
    return s, "ok"


def commit(s, id_, decision, txn):
    record = dict(s.records).get(id_)
    if isinstance(record, Decision):
        return s, "committed"
    if record is None and s.without != "commit_needs_record":
        return s, "gone"
    if txn.token and txn.name in s.tokens and s.without != "token_at_commit":
        return abort(s, id_)[0], "replayed"
    require_current(s, txn.name, txn.reads)
    s = happen(s, txn.name, txn.writes[decision.branch] if txn.writes else txn.keys)
    s = set_record(s, id_, decision)
    if txn.token:
        s = s._replace(tokens=s.tokens | {txn.name})
    return finish(s, id_, around(s, id_[0]), decision)[0], "committed"


def abort(s, id_):
    """Answers with the record that it has found."""
    record = dict(s.records).get(id_)
    if isinstance(record, Decision):
        return s, record
    if s.without != "abort_raises_floor":
        s = raise_floor(s, id_)
    return finish(set_record(s, id_, None), id_, around(s, id_[0]), None)[0], record


def forget(s, id_):
    if s.without != "forget_raises_floor":
        s = raise_floor(s, id_)
    return set_record(s, id_, None), "ok"


def cut(s, key):
    keys = around(s, key)
    if not s.fences[key]:
        s, rev = next_revision(s, key)
        s = s._replace(fences=put(s.fences, keys, rev))
    is_free = s.without == "backup_waits_for_locks" or not any(s.locks[k] for k in keys)
    return s, keys if is_free else ()


def send(s, *command):
    """The command is executed now. A copy of it may stay in the network."""
    s, answer = command[0](s, *command[1:])
    yield s, answer
    if "copy" in s.spare:
        yield spend(s, "copy")._replace(copy=command), answer


# -- Who sends them. Each yields a text, a state and itself. A text that begins with "?" is a fault:
# it is allowed, but no progress may depend on it.


def finishing(s, me, end):
    """The end of a transaction, for its coordinator and the sweeper alike."""
    if me.todo:
        for t, answer in send(s, finish, me.id, me.todo[0], me.decision):
            rest = by_range(t, me.todo[0]) if answer == "moved" else ()
            yield f"finish {me.todo[0]}: {answer}", t, me._replace(todo=rest + me.todo[1:])
        if s.without == "forget_comes_last" and me.decision and me.id in dict(s.records):
            yield "forget", forget(s, me.id)[0], me
    elif me.decision:
        for t, _ in send(s, forget, me.id):
            yield "forget", t, end
    else:
        yield "ends", s, end


def take_locks(s, me, over):
    """The first attempt locks in any order and never waits. The second ascends, and waits."""
    waits = me.ordered or s.without == "wait_only_in_order"
    parts = by_range(s, set(me.keys) - {key for key, _ in me.parts})
    choices = parts[:1] if me.ordered else parts
    if me.step == "begin":
        at_home = next(part for part in parts if me.keys[0] in part)
        choices = [at_home if at_home in choices else ()]
    if me.writes == READS_ONLY and not me.seen:
        me = me._replace(seen=frozenset([s.truth]))
    request = Txn(me.name, me.keys, writes=me.writes, span=me.span, ordered=me.ordered)
    for keys in choices:
        for t, answer in send(s, lock, me.id, keys, request):
            text = f"{me.step} {keys}"
            if answer == "locked" and (waits or me.step == "begin"):
                continue
            if answer in ("locked", "fenced"):
                yield f"{text}: {answer}", t, me._replace(step="abort") if me.id else over
                continue
            held, reads = (tuple(sorted(a + b)) for a, b in zip((me.parts, me.reads), answer[1:]))
            step = "commit" if len(held) == len(me.keys) else "lock"
            yield text, t, me._replace(step=step, id=answer[0], parts=held, reads=reads)


def ending(s, me, step, decision=None):
    return me._replace(step=step, decision=decision, parts=(), reads=(), todo=by_range(s, me.keys))


def send_commit(s, me):
    decision = Decision(branch_of(me, me.reads), me.parts)
    request = Txn(me.name, me.keys, me.token, writes=me.writes, reads=me.reads)
    for t, answer in send(s, commit, me.id, decision, request):
        if "lose" in t.spare:
            yield f"commit: {answer}, but unanswered", spend(t, "lose"), me._replace(step="unsure")
        # After a lost answer, "gone" may mean committed and forgotten.
        is_sure = me.step == "commit" or s.without == "unsure_stays_unknown"
        step = "retry" if answer == "gone" and is_sure else "finish"
        known = decision if answer == "committed" else None
        yield f"commit: {answer}", t, ending(s, me, step, known)


def coordinate(s, me):
    if me.step == "over":
        return
    over = Txn(me.name, (), step="over")
    if "crash" in s.spare:
        yield "?dies", spend(s, "crash"), over
    if me.step in ("begin", "lock"):
        yield from take_locks(s, me, over)
    elif me.step == "abort" or (me.step == "commit" and me.writes == READS_ONLY):
        for t, found in send(s, abort, me.id):
            counts = me.step == "commit" and (found or s.without == "reads_need_record")
            if counts:
                require_seen(me, me.reads)
            after = ending(s, me._replace(seen=frozenset()), "finish" if counts else "retry")
            yield f"abort finds {found}", t, after
    elif me.step in ("commit", "unsure"):
        yield from send_commit(s, me)
    else:
        if me.step == "retry" and me.name in s.done and not me.token:
            raise Fault(f"{me.name} counts as not applied, but it was")
        again = Txn(me.name, me.keys, me.token, me.compared, me.writes, me.span, ordered=True)
        yield from finishing(s, me, again if me.step == "retry" and not me.ordered else over)


def write(s, me):
    if me.step == "over":
        return
    met = key_locks(s, me.keys if s.without == "counts_wait" else me.keys + me.span)
    met += [] if s.without == "span_refuses_writes" else span_locks(s, me.keys + me.span)
    if len(by_range(s, me.keys + me.span)) > 1:
        yield "is refused", s, me._replace(step="over")
    elif s.without == "writes_wait" or not met:
        require_current(s, me.name, [(key, s.data[key]) for key in me.span])
        t = happen(s, me.name, me.keys)._replace(data=put(s.data, me.keys, me.name))
        yield "writes", t, me._replace(step="over")


def read(s, me):
    if me.step == "ask":
        asked = me._replace(step="read", index=s.revs[me.keys[0]], seen=frozenset([s.truth]))
        yield "gets its read index", s, asked
    if me.step != "read":
        return
    keys = by_range(s, me.keys)[0]
    changing = [key for key in keys if s.locks[key] and any(s.locks[key].effects)]
    older = [key for key in changing if s.locks[key].rev <= me.index]
    if me.whole:
        if older if s.without == "whole_reads_wait" else changing:
            return
    elif s.without == "page_ends_at_lock":
        if older:
            return
    elif keys[0] in older and s.without != "reads_wait":
        return
    elif changing:
        keys = keys[:max(1, keys.index(changing[0]))]
    require_seen(me, [(key, s.data[key]) for key in keys])
    yield "reads", s, Read((), step="over")


def sweep(s, me):
    if s.without == "sweeper":
        return
    if me.step != "idle":
        yield from finishing(s, me, Sweeper())
        return
    running = {actor.id for actor in s.actors if isinstance(actor, Txn)}
    found = {(held.id, (key,)) for key, held in enumerate(s.locks) if held}
    if s.without != "sweeper_sees_spans":
        found |= {(span.id, span.keys[:1]) for span in s.spans}
    for id_, keys in sorted(found | {(id_, ()) for id_, _ in s.records}):
        if id_ in running and "suspect" not in s.spare:
            continue
        t, mark = (spend(s, "suspect"), "?") if id_ in running else (s, "")
        if keys and s.without == "sweeper_asks_home":
            yield f"{mark}drops the lock on {keys}", finish(t, id_, keys, None)[0], me
            continue
        for u, record in send(t, abort, id_):
            after = Sweeper("finish", id_, None, (keys,) if keys else ())
            if isinstance(record, Decision):
                after = Sweeper("finish", id_, record, by_range(s, [k for k, _ in record.parts]))
            yield f"{mark}abort {id_} for {keys}", u, after


def save(s, me):
    if me.step == "cut":
        for key, *_ in by_range(s, [k for k in KEYS if me.views[k] is None]):
            for t, keys in send(s, cut, key):
                new = [k for k in keys if me.views[k] is None]
                views = tuple(t.data[k] if k in new else me.views[k] for k in KEYS)
                fences = put(me.fences, new, t.fences[key])
                step = "cut" if None in views else "uncut"
                after = Backup(step, fences, views, me.seen or frozenset([s.truth]))
                if (t, after) != (s, me):
                    yield f"cut at {key}: {keys}", t, after
    elif me.step == "uncut":
        for key, *_ in by_range(s, [k for k in KEYS if me.fences[k]]):
            keys = around(s, key)
            t, fences = s._replace(fences=put(s.fences, keys, None)), put(me.fences, keys, None)
            has_stood = all(s.fences[k] == me.fences[k] for k in keys)
            if not has_stood and s.without != "backup_checks_fence":
                yield f"uncut at {key}: the fence has not stood", t, Backup("over")
            elif any(fences):
                yield f"uncut at {key}", t, me._replace(fences=fences)
            else:
                require_seen(me, list(enumerate(me.views)))
                yield "is complete", t, Backup("over")


ROLES = {Txn: coordinate, Put: write, Read: read, Sweeper: sweep, Backup: save}


def divide_spans(s):
    return frozenset(
        span._replace(keys=part) for span in s.spans for part in by_range(s, span.keys)
    )


def surroundings(s):
    if s.tokens and "amnesia" in s.spare:
        yield "?the idempotency keys are lost", spend(s, "amnesia")._replace(tokens=frozenset())
    if s.copy:
        late = s.copy[0](s._replace(copy=None), *s.copy[1:])[0]
        yield f"a copy of {s.copy[0].__name__}{s.copy[1:3]} arrives", late
    if "expire" in s.spare or all(a.step == "over" for a in s.actors if isinstance(a, Backup)):
        for part in by_range(s, [key for key in KEYS if s.fences[key]]):
            t = spend(s, "expire") if "expire" in s.spare else s
            yield f"?the fence of {part} runs out", t._replace(fences=put(s.fences, part, None))
    for key in (B, C):
        both = around(s, key - 1) + around(s, key)
        upper = [k for k in around(s, key) if k >= key]
        t = s._replace(fences=put(s.fences, both, None))
        if s.ranges[key] == s.ranges[key - 1] and "split" in s.spare:
            t = spend(t, "split")._replace(ranges=put(s.ranges, upper, key))
            if s.without == "revisions_continue":
                t = t._replace(revs=put(s.revs, upper, 0))
            if s.without == "locks_go_with_keys":
                t = t._replace(locks=put(s.locks, upper, None))
            if s.without != "split_divides_spans":
                t = t._replace(spans=divide_spans(t))
            if s.without == "split_copies_floor":
                t = t._replace(floors=put(s.floors, upper, 0))
            yield f"?split at {key}", t
        elif s.ranges[key] != s.ranges[key - 1] and "merge" in s.spare:
            t = spend(t, "merge")._replace(ranges=put(s.ranges, both, s.ranges[key - 1]))
            revs = put(s.revs, both, max(s.revs[key - 1], s.revs[key]))
            floor = max(s.floors[key - 1], 0 if s.without == "merge_keeps_floor" else s.floors[key])
            yield f"?merge at {key}", t._replace(revs=revs, floors=put(s.floors, both, floor))


def moves(s, roles):
    for i, me in enumerate(s.actors):
        for text, t, after in roles[type(me)](s, me):
            who = getattr(me, "name", type(me).__name__)
            yield f"{text} ({who})", t._replace(actors=put(t.actors, [i], after))
    yield from surroundings(s)


def check_end(s):
    if any(actor.step not in ("over", "idle") for actor in s.actors):
        raise Fault("a client waits for ever")
    if any(s.locks) or s.spans or s.records:
        raise Fault("a lock or a record stays for ever")
    if s.data != s.truth:
        raise Fault(f"the data end as {s.data} instead of {s.truth}")


def trace_to(number, came, fault):
    trace = [str(fault)]
    while number:
        number, text = came[number]
        trace.append(text)
    return "\n".join(reversed(trace))


def explore(ranges, actors, spare, without=None, roles=ROLES):
    """Breadth first. Returns the shortest trace to a fault, or None."""
    data, none, zeros = (INITIAL,) * len(KEYS), frozenset(), (0,) * len(KEYS)
    start = State(
        data, data, NOTHING, none, none, none, none, ranges, zeros, zeros, NOTHING,
        (*actors, Sweeper()), None, tuple(spare.split()), without,
    )
    states, numbers, came = [start], {start: 0}, [None]
    sources, can_end = defaultdict(list), []
    for number, s in enumerate(states):
        is_end = True
        try:
            for text, t in moves(s, roles):
                target = numbers.setdefault(t, len(states))
                if target == len(states):
                    states.append(t)
                    came.append((number, text))
                if text[0] != "?":
                    is_end = False
                    sources[target].append(number)
            if is_end:
                check_end(s)
                can_end.append(number)
        except Fault as fault:
            return trace_to(number, came, fault)
    for number in can_end:
        can_end += sources.pop(number, ())
    endless = set(range(len(states))).difference(can_end)
    return trace_to(min(endless), came, "the work never ends") if endless else None


APART, LEFT, RIGHT = (0, 1, 2), (0, 0, 2), (0, 1, 1)  # The range of each key.
BRANCHES = Txn("T", KEYS, compared=C, writes=((A,), (B,)))
COUNTS = Txn("T", KEYS, writes=((A,), ()), span=(B, C))
# Each creates its key only if no key exists.
GUESTS = [Txn(name, KEYS, writes=((key,), ()), span=KEYS) for name, key in (("T", A), ("U", C))]
SCENARIOS = {
    "write": (RIGHT, [Txn("T", KEYS), Put("W", (C,))], "crash copy suspect split"),
    "prefix delete": (LEFT, [Txn("T", (B, C)), Put("W", (A, B))], "crash suspect split merge"),
    "late begin": (LEFT, [Txn("T", (B, C)), Put("W", (C,))], "copy suspect split"),
    "lost answer": (APART, [Txn("T", (C, A))], "crash copy lose suspect suspect merge"),
    "read": (RIGHT, [Txn("T", (A, B)), Put("W", (C,)), Read((B, C))], "crash suspect split merge"),
    "page": (RIGHT, [Txn("T", (A, C)), Put("W", (B,)), Read((B, C))], "crash split"),
    "two transactions": (APART, [Txn("T", (A, C)), Txn("U", (C, B, A))], "crash suspect merge"),
    "idempotency key": (LEFT, [Txn("T", (C, A), token=True)] * 2, "crash lose suspect"),
    "backup": (LEFT, [Txn("T", (B, C)), Backup()], "crash copy expire"),
    "backup and borders": (LEFT, [Txn("T", (B, C)), Backup()], "split merge"),
    "branches": (RIGHT, [BRANCHES, Put("W", (C,)), Read((B, C))], "crash suspect split"),
    "only reads": (LEFT, [Txn("R", (A, C), writes=READS_ONLY), Txn("T", (A, C))], "crash suspect"),
    "reads of one range": (RIGHT, [Txn("T", (A, C)), Put("W", (B,)), Read((B, C), True)], "crash"),
    "count": (RIGHT, [COUNTS, Put("W", (C,))], "crash suspect split"),
    "count and late copy": (RIGHT, [COUNTS, Put("W", (C,))], "copy split merge"),
    "count and insert": (APART, [COUNTS, Txn("U", (C, B))], "crash"),
    "count of one range": (RIGHT, [Txn("T", (A, C)), Put("W", (B,), span=(B, C))], "crash"),
    "only counts": (LEFT, [COUNTS._replace(writes=READS_ONLY), Txn("U", (C, B))], "suspect"),
    "count and backup": (RIGHT, [COUNTS, Backup()], "crash expire"),
    "last seat": (LEFT, [*GUESTS, Read((C,))], "crash merge"),
}
# Each rule with a scenario that needs it.
RULES = {
    "writes_wait": "prefix delete",
    "reads_wait": "read",
    "page_ends_at_lock": "page",
    "whole_reads_wait": "reads of one range",
    "reads_need_record": "only reads",
    "commit_needs_record": "write",
    "compared_keys_are_locked": "branches",
    "id_is_a_revision": "late begin",
    "revisions_continue": "late begin",
    "locks_go_with_keys": "write",
    "finish_names_revision": "write",
    "finish_names_branch": "branches",
    "finish_owns_all": "write",
    "forget_comes_last": "write",
    "sweeper": "write",
    "sweeper_asks_home": "write",
    "unsure_stays_unknown": "lost answer",
    "token_at_commit": "idempotency key",
    "wait_only_in_order": "two transactions",
    "backup_fence": "backup",
    "backup_waits_for_locks": "backup",
    "backup_checks_fence": "backup",
    "span_refuses_writes": "count",
    "span_refuses_locks": "count and insert",
    "lock_refuses_span": "count and insert",
    "counts_wait": "count of one range",
    "split_divides_spans": "count",
    "finish_drops_spans": "count",
    "finish_keeps_foreign_spans": "count and insert",
    "sweeper_sees_spans": "count",
}


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_Protocol_HasNoFault(scenario):
    trace = explore(*SCENARIOS[scenario])
    assert trace is None, trace


@pytest.mark.parametrize("rule", RULES)
def test_Protocol_WithoutARule_HasAFault(rule):
    trace = explore(*SCENARIOS[RULES[rule]], without=rule)
    print(trace)
    assert trace
