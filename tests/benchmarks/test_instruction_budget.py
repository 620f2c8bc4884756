"""Numbers of instructions that the benchmarked models execute, compared with their budgets.

The counts are exact, so a slower model is detected on any machine, however busy.
"""

from __future__ import annotations

import json
import sys
from functools import cache

import pytest

from tests.benchmarks.programs import BENCHMARKS, run

TOLERANCE = 0.05
VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
REWRITE = "python benchmarks/instructions.py --write"

stored: dict[str, dict[str, int]] = json.loads(
    (BENCHMARKS / "instruction_budget.json").read_text(encoding="utf-8")
)
needs_a_budget = pytest.mark.skipif(
    VERSION not in stored, reason=f"no instruction budget for Python {VERSION}: {REWRITE}"
)


@needs_a_budget
def test_models_stay_within_their_instruction_budgets() -> None:
    assert "\n".join(excesses(counts("0"), stored[VERSION])) == ""


@needs_a_budget
def test_instruction_counts_are_independent_of_the_hash_seed() -> None:
    assert counts("0") == counts("1")


def test_count_up_to_five_percent_over_budget_is_accepted() -> None:
    assert excesses({"p1": 1050, "p2": 10}, {"p1": 1000, "p2": 1000}) == []


def test_excessive_count_is_reported_with_its_budget_and_a_remedy() -> None:
    (message,) = excesses({"p1": 1051, "p2": 10}, {"p1": 1000, "p2": 10})
    assert message == f"p1: 1,051 instructions, 5.1 % over the budget of 1,000; {MEANT}"


def test_missing_budgets_and_missing_models_are_reported() -> None:
    assert excesses({"p1": 10}, {"p2": 10}) == [
        f"p1: 10 instructions and no budget; {MEANT}",
        f"p2: a budget of 10 and no such model; {MEANT}",
    ]


MEANT = f"if that is meant, `{REWRITE}` rewrites the budgets"


def excesses(counted: dict[str, int], budget: dict[str, int]) -> list[str]:
    """Return one message per exceeded or missing budget and per missing model."""
    wrong = []
    for name, count in counted.items():
        allowed = budget.get(name)
        if allowed is None:
            wrong.append(f"{name}: {count:,} instructions and no budget; {MEANT}")
        elif count > allowed * (1 + TOLERANCE):
            over = f"{count / allowed - 1:.1%}".replace("%", " %")
            wrong.append(
                f"{name}: {count:,} instructions, {over} over the budget of {allowed:,}; {MEANT}"
            )
    wrong += [
        f"{name}: a budget of {allowed:,} and no such model; {MEANT}"
        for name, allowed in budget.items()
        if name not in counted
    ]
    return wrong


@cache
def counts(hash_seed: str) -> dict[str, int]:
    """Return the number of instructions per model, counted in a process without other tracers."""
    done = run("instructions.py", "--counts", PYTHONHASHSEED=hash_seed)
    assert done.returncode == 0, done.stdout + done.stderr
    found: dict[str, int] = json.loads(done.stdout)
    return found
