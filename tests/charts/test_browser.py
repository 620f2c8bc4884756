"""Charts in Chromium, on a phone with a touch screen and a dark theme. All tests share one page."""

from dataclasses import replace

import numpy as np
import pytest

from foundation_lab.charts import palette
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, Caption, Lane, RunTime
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.drawing.marks import Heat, Line, PointRequest
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel
from foundation_lab.charts.shapes.dots import DotColumn, Dots, dots
from foundation_lab.charts.shapes.timeline import Strip, Text, timeline
from foundation_lab.documents.blocks import Figure, Section
from foundation_lab.documents.page import render
from foundation_lab.units.clock import WallClock
from foundation_lab.units.values import PER_SECOND, SECONDS
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS, NEEDS_CHROMIUM

pytestmark = NEEDS_CHROMIUM

WIDTH = 390
CLOCK = WallClock(None, 100)
NAMES = [f"customer_facing_mobile_application_for_the_region_{n:02}" for n in range(20)]


def latency(end=100):
    """Return a line that has the value n ms, and the request ``r-n``, at n seconds."""
    x = Axis("time (s)", range=(0, end), time=RunTime(CLOCK, 0, end))
    times = np.arange(0, end + 1, 10)
    requests = [PointRequest(f"r-{n}", f"lab.plot(run, request='r-{n}')") for n in times]
    canvas = Canvas("Latency", x, Axis("latency (ms)"))
    canvas.add(Line("p99", times, times, requests=requests))
    return canvas.finish()


def strips():
    values = np.arange(1, 21).repeat(10).reshape(20, 10).astype(float)
    x = Axis("time (s)", range=(0, 100), time=RunTime(CLOCK, 0, 100))
    y = Axis(range=(20, 0), ticks=[n + 0.5 for n in range(20)], tick_labels=NAMES)
    canvas = Canvas("Strips", x, y, panel_height=300)
    shades = [(0, palette.PALE), (1, palette.BLUE)]
    canvas.add(Heat("load", range(0, 101, 10), range(21), values, shades, unit=PER_SECOND))
    return canvas.finish()


def crowded():
    """Return a timeline in which lines end together, faults overlap, and all names are long."""
    time, starts = Timeline(CLOCK, (0, 100)), np.arange(0, 100, 10)
    time.names = NameStyles(
        palette.colours_of(NAMES), short_labels(NAMES), streams=frozenset(NAMES)
    )
    curves = [
        Curve(name, starts, 1.234 * (starts == 10 * n) + 0.01, kind="steps", ends=starts + 10)
        for n, name in enumerate(NAMES[:9])
    ]
    captions = [Caption(time.names.label(NAMES[0]), "capacity 1,000 → 40", palette.BLUE)]
    rows = [
        Panel("p99 latency", SECONDS, curves, limits=[LimitLine(0.011, "p95 ≤ 11 ms")], height=200),
        Text("Resources", is_section=True),
        *[Strip(Panel("half-open", SECONDS, curves[:1], height=26), captions)] * 20,
    ]
    lanes = [
        Lane(f"`{name}` outage", f"{n * 19}–{n * 19 + 4} s", ((n * 19, n * 19 + 4),), ("after",))
        for n, name in enumerate(NAMES[:6])
    ]
    return timeline("Crowded", time, rows, lanes=lanes)


def estimates():
    points = [Dots("", range(4), [0.1, 0.2, 0.3, 0.4])]
    return dots(
        "Dots", NAMES[:4], [DotColumn(name, SECONDS, points) for name in ("p50", "p95", "p99")]
    )


@pytest.fixture(scope="module")
def phone():
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        size = {"width": WIDTH, "height": 800}
        yield browser.new_page(offline=True, viewport=size, has_touch=True, color_scheme="dark")


@pytest.fixture(scope="module")
def document(tmp_path_factory):
    charts = {"line": latency(), "half": latency(50), "strips": strips(), "dots": estimates()}
    charts["timeline"] = crowded()
    sections = [
        Section(name, [Figure(lambda chart=chart: chart)], anchor=name)
        for name, chart in charts.items()
    ]
    path = tmp_path_factory.mktemp("charts") / "charts.html"
    path.write_text(render("Charts", sections, "test"), encoding="utf-8")
    return path.as_uri()


@pytest.fixture
def page(phone, document):
    problems = []
    phone.on("pageerror", lambda error: problems.append(error.message))
    phone.goto(document)
    yield phone
    assert problems == []


def panel_of(page, anchor):
    return page.locator(f"#{anchor} .panel").first


def point_in(panel, across, down=0.5):
    panel.scroll_into_view_if_needed()
    box = panel.bounding_box()
    return box["x"] + across * box["width"], box["y"] + down * box["height"]


def tooltip(page):
    return page.locator("output").inner_text().splitlines()


