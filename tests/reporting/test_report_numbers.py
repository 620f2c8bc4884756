"""A workbook holds numbers with their units, or on request the text of the other formats."""

import math
import re
import zipfile

import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from tests.lab.inputs import car_wash, depot_run, depot_sweep
from tests.reporting.kiosk import KINDS, SHORT, kiosk, records, result, run
from tests.reporting.pages import sheets, table_rows
from tests.verdicts.case import command

DELAY = pytest.approx(0.1)


@pytest.fixture
def book(tmp_path):
    return lambda subject, **options: records(lab.report(subject, tmp_path / "r.xlsx", **options))


def with_numbers_as_text(path):
    number = re.compile(r"[\d,.]+ ?(%|m?s|/s)?( \(.*\))?")
    return {
        name
        for name, rows in sheets(path).items()
        if any(isinstance(cell, str) and number.fullmatch(cell) for row in rows for cell in row)
    }


def test_a_run_has_numbers_unless_text_is_asked_for(tmp_path):
    numeric = lab.report(run(), tmp_path / "numeric.xlsx")
    text = lab.report(run(), tmp_path / "text.xlsx", numbers=False)
    assert with_numbers_as_text(text) >= {"overview", "objectives", "percentiles", "impact"}
    assert not with_numbers_as_text(numeric)
    assert list(sheets(numeric)) == list(sheets(text))
    assert list(sheets(numeric))[:4] == ["answer", "impact", "error budget", "objectives"]
    assert sheets(lab.report(run(), tmp_path / "same.xlsx", numbers=True)) == sheets(numeric)

    found, exact = records(numeric), lab.percentiles(run()).frame.row(0, named=True)
    errors = pytest.approx(exact["error_rate"])
    objectives = [(row["observed"], row["at most"], row["unit"]) for row in found["objectives"]]
    assert objectives == [(DELAY, 0.25, "s"), (errors, 0.5, "fraction")]
    assert found["percentiles"][0]["error_rate"] == errors
    assert found["clients"][0]["throughput (1/s)"] > 0
    assert found["impact"][0]["baseline_p50 (s)"] == DELAY
    assert {"start (s)", "slope (unit/s)", "unit"} <= found["trends"][0].keys()


def test_all_sheets_of_a_run_have_the_same_throughput(book):
    found, exact = book(run()), lab.percentiles(run()).frame["throughput"].item()
    for name in ("overview", "clients", "percentiles"):
        assert found[name][0]["throughput (1/s)"] == pytest.approx(exact)
    assert "per second" not in found["clients"][0]


@pytest.mark.parametrize("analysis", [lab.percentiles, lab.anomalies, lab.trends])
def test_text_is_that_of_the_displayed_table(analysis, tmp_path):
    found = analysis(run())
    _, (_, *rows) = sheets(found.report(tmp_path / "r.xlsx", numbers=False)).values()
    shown = table_rows(BeautifulSoup(found._repr_html_(), "html.parser"))
    assert shown
    for displayed, cells in zip(shown, rows, strict=True):
        assert {part for text in displayed for part in text.split(" → ")} <= {*cells}


def test_text_has_the_unit_of_each_row(book):
    (p50,) = (
        row for row in book(result("Changes"), numbers=False)["metrics"] if row["metric"] == "p50"
    )
    assert (p50["before"], p50["after"]) == ("100 ms", "400 ms")
    rows = book({"a": run(), "b": run()}, numbers=False)["objectives"]
    assert [row["at most"] for row in rows] == ["250 ms", "50 %"] * 2


def test_text_rounds_the_p_values_of_a_sweep(book):
    rows = book(depot_sweep(), numbers=False)["settings"]
    assert {type(row["p_value"]) for row in rows} == {str}


def test_a_workbook_does_not_explain_the_marks_of_a_page(tmp_path):
    results = lab.sweep(kiosk, {"delay": [0.1, 0.4]}, seeds=2, **SHORT)
    assert "✗" in results._repr_html_()
    assert "✗" not in str(sheets(lab.report(results, tmp_path / "r.xlsx")))


def test_a_workbook_identifies_its_run(tmp_path):
    answer = str(sheets(lab.report(run(), tmp_path / "r.xlsx"))["answer"])
    assert run().digest in answer
    assert f"seed {run().facts.seed}" in answer


