"""The model of test_queue.py for requests that claim spans as well as keys.

A request does not stand in the line of every key of a span. It joins the line of the first key, and
then those of the keys that are locked or have a line. It holds all of its claims below the key at
which it waits. Here a proposal also takes time, and a first attempt gives up instead of waiting.
"""

from collections import namedtuple

import pytest
from test_queue import put, release, starves

KEYS = A, B, C, D = 0, 1, 2, 3
PROPOSED = len(KEYS)  # A request that holds everything stands above all keys.

# A request is a list of ascending, disjoint claims. A claim of several keys is a span.
Client = namedtuple("Client", "requests waits", defaults=(True,))
Rules = namedtuple("Rules", "clients without")
# As in test_queue.py. joined[client] has the keys in whose lines it stands; it waits at the last.
State = namedtuple("State", "at ages joined locks")


def claims_of(rules, s, client):
    claims = rules.clients[client].requests[s.at[client] // 2]
    return sorted(claims, key=len) if rules.without == "claims_ascend" else claims


def keys_of(rules, s, client):
    return [key for claim in claims_of(rules, s, client) for key in claim]


def held_by(rules, s, client):
    *passed, waits_at = s.joined[client]
    if rules.without == "span_holds_passed_keys":
        return passed
    keys = keys_of(rules, s, client)
    if waits_at == PROPOSED or (passed and rules.without == "span_holds_nothing_above"):
        return keys
    return keys[:keys.index(waits_at)]


def is_turn(rules, s, client):
    key = s.joined[client][-1]
    queued = [other for other in s.ages if s.joined[other]]
    if s.locks[key] is not None or client != next(o for o in queued if s.joined[o][-1] == key):
        return False
    if rules.without == "spans_exclude_spans" and (key,) not in claims_of(rules, s, client):
        return not any(key in s.joined[other][:-1] for other in queued)
    return not any(key in held_by(rules, s, other) for other in queued if other != client)


def next_key(rules, s, client):
    keys, joined = keys_of(rules, s, client), s.joined[client]
    stops = {
        claim[0] for claim in claims_of(rules, s, client)
        if len(claim) == 1 or rules.without != "span_joins_first_line"
    }
    if rules.without != "span_stops_at_lines":
        stops.update(*s.joined)
    if rules.without != "span_stops_at_locks":
        stops.update(key for key in KEYS if s.locks[key] is not None)
    rest = keys[keys.index(joined[-1]) + 1:] if joined else keys
    return next((key for key in rest if key in stops), PROPOSED)


def is_proposed(s, client):
    return PROPOSED in s.joined[client]


def advance(rules, s, client):
    while not s.joined[client] or (not is_proposed(s, client) and is_turn(rules, s, client)):
        joined = (*s.joined[client], next_key(rules, s, client))
        s = s._replace(joined=put(s.joined, [client], joined))
    return s


def end(s, client):
    ages = tuple(other for other in s.ages if other != client)
    joined = put(s.joined, [client], ())
    return State(put(s.at, [client], 0), ages, joined, release(s.locks, client))


def move_on(rules, s):
    """Looks at the newest first, so that only the order of the lines protects the oldest."""
    for client in reversed(s.ages):
        if s.joined[client]:
            s = advance(rules, s, client)
    return s


def is_refused(rules, s, client):
    return is_proposed(s, client) and any(s.locks[k] is not None for k in keys_of(rules, s, client))


def step(rules, s, client):
    at = s.at[client]
    if at == 2 * len(rules.clients[client].requests):
        return move_on(rules, end(s, client))
    if at % 2 == 0:
        ages = s.ages if client in s.ages else (*s.ages, client)
        s = advance(rules, s._replace(at=put(s.at, [client], at + 1), ages=ages), client)
        stays = rules.clients[client].waits or is_proposed(s, client)
        return s if stays else move_on(rules, end(s, client))
    if not is_proposed(s, client):
        return s
    left = s._replace(joined=put(s.joined, [client], ()))
    if is_refused(rules, s, client):
        return advance(rules, move_on(rules, left), client)
    locks = put(s.locks, keys_of(rules, s, client), client)
    return move_on(rules, left._replace(at=put(s.at, [client], at + 1), locks=locks))


def faults(rules, s):
    yield from (move_on(rules, end(s, client)) for client in s.ages)
    yield s._replace(at=tuple(at - at % 2 for at in s.at), joined=((),) * len(s.at))  # New leader.


def explore(clients, without=None):
    rules, everybody = Rules(clients, without), range(len(clients))
    steps, todo = {}, [State((0,) * len(clients), (), ((),) * len(clients), (None,) * len(KEYS))]
    while todo:
        if (s := todo.pop()) not in steps:
            steps[s] = [step(rules, s, client) for client in everybody]
            todo += [*steps[s], *faults(rules, s)]
    if any(set(after) == {s} for s, after in steps.items()):
        return "deadlock"
    if any(starves(client, steps, everybody) for client in everybody):
        return "starvation"
    is_overtaken = any(is_refused(rules, s, client) for s in steps for client in everybody)
    return "refusal" if is_overtaken else None


def asks(*claims):
    return Client([claims])


SCENARIOS = {
    "span and keys": [asks((A, B, C, D)), asks((B,)), asks((C,)), Client([[(B,)], [(D,)]])],
    "overlapping spans": [asks((A, B, C)), asks((B, C, D)), asks((C, D)), asks((B,), (D,))],
    "several claims": [asks((A, B), (D,)), asks((A,), (C, D)), Client([[(A, B)], [(C, D)]])],
    "first attempts": [
        asks((A, B), (C, D)), asks((B, C)), Client([[(C, D)], [(B,)]], waits=False),
    ],
}
# Each rule with a scenario that needs it, and the worst that happens without it.
RULES = {
    "claims_ascend": ("several claims", "deadlock"),
    "span_holds_nothing_above": ("span and keys", "deadlock"),
    "span_holds_passed_keys": ("span and keys", "starvation"),
    "span_joins_first_line": ("overlapping spans", "starvation"),
    "span_stops_at_lines": ("span and keys", "starvation"),
    "span_stops_at_locks": ("span and keys", "starvation"),
    "spans_exclude_spans": ("overlapping spans", "starvation"),
}


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_SpanQueue_UnderFaults_ServesEverybody(scenario):
    assert explore(SCENARIOS[scenario]) is None


@pytest.mark.parametrize("rule", RULES)
def test_SpanQueue_WithoutARule_Fails(rule):
    scenario, fault = RULES[rule]
    assert explore(SCENARIOS[scenario], rule) == fault
