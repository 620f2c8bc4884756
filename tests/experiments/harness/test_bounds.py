"""A backlog that is too long to follow gives a sweep bounds, and no verdict between them."""

import math

import pytest

from foundation_lab import lab
from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.stream_metrics.open_figures import gap_between
from foundation_lab.units.values import OpenFigure
from tests.open_work.brief import brief_drain  # noqa: F401

SHOP = """
name: shop
description: A test.
seed: 1
horizon: 20
services: {db: {kind: backend, service_time: 1, concurrency: 1}}
workloads: {web: {arrivals: {kind: poisson, rate: 8}, call: [db]}}
"""
SLOTS = "services.db.concurrency"
HERE = {"workers": 0, "progress": False}
pytestmark = [
    pytest.mark.filterwarnings("ignore::foundation_lab.errors.DoubtfulResult"),
    pytest.mark.usefixtures("brief_drain"),
]


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    path = tmp_path_factory.mktemp("bounds") / "shop.yaml"
    path.write_text(SHOP, encoding="utf-8")
    return path


@pytest.fixture(scope="module", params=["aggregates", "events"])
def results(shop, request):
    return lab.sweep(shop, {SLOTS: [1, 20]}, seeds=4, keep=request.param, **HERE)


def test_figure_is_null_and_its_interval_spans_the_bounds(results):
    assert results.frame["p99"].is_null().to_list() == [True] * 4 + [False] * 4
    for name in ("p99", "mean", "p90"):
        overloaded, sound = results.summary(name).to_dicts()
        assert (overloaded["estimate"], overloaded["missing"]) == (None, 0)
        assert (overloaded["low"] > 20, overloaded["high"]) == (True, math.inf)
        assert sound["estimate"] == pytest.approx(1, rel=0.01)
    rate = results.summary("error_rate").row(0, named=True)
    assert (rate["estimate"], rate["low"], 0.5 < rate["high"] <= 1) == (None, 0, True)


def test_throughput_needs_no_bounds(results):
    assert results.summary("throughput")["estimate"][0] == pytest.approx(0.95)


def test_setting_is_better_than_the_lower_bound_of_another(results):
    assert results.summary("p99")["significant"].to_list() == [None, True]
    assert results.summary("success")["difference"].to_list() == [None, None]
    assert results.best("p99").settings == [{SLOTS: 20}]
    assert "at least" in str(results)
    assert "at least" in str(results.view())
    assert results.plot("p99").data


def test_saved_sweep_keeps_its_bounds(results, tmp_path):
    assert lab.load(results.save(tmp_path)).summary().equals(results.summary())


@pytest.mark.parametrize(
    ("limit", "verdict"),
    [({"p99": 15}, "missed"), ({"p99": 100}, "undecided"), ({"error_rate": 0.9}, "met")],
)
def test_limit_has_a_verdict_only_outside_the_bounds(shop, limit, verdict):
    gate = lab.gate(shop, seeds=2, at_most=limit, **HERE)
    assert [each.verdict for each in gate.objectives] == [verdict]
    assert gate.objective_table()["verdict"].to_list() == [verdict]
    assert gate.frame["value"].to_list() == [None] * 2


@pytest.mark.parametrize(("limit", "answer"), [({"p99": 100}, 20), ({"error_rate": 0.9}, 1)])
def test_search_accepts_a_value_only_if_both_bounds_are_within_the_limit(shop, limit, answer):
    assert lab.find(shop, SLOTS, [1, 20], at_most=limit, max_runs=60, **HERE).value == answer


@pytest.mark.parametrize(
    ("first", "second", "gap"),
    [
        (1.0, OpenFigure.between(3, 9), 2),
        (OpenFigure.between(3, 9), 10.0, 1),
        (OpenFigure.between(3, 9), OpenFigure.between(1, 2), -1),
    ],
)
def test_gap_is_between_the_nearest_bounds(first, second, gap):
    assert gap_between(first, second) == gap


@pytest.mark.parametrize(("limit", "ranked"), [(0.3, [20]), ("100%", [20, 1])])
def test_best_needs_both_bounds_within_a_limit(results, limit, ranked):
    frame = results.best("throughput", at_most={"error_rate": limit}).frame
    assert frame.filter(frame["verdict"] != "excluded")[SLOTS].to_list() == ranked


def test_limit_allows_a_figure_only_with_both_its_bounds():
    limit = Limit("p99", 5, is_upper=True)
    assert [limit.allows(OpenFigure.between(1, high)) for high in (4, 6)] == [True, False]
