"""A recording in a notebook shows its answer and main figures, as the terminal writes them."""

import html
import re

import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import Simulation, formats, lab
from foundation_lab.alerting import AlertRule, backtest_series
from foundation_lab.analytics.overview import observing
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.run_report import cell, tables as table_sections
from foundation_lab.telemetry.events.request import Finished
from tests.reporting.pages import read_table, render, table_rows
from tests.reporting.worlds import play


def text_of(value):
    text = re.sub(r"(?s)<(style|script).*?</\1>|<[^>]+>", " ", value._repr_html_())
    return " ".join(html.unescape(text).split())


def log(path="/cart"):
    """Return 400 requests in 100 s, of which every fourth fails; the others take 250 ms."""
    rows = {
        "time": [1_772_445_600.25 + n * 99.75 / 399 for n in range(400)],
        "duration_ms": 250,
        "path": [path, path, "/users/17", "/pay"] * 100,
        "status": [200, 200, 200, 500] * 100,
    }
    return formats.read_calls(pl.DataFrame(rows))


def test_an_import_shows_its_answer_figures_and_routes():
    text = text_of(log())
    assert "25 % of 400 requests failed" in text
    assert "400 25 % 3/s 250 ms 250 ms 250 ms" in text
    assert re.search(r"/users/\{id\} \S+ 100 0 % 250 ms 250 ms", text)


def test_an_import_shows_nothing_that_only_a_simulation_has():
    recording = log()
    headings = " ".join(read_table(render(recording), "clients")[0])
    for text in (text_of(recording), headings):
        assert not re.search(
            r"seed|virtual|complete|count error rate in flight|\bsent|started", text
        )
    assert "2026-03-02 10:00:00 to 10:01:40 UTC" in text_of(recording)


def test_a_run_states_what_its_fault_did():
    text = text_of(lab.run("breaker_flapping", until=120))
    assert "search errors (from 60 s) caused" in text
    assert "120 s simulated" in text


def test_text_from_files_stays_text():
    page = log("/<script>$x$</script>")._repr_html_()
    assert "<script>$x$" not in page
    assert "/&lt;script&gt;$x$" in page


def test_a_large_recording_is_not_investigated(monkeypatch):
    monkeypatch.setattr(cell, "MOST_IMPORTED_EVENTS", 399)
    monkeypatch.delattr(cell, "blocks_of")
    text = text_of(log())
    assert "75 %" in text
    assert "lab.investigate(recording)" in text
    monkeypatch.setattr(cell, "MOST_REQUESTS", 399)
    assert "75 %" not in text_of(log())


def test_a_damaged_recording_shows_the_error_instead_of_raising(tmp_path):
    folder = log().save(tmp_path / "log")
    recording = Recording.load(folder)
    (folder / "spine.parquet").write_bytes(b"cut")
    assert "No summary: InvalidRecording" in text_of(recording)


def test_an_empty_recording_says_so():
    assert "This recording has no requests, messages" in text_of(Simulation().recording)


@pytest.mark.parametrize(
    ("expression", "fired"), [("typo > 1", "0 alerts"), ("absent(typo)", "1 alert")]
)
def test_alerts_show_the_notes_on_their_rules_whether_or_not_one_fired(expression, fired):
    rules = [AlertRule("A", expression), AlertRule("B", "other_typo > 1")]
    text = text_of(backtest_series([], rules, until=60))
    assert f"{fired} of 2 rules fired" in text
    assert "other_typo" in text


def test_a_large_run_shows_its_fault_table_and_only_omits_the_folded_tables(monkeypatch):
    assert cell.MOST_EVENTS >= 1_000_000
    monkeypatch.setattr(table_sections, "MOST_DETAILED_EVENTS", 0)
    monkeypatch.setattr(cell, "MOST_REPEATED_EVENTS", 0)
    text = text_of(lab.run("library_outage", until=130))
    assert "db outage, from 120 s readers 0 % → 100 %" in text
    assert "Whole run stream count" in text
    assert "Circuit breakers" not in text


def test_a_run_without_faults_lists_each_stream_once():
    run = play([(1, Finished(name, "ok", None, 0.5)) for name in ("web", "app")], until=2)
    rows = table_rows(BeautifulSoup(run._repr_html_(), "html.parser"))
    assert [[row[0] for row in rows].count(name) for name in ("web", "app")] == [1, 1]


def test_only_a_small_run_has_the_timeline_but_a_large_one_has_the_same_verdict(monkeypatch):
    small = lab.run("first_run", until=2)
    assert "<script" in small._repr_html_()
    monkeypatch.setattr(cell, "MOST_CHARTED_EVENTS", len(small) - 1)
    monkeypatch.delattr(observing, "component_tracks")
    large = lab.run("first_run", until=2)
    assert "<script" not in large._repr_html_()
    assert (
        text_of(large).split(" Failed requests")[0] == text_of(small).split(" Failed requests")[0]
    )
