"""The figures of a benchmark beside their goals, as tables and as JSON."""

import dataclasses
import json
import math
import statistics


@dataclasses.dataclass(frozen=True)
class Goal:
    relation: str
    value: float

    def is_met(self, measured):
        return measured <= self.value if self.relation == "<=" else measured >= self.value


def at_most(value):
    return Goal("<=", value)


def at_least(value):
    return Goal(">=", value)


def percentile(values, percent):
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]


def number(value):
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def print_table(rows):
    """The first two columns are text, the others are numbers."""
    widths = [max(map(len, column)) for column in zip(*rows)]
    print()
    for row in rows:
        cells = [f"{cell:{'<' if i < 2 else '>'}{widths[i]}}" for i, cell in enumerate(row)]
        print("  ".join(cells).rstrip())


class Report:
    """Collects the figures of all rounds and reports their medians at the end of a `with` block.

    It also does so after an error, so that a long run is not lost.
    """

    def __init__(self, options):
        self.options = options
        self.rounds = {}  # By case, then by system, then by figure.
        self.goals = {}  # By case and figure.
        self.ratio_goals = {}
        self.details = {}  # Only for the JSON file.

    def add(self, case, system, **figures):
        """One round. The name of a figure ends with its unit."""
        row = self.rounds.setdefault(case, {}).setdefault(system, {})
        for name, value in figures.items():
            row.setdefault(name, []).append(value)
        text = ", ".join(f"{name} {number(value)}" for name, value in figures.items())
        print(f"  {system}: {case}: {text}", flush=True)

    def expect(self, case, **goals):
        self.goals |= {(case, name): goal for name, goal in goals.items()}

    def expect_against_before(self, case: str, **goals: Goal) -> None:
        """Goals for the ratio of a figure to that of the build that --before names."""
        self.ratio_goals |= {(case, name): goal for name, goal in goals.items()}

    def _add_ratios(self) -> None:
        for (case, name), goal in self.ratio_goals.items():
            systems = self.rounds.get(case, {})
            for system in systems.keys() - {"before"} if "before" in systems else ():
                for old, new in zip(systems["before"][name], systems[system][name]):
                    self.add(f"{case} / before", system, **{f"{name}_ratio": new / old})
                self.expect(f"{case} / before", **{f"{name}_ratio": goal})

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        self._add_ratios()
        rows = list(self._rows())
        goals = list(self._goals(rows))
        self._print_rows(rows)
        self._print_goals(goals)
        if self.options.json:
            document = {"complete": error is None, "options": vars(self.options)}
            document |= {"rows": rows, "goals": goals, **self.details}
            self.options.json.write_text(json.dumps(document, indent=1, default=str) + "\n")

    def _rows(self):
        for case, systems in self.rounds.items():
            for system, rounds in systems.items():
                figures = {name: statistics.median(values) for name, values in rounds.items()}
                yield {"case": case, "system": system, "figures": figures, "rounds": rounds}

    def _goals(self, rows):
        for row in rows:
            for name, value in row["figures"].items():
                if goal := self.goals.get((row["case"], name)):
                    yield {
                        "case": row["case"],
                        "system": row["system"],
                        "figure": name,
                        "measured": value,
                        "relation": goal.relation,
                        "goal": goal.value,
                        "ratio": value / goal.value if goal.value else None,
                        "met": goal.is_met(value),
                    }

    @staticmethod
    def _print_rows(rows):
        """Cases with the same figures share a table."""
        tables = {}
        first_of_case = {}
        for row in rows:
            figures = row["figures"]
            first = first_of_case.setdefault(row["case"], row)
            base = first["figures"]
            table = tables.setdefault(tuple(base), [["", "", *base]])
            table.append([row["case"], row["system"], *(number(figures[name]) for name in base)])
            if row is not first:
                ratios = [f"{figures[key] / base[key]:.2f}" if base[key] else "" for key in base]
                table.append(["", f"  / {first['system']}", *ratios])
        for table in tables.values():
            print_table(table)

    @staticmethod
    def _print_goals(goals):
        table = [["Goals", "", "measured", "goal", "measured / goal", ""]]
        for goal in goals:
            table.append(
                [
                    f"{goal['case']}: {goal['figure']}",
                    goal["system"],
                    number(goal["measured"]),
                    f"{goal['relation']} {number(goal['goal'])}",
                    "" if goal["ratio"] is None else f"{goal['ratio']:.2f}",
                    "met" if goal["met"] else "MISSED",
                ]
            )
        if goals:
            print_table(table)
