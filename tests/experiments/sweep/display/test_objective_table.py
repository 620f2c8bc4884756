"""The settings × objectives table of runs, sweeps and gates, and its plots."""

import io
import math
import sys
from dataclasses import replace
from xml.etree import ElementTree as ET

import polars as pl
import pytest
from bs4 import BeautifulSoup
from polars.testing import assert_frame_equal

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.analytics.objectives.frame import SCHEMA
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.documents.text import render
from foundation_lab.experiments.sweep.display.view import for_terminal
from tests.experiments.sweep.display.by_hand import (
    costs,
    measured,
    over_n,
    results_of,
    served,
    settings_in,
)
from tests.reporting.pages import ATTACK, rendered, sheets, table_rows

OPTIONS = {"seeds": [1, 2], "until": 4, "workers": 0, "progress": False}
FAILED = Outcome(error="ValueError: no")


def shop(seed=1, seconds=0.1, errors=0.2, password="", *, declares=True):
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=50, service_time=seconds, error_rate=errors)
    Workload(sim, "web", poisson(20), db.request)
    if declares:
        sim.add_objectives(at_most={"web.p95": "250ms"}, at_least={"web.success": "50%"})
    return sim


@pytest.fixture(scope="module")
def results():
    return lab.sweep(shop, {"seconds": [0.4, 0.1, 0.3]}, **OPTIONS)


def judged(*verdicts):
    return Outcome(figures={"cost": 1}, measured=("cost",), verdicts=verdicts)


def p99(value, limit=1.0, **fields):
    return Verdict("web", "p99", None, limit, value, value is not None and value <= limit, **fields)


def limited(results, limit=5):
    return replace(results, limits=[Limit("cost", limit, is_upper=True)])


def first_table(html):
    table = BeautifulSoup(html, "html.parser").select_one("table:not(.what-if *)")
    return [[cell.text for cell in table.select("th")], *table_rows(table)]


def cells(results):
    return [list(row[1:]) for row in results._card.table.layout().upright.rows]


def named(results):
    return [
        label for label in results.labels if f"`{label}`" in results.headline.partition(". ")[0]
    ]


def test_sweep_gate_and_single_runs_agree(results):
    table = results.objective_table()
    assert table.columns == ["seconds", *SCHEMA]
    own = table.filter(seconds=0.4).drop("seconds")
    assert_frame_equal(lab.gate(shop, overrides={"seconds": 0.4}, **OPTIONS).objective_table(), own)
    runs = [lab.run(shop, seed=seed, until=4, overrides={"seconds": 0.4}) for seed in (1, 2)]
    singles = pl.concat(run.objective_table() for run in runs)
    lowest, highest = sorted(singles.filter(metric="web.success")["worst"])
    assert lowest < highest
    assert own.select("worst", "lowest", "highest", "budget_used").rows() == [
        pytest.approx((0.4, 0.4, 0.4, None)),
        pytest.approx((lowest, lowest, highest, (1 - lowest) / 0.5)),
    ]
    assert own.select("runs", "runs_met", "verdict").rows() == [(2, 0, "missed"), (2, 2, "met")]
    assert singles["verdict"].to_list() == ["missed", "met"] * 2


@pytest.mark.parametrize("declares", [True, False])
def test_limit_has_the_row_of_the_same_objective(results, declares):
    limits = {"at_most": {"web.p95": "250ms"}, "at_least": {"web.success": "50%"}}
    gate = lab.gate(shop, overrides={"declares": declares}, **limits, **OPTIONS)
    expected = results.objective_table().filter(seconds=0.1).drop("seconds")
    assert_frame_equal(gate.objective_table(), expected)


def test_every_format_opens_with_the_table(results, tmp_path):
    assert named(results) == ["seconds=0.1"]
    expected = [["1 of 2", "✗ 400 ms"], ["2 of 2", "100 ms"], ["1 of 2", "✗ 300 ms"]]
    loaded = lab.load(results.save(tmp_path / "saved"))
    assert_frame_equal(loaded.objective_table(), results.objective_table())
    pages = [
        loaded._repr_html_(),
        lab.report(results, tmp_path / "a.html").read_text("utf-8"),
        str(rendered(lab.report(results, tmp_path / "a.md").read_text("utf-8"))),
    ]
    for page in pages:
        assert [row[1:3] for row in first_table(page)[1:]] == expected
        assert "Settings" in page.partition("✗ 400")[2]  # the metrics follow
    assert str(results).index("✗ 400 ms") < str(results).index("(lower)")


