"""Reports and views in Chromium: no request, no console message, nothing cut off. Seed 11."""

import re

import nbformat
import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Bars, Points
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.plotly.figure import figure_of
from foundation_lab.charts.plotly.theme import notebook_style
from foundation_lab.reporting import charts, views, write_report
from tests.analytics.overview.models import depot_run, tenants
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS, NEEDS_CHROMIUM
from tests.reporting.drawn import assert_near, scale_of
from tests.reporting.pages import ATTACK
from tests.reporting.views.recordings import burst
from tests.reporting.worlds import imported_incident, incident, thirty_services

pytestmark = NEEDS_CHROMIUM

BRIGHTNESS = "(e) => +getComputedStyle(e).backgroundColor.match(/\\d+/)[0]"


@pytest.fixture(scope="module")
def recordings():
    """Simulated before the browser starts, whose event loop then runs in this thread."""
    simulated = {"five": incident(), "thirty": thirty_services(), "markup": burst(ATTACK)}
    simulated |= {"depot": depot_run(), "many": lab.run(tenants, until=4, overrides={"count": 20})}
    return simulated | {"imported": imported_incident()}


@pytest.fixture(scope="module")
def browser(recordings):
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)


@pytest.fixture
def page(browser):
    opened, problems = browser.new_page(offline=True), []
    opened.set_default_timeout(15_000)
    opened.on("console", lambda message: problems.append(message.text))
    opened.on("pageerror", lambda error: problems.append(error.message))
    opened.on("request", lambda r: r.url.startswith(("file:", "data:")) or problems.append(r.url))
    yield opened
    opened.close()
    assert problems == []


@pytest.mark.parametrize("name", ["five", "thirty", "markup", "depot", "many"])
def test_report_fits_screens_and_paper_in_both_themes(page, recordings, tmp_path, name):
    page.goto(write_report(recordings[name], tmp_path / "report.html").as_uri() + "#playback")
    assert page.locator("#playback").is_visible()
    for width, media, scheme in (
        (1400, "screen", "light"),
        (390, "screen", "dark"),
        (700, "print", "dark"),
    ):
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(media=media, color_scheme=scheme)
        assert page.evaluate(FLAWS) == []
        is_dark = page.locator("body").evaluate(BRIGHTNESS) < 128
        assert is_dark == ((media, scheme) == ("screen", "dark"))


def test_script_draws_the_same_map_as_python(page):
    page.set_content(views.playback(incident(), at=0).page())
    page.get_by_label("time").fill("89")
    page.keyboard.press("ArrowRight")
    moved = page.locator(".map").inner_html(), page.locator(".clock").inner_text()
    page.set_content(views.playback(incident(), at=45).page())
    assert moved == (page.locator(".map").inner_html(), "09:00:45")


def test_playback_plays_to_the_end_and_stops(page):
    page.clock.install()
    page.set_content(views.playback(incident(), at=85).page())
    page.get_by_role("button").press("Enter")
    page.clock.run_for(2_000)
    assert page.get_by_label("time").input_value() == "179"
    assert page.get_by_role("button").inner_text() == "play"


def test_click_on_an_incident_of_a_report_zooms_and_selects_its_requests(page, tmp_path):
    recording = formats.read_calls(
        incident().requests.select("time", "duration", "outcome"), unit="s"
    )
    page.goto(write_report(recording, tmp_path / "report.html").as_uri())
    page.locator("#appendix").click()
    whole = page.locator(".count").inner_text()
    page.locator(".incidents button").first.press("Enter")
    assert page.locator("#overview").get_by_role("button").is_visible()
    assert page.locator(".count").inner_text() != whole


def drag(panel, start, end):
    width = panel.bounding_box()["width"]
    ends = ({"x": share * width, "y": 20} for share in (start, end))
    panel.drag_to(panel, **dict(zip(("source_position", "target_position"), ends, strict=True)))


