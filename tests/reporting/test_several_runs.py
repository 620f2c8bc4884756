"""A dict of runs is reported side by side, with the first run as the baseline."""

import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.prose import plain
from tests.lab.inputs import application, car_wash, request_log
from tests.reporting.kiosk import records, run
from tests.reporting.pages import ATTACK, rendered, table_rows


def page_of(runs, folder):
    return BeautifulSoup(lab.report(runs, folder / "r.html").read_bytes(), "html.parser")


def test_a_page_and_its_markdown_have_the_runs_in_their_order(tmp_path):
    runs = {"old": run(), ATTACK: run(0.4), "new": run(0.2)}
    page = page_of(runs, tmp_path)
    rows = table_rows(page)
    assert page.h1.text == "kiosk"
    assert [row[:2] for row in rows[:3]] == [
        ["old", "2 of 2"],
        [ATTACK, "1 of 2"],
        ["new", "2 of 2"],
    ]
    assert [row[0] for row in rows[3:5]] == [ATTACK, "new"]
    assert [(row[0], row[5]) for row in rows[5:8]] == [
        *zip(runs, ["100 ms", "400 ms", "200 ms"], strict=True)
    ]
    assert [row[-1] for row in rows[8:11]] == [each.digest[:12] for each in runs.values()]
    assert plain(lab.compare(runs).headline) == page.select_one(".verdict").text
    assert page.select("#answer svg")
    assert not page.select("img")
    text = lab.report(runs, tmp_path / "r.md").read_text(encoding="utf-8")
    assert table_rows(rendered(text))[5:11] == rows[5:11]


@pytest.mark.parametrize(
    ("delays", "is_trouble"), [((0.2, 0.1), False), ((0.1, 0.2), True), ((0.4,), True)]
)
def test_a_regression_or_a_missed_objective_is_trouble(delays, is_trouble, tmp_path):
    page = page_of({delay: run(delay) for delay in delays}, tmp_path)
    assert bool(page.select("#answer.bad")) == is_trouble


def test_a_workbook_has_the_numbers_of_each_run(tmp_path):
    run().save(tmp_path / "saved")
    book = records(lab.report({1: tmp_path / "saved", 4: run(0.4)}, tmp_path / "r.xlsx"))
    latencies = {row["run"]: row["p50 (s)"] for row in book["percentiles"]}
    assert latencies == pytest.approx({1: 0.1, 4: 0.4})
    (change,) = (row for row in book["changes"] if row["metric"] == "p50")
    assert (change["run"], change["before"], change["after"]) == pytest.approx((4, 0.1, 0.4))
    assert [row["run"] for row in book["objectives"] if row["verdict"] == "missed"] == [4]
    assert (book["runs"][0]["end (s)"], book["runs"][0]["digest"]) == (20, run().digest)


@pytest.mark.parametrize("make", [application, lambda: lab.run(car_wash), request_log])
def test_other_kinds_of_data_are_reported(make, tmp_path):
    rows = table_rows(page_of({"a": make(), "b": make()}, tmp_path))
    assert [row[0] for row in rows if row[0] in {"a", "b"}][:2] == ["a", "b"]


def test_a_run_that_cannot_be_compared_does_not_hide_the_changes_of_another(tmp_path):
    requests = run().requests
    votes = requests.with_columns(session_id=pl.lit("s"), protocol=pl.lit("majority_vote"))
    page = page_of({"old": requests, "votes": votes, "new": run(0.4).requests}, tmp_path)
    assert "from 100 ms to 400 ms" in page.select_one(".verdict").text
    assert "votes was not compared with old" in page.select_one(".caution").text


def test_the_appendix_can_be_left_out(tmp_path):
    runs = {"old": run(), "new": run(0.4)}
    for subject in (runs, lab.compare(runs)):
        pages = (lab.report(subject, tmp_path / "r.html", appendix=each) for each in (True, False))
        assert ['id="appendix"' in path.read_text("utf-8") for path in pages] == [True, False]
