"""How a sweep presents SLO metrics and the objectives of its model."""

import html
import re

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.harness.cells import Value
from foundation_lab.units.values import Formatter
from tests.experiments.sweep.display.by_hand import over_n

METRICS = ["storefront_customers.success_within_300ms", "db.started_within_100ms", "mean"]


def shop(seed, slots):
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(0.08))
    Workload(sim, "storefront_customers", poisson(10), db.request)
    return sim


def sweep(metrics):
    return lab.sweep(shop, {"slots": [1, 2, 3]}, seeds=2, until=5, metrics=metrics, workers=0)


@pytest.fixture(scope="module")
def results():
    return sweep(METRICS)


def unfolded(results):
    return re.sub(r"(?s)<details.*?</details>", "", results._repr_html_()).replace("\xa0", " ")


def test_long_axis_title_is_wrapped_and_keeps_its_unit(results):
    layout = lab.plot(results).layout
    assert layout.yaxis.title.text == "success within 300 ms of<br>storefront_customers (%)"
    assert layout.yaxis3.title.text == "mean latency (ms)"


def test_report_section_has_one_open_table_with_the_intervals(results):
    page = unfolded(results)
    assert page.count("<table") == 1
    for metric in results.metrics():
        for row in results.summary(metric.name).to_dicts():
            assert Value.of(metric, row).text(Formatter(), "") in html.unescape(page)
    assert results._repr_html_().count("<table") == 2


@pytest.mark.parametrize(("further", "tables"), [(["p50"], 1), (["p50", "max"], 2)])
def test_report_section_hides_no_requested_metric(further, tables):
    assert unfolded(sweep([*METRICS, *further])).count("<table") == tables


def with_success(value):
    undecided = "stalled" if value is None else None
    verdict = Verdict(
        "web", "success", 0.9, None, value, met=(value or 0) >= 0.9, undecided=undecided
    )
    return Outcome(figures={"cost": 1}, measured=("cost",), verdicts=(verdict,))


@pytest.mark.parametrize(
    ("before", "after", "passing"),
    [
        ([0.5, 0.6], [1, 1], ["n=2"]),
        ([1, 1], [0.5, 0.6], ["n=1"]),
        ([0.5, 1], [1, 1], ["n=2"]),
        ([1, 1], [None, None], ["n=1"]),
        ([0.5, 1], [1, 0.5], []),
    ],
)
def test_headline_names_the_setting_that_meets_an_objective_in_every_run(before, after, passing):
    results = over_n(*(list(map(with_success, values)) for values in (before, after)))
    verdict = results.headline.partition(". ")[0]
    assert [label for label in results.labels if label in verdict] == passing
