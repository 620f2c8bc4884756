"""Figures that plotly draws in a report, in a browser."""

import plotly.graph_objects as go
import polars as pl
import pytest

from foundation_lab import lab
from tests.reporting.chromium import CHROMIUM, FLAGS, NEEDS_CHROMIUM

pytestmark = NEEDS_CHROMIUM

TITLE = "The share of requests that ended well, for each of the two plans"
BOXES = """() => [...document.querySelectorAll(".plotly-figure")]
  .map((host) => host.querySelector(".main-svg").getBoundingClientRect())
  .map(({ width, height }) => [Math.round(width), Math.round(height)])"""


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    result = lab.percentiles(pl.DataFrame({"size": [1.0, 3.0]}))
    bars = [go.Bar(x=["a"], y=[7]), go.Bar(x=["a"], y=[3])]
    layout = {"barmode": "stack", "barnorm": "percent", "title": TITLE}
    figures = [
        go.Figure(bars, layout, [go.Frame(name="later", data=[go.Bar(y=[1])])]),
        go.Figure(go.Scattergl(y=[1, 2]), {"width": 900, "height": 1920}),
        result.plot().add_vline(x=2),
    ]
    return result.report(tmp_path_factory.mktemp("plotly") / "r.html", sections=figures)


@pytest.fixture
def page(report):
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        page, problems = browser.new_page(offline=True, color_scheme="dark"), []
        page.on("console", lambda message: problems.append(message.text))
        page.on("pageerror", lambda error: problems.append(error.message))
        page.goto(report.as_uri())
        yield page
    assert problems == []


def test_figures_follow_the_screen_the_theme_and_the_paper(page):
    share, _, ours = page.locator(".js-plotly-plot").all()
    assert "100" in share.locator(".ytick").all_text_contents()
    assert share.evaluate("(e) => e._transitionData._frames.length") == 1
    assert [width for width, _ in page.evaluate(BOXES)] == [1184, 900, 1184]
    background = "(e) => getComputedStyle(e.querySelector('.main-svg')).backgroundColor"
    colours = [each.evaluate(background) for each in (share, ours)]
    assert colours == ["rgb(255, 255, 255)", "rgb(18, 23, 29)"]

    page.set_viewport_size({"width": 390, "height": 800})
    page.locator(".plotly-title", has_text=TITLE).wait_for()
    assert [width for width, _ in page.evaluate(BOXES)] == [358] * 3

    page.evaluate("dispatchEvent(new Event('beforeprint'))")
    page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
    assert page.evaluate(BOXES)[:2] == [[690, 450], [450, 960]]
