"""Says how often the processes of a SimPy model lost a race against a timer.

Such a process counts as successful. Whether it should, only its author knows: the timer may be a
deadline, or a periodic wake-up. So this is an advisory, and it states only what was counted.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from foundation_lab.formatting import count_text, share_text
from foundation_lab.presentation.prose import code

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.telemetry.entity_facts import RaceForm

_HOW_TO_DECLARE: Final = (
    'if that is a failure, wrap the wait in `with telemetry.span("entity") as span:` and call '
    '`span.set(outcome="timeout")`'
)


def on_timer_wins(runs: Iterable[Outcome]) -> Iterator[str]:
    """Yield an advisory for each kind of process that a timer has beaten, with all runs' totals."""
    totals: dict[tuple[str, RaceForm], tuple[int, int]] = defaultdict(lambda: (0, 0))
    for process, form, wins, races in (each for run in runs for each in run.timer_wins):
        earlier_wins, earlier_races = totals[process, form]
        totals[process, form] = earlier_wins + wins, earlier_races + races
    for (process, form), (wins, races) in totals.items():
        if wins or form == "timers":  # the first timer may be the deadline, and always win
            yield f"{_statement(code(process), form, wins, races)}; {_HOW_TO_DECLARE}"


def _statement(process: str, form: RaceForm, wins: int, races: int) -> str:
    if form == "interrupt":
        return f"{process} was interrupted by another process's timer {count_text(wins, 'time')}"
    share = f"{wins:,} of {count_text(races, 'race')} ({share_text(wins / races)})"
    if form == "timers":
        return f"{process} races timers against each other, and the last one listed won {share}"
    return f"in {process}, a timer won {share}"
