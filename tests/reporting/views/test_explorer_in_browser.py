"""The explorer in Chromium: its selections, its waterfalls, and the code that it offers."""

import re

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.analytics.waterfalls.waterfall import waterfall
from foundation_lab.documents.blocks import Figure
from foundation_lab.documents.page import render
from foundation_lab.reporting import views, write_report
from foundation_lab.reporting.views.examples import windows_of
from foundation_lab.units.formatting import duration_text
from tests.analytics.waterfalls.reading import drawn
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS, NEEDS_CHROMIUM
from tests.reporting.pages import ATTACK
from tests.reporting.views.reading import pasted
from tests.reporting.views.recordings import shop
from tests.reporting.worlds import imported_incident, incident

pytestmark = NEEDS_CHROMIUM

OPEN_ALL = """(panel) => Array.from({length: 61}).flatMap(() => {
  for (const key of ["ArrowRight", "Enter"]) {
    panel.dispatchEvent(new KeyboardEvent("keydown", {key}));
  }
  return [...document.querySelectorAll("output button")].map((offer) => {
    offer.click();
    return document.querySelector(".sheet .outcome").textContent;
  });
})"""
P99 = "#overview .panel[aria-label*='p99']"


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
def other_reports(tmp_path_factory):
    """Return reports without an explorer. The two runs have the same ids, but other times."""

    def run(seconds):
        sim = fl.Simulation(1)
        db = fl.Backend(sim, "db", concurrency=9, service_time=seconds)
        fl.Workload(sim, "web", fl.timestamps([1, 20]), db.request)
        fl.inject(sim, db, fl.Outage(), when=fl.Window(start=10, duration=1))
        return lab.run(sim, until=30)

    folder = tmp_path_factory.mktemp("others")
    return {
        "runs": write_report({"quick": run(1), "slow": run(4)}, folder / "runs.html"),
        "brief": write_report(run(2), folder / "brief.html", appendix=False),
        "sessions": write_report(lab.run("agents_vote", until=15), folder / "sessions.html"),
    }


@pytest.fixture(scope="module")
def browser(report, reports_on_jobs, other_reports):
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
    rows = page.locator(".requests > details")
    rows.evaluate_all("(all) => all.forEach((each) => { each.open = true; })")
    return [re.search("request='(.*?)'", row.locator("code").inner_text())[1] for row in rows.all()]


def selection(page):
    return page.locator(".filter code").inner_text()


def cells(page):
    """Return the colour, the start as a share of the axis, and the row of each run of cells."""
    paths = page.locator(".mark").first.locator("path").all()
    return {
        (path.get_attribute("fill"), float(start), int(row))
        for path in paths
        for start, row in re.findall(r"M([\d.]+) (\d+)", path.get_attribute("d"))
    }


def drag(panel, start, end):
    width = panel.bounding_box()["width"]
    source, target = ({"x": share * width, "y": 20} for share in (start, end))
    panel.drag_to(panel, source_position=source, target_position=target)


def test_report_opens_the_slowest_request_of_any_window(page, payments, report):
    page.goto(report.as_uri())
    successes = payments.requests.filter(outcome="ok", client="buyers").sort("duration")
    windows = lab.overview(payments).series["start"].unique().sort()
    window = windows.search_sorted(successes["start"], "right").alias("window")
    slowest = successes.with_columns(window).unique("window", keep="last").sort("start")
    panel = page.locator(P99).first
    panel.press("Home")
    for name in slowest["correlation_id"]:
        page.keyboard.press("Enter")
        assert name[:8] in page.locator(".sheet .about").inner_text()
        page.keyboard.press("ArrowRight")
    page.keyboard.press("Enter")
    spans = drawn(payments, name).spans
    assert page.locator(".sheet .call > p > b").all_inner_texts() == [each.name for each in spans]
    figures = [text for span in spans for text in span.figures]
    assert page.locator(".sheet .call > span").all_inner_texts() == figures
    assert report.stat().st_size < 450_000


