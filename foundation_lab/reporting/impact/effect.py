"""The items of `Impact.effects`: what one fault added to the others, as figures and frames.

Nothing is judged here. Every value is derived from a `Finding`.
"""

from __future__ import annotations

from typing import NamedTuple

import polars as pl

from foundation_lab.analytics.metrics.definitions import percentiles_of
from foundation_lab.analytics.metrics.ledger import Pieces
from foundation_lab.analytics.replays import episodes
from foundation_lab.recording.work.kinds import Kind
from foundation_lab.reporting.impact.faults import InjectedFault
from foundation_lab.reporting.impact.wording import reactions
from foundation_lab.summary.faults import Finding


class _Places(NamedTuple):
    fault: InjectedFault
    main: Comparison
    other: Comparison | None
    amplifiers: tuple[str, ...]
    is_deterministic: bool


class Effect(_Places):
    """What one fault did, as a named tuple of its first five attributes.

    Attributes:
        fault: The fault, with all its targets and times.
        main: The main kind of work, or the kind that `lab.impact` was asked for.
        other: The most harmed kind of work, if the main one was not harmed.
        amplifiers: Clauses on the reactions to the fault, such as retries.
        is_deterministic: Whether both runs are equal until the fault begins.
        finding: The comparison with the counterfactual that lacks this fault.
        work: The name of the main kind of work; ``None`` if the run has no work.
        recovered: The value in `Impact.frame`.
    """

    finding: Finding
    work: str | None
    recovered: float | None

    # A tuple would compare and hash its frames, which they do not allow.
    __eq__ = object.__eq__
    __ne__ = object.__ne__
    __hash__ = object.__hash__

    @classmethod
    def of(
        cls, finding: Finding, *, work: str | None, recovered: float | None, is_deterministic: bool
    ) -> Effect:
        """Return the effect that a finding shows."""
        episode = finding.episode
        of_work = (each for each in episode.effects if each.pair.kind.name == work)
        main = _comparison(next(of_work, episode.effects[0]), episode, recovered)
        other = None
        if episode.harms and not main.excess.is_harm:
            other = _comparison(episode.harms[0], episode, recovered)
        fault, amplifiers = InjectedFault.of(episode.faults), tuple(reactions(finding))
        effect = cls(fault, main, other, amplifiers, is_deterministic)
        effect.finding, effect.work, effect.recovered = finding, work, recovered
        return effect

    @property
    def shown(self) -> Comparison:
        """The work on which the effect shows."""
        return self.other or self.main

    def __repr__(self) -> str:
        return f"Effect(fault={self.fault!r}, excess={self.shown.excess!r})"


class Comparison(NamedTuple):
    """One kind of work in a run and in its counterfactual, the `twin`.

    Both frames have a row for each piece of work, with its `start`, `end`, `outcome`, `failed`
    (0 or 1), `wait` and `count` (1). Open work has no `end` and no `outcome`. The effect lasted
    from `first` to `last`.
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
        start = pl.col("start")
        has_begun = start < self.last if self.first < self.last else start <= self.last
        is_affected = has_begun & (pl.col("end") >= self.first).fill_null(value=True)
        return Figures.of(self.run.filter(is_affected)), Figures.of(self.twin.filter(is_affected))

    @property
    def extra_wait(self) -> float:
        """The seconds by which all work of the run together took longer than that of the twin."""
        return float(self.run["wait"].sum()) - float(self.twin["wait"].sum())


class Excess(NamedTuple):
    """How the work of a run differs from that of its counterfactual.

    Attributes:
        differs: Whether any piece of work differs.
        is_clear: Whether the difference is more than noise.
        is_harm: Whether it is clear, and the run is the worse of the two.
        recovered: The value in `Impact.frame`.
    """

    differs: bool
    is_clear: bool
    is_harm: bool
    recovered: float | None


class Figures(NamedTuple):
    """How many pieces of work began, failed and remained unfinished, and the p95 of successes."""

    total: int
    failed: int
    unfinished: int
    p95: float | None

    @classmethod
    def of(cls, rows: pl.DataFrame) -> Figures:
        """Return the figures of some rows of a `Comparison`."""
        latencies = rows.filter(outcome="ok")["wait"].to_numpy()
        p95 = percentiles_of(latencies, [0.95])[0] if len(latencies) else None
        return cls(len(rows), int(rows["failed"].sum()), rows["outcome"].null_count(), p95)


def _comparison(
    on_work: episodes.Effect, episode: episodes.Episode, recovered: float | None
) -> Comparison:
    pair = on_work.of_kind
    excess = Excess(pair.differs, on_work.is_clear, bool(on_work.harmed), recovered)
    run, twin = _rows_of(pair.after), _rows_of(pair.before)
    return Comparison(pair.kind, run, twin, excess, episode.period.start, episode.end)


def _rows_of(pieces: Pieces) -> pl.DataFrame:
    return pl.DataFrame({"start": pieces.start}).with_columns(
        end=pl.when(pl.Series(~pieces.is_open)).then(pl.Series(pieces.end)),
        outcome=pl.Series(values=pieces.outcomes, dtype=pl.String),
        failed=pl.Series(pieces.is_failed).cast(pl.Float64),
        wait=pl.Series(pieces.wait),
        count=1.0,
    )
