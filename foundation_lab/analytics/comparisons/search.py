"""The search for the slices in which one measure changed.

A beam search finds the slice that best separates changed from unchanged requests. Its requests are
removed, and the search repeats. The error rate is divided among all slices that could have been
found (Bonferroni's bound, weighted by their size), so the choice needs no further correction.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.comparisons import significance
from foundation_lab.analytics.comparisons.cells import BLOCKS, FEWEST, Cells
from foundation_lab.analytics.comparisons.criteria import Measure
from foundation_lab.analytics.comparisons.populations import AFTER, BEFORE
from foundation_lab.analytics.comparisons.significance import Test
from foundation_lab.analytics.streams.marking import USUAL, Thresholds, is_marked

_LEAST_CHANGE: Final = {"tail": 1.0, "traffic": 0.5}
"""Smaller changes of these shares are not reported, however certain they are."""

LEAST_MOVE: Final[dict[Measure, float]] = {"traffic": 0.05, "tail": 0.01}
"""Nor are smaller moves of a share. Those of traffic are mostly visits of single users, and those
of the tail do not reach p99."""

MAX_CONDITIONS: Final = 3
"""The conditions of one slice, such as a route, a region and a version. More are hard to read, and
each further one multiplies the slices among which the error rate is divided."""

MAX_FINDINGS: Final = 5
"""The slices that are reported for one measure. Each costs a whole search."""

_BEAM: Final = 4
"""The number of slices to which a further condition is added."""

_SEPARATION: Final = 1 / 4
"""A slice must differ from the rest by this share of the deviance that its own change needs."""

_FURTHER_SHARE: Final = 0.05
"""A further condition must add this share to the gain, so that the simpler slice wins a near
tie."""

_FURTHER_DISPERSIONS: Final = 4
"""It must also add this many dispersions, which is two standard errors, or chance could explain
it."""

_ALSO_CHANGED: Final = 0.5
"""A condition is dropped if the requests that it excludes changed by this share of the effect."""

_ALSO_CHANGED_LEVEL: Final = 0.05
"""Their change must also be significant at this conventional level. It is a single test, so it
needs no correction."""

_PSEUDOCOUNT: Final = 0.5
"""Half a request is added to each count, as is usual, so that a count of 0 has a logarithm."""

Conditions: TypeAlias = tuple[tuple[str, int], ...]
"""Columns, each with the code of a value."""


class Estimate(NamedTuple):
    """The change of a slice.

    Attributes:
        conditions: Those of the slice; none for all cells that are left.
        cells: Whether each cell counts. Before, a condition with a new value excludes no cell.
        left: Whether each cell was still left when the slice was found.
        ratio, low, high: After over before, and the ends of its interval.
        is_change: Whether the change is both significant and large enough.
        is_unsteady: Whether it is large enough, and significant only for independent requests.
    """

    conditions: Conditions
    cells: np.ndarray
    left: np.ndarray
    ratio: float
    low: float
    high: float
    is_change: bool
    is_unsteady: bool


class _Candidate(NamedTuple):
    conditions: Conditions = ()
    gain: float = 0.0
    is_change: bool = False
    dispersion: float = 0.0


def least_change(measure: str, thresholds: Thresholds = USUAL) -> float:
    """Return the smallest relative change of a measure that the search reports."""
    own = {"latency": thresholds.harm, "errors": thresholds.errors_of_slices}
    return (own | _LEAST_CHANGE)[measure]


class SliceSearch:
    """The search for one measure.

    Args:
        cells: The cells of both sides.
        measure: What is compared.
        least: The `least_change` of that measure.
        error_rate: The chance of any finding if nothing changed.
        lengths: The lengths of the two periods, if they follow each other and are known.
    """

    def __init__(
        self,
        cells: Cells,
        measure: Measure,
        least: float,
        error_rate: float,
        lengths: np.ndarray | None,
    ) -> None:
        self._cells, self._measure, self._lengths = cells, measure, lengths
        self._terms = cells.sums[measure]
        self._is_earlier = cells.block < BLOCKS
        self._requests = np.bincount(~self._is_earlier, self._terms[0], 2)
        self._error_rate = error_rate / (MAX_CONDITIONS + 1)  # for each number of conditions
        self._least, self._least_effect = least, math.log1p(least)
        self._columns = {
            name: column
            for name, column in cells.columns.items()
            if measure != "traffic"
            or not (column.is_renamed or column.lost_share >= LEAST_MOVE["traffic"])
        }

    def slices(self, left: np.ndarray) -> tuple[list[Estimate], np.ndarray]:
        """Return the slices that changed among some cells, and the cells that none of them has."""
        found: list[Estimate] = []
        while len(found) < MAX_FINDINGS and (best := self._best(left)):
            conditions = self._widened(best, left)
            if (estimate := self.estimate(conditions, left)) is None:
                break
            if found and self._measure == "traffic" and not self._moves_among_all(conditions):
                break
            found.append(estimate)
            left = self._without(conditions, left)
        return found, left

    def estimate(self, conditions: Conditions, left: np.ndarray) -> Estimate | None:
        """Return the change of a slice of some cells; ``None`` if it has too few requests."""
        cells = self._selected(conditions, left)
        own = self._sums(cells)
        sums = self._compared(
            own, self._is_new(conditions), self._sums(left) if conditions else own
        )
        test = self._test(sums)
        if not test.is_valid[0]:
            return None
        limit = test.limit(self._error_rate_of(len(conditions), own))
        is_mean = self._measure == "latency"
        interval = significance.interval_of_means if is_mean else significance.interval_of_shares
        is_large = bool(self._is_large(test, sums)[0])
        is_change = is_large and bool(self._is_certain(test, limit))
        is_unsteady = is_large and not is_mean and bool(test.deviance > limit / test.dispersion)
        return Estimate(
            conditions,
            cells,
            left,
            math.exp(test.effect[0]),
            *interval(sums, limit[0]),
            is_change=is_change,
            is_unsteady=is_unsteady and not is_change,
        )

    # -- The beam --------------------------------------------------------------------------------

    def _best(self, left: np.ndarray) -> Conditions:
        """Return the conditions of the slice that changed most clearly; none if no slice did."""
        total = self._sums(left)
        beam, best = [_Candidate()], _Candidate()
        for _ in range(MAX_CONDITIONS):
            distinct: dict[frozenset[tuple[str, int]], _Candidate] = {}
            for parent in beam:
                for each in self._narrowed(parent, left, total):
                    distinct.setdefault(frozenset(each.conditions), each)
            # Rounded, so that of two columns with the same requests the first one is named.
            ranked = sorted(distinct.values(), key=lambda each: -float(f"{each.gain:.9g}"))
            if first := next((each for each in ranked if each.is_change), None):
                least_gain = max(
                    _FURTHER_SHARE * best.gain, _FURTHER_DISPERSIONS * first.dispersion
                )
                if not best.conditions or first.gain > best.gain + least_gain:
                    best = first
            beam = ranked[:_BEAM]
        return best.conditions

    def _narrowed(
        self, parent: _Candidate, left: np.ndarray, total: np.ndarray
    ) -> list[_Candidate]:
        """Return the slices with one more condition that separate better than their parent."""
        index = np.flatnonzero(self._selected(parent.conditions, left))
        block, terms = self._cells.block[index], self._terms.take(index, axis=1)
        of_parent = _summed(terms, block, 1)
        candidates = []
        for name, column in self._columns.items():
            if name in dict(parent.conditions):
                continue
            sums = _summed(terms, column.codes[index] * 2 * BLOCKS + block, len(column.values))
            if self._measure != "traffic":
                sums[:, column.is_new, BEFORE] = of_parent[:, :, BEFORE]
            is_new = column.is_new | self._is_new(parent.conditions)
            depth = len(parent.conditions) + 1
            gain, is_change, dispersion = self._judged(sums, is_new, total, depth)
            candidates += [
                _Candidate(
                    (*parent.conditions, (name, code)),
                    gain[code],
                    is_change[code],
                    dispersion[code],
                )
                for code in np.flatnonzero(gain > parent.gain).tolist()
            ]
        return candidates

    def _judged(
        self, sums: np.ndarray, is_new: np.ndarray, total: np.ndarray, depth: int
    ) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Return how well each slice separates, whether it is a finding, and its dispersion."""
        compared = self._compared(sums, is_new, total)
        own = self._test(compared)
        limit = own.limit(self._error_rate_of(depth, sums))
        is_change = self._is_certain(own, limit) & self._is_large(own, compared)
        others = total - sums
        if self._measure == "traffic":
            gain = np.where(own.is_valid & self._moved(own, sums, others), own.deviance, 0)
            return gain, is_change, own.dispersion
        others[:, is_new, BEFORE] = total[:, :, BEFORE]
        rest = self._test(others)
        gain = own.deviance + rest.deviance - self._test(total).deviance
        is_worse_alone = (own.effect > 0) & (rest.effect < 0)
        stands_out = (np.abs(own.effect) > np.abs(rest.effect)) | is_worse_alone
        is_change &= gain > _SEPARATION * limit
        is_change &= np.abs(own.effect - rest.effect) > self._least_effect
        return (
            np.where(own.is_valid & rest.is_valid & stands_out, gain, 0),
            is_change,
            own.dispersion,
        )

    def _moved(self, own: Test, sums: np.ndarray, others: np.ndarray) -> np.ndarray:
        """Return whether each slice moved, and not the rest; if one share falls, another rises."""
        if self._lengths is None:
            return own.effect > 0
        counts = np.stack([sums[0], others[0]]).sum(axis=-1)
        rates = (counts + _PSEUDOCOUNT) / self._lengths
        of_slice, of_others = np.abs(np.log(rates[..., AFTER] / rates[..., BEFORE]))
        is_larger: np.ndarray = of_slice > of_others
        return is_larger

    def _moves_among_all(self, conditions: Conditions) -> bool:
        """Return whether a share changed by itself; without a new version, its pods seem idle."""
        estimate = self.estimate(conditions, np.ones_like(self._is_earlier))
        return estimate is not None and estimate.is_change

    def _widened(self, conditions: Conditions, left: np.ndarray) -> Conditions:
        """Return the conditions without those whose excluded requests changed, too."""
        if len(conditions) == 1:
            return conditions
        total, cells = self._sums(left), self._selected(conditions, left)
        effect = self._test(
            self._compared(self._sums(cells), self._is_new(conditions), total)
        ).effect
        for dropped in reversed(conditions):
            fewer = tuple(each for each in conditions if each != dropped)
            wider = self._selected(fewer, left)
            # If the condition names an old or a new version, it excludes no earlier requests.
            earlier = self._sums(wider & ~cells)[0, 0, BEFORE].sum()
            is_baseline = self._is_earlier & (earlier < FEWEST and self._measure != "traffic")
            sums = self._sums(wider & (~cells | is_baseline))
            excluded = self._test(self._compared(sums, self._is_new(fewer), total))
            is_similar = excluded.effect * np.sign(effect) > _ALSO_CHANGED * np.abs(effect)
            if is_similar and excluded.deviance > excluded.limit(_ALSO_CHANGED_LEVEL):
                estimate = self.estimate(fewer, left)
                if estimate is not None and estimate.is_change:
                    return self._widened(fewer, left)
        return conditions

    # -- Sums and tests --------------------------------------------------------------------------

    def _is_new(self, conditions: Conditions) -> np.bool_:
        """Return whether a slice borrows its baseline, as one with a new version or pod does."""
        has_new_value = any(self._columns[name].is_new[code] for name, code in conditions)
        return np.bool_(has_new_value and self._measure != "traffic")

    def _selected(self, conditions: Conditions, left: np.ndarray) -> np.ndarray:
        cells = left
        for name, code in conditions:
            is_baseline = self._is_new(((name, code),)) & self._is_earlier
            cells = cells & ((self._columns[name].codes == code) | is_baseline)
        return cells

    def _without(self, conditions: Conditions, left: np.ndarray) -> np.ndarray:
        """Return the cells that are left after a finding.

        Both sides lose all that meets the conditions with known values. If only the later side lost
        a region's requests on a new version, its mix of regions would seem to be a further change.
        """
        known = tuple(each for each in conditions if not self._is_new((each,)))
        removed = self._selected(known or conditions, left)
        remaining: np.ndarray = left & ~(removed if known else removed & ~self._is_earlier)
        return remaining

    def _sums(self, cells: np.ndarray) -> np.ndarray:
        return _summed(self._terms, np.where(cells, self._cells.block, 2 * BLOCKS), 1)

    def _compared(
        self, sums: np.ndarray, is_new: np.ndarray | np.bool_, total: np.ndarray
    ) -> np.ndarray:
        """Return the sums that are tested.

        A borrowed baseline counts as no more requests than the slice has. Otherwise, one new client
        would have more evidence than the slice that really changed.
        """
        if self._measure == "traffic":
            return np.stack([np.broadcast_to(total[0], sums[0].shape), sums[0]])
        counts = sums[0].sum(axis=-1)
        share = np.minimum(counts[:, AFTER] / np.maximum(counts[:, BEFORE], 1), 1)
        weights = np.stack([np.where(is_new, share, 1), np.ones(len(share))], axis=1)
        weighted: np.ndarray = sums * weights[..., None]
        return weighted

    def _test(self, sums: np.ndarray) -> Test:
        is_mean = self._measure == "latency"
        return significance.compare_means(sums) if is_mean else significance.compare_shares(sums)

    def _is_certain(self, test: Test, limit: np.ndarray) -> np.ndarray:
        """Return whether the interval excludes 1; for the tail, also the `least_change`.

        The tails of real services drift from minute to minute by more than blocks can show.
        """
        deviance = test.deviance
        if self._measure == "tail":  # the deviance grows with the square of the distance
            size = np.maximum(np.abs(test.effect), self._least_effect)
            deviance = deviance * (1 - self._least_effect / size) ** 2
        is_certain: np.ndarray = deviance > limit
        return is_certain

    def _is_large(self, test: Test, sums: np.ndarray) -> np.ndarray:
        trials, events = sums[:2].sum(axis=-1)
        shares, ratio = events / np.maximum(trials, 1), np.exp(test.own_effect)
        # The ratio leaves out the mix of routes. Only an error rate also depends on its level.
        before = np.ones(len(ratio))
        if self._measure == "errors":
            before = np.where(ratio > 1, shares[:, AFTER] / ratio, shares[:, BEFORE])
        is_large: np.ndarray = is_marked(self._measure, before, before * ratio, self._least)
        if self._measure in LEAST_MOVE:
            is_large &= np.abs(shares[:, AFTER] - shares[:, BEFORE]) > LEAST_MOVE[self._measure]
        return is_large

    def _error_rate_of(self, depth: int, sums: np.ndarray) -> np.ndarray:
        """Divide the error rate among the sets of columns, and then among slices by their size."""
        if depth == 0:
            return np.array([self._error_rate])
        sizes = sums[0].sum(axis=-1)
        share = sizes[:, AFTER] / self._requests[AFTER]
        if self._measure == "traffic":  # a slice may have vanished
            share = sizes.sum(axis=1) / self._requests.sum()
        rates: np.ndarray = self._error_rate / math.comb(len(self._columns), depth) * share
        return rates


def _summed(terms: np.ndarray, positions: np.ndarray, slices: int) -> np.ndarray:
    """Return sums by term, slice, side and block; positions beyond the slices are left out."""
    size = slices * 2 * BLOCKS
    sums = [np.bincount(positions, term, size)[:size] for term in terms]
    return np.array(sums, dtype=float).reshape(len(terms), slices, 2, BLOCKS)
