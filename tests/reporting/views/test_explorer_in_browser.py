"""The explorer in Chromium: its selections, its waterfalls, and the code that it offers."""

import re

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.reporting import views, write_report
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS, NEEDS_CHROMIUM
from tests.reporting.pages import ATTACK
from tests.reporting.views.reading import opacities, parsed, pasted
from tests.reporting.views.recordings import burst, shop
from tests.reporting.worlds import imported_incident, incident

pytestmark = NEEDS_CHROMIUM

CLICK = """(id) => document.querySelector(".fl-page").dispatchEvent(
  new CustomEvent("fl-request", {detail: {id}}))"""
IS_IN_SIGHT = "(e) => Math.floor(e.getBoundingClientRect().top / innerHeight) === 0"


@pytest.fixture(scope="module")
def payments():
    """Simulated before the browser starts, whose event loop then runs in this thread."""
    incident(), imported_incident()
    return lab.run("slow_payments")


@pytest.fixture(scope="module")
def report(payments, tmp_path_factory):
    return write_report(payments, tmp_path_factory.mktemp("explorer") / "report.html")


@pytest.fixture(scope="module")
def reports_on_jobs(tmp_path_factory):
    """Return reports on one request that takes 1 s or no time, and then queues a job of 3 s."""

    def model(seed=1, seconds=1):
        sim = fl.Simulation(seed)
        jobs = fl.Queue(sim, "jobs")
        fl.Consumer(sim, "worker", jobs, lambda _: sim.sleep(3))

        def submit():
            yield seconds
            yield from jobs.publish("job")

        fl.Workload(sim, "web", fl.timestamps([1]), submit)
        return sim

    folder = tmp_path_factory.mktemp("jobs")
    runs = {seconds: lab.run(model, until=10, overrides={"seconds": seconds}) for seconds in (0, 1)}
    return {seconds: run.report(folder / f"{seconds}.html") for seconds, run in runs.items()}


@pytest.fixture(scope="module")
def browser(report, reports_on_jobs):
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)


@pytest.fixture
def page(browser):
    opened, problems = browser.new_page(offline=True), []
    opened.on("console", lambda message: problems.append(message.text))
    opened.on("pageerror", lambda error: problems.append(error.message))
    yield opened
    opened.close()
    assert problems == []


def listed_ids(page):
    """Open each listed request, and return the ids in their lines of Python."""
    rows = page.locator(".requests details")
    rows.evaluate_all("(all) => all.forEach((each) => { each.open = true; })")
    return [
        re.search('request="(.*?)"', row.locator(".code").input_value())[1] for row in rows.all()
    ]


def drag(panel, start, end):
    width = panel.bounding_box()["width"]
    source, target = ({"x": share * width, "y": 20} for share in (start, end))
    panel.drag_to(panel, source_position=source, target_position=target)


def test_report_opens_the_slowest_request_of_any_window_of_any_stream(page, payments, report):
    page.goto(report.as_uri())
    successes = payments.requests.filter(outcome="ok").sort("duration")
    windows = lab.overview(payments).series["start"].unique().sort()
    window = windows.search_sorted(successes["start"], "right").alias("window")
    slowest = successes.with_columns(window).unique(["client", "window"], keep="last")
    for name in slowest["correlation_id"]:
        page.evaluate(CLICK, name)
        assert page.evaluate("document.querySelector('.requested .call') !== null"), name
    pinned = page.locator(".requested")
    assert 0 <= pinned.bounding_box()["y"] < page.viewport_size["height"]
    figure = pasted(pinned.locator(".code").input_value())
    assert pinned.locator("summary b").inner_text() in figure.layout.title.text
    names = pinned.locator(".call > :first-child").all_text_contents()
    assert names == list(figure.layout.yaxis.ticktext)
    assert report.stat().st_size < 450_000


@pytest.mark.parametrize("width", [1200, 390])
def test_click_on_a_latency_spike_opens_its_waterfall(page, payments, report, width):
    page.set_viewport_size({"width": width, "height": 800})
    page.goto(report.as_uri())
    panel = page.locator("#overview .panel:below(:text('p99 and p50'))").first
    panel.click(position={"x": 0.47 * panel.bounding_box()["width"], "y": 10})
    slowest = payments.requests.sort("duration")["correlation_id"][-1]
    assert slowest in page.locator(".requested").inner_text()
    page.wait_for_function(IS_IN_SIGHT, arg=page.locator(".requested .call").first.element_handle())