def test_report_on_a_dict_of_runs_opens_with_the_table(tmp_path):
    runs = {str(s): lab.run(shop, until=2, overrides={"seconds": s}) for s in (0.1, 0.4)}
    page = lab.report(runs, tmp_path / "a.html").read_text("utf-8")
    assert [row[1:] for row in first_table(page)[1:3]] == [
        ["2 of 2", "1 of 2"],
        ["100 ms", "✗ 400 ms"],
    ]


def test_worst_run_decides_although_the_mean_is_within_the_limit():
    results = limited(costs([1, 1, 6], [5, 4, 3], [5.0001, 5.0001, 5.0001]))
    assert cells(results) == [
        ["0 of 1", "✗ 6 (1 of 3 runs)"],
        ["1 of 1", "5"],
        ["0 of 1", "✗ just over 5"],
    ]
    assert named(results) == ["n=2"]


@pytest.mark.parametrize(
    ("values", "named_misses"), [((1, 9, 2), ["n=2"]), ((7, 1, 9), ["n=1", "n=3"]), ((1, 2), [])]
)
def test_headline_also_names_the_settings_that_miss(values, named_misses):
    results = limited(costs(*values))
    later = [each for each in results.headline.split(". ") if " miss" in each]
    assert [label for label in results.labels if label in "".join(later)] == named_misses


def test_two_limits_show_the_value_nearest_to_either():
    runs = [judged(Verdict("web", "count", 10, 20, value, met=True)) for value in (11, 15, 18)]
    assert over_n(runs).objective_table()["worst"].to_list() == [11]


def test_errors_and_inconclusive_runs_are_not_met_and_not_missed():
    stalled = judged(p99(None, undecided="requests stopped finishing"))
    good, bad = judged(p99(0.5)), judged(p99(2))
    results = over_n([good, FAILED], [stalled, stalled], [FAILED, FAILED], [stalled, bad])
    columns = "worst", "runs", "runs_met", "runs_inconclusive", "verdict"
    assert results.objective_table().select(columns).rows() == [
        (0.5, 2, 1, 1, "undecided"),
        (None, 2, 0, 2, "undecided"),
        (None, 2, 0, 2, "undecided"),
        (2, 2, 0, 1, "missed"),
    ]
    assert [row[1] for row in cells(results)] == [
        "? (1 of 2 runs)",
        "?",
        "?",
        "✗ 2 s (1 of 2 runs)",
    ]
    (reason,) = (line for line in results._card.findings if "stopped finishing" in line)
    assert "n=2" in reason
    assert "incomplete" in results.headline


def test_limits_are_known_although_no_run_completed():
    table = limited(over_n(FAILED)).objective_table()
    assert table.select("metric", "runs", "runs_met").rows() == [("cost", 1, 0)]


def test_other_limits_and_windows_are_other_columns():
    results = over_n(judged(p99(2)), judged(p99(2, 3), p99(2, start=5)), judged())
    assert cells(results) == [
        ["0 of 1", "✗ 2 s", "—", "—"],
        ["1 of 2", "—", "2 s", "✗ 2 s"],
        ["—", "—", "—", "—"],
    ]
    assert results.objective_table()["n"].to_list() == [1, 2, 2]


def test_large_sweep_shows_the_baseline_and_the_best_settings():
    results = limited(costs(*range(40, 0, -1)), 30)
    shown = [row[0] for row in results._card.table.layout().rows]
    assert len(shown) < 40
    assert shown[:3] == ["n=1", "n=11", "n=12"]
    assert len(results.objective_table()) == 40
    assert lab.plot(results.objective_table()).layout.yaxis.ticktext[:2] == ("n=1", "n=11")


