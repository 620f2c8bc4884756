"""Content and isolation of the HTML report. Seed 7; the recordings in `worlds` use seed 11."""

import base64
import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path

import msgspec
import numpy as np
import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import formats, lab
from foundation_lab.charts.page.graphic import in_script
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import summarise, write_report
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events as e
from foundation_lab.units.formatting import duration_text
from tests.analytics import kinds
from tests.recording.sessions.teams import votes
from tests.reporting.pages import ATTACK, Page, read_table, render
from tests.reporting.worlds import Script, checkout_under_outage, play

MEGABYTE = 1_000_000


@pytest.fixture(scope="module")
def shop() -> Recording:
    return checkout_under_outage()


@pytest.fixture(scope="module")
def html(shop: Recording) -> str:
    return render(shop)


@pytest.fixture(scope="module")
def page(html: str) -> Page:
    return Page(html)


def test_saved_recording_gives_the_same_page(shop: Recording, html: str, tmp_path: Path) -> None:
    shop.save(tmp_path / "run")
    written = write_report(Recording.load(tmp_path / "run"), tmp_path / "deep" / "report.html")
    assert written.read_bytes() == html.encode()
    assert written.stat().st_size < 1.6 * MEGABYTE
    assert sorted(path.name for path in tmp_path.iterdir()) == ["deep", "run"]
    assert list(written.parent.iterdir()) == [written]


def test_page_shows_the_run_and_its_key_figures(shop: Recording, page: Page) -> None:
    for expected in (
        "checkout-under-outage",
        f"seed {shop.facts.seed}",
        "12:00:00 to 13:00:00",
        "34,154",
        shop.digest,
        "complete",
    ):
        assert expected in page.text
    for heading in ("Requests by client", "Durations by service", "Errors", "Faults", "Alerts"):
        assert heading in page.text


def test_first_screen_has_the_answer_and_the_overview(shop: Recording, html: str) -> None:
    page = BeautifulSoup(html, "html.parser")
    assert [each["id"] for each in page.select("section")[:2]] == ["answer", "overview"]
    shown = {row["stream"]: (row["count"], row["p99"]) for row in read_table(html, "totals")}
    rows = lab.percentiles(shop).frame.select("stream", "count", "p99").rows()
    assert shown == {stream: (f"{count:,}", duration_text(p99)) for stream, count, p99 in rows}


def test_page_draws_latency_once_and_folds_what_only_a_programmer_needs(
    shop: Recording, html: str
) -> None:
    page = BeautifulSoup(html, "html.parser")
    assert len([each for each in page.select("#overview b") if each.text == "p99 latency"]) == 1
    appendix = page.select_one("details.appendix").extract()
    assert not appendix.has_attr("open")
    assert [each["id"] for each in page.select("section[id]")] == [
        "answer",
        "overview",
        "evidence",
        "effects",
        "totals",
        "reading",
    ]
    assert [each["id"] for each in appendix.select("section[id]")] == [
        "details",
        "anomalies",
        "trends",
        "correlations",
        "method",
        "clients",
        "periods",
        "usage",
        "durations",
        "errors",
        "faults",
        "alerts",
        "sessions",
        "agents",
        "services",
        "breakers",
        "pools",
        "backends",
        "retries",
        "limiters",
        "notifiers",
        "events",
        "playback",
        "chart-coordination",
        "chart-incidents",
        "one-session",
        "explore",
        "again",
    ]
    assert "2026-01-31" in page.text.partition("What went wrong")[0]
    for detail in ("Slowest request", "request.finished"):
        assert detail in appendix.text
        assert detail not in page.select_one("main").text


def test_charts_and_tables_show_the_wall_clock(shop) -> None:
    began = shop.clock.text(summarise(shop).faults[0].start)
    page = BeautifulSoup(render(shop), "html.parser")
    assert began in page.select_one("#faults").text
    assert "12:30" in page.select_one("#overview .axis").text


def test_page_refers_to_no_other_file(page: Page) -> None:
    for tag, attributes in page.elements:
        assert "src" not in attributes, tag
        assert not (attributes.get("href") or "#").partition("#")[0], tag


def test_security_policy_allows_only_the_script_of_the_page(page: Page) -> None:
    policy = next(a["content"] for tag, a in page.elements if "http-equiv" in a) or ""
    running = [
        script
        for script, attributes in zip(
            page.scripts, [a for tag, a in page.elements if tag == "script"], strict=True
        )
        if attributes.get("type") != "application/json"
    ]
    hashes = [base64.b64encode(hashlib.sha256(s.encode()).digest()).decode() for s in running]
    assert len(running) == 1
    assert re.findall(r"'sha256-([^']+)'", policy) == hashes
    assert policy.startswith("default-src 'none'; script-src 'sha256-")
    assert "unsafe-inline" not in policy.partition("style-src")[0]
    assert "http" not in policy


