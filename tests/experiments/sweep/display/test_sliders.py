"""The sliders of a sweep: what each position shows, read back from the page and in Chromium."""

import re

import numpy as np
import pytest
from bs4 import BeautifulSoup

from foundation_lab.analytics.run_metrics.outcome import ClientWindow, Outcome
from foundation_lab.analytics.streams.account import idle
from foundation_lab.experiments.sweep.display.grid import grid_of
from foundation_lab.experiments.sweep.results import Results, SettingRuns
from foundation_lab.recording.aggregates.sketch import Sample
from tests.cli.running import command_line
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import shop, sweep_here
from tests.experiments.made_up import shifted
from tests.experiments.sweep.display.by_hand import rows_in, settings_in, slider_panel
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS

MARKUP = "</script><b>&\x00"
SLOTS = "services.db.concurrency"


def cost(seed, size, kind):
    if (size, kind) == (1, MARKUP):
        raise ValueError(MARKUP)
    return {"cost": 10 * size + (kind == MARKUP) * 5 + seed}


def costs():
    return sweep_here(cost, {"size": [2, 3, 1], "kind": ["plain", MARKUP]}, seeds=3)


def served(slots, rate, seed):
    """Return a run of 120 s whose latency is 1 / slots, and in which `rate` % fail after 60 s."""
    noise = np.random.default_rng([slots, rate, seed]).integers(0, 20, 60).tolist()
    failed = [(rate - noise[n]) * (n >= 30) for n in range(60)]
    windows = [
        ClientWindow(2 * n, 2 * n + 2, 100, 100 - failed[n], 100, failed[n]) for n in range(60)
    ]
    latencies = np.linspace(0, 1 / slots, 1001)[1:] * (1 + seed / 1000)
    return Outcome(
        digest="d",
        figures={"success": 1 - rate / 200 + seed / 999, "mean": latencies.mean(), "in_flight": 0},
        samples={"latency": Sample.of(latencies)},
        clients=(idle("web", 120),),
        windows={"web": windows},
        faults=[(60, 90, "outage")],
    )


def requests(slots=(1, 2), rates=(30, 80)):
    runs = [
        SettingRuns(
            {"slots": s, "rate": r}, None, [0, 1], {seed: served(s, r, seed) for seed in (0, 1)}
        )
        for s in slots
        for r in rates
    ]
    return Results("shop", runs)


@with_failing_runs
def test_each_position_has_the_figures_of_its_setting():
    settings = slider_panel(costs().view()).select(".setting")
    values = [rows_in(each)[0][1].partition(" ")[0] for each in settings]
    assert values == ["11", "—", "21", "26", "31", "36"]
    assert rows_in(settings[5]) == [["cost", "36 [33.5, 38.5]", "21", "+15 ▲ 71 %", "higher"]]
    assert "3 failed, the first with ValueError" in settings[1].text
    assert [not each.has_attr("hidden") for each in settings].index(True) == 2


@with_failing_runs
def test_baseline_can_be_chosen_and_keeps_the_order_of_the_values():
    panel = slider_panel(costs().view(baseline={"size": 3, "kind": MARKUP}))
    assert [each["value"] for each in panel.select("input")] == ["2", "1"]
    assert rows_in(panel.select_one(".setting"))[0][2:] == ["36", "-25 ▼ 3.3×", "lower"]


def test_difference_that_may_be_chance_among_many_is_not_marked():
    results = sweep_here(lambda seed, x: x and shifted(0.04, seed), {"x": [0, 1, 2]}, seeds=4)
    marks = [row[-1] for row in rows_in(slider_panel(results.view()))]
    assert marks == ["", "possibly higher", "possibly higher"]
    in_table = [row[1].partition("(")[2] for row in settings_in(results).rows]
    assert [each.removesuffix(")") for each in in_table] == marks


@pytest.mark.parametrize(
    ("settings", "values"),
    [
        ([{"a": "2s"}, {"a": "500ms"}, {"a": 1}], [["500ms", "1", "2s"]]),
        ([{"a": 4}, {"a": None}, {"a": 0.1 + 0.2}], [["4", "null", "0.3"]]),
        ([{"a": True, "b": 1}, {"a": False, "b": 1}], [["false", "true"]]),
        (
            [{"variant": v, "a": a} for v in (None, "x") for a in (1, 2)],
            [["baseline", "x"], ["1", "2"]],
        ),
        ([{"variant": None}, {"variant": "x"}], None),
        ([{"a": 1, "b": 1}, {"a": 2, "b": 2}], None),
        ([{"a": 1}, {"a": 2}, {"a": 2}], None),
        ([{"a": 1}, {"b": 2}], None),
        ([{}], None),
    ],
)
def test_only_all_combinations_are_a_grid(settings, values):
    grid = grid_of(settings)
    assert (grid and [each.values for each in grid.dimensions]) == values


