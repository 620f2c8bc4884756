"""Reports open with the overview, and workbooks end with it."""

import pickle

import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.analytics.overview.api import overview_of_run, overview_of_runs
from foundation_lab.analytics.utilisation import reading
from foundation_lab.prose import plain
from tests.analytics import kinds
from tests.analytics.overview.models import depot_run, kiosk, kiosk_run, rows_of, tables_of
from tests.reporting.pages import rendered, sheets, table_rows


def page_of(subject, path, **options):
    text = lab.report(subject, path, **options).read_text(encoding="utf-8")
    return rendered(text) if path.suffix == ".md" else BeautifulSoup(text, "html.parser")


def has_tables(page, overview):
    rows = [row for title in tables_of(overview) for row in rows_of(overview, title)]
    return all(list(row.values()) in table_rows(page) for row in rows)


def test_a_run_has_the_timeline_and_all_tables_of_its_overview(tmp_path):
    page = page_of(depot_run(), tmp_path / "run.html")
    assert [each["id"] for each in page.select("section")[:2]] == ["answer", "overview"]
    assert has_tables(page, lab.overview(depot_run()))
    names = [each.text for each in page.select("#overview .captions b")]
    assert set(lab.overview(depot_run()).frame["stream"]) < set(names)
    assert has_tables(page_of(depot_run(), tmp_path / "run.md"), lab.overview(depot_run()))


@pytest.mark.parametrize("suffix", [".html", ".md"])
@pytest.mark.parametrize("make", [dict, lab.compare, lab.overview])
def test_a_report_on_two_runs_has_the_overview_of_both(make, suffix, tmp_path):
    runs = {"today": kiosk_run(), "faster": kiosk_run(seconds=0.1)}
    subject = make(runs) if make is dict else pickle.loads(pickle.dumps(make(runs)))
    page = page_of(subject, tmp_path / f"both{suffix}")
    assert has_tables(page, lab.overview(runs))
    if suffix == ".html":
        assert {"today", "faster"} < {each.text for each in page.select_one(".plot").select("b")}


@pytest.mark.parametrize("suffix", [".html", ".md"])
def test_an_overview_can_be_a_section(suffix, tmp_path):
    excerpt = lab.overview(kiosk_run(), start=8, end=12)
    assert has_tables(page_of(depot_run(), tmp_path / f"r{suffix}", sections=[excerpt]), excerpt)


def test_workbooks_have_the_frames(tmp_path):
    compared = lab.compare(kiosk_run(), kiosk_run(seconds=0.25))
    for subject, medians in ((kiosk_run(), [0.5]), (compared, [0.5, 0.25])):
        book = sheets(lab.report(subject, tmp_path / "r.xlsx", sections={"Plan": compared.frame}))
        assert "overview resources" in book
        headings, *rows = book["overview"]
        assert [row[headings.index("p50 (s)")] for row in rows] == pytest.approx(medians)


def test_runs_without_a_common_time_axis_have_no_overview():
    assert overview_of_runs({"seconds": kiosk_run(), "unknown": kinds.simpy_model()}) is None
    assert overview_of_runs({"run": kiosk_run(), "metrics": kinds.metrics()}) is None


def test_a_sweep_opens_with_a_plot_of_the_metric_that_it_limits(tmp_path):
    options = {"seeds": 2, "until": 9, "workers": 0, "progress": False}
    results = lab.sweep(kiosk, {"seconds": [0.1, 0.5]}, at_most={"web.p99": 0.3}, **options)
    first = page_of(results, tmp_path / "sweep.html").select_one(".plot")
    assert "p99 latency of web" in first.select_one(".title").text


def test_a_comparison_needs_no_distinct_names():
    runs = {1: kiosk_run(), "1": kiosk_run(seconds=0.1)}
    assert lab.compare(runs)._of_runs.measured().frame["run"].to_list() == ["before", "after"]


def test_the_report_on_a_very_large_run_says_that_it_omits_the_resources(monkeypatch):
    monkeypatch.setattr(reading, "MOST_SORTED_EVENTS", 10)
    run = kiosk_run()
    assert overview_of_run(run).resources.is_empty()
    assert overview_of_run(run).cautions[-1].startswith("Resources")
    assert lab.overview(run).resources["resource"].to_list() == ["till"]


def test_the_workbook_of_an_overview_has_its_headline(tmp_path):
    found = lab.overview(kiosk_run(until=5))
    assert plain(found.headline) in str(sheets(found.report(tmp_path / "r.xlsx"))["answer"])
