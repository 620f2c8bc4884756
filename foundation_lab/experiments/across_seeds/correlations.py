"""`correlations` across seeds: the mean of each pair's correlations, with Student's interval.

Two series of one run may move together by chance, but not in the same way in most seeds. The mean
is taken of Fisher's z, whose distribution is nearly normal.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from functools import partial
from statistics import median
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.display import about_of
from foundation_lab.analytics.named_series.of_work import FAILURES
from foundation_lab.analytics.outcomes import Outcome, is_large_correlation
from foundation_lab.analytics.relations.correlation_significance import SIGNIFICANT
from foundation_lab.analytics.relations.what_users_see import IS_OF_A_STREAM, OF_A_STREAM
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import answers
from foundation_lab.experiments.across_seeds.repeats import Run, repeat
from foundation_lab.formatting import window_text
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results

_Row = dict[str, Any]

_SCHEMA: Final = {
    **dict.fromkeys(("first", "second"), pl.String),
    **dict.fromkeys(("lag", "correlation"), pl.Float64),
    "pairs": pl.Int64,
    **dict.fromkeys(("p_value", "low", "high"), pl.Float64),
    **dict.fromkeys(("significant", "is_repeat"), pl.Boolean),
    **dict.fromkeys(("agreeing", "seeds"), pl.Int64),
}

_NEGLIGIBLE: Final = 0.1
"""A weaker link explains less than 1 % of the variance. Enough seeds prove even the one between two
unrelated queues that both begin empty."""

_NEARLY_ONE: Final = 1 - 1e-9
"""Fisher's z of a perfect correlation is infinite."""


class _OfRun(NamedTuple):
    pairs: list[_Row]
    in_model_time: bool
    is_of_streams: bool


def correlations(results: Results, **options: Any) -> pl.DataFrame:
    """Return a row for each setting and pair; `analytics.correlations` describes the arguments."""
    repeats = repeat(results, partial(_of_run, **options))
    in_model_time = repeats.every[0].in_model_time
    by_setting = [_combined(list(by_seed.values())) for by_seed in repeats.by_setting]
    tests = sum(row["p_value"] is not None for rows in by_setting for row in rows)
    places, lead, cautions, outcomes = [], [], [], []
    for place, rows in enumerate(by_setting):
        for row in rows:
            if row["low"] is not None:  # as for one run, it allows for the number of pairs
                row["p_value"] = min(row["p_value"] * tests, 1.0)
            if row["p_value"] is not None:
                row["significant"] = (
                    row["p_value"] < SIGNIFICANT and abs(row["correlation"]) >= _NEGLIGIBLE
                )
        places += [place] * len(rows)
        runs = list(repeats.by_setting[place].values())
        is_of_streams = any(run.is_of_streams for run in runs)
        rows[:] = _ranked(rows, is_of_streams=is_of_streams)
        clauses = []
        for row in _leading(rows, is_of_streams=is_of_streams):
            outcomes.append(_outcome(row))
            text = _text(row, len(runs), in_model_time=in_model_time, is_of_streams=is_of_streams)
            if outcomes[-1] is Outcome.UNDECIDED:
                text = answers.with_setting(repeats, place, text)
                cautions.append(f"undecided: {text}, but that may be chance; {answers.MORE_SEEDS}")
            elif outcomes[-1] is Outcome.FOUND:
                clauses.append(text)
        if runs and not rows:
            clauses.append("no two series vary that could be compared")
            outcomes.append(Outcome.NOT_FOUND)
        elif rows and all(_outcome(row) is Outcome.NOT_FOUND for row in rows):
            clauses.append("no two series move together more than by chance")
        # With several settings, the caption has room for the main finding of each.
        named = clauses[:1] if len(by_setting) > 1 else clauses
        lead += [answers.with_setting(repeats, place, text) for text in named]
    about = AcrossSeeds(
        "correlations",
        "Correlations of series",
        seconds=("lag",),
        main_columns=("first", "second", "lag", "correlation", "low", "high", "agreeing", "seeds"),
        in_model_time=in_model_time,
        lead=answers.first_of(lead, "finding"),
        outcome=Outcome.of_all(outcomes),
        cautions=answers.first_of(cautions, "caution"),
    )
    every = [{name: row[name] for name in _SCHEMA} for rows in by_setting for row in rows]
    return answers.answer(repeats, places, every, _SCHEMA, about)


def _of_run(run: Run, **options: Any) -> _OfRun:
    source: Any = run
    if isinstance(run, Recording) and options["column"] is None and options["by"] is None:
        source = analytics.time_series(run, options["window"])
        options = options | {"window": None}
    found = analytics.correlations(source, **options)
    about = about_of(found)
    pairs = found.drop_nulls("unshifted").with_columns(
        place=pl.int_range(pl.len()), rank=pl.int_range(pl.len()).over("second")
    )
    is_of_streams = len(pairs) > 0 and pairs.select(IS_OF_A_STREAM.all()).item()
    return _OfRun(pairs.to_dicts(), bool(about and about.in_model_time), is_of_streams)


