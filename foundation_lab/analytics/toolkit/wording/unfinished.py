"""The caveats and footer notes on unfinished work, which all analyses share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.prose import code, of_stream
from foundation_lab.recording.work.kinds import LATENCY, quantity_of
from foundation_lab.units.formatting import count_text, first_few, joined

if TYPE_CHECKING:
    from collections.abc import Sequence


NOT_COUNTED: Final = "latency excludes work that was still in flight at the end"
BOUNDED: Final = "work whose outcome is unknown gives only bounds"
STUCK: Final = "stuck work counts as failed"
LATE_INCLUDED: Final = "figures include work that finished after the run"
LATE_EXCLUDED: Final = "figures exclude work that finished after the run"


_MOST_NAMED: Final = 3


class Leftover(NamedTuple):
    """A stream's unfinished `work`, with the `noun` for one item and the phrase for its run."""

    name: str
    noun: str
    work: Unfinished
    variant: str = ""


def on_cut_off_work(streams: Sequence[Leftover]) -> list[str]:
    """Return the caveats for streams with work that has no latency, other than failures."""
    bounded = _counted(BOUNDED, [(one, one.work.unknown) for one in streams])
    affected = [one for one in streams if one.work.fills_tail(one.work.cut_off)]
    statement = NOT_COUNTED
    if any(quantity_of(one.noun) != LATENCY for one in affected):
        statement = "durations exclude work that was still in flight at the end"
    return bounded + _counted(statement, [(one, one.work.in_flight) for one in affected])


def on_stragglers(streams: Sequence[Leftover]) -> list[str]:
    """Return the footer note, if any, for slow items that are too few for a caveat."""
    counts = [(one, one.work.cut_off) for one in streams if one.work.has_straggler]
    return _counted("latency excludes slow work that is still in flight", counts)


def on_stuck_work(streams: Sequence[Leftover]) -> list[str]:
    """Return the caveat, if any, for streams whose error rate includes stuck work."""
    return _counted(STUCK, [(one, one.work.stuck) for one in streams])


def on_late_work(streams: Sequence[Leftover], *, is_included: bool) -> list[str]:
    """Return the note, if any, on the work that finished in the drain phase."""
    statement = LATE_INCLUDED if is_included else LATE_EXCLUDED
    return _counted(statement, [(one, one.work.late) for one in streams])


def growing_backlog(name: str, variant: str = "") -> str:
    """Return the clause that qualifies a headline in which nothing was found."""
    return f"{code(name)} has a growing backlog {variant}".rstrip()


def where_it_grows(backlogs: Sequence[Leftover]) -> str:
    """Return the phrases for all runs or settings in which the first stream has a backlog."""
    variants = [one.variant for one in backlogs if one.name == backlogs[0].name]
    return joined(variants) if len(variants) <= _MOST_NAMED else first_few(variants, _MOST_NAMED)


def _counted(statement: str, counts: Sequence[tuple[Leftover, int]]) -> list[str]:
    phrases = []
    for (name, noun, _, variant), count in sorted(counts, key=lambda pair: -pair[1]):
        if count:
            item = noun.removeprefix(f"{name} ")  # a custom event's noun includes its name
            phrases.append(f"{count_text(count, of_stream(name, item))} {variant}".rstrip())
    runs = {one.work.runs for one, count in counts if count}
    summed = f" (summed over {max(runs) if len(runs) == 1 else 'all'} runs)" if runs - {1} else ""
    return [f"{statement}: {first_few(phrases, _MOST_NAMED)}{summed}"] if phrases else []
