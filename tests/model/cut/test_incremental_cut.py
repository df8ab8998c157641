"""Explores every state of an incremental cut of two keys on three nodes.

The coordinator starts with the ledger of an earlier cut. It first learns a value for each key, and
then checks these values. Nodes respond at any moment, to any round that has been sent, and report
only the replicas that have changed since their last response. Meanwhile the keys are written, a
leader is replaced without learning it, and the range splits. Holds only help a cut to succeed, so
the model has none. A value stands for the revision of its key's last change.
"""

import itertools
from typing import NamedTuple

import pytest

NODES = (0, 1, 2)
KEYS = (0, 1)
LEARN, CHECK = 1, 2
# Each node makes its majority with the next one, so the former leader misses the election.
PAIRS = ((0, 1), (1, 2))


class Replica(NamedTuple):
    term: int
    leads: bool
    keys: tuple
    values: tuple


class State(NamedTuple):
    replicas: tuple  # By node and range; None before the split has created one.
    ledger: tuple  # The same, as last reported.
    awake: frozenset = frozenset()  # Replicas that have changed since the last response.
    responded: tuple = (0, 0, 0)  # The last stage to which each node has responded.
    stage: int = LEARN
    learned: tuple = (None, None)
    checked: frozenset = frozenset()
    values: tuple = (0, 0)  # Committed.
    instants: frozenset = frozenset({(0, 0)})  # Since the cut was asked for.
    has_elected: bool = False


def replaced(items, at, item):
    return (*items[:at], item, *items[at + 1:])


def change(s, node, group, replica, wakes=True):
    own = replaced(s.replicas[node], group, replica)
    awake = s.awake | {(node, group)} if wakes else s.awake
    return s._replace(replicas=replaced(s.replicas, node, own), awake=awake)


def majorities(s, group):
    """A leader, and a follower that is in no later term."""
    for leader, follower in PAIRS:
        first, second = s.replicas[leader][group], s.replicas[follower][group]
        if first and second and first.leads and second.term <= first.term:
            yield leader, follower, first


def cluster_steps(s, without):
    follower_wakes = without != "followers_wake"
    for group in (0, 1):
        for leader, follower, own in majorities(s, group):
            for key in (key for key in own.keys if s.values[key] == 0):
                values = replaced(s.values, key, 1)
                new = own._replace(values=replaced(own.values, key, 1))
                after = change(s, leader, group, new, wakes=without != "writes_wake")
                after = change(after, follower, group, new._replace(leads=False), follower_wakes)
                yield after._replace(values=values, instants=s.instants | {values})
            if own.keys == KEYS:
                after = s
                for node, half in itertools.product((leader, follower), (0, 1)):
                    # The offspring may get another leader than its parent.
                    leads = node == (follower if half else leader)
                    after = change(after, node, half, own._replace(leads=leads, keys=(half,)))
                yield after
        for winner, voter in PAIRS:
            own, other = s.replicas[winner][group], s.replicas[voter][group]
            if s.has_elected or not own or not other or own.leads:
                continue
            if own.values < other.values or len(own.keys) > len(other.keys):
                continue  # Its log is behind.
            after = change(s, winner, group, own._replace(term=2, leads=True))
            vote = other._replace(term=2, leads=False)
            yield change(after, voter, group, vote, follower_wakes)._replace(has_elected=True)


def responses(s, without):
    for node in NODES:
        reports = tuple(s.replicas[node][group] if (node, group) in s.awake else known
                        for group, known in enumerate(s.ledger[node]))
        yield s._replace(ledger=replaced(s.ledger, node, reports),
                         awake=frozenset(each for each in s.awake if each[0] != node),
                         responded=replaced(s.responded, node, s.stage))


def coordinator_steps(s, without):
    for node, group in itertools.product(NODES, (0, 1)):
        report = s.ledger[node][group]
        is_current = s.responded[node] == s.stage or without == "leader_responds"
        if not report or not report.leads or not is_current:
            continue
        witnesses = [each for each in NODES if s.ledger[each][group]
                     and s.ledger[each][group].term <= report.term
                     and (s.responded[each] == CHECK or without == "witnesses_respond")]
        for key in report.keys:
            if s.stage == LEARN and s.learned[key] is None:
                yield s._replace(learned=replaced(s.learned, key, report.values[key]))
            is_same = report.values[key] == s.learned[key] or without == "values_compared"
            if s.stage == CHECK and is_same and (len(witnesses) >= 2 or without == "majority"):
                yield s._replace(checked=s.checked | {key})
    if s.stage == LEARN and None not in s.learned:
        yield s._replace(stage=CHECK)


def explore(without=None):
    """Returns the results of all cuts that succeed, each with whether it is an instant."""
    first = tuple((Replica(1, node == 0, KEYS, (0, 0)), None) for node in NODES)
    seen = {State(first, first)}
    stack, results = list(seen), set()
    while stack:
        s = stack.pop()
        if len(s.checked) == len(KEYS):
            results.add((s.learned, s.learned in s.instants))
            if s.learned not in s.instants:
                break
            continue
        # A cut that is asked for later must not return an earlier state.
        has_begun = s.responded != (0, 0, 0) or s.learned != (None, None)
        later = [] if has_begun else [s._replace(instants=frozenset({s.values}))]
        for after in itertools.chain(later, cluster_steps(s, without), responses(s, without),
                                     coordinator_steps(s, without)):
            if after not in seen:
                seen.add(after)
                stack.append(after)
    return results


def test_EveryCut_IsAnInstantAfterItsCall():
    assert explore() == {(values, True) for values in itertools.product((0, 1), repeat=2)}


@pytest.mark.parametrize("rule", ["writes_wake", "followers_wake", "leader_responds",
                                  "witnesses_respond", "values_compared", "majority"])
def test_EachRule_IsNeeded(rule):
    assert not all(is_instant for _, is_instant in explore(without=rule))