def test_objectives_are_the_rows_for_two_settings():
    assert [row[1:] for row in first_table(limited(costs(9, 1))._repr_html_())] == [
        ["n=1", "n=2"],
        ["0 of 1", "1 of 1"],
        ["✗ 9", "1"],
    ]


@pytest.mark.parametrize("width", [50, 80, 300])
def test_terminal_has_every_cell_whole(width):
    runs = [judged(*(p99(10 * n + k, k) for k in range(1, 7))) for n in range(1, 6)]
    text = render(for_terminal(over_n(*runs)), width)
    assert all(f"✗ {10 * n + k} s" in text for n in range(1, 6) for k in range(1, 7))
    assert ("✗ 11 s" in next(line for line in text.splitlines() if "✗ 12 s" in line)) == (
        width > 80
    )


def test_print_works_in_a_windows_log_file(monkeypatch):
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(io.BytesIO(), "cp1252"))
    assert b"x 9" in str(limited(costs(9, 1))).encode("cp1252")


def test_parameters_keep_their_text_and_cannot_replace_a_column():
    settings = [{"worst": ATTACK, "met": n} for n in range(3)]
    results = limited(results_of(settings, [[measured(cost=n)] for n in (9, 1, 2)]))
    assert results.objective_table()["worst"].to_list() == [9, 1, 2]
    assert results.objective_table()["setting.worst"].to_list() == [ATTACK] * 3
    cell = BeautifulSoup(results._repr_html_(), "html.parser")
    assert not cell.select("[onerror]")
    assert "alert(1)" not in [script.text for script in cell.select("script")]


def test_without_objectives_the_table_is_empty_and_not_shown():
    results = costs(1, 2)
    assert results.objective_table().shape == (0, 1 + len(SCHEMA))
    assert settings_in(results).headings == ["setting", "cost"]
    assert not lab.plot(results.objective_table()).data


def test_equal_verdicts_leave_the_headline_to_the_metrics():
    assert costs(1, 3).headline in limited(costs(1, 3)).headline
    assert costs(1, 9).headline not in limited(costs(1, 9)).headline


def test_sketched_percentile_near_its_limit_is_doubted():
    def doubts(factor, keep):
        limit = {"shop.p99": exact * factor}
        options = {"seeds": 1, "until": 1, "workers": 0, "progress": False, "keep": keep}
        return str(lab.sweep("first_run", at_most=limit, **options)).count("close to the limit")

    run = lab.run("first_run", until=1).with_objectives(at_most={"shop.p99": 1})
    exact = run.objective_table()["worst"].item()
    assert [doubts(1, "aggregates"), doubts(1, "events"), doubts(1.1, "aggregates")] == [1, 0, 0]


# -- Gates -----------------------------------------------------------------------------------------


def test_gate_names_its_setting_in_every_format_without_secrets():
    gate = lab.gate(shop, overrides={"seconds": 0.125, "password": "s3cret"}, **OPTIONS)
    for text in (
        str(gate),
        gate._repr_html_(),
        gate.markdown(),
        gate.junit(),
        gate.notes[0],
    ):
        assert "seconds=0.125" in text
        assert "4 s" in text.replace("&nbsp;", " ").replace("\xa0", " ")
        assert "s3cret" not in text
        assert "errors=0.2" not in text
    cases = ET.fromstring(gate.junit()).iter("testcase")
    assert {case.get("classname") for case in cases} == {"shop"}


@pytest.mark.filterwarnings("ignore:The gate passed")
@pytest.mark.parametrize("overrides", ["services.db.concurrency=7", {"services.db.concurrency": 7}])
def test_gate_names_the_overrides_and_the_horizon_of_a_scenario(overrides):
    options = OPTIONS | {"seeds": 1, "until": 1.5}
    text = str(lab.gate("first_run", overrides=overrides, at_most={"p99": 9}, **options))
    assert "`services.db.concurrency=7` · 1 run of 1.5 s" in text


# -- Plots and workbooks ---------------------------------------------------------------------------


