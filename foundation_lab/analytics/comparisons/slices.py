"""Searches two sets of requests for the slices that changed, and describes them."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final, Literal

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons import significance
from foundation_lab.analytics.comparisons.cells import BLOCKS, FEWEST, cells_of
from foundation_lab.analytics.comparisons.criteria import Criteria, Measure
from foundation_lab.analytics.comparisons.populations import AFTER, BEFORE, NAMES, Populations
from foundation_lab.analytics.comparisons.result import GROSS_MOVE, Change, Changes
from foundation_lab.analytics.comparisons.search import (
    MAX_CONDITIONS,
    Estimate,
    SliceSearch,
    least_change,
)
from foundation_lab.stream_metrics.durations import percentiles_of
from foundation_lab.units.formatting import plural, share_text

_SAME: Final = 0.9
"""Two slices are the same if they share this part of the requests that either of them has."""

_UNCOMPARED: Final = 0.05
"""A note states the share of later requests on new routes if it is larger."""

_INSTANTS: Final = 1e6
"""A rate is tested as a share of instants, of which there are so many for each request."""


def changed_slices(sides: Populations, criteria: Criteria, *, mirror: bool = False) -> Changes:
    """Return the result of the search; with `mirror`, that of the swapped sides, turned back."""
    sides = sides.swapped() if mirror else sides
    comparison = _Comparison(sides, criteria, mirror=mirror)
    for measure in criteria.measures:
        comparison.add(measure)
    return comparison.result()


def _on_samples(before: float, after: float) -> list[str]:
    """Return a note if a side is a sample, given the sample rates."""
    if before != after:
        return [f"The rate was not compared; the sample rates differ: {before:g} and {after:g}."]
    return [f"Counts and rates are those of a sample at the rate {before:g}."] if before < 1 else []


class _Comparison:
    """Collects the findings and notes of one measure after another."""

    def __init__(self, sides: Populations, criteria: Criteria, *, mirror: bool) -> None:
        self._mirror = mirror
        self._later = BEFORE if mirror else AFTER
        self._sides, self._thresholds = sides, criteria.thresholds
        self._cells = cells_of(sides, self._thresholds)
        self._error_rate = (1 - criteria.confidence) / len(criteria.measures)
        self._everything = np.ones(len(self._cells.block), dtype=bool)
        self._steady_latency = self._everything
        self._findings: list[Change] = []
        self._undecided: list[Change] = []
        self._overall: list[Change] = []
        self._measures: list[str] = []
        self._notes = _on_samples(*sides.sample_rates)
        self._lengths = None
        if sides.times is not None and all(np.ptp(each) > 0 for each in sides.times):
            self._lengths = np.array([np.ptp(each) for each in sides.times])

    def add(self, measure: Measure) -> None:
        """Search for the slices in which a measure changed, and then test the other requests."""
        if measure not in self._cells.sums:
            if measure != "tail":
                lacking = "outcomes" if measure == "errors" else "durations of the same routes"
                self._notes.append(f"Not compared: {measure}; it needs {lacking} on both sides.")
            return
        least = least_change(measure, self._thresholds)
        search = SliceSearch(self._cells, measure, least, self._error_rate, self._lengths)
        whole = search.estimate((), self._everything)
        if whole is None:
            needed = f"{FEWEST} {plural(self._sides.noun)}"
            self._notes.append(f"Not compared: {measure}; it needs {needed} on each side.")
            return
        self._measures.append(measure)
        found, left = search.slices(self._steady_latency if measure == "tail" else self._everything)
        self._findings += [self._described(measure, each) for each in found]
        if measure == "traffic":
            self._add_rate(left)
            return
        if measure != "tail":
            self._overall.append(self._described(measure, whole))
        rest = search.estimate((), left)
        if rest is not None and rest.is_change:
            self._findings.append(self._described(measure, rest))
            left = ~self._everything
        elif rest is not None and rest.is_unsteady:
            self._add_bursts(measure, rest)
        if measure == "latency":
            self._steady_latency = left
            self._note_new_routes()

    def result(self) -> Changes:
        """Return what was found."""
        counts = np.bincount(self._sides.side).tolist()
        findings, undecided, overall = (
            tuple(map(_mirrored, each) if self._mirror else each)
            for each in (self._findings, self._undecided, self._overall)
        )
        return Changes(
            findings=tuple(sorted(findings, key=lambda each: not each.is_regression)),
            undecided=undecided,
            overall=overall,
            requests=(counts[1 - self._later], counts[self._later]),
            private_columns=self._sides.private,
            measures=tuple(self._measures),
            columns=tuple(self._cells.columns),
            notes=tuple(self._notes),
            noun=self._sides.noun,
            _thresholds=self._thresholds,
        )

    def _name_of(self, left: np.ndarray) -> str:
        """Return the name of the cells that no slice has taken."""
        return f"{'all' if left.all() else 'the other'} {plural(self._sides.noun)}"

    def _add_bursts(self, measure: Measure, estimate: Estimate) -> None:
        """Leave a share undecided if it rose grossly, or far above even the worst earlier block."""
        change = self._described(measure, estimate)
        worst = np.nanmax(change.blocks["slice"].to_numpy()[:BLOCKS])
        is_gross = measure == "errors" and change.after - change.before > GROSS_MOVE
        if is_gross or change.after > (1 + least_change(measure, self._thresholds)) * worst:
            self._undecided.append(change)

    def _note_new_routes(self) -> None:
        is_timed = np.isfinite(self._sides.duration) & (self._sides.side == AFTER)
        if self._sides.is_shared is not None:
            is_timed &= self._sides.is_shared
        share = 1 - self._cells.is_timed[is_timed].mean()
        if share > _UNCOMPARED:
            own, other = ("earlier", "later") if self._mirror else ("later", "earlier")
            self._notes.append(
                f"Not compared: the latency of {share_text(share)} of the {own} requests, whose "
                f"routes have no {other} durations."
            )

    def _add_rate(self, left: np.ndarray) -> None:
        """Test the requests per second of some cells, in blocks of equal length."""
        if self._sides.times is None or self._lengths is None:
            return
        is_left = left[self._cells.of_request]
        counts = np.array(
            [
                np.histogram(
                    times[is_left[self._sides.side == side]], BLOCKS, (times[0], times[-1])
                )[0]
                for side, times in enumerate(self._sides.times)
            ]
        )
        seconds = np.broadcast_to(self._lengths[:, None] / BLOCKS, counts.shape)
        instants = seconds / seconds.min() * len(is_left) * _INSTANTS
        sums = np.stack([instants, counts])[:, None]
        test = significance.compare_shares(sums)
        limit = test.limit(self._error_rate / (MAX_CONDITIONS + 1))[0]
        if test.deviance[0] <= limit or abs(test.effect[0]) <= math.log1p(least_change("traffic")):
            return
        low, high = significance.interval_of_shares(sums, limit)
        rates = counts / seconds
        self._findings.append(
            Change(
                measure="rate",
                slice=self._name_of(left),
                noun=self._sides.noun,
                in_model_time=self._sides.in_model_time,
                conditions={},
                before=float(rates[BEFORE].mean()),
                after=float(rates[AFTER].mean()),
                ratio=math.exp(test.effect[0]),
                low=low,
                high=high,
                requests=int(counts[self._later].sum()),
                blocks=_blocks(rates.ravel(), np.full(2 * BLOCKS, np.nan), self._middles("rate")),
            )
        )

    def _described(self, measure: Measure, estimate: Estimate) -> Change:
        columns = self._cells.columns
        named = sorted(estimate.conditions, key=lambda each: list(columns).index(each[0]))
        conditions = {name: columns[name].values[code] for name, code in named}
        text = " and ".join(f"{name} = {value}" for name, value in conditions.items())
        is_later = self._cells.block >= BLOCKS
        before, after = self._values(measure, estimate.cells, estimate.left, is_later, len(NAMES))
        inside, others = (
            self._values(measure, cells, estimate.left, self._cells.block, 2 * BLOCKS)
            for cells in (estimate.cells, estimate.left & ~estimate.cells)
        )
        return Change(
            measure=measure,
            slice=text or self._name_of(estimate.left),
            noun=self._sides.noun,
            in_model_time=self._sides.in_model_time,
            conditions=conditions,
            before=float(before),
            after=float(after),
            ratio=estimate.ratio,
            low=estimate.low,
            high=estimate.high,
            requests=int(
                self._cells.sums[measure][0, estimate.cells & (is_later == self._later)].sum()
            ),
            same_as=self._same_as(estimate) if conditions else (),
            blocks=_blocks(inside, others, self._middles(measure)),
        )

    def _middles(self, measure: Measure | Literal["rate"]) -> np.ndarray:
        """Return the time in the middle of each block; NaN unless the sides share a clock.

        The blocks of a rate have equal lengths, and all others equal numbers of requests.
        """
        if (sides := self._sides.shared_times) is None:
            return np.full(2 * BLOCKS, np.nan)
        shares = (np.arange(BLOCKS) + 0.5) / BLOCKS
        middles = [
            np.quantile(each[[0, -1]] if measure == "rate" else each, shares) for each in sides
        ]
        first, last = min(each[0] for each in sides), max(each[-1] for each in sides)
        has_dates = first > last - first  # the clock of a simulation begins at 0
        return np.asarray(np.concatenate(middles) - (first if has_dates else 0))

    def _values(
        self, measure: Measure, cells: np.ndarray, left: np.ndarray, group: np.ndarray, size: int
    ) -> np.ndarray:
        """Return the median or the share of some cells in each group; NaN for an empty one."""
        if measure == "latency":
            chosen = np.flatnonzero(cells[self._cells.of_request] & self._cells.is_timed)
            groups, durations = group[self._cells.of_request[chosen]], self._sides.duration[chosen]
            parts = (durations[groups == each] for each in range(size))
            return np.array([percentiles_of(part, [0.5])[0] for part in parts])
        sums = self._cells.sums[measure]
        trials, events = (
            (sums[0] * left, sums[0] * cells) if measure == "traffic" else sums[:2] * cells
        )
        with np.errstate(invalid="ignore"):
            shares: np.ndarray = np.bincount(group, events, size) / np.bincount(group, trials, size)
        return shares

    def _same_as(self, estimate: Estimate) -> tuple[str, ...]:
        """Return other conditions that select nearly the same later requests as a slice."""
        later = self._cells.sums["traffic"][0] * (self._cells.block >= BLOCKS)
        inside = later * estimate.cells
        same = []
        for name, column in self._cells.columns.items():
            shared = np.bincount(column.codes, inside)
            code = int(shared.argmax())
            either = later[estimate.cells | (estimate.left & (column.codes == code))].sum()
            is_other = name not in dict(estimate.conditions) and code < len(column.values)
            if is_other and shared[code] > _SAME * either:
                same.append(f"{name} = {column.values[code]}")
        return tuple(same)


def _mirrored(change: Change) -> Change:
    """Return a change as it is seen from its later side."""
    with np.errstate(divide="ignore"):
        low, ratio, high = (1 / np.array([change.high, change.ratio, change.low])).tolist()
    values = (
        np.roll(change.blocks[each].to_numpy(), BLOCKS) for each in ("slice", "others", "time")
    )
    return replace(
        change,
        before=change.after,
        after=change.before,
        ratio=ratio,
        low=low,
        high=high,
        blocks=_blocks(*values),
    )


def _blocks(inside: np.ndarray, others: np.ndarray, times: np.ndarray) -> pl.DataFrame:
    sides = [name for name in NAMES for _ in range(BLOCKS)]
    columns = {"side": sides, "block": range(2 * BLOCKS), "slice": inside, "others": others}
    return pl.DataFrame(columns | {"time": times}).fill_nan(None)