def seconds_shown(page, anchor, length):
    return panel_of(page, anchor).evaluate(
        """(panel, length) => {
          const outer = panel.getBoundingClientRect();
          const inner = panel.querySelector(".zoom > div").getBoundingClientRect();
          return [outer.left, outer.right].map((x) => length * (x - inner.left) / inner.width);
        }""",
        length,
    )


@pytest.mark.parametrize(("width", "media"), [(WIDTH, "screen"), (700, "print"), (1200, "screen")])
def test_nothing_is_cut_off_or_overprinted(page, width, media):
    page.set_viewport_size({"width": width, "height": 800})
    page.emulate_media(media=media)
    flaws = page.evaluate(FLAWS)
    can_zoom = page.locator(".zooming").first.evaluate("(e) => e.checkVisibility()")
    page.set_viewport_size({"width": WIDTH, "height": 800})
    page.emulate_media(media="screen")
    assert (flaws, can_zoom) == ([], media == "screen")


TEXTS_THAT_MEET = """() => {
  const css = "#timeline :is(.captions span, .marked span, .axis *, .scale *, .above b, text)";
  const all = [...document.querySelectorAll(css)].map((e) => [e, e.getBoundingClientRect()]);
  const meets = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1
    && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 2;
  return all.flatMap(([e, a], n) => all.slice(0, n).filter(([, b]) => meets(a, b))
    .map(([other]) => [e.textContent, other.textContent]));
}"""


@pytest.mark.parametrize("width", [WIDTH, 680, 910, 1280])
def test_the_texts_of_a_timeline_never_meet_and_its_rows_line_up(page, width):
    page.set_viewport_size({"width": width, "height": 800})
    meeting = page.evaluate(TEXTS_THAT_MEET)
    sides = page.locator("#timeline :is(.panel, .axis, .bands)").evaluate_all(
        "(all) => all.map((e) => e.getBoundingClientRect()).map((b) => `${b.left} ${b.right}`)"
    )
    page.set_viewport_size({"width": WIDTH, "height": 800})
    assert (meeting, len(set(sides))) == ([], 1)


def test_the_ruler_stays_in_view_and_its_marks_follow_the_zoom(page):
    last = page.locator("#timeline .panel").last
    last.press("+")
    assert 0 <= page.locator("#timeline .ruler .axis").bounding_box()["y"] < 400
    band, bar = (page.locator(f"#timeline {each} i").nth(2) for each in (".bands", ".marked"))
    assert band.bounding_box()["width"] == pytest.approx(0.08 * last.bounding_box()["width"], abs=1)
    assert band.bounding_box()["x"] == pytest.approx(bar.bounding_box()["x"], abs=1)


def test_each_wrapped_panel_shows_the_ends_of_long_names(page):
    whole_ends = "(all) => all.filter((e) => e.checkVisibility() && e.scrollWidth <= e.clientWidth)"
    ends = page.locator("#dots .scale u").evaluate_all(f"{whole_ends}.map((e) => e.textContent)")
    assert [end[-2:] for end in ends] == [name[-2:] for name in NAMES[:4]] * 3


@pytest.mark.parametrize(("across", "time"), [(0.02, 0), (0.52, 50), (0.98, 100)])
def test_tap_shows_the_values_beside_the_finger_and_on_the_screen(page, across, time):
    x, y = point_in(panel_of(page, "line"), across)
    page.touchscreen.tap(x, y)
    assert tooltip(page)[:2] == [f"{time} s", f"p99: {time} ms"]
    box = page.locator("output").bounding_box()
    assert 0 <= box["x"] <= box["x"] + box["width"] <= WIDTH
    assert not (0 < x - box["x"] < box["width"] and 0 < y - box["y"] < box["height"])
    page.locator("h1").tap()
    assert page.locator("output").count() == 0


def test_pointer_finds_the_row_of_a_heat_map(page):
    page.mouse.move(*point_in(panel_of(page, "strips"), 0.65, 6.5 / 20))
    window, row = tooltip(page)
    assert (window, row[-7:]) == ("60–70 s", "06: 7/s")


@pytest.mark.parametrize(("anchor", "rows"), [("strips", 20), ("dots", 4)])
def test_keyboard_reaches_every_row(page, anchor, rows):
    panel, seen = page.locator(f"#{anchor} .panel").last, []
    for _ in range(rows + 1):
        panel.press("ArrowDown")
        seen.append(" ".join(tooltip(page)))
    assert len(set(seen)) == rows
    assert all(f"{n:02}" in text for n, text in enumerate(seen[:rows]))


@pytest.mark.parametrize("way", ["click", "tap", "keyboard"])
def test_request_is_pinned_with_its_code_in_a_notebook(page, way):
    page.set_content(graphic_of(latency()).output())
    panel = page.locator(".panel")
    if way == "keyboard":
        for key in ("End", "ArrowLeft", "ArrowLeft", "Enter"):
            panel.press(key)
    else:
        (page.mouse.click if way == "click" else page.touchscreen.tap)(*point_in(panel, 0.8))
    page.mouse.move(*point_in(panel, 0.1))
    assert page.locator("output code").inner_text() == "lab.plot(run, request='r-80')"
    panel.press("Tab")
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Copied").wait_for()
    page.keyboard.press("Escape")
    page.evaluate("document.body.append(document.createElement('textarea'))")
    page.locator("textarea").press("ControlOrMeta+v")
    assert page.locator("textarea").input_value() == "lab.plot(run, request='r-80')"
    assert page.locator("output").count() == 0


