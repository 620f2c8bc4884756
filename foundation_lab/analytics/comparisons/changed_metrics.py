"""Selects the changed metrics that a comparison of simulations displays."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import permutations
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.comparisons.effects import LATENCIES, PART_OF, effects_of, has_changed
from foundation_lab.analytics.comparisons.ranking import (
    FAILURES,
    Concern,
    before_their_queues,
    concern_of,
    largest_first,
    most_important,
    without_echoes,
    without_wholes,
)
from foundation_lab.analytics.comparisons.replicates import ratio
from foundation_lab.analytics.fault_effects.comparison import MUCH_SLOWER
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.streams.end_to_end import have_same_figures
from foundation_lab.analytics.streams.marking import USUAL, Thresholds, is_marked
from foundation_lab.analytics.streams.significance import change_size
from foundation_lab.recording.frames.dataframes import backdrop_of_runs
from foundation_lab.recording.work.kinds import JOURNEYS, LATENCY, MESSAGES, quantity_of
from foundation_lab.stream_metrics.metrics import ADDED, KEY_LATENCIES, KEY_TAILS
from foundation_lab.stream_metrics.open_figures import nearest, went

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from foundation_lab.analytics.comparisons.effects import TestedChange
    from foundation_lab.analytics.comparisons.panels import Panel
    from foundation_lab.analytics.comparisons.replicates import Contrast
    from foundation_lab.analytics.comparisons.result import Change
    from foundation_lab.analytics.comparisons.skipped_steps import Skip
    from foundation_lab.documents.cells import Tone
    from foundation_lab.recording.frames.dataframes import Backdrop
    from foundation_lab.units.values import Formatter

METRIC_OF_MEASURE: Final = {"latency": "p50", "errors": "error_rate"}
"""The metric that a slice's `Change` reports, if its measure has another name."""

TESTED_COLUMNS: Final = ("error_rate", *KEY_LATENCIES, "throughput")

_OF_OUTCOMES: Final = {"error_rate", "errors", "success"}
_ALWAYS_SHOWN: Final = (*TESTED_COLUMNS, *ADDED)
_SHOWN_AS: Final = {
    "errors": ("error_rate", "errors"),
    "unfinished": ("stuck", "unfinished"),
    "rate": ("throughput", "rate"),
}
"""For the measures that are tested under another name, the metrics that can show their change."""

_DELAYS: Final = {*LATENCIES, "wait", "tail", "relative_latency"}
_OF_VOLUME: Final = {"in_flight", "rate"}
_LOAD: Final = {"throughput", "rate", "traffic"}

_SAME_WITHIN: Final = 0.05
"""A slice has only the work that ended in the run, so it differs a little from the same stream."""


@dataclass(frozen=True)
class ChangeRow:
    """A row of the table: a stream, the part of it that started in a period, or a slice.

    Attributes:
        name, noun, setting: As in `Contrast`.
        values: Each metric before and after.
        period: The period, if it is not the whole run.
        weight: The fraction of the run that the period covers.
        stream: The whole stream; ``None`` for a slice.
        overloads: Whether it ends with a backlog that also delayed its work, before and after.
    """

    name: str
    noun: str
    values: Mapping[str, tuple[float, float]] = field(compare=False, repr=False)
    setting: str = ""
    period: tuple[float, float] | None = None
    weight: float = 1
    stream: Contrast | None = field(default=None, repr=False)
    overloads: tuple[bool, bool] = (False, False)

    @property
    def quantity(self) -> str:
        """The word for its durations, such as ``latency`` or ``lifetime``."""
        return quantity_of(self.noun)

    @property
    def has_outcomes(self) -> bool:
        """Whether it has an error rate, unlike the undeclared work of a SimPy model."""
        return self.quantity == LATENCY

    @property
    def thresholds(self) -> Thresholds:
        """The smallest changes that count."""
        return self.stream.thresholds if self.stream else USUAL

    @property
    def presence(self) -> str:
        """``new`` or ``gone`` if only one side has the stream, otherwise an empty string."""
        before, after = self.stream.values["started"] if self.stream else (0, 0)
        return "" if bool(before) == bool(after) else "new" if after else "gone"

    @classmethod
    def of(cls, stream: Contrast) -> ChangeRow:
        """Return the row of a whole stream."""
        values = stream.values
        # Open connections and work that is not yet due also accumulate, but they delay nothing.
        before, after = (
            left.is_growing and values["succeeded"][side] > 0 and values["p99"][side] > wait
            for side, (left, wait) in enumerate(zip(stream.unfinished, values["wait"], strict=True))
        )
        row = cls(stream.name, stream.noun, values, stream.setting, stream=stream)
        return replace(row, overloads=(before, after))


