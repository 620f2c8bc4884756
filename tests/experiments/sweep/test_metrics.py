"""Metrics by name, their texts, and limits."""

import math

import numpy as np
import pytest

from foundation_lab.analytics.run_metrics.metrics import (
    RunMetric,
    metric_named,
    metrics_of_other_kinds,
    usual_metrics,
)
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.analytics.verdicts.limits import Limit, limits_of, why_no_limit_is_met
from foundation_lab.errors import UnknownName
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.work.kinds import SESSIONS
from tests.experiments import made_up

SAMPLE = Sample.of(np.arange(1.0, 1001))
OF_FUNCTION = Outcome(
    figures={"mean": 1, "hit_share": 1.0, "big_share": 2, "ok": True, "text": "a", "wait": 1.0},
    samples={"wait": SAMPLE, "value": SAMPLE},
)
OF_SIMULATION = Outcome(
    digest="d",
    figures={"success": 0.0, "web.mean": 1.0, "web.in_flight": 0},
    samples={"latency": SAMPLE, "web.latency": SAMPLE},
    events={"foundation.request.started": 3, "shop.sold": 2},
)


@pytest.mark.parametrize(
    ("outcome", "expected"),
    [
        (OF_FUNCTION, RunMetric("mean", "mean", "mean")),
        (OF_FUNCTION, RunMetric("hit_share", "share", "hit_share")),
        (OF_FUNCTION, RunMetric("big_share", "mean", "big_share")),
        (OF_FUNCTION, RunMetric("ok", "flag", "ok")),
        (OF_FUNCTION, RunMetric("wait.p05", "percentile", "wait", 0.05)),
        (OF_FUNCTION, RunMetric("p999", "percentile", "value", 0.999)),
        (OF_SIMULATION, RunMetric("success", "share", "success")),
        (OF_SIMULATION, RunMetric("web.mean", "mean", "web.mean", is_latency=True)),
        (OF_SIMULATION, RunMetric("p50", "percentile", "latency", 0.5, is_latency=True)),
        (OF_SIMULATION, RunMetric("web.p90", "percentile", "web.latency", 0.9, is_latency=True)),
        (OF_SIMULATION, RunMetric("retry.backoff", "events", "foundation.retry.backoff")),
        (OF_SIMULATION, RunMetric("shop.sold", "events", "shop.sold")),
        (Outcome("failed"), RunMetric("any", "mean", "any")),
    ],
)
def test_name_and_values_decide_the_kind(outcome, expected):
    assert metric_named(expected.name, [Outcome("failed"), outcome]) == expected


@pytest.mark.parametrize("name", ["text", "retry.backoff", "other.p99"])
def test_texts_and_unknown_names_are_not_metrics(name):
    with pytest.raises(UnknownName):
        metric_named(name, [Outcome("failed"), OF_FUNCTION])


def test_usual_metrics_are_the_numbers_or_else_the_events():
    assert usual_metrics([Outcome(figures={"ok": True}), OF_FUNCTION]) == [
        name for name in OF_FUNCTION.figures if name != "text"
    ]
    assert usual_metrics([OF_SIMULATION]) == ["request.started", "shop.sold"]


def test_absent_event_counts_as_zero_unless_the_run_failed():
    sold, outcomes = (
        RunMetric("sold", "events", "shop.sold"),
        [OF_SIMULATION, Outcome(), Outcome("x")],
    )
    assert (sold.values(outcomes), sold.missing(outcomes)) == ([2, 0], 0)
    assert RunMetric("success", "share", "success").missing(outcomes) == 1


def test_percentile_of_a_run_is_its_exact_figure_if_it_has_one():
    p50 = RunMetric("p50", "percentile", "value", 0.5)
    assert p50.value(OF_FUNCTION) == pytest.approx(500, rel=0.01)
    assert p50.value(Outcome(figures={"p50": 7}, samples=OF_FUNCTION.samples)) == 7


