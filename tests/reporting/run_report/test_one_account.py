"""A report has one verdict, and all its counts of failures lead to the same total. Seed 1."""

import re

import pytest
from bs4 import BeautifulSoup
from msgspec.structs import replace

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.recording.manifest.schema import Defect
from foundation_lab.recording.missing_data.cautions import INTERRUPTED
from tests.analytics.overview.models import depot, depot_run, kiosk_run
from tests.reporting.pages import read_table, render
from tests.reporting.run_report.models import shop


def text_of(element):
    return " ".join(element.text.split())


def opening_of(run):
    return BeautifulSoup(render(run, appendix=False), "html.parser").select_one("#answer")


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"hanging": 0.02},
        {"service_time": 0.12},
        {"warm_up": 20, "hanging": 0.02},
        {"name": "requests"},
    ],
    ids=str,
)
def test_every_count_of_failures_leads_to_that_of_the_verdict(options):
    run = shop(error_rate=0.05, **options)
    count, failed = lab.percentiles(run).frame.select("count", "error_rate").row(0)
    failed = round(count * failed)
    html = render(run)
    page = BeautifulSoup(html, "html.parser")

    assert re.match(
        rf"{failed} of {count} (web )?requests failed", text_of(page.select_one(".verdict"))
    )
    assert text_of(page.select_one(".figure .value")) == str(failed)
    by_error = re.findall(
        r"(\d+) [A-Za-z]", re.sub(r"\(.*?\)", "", read_table(html, "details")[0]["failures"])
    )
    assert sum(map(int, by_error)) == failed

    finding = text_of(page.find("h3", string="Errors").parent)
    ended = int(re.search(r"\((\d+)\)", finding)[1])
    unfinished = re.findall(r"(\d+) (?:failed after|never)", finding)
    assert ended + sum(map(int, unfinished)) == failed
    for anchor in ("clients", "errors"):
        notes = text_of(page.find(id=anchor))
        assert (f"makes {failed} failed" in notes) == (ended != failed)
        assert ("warm-up" in notes) == ("warm_up" in options)


def test_verdict_counts_a_session_that_fails_after_the_run():
    run = lab.run("agents_vote", until=61.2, overrides={"agents.network.loss": 0.6})
    count, failed = lab.overview(run).frame.select("count", "failed").row(0)
    assert failed > run.sessions["error"].count()
    assert text_of(opening_of(run).select_one(".verdict")).startswith(f"{failed} of {count} ")


def test_lost_messages_lead_to_the_failures_of_their_queue():
    def model(seed=1):
        sim = fl.Simulation(seed)
        jobs = fl.Queue(sim, "jobs", max_deliveries=1)
        db = fl.Backend(sim, "db", service_time=0.13, error_rate=0.2)
        fl.Consumer(sim, "worker", jobs, lambda message: db.request())
        fl.Workload(sim, "web", fl.poisson(10), lambda: jobs.publish("job"))
        return sim

    run = lab.run(model, until=20)
    failed = lab.overview(run).frame.filter(stream="jobs")["failed"].item()
    assert f"makes {failed} failed messages" in render(run, "md", appendix=False)


def test_missed_objectives_lead_the_verdict_and_the_figures():
    opening = opening_of(depot_run())
    assert "objectives missed" in text_of(opening.select_one(".verdict"))
    assert lab.impact(depot_run()).headline.replace("`", "") in text_of(opening)
    assert "parcels (not recovered)" in text_of(opening)
    labels = [text_of(each.p) for each in opening.select(".figure")]
    assert labels[:3] == ["lookups error rate", "parcels p95 latency", "Extra failures"]


def test_met_objectives_follow_the_verdict():
    opening = opening_of(kiosk_run(at_most={"web.error_rate": 0.5}))
    assert "outage" in text_of(opening.select_one(".verdict"))
    assert "1 of 1 objective met" in text_of(opening)


def test_defect_precedes_missed_objectives():
    run = lab.run(depot, until=40)
    run.facts = replace(run.facts, defects=(Defect("bug", "A task died."),))
    opening = opening_of(run)
    assert text_of(opening.select_one(".verdict")) == "A task died."
    assert text_of(opening).count("A task died.") == 1
    assert "objectives missed" in text_of(opening)


def test_interrupted_run_says_so_above_its_figures():
    run = shop()
    run.facts = replace(run.facts, status="interrupted", cautions=(INTERRUPTED,))
    for shown in (render(run, "md"), run._repr_html_()):
        top = shown.partition("Failed requests")[0]
        assert ("interrupted" in top, "partial" in top) == (True, True)
