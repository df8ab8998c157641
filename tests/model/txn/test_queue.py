"""An exhaustive model of the queue at a range's leader (service/txn/lock_queue.h).

Clients repeat their transactions for ever. At any moment a transaction may end early, as after a
timeout or the death of its coordinator, and a new leader may start with an empty queue. From every
state that these faults can leave, no set of clients blocks each other and no client starves.
"""

from collections import namedtuple

import pytest

KEYS = A, B, C = 0, 1, 2
# The requests of each client's transaction. The first has two parts whose ranges have merged.
SCRIPTS = [[(A,), (C,)], [(A, C)], [(A, B)], [(B, C)]]
CLIENTS = range(len(SCRIPTS))
NOBODY = (None,) * len(KEYS)

# at[client] is 2n before request n, and 2n + 1 while that waits. `ages` has the clients whose
# transactions have begun, the oldest first. `lines` and `locks` say who has each key: in the
# leader's memory, and in the replicated state.
State = namedtuple("State", "at ages lines locks")


def put(row, places, value):
    return tuple(value if i in places else old for i, old in enumerate(row))


def release(row, client):
    return tuple(None if holder == client else holder for holder in row)


def lock(s, client):
    keys = SCRIPTS[client][s.at[client] // 2]
    at = put(s.at, [client], s.at[client] + 1)
    return s._replace(at=at, lines=release(s.lines, client), locks=put(s.locks, keys, client))


def move_on(s, without):
    """A waiting request takes its keys in ascending order. The oldest goes first."""
    for client in s.ages:
        if s.at[client] % 2 == 0 or without == "queue":
            continue
        keys = SCRIPTS[client][s.at[client] // 2]
        for key in keys:
            if s.lines[key] is None and s.locks[key] is None:
                s = s._replace(lines=put(s.lines, [key], client))
            if s.lines[key] != client and without != "queue_ascends":
                break
        if all(s.lines[key] == client for key in keys):
            s = lock(s, client)
    return s


def end(s, client, without):
    ages = tuple(other for other in s.ages if other != client)
    ended = State(put(s.at, [client], 0), ages, release(s.lines, client), release(s.locks, client))
    return move_on(ended, without)


def step(s, client, without):
    at = s.at[client]
    if at == 2 * len(SCRIPTS[client]):
        return end(s, client, without)
    if at % 2 == 0:
        ages = s.ages if client in s.ages else (*s.ages, client)
        return move_on(s._replace(at=put(s.at, [client], at + 1), ages=ages), without)
    if without == "queue" and all(s.locks[key] is None for key in SCRIPTS[client][at // 2]):
        return lock(s, client)
    return s


def faults(s, without):
    yield from (end(s, client, without) for client in s.ages)
    yield s._replace(at=tuple(at - at % 2 for at in s.at), lines=NOBODY)  # A new leader.


def starves(client, steps, clients=CLIENTS):
    """True if there is an endless run in which all clients take steps, while this one waits."""
    states = {s for s in steps if s.at[client] % 2}
    while True:
        before = len(states)
        for other in clients:
            kept = {s for s in states if steps[s][other] in states}
            while more := {s for s in states - kept if not kept.isdisjoint(steps[s])}:
                kept |= more
            states = kept
        if len(states) == before:
            return bool(states)


def explore(without=None):
    steps, todo = {}, [State((0,) * len(SCRIPTS), (), NOBODY, NOBODY)]
    while todo:
        if (s := todo.pop()) not in steps:
            steps[s] = [step(s, client, without) for client in CLIENTS]
            todo += [*steps[s], *faults(s, without)]
    if any(set(after) == {s} for s, after in steps.items()):
        return "deadlock"
    return "starvation" if any(starves(client, steps) for client in CLIENTS) else None


def test_Queue_UnderFaults_ServesEverybody():
    assert explore() is None


@pytest.mark.parametrize("rule, fault", [("queue", "starvation"), ("queue_ascends", "deadlock")])
def test_Queue_WithoutARule_Fails(rule, fault):
    assert explore(rule) == fault
