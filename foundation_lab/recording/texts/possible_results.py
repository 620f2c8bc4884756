"""Says which results an operation of a history could have had, in defects and explanations."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.events.history import FURTHER_RESULTS
from foundation_lab.units.formatting import joined

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

MOST_NAMED: Final = 4


def possible_text(results: Sequence[str], mark: Callable[[str], str] = str) -> str:
    """Return a clause that names the first few results.

    >>> possible_text(["1", "2"]), possible_text(["1", "…"])
    ('only 1 or 2 was possible', 'only other results were possible, such as 1')
    """
    known = [mark(each) for each in results if each != FURTHER_RESULTS]
    if not known:
        return "no order of the operations allows that"
    if len(known) < len(results) or known[MOST_NAMED:]:
        return f"only other results were possible, such as {joined(known[:MOST_NAMED], ' or ')}"
    return f"only {joined(known, ' or ')} was possible"