class MetricCell(NamedTuple):
    """One metric of one row in the table."""

    before: float
    after: float
    is_significant: bool


@dataclass(frozen=True)
class Move:
    """The change in one metric of one row.

    Attributes:
        row, metric: The cell in the table.
        is_tolerated: Whether the change does not count as a regression even if it is worse.
        is_lost_work: Whether lower throughput means that work stopped, rather than that load fell.
    """

    row: ChangeRow
    metric: str
    is_tolerated: bool = False
    is_lost_work: bool = False

    @classmethod
    def showing(cls, row: ChangeRow, measure: str, *, rose: bool) -> Move:
        """Show a tested measure as its standard metric, unless that would hide the change."""
        if measure == "errors" and not row.has_outcomes:  # only stuck work counts there
            measure = "unfinished"
        standard, *others = (cls(row, metric) for metric in _SHOWN_AS.get(measure, [measure]))
        is_shown = standard.went(up=rose) or math.isnan(sum(standard.values))
        return others[0] if others and not is_shown else standard

    @classmethod
    def of_slice(cls, change: Change) -> Move:
        """Convert a finding from the search by attributes."""
        metric = METRIC_OF_MEASURE.get(change.measure, change.measure)
        values = change.before, change.after
        if change._hides_in_median:
            metric, values = "relative_latency", (1, change.ratio)
        return cls(ChangeRow(change.slice, change.noun, {metric: values}, change.setting), metric)

    @property
    def values(self) -> tuple[float, float]:
        """The metric before and after."""
        return self.row.values[self.metric]

    def went(self, *, up: bool) -> bool:
        """Return whether the metric moved in a direction, whatever unknown work does."""
        return went(*self.values, up=up)

    @property
    def arrow(self) -> str:
        """``▲`` if the metric rose or is new, and otherwise ``▼``."""
        return "▲" if self.went(up=True) or math.isnan(self.values[0]) else "▼"

    @property
    def is_harm(self) -> bool | None:
        """Whether the change is for the worse, or ``None`` if it is only a change in load."""
        if self.metric in _LOAD:
            return self.went(up=False) if self.is_lost_work else None
        return self.went(up=True) or math.isnan(self.values[0])

    @property
    def exceeds_tolerance(self) -> bool:
        """Whether the change is large enough to be one side of a trade-off."""
        least = self.row.thresholds.harm
        return math.isnan(sum(self.values)) or bool(is_marked(self.metric, *self.values, least))

    @property
    def topic(self) -> str:
        """The metric, with all latency statistics treated as one."""
        return "latency" if self.metric in _DELAYS else self.metric

    @property
    def gist(self) -> tuple[Contrast | None, str, bool | None]:
        """Its stream, topic and direction."""
        return self.row.stream, self.topic, self.is_harm

    @property
    def size(self) -> float:
        """The absolute `change_size`. Unfinished work and slow outliers rank like failures."""
        before, after = nearest(*self.values)
        if self.metric in {"stuck", "in_flight"}:
            before, after = map(ratio, (before, after), self.row.values["started"])
        is_share = self.metric in {*FAILURES, "in_flight", "tail"}
        return abs(change_size("error_rate" if is_share else self.metric, before, after))