def test_sweep_from_its_folder_has_the_same_page(tmp_path):
    options = {"seeds": 2, "keep": "events", "out": tmp_path / "runs", "at_most": {"p99": 9}}
    first, again = (sweep_here(shop(tmp_path), {"horizon": [2, 1]}, **options) for _ in range(2))
    assert (again.resumed, again.view()._repr_html_()) == (4, first.view()._repr_html_())
    assert "2 met all objectives and limits" in slider_panel(again.view()).text


def test_view_says_what_it_leaves_out(monkeypatch):
    many = sweep_here(lambda seed, x: {f"m{n}": x for n in range(13)}, {"x": [1, 2]}, seeds=1)
    assert "1 further metric" in slider_panel(many.view()).text
    monkeypatch.setattr("foundation_lab.experiments.sweep.display.view.MOST_SLIDER_SETTINGS", 1)
    assert (slider_panel(many.view()), "Sliders need at most" in str(many.view())) == (None, True)


def test_48_settings_take_less_than_400_kilobytes_with_their_chart():
    view = requests(range(1, 7), range(20, 100, 10)).view()
    assert len(slider_panel(view).select(".setting")) == 48
    assert len(view._repr_html_().encode()) < 400_000


# -- Terminal and page -----------------------------------------------------------------------------


@pytest.mark.parametrize("seeds", [1, 4])
@pytest.mark.parametrize(
    "command",
    [f"sweep --vary {SLOTS}=1,2,4 --vary services.db.error_rate=0,0.3 --page", "compare --out"],
)
def test_terminal_and_page_agree_on_every_figure_and_mark(tmp_path, command, seeds):
    name, *options = f"{command} page.html --seeds {seeds} --until 40 --workers 0".split()
    done = command_line(name, shop(tmp_path), *options, folder=tmp_path, COLUMNS="200")
    page = BeautifulSoup((tmp_path / "page.html").read_text("utf-8"), "html.parser")
    lines = [re.split(" {2,}", line.strip()) for line in done.stdout.splitlines()]
    for mark in page.select("#metrics .mark"):  # a terminal has only its arrow
        mark.string = mark.text[0]
    rows = [[*filter(None, row[1:])] for row in rows_in(page.select_one("#metrics"))]
    marks = {any(cell.endswith(("▲", "▼")) for cell in row) for row in rows}
    assert marks == {False, True}
    assert all(row in lines for row in rows)


# -- In a browser ----------------------------------------------------------------------------------


@with_failing_runs
@pytest.mark.browser
@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed: apt install chromium")
def test_sliders_follow_the_keyboard_in_a_page_and_stay_apart_in_a_notebook(tmp_path):
    view, other = requests().view(), costs().view()
    problems = []

    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        page, notebook = browser.new_page(offline=True), browser.new_page(offline=True)
        for each in (page, notebook):
            each.on("console", lambda message: problems.append(message.text))
            each.on("pageerror", lambda error: problems.append(error.message))

        page.set_content(view.save(tmp_path / "view.html").read_text(encoding="utf-8"))
        page.get_by_role("slider", name="slots").press("Tab")
        page.keyboard.press("ArrowRight")
        assert page.locator(".sliders b").all_inner_texts() == ["1", "80"]
        expected = [
            cell for row in rows_in(slider_panel(view).select(".setting")[1]) for cell in row
        ]
        assert page.locator(".setting:visible td").all_text_contents() == expected
        # A ring surrounds this setting's dot in each panel, and a frame its chart over time.
        rings = page.locator("#plot .chosen")
        assert rings.count() == page.locator("#plot .panel").count()
        before = rings.first.bounding_box()
        page.get_by_role("slider", name="slots").press("End")
        assert rings.first.bounding_box()["x"] > before["x"] + 100
        framed = page.locator("#over-time .panel:has(.chosen)")
        assert "slots=2, rate=80" in framed.get_attribute("aria-label")
        for width in (700, 1400):
            page.set_viewport_size({"width": width, "height": 800})
            assert page.evaluate(FLAWS) == []
        page.emulate_media(media="print")  # on paper, they would compare the baseline with itself
        assert not page.locator("#sliders").is_visible()

        notebook.set_content("".join(each._repr_html_() for each in (other, view, other)))
        notebook.get_by_role("slider", name="kind").last.press("End")
        chosen = notebook.locator(".sliders b").all_inner_texts()
        assert chosen == ["2", "plain", "1", "30", "2", MARKUP]
        assert notebook.locator(".setting:visible td.number").nth(-3).inner_text().startswith("26 ")
        assert notebook.locator(".fl-view").first.locator(".chosen").count() == 1
    assert problems == []


@pytest.mark.parametrize(("values", "expected"), [([2, 4], "4"), ([2, 3], "2")])
def test_sliders_start_at_the_values_of_the_scenario_if_they_are_in_the_grid(values, expected):
    results = sweep_here("first_run", {SLOTS: values}, seeds=1, until=0.2)
    assert slider_panel(results.view()).small.text == f"baseline {expected}"
    assert slider_panel(results.view(baseline=0)).small.text == "baseline 2"