def test_all_time_axes_of_a_report_share_one_zoom(page, tmp_path):
    page.goto(write_report(incident(), tmp_path / "report.html").as_uri())

    def parts():
        """Return the seconds at both ends of each chart and each lane."""
        return {
            tuple(ends)
            for ends in page.locator(".zoom").evaluate_all("""(all) => all.map((e) => {
              const [outer, inner] = [e, e.firstChild].map((each) => each.getBoundingClientRect());
              const seconds = (x) => Math.round(90 * (x - inner.left) / inner.width);
              return [outer.left, outer.right].map(seconds);
            })""")
        }

    def count(start, end):
        return f"of {incident().requests['start'].is_between(start, end).sum():,},"

    page.locator("#appendix").click()
    drag(page.locator("#overview .panel").first, 20.2 / 90, 49.8 / 90)
    assert parts() == {(20, 50)}
    assert page.locator(".count").inner_text().startswith(count(20, 50))
    for end, place in (("to", 39), ("from", 30)):
        page.locator("#explore label", has_text=end).locator("select").first.select_option(
            index=place
        )
    assert parts() == {(60, 80)}
    assert page.locator(".clock").inner_text() == "09:01:10"
    page.locator("#playback").get_by_role("button", name="zoom out").click()
    assert parts() == {(0, 90)}
    assert page.locator(".count").inner_text().startswith(count(0, 90))


def test_overview_in_a_notebook_pins_the_slowest_request_of_a_window(page, recordings):
    run = recordings["depot"]
    page.set_content(lab.overview(run, stream="orders", window=10)._repr_html_())
    page.get_by_role("group", name="p99").click(position={"x": 3, "y": 20})
    first = run.requests.filter(pl.col("start") < 10, client="orders").sort("duration")
    assert first["correlation_id"][-1] in page.locator("output code").first.inner_text()


def test_overview_in_a_report_shows_its_series_by_keyboard(page, tmp_path):
    page.goto(write_report(incident(), tmp_path / "report.html").as_uri())
    page.locator("#overview .cell", has_text="load").locator(".panel").first.press("Home")
    load = lab.overview(incident()).series.filter(metric="arrivals")["value"][0]
    window, value = page.locator("output").inner_text().splitlines()
    assert window.startswith("09:00:00")
    assert value.startswith(f"shop: {load:g}")


def test_exported_notebook_is_interactive_and_follows_its_theme(page):
    from nbconvert import HTMLExporter

    bundles = ({"text/html": draw(incident()).output()} for draw in (views.playback, views.explore))
    outputs = [nbformat.v4.new_output("display_data", each) for each in bundles]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(outputs=outputs)])
    exporter = HTMLExporter(require_js_url="", mathjax_url="", theme="dark")
    page.set_content(exporter.from_notebook_node(notebook)[0])
    assert [each.evaluate(BRIGHTNESS) < 128 for each in page.locator(".ready").all()] == [True] * 2


def test_chart_of_an_exported_notebook_shrinks_to_the_printed_page(page):
    from nbconvert import HTMLExporter

    bundles = [
        {"image/svg+xml": charts.throughput(incident()).svg()},
        {"text/html": notebook_style()},
    ]
    outputs = [nbformat.v4.new_output("display_data", each) for each in bundles]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(outputs=outputs)])
    exporter = HTMLExporter(require_js_url="", mathjax_url="")
    page.set_viewport_size({"width": 700, "height": 1000})
    page.emulate_media(media="print")
    page.set_content(exporter.from_notebook_node(notebook)[0])
    picture, cell = (page.locator(css).bounding_box() for css in ("img", ".jp-RenderedSVG"))
    assert 400 < picture["width"] <= cell["width"] < 700


def is_bright(element):
    """Return whether an element of SVG is filled with a bright colour."""
    fill = element.evaluate("(e) => getComputedStyle(e).fill")
    return int(re.search(r"\d+", fill)[0]) > 128