@pytest.mark.parametrize("is_phone", [False, True])
def test_latency_spike_opens_its_waterfall_in_place(browser, payments, report, is_phone):
    size = {"width": 390 if is_phone else 1200, "height": 800}
    with browser.new_page(viewport=size, has_touch=is_phone) as page:
        page.goto(report.as_uri())
        panel = page.locator(P99).first
        panel.scroll_into_view_if_needed()
        top, spike = page.evaluate("scrollY"), {"x": 0.47 * panel.bounding_box()["width"], "y": 5}
        if is_phone:
            panel.tap(position=spike)
            assert page.locator(".sheet").count() == 0
            page.locator("output button").first.tap()
        else:
            panel.click(position=spike)
        slowest = payments.requests.sort("duration")["correlation_id"][-1]
        assert slowest[:8] in page.locator(".sheet").inner_text()
        box = page.locator(".sheet").bounding_box()
        assert 0 <= box["y"] < box["y"] + box["height"] <= 801
        assert page.locator(".sheet").evaluate("(e) => e.scrollWidth <= e.clientWidth")
        page.evaluate("history.back()")
        page.locator(".sheet").wait_for(state="detached")
        assert (page.url, page.evaluate("scrollY")) == (report.as_uri(), top)


def opened_verdicts(page):
    """Step through each chart of p99, and return the verdicts of all that it offers."""
    page.evaluate("document.querySelectorAll('.appendix').forEach((e) => { e.open = true; })")
    verdicts = set()
    for panel in page.locator(".panel[aria-label*='p99']").all():
        verdicts |= {*panel.evaluate(OPEN_ALL)}
    return verdicts


@pytest.mark.parametrize(("seconds", "took"), [(1, {"1 s", "3 s", "4 s"}), (0, {"3 s"})])
def test_waterfall_spans_the_work_that_was_clicked(page, reports_on_jobs, seconds, took):
    page.goto(reports_on_jobs[seconds].as_uri())
    assert {re.search(r"took (\d s)", each)[1] for each in opened_verdicts(page)} == took


@pytest.mark.parametrize(
    ("name", "took"), [("runs", {"1 s", "4 s"}), ("brief", {"2 s"}), ("sessions", {"865 ms"})]
)
def test_report_without_an_explorer_opens_the_work_of_each_run(page, other_reports, name, took):
    page.goto(other_reports[name].as_uri())
    assert {re.search(r"took (\d+ m?s)", each)[1] for each in opened_verdicts(page)} >= took


@pytest.mark.parametrize(("start", "route"), [(24, None), (28, "browse")])
def test_period_lists_its_slowest_requests_or_says_where_it_skips(
    page, payments, report, start, route
):
    page.goto(report.as_uri() + "#explore")
    first, last, only = page.locator("#explore select").all()
    first.select_option(label=f"{start} s")
    last.select_option(label="36 s")
    rows = payments.with_attributes().filter(pl.col("start").is_between(start, 36, "left"))
    if route:
        only.select_option(label=f"route: {route}")
        rows = rows.filter(route=route)
    listed = page.locator(".requests .line > b").all_inner_texts()
    slowest = [duration_text(each) for each in rows["duration"].sort(descending=True)[:8]]
    remark = re.search(r"after the (\d) slowest", page.locator(".count").inner_text())
    count = int(remark[1]) if route else 8
    assert (listed[:count], listed == slowest) == (slowest[:count], not route)
    assert page.locator("#explore code").count() == 0  # its reader has no Python


def test_waterfall_in_an_authors_section_is_laid_out_by_the_page(page, payments):
    page.set_viewport_size({"width": 390, "height": 800})
    chart = waterfall(payments).retitled("Mine")
    page.set_content(render("Trace", [Figure(lambda: chart)], "test"))
    assert page.locator(".call .wait").count() == 3
    assert "Mine" in page.locator(".fl").inner_text()
    assert page.evaluate("document.documentElement.scrollWidth") == 390


def test_code_runs_for_awkward_ids_of_an_unnamed_frame(page):
    name = f"{ATTACK}'\"\\\n😀"
    calls = pl.DataFrame(
        {"correlation_id": [name, "b"], "time": [9.0, 5.0], "duration": [2.0, 1.0]}
    )
    page.set_content(views.explore(calls).page())
    assert "2 s" in pasted(page.locator(".requests code").first.inner_text()).layout.title.text
    assert len(pasted(selection(page))) == 2


def test_explorer_fits_a_phone(page):
    page.set_viewport_size({"width": 390, "height": 800})
    page.set_content(views.explore(incident()).page())
    assert page.evaluate(FLAWS) == []