@pytest.mark.parametrize(
    ("seconds", "stream", "widths"),
    [(1, "web", [100, 0]), (1, "jobs", [25, 75]), (0, "jobs", [0, 100])],
)
def test_waterfall_spans_the_latency_that_was_clicked(
    page, reports_on_jobs, seconds, stream, widths
):
    page.goto(reports_on_jobs[seconds].as_uri())
    panels = page.locator("#overview .cell:has-text('p99 and p50') .panel")
    panel = panels.nth(["web", "jobs"].index(stream))
    panel.press("Home")
    for _ in range(60):
        if page.locator("output small").count():  # this window has a request
            break
        panel.press("ArrowRight")
    panel.press("Enter")
    bars = page.locator(".requested .call i")
    first, *_, last = bars.evaluate_all("(all) => all.map((e) => parseFloat(e.style.width))")
    assert [first, last] == widths


def test_request_that_a_report_lacks_has_code_that_draws_it(page, payments, report):
    page.goto(report.as_uri())
    fastest = payments.requests.sort("duration").filter(outcome="ok")["correlation_id"][0]
    page.evaluate(CLICK, fastest)
    assert page.locator(".requested .call").count() == 0
    drawn = pasted(page.locator(".requested .code").input_value())
    assert drawn.to_json() == lab.plot(payments, request=fastest).to_json()


@pytest.mark.parametrize(("start", "route"), [(42, None), (28, "browse")])
def test_period_lists_the_slowest_request_that_started_in_it(page, payments, report, start, route):
    page.goto(report.as_uri() + "#explore")
    first, last, only = page.locator("#explore select").all()
    first.select_option(label=f"{start} s")
    last.select_option(label="52 s")
    rows = payments.with_attributes().filter(pl.col("start").is_between(start, 52, "left"))
    if route:
        only.select_option(label=f"route: {route}")
        rows = rows.filter(route=route)
    listed = listed_ids(page)
    assert (len(listed), listed[0]) == (8, rows.sort("duration")["correlation_id"][-1])
    assert set(listed) <= set(rows["correlation_id"])


def test_code_runs_for_awkward_ids_of_an_unnamed_frame(page):
    name = f"{ATTACK}'\"\\\n😀"
    calls = pl.DataFrame(
        {"correlation_id": [name, "b"], "time": [9.0, 5.0], "duration": [2.0, 1.0]}
    )
    page.set_content(views.explore(calls).page())
    assert "2 s" in pasted(page.locator(".code").input_value()).layout.title.text
    assert len(pasted(page.locator(".filter").input_value())) == 2


def test_explorer_fits_a_phone(page):
    page.set_viewport_size({"width": 390, "height": 800})
    page.set_content(views.explore(incident()).page())
    assert page.evaluate(FLAWS) == []


def test_dragging_selects_the_requests_that_the_filter_returns(page):
    page.set_content(views.explore(incident()).page())
    box = page.locator(".select").first.bounding_box()
    page.mouse.move(box["x"] + box["width"] * 29 / 90, box["y"] + 20)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] * 11 / 90, box["y"] + 20)
    page.mouse.up()
    code = page.locator(".filter").input_value()
    requests = pasted(code)
    assert "(10, 30," in code
    assert page.locator(".count").inner_text().startswith(f"of {len(requests)}, of which 0 failed;")
    first = page.locator("details:visible").first
    first.locator("summary").press("Enter")
    assert requests.sort("duration")["correlation_id"][-1] in first.locator(".code").input_value()
    page.get_by_label("failed only").check()
    assert page.locator("details:visible").count() == 0


def test_click_on_an_incident_selects_its_period(page):
    recording = imported_incident()
    found = lab.investigate(recording)
    page.set_content(views.explore(recording).output())
    whole = page.locator(".filter").input_value()
    page.locator(".timeline button").first.press("Enter")
    bounds = re.search(r"between\(([\d.]+), ([\d.]+)", page.locator(".filter").input_value())
    assert tuple(map(float, bounds.groups())) == pytest.approx((found.start, found.end), abs=2)
    assert page.locator(".timeline .chosen").count() == 1
    page.locator("tr.chosen").click()
    assert page.locator(".filter").input_value() == whole