def test_sheets_have_the_headings_and_the_clock_of_the_page(book):
    dated = lab.run(
        "failing_database",
        until=4,
        overrides={"start": "2026-03-02T12:00:00Z", "faults[0].start": 1},
    )
    found = book(dated, numbers=False)
    assert "stuck" in found["clients"][0]
    assert found["periods"][0]["from"] == dated.clock.text(0) != "0 s"


def test_commands_write_numbers(tmp_path):
    saved = run().save(tmp_path / "run")
    command("report", saved, "--out", tmp_path / "report.xlsx")
    command("compare", saved, saved, "--out", tmp_path / "compare.xlsx")
    command("export", saved, "--format", "xlsx", "--out", tmp_path / "export")
    for name in ("report.xlsx", "compare.xlsx", "export/summary.xlsx"):
        assert not with_numbers_as_text(tmp_path / name)


CELLS = {
    "Analysis": ("percentiles", {"p99 (s)": DELAY}),
    "Changes": ("changes", {"before": DELAY, "after": pytest.approx(0.4), "unit": "s"}),
    "Impact": ("fault impact", {"baseline_p99 (s)": DELAY}),
    "Results": ("runs", {"delay": 0.1, "mean (s)": DELAY}),
    "Best": ("ranking", {"estimate (s)": DELAY}),
    "Verdicts": ("gate", {"max": DELAY, "unit": "s"}),
    "Found": ("search", {"limit": 9, "estimate": DELAY, "unit": "s"}),
}


@pytest.mark.parametrize("kind", KINDS)
def test_a_result_has_units_as_a_subject_and_as_a_section(kind, book):
    name, expected = CELLS[kind]
    first = book(result(kind))[name][0]
    assert {column: first[column] for column in expected} == expected
    in_section = book(lab.histogram(run()), sections=[result(kind)])
    assert first in [rows[0] for rows in in_section.values() if rows]


def test_rows_of_different_metrics_have_their_own_units(book):
    sweep = result("Results")
    own = {"gate": result("Verdicts"), "summary": sweep.summary(), "sweep": sweep}
    found = book(result("Changes"), sections=own)
    units = {name: [row.get("unit") for row in rows] for name, rows in found.items()}
    assert units["gate"] == ["s", "fraction", "per second"]
    assert units["metrics"] == ["fraction", "s", "s", "s", "per second"]
    assert units["summary"] == units["sweep settings"] == 2 * ["fraction"] + 4 * ["s"]
    assert found["sweep"][0]["mean (s)"] == DELAY


def test_the_times_of_a_simpy_model_are_not_seconds(book):
    sweep = lab.sweep(car_wash, seeds=2, workers=0, progress=False)
    found = book(lab.run(car_wash), sections=[sweep])
    headings = {heading for rows in found.values() for heading in rows[0]}
    assert {"p99 (model time)", "mean wait (model time)", "bay.mean_wait (model time)"} <= headings
    assert not [heading for heading in headings if heading.endswith(("(s)", "/s)"))]


def test_a_users_measure_gets_no_unit_from_its_name(book):
    figures = {"throughput": 3, "none": None, "nan": math.nan, "text": "a"}
    sweep = lab.sweep(lambda seed: figures, seeds=2, workers=0, progress=False)
    assert book(sweep)["runs"][0]["throughput"] == 3


def test_a_sheet_has_the_rows_that_a_card_omits(tmp_path):
    path = lab.histogram(depot_run(), stream="web", bins=70).report(tmp_path / "r.xlsx")
    assert len(records(path)["histogram"]) == 70
    assert "of 70 rows" not in str(sheets(path)["answer"])


def test_infinity_and_nan_are_not_error_cells(tmp_path):
    sweep = lab.sweep(kiosk, {"stock": [2, math.inf]}, seeds=1, **SHORT)
    assert [row["stock"] for row in records(sweep.report(tmp_path / "r.xlsx"))["runs"]] == [
        2,
        "inf",
    ]
    path = sweep.report(tmp_path / "r.xlsx", sections=pl.Series([math.nan]))
    with zipfile.ZipFile(path) as parts:
        assert not any(b't="e"' in parts.read(name) for name in parts.namelist())
