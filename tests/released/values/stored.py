"""Saves the answers of a release, and finds the differences that would break its programs.

A program may rely on any value, so each must stay as it is, with these exceptions:

- Floats may differ by rounding.
- Columns, sheets and traces may be appended.
- A healthy case may lose cautions and warnings.
- A wrong value may be replaced. `corrections.json` then lists the right one, under the test that
  refutes the old one. No correction can give a healthy case another caution or warning.
"""

import json
import lzma
import math
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from tests.released.values.questions import CASES

FILE = "values.json.xz"
CORRECTIONS = Path(__file__).with_name("corrections.json")

MISSING = "<missing>"

TOLERANCE = {"rel_tol": 1e-6, "abs_tol": 1e-12}
"""Platforms round sums and transcendental functions differently, by far less than this."""


class Difference(NamedTuple):
    key: str
    expected: Any
    found: Any


def save(release):
    answers = {name: case.answers() for name, case in CASES.items()}
    (release / FILE).write_bytes(lzma.compress(json.dumps(answers).encode()))


@cache
def load(path):
    """Return the answers of a release, by case."""
    return json.loads(lzma.decompress(path.read_bytes()))


def load_corrections():
    """Return the corrected values by refuting test, case and key."""
    return json.loads(CORRECTIONS.read_bytes())


def corrected_values(case):
    """Return the corrections of one case. If a value was corrected twice, the later one holds."""
    by_test = (cases.get(case, {}) for cases in load_corrections().values())
    return {key: value for values in by_test for key, value in values.items()}


def differences(released, today, corrected, *, is_healthy):
    """Return the values of one case that a program written for the release would miss."""
    found = []
    for key, value in released.items():
        kind, now = key.rpartition("/")[2], today.get(key, MISSING)
        if is_healthy and kind in {"cautions", "warnings"}:
            if now == MISSING or has_grown(value, now):
                found.append(Difference(key, value, now))
            continue
        expected = corrected.get(key, value)
        may_grow = kind in {"columns", "sheets", "header"} and MISSING not in (expected, now)
        if not is_same(expected, now[: len(expected)] if may_grow else now):
            found.append(Difference(key, expected, now))
    return found


def has_grown(before, after):
    """Compare two numbers of cautions, or two lists of warning classes."""
    return after > before if isinstance(before, int) else not set(after) <= set(before)


def is_same(expected, found):
    if isinstance(expected, list) and isinstance(found, list):
        return len(expected) == len(found) and all(map(is_same, expected, found))
    if isinstance(expected, float) and isinstance(found, float):
        return math.isclose(expected, found, **TOLERANCE)
    return expected == found and isinstance(expected, bool) == isinstance(found, bool)