def dots(figure, axis):
    return sorted(
        (row, round(value, 6), trace.name)
        for trace in figure.data
        if (trace.xaxis or "x") == axis
        for value, row in zip(trace.x, trace.y, strict=True)
    )


def test_plot_has_a_dot_per_run_and_a_line_per_limit(results):
    figure = lab.plot(results.objective_table())
    assert dots(figure, "x") == sorted(
        [(0, 400, "missed"), (1, 100, "met"), (2, 300, "missed")] * 2
    )
    assert [(line.xref, line.x0) for line in figure.layout.shapes] == [("x", 250), ("x2", 50)]
    assert figure.layout.xaxis2.range[0] < 50
    assert figure.svg()


def test_plot_of_a_selection_has_only_its_rows(results):
    table = results.objective_table().filter(pl.col("seconds") < 0.35, metric="web.p95")
    figure = lab.plot(table)
    assert dots(figure, "x") == sorted([(0, 100, "met"), (1, 300, "missed")] * 2)
    assert list(figure.layout.yaxis.ticktext) == ["seconds=0.1", "seconds=0.3"]
    assert len(figure.layout.shapes) == 1


def test_plot_skips_values_that_have_no_place():
    figure = lab.plot(
        limited(over_n(measured(cost=math.inf), FAILED, measured(cost=2))).objective_table()
    )
    assert dots(figure, "x") == [(2, 2, "met")]


@pytest.mark.parametrize("metric", ["web.p95", "p95"])
def test_limits_add_a_line_to_curves_and_nothing_else(results, metric):
    plain, lined = lab.plot(results, metric), results.plot(metric, limits=True)
    assert not plain.layout.shapes
    assert [line.y0 for line in lined.layout.shapes] == [250]
    assert lined.data == plain.data


def test_limits_add_a_line_to_a_forest_and_widen_its_axis():
    figure = lab.plot(limited(costs(1, 2), 50), "cost", limits=True)
    assert 50 in [line.x0 for line in figure.layout.shapes]
    assert figure.layout.xaxis.range[1] > 50


def test_limit_with_a_window_gets_its_verdict_instead_of_a_line():
    run, slow = served(), served()
    slow.verdicts = (Verdict("", "p99", None, 1, 2.0, met=False, start=5),)
    run.verdicts = (Verdict("", "p99", None, 1, 0.5, met=True, start=5),)
    figure = lab.plot(over_n(slow, run, run), "p99", limits=True)
    assert not figure.layout.shapes
    assert "1 of 3 settings" in figure.to_json()


def test_cell_of_the_frame_has_a_headline_and_hides_details_unless_they_are_selected(results):
    table = results.objective_table()
    whole, part, chosen = (
        BeautifulSoup(frame._repr_html_(), "html.parser")
        for frame in (table, table.head(1), table.select("lowest", "worst"))
    )
    verdict = results.headline.partition(". ")[0].replace("`", "")
    assert [verdict in cell.text for cell in (whole, part, chosen)] == [
        True,
        False,
        False,
    ]
    assert "verdict" in whole.thead.text
    assert ["lowest" in cell.thead.text for cell in (whole, chosen)] == [False, True]


def test_limit_of_another_metric_is_not_drawn(results):
    assert not lab.plot(results, "web.p99", limits=True).layout.shapes
    with pytest.raises(TypeError, match="at_most"):
        lab.plot(results, "web.p95", limits={"web.p95": 1})


def test_title_does_not_deny_a_difference_in_verdicts():
    results = costs([4, 6, 4], [4.5, 4, 4.6])
    assert "n=2" not in lab.plot(results, "cost").layout.title.text
    assert "n=2" in lab.plot(limited(results), "cost").layout.title.text


def test_workbook_gets_numbers_only_on_request(results, tmp_path):
    table = results.objective_table()
    plain = sheets(lab.report(results, tmp_path / "a.xlsx"))
    book = sheets(lab.report(results, tmp_path / "b.xlsx", sections=[table]))
    ((headings, *rows),) = (book[name] for name in book.keys() - plain.keys())
    assert [row[headings.index("worst")] for row in rows] == pytest.approx(list(table["worst"]))
