"""What a table of correlations has found, in words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.named_series.of_work import FAILURES
from foundation_lab.analytics.outcomes import Outcome, is_large_correlation, undecided
from foundation_lab.analytics.relations.best_lags import FEWEST_PAIRS
from foundation_lab.analytics.relations.correlation_significance import SIGNIFICANT
from foundation_lab.analytics.relations.pairs import IS_SIGNIFICANT, as_stated
from foundation_lab.analytics.relations.what_users_see import MOST_TARGETS
from foundation_lab.formatting import count_text, first_few, joined, share_text, value_text
from foundation_lab.presentation.values import SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.frames import Timed
    from foundation_lab.analytics.named_series.table import SeriesTable
    from foundation_lab.analytics.relations.compared_series import Compared
    from foundation_lab.analytics.relations.what_users_see import Explained, NamedSeries, Row

_FEW_WINDOWS: Final = 3
"""Failures in so few windows fit many series about equally well, so that none is significant."""

_MOST_DESCRIBED: Final = 3
"""The series of streams that a caption describes, and the services that it lists in one place."""


class Finding(NamedTuple):
    """What correlations show.

    Attributes:
        sentences: The finding. The first sentence is short enough for the title of a plot.
        series: The names of the series that the first sentence is about.
        outcome: Whether something was found; ``None`` if nothing could be tested.
        cautions: The strong correlations that may be chance.
    """

    sentences: tuple[str, ...]
    series: tuple[str, ...] = ()
    outcome: Outcome | None = None
    cautions: tuple[str, ...] = ()


def among_all_pairs(pairs: pl.DataFrame, compared: Compared[Any], source: object) -> Finding:
    """Return the strongest pair that is significant, or else undecided, or why there is none."""
    if pairs.is_empty():
        return Finding(("there are fewer than two series to compare",))
    if not pairs["correlation"].count():
        return Finding((f"no two series vary and have {FEWEST_PAIRS} windows in common",))
    strength = pl.col("correlation").abs()
    stated = as_stated(pairs).drop_nulls("correlation")
    stated = stated.sort(IS_SIGNIFICANT, strength, descending=True, maintain_order=True)
    repeats, others = stated.filter("is_repeat"), stated.filter(~pl.col("is_repeat"))
    exact = [] if compared.relays else repeats.head(1).to_dicts()
    on_repeats = [
        f"the series {row['first']} and {row['second']} only repeat each other" for row in exact
    ]
    best = others.head(1).to_dicts()
    outcome = Outcome.of_all(map(_outcome, [*best, *exact])) or Outcome.NOT_FOUND
    if not best or _outcome(best[0]) == Outcome.NOT_FOUND:
        pair = "other pair" if len(repeats) else "pair"
        nothing = f"no {pair} moves together more than by chance"
        return Finding((*on_repeats, nothing) if best or not exact else (*on_repeats,), (), outcome)

    (row,) = best
    relation = _relation(row, row["first"], compared.timed)
    sentences = [f"the series {row['second']} {relation}", *on_repeats]
    if (count := len(others.filter(IS_SIGNIFICANT))) and len(pairs) > 1:
        sentences.append(f"significant: {count:,} of {count_text(len(pairs), 'pair')}")
    cautions = _cautions(best, source)
    return Finding(tuple(sentences), (row["second"], row["first"]), outcome, cautions)


def of_streams(explained: Sequence[Explained], table: SeriesTable[Any], source: object) -> Finding:
    """Return what goes with the series of streams, given those that change most first."""
    varying = [one for one in explained if one.target.varies]
    failing = [
        f"{share_text(one.target.known[0])} of the work of {one.target.subject} failed throughout"
        for one in explained
        if one.target.measure == FAILURES and not one.target.varies and one.target.known.any()
    ][:_MOST_DESCRIBED]
    if not varying:
        has_values = any(len(one.target.known) > 1 for one in explained)
        if not has_values:
            return Finding((*failing, "too few pieces of work have ended to compare anything"))
        return Finding((*failing, "latency and failures do not vary"), (), Outcome.NOT_FOUND)

    first, *later = _described(explained)
    sentences = [_sentence(first, table.timed), _details(first, table.timed)]
    sentences += [*(_with_doubt(one, table.timed) for one in later), *failing]
    if len(varying) > MOST_TARGETS:
        sentences.append(f"only the {MOST_TARGETS} series of streams that vary most are compared")
    outcome = Outcome.of_all(_outcome(row) for one in explained for row in one.named)
    if outcome is None and len(first.pairs) and not _is_too_rare(first.target):
        outcome = Outcome.NOT_FOUND
    series = (first.target.name, *(row["first"] for row in first.named[:1]))
    # A caution is drawn above the leading pair, so it is about another one only if it must be.
    leading = [row for one in explained for row in one.named[:1]]
    doubted = leading[:1] if first.named or outcome == Outcome.UNDECIDED else []
    return Finding(tuple(sentences), series, outcome, _cautions(doubted, source))


def in_brief(explained: Sequence[Explained], table: SeriesTable[Any]) -> list[str]:
    """Return one sentence for each series that `of_streams` describes, with its own caution."""
    sentences = [_with_doubt(one, table.timed) for one in _described(explained)]
    return sentences or list(of_streams(explained, table, None).sentences)


def _described(explained: Sequence[Explained]) -> list[Explained]:
    """Return the series that changes most, and the next ones for which there is an explanation."""
    varying = [one for one in explained if one.target.varies]
    return [*varying[:1], *filter(_has_explanation, varying[1:])][:_MOST_DESCRIBED]


def _with_doubt(explained: Explained, timed: Timed[Any]) -> str:
    is_doubtful = explained.named and _outcome(explained.named[0]) == Outcome.UNDECIDED
    return _sentence(explained, timed) + (", but that may be chance" if is_doubtful else "")


def _sentence(explained: Explained, timed: Timed[Any]) -> str:
    """Return what goes with one series of a stream, or why nothing does."""
    target = explained.target
    name, is_plural = f"the {target.name}", target.measure == FAILURES
    if explained.named:
        row = explained.named[0]
        other = "the " + _listed([row["first"], *explained.tied])
        return f"{name} {_relation(row, other, timed, is_plural=is_plural)}"
    if explained.repeats:
        where = _listed(list(dict.fromkeys(series.subject for series in explained.repeats)))
        if is_plural:
            return f"{name} are those of {where}"
        return f"{name} is spent in {where}, not in queues"
    return _why_nothing(explained)


def _why_nothing(explained: Explained) -> str:
    target = explained.target
    name = f"the {target.name}"
    if not target.is_comparable:
        windows = count_text(len(target.known), "window")
        return f"{name} can be seen in only {windows}, too few to compare"
    if _is_too_rare(target):
        windows = count_text(int(np.count_nonzero(target.known)), "window")
        return f"{name} fall into {windows}, too few to show a link"
    if explained.pairs.is_empty():
        return f"there is no other series to compare with {name}"
    return f"no series goes with {name} more than by chance"


def _is_too_rare(target: NamedSeries) -> bool:
    return bool(target.measure == FAILURES and np.count_nonzero(target.known) <= _FEW_WINDOWS)


def _has_explanation(explained: Explained) -> bool:
    return explained.named[0]["correlation"] > 0 if explained.named else bool(explained.repeats)


def _details(explained: Explained, timed: Timed[Any]) -> str:
    """Return how much a series varies, and the further series that go with it."""
    target = explained.target
    low, high = (_value_text(target, value) for value in (target.known.min(), target.known.max()))
    text = f"{'their share' if target.measure == FAILURES else 'it'} ranges from {low} to {high}"
    further = [f"the {row['first']} ({_figures(row, timed)})" for row in explained.named[1:]]
    return f"{text}, and also goes with {_listed(further)}" if further else text


def _figures(row: Row, timed: Timed[Any]) -> str:
    figures = [f"{row['correlation']:.2f}"]
    if row["lag"]:
        figures.append(f"{timed.length_text(row['lag'])} earlier")
    if _outcome(row) == Outcome.UNDECIDED:
        figures.append("perhaps by chance")
    return ", ".join(figures)


def _relation(row: Row, other: str, timed: Timed[Any], *, is_plural: bool = False) -> str:
    """Return how the second series of a row relates to the first, such as "goes with a (0.80)"."""
    strength = f"({row['correlation']:.2f})"
    if not row["lag"]:
        verb = "go" if is_plural else "goes"
        return f"{verb} {'with' if row['correlation'] > 0 else 'against'} {other} {strength}"
    verb = ("follow" if row["lag"] > 0 else "lead") + "s" * (not is_plural)
    manner = "" if row["correlation"] > 0 else ", inversely"
    return f"{verb} {other} by {timed.length_text(abs(row['lag']))}{manner} {strength}"


def _outcome(row: Row) -> Outcome:
    is_significant = row["p_value"] is not None and row["p_value"] < SIGNIFICANT
    is_large = is_large_correlation(row["correlation"])
    return Outcome.of(is_significant=is_significant, is_large=is_large)


def _cautions(rows: Sequence[Row], source: object) -> tuple[str, ...]:
    """Return a caution for each of the rows that is strong, but may be chance."""
    return tuple(
        undecided(f"the link with {row['first']} is strong ({row['correlation']:.2f})", source)
        for row in rows
        if _outcome(row) == Outcome.UNDECIDED
    )


def _value_text(series: NamedSeries, value: float) -> str:
    if series.unit == SHARE:
        return share_text(value)
    return value_text(float(value), is_seconds=series.unit == SECONDS)


def _listed(names: Sequence[str]) -> str:
    """Return the first names as in "a, b and c", with the number of the others."""
    return joined(names) if len(names) <= _MOST_DESCRIBED + 1 else first_few(names, _MOST_DESCRIBED)
