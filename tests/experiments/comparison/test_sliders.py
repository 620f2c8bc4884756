"""The sliders of a sweep: what each position shows, read back from the data and in Chromium."""

import json
import re
from itertools import accumulate

import numpy as np
import pytest
from foundation_lab.charts.svg.paths import Paths

from foundation_lab.analytics.streams.account import idle
from foundation_lab.experiments.comparison.grid import grid_of
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.experiments.results import Results, Runs
from foundation_lab.recording.aggregates.sketch import Sample
from tests.cli.running import command_line
from tests.experiments.failing import with_failing_runs
from tests.experiments.made_up import shifted
from tests.experiments.models import shop, sweep_here
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS
from tests.reporting.views.reading import labels, of_class, parsed, text_of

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
    windows = [(2 * n, 2 * n + 2, 100, 100 - failed[n], 100, failed[n]) for n in range(60)]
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
        Runs({"slots": s, "rate": r}, None, [0, 1], {seed: served(s, r, seed) for seed in (0, 1)})
        for s in slots
        for r in rates
    ]
    return Results("shop", runs)


def drawn(path, scale, convert=float):
    """Return the points of a path, with their values according to the first and last label."""
    points = []
    for part in path.split("M")[1:]:
        numbers = [float(each) for each in re.findall(r"-?[\d.]+", part)]
        points += dict.fromkeys(
            zip(accumulate(numbers[::2]), accumulate(numbers[1::2]), strict=True)
        )
    (low, bottom), *_, (high, top) = labels(scale, "bottom").items()
    per_unit = (convert(high) - convert(low)) / (top - bottom)
    return [x for x, _ in points], [convert(low) + (100 - y - bottom) * per_unit for _, y in points]


@with_failing_runs
def test_each_position_has_the_figures_and_curves_of_its_setting():
    view = costs().view()
    data = view.data["sliders"]
    assert data["values"] == [["1", "2", "3"], ["plain", "</script><b>&\ufffd"]]
    estimates = [each["texts"][1].text for each in data["settings"]]
    assert estimates == ["11", "—", "21", "26", "31", "36"]
    status, *tile = data["settings"][5]["texts"]
    assert (status.text, [each.text for each in tile]) == (
        "3 runs",
        ["36", "higher", "[33.5, 38.5]", "+15 [+15, +15]"],
    )
    failed = data["settings"][1]["texts"][0]
    assert ("3 failed, the first with ValueError" in failed.text, failed.style) == (True, "failed")

    (scale,) = of_class(parsed(view.body), "scale")
    along_size, along_kind = (
        [data["paths"][n] for n in own] for own in data["settings"][5]["curves"]
    )
    whiskers, line, dots = (drawn(path, scale) for path in along_size)
    assert line == dots
    assert dots[0] == pytest.approx([50, 83.3])  # the failed setting is a gap
    assert dots[1] == pytest.approx([26, 36], abs=0.3)
    assert whiskers[1] == pytest.approx([23.5, 28.5, 33.5, 38.5], abs=0.3)
    assert along_kind[1] == ""  # texts have no order that a line could follow
    assert drawn(along_kind[2], scale)[1] == pytest.approx([31, 36], abs=0.3)


@with_failing_runs
def test_baseline_can_be_chosen_and_keeps_the_order_of_the_values():
    view = costs().view(baseline={"size": 3, "kind": MARKUP})
    body = parsed(view.body)
    assert [each.get("value") for each in body.iter("input")] == ["2", "1"]
    assert "baseline 36" in text_of(of_class(body, "tile")[0])
    assert view.data["sliders"]["settings"][0]["texts"][4].text == "-25 [-25, -25]"
    assert drawn(of_class(body, "before")[0].get("d"), of_class(body, "scale")[0])[1] == (
        pytest.approx([36, 36], abs=0.3)
    )


def test_charts_show_percentiles_failures_and_successes_of_a_setting():
    view = requests().view()
    data, (charts,) = view.data["sliders"], of_class(parsed(view.body), "courses")
    _, latency, fault, failed, _, goodput = (
        data["paths"][n] for n in data["settings"][3]["charts"]
    )
    scales = of_class(charts, "scale")

    def seconds(text):
        return float(text.split()[0]) / (1000 if text.endswith("ms") else 1)

    expected = [0.05, 0.125, 0.25, 0.375, 0.45, 0.495]
    assert drawn(latency, scales[0], seconds)[1] == pytest.approx(expected, abs=0.015)
    ok = np.mean([[window[3] for window in served(2, 80, s).windows["web"]] for s in (0, 1)], 0)
    xs, percents = drawn(failed, scales[1], lambda text: float(text.split()[0]))
    assert np.interp(range(1, 120, 2), xs, percents) == pytest.approx(100 - ok, abs=1)
    assert np.interp(range(1, 120, 2), *drawn(goodput, scales[2])) == pytest.approx(ok / 2, abs=0.5)
    assert fault == "M60 0v100h30V0z"