@dataclass(frozen=True)
class ChangeTable:
    """The data behind the headline, the table and the caveats.

    Attributes:
        rows: One row per stream.
        moves: The significant changes, in the order of `largest_first`.
        doubts: Large changes that are not significant, largest first.
        biased: Latency changes that may be due to survivorship bias, largest first.
        is_inconclusive: Whether any of the `doubts` is too large to report "no significant change".
        write: The formatter for values.
        edits: A phrase that describes what was changed for a replay or a second sweep.
        scope: A phrase that describes which runs were compared.
        declared: The streams that a SimPy model declares as its entities.
        ignored_failures: The second run's failed calls by service, if no stream shows their rise.
        has_regression: Whether two single runs differ by enough to fail a comparison.
        run_cautions: The defects and cautions of the runs.
        skips: The skipped steps that explain some of the `moves`.
        has_seeds: Whether the sides are sweeps.
        slices: The findings on routes or attributes, which `with_slices` adds to the `moves`.
        panels: What the plot shows of whole streams.
        backdrops: Those of two single runs, or one that stands for more.
    """

    rows: Sequence[ChangeRow]
    moves: Sequence[Move]
    doubts: Sequence[Move]
    biased: Sequence[Move]
    is_inconclusive: bool
    write: Formatter
    edits: str = ""
    scope: str = ""
    declared: Collection[str] = ()
    ignored_failures: Mapping[str, int] | None = None
    has_regression: bool = False
    run_cautions: tuple[str, ...] = ()
    skips: Sequence[Skip] = ()
    has_seeds: bool = False
    slices: Sequence[Change] = ()
    panels: Sequence[Panel] = ()
    backdrops: Sequence[Backdrop] = ()

    @classmethod
    def of(
        cls,
        rows: Sequence[ChangeRow],
        effects: Sequence[TestedChange],
        moves: Iterable[Move],
        write: Formatter,
        declared: Collection[str] = (),
        *,
        skips: Sequence[Skip] = (),
    ) -> ChangeTable:
        """Rank the significant changes, and collect other effects that could mislead a reader."""
        moves = list(moves)
        stated = {move.gist for move in moves}
        skips = [
            skip
            for skip in skips
            if any(_is_skipped(move, skip) or _is_shortened(move, skip) for move in moves)
        ]
        moves = [
            replace(move, is_lost_work=True)
            if any(_is_skipped(move, one) for one in skips)
            else move
            for move in moves
        ]
        doubts, biased, is_inconclusive = [], [], False
        copies, changed = _copies_among(rows), {move.row.setting for move in moves}
        for effect in effects:
            move = move_of(effect, rows)
            if effect.stream in copies and effect.stream.setting in changed:
                continue  # a hidden row adds no doubt to a change that is shown
            if move.gist in stated and not (effect.is_survivor_bias and move.exceeds_tolerance):
                continue
            is_inconclusive |= effect.outcome is Conclusion.UNDECIDED
            least = max(MUCH_SLOWER, 1 + move.row.thresholds.visible)
            is_large = move.size > math.log(least) and effect.metric not in _OF_VOLUME
            if effect.is_survivor_bias:
                biased.append(move)
            elif effect.outcome is Conclusion.UNDECIDED or is_large:
                doubts.append(move)
        for found in (doubts, biased):
            found.sort(key=_larger_first)
        rows = sorted(rows, key=lambda row: row.name not in declared)
        moves = largest_first(moves, declared)
        return cls(
            rows, moves, doubts, biased, is_inconclusive, write, declared=declared, skips=skips
        )

    @classmethod
    def together(cls, parts: Sequence[ChangeTable]) -> ChangeTable:
        """Rank the changes of several settings against each other."""
        moves = largest_first((move for one in parts for move in one.moves), parts[0].declared)
        # The plot opens with the setting that changed most, and omits those that did not change.
        order = list(dict.fromkeys(move.row.setting for move in moves))
        drawn = [
            one for setting in order for one in parts if one.rows and one.rows[0].setting == setting
        ]
        drawn = drawn or [parts[0]]
        backdrops = drawn[0].backdrops
        if any(one.backdrops != backdrops for one in drawn):
            changed = {one.rows[0].setting: one.backdrops[-1] for one in drawn if one.backdrops}
            joint = backdrop_of_runs({"baseline": next(iter(backdrops), None), **changed})
            backdrops = [joint] if joint else []
        ignored = sum((Counter(one.ignored_failures) for one in parts), Counter[str]())
        return replace(
            drawn[0],
            rows=[row for one in parts for row in one.rows],
            moves=moves,
            doubts=sorted((move for one in parts for move in one.doubts), key=_larger_first),
            biased=sorted((move for one in parts for move in one.biased), key=_larger_first),
            is_inconclusive=any(one.is_inconclusive for one in parts),
            scope="; ".join(dict.fromkeys(one.scope for one in parts)),
            ignored_failures=ignored,
            has_regression=any(one.has_regression for one in parts),
            run_cautions=tuple(dict.fromkeys(text for one in parts for text in one.run_cautions)),
            skips=[skip for one in parts for skip in one.skips],
            slices=[change for one in parts for change in one.slices],
            panels=[panel for one in drawn for panel in one.panels],
            backdrops=backdrops,
        )

    @property
    def table_rows(self) -> list[ChangeRow]:
        """The periods, slices and streams that changed, and then the other streams."""
        return list(dict.fromkeys([*(move.row for move in self.moves), *self.rows]))

    @property
    def table_metrics(self) -> list[str]:
        """The standard metrics, and then any others that changed."""
        return list(dict.fromkeys([*_ALWAYS_SHOWN, *(move.metric for move in self.moves)]))

    def cells(self, most_rows: int | None = None) -> dict[ChangeRow, dict[str, MetricCell]]:
        """Return the cells of the table's first rows, grouped by setting."""
        significant = {(move.row, move.metric): move.values for move in self.significant}
        settings = list(dict.fromkeys(row.setting for row in self.rows))
        rows, metrics = self.table_rows[:most_rows], self.table_metrics
        if any(settings):
            rows.sort(key=lambda row: settings.index(row.setting))
        return {
            row: {
                metric: MetricCell(*values, (row, metric) in significant)
                for metric in metrics
                if (values := significant.get((row, metric)) or row.values.get(metric))
            }
            for row in rows
        }

    def with_slices(self) -> ChangeTable:
        """Add the findings of the search by attributes."""
        slices = [(change, Move.of_slice(change)) for change in self.slices]
        # A tenant that has a client to itself would be listed twice, and "the others" need a first.
        is_listed = _like_any_of(self.moves)
        new = [(change, own) for change, own in slices if not is_listed(own)]
        is_rest = len(new) < len(slices) and not any(change.conditions for change, _ in new)
        moves = [*self.moves, *(own for _, own in new if not is_rest)]
        return replace(self, moves=largest_first(moves, self.declared))

    @cached_property
    def ranked(self) -> list[Move]:
        """The significant changes, starting with the most important one."""
        if not self.moves:
            return []
        real = [move for move in self.moves if move not in self.shortened]
        is_shown = _like_any_of(move for move in real if move.row.stream not in self.copies)
        real = [move for move in real if move.row.stream not in self.copies or not is_shown(move)]
        clients = {row.name for row in self.rows if row.noun == JOURNEYS.noun}
        rivals = before_their_queues(without_echoes(without_wholes(real or self.moves)), clients)
        first = most_important(rivals, self.declared)
        return [first, *(move for move in self.moves if move is not first)]

    @cached_property
    def copies(self) -> set[Contrast | None]:
        """The queues that only repeat the journeys of a publisher, and are not displayed."""
        return _copies_among(self.rows)

    @cached_property
    def shortened(self) -> dict[Move, Skip]:
        """The latencies that fell while their work skips a step, with the main such step."""
        return {
            move: skip
            for move in self.moves
            for skip in reversed(self.skips)
            if _is_shortened(move, skip)
        }

    def is_overstated(self, move: Move) -> bool:
        """Return whether a latency only seems better, as slow work failed or skipped a step."""
        others = (other for other in (*self.biased, *self.shortened) if not other.is_harm)
        return any((other.row, other.metric) == (move.row, move.metric) for other in others)

    def tone_of(self, move: Move) -> Tone | None:
        """Return how a significant change counts. One in load is neither good nor bad."""
        if move.is_harm is None or self.is_overstated(move):
            return None
        return "bad" if move.is_harm else "good"

    @property
    def leading_skip(self) -> Skip | None:
        """The skipped step for the headline, unless a row of the table shows lost work."""
        has_loss = any(concern_of(move) is Concern.LOSS for move in self.moves)
        return self.skips[0] if self.skips and not has_loss else None

    @property
    def leading(self) -> list[Move]:
        """The changes for the headline: the most important one, or both sides of a trade-off.

        Both sides must exceed the tolerance; if only one does, it stands alone. A speed-up that
        comes from failing slow work or from skipping a step is not a side. A regression has
        exceeded the tolerance in the statistic that was tested, even if the displayed one has not.
        """
        if not (ranked := self.ranked) or ranked[0].is_harm is None:
            return ranked[:1]
        first = ranked[0]
        large = [
            move
            for move in self.moves
            if move.row.setting == first.row.setting and move.exceeds_tolerance
            if not self.is_overstated(move)
        ]
        if not (first.exceeds_tolerance or self.has_regression or first.is_lost_work):
            if not any(move.is_harm is (not first.is_harm) for move in large):
                return [first]
            first = large[0]
        return self._with_opposite(first, large)

    @property
    def plotted(self) -> list[Move]:
        """The changes in the order of a plot's panels, which shows small trade-offs too."""
        moves = [move for move in self.moves if move.row.stream not in self.copies] or self.moves
        if not moves or moves[0].is_harm is None:
            return list(moves)
        return [*self._with_opposite(moves[0], moves), *moves]

    def _with_opposite(self, first: Move, rivals: Sequence[Move]) -> list[Move]:
        """Add the main change in the other direction, or else a larger doubt in the same stream."""
        rivals = [move for move in rivals if move.row.stream not in self.copies]
        opposite = [move for move in rivals if move.is_harm is (not first.is_harm)]
        if first.metric in FAILURES:  # the p99 of the side with more failures may be its timeout
            opposite.sort(key=lambda move: move.metric in KEY_TAILS)
        opposite += [
            move
            for move in self.doubts
            if move.is_harm is (not first.is_harm) and move.row.stream is first.row.stream
            if move.size > first.size
        ]
        return [first, *opposite[:1]]

    @property
    def significant(self) -> list[Move]:
        """The significant changes, and their consequences for error rate and throughput."""
        return with_consequences(self.moves)

    @property
    def overloaded(self) -> list[ChangeRow]:
        """The streams that are overloaded on either side."""
        return [row for row in self.rows if any(row.overloads) and row.stream not in self.copies]


