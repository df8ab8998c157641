"""The model of test_span_queue.py with shared locks, commands, readers and reservations.

Clients repeat their requests for ever. At any moment a client may leave, as a step does whose
comparison is false, the timer of a reservation may fire, and a new leader may start with an empty
queue. No progress may depend on these faults. An expiry is a command in write mode.

A reservation *covers* a step if it holds each of the step's keys in the same mode or in write mode.
Such a step takes the reservation's place and never waits. Any other step joins by its age.

A decide step is a command. After a refusal it reserves its home in passing mode, which conflicts
only with locks and other kinds of reservations.
"""

from collections.abc import Iterator
from typing import NamedTuple

import pytest
from test_queue import put, starves

KEYS = A, B, C = 0, 1, 2
OUTSIDE, HOLDS_ALL = -1, len(KEYS)
READ, ADD, WRITE, PASSING = "read", "add", "write", "passing"
LOCKER, COMMAND, READER, RESERVATION = "locker", "command", "reader", "reservation"

Entry = tuple[int, int]  # A client, and the number of one of its requests.


class Request(NamedTuple):
    kind: str
    modes: dict[int, str]  # Of the keys that it names.
    span: tuple[int, ...] = ()  # The keys that it counts.
    range: int = 0
    waits: bool = True


class State(NamedTuple):
    at: tuple[int, ...]  # As in test_queue.py.
    ages: tuple[int, ...]
    waits_at: tuple[int, ...]  # A client's current request holds all of its keys below this one.
    lines: tuple[tuple[Entry, ...], ...]
    locks: frozenset[tuple[int, int, str]]  # Each has a client, a key and a mode.
    favored: frozenset[int]  # The clients whose current step has the turn of a reservation.


def clash(one: str, other: str) -> bool:
    return one != other or one == WRITE


def locks_of(request: Request) -> list[tuple[int, str]]:
    return [*request.modes.items(), *((key, READ) for key in request.span)]


