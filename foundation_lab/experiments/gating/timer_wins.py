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
    from collections.abc import Collection, Iterator

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.telemetry.entity_facts import RaceForm

_HOW_TO_DECLARE: Final = (
    'if a timer means failure, wrap the wait in `with telemetry.span("entity") as span:` and '
    'call `span.set(outcome="timeout")`'
)


def on_timer_wins(runs: Collection[Outcome]) -> Iterator[str]:
    """Yield an advisory for each kind of process that a timer has beaten, with all runs' totals."""
    totals: dict[tuple[str, RaceForm], tuple[int, int]] = defaultdict(lambda: (0, 0))
    for process, form, wins, races in (each for run in runs for each in run.timer_wins):
        earlier_wins, earlier_races = totals[process, form]
        totals[process, form] = earlier_wins + wins, earlier_races + races
    declared = " and ".join(map(code, dict.fromkeys(name for run in runs for name in run.declared)))
    advice = f"for the declared outcomes, see {declared}" if declared else _HOW_TO_DECLARE
    for (process, form), (wins, races) in totals.items():
        if wins or form == "timers":  # the first timer may be the deadline, and always win
            yield f"{_statement(code(process), form, wins, races)}; {advice}"


def _statement(process: str, form: RaceForm, wins: int, races: int) -> str:
    if form == "interrupt":
        return f"{process} was interrupted by another process's timer {count_text(wins, 'time')}"
    share = f"{wins:,} of {count_text(races, 'race')} ({share_text(wins / races)})"
    if form == "timers":
        others = f"an earlier one {races - wins:,} ({share_text(1 - wins / races)})"
        return f"in {process}, timers race: the last one listed won {share}, and {others}"
    return f"in {process}, a timer won {share}"