def test_picture_of_a_chart_follows_the_colour_scheme(page, tmp_path):
    path = tmp_path / "throughput.svg"
    path.write_text(charts.throughput(incident()).svg(), encoding="utf-8")
    page.goto(path.as_uri())
    for scheme in ("light", "dark"):
        page.emulate_media(color_scheme=scheme)
        assert is_bright(page.locator("path").first) == (scheme == "light")
        assert is_bright(page.locator("text").first) == (scheme == "dark")


def test_plotly_draws_stacked_bars_and_points_on_a_logarithmic_axis_at_their_values(page):
    canvas = Canvas("Title", headings=["bars", "points"])
    canvas.set_axes(1, y=Axis(scale="log", ticks=[1, 10, 100], range=(0.5, 200)))
    canvas.add(Bars("lower", [1], [2]))
    canvas.add(Bars("upper", [1], [5]))
    canvas.add(Points("points", [1, 2], [3, 70], panel=1))
    page.set_content(f"<!DOCTYPE html>{figure_of(canvas.finish()).to_html(full_html=False)}")

    def boxes(selector):
        return page.locator(selector).evaluate_all(
            "(all) => all.map((e) => [e.textContent, e.getBoundingClientRect().toJSON()])"
        )

    def middle(box):
        return (box["top"] + box["bottom"]) / 2

    upper, lower = (
        scale_of({text: middle(box) for text, box in boxes(ticks)})
        for ticks in (".ytick text", ".y2tick text")
    )
    bars = [(upper(box["bottom"]), upper(box["top"])) for _, box in boxes(".barlayer .point")]
    assert_near(bars, [(0, 2), (2, 7)], within=0.1)
    points = [lower(middle(box)) for _, box in boxes(".scatterlayer .point")]
    assert points == pytest.approx([3, 70], rel=0.05)


def test_figure_follows_the_theme_of_jupyterlab_and_leaves_other_figures_alone(page):
    figure = charts.throughput(incident())
    outputs = [figure.to_html(full_html=False), notebook_style()]
    outputs.append(figure.to_html(full_html=False, include_plotlyjs=False))
    cell = "".join(f'<div class="jp-OutputArea-child"><div>{each}</div></div>' for each in outputs)
    page.set_content(f"<!DOCTYPE html><main>{cell}</main>")
    for is_light in ("true", "false"):
        page.evaluate(f"document.body.dataset.jpThemeLight = '{is_light}'")
        expect_dark = is_light == "false"
        titles = [page.locator(".gtitle").nth(n) for n in (0, 1)]
        assert list(map(is_bright, titles)) == [expect_dark, False]
        assert (page.locator(".main-svg").first.evaluate(BRIGHTNESS) < 128) == expect_dark


@pytest.mark.parametrize("draw", [views.playback, views.explore])
def test_picture_is_as_high_as_its_content(page, recordings, tmp_path, draw):
    for name in ("five", "thirty", "markup", "imported"):
        recording = recordings[name]
        view, path = draw(recording), tmp_path / f"{name}.svg"
        path.write_text(view.svg(), encoding="utf-8")
        page.goto(path.as_uri())
        bottom = page.evaluate(
            "document.querySelector('.fl').lastChild.getBoundingClientRect().bottom"
        )
        assert view.height - 200 < bottom <= view.height, name


@pytest.mark.parametrize("name", ["five", "thirty", "depot", "many"])
def test_picture_of_an_overview_is_as_high_as_its_content(page, recordings, tmp_path, name):
    view = graphic_of(lab.overview(recordings[name])._chart())
    (tmp_path / "grid.svg").write_text(view.svg(), encoding="utf-8")
    page.goto((tmp_path / "grid.svg").as_uri())
    bottom = page.evaluate("document.querySelector('.fl').lastChild.getBoundingClientRect().bottom")
    assert view.height - 200 < bottom <= view.height