def test_page_embeds_only_the_data_of_its_figures(shop: Recording) -> None:
    page = BeautifulSoup(render(shop, appendix=False), "html.parser")
    timeline, waterfalls = page.select("[type$=json]")
    assert timeline.find_parent("section")["id"] == "overview"
    assert '"waterfalls"' in waterfalls.string


def test_names_from_a_recording_are_escaped(page: Page) -> None:
    odd = Page(render(checkout_under_outage(odd=ATTACK), title=f"Title {ATTACK}"))
    assert {tag for tag, _ in odd.elements} == {tag for tag, _ in page.elements}
    assert len(odd.scripts) == len(page.scripts)
    assert odd.scripts[-1] == page.scripts[-1]
    assert f"payments{ATTACK}" in odd.text
    assert f"Title {ATTACK}" in odd.text


def test_json_in_a_script_has_the_same_value_and_no_markup() -> None:
    text = json.dumps(["</script>", "<!--", "a & b", "\u2028\u2029"], ensure_ascii=False)
    safe = in_script(text)
    assert json.loads(safe) == json.loads(text)
    assert not set("<>&\u2028\u2029") & set(safe)


def test_empty_recording_has_a_page() -> None:
    page = Page(render(Simulation(seed=7).recording))
    assert "This recording has no requests, messages" in page.text
    assert "svg" not in {tag for tag, _ in page.elements}


def test_page_of_a_partial_recording_shows_its_end_and_error(shop: Recording) -> None:
    facts = msgspec.structs.replace(shop.facts, status="failed", error="DeadlockError: <stuck>")
    page = Page(render(Recording(shop._parts, facts)))
    assert "is partial: it ends at 13:00:00, with DeadlockError: <stuck>." in page.text
    assert any(a.get("class") == "caution" for _, a in page.elements)


def test_page_shows_the_command_that_reproduces_a_scenario() -> None:
    recording = play([], until=1.0)
    facts = msgspec.structs.replace(recording.facts, scenario={"name": "<tiny>", "seed": 7})
    recording = Recording(recording._parts, facts)
    page = Page(render(recording))
    assert "foundation-lab reproduce RECORDING" in page.text
    assert '"name": "<tiny>"' in page.text
    better = Page(render(recording, command="foundation-lab run tiny.yaml --seed 7"))
    assert "foundation-lab run tiny.yaml --seed 7" in better.text
    assert "RECORDING" not in better.text


def test_page_starts_with_the_description_of_the_scenario() -> None:
    recording = play([], until=1.0)
    scenario = {"name": "tiny", "description": "Is 1 < 2?\n", "seed": 7}
    facts = msgspec.structs.replace(recording.facts, scenario=scenario)
    page = render(Recording(recording._parts, facts))
    assert "<p>Is 1 &lt; 2?</p>" in page


def test_page_of_a_python_model_explains_how_to_reproduce_it() -> None:
    page = Page(render(play([], until=1.0)))
    assert "Run it again with seed 7" in page.text
    assert "RECORDING" not in page.text


def test_size_of_the_page_is_limited() -> None:
    script: Script = []
    for n in range(1_200):
        name = f"service-{n}-{'x' * 40}"
        script.append(
            (0.0, e.service.Started(name, "circuit_breaker", f"circuit_breaker:{name}:0"))
        )
        script.append((1.0 + n, e.circuit_breaker.StateChange(name, "closed", "open", "odd")))
        script.append((1.0 + n, e.fault.Injected(name, f"f{n}", "outage", {"share": 0.5})))
        script.append((1.0 + n, e.alert.Firing(name, f"a{n}", "key", "critical", 1.0)))
    text = render(play(script, until=2_000.0))
    page = Page(text)
    assert len(text.encode()) < 1.6 * MEGABYTE
    assert "First 200 of 1,200 rows." in page.text


def test_report_overwrites_only_earlier_reports(tmp_path: Path) -> None:
    recording = play([], until=1.0)
    target = write_report(recording, tmp_path / "report.html", title="old")
    write_report(recording, target, title="new")
    assert "<title>new</title>" in target.read_text(encoding="utf-8")
    target.write_text("<html>my own page")
    with pytest.raises(FileExistsError, match=r"report\.html is not a report, so it will not be"):
        write_report(recording, target)
    assert target.read_text() == "<html>my own page"
    with pytest.raises(IsADirectoryError, match=r"a file, such as .*/report\.html"):
        write_report(recording, tmp_path)


