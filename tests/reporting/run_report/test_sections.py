"""What holds between the sections of a report, whatever the run. Seed 1."""

import re

import numpy as np
import polars as pl
import pytest
from bs4 import BeautifulSoup

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.reporting.run_report import analyses, sections
from foundation_lab.reporting.run_report.sections import Entry
from tests.reporting.pages import read_table, render, sheets
from tests.reporting.run_report.models import shop


def traffic(service, count, slowdown=np.ones_like, error_rate=np.zeros_like):
    """Return 600 s of requests, whose latency and errors are functions of the elapsed share."""
    dice = np.random.default_rng(count)
    shares = np.sort(dice.random(count))
    durations = 0.05 * dice.lognormal(0, 0.2, count) * slowdown(shares)
    outcomes = np.where(dice.random(count) < error_rate(shares), "error", "ok")
    columns = {"time": 600 * shares + durations, "duration": durations, "outcome": outcomes}
    return pl.DataFrame(columns | {"service": service})


IMPORTS = {
    "healthy": {},
    "slight step": {"slowdown": lambda t: 1 + 0.2 * (t > 0.5)},
    "slow rise": {"slowdown": lambda t: 1 + 0.4 * t},
    "fall": {"slowdown": lambda t: 2 - t},
    "warm-up": {"slowdown": lambda t: 1 + 2 * (t < 0.05)},
    "brief slowdown": {"slowdown": lambda t: 1 + (abs(t - 0.5) < 0.03)},
    "few errors": {"error_rate": lambda t: 0.3 * (abs(t - 0.5) < 0.05)},
}


@pytest.mark.parametrize("name", IMPORTS)
def test_opening_gives_the_all_clear_only_if_no_section_has_a_finding(name):
    """The change is in a small service, so that all requests together hardly show it."""
    rows = pl.concat([traffic("api", 3000), traffic("admin", 600, **IMPORTS[name])])
    page = BeautifulSoup(render(formats.read_calls(rows, unit="s")), "html.parser")
    opening = page.select_one("#answer").text
    is_all_clear = bool(re.search("(?i)nothing unusual|no period stands out", opening))
    outcomes = {cell.text for cell in page.select(":is(#anomalies, #trends) td")}
    has_finding = "found" in outcomes or bool(page.select("#timeline"))
    assert (is_all_clear, has_finding) == (name == "healthy", name != "healthy")


def test_missed_objective_leaves_no_all_clear_below_it():
    run = formats.read_calls(traffic("api", 3000), unit="s")
    assert "Nothing unusual" in render(run, "md")
    assert "Nothing unusual" not in render(run.with_objectives(at_most={"p99": 0.01}), "md")


def test_stream_named_like_its_work_is_not_said_twice():
    run = shop("requests", error_rate=0.05, hanging=0.02, service_time=0.12)
    assert "`requests` request" not in render(run, "md")


def test_latencies_and_verdicts_appear_once_but_a_workbook_has_every_table(tmp_path):
    run = shop().with_objectives(at_most={"web.p99": 9})
    page = render(run)
    assert page.count("1 objective met") == 1
    assert not page.count('id="percentiles"')
    assert {"p50", "p95", "p99"}.isdisjoint(read_table(page, "clients")[0])
    book = sheets(run.report(tmp_path / "r.xlsx", appendix=False))
    assert {"overview", "percentiles", "trends", "durations", "backends"} <= book.keys()
    assert "p99 (s)" in book["clients"][0]


def test_omitted_appendix_is_not_computed(monkeypatch):
    called = []
    entry = Entry(lambda request: called.append(request.medium) or [], is_in_appendix=True)
    monkeypatch.setattr(sections, "_SECTIONS", (entry,))
    run = shop()
    render(run, appendix=False)
    assert not called
    render(run)
    assert called


def test_one_line_adds_an_analysis_to_every_format(monkeypatch, tmp_path):
    entry = Entry(analyses.result_of(lab.histogram))
    monkeypatch.setattr(sections, "_SECTIONS", (*sections._SECTIONS, entry))
    run = shop()
    assert read_table(render(run), "histogram")
    assert lab.histogram(run).headline in render(run, "md")
    assert "histogram" in sheets(run.report(tmp_path / "r.xlsx"))


def test_authors_result_keeps_the_headline_that_the_opening_has_too():
    run = shop()
    result = lab.overview(run)
    assert render(run, "md", sections=[result]).count(result.headline) == 2


@pytest.mark.parametrize("ending", ["html", "md", "xlsx"])
def test_same_run_gives_the_same_bytes(ending, tmp_path):
    first, second = (shop(error_rate=0.1).report(tmp_path / f"{n}.{ending}") for n in "ab")
    assert first.read_bytes() == second.read_bytes()


def test_tables_of_components_leave_their_rates_and_times_to_the_overview(tmp_path):
    def cached(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.exponential(0.1), error_rate=0.6)
        cache = fl.Cache(sim, "cache", ttl=0.3)
        policy = fl.pipeline(cache, fl.CircuitBreaker(sim, "breaker", failure_threshold=3))
        fl.Workload(sim, "web", fl.poisson(10), lambda: policy.call(db.request))
        agents = AgentRegistry(sim, network=Network(sim))
        team = [agents.register(name).name for name in "abc"]
        Coordinator(sim, agents).repeat(team, MajorityVote("Go?", ["yes"]), interval=5, timeout=2)
        return sim

    run = lab.run(cached, until=20)
    page = render(run)
    in_overview = {
        "backends": {"utilisation", "wait mean"},
        "caches": {"hit ratio"},
        "breakers": {"time open"},
        "sessions": {"p50", "p99"},
    }
    for anchor, columns in in_overview.items():
        assert columns.isdisjoint(read_table(page, anchor)[0]), anchor
    assert "hit ratio" in sheets(run.report(tmp_path / "r.xlsx"))["caches"][0]


def test_report_on_a_gate_draws_its_limits_and_no_other_metrics():
    verdicts = lab.gate("first_run", until=2, seeds=2, at_most={"p50": 0.9}, workers=0)
    chart = BeautifulSoup(render(verdicts), "html.parser").select_one(".plot").text
    assert "limit 900 ms" in chart
    assert "success rate" not in chart
