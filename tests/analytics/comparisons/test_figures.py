"""The key figures of a comparison, and the order of its parts."""

from dataclasses import replace

from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.analytics.comparisons import figures, wording
from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, ChangeTable, Move
from foundation_lab.analytics.comparisons.charts import charted
from foundation_lab.units.values import Formatter, OpenFigure
from tests.reporting.kiosk import run
from tests.reporting.pages import render

WEB = ChangeRow(
    "web", "request", {"error_rate": (0, 0.2), "p50": (4, 1), "mean": (4, 2), "p99": (9, 3)}
)
MAIL = ChangeRow("mail", "message", {"p50": (1, 3), "throughput": (5, 2)})


def overview(*rows):
    moves = [Move(row, metric) for row in rows for metric in row.values]
    return ChangeTable.of(rows, [], moves, Formatter())


def shown(found):
    return [(each.label, each.value, each.tone) for each in figures.of_simulations(found)]


def test_worse_changes_come_first_and_a_stream_does_not_crowd_out_another():
    assert shown(overview(WEB, MAIL)) == [
        ("`web` error rate", "20 %", "bad"),
        ("`mail` p50 latency", "3 s", "bad"),
        ("`web` p50 latency", "1 s", "good"),
        ("`web` p99 latency", "3 s", "good"),
    ]


def test_a_latency_that_only_seems_better_is_no_good_news():
    biased = [Move(WEB, metric) for metric in ("p50", "mean", "p99")]
    found = replace(overview(WEB), biased=biased)
    assert shown(found) == [("`web` error rate", "20 %", "bad")]
    (row,) = wording.table(found).layout().rows
    assert [(cell[-1], cell.tone) for cell in row[1:5]] == [("▲", "bad"), *[("▼", None)] * 3]


def test_a_bound_stays_a_bound():
    row = ChangeRow("web", "request", {"p99": (1, OpenFigure.between(5, float("inf")))})
    assert shown(overview(row)) == [("`web` p99 latency", "at least 5 s", "bad")]


def test_an_undecided_change_leads_the_figures_and_is_marked_in_the_table():
    found = replace(overview(WEB), moves=[], doubts=[Move(WEB, "p99")], is_inconclusive=True)
    first, *others = figures.of_simulations(found)
    assert (first.label, first.mark, first.tone) == ("`web` p99 latency", "undecided,", None)
    assert {each.mark for each in others} == {"not significant,"}
    (row,) = wording.table(found).layout().rows
    assert [cell for cell in row if cell.endswith("?")] == ["9 s → 3 s ?"]


def test_a_page_shows_a_change_before_it_tabulates_it():
    changes = lab.compare({"today": run(), "slow": run(0.4)})
    page = BeautifulSoup(render(changes), "html.parser")
    places = [
        ".context",
        ".verdict",
        ".figures",
        "svg",
        "table",
        "#resources",
        "#reading",
        "#appendix",
    ]
    starts = [(one.sourceline, one.sourcepos) for one in map(page.select_one, places)]
    assert starts == sorted(starts)
    assert page.select_one(".context").text.endswith(
        "today before, slow after · seed 1 · 20 s simulated"
    )
    assert "✗ missed" in page.select_one(".figure.bad").text
    assert ("web", "p99") in charted(changes._displayed, changes._measured._runs)
