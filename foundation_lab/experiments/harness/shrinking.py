"""Shrinks a list of faults for as long as it breaks the same rule.

This is delta debugging. Say that of the faults ``a b c d e f g h``, a rule needs ``b`` and ``f``,
and breaks before ``g`` starts:

    drop            remains        why
    the late ones   a b c d e f    they start after the violation
    chunks of 3     a b c d e f    each half has a needed fault
    chunks of 2     a b e f        ``c d`` can go
    single faults   b f            repeated until none can go

The result is *minimal*: no single fault can be dropped. It need not be the shortest such list,
because a fault may be needed only for how it shifts the timing of the run.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from foundation_lab.faults import Fault
from foundation_lab.faults.as_code import as_code

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.manifest.schema import Defect

BUDGET: Final = 300
"""The runs that shrinking may take. The schedules of consensus protocols have needed up to 250."""

Breaks: TypeAlias = Callable[[Sequence[Fault]], float | None]
"""Makes a run with some faults. Returns when the rule broke: ``None`` if it held, and infinity if
the time is unknown."""


class Shrunk(NamedTuple):
    """Faults that break the rule, and whether each is known to be needed."""

    faults: tuple[Fault, ...]
    is_minimal: bool


def broken_at(defects: Iterable[Defect], rule: str) -> float | None:
    """Return what a `Breaks` returns for a run with these defects."""
    broken = (each for each in defects if each.rule == rule and each.kind != "undecided")
    times = (math.inf if each.time is None else each.time for each in broken)
    return min(times, default=None)


def without_spare_faults(
    faults: Sequence[Fault], breaks: Breaks, *, budget: int = BUDGET, rounds_times: bool = False
) -> Shrunk | None:
    """Return those of the faults that a rule needs to break, in their order.

    Args:
        faults: The faults of a run that broke the rule.
        breaks: Called once for each list that is tried, first for all the faults.
        budget: The most calls of `breaks`, after which the best list so far is returned.
        rounds_times: Whether to also replace times such as 7.2384 s by 7.2 s, where that works.

    Returns:
        ``None`` if the rule does not break even with all the faults.
    """
    shrinker = _Shrinker(tuple(faults), breaks, max(budget, 1))
    with suppress(_BudgetSpent):
        if not shrinker.adopt(shrinker.faults):
            return None
        shrinker.drop_spare()
        if rounds_times:
            shrinker.round_times()
            shrinker.drop_spare()  # with other times, further faults may be spare
    return Shrunk(shrinker.faults, shrinker.is_minimal)


class _BudgetSpent(Exception):
    """No further run may be made."""


class _Shrinker:
    """Holds the best `faults` so far, which a run has always confirmed."""

    def __init__(self, faults: tuple[Fault, ...], breaks: Breaks, budget: int) -> None:
        self.faults = faults
        self.is_minimal = False
        self._breaks, self._budget = breaks, budget
        self._known: dict[str, float | None] = {}

    def adopt(self, faults: tuple[Fault, ...]) -> bool:
        """Keep a list if it breaks the rule, and return whether it does."""
        key = as_code(faults)  # a user's fault need not be hashable
        if key not in self._known:
            if len(self._known) >= self._budget:
                raise _BudgetSpent
            self._known[key] = self._breaks(faults)
        if (time := self._known[key]) is None:
            return False
        self.faults, self.is_minimal = faults, False
        # A later fault can matter all the same: the counterexample of "every request is answered"
        # ends with the request, before the fault that drops its answer.
        early = tuple(fault for fault in faults if fault.start <= time)
        if len(early) < len(faults):
            self.adopt(early)
        return True

    def drop_spare(self) -> None:
        """Drop ever smaller chunks, and then single faults until each one is needed."""
        size = len(self.faults)
        while size > 1:
            size = math.ceil(size / 2)
            self._drop_chunks(size)
        while self._drop_chunks(1):
            pass
        self.is_minimal = True

    def round_times(self) -> None:
        """Round each start, duration and delay."""
        for name in ("start", "duration", "delay"):
            for place in reversed(range(len(self.faults))):
                before, after = self.faults[:place], self.faults[place:]
                value = getattr(after[0], name, None) if after else None
                if isinstance(value, float):
                    rounded = replace(after[0], **{name: _rounded(value)})
                    if rounded != after[0]:
                        self.adopt((*before, rounded, *after[1:]))

    def _drop_chunks(self, size: int) -> bool:
        count, place = len(self.faults), 0
        while place < len(self.faults):
            if not self.adopt(self.faults[:place] + self.faults[place + size :]):
                place += size
        return len(self.faults) < count


def _rounded(seconds: float) -> float:
    """Keep tenths of a second, or the first digit of a shorter time."""
    return round(seconds, 1) if seconds >= 0.1 else float(f"{seconds:.1g}")
