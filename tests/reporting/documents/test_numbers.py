"""With `numbers=True`, the measurements in a workbook are numeric cells with units."""

import math
import re
import zipfile

import polars as pl
import pytest

from foundation_lab import analytics, lab
from tests.lab.inputs import car_wash, depot_run
from tests.reporting.documents.kiosk import KINDS, SHORT, kiosk, records, result, run
from tests.reporting.pages import sheets

DELAY = pytest.approx(0.1)


@pytest.fixture
def book(tmp_path):
    return lambda subject, **options: records(
        lab.report(subject, tmp_path / "r.xlsx", numbers=True, **options)
    )


def with_numbers_as_text(path):
    number = re.compile(r"[\d,.]+ ?(%|m?s|/s)?( \(.*\))?")
    return {
        name
        for name, rows in sheets(path).items()
        if any(isinstance(cell, str) and number.fullmatch(cell) for row in rows for cell in row)
    }


def test_a_run_has_numbers_as_text_only_by_default(tmp_path):
    default = lab.report(run(), tmp_path / "default.xlsx")
    numeric = lab.report(run(), tmp_path / "numeric.xlsx", numbers=True)
    assert with_numbers_as_text(default) >= {"answer", "objectives", "percentiles"}
    assert not with_numbers_as_text(numeric)
    assert [name for name in sheets(numeric) if name != "key metrics"] == list(sheets(default))

    found, exact = records(numeric), lab.percentiles(run()).frame.row(0, named=True)
    errors = pytest.approx(exact["error_rate"])
    objectives = [(row["observed"], row["at most"], row["unit"]) for row in found["objectives"]]
    assert objectives == [(DELAY, 0.25, "s"), (errors, 0.5, "fraction")]
    assert [(row["value"], row["unit"]) for row in found["key metrics"]] == [
        (exact["count"], "count"),
        (pytest.approx(1 - exact["error_rate"]), "fraction"),
        (DELAY, "s"),
        (DELAY, "s"),
    ]
    assert found["percentiles"][0]["error_rate"] == errors
    assert found["clients"][0]["throughput (1/s)"] > 0
    assert found["impact"][0]["baseline_p50 (s)"] == DELAY
    assert {"start (s)", "slope (unit/s)", "unit"} <= found["trend"][0].keys()


def test_the_key_metrics_of_agents_are_numbers(book):
    values = {row["metric"]: row["value"] for row in book(depot_run())["key metrics"]}
    assert values["Votes completed"] == len(depot_run().sessions)
    assert values["Agent messages lost"] == 0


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
    found = book(result("Changes"), sections=own | {"": analytics.percentiles(run().requests)})
    units = {name: [row.get("unit") for row in rows] for name, rows in found.items()}
    assert units["gate"] == ["s", "fraction", "per second"]
    assert units["metrics"] == ["fraction", "s", "s", "s", "per second"]
    assert units["summary"] == units["sweep intervals"] == 2 * ["fraction"] + 4 * ["s"]
    assert found["sweep"][0]["mean (s)"] == DELAY == found["streams"][0]["p50 (s)"]
    assert found["Percentiles of duration"][0]["max (s)"] == DELAY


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
    path = sweep.report(tmp_path / "r.xlsx", numbers=True, sections=pl.Series([math.nan]))
    with zipfile.ZipFile(path) as parts:
        assert not any(b't="e"' in parts.read(name) for name in parts.namelist())