@pytest.mark.parametrize(
    ("kind", "is_latency", "value", "expected"),
    [
        ("mean", True, 0.25, ("250 ms", "+250 ms")),
        ("share", False, -0.25, ("-25 %", "-25 %")),
        ("share", False, -4e-5, ("-0.004 %", "-0.004 %")),
        ("share", False, 4e-5, ("<0.01 %", "+0.004 %")),
        ("flag", False, 1, ("100 %", "+100 %")),
        ("mean", False, 0, ("0", "0")),
    ],
)
def test_text_has_unit_and_sign(kind, is_latency, value, expected):
    metric = RunMetric("x", kind, "x", is_latency=is_latency)
    assert (metric.text(value), metric.text(value, signed=True)) == expected


def test_limit_includes_its_value_apart_from_rounding():
    upper, lower = limits_of({"p99": "300ms"}, {"success": 0.3})
    assert (upper, lower) == (
        Limit("p99", 0.3, is_upper=True),
        Limit("success", 0.3, is_upper=False),
    )
    values = [None, -math.inf, 0.29, 0.7 - 0.4, 0.1 + 0.2, 0.31, math.inf]
    assert [value for value in values if upper.allows(value)] == values[1:5]
    assert [value for value in values if lower.allows(value)] == values[3:]
    with pytest.raises(ValueError, match="not a valid limit"):
        limits_of({"p99": math.inf}, None)


def test_latency_needs_enough_successes_of_its_own_client():
    web, app = (
        Client(name, 100, 100, 0, ok, 100 - ok, 0, 0, 0, ok / 100, 100, Latency())
        for name, ok in (("web", 5), ("app", 100))
    )
    outcome = Outcome(clients=(web, app), total=app)
    reasons = [
        why_no_limit_is_met(metric_named(name, [outcome]), outcome)
        for name in ("web.mean", "app.mean", "web.throughput")
    ]
    assert reasons == ["only 5 % succeeded", None, None]


@pytest.mark.parametrize(("confidence", "z"), [(0.8, 1.2816), (0.99, 2.5758)])
def test_interval_of_a_flag_has_the_given_confidence(confidence, z):
    interval = RunMetric("ok", "flag", "ok").estimate([OF_FUNCTION] * 5, confidence)
    assert interval.low == pytest.approx(5 / (5 + z**2), rel=0.001)  # Wilson's, without a miss


@pytest.mark.parametrize("measured", [(), ("nurse.mean_wait",)])
def test_interval_reaches_below_zero_only_for_a_measure_of_the_user(measured):
    runs = [
        Outcome(digest="a", figures={"nurse.mean_wait": wait}, measured=measured) for wait in (1, 9)
    ]
    found = metric_named("nurse.mean_wait", runs).estimate(runs)
    assert (found.low, found.high) == pytest.approx((-45.8 if measured else 0, 55.8), abs=0.1)


def test_figures_of_a_service_have_their_units():
    outcome = Outcome(
        digest="d", usage={"db.mean_wait": 0.5, "db.utilisation": 0.5, "db.mean_queue": 0.5}
    )
    metrics = [metric_named(name, [outcome]) for name in outcome.usage]
    assert [(each.unit, each.text(0.5)) for each in metrics] == [
        ("s", "500 ms"),
        ("%", "50 %"),
        ("", "0.5"),
    ]


def test_three_other_kinds_of_work_are_shown_by_default():
    outcome = Outcome(kinds=tuple((SESSIONS, made_up.client(name)) for name in "abcd"))
    assert metrics_of_other_kinds([outcome]) == [
        f"{name}.{figure}" for name in "abc" for figure in ("success", "p99")
    ]


@pytest.mark.parametrize(
    ("outcome", "name", "has_hint"),
    [
        (OF_SIMULATION, "profit", True),
        (OF_SIMULATION, "sucess", False),
        (OF_FUNCTION, "profit", False),
    ],
)
def test_only_a_new_name_for_a_simulation_points_to_measure(outcome, name, has_hint):
    with pytest.raises(UnknownName) as caught:
        metric_named(name, [outcome])
    assert ("measure=" in str(caught.value)) == has_hint