def _combined(runs: Sequence[_OfRun]) -> list[_Row]:
    """Return the rows of one setting, with p-values that do not yet allow for their number."""
    by_pair: dict[tuple[str, str], list[_Row]] = {}
    for run in runs:
        seen = set()
        for row in run.pairs:
            pair = row["first"], row["second"]
            if frozenset(pair) in seen:
                continue
            seen.add(frozenset(pair))
            if pair[::-1] in by_pair:  # which series comes first may differ between seeds
                by_pair[pair[::-1]].append(row | {"lag": -row["lag"]})
            else:
                by_pair.setdefault(pair, []).append(row)
    are_alike = all(run == runs[0] for run in runs)
    return [_of_pair(pair, rows, are_alike=are_alike) for pair, rows in by_pair.items()]


def _of_pair(pair: tuple[str, str], rows: Sequence[_Row], *, are_alike: bool) -> _Row:
    # The best of many lags is high even by chance, so a lag counts only if most seeds prove it.
    lags = [row["lag"] if row["is_lag_clear"] else 0.0 for row in rows]
    lag = median(lags) if 2 * np.count_nonzero(lags) > len(rows) else 0.0
    values = [row["correlation" if lag and row["is_lag_clear"] else "unshifted"] for row in rows]
    scores = np.arctanh(np.clip(values, -_NEARLY_ONE, _NEARLY_ONE))
    *ends, p_value = intervals.mean(scores.tolist(), answers.CONFIDENCE)
    correlation, low, high = (None if end is None else math.tanh(end) for end in ends)
    if are_alike:  # equal runs would prove any link, so the test of one run decides
        low, high, p_value = None, None, rows[0]["p_value"]
    return {
        "first": pair[0],
        "second": pair[1],
        "lag": lag,
        "correlation": correlation,
        "pairs": sum(row["pairs"] for row in rows),
        "p_value": p_value,
        "low": low,
        "high": high,
        "significant": None,
        "is_repeat": 2 * sum(row["is_repeat"] for row in rows) >= len(rows),
        "agreeing": int((scores * scores.sum() > 0).sum()),
        "seeds": len(rows),
        "place": median(row["place"] for row in rows),
        "rank": median(row["rank"] for row in rows),
    }


def _ranked(rows: Sequence[_Row], *, is_of_streams: bool) -> list[_Row]:
    """Return the rows with the findings first.

    The analysis of one run puts causes before their victims, so its usual order is kept.
    """
    first_places: dict[str, float] = {}
    for row in sorted(rows, key=lambda row: row["place"]):
        first_places.setdefault(row["second"], row["place"])

    def key(row: _Row) -> tuple[float, ...]:
        outcome = list(Outcome).index(_outcome(row))
        strength = -abs(row["correlation"])
        if not is_of_streams:
            return row["is_repeat"], outcome, strength
        is_chance = _outcome(row) is Outcome.NOT_FOUND
        return first_places[row["second"]], is_chance, row["rank"], strength

    return sorted(rows, key=key)


def _leading(rows: Sequence[_Row], *, is_of_streams: bool) -> list[_Row]:
    """Return the first row of each series that users see, or else the first of all."""
    firsts: dict[str, _Row] = {}
    for row in rows:
        firsts.setdefault(row["second"], row)
    return list(firsts.values()) if is_of_streams else list(rows[:1])


def _outcome(row: _Row) -> Outcome:
    is_large = is_large_correlation(row["correlation"])
    # Where a stream's time or failures come from needs no test, which huge scores could fail.
    is_of_a_stream = re.match(OF_A_STREAM, row["second"])
    is_certain = bool(row["significant"] or (row["is_repeat"] and is_of_a_stream))
    return Outcome.of(is_significant=is_certain, is_large=is_large)


def _text(row: _Row, seeds: int, *, in_model_time: bool, is_of_streams: bool) -> str:
    first, second = (
        f"the {row[name]}" if is_of_streams else row[name] for name in ("first", "second")
    )
    is_plural = is_of_streams and row["second"].startswith(FAILURES)
    where = answers.in_seeds(row["agreeing"], seeds)
    if row["is_repeat"] and is_of_streams:
        return f"{second} {'are' if is_plural else 'is'} all {row['first']} {where}"
    relation = f"{'go' if is_plural else 'goes'} {'with' if row['correlation'] > 0 else 'against'}"
    details = f"{row['correlation']:.2f}"
    details += "" if row["low"] is None else f", {row['low']:.2f} to {row['high']:.2f}"
    if row["lag"]:
        lag = window_text(abs(row["lag"]), in_model_time=in_model_time)
        details += f"; {lag} {'later' if row['lag'] > 0 else 'earlier'}"
    return f"{second} {relation} {first} {where} ({details})"
