"""Results and documented tables as sections keep their units, and hide private values."""

from dataclasses import replace

import polars as pl
import pytest

from foundation_lab import Simulation, alerting, analytics, lab
from foundation_lab.analytics.results.captions import About, described
from tests.documents.reading import tables_of_html, tables_of_markdown
from tests.documents.sections.formats import markdown_of, page_of, workbook_of

USAGE = pl.DataFrame({"resource": ["db"], "utilisation": [0.5], "wait": [0.25], "errors": [3]})
ABOUT = About(title="Usage", seconds=["wait"])


@pytest.mark.parametrize("convert", [pl.DataFrame.clone, pl.DataFrame.lazy, pl.DataFrame.to_pandas])
def test_a_documented_table_has_its_units_in_every_format(convert):
    table = described(convert(USAGE), ABOUT)
    shown = [[USAGE.columns, ["db", "50 %", "250 ms", "3"]]]
    assert tables_of_html(page_of(table).html) == tables_of_markdown(markdown_of(table)) == shown
    assert workbook_of(table)["Usage"] == [
        ["resource", "utilisation", "wait (s)", "errors"],
        ["db", 0.5, 0.25, 3],
    ]


def test_a_converted_column_has_no_unit_in_a_sheet():
    table = described(USAGE, ABOUT).with_columns(pl.col("wait") * 1000)
    assert workbook_of({"Costs": table})["Costs"] == [USAGE.columns, ["db", 0.5, 250, 3]]


def test_a_workbook_has_the_columns_that_a_wide_table_does_not_display():
    usage = analytics.resource_usage(lab.run("first_run", until=2))
    (shown, *_), (in_sheet, *_) = (
        tables_of_html(page_of(usage).html)[0],
        workbook_of({"U": usage})["U"],
    )
    assert len(shown) < len(in_sheet) == usage.width


def test_a_comparison_hides_its_private_values_as_a_section():
    before = pl.DataFrame({"tenant": ["acme", "zeta"] * 100, "duration": [0.01, 0.1] * 100})
    after = before.with_columns(duration=pl.Series([0.01, 0.3] * 100))
    found = replace(lab.compare(before, after, by="tenant"), private_columns=("tenant",))
    assert "zeta" in found.findings[0].slice
    assert "zeta" not in str(found)
    for shown in page_of, markdown_of, workbook_of:
        assert "tenant" in str(shown(found))
        assert "zeta" not in str(shown(found))


def test_alerts_and_their_assessment_have_sheets_with_units():
    sim = Simulation(seed=1)
    sim.call_at(20, lambda: sim.telemetry.emit("disk.failed"))
    sim.run(until=60)
    history = lab.backtest(sim.recording, [alerting.AlertRule("Disk", "disk_failed_total > 0")])
    assessment = alerting.assess(history, [(20, 40)])
    book = workbook_of([history, assessment])
    assert len(book["alerts"]) == 1 + len(history.episodes) > 1
    assert "duration (s)" in book["alerts"][0]
    assert "time_to_detect (s)" in book["alert assessment"][0]
    assert history.plot().data
    assert assessment.plot().data


def test_an_investigation_is_a_report_with_its_sentences(tmp_path):
    found = lab.investigate(lab.run("failing_database"))
    assert str(found).splitlines() == found.sentences
    assert found.frame is found.incidents
    assert "<svg" in found.report(tmp_path / "r.html").read_text("utf-8")