def marked_cells(
    streams: Sequence[Contrast], confidence: float
) -> dict[tuple[Contrast, str], bool | None]:
    """Return the marks that a `ChangeTable` of some streams would show, for each defined figure.

    A latency whose change may only be due to failures has ``None``.
    """
    effects = effects_of(streams, PART_OF.values(), confidence)
    marks: dict[tuple[Contrast, str], bool | None] = {
        (stream, metric): False
        for stream in streams
        for metric in TESTED_COLUMNS
        if math.isfinite(sum(stream.values[metric]))
    }
    marks |= {(each.stream, each.metric): None for each in effects if each.is_survivor_bias}
    moves = with_consequences(found_moves(effects, list(map(ChangeRow.of, streams))))
    return marks | {(move.row.stream, move.metric): True for move in moves if move.row.stream}


def found_moves(effects: Sequence[TestedChange], rows: Sequence[ChangeRow]) -> list[Move]:
    """Return the cells that show the significant effects."""
    return [move_of(effect, rows) for effect in effects if effect.outcome is Conclusion.FOUND]


def with_consequences(moves: Sequence[Move]) -> list[Move]:
    """Return the cells to mark, in a comparison and in the table of a sweep."""
    consequences = (
        Move(row, metric)
        for row in dict.fromkeys(move.row for move in moves)
        for metric in ("error_rate", "throughput")
        if row.stream and not row.period and has_changed(row.stream, metric)
        if row.has_outcomes or metric not in _OF_OUTCOMES
    )
    return [*moves, *consequences]


