"""The notebook of ``foundation-lab new``, and widgets, in a real JupyterLab on this host."""

import os
import re
import subprocess
import sys

import nbformat
import pytest

from tests.cli.running import command_line
from tests.reporting.chromium import CHROMIUM, FLAGS, NEEDS_CHROMIUM

api = pytest.importorskip("playwright.sync_api")

pytestmark = [*NEEDS_CHROMIUM, pytest.mark.timeout(380)]

OPTIONS = (
    "--no-browser",
    "--allow-root",
    "--ip=127.0.0.1",
    "--expose-app-in-browser",
    "--LabApp.news_url=",
    "--LabApp.extension_manager=readonly",
    "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate",
)
IDLE = "window.jupyterapp?.shell.currentWidget?.sessionContext?.kernelDisplayStatus == 'idle'"


@pytest.fixture
def address(tmp_path):
    """The address of a server with the project `shop`, and its query with the token."""
    command_line("new", "shop", folder=tmp_path)
    folders = {f"JUPYTER_{n}_DIR": str(tmp_path / n) for n in ("CONFIG", "DATA", "RUNTIME")}
    with subprocess.Popen(
        [sys.executable, "-m", "jupyterlab", *OPTIONS],
        cwd=tmp_path / "shop",
        env=os.environ | folders,
        stderr=subprocess.PIPE,
        text=True,
    ) as server:
        try:
            found = (re.search(r"(http://127\S+/)lab(\?token=\w+)", line) for line in server.stderr)
            yield next(filter(None, found)).groups()
        finally:
            server.terminate()
            server.communicate()


@pytest.fixture
def page():
    """A page of the browser that may ask nothing of other hosts."""
    outside = []

    def refuse(route):
        outside.append(route.request.url)
        route.abort()

    with api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        page = browser.new_page(viewport={"width": 1300, "height": 3200})
        page.set_default_timeout(150_000)
        page.route(re.compile(r"^https?://(?!127\.0\.0\.1)"), refuse)
        yield page
    assert outside == []


def command(page, name, **arguments):
    page.evaluate("async (x) => { await jupyterapp.commands.execute(...x) }", [name, arguments])


def run_notebook(page, address, name):
    server, token = address
    page.goto(f"{server}lab/tree/{name}{token}")
    page.wait_for_function(IDLE)
    command(page, "notebook:run-all-cells")


def test_new_notebook_runs_follows_the_theme_and_is_readable_untrusted(address, page, tmp_path):
    run_notebook(page, address, "shop.ipynb")
    is_better = page.locator("td:nth-child(2)", has_text="▲")
    better = page.locator(".jp-OutputArea tr", has=is_better)
    better.first.wait_for()
    answer = " ".join(better.all_inner_texts())
    assert "short_queue" in answer
    assert "longer_timeout" not in answer
    page.get_by_label("time", exact=True).press("Home")
    assert page.locator(".clock").inner_text() == "09:00:00"
    command(page, "apputils:change-theme", theme="JupyterLab Dark")
    api.expect(page.locator(".ready").last).to_have_css("color-scheme", "dark", timeout=60_000)
    command(page, "docmanager:save")
    saved = (tmp_path / "shop" / "shop.ipynb").read_bytes()
    (tmp_path / "shop" / "other.ipynb").write_bytes(saved.replace(b"## ", b"### "))
    command(page, "docmanager:open", path="other.ipynb", kernelPreference={"shouldStart": False})
    picture = page.get_by_alt_text("Services of shop over time").filter(visible=True)
    assert picture.evaluate("async (e) => (await e.decode(), e.naturalWidth)") == 900


SLIDER = """
import ipywidgets
from foundation_lab import analytics, lab
from foundation_lab.output import progress
from foundation_lab.reporting import views

progress.DELAY = 0
run = lab.run("first_run", until=2)

@ipywidgets.interact(seed=(1, 3))
def replay(seed=1):
    with progress.Progress("a long run", "seconds") as bar:
        bar.update(1, 2)
    runs = {"first": run, f"seed {seed}": lab.run(run, seed=seed)}
    display(lab.percentiles(runs, by="service"), views.playback(runs[f"seed {seed}"]))
    return lab.plot(runs)
"""

TABS = """
sweep = lab.sweep("first_run", {"services.db.concurrency": [1, 2]}, seeds=2, until=2, workers=1)
tabs = {"sweep": sweep.view(), "explore": views.explore(run), "chart": lab.plot(run)}
outputs = [ipywidgets.Output() for _ in tabs]
for output, shown in zip(outputs, tabs.values()):
    with output:
        display(shown)
"""


def test_charts_and_views_work_inside_widgets(address, page, tmp_path):
    sources = [SLIDER, TABS, "ipywidgets.Tab(outputs, titles=list(tabs))"]
    notebook = nbformat.read(tmp_path / "shop" / "shop.ipynb", as_version=4)
    notebook.cells = list(map(nbformat.v4.new_code_cell, sources))
    nbformat.write(notebook, tmp_path / "shop" / "widgets.ipynb")
    run_notebook(page, address, "widgets.ipynb")

    widget = page.locator(".widget-interact")
    widget.locator(".legendtext", has_text="seed 1").wait_for()
    widget.locator(".noUi-handle").press("ArrowRight")
    widget.locator(".legendtext", has_text="seed 2").wait_for()
    assert widget.locator(".js-plotly-plot").count() == 1
    assert widget.get_by_role("cell", name="seed 2").first.is_visible()
    api.expect(widget.locator("progress")).to_have_count(0)
    assert widget.locator(".widget-html").count() == 1, "a progress bar was shown"
    times = set()
    for key in ("Home", "End"):
        widget.get_by_label("time", exact=True).press(key)
        times.add(widget.locator(".clock").inner_text())
    assert len(times) == 2

    # These outputs were filled before their widget was on the page.
    tabs = page.locator(".jupyter-widget-tab")
    for title, content in {"sweep": ".ready", "explore": ".ready", "chart": ".main-svg"}.items():
        tabs.get_by_role("tab", name=title).click()
        tabs.locator(content).filter(visible=True).first.wait_for()
    command(page, "apputils:change-theme", theme="JupyterLab Dark")
    for shown in (widget.locator(".ready"), widget.locator(".js-plotly-plot")):
        api.expect(shown).to_have_css("color-scheme", "dark", timeout=60_000)