def test_failed_report_keeps_the_earlier_one(tmp_path: Path, monkeypatch) -> None:
    target = write_report(play([], until=1.0), tmp_path / "report.html")
    old = target.read_bytes()
    monkeypatch.setattr("foundation_lab.documents.page.render", lambda *_: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        write_report(play([(0.5, e.request.Finished("web", "ok", None, 0.1))], until=1.0), target)
    assert target.read_bytes() == old
    assert list(tmp_path.iterdir()) == [target]


def test_importing_the_package_does_not_import_heavy_dependencies() -> None:
    heavy = {"plotly", "xlsxwriter", "pandas", "simpy", "scipy"}
    program = f"import sys, foundation_lab.reporting; print(sorted({heavy} & {{*sys.modules}}))"
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=60
    )
    assert done.stdout.strip() == "[]"


def test_report_with_charts_does_not_import_plotly(tmp_path: Path) -> None:
    program = (
        "import sys; from foundation_lab import lab; "
        f"page = lab.run('first_run', until=1).report({str(tmp_path / 'r.html')!r}); "
        "print(b'id=\"overview' in page.read_bytes(), 'plotly' in sys.modules)"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=60
    )
    assert done.stdout.split() == ["True", "False"]


def test_page_shows_objectives_first() -> None:
    recording = play([(1.0, e.request.Finished("web", "ok", None, 0.25))], until=2.0)
    objectives = [
        {"client": "web", "metric": "p99", "at_least": None, "at_most": 0.2},
        {"client": "web", "metric": "success", "at_least": 0.9, "at_most": None},
    ]
    facts = msgspec.structs.replace(recording.facts, scenario={"objectives": objectives})
    page = BeautifulSoup(render(Recording(recording._parts, facts)), "html.parser")
    rows = [[cell.text for cell in row.select("td")] for row in page.select("#objectives tbody tr")]
    assert "250 ms" in page.section.select_one(".verdict").text.replace("\xa0", " ")
    assert [row[1:3] for row in rows] == [["250 ms", "missed"], ["100 %", "met"]]


def parts_of(recording: Recording) -> tuple[list[str], list[str], list[str]]:
    """Return figures of the first stream, and the anchors above the appendix and within it."""
    page = BeautifulSoup(render(recording), "html.parser")
    appendix = page.select_one("details.appendix").extract()
    row = read_table(str(page), "totals")[0]
    figures = [row[name] for name in ("stream", "count", "error rate", "p99") if name in row]
    anchors = ([each["id"] for each in part.select("section[id]")] for part in (page, appendix))
    return figures, *anchors


def test_page_of_requests_marks_failures_and_folds_the_table_of_an_only_client() -> None:
    ends = [
        (n + 1.0, e.request.Finished("web", "error" if n < 2 else "ok", None, 0.1))
        for n in range(8)
    ]
    assert parts_of(play(ends, until=10.0)) == (
        ["web", "8", "25 %", "100 ms"],
        ["answer", "overview", "evidence", "totals", "reading"],
        [
            "details",
            "anomalies",
            "trends",
            "correlations",
            "method",
            "clients",
            "events",
            "playback",
            "explore",
            "again",
        ],
    )


def test_page_of_own_events_names_them_and_claims_no_success() -> None:
    sim = Simulation()
    sim.run(until=2)
    sim.telemetry.emit("shop.sold", {"duration": 1})
    assert parts_of(sim.recording) == (
        ["shop.sold", "1", "—", "1 s"],
        ["answer", "overview", "totals", "reading"],
        ["details", "anomalies", "trends", "correlations", "events", "again"],
    )


def test_page_of_agents_or_of_resources_opens_with_the_overview_too() -> None:
    _, body, appendix = parts_of(votes(until=10)[0].recording)
    assert body == ["answer", "overview", "evidence", "totals", "reading"]
    assert "chart-coordination" in appendix
    _, body, appendix = parts_of(kinds.simpy_model())
    assert body == ["answer", "overview", "evidence", "totals", "reading"]
    assert "breakdown" in appendix
    assert "resources-over-time" not in appendix  # the overview has them


def test_appendix_of_an_import_has_its_requests_with_filters_and_all_routes() -> None:
    routes = "ghijklmnopqrst"
    rows = {
        "time": np.arange(5 * len(routes)) + 0.5,
        "duration": 0.1,
        "path": [f"/{each}" for each in routes] * 5,
    }
    page = BeautifulSoup(render(formats.read_calls(pl.DataFrame(rows), unit="s")), "html.parser")
    assert "/s" in str(page.select_one(".appendix #explore"))
    assert len(page.select(".appendix #routes tbody tr")) == len(routes)


def test_overview_counts_what_has_not_ended_and_invents_no_latency() -> None:
    failed = (1.0, e.request.Finished("web", "error", None, 0.1))
    figures, _, _ = parts_of(play([*[(0.0, e.request.Started("web"))] * 3, failed], until=2.0))
    assert figures == ["web", "3", "33.3–100 %", "at least 2 s"]  # the two others may still succeed
    untimed = formats.read_calls(pl.DataFrame({"time": [1.0, 2.0], "status": 200}), duration="none")
    assert parts_of(untimed)[0][-1] == "—"
