"""What the body of a report states, and what it leaves to the appendix. Seed 1."""

from functools import cache

import pytest
from bs4 import BeautifulSoup

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    Workload,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.reporting.findings.changes import Incident, is_restated
from tests.reporting.pages import render, sheets


@cache
def shop(*, outage=True, slow_period=False):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=2, service_time=exponential(0.07))

    def request():
        yield 1 if slow_period and 70 <= sim.now < 80 else 0
        yield from db.request()

    Workload(sim, "web", poisson(10), request)
    if outage:
        inject(sim, db, Outage(start=20, duration=10))
    return lab.run(sim, until=100)


def findings(run):
    """Return the sections and the findings of the body and of the appendix, by heading."""
    page = BeautifulSoup(render(run), "html.parser")
    appendix = page.select_one(".appendix").extract()
    return [{each.text: each.parent for each in part.select("h2, h3")} for part in (page, appendix)]


def test_outage_is_left_to_the_fault_table_and_its_tables_to_the_appendix():
    body, appendix = findings(shop())
    assert not {"Anomalies", "Trends", "Correlations", "Bottleneck"} & set(body)
    assert "ServiceDown at db" in body["Errors"].text
    assert "db" in appendix["Queueing"].text
    for heading, result in ("Trends", lab.trends(shop())), ("Anomalies", lab.anomalies(shop())):
        assert len(appendix[heading].select("tbody tr")) == len(result.frame)
        assert not appendix[heading].select(".headline")


def test_incident_that_no_fault_explains_is_stated_once():
    body, appendix = findings(shop(slow_period=True))
    (row,) = body["Anomalies"].select("tbody tr")
    assert "error" not in row.text
    assert "Trends" not in body
    assert "Anomalies" not in appendix


def test_anomaly_in_the_opening_is_not_repeated():
    run = shop(outage=False, slow_period=True)
    body, _ = findings(run)
    assert not {"Anomalies", "Trends", "Percentiles"} & set(body)
    assert render(run, "md").count(lab.anomalies(run).headline) == 1


@pytest.mark.parametrize(
    ("stream", "shape", "start", "end", "expected"),
    [
        ("web", "temporary", 15, 45, True),
        ("web", "temporary", 30, 45, False),
        ("jobs", "temporary", 15, 45, False),
        ("jobs", "temporary", 19, 32, True),
        ("web", "gradual", 0, 100, False),
        ("web", "step", 25, 100, False),
    ],
)
def test_change_is_restated_only_by_the_same_incident(stream, shape, start, end, expected):
    row = {"stream": stream, "shape": shape, "start": start, "end": end}
    assert is_restated(row, [Incident(20, 30, "web")]) == expected


def test_mostly_idle_resource_is_the_bottleneck_if_bursts_overwhelm_it():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=1, service_time=0.1)
    for number in range(8):
        Workload(sim, f"cron{number}", constant_rate(0.2), db.request)
    assert "Bottleneck" in findings(lab.run(sim, until=19))[0]


def test_mostly_idle_resource_is_the_bottleneck_if_it_sheds_load():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=1, queue_limit=1, service_time=exponential(0.04))
    Workload(sim, "web", poisson(10), db.request)
    assert "Bottleneck" in findings(lab.run(sim, until=20))[0]


@pytest.mark.parametrize("appendix", [True, False])
def test_body_opens_with_the_verdicts_and_all_links_have_a_target(appendix, tmp_path):
    run = shop().with_objectives(at_most={"web.error_rate": "1%"})
    path = lab.report(run, tmp_path / "r.html", sections="## Advice\nWait.", appendix=appendix)
    page = BeautifulSoup(path.read_text(encoding="utf-8"), "html.parser")
    folded = [each["id"] for each in page.select(".appendix section")]
    body = ["answer", "own-1", "overview", "evidence", "effects", "objectives", "totals", "reading"]
    assert [each["id"] for each in page.select("section")] == body + folded
    assert [link["href"][1:] for link in page.select("a")] == folded
    assert bool(folded) == appendix
    assert page.select_one("#objectives.bad")
    assert "objective missed" in page.select_one("#answer.bad .verdict").text
    assert run.digest in page.text


def test_workbook_has_the_error_budget_in_total_and_by_fault(tmp_path):
    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=2, service_time=exponential(0.07))
        Workload(sim, "web", poisson(10), db.request)
        inject(sim, db, Outage(start=20, duration=10))
        return sim

    run = lab.run(model, until=100).with_objectives(at_most={"web.error_rate": "1%", "web.p99": 1})
    _, total, fault, _ = sheets(lab.report(run, tmp_path / "r.xlsx"))["error budget"]
    failed = (run.requests["outcome"] != "ok").mean()
    assert total[3:] == pytest.approx([0.01, failed, 100 * failed], rel=0.01)
    assert fault[2:] == pytest.approx([20, *total[3:]], rel=0.05)
