"""The analysis in "How to add an analysis" gets everything that the page promises."""

import re
from pathlib import Path

import polars as pl
import pytest
import simpy

from foundation_lab import lab
from foundation_lab.analytics import analyses, toolkit
from foundation_lab.analytics.toolkit import SHARE, TEXT, Query, Row, survey_of
from tests.manual.blocks import blocks_of
from tests.reporting.pages import sheets

LOG = pl.DataFrame({"time": [1, 2, 3], "duration": [0.1, 0.3, 0.2], "outcome": "ok"})


@pytest.fixture(scope="module")
def jitter():
    (code,) = (block.text for block in blocks_of("extending") if "def jitter" in block.text)
    names = {"__name__": __name__}
    exec(code, names)
    return names["jitter"]


def test_every_name_of_the_toolkit_loads():
    assert [name for name in toolkit.__all__ if not hasattr(toolkit, name)] == []


def test_analyses_import_from_the_toolkit_and_not_from_its_modules():
    files = Path(analyses.__file__).parent.rglob("*.py")
    inner = re.compile(r"from foundation_lab\.analytics\.toolkit\.")
    found = [file.name for file in files if inner.search(file.read_text(encoding="utf-8"))]
    assert not found, "export the name from analytics/toolkit/__init__.pyi, and import it there"


def bars(result):
    (trace,) = lab.plot(result).data
    return dict(zip(trace.y, trace.x, strict=True))


def test_dataframe_is_analysed_and_drawn_in_milliseconds(jitter):
    result = jitter(LOG.with_columns(duration=pl.Series([100, 300, 200], dtype=pl.Duration("ms"))))
    assert result.frame["count", "jitter"].row(0) == pytest.approx((2, 0.15))
    assert list(bars(result).values()) == pytest.approx([150])


def test_series_without_a_unit_are_drawn_unscaled(jitter):
    series = pl.DataFrame({"time": [1, 2, 3], "a": [0.1, 0.3, 0.2], "b": [0.0, 0.5, 0.0]})
    assert bars(jitter(series)) == pytest.approx({"b": 0.5, "a": 0.15})


def test_model_time_is_drawn_unscaled(jitter):
    def visit(env, desk):
        with desk.request() as turn:
            yield turn
            yield env.timeout(0.01)

    def office():
        env = simpy.Environment()
        desk = simpy.Resource(env)
        for _ in range(3):
            env.process(visit(env, desk))
        return env

    assert bars(jitter(lab.run(office, until=1), stream="desk")) == pytest.approx({"desk": 0.01})


def test_sweep_pools_its_seeds(jitter):
    results = lab.sweep("first_run", seeds=[1, 2], until=2, workers=0)
    runs = jitter({seed: lab.run("first_run", seed=seed, until=2) for seed in (1, 2)}).frame
    pooled = runs["count"].dot(runs["jitter"]) / runs["count"].sum()
    assert jitter(results).frame["jitter"].item() == pytest.approx(pooled)


def test_result_without_rows_has_an_empty_plot(jitter):
    assert lab.plot(jitter(LOG.head(1))).data == ()


def test_result_becomes_a_sheet_of_a_workbook(jitter, tmp_path):
    path = tmp_path / "report.xlsx"
    lab.report(lab.run("first_run", until=2), path, sections=[jitter(LOG)])
    rows = [row for sheet in sheets(path).values() for row in sheet]
    assert pytest.approx([2, 0.15]) in [row[1:3] for row in rows]


def result_with(columns, values):
    survey = survey_of("slow_share", LOG, Query(), lambda source: {source.subjects[0].label: None})
    rows = [
        Row(variant, label, values, label.unit) for variant, label, _ in survey.by_subject(dict)
    ]
    return survey.result("slow_share", "a headline", columns, rows)


def test_fraction_is_drawn_as_a_percentage_and_text_is_omitted():
    result = result_with({"name": TEXT, "too_slow": SHARE}, {"name": "x", "too_slow": 0.25})
    assert list(bars(result).values()) == [25]


def test_result_with_only_text_has_an_empty_plot():
    assert lab.plot(result_with({"grade": TEXT}, {"grade": "A"})).data == ()


def test_plot_states_the_scope_of_the_result(jitter):
    assert "seed 731" in lab.plot(jitter(lab.run("first_run", seed=731, until=1))).svg()


def test_path_of_a_saved_run_is_opened(jitter, tmp_path):
    run = lab.run("first_run", until=1)
    assert jitter(run.save(tmp_path / "run")).frame.equals(jitter(run).frame)
