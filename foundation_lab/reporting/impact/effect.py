"""The effect of one fault, and the figures of some work."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import polars as pl

if TYPE_CHECKING:
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.reporting.impact.excess import Excess
    from foundation_lab.reporting.impact.faults import InjectedFault


class Figures(NamedTuple):
    """How many pieces of work began, failed and remained unfinished, and the p95 of successes."""

    total: int
    failed: int
    unfinished: int
    p95: float | None

    @classmethod
    def of(cls, rows: pl.DataFrame) -> Figures:
        """Return the figures of rows that `excess.rows_of` gave."""
        p95 = rows.filter(outcome="ok")["wait"].quantile(0.95, "linear")
        return cls(len(rows), int(rows["failed"].sum()), rows["outcome"].null_count(), p95)


class Comparison(NamedTuple):
    """One kind of work in a run and in its twin, as `excess.rows_of` gives it.

    The effect lasted from `first` to `last`.
    """

    kind: Kind
    run: pl.DataFrame
    twin: pl.DataFrame
    excess: Excess
    first: float
    last: float

    @property
    def figures(self) -> tuple[Figures, Figures]:
        """The figures of the run and of its twin, for the work under way during the effect."""
        is_affected = overlaps(self.first, self.last)
        return Figures.of(self.run.filter(is_affected)), Figures.of(self.twin.filter(is_affected))

    @property
    def extra_wait(self) -> float:
        """The seconds by which all work of the run together took longer than that of the twin."""
        return float(self.run["wait"].sum()) - float(self.twin["wait"].sum())


class Effect(NamedTuple):
    """What a fault did.

    Attributes:
        fault: The fault.
        main: The work that was measured.
        other: Another kind of work that the fault harmed, if it did not harm the measured one.
        amplifiers: Clauses on the reactions that added to the effect, such as retries.
        is_deterministic: Whether the twins are equal until the fault begins.
    """

    fault: InjectedFault
    main: Comparison
    other: Comparison | None
    amplifiers: tuple[str, ...]
    is_deterministic: bool

    @property
    def shown(self) -> Comparison:
        """The work on which the effect shows."""
        return self.other or self.main


def overlaps(start: float, end: float) -> pl.Expr:
    """Return whether a piece of work was under way at some time of a period."""
    has_begun = pl.col("start") < end if start < end else pl.col("start") <= end
    return has_begun & (pl.col("end") >= start).fill_null(value=True)
