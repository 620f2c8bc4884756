"""A Streamlit page, with two users in a real browser."""

import os
import socket
import subprocess
import sys
from urllib.parse import urlsplit

import pytest

from foundation_lab import lab
from tests import downloads
from tests.reporting.chromium import CHROMIUM, FLAGS, NEEDS_CHROMIUM

api = pytest.importorskip("playwright.sync_api")

pytestmark = [*NEEDS_CHROMIUM, pytest.mark.download, pytest.mark.timeout(300)]

# The page needs nothing else that is not installed for the other tests.
PACKAGES = ("streamlit==1.69.0", "itsdangerous")
OPTIONS = (
    "--server.address=127.0.0.1",  # also keeps Streamlit from looking up its external address
    "--browser.serverAddress=127.0.0.1",
    "--browser.gatherUsageStats=false",
    "--server.headless=true",
    "--server.fileWatcherType=none",
    "--global.developmentMode=false",  # the default outside of site-packages is true
)
ONLY_LOOPBACK = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
MEETING = "import threading; both = threading.Barrier(2)"
"""Holds each user's model until the other's has begun, so that the runs are certain to overlap."""

RECIPE = """
import streamlit as st

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson


def shop(seed=1, concurrency=2):
    sim = Simulation(seed=seed, name="shop")
    db = Backend(sim, "db", concurrency=concurrency, service_time=exponential(mean=0.07))
    Workload(sim, "customers", poisson(rate=25), db.request)
    return sim


with st.form("settings"):
    concurrency = st.number_input("Database connections", min_value=2, max_value=20)
    seed = st.number_input("Seed", min_value=1)
    is_submitted = st.form_submit_button("Run")

if is_submitted:
    overrides = {"concurrency": concurrency}
    run = lab.run(shop, seed=seed, overrides=overrides, until=60, progress=False)
    latency = lab.percentiles(run)
    st.dataframe(latency.frame)
    st.plotly_chart(lab.plot(latency))
    st.caption(f"Digest: {run.digest}")
"""


@pytest.fixture
def address(tmp_path):
    downloads.pip("install", *PACKAGES, "--no-deps", "--no-compile", "--target", tmp_path / "site")
    page = RECIPE.replace("    return sim", "    import meeting; meeting.both.wait(); return sim")
    assert page != RECIPE
    (tmp_path / "dashboard.py").write_text(page, encoding="utf-8")
    (tmp_path / "meeting.py").write_text(MEETING, encoding="utf-8")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = ["-um", "streamlit", "run", "dashboard.py", f"--server.port={port}", *OPTIONS]
    with subprocess.Popen(
        [sys.executable, *command],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(tmp_path / "site"), "HOME": str(tmp_path)},
        stdout=subprocess.PIPE,
        encoding="utf-8",
    ) as server:
        try:
            assert any("URL" in line for line in server.stdout)
            yield f"http://127.0.0.1:{port}"
        finally:
            server.kill()


def digest_alone(seed, concurrency):
    names = {"__name__": "dashboard"}
    exec(RECIPE[RECIPE.index("from foundation_lab") : RECIPE.index("with st.")], names)
    overrides = {"concurrency": concurrency}
    return lab.run(names["shop"], seed=seed, overrides=overrides, until=60).digest


def test_two_users_get_the_results_of_their_own_settings(address):
    hosts, pages = set(), {}
    with api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=[*FLAGS, ONLY_LOOPBACK])
        tabs = browser.new_context()  # Streamlit gives each tab a session of its own
        tabs.on("request", lambda request: hosts.add(urlsplit(request.url).hostname))
        for seed, concurrency in ((2, 3), (5, 8)):
            page = pages[seed, concurrency] = tabs.new_page()
            page.set_default_timeout(120_000)
            page.goto(address)
            page.get_by_label("Database connections", exact=True).fill(str(concurrency))
            page.get_by_label("Seed", exact=True).fill(str(seed))
            page.get_by_role("button", name="Run", exact=True).click()
        for settings, page in pages.items():
            shown = page.get_by_text("Digest:").or_(page.get_by_test_id("stException"))
            assert digest_alone(*settings) in shown.inner_text()
            page.locator(".js-plotly-plot .main-svg").first.wait_for()
    assert hosts <= {"127.0.0.1", None}
