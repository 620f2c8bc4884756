"""A trace in words: what it belongs to, its verdict, and the texts of its rows."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from functools import cache, partial
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.waterfalls.legs import IN_FLIGHT, REQUEST, WAITING
from foundation_lab.analytics.waterfalls.rows import is_of_session, rows_of
from foundation_lab.charts.drawing.incidents import with_downtime
from foundation_lab.charts.drawing.texts import (
    LONGEST_LONE_NAME,
    shortened,
    some_names,
    without_middle,
)
from foundation_lab.charts.shapes.waterfall import MODEL_TIME, Phase, Waterfall, WaterfallRow
from foundation_lab.prose import code, of_stream, plain, statement_of
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.frames.dataframes import actions_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.reprs import name_of
from foundation_lab.recording.sessions.table import TOO_LATE
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.units.formatting import (
    count_text,
    duration_text,
    number_text,
    unit_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.waterfalls.legs import Leg, LegTree
    from foundation_lab.analytics.waterfalls.rows import FoldedLeg, Period
    from foundation_lab.charts.names import NameStyles
    from foundation_lab.recording.events import Events

_COLUMNS: Final = {Phase.WAITING: "Waiting", Phase.WORKING: "Working", Phase.EITHER: "Own time"}

_RANDOM_ID: Final = re.compile(r"(?!0000)([0-9a-f]{8})[0-9a-f-]{8,}")
"""Matches an id whose start is enough to tell it from the others."""

_BEFORE_RETRIES: Final = {"backoff", "retry delay"}

_BEGIN_JOURNEYS: Final = {REQUEST, "message", "session"}

_MOST_DOUBTS: Final = 2

_short: Final = partial(without_middle, longest=44)


class Narrator:
    """Words the traces of one run. With `is_large`, its resources are not measured for colours."""

    def __init__(self, recording: Events, *, is_large: bool = False) -> None:
        run = whole_run(recording)
        self._horizon, self._clock = run.horizon[1], recording.clock
        self._run_name, self._is_real = words_for_run(recording), not recording.facts.is_simulated
        self._names = names_in(run, with_resources=not is_large)
        self._label = cache(partial(_label, self._names))
        self._faults = with_downtime(run)["kind", "service", "start", "end"].rows()
        self._actions = actions_of(run)
        self._in_model_time = has_unknown_unit(recording)
        self._text = cache(number_text if self._in_model_time else duration_text)
        self._unit = " time units" if self._in_model_time else ""
        self._faults_text = cache(lambda *faults: plain(name_faults(faults)))

    def waterfall(self, trace: LegTree, most: int, *, is_slowest: bool = False) -> Waterfall:
        """Return a trace with at most so many rows."""
        rows, whole = rows_of(trace, self._horizon), trace.whole
        begin, end = whole.start, self._horizon if math.isinf(whole.end) else whole.end
        if trace.is_journey:
            begin, end = min(begin, rows[0].start), max(end, *(row.end for row in rows))
        symbol, unit = (MODEL_TIME, 1.0) if self._in_model_time else unit_of(end - begin)
        phases = {phase for row in rows for phase, *_ in row.parts}
        if Phase.EITHER not in phases:
            phases = {Phase.WAITING, Phase.WORKING}
        columns = [phase for phase in _COLUMNS if phase in phases]
        return Waterfall(
            context=self._context(trace, begin, end),
            verdict=self._verdict(trace, rows, is_slowest=is_slowest),
            columns=["Total", *(_COLUMNS[phase] for phase in columns)],
            spans=[self._span(row, (begin, end), unit, columns) for row in rows if row.rank < most],
            total=len(rows),
            length=(end - begin) / unit,
            unit=symbol,
            notes=[*self._notes(trace, rows, end)],
        )

    def _context(self, trace: LegTree, begin: float, end: float) -> str:
        parts = [self._run_name]
        if trace.id is not None:
            found = _RANDOM_ID.fullmatch(trace.id)
            parts.append(f"{trace.noun} {found[1] if found else _short(trace.id)}")
        parts.append(f"started at {self._moment(begin)}")
        faults = [each for each in self._faults if each[2] <= end and begin < each[3]]
        # A fault may reach work through a network or a host, so the others are named too.
        met = [each[:2] for each in faults if each[2] > begin and _touches(trace, *each[1:])]
        if others := [each[:2] for each in faults if each[:2] not in met]:
            parts.append(f"during {self._faults_text(*others)}")
        if met:
            parts.append(f"ran into {self._faults_text(*met)}")
        if taken := [label for time, label in self._actions if begin <= time <= end]:
            parts.append(f"during the action {some_names(map(_short, taken))}")
        return " · ".join(filter(None, parts))

    def _moment(self, time: float) -> str:
        if self._in_model_time:
            return number_text(time)
        return f"{self._clock.text(time)} {self._clock.zone}".rstrip()

    def _verdict(self, trace: LegTree, rows: Sequence[FoldedLeg], *, is_slowest: bool) -> str:
        whole, first = trace.whole, rows[0].leg
        subject = of_stream(shortened(whole.name), trace.noun)
        if whole.state == IN_FLIGHT:
            so_far = self._text(self._horizon - whole.start) + self._unit
            return f"This {subject} was still in flight after {so_far}{self._waiting(rows, whole)}."
        if is_slowest and trace.is_journey and trace.noun in _BEGIN_JOURNEYS:
            subject = of_stream(shortened(whole.name), "journey")
        subject = f"{'The slowest' if is_slowest else 'This'} {subject}"
        if not whole.is_timed:
            return f"{subject} failed: {_cause(trace, rows)}."
        took, own = (self._text(leg.end - leg.start) + self._unit for leg in (whole, first))
        is_reply = trace.noun == REQUEST and first.state == "ok" and first.name == whole.name
        is_answered = is_reply and own != took
        if is_answered:
            subject += f" answered {'at once' if first.end == first.start else f'in {own}'}, but"
        if whole.error == TOO_LATE:
            return f"{subject} took {took}, and its session ended before it was handled."
        if whole.has_failed:
            return f"{subject} failed after {took}: {_cause(trace, rows)}."
        is_longer = trace.is_journey and own != took
        return f"{subject} took {took}{' end to end' * is_longer}{self._waiting(rows, whole)}."

    def _waiting(self, rows: Sequence[FoldedLeg], whole: Leg) -> str:
        """Return the waits on the critical path, so that parallel ones do not add up."""
        waits: dict[str, float] = defaultdict(float)
        for row in (row for row in rows if row.critical):
            purpose = f"for {code(self._label(row.leg.name))}"
            if row.leg.state == WAITING and row.leg.detail in _BEFORE_RETRIES:
                purpose = "to retry"
            elif row.leg.name == whole.name:
                purpose = ""
            waits[purpose] += row.seconds(Phase.WAITING, row.critical)
        if (total := sum(waits.values())) <= ROUNDING:
            return ""
        main = max(waits, key=waits.__getitem__)
        if main and waits[main] > (min(whole.end, self._horizon) - whole.start) / 2:
            return f", {self._text(waits[main])} of it waiting {main}"
        is_bound = any(row.seconds(Phase.EITHER, row.critical) for row in rows)
        if is_of_session(rows):  # it may also have been held up by the waits of its messages
            is_bound |= any(part[0] is not Phase.WORKING for row in rows[1:] for part in row.parts)
        return f", {'at least ' * is_bound}{self._text(total)} of it waiting"

    def _span(
        self, row: FoldedLeg, axis: Period, unit: float, columns: Sequence[Phase]
    ) -> WaterfallRow:
        leg, (begin, end) = row.leg, axis
        total = self._text(row.end - row.start if leg.is_timed else None)
        figures = ["≥ " * math.isinf(leg.end) + total]
        figures += [self._text(each) if each else "" for each in map(row.seconds, columns)]
        parts = [(Phase.BELOW, *each) for each in row.in_calls] + row.parts
        # Work that lost a race is no harm.
        has_lost_race = leg.error == TOO_LATE or (leg.state == "cancelled" and row.depth > 0)
        is_harm = leg.has_failed and not has_lost_race
        return WaterfallRow(
            name=" → ".join(map(self._label, filter(None, (leg.sender, leg.name)))),
            detail=" · ".join(filter(None, _details(row, is_harm=is_harm))),
            failure=_short(leg.error or leg.state) if is_harm else "",
            colour=self._names.colour(leg.name),
            depth=row.depth,
            start=(row.start - begin) / unit,
            end=(row.end - begin) / unit,
            parts=[(phase, (a - begin) / unit, (b - begin) / unit) for phase, a, b in parts],
            figures=figures,
            is_aside=not row.is_awaited and row.start < min(row.end, end - ROUNDING),
            rank=row.rank,
        )

    def _notes(self, trace: LegTree, rows: Sequence[FoldedLeg], end: float) -> Iterator[str]:
        doubtful = [row.leg for row in rows if row.seconds(Phase.EITHER)]
        doubts = dict.fromkeys(statement_of(leg.doubt) for leg in doubtful if leg.doubt)
        yield from [*doubts][:_MOST_DOUBTS]
        if any(leg.state == IN_FLIGHT for leg in doubtful):
            yield "unfinished calls are not recorded, so they count as their caller's own time"
        if self._is_real and trace.is_journey and any(leg.state == WAITING for leg in trace.legs):
            yield "waits and retry delays are inferred from gaps between spans"
        if not trace.is_journey and any(leg.end > end + ROUNDING for leg in trace.legs):
            yield "some of its work went on after it ended"


def words_for_run(recording: Events) -> str:
    """Return the name of a run, with the seed of a simulation."""
    facts = recording.facts
    return code(name_of(facts)) + f" · seed {facts.seed}" * facts.is_simulated


def _label(names: NameStyles, name: str) -> str:
    """Return a whole name if it fits, since the labels of two families may be the same."""
    if len(name) > LONGEST_LONE_NAME and (label := names.label(name)).startswith("…"):
        return shortened(label)
    return shortened(name)


def _touches(trace: LegTree, target: str, start: float, end: float) -> bool:
    """Return whether some of a trace was at the target of a fault while that lasted."""
    return any(leg.name == target and start <= leg.end and leg.start < end for leg in trace.legs)


def _details(row: FoldedLeg, *, is_harm: bool) -> Iterator[str]:
    leg = row.leg
    if leg.detail or leg.state == WAITING:
        yield _short(leg.detail or WAITING)
    if row.messages:
        lost = sum(each.has_failed and each.error != TOO_LATE for each in row.messages)
        yield count_text(len(row.messages), "message") + f", {lost:,} lost" * bool(lost)
    yield from (f"attempt {each.attempt}" for each in [*row.via, leg] if each.attempt)
    wrappers = [each.name for each in row.via if not each.attempt and each.name != leg.name]
    if wrappers:
        yield f"via {', '.join(map(_short, dict.fromkeys(wrappers)))}"
    if leg.error == TOO_LATE:
        yield "too late"
    elif leg.state == IN_FLIGHT or (leg.has_failed and not is_harm):
        yield leg.state


def _cause(trace: LegTree, rows: Sequence[FoldedLeg]) -> str:
    """Return the error that led to a failure, and where it arose."""
    error, service = trace.cause
    if error is None:
        error = trace.whole.error or trace.whole.state
        same = [
            row for row in rows if row.leg.has_failed and error in {row.leg.error, row.leg.state}
        ]
        last = max(same, key=lambda row: (round(row.end, 9), row.depth), default=None)
        service = None if last is None else last.leg.name
    if service is None or service == trace.whole.name:
        return code(shortened(error))
    return f"{code(shortened(error))} at {code(shortened(service))}"
