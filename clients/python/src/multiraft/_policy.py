"""The client's decisions, as pure functions. clients/policy.json has the rules and their reasons.

Times are in seconds.
"""

from typing import Literal, NamedTuple

from . import errors

PROBE_AFTER_SECONDS = 0.5
DOWN_AFTER_SECONDS = 1.5
PROBE_OPEN_SECONDS = 10
PROBES_PER_ADDRESS = 3
ADDRESSES_AT_ONCE = 8
FRESH_SECONDS = 2
LOSS_MEMORY_SECONDS = 30
SLOTS = 128
SPARE_SLOTS = 384
LANE_SLOTS = 8
LANE_SLOT_SECONDS = 0.25
TOKENS_MAX = 32
SECONDS_PER_TOKEN = 0.25
TOKENS_PER_REWARD = 3
OPEN_ATTEMPTS_MAX = 6
RETRY_SECONDS_MIN = 0.1
RETRY_AFTER_SECONDS_MAX = 3600
NODE_HEDGE_SECONDS = 2.0
LIVE_NODE_HEDGE_SECONDS = 10
PROXY_HEDGE_SECONDS = 0.5
HEDGE_SECONDS_MIN = 0.01
SLOT_SECONDS = 0.5
EQUAL_SECONDS = 0.0005
SURVEY_PAUSE_SECONDS_MIN = 1
SURVEY_PAUSE_SECONDS_MAX = 60
SURVEYS_BEFORE_SPREADING = 3
STALL_SECONDS = 1
AVOID_AFTER_FAILURE_SECONDS = 2
AVOID_AFTER_STALL_SECONDS = 30
AVOID_SECONDS_MAX = 600
TRIAL_SECONDS = 30

STORED_CODES = ("precondition_failed", "not_a_number", "overflow", "out_of_bounds")
PERMANENT_CODES = ("no_space", "idempotency_key_expired", "response_expired")
ERRORS_OF_STATUSES: dict[int, type[errors.Error]] = {
    401: errors.Unauthenticated,
    403: errors.Forbidden,
    408: errors.Unavailable,
    410: errors.Compacted,
    412: errors.ConditionFailed,
    421: errors.Unavailable,
    429: errors.Unavailable,
}
ERRORS_OF_CODES: dict[str, type[errors.Error]] = {
    "feed_in_use": errors.FeedInUse,
    "feed_taken_over": errors.FeedTakenOver,
    "out_of_bounds": errors.ConditionFailed,
    "snapshot_expired": errors.SnapshotExpired,
}

Cause = Literal[
    "unreachable", "broken", "not_a_node", "other_request", "refused_by_other_cluster",
    "served_by_other_cluster",
]


class Reaction(NamedTuple):
    action: Literal["retry", "end", "await_others"]
    is_in_doubt: bool
    needs_lane: bool = False
    needs_new_connection: bool = False


class Damage(NamedTuple):
    is_in_doubt: bool
    address: Literal["down", "probe", "unchanged"]


class Hedge(NamedTuple):
    after: float  # From the start of the silence.
    needs_token: bool


class Lesson(NamedTuple):
    earns_tokens: bool
    loses_requests: bool
    closes_idle: bool


class Avoidance(NamedTuple):
    has_stalled: bool
    pause: float


def error_type(status: int, code: str) -> type[errors.Error]:
    usual: type[errors.Error] = errors.InvalidRequest if status // 100 == 4 else errors.Unavailable
    return ERRORS_OF_CODES.get(code, ERRORS_OF_STATUSES.get(status, usual))


def on_refusal(
    *, status: int, code: str, outcome: str, is_write: bool, has_new_credentials: bool
) -> Reaction:
    # A request that is refused before it is routed has no outcome.
    is_unknown = outcome != "not_applied" if outcome else status >= 500 and status != 503
    is_in_doubt = is_write and is_unknown
    if status == 401 and has_new_credentials:
        return Reaction("retry", is_in_doubt)
    if error_type(status, code) is errors.Unavailable and code not in PERMANENT_CODES:
        return Reaction("retry", is_in_doubt, status in (503, 504), status != 429)
    return Reaction("await_others" if is_write and code not in STORED_CODES else "end", is_in_doubt)


