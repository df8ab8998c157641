"""Replays clients/policy.json against the Python client, and checks the table itself."""

import json
import pathlib
import re

import pytest
from multiraft import _policy as policy
from multiraft._tokens import Tokens

ROOT = pathlib.Path(__file__).resolve().parents[2]
DECISIONS = json.loads((ROOT / "clients/policy.json").read_text())["decisions"]


def refusal(**facts):
    error = policy.error_type(facts["status"], facts["code"])
    return {**policy.on_refusal(**facts)._asdict(), "error": error.__name__}


def tokens(taken, rewards, later):
    budget, count = Tokens(), 0
    for _ in range(taken):
        budget.take(0)
    for _ in range(rewards):
        budget.reward()
    while budget.available_at <= later:
        budget.take(later)
        count += 1
    return {"tokens": count}


def limit(name):
    value = getattr(policy, re.sub("_ms$", "_seconds", name).upper())
    return {"value": value * 1000 if name.endswith("_ms") else value}


# Their times are in seconds, and have names without a unit.
DECIDERS = {
    "refusal": refusal,
    "failure": lambda **facts: policy.on_failure(**facts)._asdict(),
    "send": lambda **facts: {"may_send": policy.may_send(**facts)},
    "node_timeout": lambda left: {"timeout": policy.node_timeout_ms(left) / 1000},
    "pause": lambda **facts: {"pause": policy.pause(**facts)},
    "hedge": lambda **facts: policy.hedge(**facts)._asdict(),
    "room": lambda **facts: {"may_hedge": policy.has_room(**facts)},
    "overtaking": lambda **facts: policy.on_overtaking(**facts)._asdict(),
    "usual_time": lambda **facts: {"usual": policy.usual_time(**facts)},
    "tokens": tokens,
    "slot": lambda usual: {"trade_after": policy.slot_time(usual)},
    "leaving": lambda **facts: policy.on_leaving(**facts)._asdict(),
    "learning": lambda **facts: {"learns": policy.learns(**facts)},
    "spread": lambda **facts: {"moves": policy.spreads(**facts)},
    "survey": lambda median, distance, pause: {
        "moves": policy.is_clearly_nearer(median, distance),
        "pause": policy.next_survey_pause(pause),
    },
    "limit": limit,
}


def in_seconds(fields):
    return {
        name.removesuffix("_ms"): value / 1000 if name.endswith("_ms") else value
        for name, value in fields.items()
    }


@pytest.mark.parametrize("name", DECISIONS)
def test_Decision_IsThatOfTheTable(name):
    decision = DECISIONS[name]
    for rule in decision["rules"]:
        for case in rule["cases"]:
            decided = DECIDERS[name](**in_seconds(decision["if"] | case["if"]))
            expected = in_seconds(decision["then"] | case["then"])
            assert decided == pytest.approx(expected), (rule["rule"], case["if"])


def test_Rule_HasCases_AndNamesScenariosThatExist():
    patterns = "tests/clients/test_*.py", "clients/go/*_test.go", "clients/typescript/test/*.mjs"
    text = "".join(path.read_text() for pattern in patterns for path in ROOT.glob(pattern))
    names = set(re.findall(r'^(?:def |func |test\(")([^("]+)', text, re.M))
    for decision in DECISIONS.values():
        for rule in decision["rules"]:
            assert rule["cases"] and rule["scenarios"], rule["rule"]
            assert set(rule["scenarios"]) <= names, set(rule["scenarios"]) - names
            for case in rule["cases"]:
                assert case["if"].keys() <= decision["if"].keys(), case
