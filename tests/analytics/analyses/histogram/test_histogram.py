"""`lab.histogram`."""

import re

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from tests.lab.inputs import depot_run, depot_sweep, request_log


def latencies(*runs):
    return pl.concat(run.work("web").filter(outcome="ok")["duration"] for run in runs)


def test_the_bins_and_bars_are_those_of_numpy_for_the_successes():
    result = lab.histogram(depot_run())
    counts, edges = np.histogram(latencies(depot_run()), 50)
    rows = result.frame.filter(stream="web")
    assert rows.columns == ["stream", "low", "high", "count"]
    assert rows["count"].to_list() == counts.tolist()
    np.testing.assert_allclose([rows["low"], rows["high"]], [edges[:-1], edges[1:]], atol=1e-8)
    (bars,) = result.plot().select_traces({"name": "web"})
    assert list(bars.y) == counts.tolist()
    np.testing.assert_allclose(bars.x, (edges[:-1] + edges[1:]) * 500, rtol=1e-3)
    assert bars.width == pytest.approx((edges[1] - edges[0]) * 1000, rel=1e-3)


def test_a_sweep_pools_its_seeds_and_plots_its_settings_on_one_scale():
    sweep = depot_sweep()
    result = lab.histogram(sweep, stream="web", bins=6)
    counts, _ = np.histogram(latencies(sweep.recording(0), sweep.recording(1)), 6)
    assert result.frame["slots"].to_list() == [4] * 6 + [1] * 6
    assert result.frame["count"][:6].to_list() == counts.tolist()
    layout = result.plot().layout
    assert layout.xaxis.range == layout.xaxis2.range


def test_the_headline_and_the_table_show_the_fullest_bin_of_the_slowest_stream():
    rows = pl.DataFrame({"stream": list("abbbb"), "duration": [3.0, 1, 40.5, 40.6, 51]})
    result = lab.histogram(rows)
    assert re.findall(r"\d+", result.headline) == ["1", "51", "40", "41", "50"]
    assert [row[1] for row in result._card.table.layout().rows] == ["1", "40", "50", "3"]


@pytest.mark.parametrize(("bins", "shown"), [(30, 60), (31, 31), (70, 60)])
def test_a_long_table_ends_with_a_whole_histogram_if_one_fits(bins, shown):
    series = pl.DataFrame({name: np.linspace(0, 1, 99) for name in "abc"})
    assert len(lab.histogram(series, bins=bins)._card.table.layout().rows) == shown


def test_a_constant_has_one_visible_bin():
    result = lab.histogram(pl.Series("wait", [0.3, 0.1 + 0.2, np.inf, None]))
    assert result.frame["low", "high", "count"].rows() == [pytest.approx((0.3, 0.3, 2))]
    figure = result.plot()
    assert figure.data[0].width > np.ptp(figure.layout.xaxis.range) / 100 > 1e-3


def test_a_stream_without_successes_is_named_in_a_caution():
    result = lab.histogram(depot_run(), stream=["web", "office"], start=21, end=30)
    assert set(result.frame["stream"]) == {"office"}
    assert ["`web`" in caution for caution in result.cautions] == [True]
    nothing = lab.histogram(depot_run(), stream="web", start=21, end=30)
    assert nothing.frame.shape == (0, 4)
    assert not nothing.plot().data


def test_successes_without_a_latency_are_not_called_failures():
    rows = pl.DataFrame({"stream": ["a", "b"], "duration": [1.0, None], "outcome": "ok"})
    assert "`b`" in (caution := lab.histogram(rows).cautions[-1])
    assert "success" not in caution


def test_the_failures_in_a_log_are_not_binned():
    log = request_log().drop(columns=["timestamp", "service"])
    assert lab.histogram(log, bins=2).frame["count"].to_list() == [35, 35]


@pytest.mark.parametrize("bins", [0, 2.5, "auto", 400_000, 10**12])
def test_an_absurd_number_of_bins_is_refused(bins):
    with pytest.raises(ValueError, match="bins="):
        lab.histogram(depot_run(), bins=bins)
