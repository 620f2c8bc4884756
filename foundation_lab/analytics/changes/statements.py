"""What the verdict on two simulations says: for each change, the figure of the table that shows it.

Nothing is judged here. The shifts say what changed, and the table has the figures.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.analytics.changes.stream_table import Figure, Row, figure_text
from foundation_lab.analytics.replays.comparison import MUCH_SLOWER, TAIL, Measure
from foundation_lab.analytics.replays.rule import TOLERANCE
from foundation_lab.analytics.replays.shifts import Shift
from foundation_lab.formatting import joined

_TOPICS: Final[dict[Measure, str]] = {
    "errors": "failures",
    "unfinished": "hangs",
    "latency": "speed",
    "tail": "speed",
    "wait": "speed",
    "rate": "rate",
}

_VERBS: Final = {
    "failures": ("failed less often", "failed more often"),
    "hangs": ("hung less often", "hung more often"),
    "backlog": ("no longer piled up", "piled up"),
    "speed": ("became faster", "became slower"),
    "outliers": ("had fewer slow outliers", "had more slow outliers"),
    "rate": ("began more often", "began less often"),
}
"""By topic: the words for an improvement and for a harm."""

_FIGURES: Final[dict[str, Figure]] = {
    "failures": "success",
    "hangs": "left_waiting",
    "backlog": "left_waiting",
    "rate": "throughput",
}

_DURATIONS: Final[tuple[Figure, ...]] = ("p50", "p99")

_OF_SURVIVORS: Final = (
    "but that counts only those that succeeded",
    "but that includes those that failed before",
)
"""Why a duration that fell, or rose, against the failures is no finding."""

_WEIGHT_OF_RATIOS: Final = 0.1
"""In the order of the statements, an endless delay counts like this share of failures."""

_MOST_STREAMS: Final = 3
"""A statement names this many streams, and only counts more."""

_Period = tuple[float, float] | None


@dataclass(frozen=True)
class Statement:
    """A clause on one figure of a stream.

    Attributes:
        text: The clause.
        figure: The figure that it names.
        is_harm: Whether the second run is the worse one; ``None`` for more or less load.
        period: The period that it names, if any.
        course: The figure over time: `time`, `before` and `after`.
    """

    text: str
    figure: Figure
    is_harm: bool | None
    period: _Period
    course: pl.DataFrame = field(repr=False, compare=False)


class _Move(NamedTuple):
    """A figure of a stream in both runs."""

    row: Row
    figure: Figure
    before: float
    after: float

    @classmethod
    def of(cls, row: Row, figure: Figure, period: _Period = None) -> _Move:
        return cls(row, figure, *row.values(figure, period))

    @property
    def is_harm(self) -> bool:
        is_good = self.figure in {"success", "throughput"}
        return self.after < self.before if is_good else self.after > self.before

    @property
    def factor(self) -> float:
        """The larger value over the smaller one; for success, that of the failures."""
        values = self.before, self.after
        if math.isnan(sum(values)) or self.before == self.after:
            return 1
        low, high = sorted(1 - value if self.figure == "success" else value for value in values)
        return high / low if low else math.inf

    @property
    def size(self) -> float:
        """A rough share of the work that it concerns, by which different figures are ranked."""
        if self.figure == "success":
            return abs(self.after - self.before) if self.factor > 1 else 0
        return _WEIGHT_OF_RATIOS * (1 - 1 / self.factor)

    def towards(self, *, is_harm: bool) -> float:
        """Return the size; it is negative if the figure moved in the other direction."""
        return self.size if self.is_harm == is_harm else -self.size

    def is_large(self, *, is_harm: bool) -> bool:
        return self.is_harm == is_harm and self.factor > 1 + TOLERANCE


class Wording:
    """Words the shifts of two runs with the figures of their table."""

    def __init__(
        self, rows: Sequence[Row], shifts: Sequence[Shift], *, in_model_time: bool
    ) -> None:
        self._rows, self._in_model_time = rows, in_model_time
        self._topics = self._by_topic(shifts)

    def statements(self, lost: Collection[str]) -> list[Statement]:
        """Return the changes, the largest first; `lost` has the kinds whose rate is no load."""
        ranked = []
        for (kind, topic, is_harm), periods in self._topics.items():
            # The streams that the whole run shows come first, since the table has their figures.
            of_table = {row: None for row, period in periods.items() if period is None}
            moves = [
                self._move(self._rows[row], topic, period, is_harm=is_harm)
                for row, period in (of_table or periods).items()
            ]
            move, period = max(
                zip(moves, (of_table or periods).values(), strict=True),
                key=lambda item: item[0].towards(is_harm=is_harm),
            )
            is_only_tail = move.figure == "p99" and not _Move.of(move.row, "p50", period).is_large(
                is_harm=is_harm
            )
            verb = _VERBS["outliers" if is_only_tail else topic][is_harm]
            subject = self._subject([each.row for each in moves])
            when = f" {period_text(period, in_model_time=self._in_model_time)}" if period else ""
            text = f"{subject} {verb}{when}"
            if move.towards(is_harm=is_harm) > 0:  # the rule does not judge by these figures
                text += f": {self._figure(move, names_stream=len(moves) > 1)}"
            is_load = topic == "rate" and kind not in lost
            course = move.row.course(move.figure)
            statement = Statement(text, move.figure, None if is_load else is_harm, period, course)
            ranked.append(((not is_load, self._weight(move, period)), statement))
        return [
            statement for _, statement in sorted(ranked, key=lambda item: item[0], reverse=True)
        ]

    def undecided(self, figures: Collection[Figure]) -> str:
        """Return a clause on the figure that changed most, if it is large but no finding."""
        move = max(self._unstated(figures), key=lambda move: move.size, default=None)
        if move is None or move.size <= TAIL:
            return ""
        return (
            f"it is undecided whether {move.row.words} changed: {self._figure(move)}, "
            "which may be chance"
        )

    def remarks(self, figures: Collection[Figure]) -> list[str]:
        """Return clauses on those of some figures that are no findings, but would mislead."""
        unstated = sorted(self._unstated(figures), key=lambda move: -move.size)
        of_survivors = [
            move
            for move in unstated
            if move.figure != "success" and self._states(move.row, "failures", not move.is_harm)
            # A stream that failed more often in one period may have failed less often in all.
            if _Move.of(move.row, "success").towards(is_harm=not move.is_harm) > 0
        ]
        remarks = [self._remark(move, _OF_SURVIVORS[move.is_harm]) for move in of_survivors[:1]]
        # A doubtful figure matters only if no statement puts its own stream on that side. A verdict
        # that names only another stream would suggest that this one was spared.
        topics = "failures", "hangs", "speed"
        doubtful = [
            move
            for move in unstated
            if move.factor > MUCH_SLOWER and move.size > TAIL
            if not any(self._states(move.row, topic, move.is_harm) for topic in topics)
            if all(move is not other for other in of_survivors)
        ]
        remarks += [self._remark(move, "which may be chance") for move in doubtful[:1]]
        if overloaded := [row.words for row in self._rows if row.is_always_overloaded]:
            remarks.append(
                f"{overloaded[0]} pile up in both runs, so their latency depends on the length of "
                "the run"
            )
        return remarks

    def overview(self) -> list[Statement]:
        """Return the main figures of the first stream, for a plot without any change."""
        figures: tuple[Figure, ...] = ("p50", "p99", "success")
        moves = [_Move.of(row, figure) for row in self._rows[:1] for figure in figures]
        return [
            Statement(
                f"{move.row.words}: {self._figure(move)}",
                move.figure,
                None,
                None,
                move.row.course(move.figure),
            )
            for move in moves
        ]

    def _weight(self, move: _Move, period: _Period) -> float:
        """Return how much a change matters to the whole run, by which statements are ordered."""
        is_gain_of_few = move.figure in {"p99", "mean_wait"} and not move.is_harm
        if is_gain_of_few and self._states(move.row, "failures", is_harm=True):
            return 0  # the slowest work may have failed instead, so the failures come first
        first, last = move.row.pair.horizons[1]
        return move.size * (min((period[1] - period[0]) / (last - first), 1) if period else 1)

    def _move(self, row: Row, topic: str, period: _Period, *, is_harm: bool) -> _Move:
        """Return the figure that shows a topic best."""
        if topic != "speed":
            return _Move.of(row, _FIGURES[topic], period)
        median, tail = _Move.of(row, "p50", period), _Move.of(row, "p99", period)
        if median.is_large(is_harm=is_harm) and self._states(row, "failures", not is_harm):
            return median  # the p99 of the run with more failures may just be its timeout
        moves = [median, tail]
        if not any(move.is_large(is_harm=is_harm) for move in moves):
            moves.append(_Move.of(row, "mean_wait", period))  # it sees open work, and few victims
        return max(moves, key=lambda move: move.towards(is_harm=is_harm))

    def _by_topic(self, shifts: Sequence[Shift]) -> dict[tuple[str, str, bool], dict[int, _Period]]:
        """Return for each kind, topic and direction the places of the rows, with their periods."""
        topics: dict[tuple[str, str, bool], dict[int, _Period]] = defaultdict(dict)
        of_streams = {_key(shift) for shift in shifts if shift.pair.group is not None}
        # A shift of the whole run comes last, and so replaces one of a period.
        for shift in sorted(shifts, key=lambda shift: shift.period is None):
            if shift.pair.group is None and _key(shift) in of_streams:
                continue
            own = {
                place: row
                for place, row in enumerate(self._rows)
                if row.pair.kind.name == shift.pair.kind.name
                and shift.pair.group in {None, row.pair.group}
            }
            moved = [place for place, row in own.items() if shift.shows_in(row.pair)]
            for place in moved or own:
                topics[_key(shift)][place] = shift.period
        for place, row in enumerate(self._rows):
            before, after = row.backlogs
            kind = row.pair.kind.name
            if before != after and place in topics.get((kind, "speed", after), ()):
                topics[kind, "backlog", after][place] = None
            # Work that hangs raises the mean wait by its age, although no other work is slower.
            for is_harm in (True, False):
                delayed = topics.get((kind, "speed", is_harm), {})
                if place in delayed and place in topics.get((kind, "hangs", is_harm), ()):
                    moves = (_Move.of(row, figure, delayed[place]) for figure in _DURATIONS)
                    if not any(move.is_large(is_harm=is_harm) for move in moves):
                        del delayed[place]
        return {key: periods for key, periods in topics.items() if periods}

    def _states(self, row: Row, topic: str, is_harm: bool) -> bool:  # noqa: FBT001 - part of a key
        places = self._topics.get((row.pair.kind.name, topic, is_harm), ())
        return any(self._rows[place] is row for place in places)

    def _unstated(self, figures: Collection[Figure]) -> Iterator[_Move]:
        for row in self._rows:
            for move in (_Move.of(row, figure) for figure in figures):
                topics = ("failures", "hangs") if move.figure == "success" else ("speed",)
                is_stated = any(self._states(row, topic, move.is_harm) for topic in topics)
                if move.is_large(is_harm=move.is_harm) and not is_stated:
                    yield move

    def _subject(self, rows: Sequence[Row]) -> str:
        if len(rows) == 1:
            return rows[0].words
        kind = rows[0].pair.kind
        plural = kind.plural if len({row.pair.kind for row in rows}) == 1 else kind.name
        if len(rows) == sum(row.pair.kind.name == kind.name for row in self._rows):
            return plural
        if len(rows) > _MOST_STREAMS:
            return f"{plural} of {len(rows)} {kind.group_noun}s"
        return f"{plural} of {joined(sorted(row.name for row in rows))}"

    def _remark(self, move: _Move, ending: str) -> str:
        return f"for {move.row.words}, {self._figure(move)}, {ending}"

    def _figure(self, move: _Move, *, names_stream: bool = False) -> str:
        before, after = (
            figure_text(move.figure, value, in_model_time=self._in_model_time)
            for value in (move.before, move.after)
        )
        stream = f" of {move.row.name}" if names_stream else ""
        if move.figure == "left_waiting":
            verb = "was" if move.after == 1 else "were"
            return f"{after}{stream} {verb} left waiting instead of {before}"
        name = "the mean wait" if move.figure == "mean_wait" else move.figure
        return f"{name}{stream} is {after} instead of {before}"


def period_text(period: tuple[float, float], *, in_model_time: bool) -> str:
    """Return a period as in ``from 60 s to 1,200 s``."""
    unit = "" if in_model_time else " s"
    start, end = (f"{time:,.12g}{unit}" for time in period)
    return f"from {start} to {end}"


def _key(shift: Shift) -> tuple[str, str, bool]:
    return shift.pair.kind.name, _TOPICS[shift.measure], shift.is_harm
