"""Which series explain a stream, given hand-made series and correlations."""

from collections import Counter

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.analyses.correlations.evidence import MetricSeries, RunCorrelations
from foundation_lab.analytics.analyses.correlations.pairs import PAIRS
from foundation_lab.analytics.analyses.correlations.ranking import findings_of
from foundation_lab.analytics.analyses.correlations.stream_pairs import compare_streams, degradation
from foundation_lab.analytics.series.grid import SERVICE, STREAM

RAMP = np.arange(40.0)


def series(name, values=RAMP):
    subject, metric = name.split()
    role = STREAM if subject == "web" else SERVICE
    return MetricSeries(name, subject, metric, role, "s", values, np.full(len(values), 10))


def explain(correlations, target="web mean", values=RAMP, **evidence):
    every = {name: series(name, values) for name in correlations} | {target: series(target)}
    pairs = pl.DataFrame({"first": list(correlations), "correlation": list(correlations.values())})
    pairs = pairs.with_columns(second=pl.lit(target), lag=0.0, significant=True, is_repeat=False)
    (finding,) = findings_of([RunCorrelations(every, pairs, {target: 1}, **evidence)], pairs)
    return finding


@pytest.mark.parametrize(
    ("correlations", "reported"),
    [
        ({"db self_time": 0.7, "api queue_length": 0.9}, ["db", "api"]),
        ({"db self_time": 0.6, "api queue_length": 0.9}, ["api"]),
        ({"db self_time": 0.5, "api queue_length": 0.6}, ["api"]),
        ({"db self_time": 0.31, "api queue_length": -0.9}, ["db"]),
        ({"db self_time": 0.29}, []),
        ({"db utilisation": 0.8, "api utilisation": 0.9}, ["api"]),
        ({"a self_time": 0.9, "b self_time": 0.89, "c self_time": 0.87}, ["a", "b"]),
    ],
)
def test_each_large_cause_is_reported_or_else_the_strongest_link(correlations, reported):
    assert [each.subject for each in explain(correlations).related] == reported


@pytest.mark.parametrize(("last", "outcome"), [(19, "not found"), (20, "found")])
def test_a_cause_must_cover_half_the_range_of_its_target(last, outcome):
    values = np.where(last >= RAMP, RAMP, np.nan)
    assert explain({"db self_time": 0.9}, values=values).outcome == outcome


@pytest.mark.parametrize(("unknown", "origins"), [(5, [("db", 3), ("api", 2)]), (6, [])])
def test_origins_are_reported_if_half_of_them_are_known(unknown, origins):
    counts = Counter({"api": 2, "db": 3, None: unknown})
    found = explain({"db error_rate": 0.9}, "web error_rate", origins={"web": counts})
    assert ([each[:2] for each in found.origins], found.failures) == (origins, 5 + unknown)


def test_degradation_compares_the_worst_tenth_with_the_best_net_of_noise():
    assert degradation(series("web mean")) == pytest.approx(np.log((37.5 - 1) / (1.5 + 1)))
    assert degradation(series("web mean", 1 + RAMP % 2)) == 0
    assert degradation(series("web mean", RAMP[:1])) == 0


def pairs_of(*every, steps=0):
    frames = [
        pl.DataFrame(
            {
                "series": one.name,
                "subject": one.subject,
                "measure": one.metric,
                "role": one.role,
                "unit": one.unit,
                "value": one.values,
                "count": one.counts,
            }
        )
        for one in every
    ]
    return compare_streams(pl.concat(frames), 2, most=9, steps=steps).pairs


@pytest.mark.parametrize("names", [["web mean"], ["web mean", "web p99"], ["db self_time"]])
def test_nothing_to_compare_gives_an_empty_table_with_all_columns(names):
    pairs = pairs_of(*map(series, names))
    assert (len(pairs), pairs.schema) == (0, PAIRS)


def test_a_pair_is_measured_at_its_lag_only_if_that_is_clear():
    cause, noise = np.random.default_rng(1).uniform(1, 2, (2, 100))
    target = series("web mean", np.roll(cause, 2))
    pairs = pairs_of(target, series("a self_time", cause), series("b self_time", noise), steps=5)
    lagged, unrelated = pairs.sort("first").to_dicts()
    assert (lagged["lag"], lagged["pairs"], lagged["correlation"]) == pytest.approx((4, 98, 1))
    assert (unrelated["lag"], unrelated["pairs"], unrelated["p_value"]) == (0, 100, 1)
    assert unrelated["correlation"] == unrelated["unshifted"]


@pytest.mark.parametrize(
    ("offset", "extra_calls", "unit", "is_repeat"),
    [(1.1, 8, "s", True), (1.2, 8, "s", False), (0, 9, "s", False), (0, 8, "", False)],
)
def test_a_repeat_has_nearly_the_same_calls_and_values(offset, extra_calls, unit, is_repeat):
    counts = 10 + (extra_calls > RAMP)
    other = series("db self_time", RAMP + offset)._replace(counts=counts, unit=unit)
    assert pairs_of(series("web mean"), other)["is_repeat"].item() is is_repeat


def test_without_streams_the_strongest_significant_pair_is_first():
    every = {name: series(f"{name} value") for name in "abcde"}
    pairs = pl.DataFrame({"first": list("abcd"), "correlation": [0.5, -0.8, 0.9, 1]})
    first = pl.col("first")
    pairs = pairs.with_columns(
        second=pl.lit("e"), lag=0.0, significant=first != "c", is_repeat=first == "d"
    )
    found = findings_of([RunCorrelations(every, pairs)], pairs)
    assert [one.links[0].r for one in found] == [-0.8, 0.5, 1, 0.9]
