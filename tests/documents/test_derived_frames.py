"""A frame that is selected from a result keeps its units, and never gets a wrong one."""

import gc
import pickle
import re
import weakref

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.documents.frames import with_units
from foundation_lab.units.values import SECONDS, SHARE

CALLS = pl.DataFrame(
    {"service": ["db", "web"], "start": 0.0, "duration": [0.25, 1.5], "outcome": "ok"}
).with_columns(time="duration")


def latencies():
    rows = CALLS.select("service", count=1, p50="duration", max="duration")
    return described(rows, About(title="Percentiles", seconds=["p50", "max"]))


def shown(frame):
    return re.findall(r"<td[^>]*>([^<]*)</td>", frame._repr_html_().partition("<tbody>")[2])


@pytest.mark.parametrize(
    ("derive", "texts"),
    [
        (lambda rows: rows, ["250 ms", "1.5 s"]),
        (lambda rows: rows.filter(service="web"), ["1.5 s"]),
        (lambda rows: rows.sort("p50", descending=True).head(1), ["1.5 s"]),
        (lambda rows: rows.drop("count").with_columns(tier=1), ["250 ms", "1.5 s"]),
        (lambda rows: rows.join(CALLS.head(1), on="service"), ["250 ms"]),
    ],
)
def test_selected_rows_and_columns_keep_their_units(derive, texts):
    assert shown(derive(latencies()).select("p50")) == texts


def test_column_that_was_converted_loses_its_unit_and_the_others_keep_theirs():
    converted = latencies().with_columns(pl.col("p50") * 1000).select("p50", "max")
    assert shown(converted) == ["250", "250 ms", "1,500", "1.5 s"]


def test_frame_without_any_known_column_is_shown_by_polars():
    assert shown(latencies().select(pl.col("p50").sum())) == ["1.75"]


def test_selection_reads_a_result_that_was_changed_in_place_as_it_is_now():
    result = latencies()
    result.replace_column(result.get_column_index("p50"), pl.Series("p50", [7.0, 8.0]))
    assert shown(result.select("p50", "max")) == ["7", "250 ms", "8", "1.5 s"]


def test_selection_pickles_as_a_plain_frame_without_the_caption_of_the_result():
    selected = latencies().select("p50")
    assert type(pickle.loads(pickle.dumps(selected))) is pl.DataFrame
    assert_frame_equal(pickle.loads(pickle.dumps(selected)), pl.DataFrame({"p50": [0.25, 1.5]}))
    assert "Percentiles" not in selected._repr_html_()


def test_value_that_occurs_with_two_units_needs_its_key():
    rows = pl.DataFrame({"metric": ["success", "p99", "p50"], "estimate": [1.0, 1.0, 0.5]})
    mixed = with_units(rows, {"estimate": [SHARE, SECONDS, SECONDS]}, key="metric")
    assert shown(mixed)[1::2] == ["100 %", "1 s", "500 ms"]
    assert shown(mixed.select("estimate")) == ["1.0", "1.0", "0.5"]
    assert shown(mixed.tail(1).select("estimate")) == ["500 ms"]


def test_mixed_units_are_not_shown_without_their_key():
    rows = pl.DataFrame({"metric": ["success", "p50"], "estimate": [0.9, 0.5]})
    mixed = with_units(rows, {"estimate": [SHARE, SECONDS]}, key="metric")
    assert shown(mixed.select("estimate")) == ["0.9", "0.5"]
    assert (
        shown(mixed.with_columns(pl.col("metric").reverse()).select("estimate", "metric"))[0]
        == "0.9"
    )


def test_one_new_value_or_one_ambiguous_key_takes_the_unit_from_a_column():
    rows = pl.DataFrame({"metric": ["success", "p50"], "estimate": [0.5, 0.5]})
    mixed = with_units(rows, {"estimate": [SHARE, SECONDS]}, key="metric")
    changed = mixed.with_columns(estimate=pl.Series([0.5, 0.7]))
    alike = with_units(
        rows.with_columns(metric=pl.lit("x")), {"estimate": [SHARE, SECONDS]}, "metric"
    )
    assert shown(changed)[1::2] == ["0.5", "0.7"]
    assert shown(alike)[1::2] == ["0.5", "0.5"]


def test_large_result_is_freed_without_the_collector_of_cycles():
    gc.disable()
    try:
        large = analytics.heat_map(CALLS, bins=60_000)
        assert len(large) == 60_000
        reference = weakref.ref(large)
        del large
        assert reference() is None
    finally:
        gc.enable()


def test_summary_of_a_sweep_has_the_unit_of_each_metric_also_in_a_report(tmp_path):
    results = lab.sweep("first_run", seeds=1, until=1, workers=0, progress=False)
    estimates = results.summary("success", "mean").select("metric", "estimate")
    _, success, _, mean = shown(estimates)
    assert success == "100 %"
    assert float(mean.removesuffix(" ms")) == pytest.approx(1000 * estimates[1, 1], rel=0.01)
    lab.report(lab.run("first_run", until=1), tmp_path / "r.html", sections=[estimates.tail(1)])
    assert re.search(f">mean</td><td[^>]*>{mean}<", (tmp_path / "r.html").read_text("utf-8"))