def test_list_of_a_function_gets_a_chart_of_its_percentiles():
    view = sweep_here(lambda seed, n: {"wait": range(1, n + 1)}, {"n": [100, 200]}, seeds=1).view()
    (chart,) = of_class(parsed(view.body), "courses")
    assert "wait by percentile" in text_of(chart)
    values = drawn(of_class(chart, "now")[0].get("d"), of_class(chart, "scale")[0])[1]
    assert values == pytest.approx([10, 25, 50, 75, 90, 99], abs=2.5)


def test_difference_that_may_be_chance_among_many_is_not_marked():
    results = sweep_here(lambda seed, x: x and shifted(0.04, seed), {"x": [0, 1, 2]}, seeds=4)
    marks = [each["texts"][2].text for each in results.view().data["sliders"]["settings"]]
    assert marks == ["", "needs more seeds", "needs more seeds"]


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


@pytest.mark.parametrize(
    ("values", "kind", "expected"),
    [
        ([3, 25], "any", [0, 10, 20, 30]),
        ([-3, 2, None, float("nan"), 1.7e308], "any", [-4, -2, 0, 2]),
        ([0.02, 5], "any", [0.01, 0.1, 1, 10]),
        ([0, 1e-9, 500], "any", [0, 1, 10, 100, 1000]),
        ([0, 0.02, 5], "rates", [0, 2, 4, 6]),
        ([0.9999, 1], "shares", [0.99, 0.995, 1]),
        ([], "any", [0, 1]),
    ],
)
def test_scale_has_round_labels_around_its_values(values, kind, expected):
    paths = Paths(values, "{:g}".format, kind)
    shown = labels(parsed(paths.axis)[0], "bottom")
    assert list(map(float, shown)) == expected
    assert list(shown.values()) == pytest.approx(np.linspace(6, 94, len(expected)), abs=0.5)


def test_sweep_from_its_folder_has_the_same_page(tmp_path):
    options = {"seeds": 2, "keep": "events", "out": tmp_path / "runs", "at_most": {"p99": 9}}
    first, again = (sweep_here(shop(tmp_path), {"horizon": [2, 1]}, **options) for _ in range(2))
    assert (again.resumed, again.view().page()) == (4, first.view().page())
    assert "2 runs of the baseline; 2 met all objectives and limits" in again.view().body


def test_view_says_what_it_leaves_out(monkeypatch):
    many = sweep_here(lambda seed, x: {f"m{n}": x for n in range(13)}, {"x": [1, 2]}, seeds=1)
    assert "1 further metric;" in many.view().body
    monkeypatch.setattr("foundation_lab.experiments.comparison.page.MOST_SETTINGS", 1)
    view = many.view()
    assert (view.data, "Sliders need a grid of at most" in view.body) == ({}, True)


def test_48_settings_take_less_than_100_kilobytes():
    view = requests(range(1, 7), range(20, 100, 10)).view()
    assert len(view.data["sliders"]["settings"]) == 48
    assert max(len(view.output().encode()), len(view.page().encode())) < 100_000


# -- Terminal and page -----------------------------------------------------------------------------


def terminal_tables(text):
    """Return the rows of each table by its title, as cells by heading."""
    tables = {}
    for title, headings, rows in re.findall(r"(\S.*?) *\n *\n(.*)\n *─+ *\n((?:.*\S.*\n)+)", text):
        names = re.split(" {2,}", headings.strip())
        tables[title] = []
        for row in rows.splitlines():
            cells = re.split(" {2,}", row.strip())
            known = [name for name in names if len(cells) == len(names) or name != "difference"]
            tables[title].append(dict(zip(known, cells, strict=True)))
    return tables


def page_columns(page):
    """Return the value, the range and whether there is a mark in each row, by metric."""
    (table,) = of_class(
        parsed(re.search('<div class="fl">.*</p></div>', page, re.DOTALL)[0]), "variants"
    )
    headings = [text_of(each).split()[0] for each in table if each.tag == "small"]
    cells = list(table)[len(headings) : -2]
    return {
        name: [
            (cell[0].text, cell[1].text if len(cell) > 2 else cell[0].text, bool(cell[-1].text))
            for cell in cells[number :: len(headings)]
        ]
        for number, name in enumerate(headings)
        if number > 1 and "last" not in table[number].text
    }


