"""The recorded result of one benchmark, and the formats in which the manual prints its figures."""

import dataclasses
import json
import math
import pathlib
import textwrap
from typing import Any

COLUMNS = 100
ROUNDS_MIN = 3


class Refusal(Exception):
    """The message says what is wrong and what to do."""


@dataclasses.dataclass(frozen=True)
class Recording:
    """`options` and `rows` are those of the benchmark's --json file."""

    command: str
    version: str  # As `multiraft -version` prints it, with the commit.
    machine: str
    date: str
    seconds: int
    options: dict[str, Any]
    rows: list[dict[str, Any]]

    @staticmethod
    def read(path: pathlib.Path) -> "Recording":
        try:
            return Recording(**json.loads(path.read_text()))
        except (OSError, ValueError, TypeError) as error:
            raise Refusal(f"cannot read {path}: {error}; record it again") from None

    def write(self, path: pathlib.Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(dataclasses.asdict(self), indent=1) + "\n")

    def require_full_run(self) -> None:
        if self.options.get("quick") or self.options.get("rounds", 0) < ROUNDS_MIN:
            raise Refusal(f"`{self.command}` is not a full run of at least {ROUNDS_MIN} rounds; "
                          "correct its command in bench/figures/catalog.py")

    def value(self, case: str, figure: str, system: str = "multiraft") -> float:
        for row in self.rows:
            if (row["case"], row["system"]) == (case, system) and figure in row["figures"]:
                return float(row["figures"][figure])
        raise Refusal(f"`{self.command}` has no {figure} of {system} for '{case}'; correct "
                      "bench/figures/blocks.py, or record the benchmark again")

    def text(self, case: str, figure: str) -> str:
        return rounded(self.value(case, figure))

    def source(self, usual_machine: str) -> str:
        machine = "" if self.machine == usual_machine else f", on {self.machine}"
        return paragraph(f"Measured with `{self.command}` on {self.version}{machine}.")


def rounded(value: float) -> str:
    """Two significant digits, because runs differ by more than the third."""
    if value == 0:
        return "0"
    value = float(f"{value:.2g}")
    return f"{value:,.{max(0, 1 - math.floor(math.log10(abs(value))))}f}"


def duration(milliseconds: float) -> str:
    if float(f"{milliseconds:.2g}") >= 1000:
        return f"{rounded(milliseconds / 1000)} s"
    return f"{rounded(milliseconds)} ms"


def paragraph(text: str) -> str:
    return textwrap.fill(" ".join(text.split()), COLUMNS, break_long_words=False,
                         break_on_hyphens=False)


def table(header: list[str], rows: list[list[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    return "\n".join([lines[0], "|" + "---|" * len(header), *lines[1:]])