def on_failure(*, cause: Cause, is_write: bool, was_sent: bool) -> Damage:
    is_in_doubt = is_write and was_sent and cause != "refused_by_other_cluster"
    if cause in ("broken", "not_a_node"):
        return Damage(is_in_doubt, "unchanged")
    return Damage(is_in_doubt, "probe" if cause == "other_request" else "down")


def may_send(
    *, is_write: bool, is_first: bool, may_be_applied: bool, has_time: bool, elapsed: float,
    left: float,
) -> bool:
    if may_be_applied and not has_time:
        return False
    has_waited = not is_first or is_write and elapsed > left
    return left >= RETRY_SECONDS_MIN if has_waited else left > 0


def node_timeout_ms(left: float) -> int:
    margin = min(max(left / 10, 0.05), 0.5, left / 2)
    return max(round((left - margin) * 1000), 1)


def pause(*, failures: int, retry_after: str, chance: float) -> float:
    is_number = retry_after.isascii() and retry_after.isdecimal()
    asked = min(float(retry_after), RETRY_AFTER_SECONDS_MAX) if is_number else 0
    return asked + chance * min(0.02 * (1 << min(failures, 16)), 1)


def hedge(
    *, timeout: float, hedges: int, usual: float, heard: float, was_sent: bool, is_proxy: bool,
    loses_requests: bool, has_stalled: bool, are_all_down: bool, is_long_work: bool,
    is_renewal: bool, body_bytes: int, transit: float = 0,
) -> Hedge:
    if are_all_down:
        return Hedge(0, needs_token=False)
    third, overdue = timeout / 3, 3 * usual
    is_doubted = is_proxy or has_stalled and not is_long_work
    if loses_requests:
        first = min(max(overdue, HEDGE_SECONDS_MIN), PROXY_HEDGE_SECONDS)
    else:
        first = PROXY_HEDGE_SECONDS if is_doubted else NODE_HEDGE_SECONDS
    after = min(max(first * (1 << min(hedges, 16)), overdue), third)
    after += max(body_bytes / (1 << 20), transit)
    if was_sent and not (is_doubted or loses_requests):
        trusted = heard + min(NODE_HEDGE_SECONDS, third)
        if not is_long_work:
            trusted = min(trusted, LIVE_NODE_HEDGE_SECONDS, third)
        after = max(after, trusted)
    return Hedge(after, not is_renewal)


def has_room(*, open: int, is_write: bool, is_in_doubt: bool, is_second_suspect: bool) -> bool:
    return open < OPEN_ATTEMPTS_MAX or not is_write or is_in_doubt or is_second_suspect


def on_overtaking(*, took: float, silent: float, is_same_address: bool, is_reused: bool) -> Lesson:
    has_helped = took < silent / 2
    return Lesson(has_helped, has_helped and is_same_address, is_reused)


def usual_time(usual: float, took: float) -> float:
    return usual + (took - usual) / 8 if usual else took


def slot_time(usual: float) -> float:
    return max(SLOT_SECONDS, 3 * usual)


def on_leaving(
    *, is_silent: bool, waited: float, last_pause: float, is_avoided: bool, used: float
) -> Avoidance:
    has_stalled = is_silent or waited >= STALL_SECONDS
    first = AVOID_AFTER_STALL_SECONDS if has_stalled else AVOID_AFTER_FAILURE_SECONDS
    if used >= min(20 * last_pause, AVOID_SECONDS_MAX):
        return Avoidance(has_stalled, first)
    grown = last_pause if is_avoided else 2 * last_pause
    return Avoidance(has_stalled, min(max(grown, first), AVOID_SECONDS_MAX))


def learns(*, is_listed: bool, is_loopback: bool, has_same_port: bool, is_proxy: bool) -> bool:
    return is_listed or is_loopback and has_same_port and not is_proxy


def spreads(*, surveys: int, distance: float, least: float, outranks: bool) -> bool:
    return outranks and surveys >= SURVEYS_BEFORE_SPREADING and distance <= least + EQUAL_SECONDS


def is_clearly_nearer(median: float, distance: float) -> bool:
    """Jitter only adds time, so it hardly ever makes a median less than another one's minimum."""
    return 1.5 * median + EQUAL_SECONDS < distance


def next_survey_pause(pause: float) -> float:
    return min(2 * pause, SURVEY_PAUSE_SECONDS_MAX)
