"""The headline and the cautions of a sweep's warm-up."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.experiments.sweep.transients.rule import NOT_SETTLED, UNDECIDED, Transient
from foundation_lab.prose import Note, code
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.units.clock import clock_in
from foundation_lab.units.formatting import number_text
from foundation_lab.units.values import SECONDS, Formatter

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.transients.curves import Course, Curves

_PROBLEMS: Final = {
    NOT_SETTLED: (
        "never settles in these runs, so there is no warm-up period",
        "check the plot for overload, faults or changing load, or use longer runs",
    ),
    UNDECIDED: (
        "is too noisy or sparse to tell whether it settles",
        "use more seeds or longer runs",
    ),
}
"""The statement and the advice for each verdict that gives no warm-up, the worse one first."""


class StreamCurves(NamedTuple):
    """One stream in one setting: its position and name, the seeds' curves, and what was found."""

    place: int
    setting: str
    stream: str
    curves: Sequence[Course]
    found: Transient


def conclusion(rows: Sequence[StreamCurves], runs: Sequence[Curves]) -> tuple[str, ...]:
    """Return clauses on the worst verdicts and on the longest warm-up."""
    if not rows:
        return ("no work finished, so there is no curve",)
    clauses: list[str] = []
    for verdict, (statement, advice) in _PROBLEMS.items():
        if row := next((row for row in rows if row.found.verdict == verdict), None):
            clauses.append(Note(f"{_subject(row, runs[0])} {statement}", advice))
    slowest = max(rows, key=lambda row: row.found.end or 0)
    if slowest.found.end:
        clauses.append(_on_length(_subject(slowest, runs[0]), slowest.found.end, runs[0]))
    if clauses:
        return tuple(clauses)
    apart = ", apart from faults" if any(run.faults for run in runs) else ""
    return (f"no warm-up is needed: the average across seeds is level from the start{apart}",)


def cautions(rows: Sequence[StreamCurves], run: Curves) -> Iterator[Note]:
    """Yield caveats on faults and surges within a warm-up, and on faults that looked like one."""
    if hidden := [(each.kind, each.service) for row in rows for each in row.found.hidden]:
        yield Note(
            f"The {name_faults(hidden)} began within the suggested warm-up",
            "inject faults later, or the metrics will leave them out.",
        )
    if mistaken := [(each.kind, each.service) for row in rows for each in row.found.mistaken]:
        yield Note(
            f"The change in latency after the {name_faults(mistaken)} is not a warm-up",
            "keep it in the measured period.",
        )
    for row in rows:
        if row.found.surge is not None:
            opening = f"With {code(row.setting)}, the" if row.setting else "The"
            yield Note(
                f"{opening} {series_name(row, run)} was at its steady level before it surged at "
                f"t={number_text(row.found.surge)}",
                "if that surge is part of what you study, use a shorter warm-up.",
            )
            return


def series_name(row: StreamCurves, run: Curves) -> str:
    """Return the name of a row's curve."""
    return row.stream if run.are_lists else f"{row.stream} mean latency"


def _subject(row: StreamCurves, run: Curves) -> str:
    text = code(row.stream) if run.are_lists else f"{code(row.stream)} latency"
    return f"with {code(row.setting)}, {text}" if row.setting else text


def _on_length(subject: str, end: float, run: Curves) -> Note:
    argument = f"{end:g}"
    if run.clock_unit:  # a plain number would be read in the model's unit
        length = Formatter(clock_in(run.clock_unit, None, 0.0), run.unit != SECONDS).time(end)
        argument = repr(length)
    elif run.unit == SECONDS:
        length = f"{number_text(end)} s"
    else:
        length = f"{number_text(end)} {'time units' if run.has_times else 'values'}"
    advice = f"pass `warm_up={argument}` to the sweep"
    if run.are_lists:
        advice = "drop the earlier values in the model function"
    return Note(f"{subject} settles after a warm-up of {length}", advice)