def test_dragging_selects_the_requests_that_the_filter_returns(page):
    page.set_content(views.explore(incident()).page())
    box = page.locator(".panel").first.bounding_box()
    page.mouse.move(box["x"] + box["width"] * 29 / 90, box["y"] + 20)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] * 11 / 90, box["y"] + 20)
    page.mouse.up()
    code = selection(page)
    requests = pasted(code)
    assert "(10, 30," in code
    assert page.locator(".count").inner_text().startswith(f"of {len(requests)}, of which 0 failed")
    first = page.locator("details:visible").first
    first.evaluate("(e) => { e.open = true; }")
    assert requests.sort("duration")["correlation_id"][-1] in first.locator("code").inner_text()
    page.get_by_label("failed only").check()
    assert page.locator("details:visible").count() == 0


def test_click_on_an_incident_selects_its_period(page):
    recording = imported_incident()
    found = lab.investigate(recording)
    page.set_content(views.explore(recording).output())
    whole = selection(page)
    page.locator(".incidents button").first.press("Enter")
    bounds = re.search(r"between\(([\d.]+), ([\d.]+)", selection(page))
    assert tuple(map(float, bounds.groups())) == pytest.approx((found.start, found.end), abs=2)
    assert page.locator(".incidents .chosen").count() == 1
    page.locator("tr.chosen").click()
    assert selection(page) == whole


def test_filter_shows_the_requests_that_its_line_of_python_returns(page):
    recording = shop()
    page.set_content(views.explore(recording).page())
    whole = cells(page)
    for index in (2, 3, 5):
        page.locator(".only").select_option(index=index)
        rows = pasted(selection(page))
        failed = (rows["outcome"] != "ok").sum()
        counts = page.locator(".count").inner_text().partition(";")[0]
        assert counts == f"of {len(rows)}, of which {failed} failed"
        listed = listed_ids(page)
        assert set(listed) <= set(rows["correlation_id"])
        assert len(listed) == 8

    page.locator(".only").select_option(index=2)  # checkouts, which are the slowest
    assert cells(page) == {cell for cell in whole if cell[2] < 6} != whole
    page.locator(".only").select_option(index=0)
    assert cells(page) == whole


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
    assert page.locator(".head .track span").all_inner_texts()[::2] == ["0", "1 s", "2 s", "3 s"]
    assert page.locator(".call:has(.cross) > p").inner_text() == f"{ATTACK[:63]}… error"
    last = rows.filter(has_text="s29")
    assert last.locator(".either").get_attribute("style") == "left: 96.7%; width: 2.9%;"

    page.get_by_role("button", name="and 21 more rows").click()
    assert (rows.count(), page.locator(".others").is_visible()) == (61, False)
    page.get_by_role("button", name="s7", exact=True).press("Enter")
    assert (rows.count(), page.locator(".others").inner_text()) == (60, "and 1 more row")
    for count, is_open in ((1, "false"), (31, "true")):
        page.get_by_role("button", name="web").click()
        assert (rows.count(), rows.first.locator("button").get_attribute("aria-expanded")) == (
            count,
            is_open,
        )


def test_tooltip_counts_the_requests_of_the_filter(page):
    page.set_content(views.explore(shop()).page())
    page.locator(".only").select_option(index=2)  # checkouts: two of the first five requests
    page.locator(".panel").first.press("Home")
    assert page.locator("output span").inner_text() == "2 started, of which 1 failed"


def test_failed_only_draws_the_failures_instead_of_the_successes(page):
    page.set_content(views.explore(incident()).page())
    page.get_by_label("failed only").check()
    colours, starts, _ = zip(*cells(page), strict=True)
    first = incident().requests.filter(pl.col("outcome") != "ok")["start"].min()
    assert set(colours) == {"var(--bad)"}
    assert 90 * min(starts) == pytest.approx(first, abs=windows_of(incident()).width)


def test_outputs_of_a_notebook_do_not_share_their_selection(page):
    page.set_content(2 * views.explore(incident()).output())
    drag(page.locator(".panel").first, 11 / 90, 29 / 90)
    lines = page.locator(".filter code").all_inner_texts()
    assert ["is_between" in line for line in lines] == [True, False]


def test_request_lists_the_events_that_led_to_its_end_with_faults_in_bold(page, report):
    page.goto(report.as_uri() + "#explore")
    events = page.locator(".requests li")
    page.locator(".causes summary").click()
    assert events.first.inner_text() == "0 s: buyers request.started"
    assert events.locator("b").all_inner_texts() == ["payments fault.struck"]
