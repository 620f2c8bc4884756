"""The answer states the totals that a file has, and no success that it lacks."""

import re

import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import formats, lab
from foundation_lab.investigation.request_totals import totals_of
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from foundation_lab.reporting.views.latencies import explore
from tests.reporting.pages import render


def answer_to(lines, path):
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")
    recording = formats.read(path)
    return answer(Evidence(recording))


@pytest.mark.parametrize(
    ("steps", "failing", "ending"),
    [
        ([0, 1, 2, 2], 2, "4 of 20 requests failed (20 %); response times: median 19 s."),
        ([1, 2], 0, "0 of 20 requests failed (0 %); response times: median 19 s."),
        ([1, 2, 0, 3], 2, "10 of 50 requests failed (20 %)."),
    ],
)
def test_history_of_locust_has_its_totals(steps, failing, ending, tmp_path):
    lines = ["Timestamp,Name,Total Request Count,Total Failure Count,Total Median Response Time"]
    for time, n in enumerate(steps, 1_780_000_000):
        lines += [f"{time},Aggregated,{10 * n},{failing * n},19000", f"{time},/cart,{n},0,5"]
    found = answer_to(lines, tmp_path / "history.csv")
    assert found.card.headline.endswith(ending)
    assert found.is_trouble == bool(failing)


def test_counters_give_their_increase(tmp_path):
    rates = {
        'requests_total{code="200"}': 9,
        'requests_total{code="503"}': 1,
        "request_duration_seconds_count": 10,
        "request_duration_seconds_sum": 2,
    }
    lines = [
        f"http_{name} {rate * step} {1000 * time}"
        for name, rate in rates.items()
        for time, step in enumerate([7, 8, 1, 2], 1_780_000_000)
    ]
    found = answer_to(lines, tmp_path / "metrics.txt")
    assert found.card.headline.endswith(
        "3 of 30 requests failed (10 %); response times: mean 200 ms."
    )


def test_unknown_outcomes_are_no_success():
    rows = pl.select(time=pl.int_range(800) / 2, duration=0.04, service=pl.int_range(800) % 2)
    recording = formats.read_calls(rows.with_columns(path=pl.format("/a{}", "service")), unit="s")
    page = BeautifulSoup(render(recording), "html.parser")
    assert "name it with outcome=" in page.select_one("#answer").text
    assert not any(each in page.text for each in ("Success rate", "succeeded", "an outage"))
    assert " %" not in page.select_one("#totals table").extract().text
    assert not {"success", "ok", "error rate"} & {each.text for each in page.select("th")}
    assert "ok" not in page.stripped_strings
    assert "of which 0 failed" not in page.text
    assert "failures are unknown" in explore(recording).body
    assert "unknown" in recording._repr_html_()
    assert not re.search(r"100\s%|\bok\b", recording._repr_html_())
    assert "It is unknown how many" in str(lab.investigate(recording.between(10, 390)))


@pytest.mark.parametrize(("last", "expected"), [(7, None), (8, ("http_requests_total", 1, 1, {}))])
def test_a_counter_that_stands_still_has_not_restarted(last, expected, tmp_path):
    lines = [
        f'http_requests_total{{code="500"}} {value} {1000 * time}\n'
        for time, value in enumerate([7, 7, last], 1_780_000_000)
    ]
    path = tmp_path / "metrics.txt"
    path.write_text("".join(lines), encoding="utf-8")
    assert totals_of(formats.read(path)) == expected


def test_the_totals_of_a_load_test_may_have_a_single_request(tmp_path):
    lines = ["Timestamp,Name,Total Request Count,Total Failure Count"]
    lines += [f"{1_780_000_000 + n},Aggregated,{n},{n}" for n in (0, 1)]
    assert "1 of 1 request failed" in answer_to(lines, tmp_path / "history.csv").card.headline


def test_failures_are_a_lower_bound_if_one_file_has_no_outcomes(tmp_path):
    rows = pl.DataFrame({"time": [1, 2, 3], "duration_ms": 5})
    rows.write_csv(tmp_path / "a.csv")
    rows.with_columns(status=pl.Series([500, 200, 500])).write_csv(tmp_path / "b.csv")
    recording = formats.read(tmp_path / "a.csv", tmp_path / "b.csv")
    assert "at least 2 failed" in answer(Evidence(recording)).card.headline


def test_totals_follow_an_incident_in_the_metrics(tmp_path):
    lines = ["Timestamp,Name,Total Request Count,Total Failure Count,latency_p99"]
    for n in range(121):
        latency = 900 if 60 < n < 80 else 9 + n % 3
        lines.append(f"{1_780_000_000 + 10 * n},Aggregated,{n},0,{latency}")
    found = answer_to(lines, tmp_path / "history.csv")
    assert found.is_trouble
    assert re.search(r"20:36:50.* 0 of 120 requests failed", found.card.headline)