class Queue:
    def __init__(self, clients: list[list[Request]], without: str | None) -> None:
        self.without = without
        self.clients = [self.in_order(requests) for requests in clients]
        self.claims = {
            (client, number): self.claims_of(request)
            for client, requests in enumerate(self.clients)
            for number, request in enumerate(requests)
        }

    def in_order(self, requests: list[Request]) -> list[Request]:
        if self.without != "reservations_ascend":
            return requests
        reservations = [each for each in requests if each.kind == RESERVATION]
        return reservations[::-1] + requests[len(reservations):]

    def claims_of(self, request: Request) -> dict[int, str]:
        changes = any(request.modes.get(key, READ) != READ for key in request.span)
        mode = WRITE if changes and self.without != "changed_span_claims_write" else READ
        return dict(sorted({**request.modes, **dict.fromkeys(request.span, mode)}.items()))

    def request(self, entry: Entry) -> Request:
        return self.clients[entry[0]][entry[1]]

    def holds(self, s: State, entry: Entry, key: int) -> bool:
        client, number = entry
        return number < s.at[client] // 2 or key < s.waits_at[client]

    def conflict(self, one: Entry, other: Entry, key: int) -> bool:
        kinds = {self.request(one).kind, self.request(other).kind}
        if all(self.request(each).kind in (COMMAND, READER) or self.claims[each][key] == PASSING
               for each in (one, other)):
            return False
        if kinds == {READER, RESERVATION} and self.without == "readers_conflict_with_reservations":
            return False
        return clash(self.claims[one][key], self.claims[other][key])

    def holders(self, s: State, key: int) -> set[Entry]:
        return {
            entry for line in s.lines for entry in line
            if key in self.claims[entry] and self.holds(s, entry, key)
        }

    def is_locked(self, s: State, client: int, key: int, mode: str) -> bool:
        return any(c != client and k == key and clash(mode, m) for c, k, m in s.locks)

    def is_refused(self, s: State, entry: Entry) -> bool:
        return any(self.is_locked(s, entry[0], *each) for each in locks_of(self.request(entry)))

    def is_turn(self, s: State, entry: Entry, key: int) -> bool:
        if self.is_locked(s, entry[0], key, self.claims[entry][key]):
            return False
        rivals = list(s.lines[key][:s.lines[key].index(entry)])
        if self.without == "waiters_block_newcomers":
            rivals = [other for other in rivals if self.holds(s, other, key)]
        if self.without != "passed_spans_block":
            rivals += [other for other in self.holders(s, key) if other not in s.lines[key]]
        return not any(self.conflict(entry, other, key) for other in rivals)

    def place(self, s: State, entry: Entry, key: int) -> int:
        line, age = s.lines[key], s.ages.index
        holding = [i + 1 for i, other in enumerate(line) if self.holds(s, other, key)]
        if entry[0] in s.favored:
            # The reserved place is safe only together with the other three rules.
            keeps_place = self.without not in (
                "step_takes_reserved_place", "only_covered_steps_go_first",
                "readers_conflict_with_reservations", "step_joins_at_once",
            )
            return 0 if keeps_place else max(holding, default=0)
        older = [i + 1 for i, other in enumerate(line) if age(other[0]) <= age(entry[0])]
        place = max(older, default=0)
        if self.request(entry).kind != RESERVATION:
            waiting = [
                i for i, other in enumerate(line)
                if self.request(other).kind == RESERVATION and i + 1 not in holding
            ]
            place = min([place, *waiting[self.without != "first_reservation_keeps_place":]])
        return place if self.without == "holders_stay_ahead" else max([place, *holding])

    def next_key(self, s: State, entry: Entry) -> int:
        inner = self.request(entry).span[1:]
        for key in self.claims[entry]:
            has_line = s.lines[key] and self.without != "span_stops_at_lines"
            is_stop = key not in inner or has_line or any(k == key for _, k, _ in s.locks)
            if key > s.waits_at[entry[0]] and is_stop:
                return key
        return HOLDS_ALL

    def advance(self, s: State, client: int) -> State:
        entry = (client, s.at[client] // 2)
        while (key := s.waits_at[client]) != HOLDS_ALL:
            if key != OUTSIDE and not self.is_turn(s, entry, key):
                break
            key = self.next_key(s, entry)
            s = s._replace(waits_at=put(s.waits_at, [client], key))
            if key != HOLDS_ALL:
                line, place = s.lines[key], self.place(s, entry, key)
                s = s._replace(lines=put(s.lines, [key], (*line[:place], entry, *line[place:])))
        return s

    def move_on(self, s: State) -> State:
        """Looks at the newest first, so that only the order of the lines protects the oldest."""
        for client in reversed(s.ages):
            if s.waits_at[client] != OUTSIDE:
                s = self.advance(s, client)
        return s

    def remove(self, s: State, entries: set[Entry]) -> State:
        return s._replace(lines=tuple(tuple(e for e in ln if e not in entries) for ln in s.lines))

    def reserved(self, s: State, client: int) -> set[Entry]:
        return {e for line in s.lines for e in line if e[0] == client and e[1] < s.at[client] // 2}

    def stop_waiting(self, s: State, client: int) -> State:
        return s._replace(waits_at=put(s.waits_at, [client], OUTSIDE), favored=s.favored - {client})

    def end(self, s: State, client: int) -> State:
        s = self.remove(self.stop_waiting(s, client), {e for e in self.claims if e[0] == client})
        return self.move_on(s._replace(
            at=put(s.at, [client], 0),
            ages=tuple(other for other in s.ages if other != client),
            locks=frozenset(lock for lock in s.locks if lock[0] != client),
        ))

    def execute(self, s: State, entry: Entry) -> State:
        client, request = entry[0], self.request(entry)
        s = self.stop_waiting(s, client)._replace(at=put(s.at, [client], 2 * entry[1] + 2))
        if request.kind in (COMMAND, READER):
            return self.end(s, client)
        if request.kind == RESERVATION:
            return s
        locks = s.locks | {(client, key, mode) for key, mode in locks_of(request)}
        return self.move_on(self.remove(s, {entry})._replace(locks=locks))

    def covers(self, reservation: Entry, entry: Entry) -> bool:
        held = self.claims[reservation]
        claims = self.claims[entry].items()
        return all(held.get(key) in (mode, WRITE, PASSING) for key, mode in claims)

    def meets_reservation(self, s: State, entry: Entry) -> bool:
        return any(
            self.request(other).kind == RESERVATION and self.conflict(entry, other, key)
            for key in self.claims[entry] for other in self.holders(s, key)
        )

    def arrive(self, s: State, entry: Entry) -> State:
        client, request = entry[0], self.request(entry)
        if request.kind in (COMMAND, READER):
            yields = request.kind == COMMAND and self.without != "commands_meet_reservations"
            if not self.is_refused(s, entry) and not (yields and self.meets_reservation(s, entry)):
                return self.execute(s, entry)
            if self.without == f"{request.kind}s_queue":
                return s
        own = {e for e in self.reserved(s, client) if self.request(e).range == request.range}
        if own and self.without != "reservation_leaves_for_step":
            s = self.remove(s, own)
            if self.without == "only_covered_steps_go_first" or self.covers(min(own), entry):
                s = s._replace(favored=s.favored | {client})
        if self.without == "step_joins_at_once":
            s = self.move_on(s)
        s = self.advance(s, client)
        stays = request.waits or s.waits_at[client] == HOLDS_ALL
        return self.move_on(s) if stays else self.end(s, client)

    def step(self, s: State, client: int) -> State:
        at = s.at[client]
        entry = (client, at // 2)
        if entry not in self.claims:
            return self.end(s, client)
        if s.waits_at[client] == OUTSIDE:
            ages = s.ages if client in s.ages else (*s.ages, client)
            return self.arrive(s._replace(at=put(s.at, [client], at | 1), ages=ages), entry)
        kind = self.request(entry).kind
        if s.waits_at[client] != HOLDS_ALL:
            # A step without a turn may wait below keys that its client has reserved in other
            # ranges. That breaks the ascending order, so only this case may rely on the timer.
            relies = kind == LOCKER and client not in s.favored
            if relies and self.without not in ("reservations_end", "reservation_leaves_for_step"):
                return self.move_on(self.remove(s, self.reserved(s, client)))
            return s
        has_left = kind == READER and self.without == "reader_holds_until_it_reads"
        if has_left or self.is_refused(s, entry):
            return self.move_on(self.remove(self.stop_waiting(s, client), {entry}))
        return self.execute(s, entry)

    def faults(self, s: State) -> Iterator[State]:
        for client in s.ages:
            yield self.end(s, client)
            for entry in self.reserved(s, client):
                yield self.move_on(self.remove(s, {entry}))
        yield s._replace(  # A new leader.
            at=tuple(at - at % 2 for at in s.at), waits_at=(OUTSIDE,) * len(s.at),
            lines=((),) * len(KEYS), favored=frozenset(),
        )

    def loses_turn(self, s: State, client: int) -> bool:
        """True if a rival gets a key that this client has reserved and not yet locked."""
        entry = (client, s.at[client] // 2)
        return client in s.favored and any(
            other != entry and self.request(other).kind != READER
            and self.conflict(entry, other, key)
            for key in self.claims[entry] for other in self.holders(s, key)
        )

    def overrides_reservation(self, s: State, after: State, client: int) -> bool:
        entry = (client, 0)
        is_applied = self.request(entry).kind == COMMAND and after.at[client] == 0
        return is_applied and self.meets_reservation(s, entry)


def explore(clients: list[list[Request]], without: str | None = None) -> str | None:
    queue, everyone = Queue(clients, without), range(len(clients))
    steps: dict[State, list[State]] = {}
    todo = [State(
        (0,) * len(clients), (), (OUTSIDE,) * len(clients), ((),) * len(KEYS), frozenset(),
        frozenset(),
    )]
    while todo:
        if (s := todo.pop()) not in steps:
            steps[s] = [queue.step(s, client) for client in everyone]
            todo += [*steps[s], *queue.faults(s)]
    if any(set(after) == {s} and all(at % 2 for at in s.at) for s, after in steps.items()):
        return "deadlock"
    if any(starves(client, steps, everyone) for client in everyone):
        return "starvation"
    for s, after in steps.items():
        for client in everyone:
            if s.waits_at[client] == HOLDS_ALL and queue.is_refused(s, (client, s.at[client] // 2)):
                return "refusal"
            if queue.loses_turn(s, client) or queue.overrides_reservation(s, after[client], client):
                return "lost turn"
    return None


def locker(*parts: dict[int, str]) -> list[Request]:
    """Each part is in a range of its own."""
    return [Request(LOCKER, part, range=number) for number, part in enumerate(parts)]


def counter(span: tuple[int, ...], modes: dict[int, str] | None = None) -> list[Request]:
    return [Request(LOCKER, modes or {}, span)]


def command(modes: dict[int, str]) -> list[Request]:
    return [Request(COMMAND, modes)]


def reader(*keys: int) -> list[Request]:
    return [Request(READER, dict.fromkeys(keys, READ))]


def reserves(steps: list[Request], commits: list[Request] | None = None) -> list[Request]:
    return [step._replace(kind=RESERVATION) for step in steps] + (commits or steps)


READS, ADDS, WRITES = (locker({A: mode}) for mode in (READ, ADD, WRITE))
WRITES_ALL = locker({A: WRITE, B: WRITE}, {C: WRITE})
DECIDES_AGAIN = reserves(locker({A: PASSING}), command({A: WRITE}))
SCENARIOS = {
    "writer": [READS, READS, WRITES, ADDS],
    "counter": [ADDS, ADDS, reader(A), command({A: ADD})],
    "expiry": [READS, READS, command({A: WRITE}), reader(A)],
    "several keys": [
        locker({A: READ}, {B: ADD}), locker({A: ADD, B: READ}), command({A: WRITE, B: ADD}),
        reader(A, B),
    ],
    "older newcomer": [locker({A: READ}, {B: WRITE}), locker({B: READ}), locker({B: ADD})],
    "first attempts": [
        [Request(LOCKER, {key: ADD}, waits=False) for key in (B, A)],
        locker({A: READ}, {B: READ}), reader(A, B),
    ],
    "read spans": [counter(KEYS), counter((A, B)), locker({B: WRITE}), locker({C: ADD})],
    "changed span": [counter(KEYS, {B: ADD}), counter((B, C)), counter((A, B))],
    "read of a span": [[Request(READER, {}, KEYS)], locker({B: ADD}), locker({C: WRITE})],
    "reservations": [reserves(WRITES), reserves(WRITES), WRITES, command({A: WRITE})],
    "reservation and lockers": [reserves(WRITES), WRITES, WRITES],
    "reservation and command": [reserves(WRITES), command({A: WRITE})],
    "reserved ranges": [reserves(WRITES_ALL), locker({B: WRITE}, {C: WRITE}), WRITES_ALL],
    "reserved span": [reserves(counter(KEYS, {B: WRITE})), counter((B, C)), locker({C: ADD})],
    "reserved counter": [reserves(ADDS), reserves(ADDS), reader(A)],
    "reservation and reader": [
        reserves(WRITES_ALL), reader(A), ADDS, locker({B: WRITE}, {C: WRITE}),
    ],
    "reserved read": [reserves(READS), command({A: WRITE}), reader(A), ADDS],
    "busy home": [DECIDES_AGAIN, DECIDES_AGAIN, WRITES, command({A: WRITE})],
    "busy home and reservation": [DECIDES_AGAIN, reserves(WRITES), reader(A), ADDS],
    "unreserved counter": [
        *(reserves(locker({key: WRITE}), locker({A: ADD, key: WRITE})) for key in (B, C)),
        reader(A),
    ],
    "unreserved key": [
        reserves(locker({B: WRITE}, {C: WRITE}), WRITES_ALL), locker({A: WRITE}, {C: WRITE}),
    ],
}
# Each rule with a scenario that needs it, and the worst that happens without it.
RULES = [
    ("waiters_block_newcomers", "writer", "starvation"),
    ("holders_stay_ahead", "older newcomer", "starvation"),
    ("readers_queue", "counter", "starvation"),
    ("reader_holds_until_it_reads", "counter", "starvation"),
    ("commands_queue", "expiry", "starvation"),
    ("passed_spans_block", "read spans", "starvation"),
    ("span_stops_at_lines", "read spans", "starvation"),
    ("changed_span_claims_write", "changed span", "starvation"),
    ("first_reservation_keeps_place", "reservation and lockers", "starvation"),
    ("commands_meet_reservations", "reservation and command", "lost turn"),
    ("reservations_ascend", "reserved ranges", "deadlock"),
    ("reservation_leaves_for_step", "reservation and lockers", "deadlock"),
    ("step_joins_at_once", "reservation and command", "lost turn"),
    ("reservations_end", "unreserved key", "deadlock"),
    ("readers_conflict_with_reservations", "reserved counter", "starvation"),
    ("readers_conflict_with_reservations", "reservation and reader", "deadlock"),
    ("step_takes_reserved_place", "reserved read", "lost turn"),
    ("only_covered_steps_go_first", "unreserved counter", "starvation"),
]


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_SharedQueue_UnderFaults_ServesEverybody(scenario: str) -> None:
    assert explore(SCENARIOS[scenario]) is None


@pytest.mark.parametrize("rule, scenario, fault", RULES)
def test_SharedQueue_WithoutARule_Fails(rule: str, scenario: str, fault: str) -> None:
    assert explore(SCENARIOS[scenario], rule) == fault