@pytest.mark.parametrize("seeds", [1, 4])
@pytest.mark.parametrize(
    "command",
    [f"sweep --vary {SLOTS}=1,2,4 --vary services.db.error_rate=0,0.3 --page", "compare --out"],
)
def test_terminal_and_page_agree_on_every_figure_and_mark(tmp_path, command, seeds):
    name, *options = f"{command} page.html --seeds {seeds} --until 40 --workers 0".split()
    done = command_line(name, shop(tmp_path), *options, folder=tmp_path, COLUMNS="200")
    tables, page = terminal_tables(done.stdout), (tmp_path / "page.html").read_text("utf-8")
    columns = page_columns(page)
    assert {"success", "p99"} <= set(columns)
    assert {mark for column in columns.values() for *_, mark in column[1:]} == {False, True}

    for metric, shown in columns.items():
        if "Requests of web" in tables:
            cells = [row[metric] for row in tables["Requests of web"]]
            expected = [(c.removeprefix("* "), c.removeprefix("* "), "*" in c) for c in cells]
        else:
            expected = []
            for row in tables[metric]:
                value = row["estimate"].partition(" [")[0]
                is_marked = row.get("difference", "").endswith("*")
                expected.append((value, row.get("single runs", value), is_marked))
        assert shown == expected

    if name == "sweep":
        data = json.loads(re.search('"application/json">(.*?)</script>', page)[1])["sliders"]
        for place, setting in enumerate(data["settings"]):
            texts = [text for text, _ in setting["texts"][1:]]
            for number, rows in enumerate(list(tables.values())[1:]):
                value, mark, interval, difference = texts[4 * number : 4 * number + 4]
                star = "" if mark in {"", "needs more seeds"} else " *"
                assert rows[place]["estimate"] == f"{value} {interval}".strip()
                assert rows[place].get("difference", "—") == difference + star


# -- In a browser ----------------------------------------------------------------------------------


@with_failing_runs
@pytest.mark.browser
@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed: apt install chromium")
def test_sliders_follow_the_keyboard_in_a_page_and_stay_apart_in_a_notebook():
    view, other = requests().view(), costs().view()
    data, problems = view.data["sliders"], []

    def paths(name):
        return page.locator(f"[data-{name}]").evaluate_all("a => a.map(e => e.getAttribute('d'))")

    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        page, notebook = browser.new_page(offline=True), browser.new_page(offline=True)
        for each in (page, notebook):
            each.on("console", lambda message: problems.append(message.text))
            each.on("pageerror", lambda error: problems.append(error.message))

        page.set_content(view.page())
        (static,) = of_class(parsed(view.body), "what-if")
        for name in ("curve", "chart"):  # the script begins with what Python drew
            assert paths(name) == [each.get("d") for each in static.findall(f".//*[@data-{name}]")]
        page.get_by_label("slots").press("Tab")
        page.keyboard.press("ArrowRight")
        setting = data["settings"][1]
        assert page.locator(".sliders b").all_inner_texts() == ["1", "80"]
        assert page.locator("[data-text]").all_inner_texts() == [t for t, _ in setting["texts"]]
        assert paths("chart") == [data["paths"][n] for n in setting["charts"]]
        assert paths("curve") == [data["paths"][n] for n in setting["curves"][1]]
        assert set(page.locator(".along:visible small").all_inner_texts()) == {"rate"}
        assert page.locator(".here").first.evaluate("e => e.style.left") == "75%"
        for width in (700, 1400):
            page.set_viewport_size({"width": width, "height": 800})
            assert page.evaluate(FLAWS) == []

        notebook.set_content(other.output() + view.output() + other.output())
        notebook.get_by_label("kind").last.press("End")
        chosen = notebook.locator(".sliders b").all_inner_texts()
        assert chosen == ["2", "plain", "1", "30", "2", "</script><b>&\ufffd"]
        assert notebook.locator(".tile strong").last.inner_text() == "26"
    assert problems == []


@pytest.mark.parametrize(("values", "expected"), [([2, 4], "4"), ([2, 3], "2")])
def test_sliders_start_at_the_values_of_the_scenario_if_they_are_in_the_grid(values, expected):
    results = sweep_here("first_run", {SLOTS: values}, seeds=1, until=0.2)
    assert f"<small>baseline {expected}</small>" in results.view().body
    assert "<small>baseline 2</small>" in results.view(baseline=0).body