def test_filter_shows_the_requests_that_its_line_of_python_returns(page):
    recording = shop()
    page.set_content(views.explore(recording).page())
    panels = page.locator(".select svg")
    whole = panels.evaluate_all("(all) => all.map((e) => e.innerHTML)")
    for index in (2, 3, 5):
        page.locator(".only").select_option(index=index)
        rows = pasted(page.locator(".filter").input_value())
        failed = (rows["outcome"] != "ok").sum()
        counts = page.locator(".count").inner_text().partition(";")[0]
        assert counts == f"of {len(rows)}, of which {failed} failed"
        listed = listed_ids(page)
        assert set(listed) <= set(rows["correlation_id"])
        assert len(listed) == 8

    page.locator(".only").select_option(index=2)  # checkouts, which are the slowest
    heat = parsed(panels.first.evaluate("(e) => e.outerHTML"))[0]
    drawn = opacities(heat, "busy") > 0
    everything = opacities(parsed(views.explore(recording).body).find(".//svg"), "busy") > 0
    assert (drawn[:6] == everything[:6]).all()
    assert (drawn[:6].any(), drawn[6:].any(), everything[6:].any()) == (True, False, True)
    page.locator(".only").select_option(index=0)
    assert panels.evaluate_all("(all) => all.map((e) => e.innerHTML)") == whole


def long_trace():
    """A request calls 30 services in turn, and each of these calls a database."""
    rows = [("web", "r", None, 0.0, 3000.0, "ok")]
    for n in range(30):
        rows.append((f"s{n}", f"s{n}", "r", n / 10, 60.0 + n, "ok"))
        rows.append((ATTACK, f"d{n}", f"s{n}", n / 10, 1.0, "ok" if n else "error"))
    columns = ["service", "span", "parent", "start", "duration_ms", "outcome"]
    return formats.read_calls(pl.DataFrame(rows, columns, orient="row").with_columns(trace=1))


def test_waterfall_shows_the_main_calls_at_their_times_and_its_rows_fold(page):
    page.set_content(views.explore(long_trace()).page())
    rows = page.locator(".call:visible")
    assert page.locator(".fall .axis span").all_inner_texts() == ["0", "1 s", "2 s", "3 s"]
    assert page.locator(".call.failed").inner_text().split("\n") == [
        ATTACK[:63] + "…",
        "1 ms, error",
    ]
    last = rows.filter(has_text="s29")
    assert last.locator("i").get_attribute("style") == "left: 96.7%; width: 2.9%;"
    assert last.locator("b").count() == 1

    page.get_by_role("button", name="and 21 other calls").click()
    assert (rows.count(), page.locator(".others").is_visible()) == (61, False)
    page.get_by_role("button", name="s7", exact=True).press("Enter")
    assert (rows.count(), page.locator(".others").inner_text()) == (60, "and 1 other call")
    for count, is_open in ((1, "false"), (31, "true")):
        page.get_by_role("button", name="web").click()
        assert (rows.count(), rows.first.locator("button").get_attribute("aria-expanded")) == (
            count,
            is_open,
        )


def test_explorer_says_when_it_lists_only_a_sample(page):
    page.set_content(views.explore(incident()).page())
    page.get_by_label("failed only").check()
    assert "sample" in page.locator(".count").inner_text()
    page.set_content(views.explore(burst()).page())
    assert "sample" not in page.locator(".count").inner_text()


def test_outputs_of_a_notebook_do_not_share_their_selection(page):
    page.set_content(2 * views.explore(incident()).output())
    drag(page.locator(".select").first, 11 / 90, 29 / 90)
    lines = [each.input_value() for each in page.locator(".filter").all()]
    assert ["is_between" in line for line in lines] == [True, False]


def test_request_lists_the_events_that_led_to_its_end_with_faults_in_bold(page, report):
    page.goto(report.as_uri() + "#explore")
    events = page.locator(".requests li")
    assert events.first.inner_text() == "0 s: buyers request.started"
    assert events.locator("b").all_inner_texts() == ["payments fault.struck"]