def test_each_line_offers_its_request_the_nearest_first(page):
    chart = latency()
    (line,) = chart.marks
    requests = [PointRequest(each.id, f"other.plot(request='{each.id}')") for each in line.requests]
    marks = [line, replace(line, name="other", y=line.y / 8, requests=requests)]
    page.set_content(graphic_of(replace(chart, marks=marks)).output())
    for down, first in ((0.95, "other"), (0.2, "lab")):
        page.mouse.click(*point_in(page.locator(".panel"), 0.8, down))
        codes = page.locator("output code").all_inner_texts()
        assert (len(codes), codes[0].partition(".")[0]) == (2, first)
        page.keyboard.press("Escape")


def test_plus_zooms_while_hovering_and_a_drag_beside_a_pinned_tooltip_too(page):
    page.set_content(f'<div id="line">{graphic_of(latency()).output()}</div>')
    panel = panel_of(page, "line")
    assert not page.locator(".zooming small").is_visible()  # this screen has no keys
    page.mouse.move(*point_in(panel, 0.8))
    page.keyboard.press("+")
    assert seconds_shown(page, "line", 100) == pytest.approx([40, 90], abs=1)
    page.keyboard.press("-")
    page.mouse.click(*point_in(panel, 0.8, 0.1))
    page.mouse.move(*point_in(panel, 0.2, 0.97))
    page.mouse.down()
    page.mouse.move(*point_in(panel, 0.4, 0.97), steps=3)
    page.mouse.up()
    assert seconds_shown(page, "line", 100) == pytest.approx([20, 40], abs=1)


def test_page_without_the_waterfall_offers_no_trace(page):
    panel = panel_of(page, "line")
    page.mouse.click(*point_in(panel, 0.8))
    assert tooltip(page) == ["80 s", "p99: 80 ms"]
    panel.press("Escape")
    assert page.locator("output").count() == 0


def test_finger_zooms_all_charts_over_time_to_the_same_seconds(page):
    panel, session = panel_of(page, "line"), page.context.new_cdp_session(page)
    for kind, across in (("Start", 0.2), ("Move", 0.3), ("Move", 0.4), ("End", None)):
        points = [] if across is None else [dict(zip("xy", point_in(panel, across), strict=True))]
        session.send("Input.dispatchTouchEvent", {"type": f"touch{kind}", "touchPoints": points})
    page.locator("#line").get_by_role("button").wait_for()
    for anchor, length in (("line", 100), ("half", 50), ("strips", 100)):
        assert seconds_shown(page, anchor, length) == pytest.approx([20, 40], abs=0.5)
    labels = page.locator("#half .axis span").all_inner_texts()
    assert len(labels) > 1
    assert all(20 <= float(label.removesuffix(" s")) <= 40 for label in labels)
    assert seconds_shown(page, "dots", 1) == [0, 1]
    page.locator("#strips").get_by_role("button").tap()
    assert seconds_shown(page, "half", 50) == [0, 50]


def test_keyboard_zooms_around_the_selected_point(page):
    for key in ("End", "ArrowLeft", "ArrowLeft", "ArrowLeft", "+"):
        panel_of(page, "line").press(key)
    assert seconds_shown(page, "strips", 100) == pytest.approx([45, 95], abs=0.5)
    panel_of(page, "line").press("Home")
    assert tooltip(page)[0] == "50 s"


def luminance(colour):
    channels = np.array(colour.removeprefix("rgb(").removesuffix(")").split(","), float) / 255
    linear = np.where(channels <= 0.04045, channels / 12.92, ((channels + 0.055) / 1.055) ** 2.4)
    return linear @ [0.2126, 0.7152, 0.0722]


def test_lines_stand_out_in_a_dark_notebook(phone):
    chart = latency()
    colours = [*palette.colours_of("abcde").values(), palette.GREY, *palette.ordered_colours(9)]
    chart = replace(chart, marks=[replace(chart.marks[0], colour=each) for each in colours])
    phone.goto("about:blank")
    phone.set_content(f'<body style="color:#fff">{graphic_of(chart).output()}</body>')
    ground = phone.locator(".fl").evaluate("(e) => getComputedStyle(e).backgroundColor")
    lines = phone.locator(".mark path").evaluate_all(
        "(a) => a.map((e) => getComputedStyle(e).stroke)"
    )
    assert len(lines) == len(colours)
    assert min((luminance(each) + 0.05) / (luminance(ground) + 0.05) for each in lines) >= 3