def move_of(effect: TestedChange, rows: Sequence[ChangeRow]) -> Move:
    """Return the cell that shows an effect."""
    row = next(row for row in rows if row.stream is effect.stream)
    return Move.showing(row, effect.metric, rose=effect.rose)


def _like_any_of(moves: Iterable[Move]) -> Callable[[Move], bool]:
    """Return a test of whether a change has practically the same figures as one of some others."""
    pairs = defaultdict(list)
    for move in moves:
        pairs[move.metric, move.row.setting].append(move.values)
    figures = {terms: np.array(values, float) for terms, values in pairs.items()}

    def is_like_any(move: Move) -> bool:
        own, others = move.values, figures.get((move.metric, move.row.setting), np.empty((0, 2)))
        is_close = np.isclose(own, others, _SAME_WITHIN, 0) | np.isclose(
            others, own, _SAME_WITHIN, 0
        )
        return bool(is_close.all(axis=1).any())

    return is_like_any


def _copies_among(rows: Sequence[ChangeRow]) -> set[Contrast | None]:
    # Split by tenant, there may be too many rows to try every pair.
    alike: dict[tuple[str, str], list[ChangeRow]] = {}
    for row in rows:
        if row.stream:
            figures = (*row.values["count"], *row.values["p50"])
            rough = " ".join(f"{float(each):.2g}" for each in figures)
            alike.setdefault((row.setting, rough), []).append(row)
    return {
        row.stream
        for group in alike.values()
        for row, own in permutations(group, 2)
        if row.noun == MESSAGES.noun and own.stream and own.stream.replaces_requests
        if have_same_figures(row.values, own.values)
    }


def _larger_first(move: Move) -> float:
    return -move.size


def _is_skipped(move: Move, skip: Skip) -> bool:
    """Return whether a change is the lower throughput of a skipped step."""
    is_own = (move.row.setting, move.row.name) == (skip.setting, skip.step)
    return is_own and move.metric in _LOAD and move.went(up=False)


def _is_shortened(move: Move, skip: Skip) -> bool:
    """Return whether a change is the lower latency of work that skips a step."""
    is_own = move.row.setting == skip.setting and move.row.name in skip.shortened
    return is_own and move.topic == "latency" and not move.is_harm
