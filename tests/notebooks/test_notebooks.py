import gc
import re
import shutil
from base64 import b64decode
from pathlib import Path
from xml.etree import ElementTree as ET

import nbformat
import polars as pl
import pytest
from bs4 import BeautifulSoup
from nbclient.exceptions import CellTimeoutError, DeadKernelError

from docs.notebook_pages import client_for
from foundation_lab.charts.plotly.theme import notebook_style

FOLDER = Path(__file__).parents[2] / "notebooks"
NOTEBOOKS = sorted(FOLDER.glob("*.ipynb"))
FIGURE = "application/vnd.plotly.v1+json"

WITHOUT_SLOW_IMPORT = "__import__('sys').modules['rfc3987_syntax'] = None"
"""Plotly imports nbformat in the kernel; see `tests/conftest.py` for what that costs."""


def executed(path: Path) -> nbformat.NotebookNode:
    """Run a notebook in the current folder; retry once if its kernel died or timed out."""
    for attempt in (1, 2):
        notebook = nbformat.read(path, as_version=4)  # type: ignore[no-untyped-call]
        client = client_for(
            notebook,
            timeout=120,
            startup_timeout=120,
            kernel_name="python3",
            extra_arguments=[f"--IPKernelApp.exec_lines={WITHOUT_SLOW_IMPORT}"],
        )
        try:
            return client.execute()
        except (CellTimeoutError, DeadKernelError):
            if attempt == 2:
                raise
    raise AssertionError


def displayed(notebook: nbformat.NotebookNode) -> list[dict[str, object]]:
    """Return the outputs of all code cells as mappings from MIME type to content."""
    return [
        output["data"]
        for cell in notebook.cells
        if cell.cell_type == "code"
        for output in cell.outputs
        if any(output.get("data", {}).values())  # a finished progress bar leaves an empty output
        and output["data"].get("text/html") != notebook_style()  # the hidden theme of a figure
    ]


def views(notebook: nbformat.NotebookNode) -> list[str]:
    """Return the text in the picture of each view."""
    pictures = re.findall(r'svg\+xml;base64,([^"]+)"', str(displayed(notebook)))
    return ["".join(ET.fromstring(b64decode(each)).itertext()) for each in pictures]


def cells(bundle: dict[str, object]) -> list[list[str]]:
    """Return the texts in the rows of a table, with the units that a notebook shows."""
    rows = re.findall("<tr>(.*?)</tr>", str(bundle["text/html"]))
    marked_up = [re.findall("<td[^>]*>(.*?)</td>", row) for row in rows[1:]]
    return [[re.sub("<.*?>", "", cell) for cell in row] for row in marked_up]


def table_lengths(bundles: list[dict[str, object]], selector: str = "table") -> list[int]:
    """Return the number of data rows in each table that matches a CSS selector."""
    pages = [BeautifulSoup(str(each.get("text/html", "")), "html.parser") for each in bundles]
    return [len(table.select("tbody > tr")) for page in pages for table in page.select(selector)]


def test_table_lengths_include_collapsed_and_truncated_tables() -> None:
    short, long = (pl.DataFrame({"n": range(rows)})._repr_html_() for rows in (10, 26))
    bundles = [{"text/html": f"{short}<details>{long}</details>"}, {"text/plain": "True"}]
    assert table_lengths(bundles) == [10, 11]  # polars shows ten rows and an ellipsis


def check_real_telemetry(notebook: nbformat.NotebookNode) -> None:
    assert "p50 latency rose from 145 ms to 411 ms" in str(displayed(notebook))
    assert "The cause is probably stock" in str(displayed(notebook))
    assert "waits for stock" in views(notebook)[0]
    rows = re.findall(r"┆ ([\d.]+) +" * 4, str(displayed(notebook)[-1]["text/plain"]))
    assert len(rows) == 7
    assert all(float(low) <= float(measured) <= float(high) for measured, _, low, high in rows)


def check_tour(notebook: nbformat.NotebookNode) -> None:
    """Readers queue for the database, votes lose messages, and no open table exceeds ten rows."""
    lengths = table_lengths(displayed(notebook), "table:not(details table)")
    assert len(lengths) == 14
    assert max(lengths) <= 10
    assert sum(FIGURE in bundle for bundle in displayed(notebook)) == 6
    shown = str(displayed(notebook))
    assert "caused 301 `readers` requests to fail" in shown
    assert "error rate temporarily rose" in shown
    assert "`breaker` (293) or `db` (8)" in shown
    assert ["readers", "mean", "db", "queue length", "0.97"] in [
        row[:5] for each in displayed(notebook) if "text/html" in each for row in cells(each)
    ]
    assert "between 120 s and 152 s" in shown
    assert "87 % of" in shown
    assert "vote: no (loss)" in shown
    assert "ram.last lost" in shown
    assert {"text/plain": "True"} in displayed(notebook)
    assert "from 169 ms to 49.8 ms" in shown
    assert "library(concurrency=1)" in shown
    assert "1 of 2 objectives missed" in shown
    assert "333 ms" in shown
    assert "at least 2" in Path("library.html").read_text(encoding="utf-8")


def check_analyses_to_report(notebook: nbformat.NotebookNode) -> None:
    """The shop slows down, payments fail, and the alert escalates three minutes after it fired."""
    shown = str(displayed(notebook))
    assert "latency gradually rose" in shown
    assert "failures trace back to `payments`" in shown
    assert "The cause is probably payments" in shown
    assert " 0 s instead of 0 s" not in shown
    assert re.search(r"09:09:00 UTC +┆ on call +┆ firing", shown)
    assert re.search(r"09:12:00 UTC +┆ team lead +┆ firing", shown)
    assert "team lead" in Path("morning.html").read_text(encoding="utf-8")


def check_what_if(notebook: nbformat.NotebookNode) -> None:
    (curves,) = [view for view in views(notebook) if "Successful requests per second" in view]
    assert "budget_of_a_ratio" in curves
    rows = [row for each in displayed(notebook) if "text/html" in each for row in cells(each)]
    assert {row[0] for row in rows if len(row) > 1 and "▲" in row[1]} == {
        "no_retries",
        "budget_of_successes",
        "newest_first",
        "short_line",
        "drop_the_expired",
    }
    sizes = cells(displayed(notebook)[-1])
    assert [row[-1] for row in sizes] == ["0", "0", "3"], "runs that recover"
    assert all(row[1].endswith(" %") for row in sizes)
    under_slider = [each[FIGURE] for each in displayed(notebook) if FIGURE in each][-1]
    assert {"no limit", "queue limit 20"} <= {trace.get("name") for trace in under_slider["data"]}


def check_tests_without_sleep(notebook: nbformat.NotebookNode) -> None:
    """Exact times, a failed expectation, and a race before and after its fix."""
    shown = [str(bundle["text/plain"]) for bundle in displayed(notebook)]
    assert shown == ["2.375", "30.0", "1800.0", "20"]
    outputs = [output for cell in notebook.cells for output in cell.get("outputs", [])]
    failure, race, fixed = [output.text for output in outputs if "text" in output]
    assert "to: expected 'closed', got 'open'" in failure
    assert "expires early just after it was woken" in race
    assert "0 with a failure" in fixed


def check_agents_under_failure(notebook: nbformat.NotebookNode) -> None:
    """Either remedy ends the backlog of orders; only the patient team finishes all tasks."""
    _, impact, origins, *_, fixes, policies = shown = displayed(notebook)
    assert "0 % → 84.3 %" in cells(impact)[0][2]
    assert "98.7 ms → 4.58 s" in str(cells(impact))
    assert [row[2] for row in cells(origins)[:2]] == ["pay_breaker", "payments"]
    assert sum(FIGURE in bundle for bundle in shown) == 3
    assert [row[-1] for row in cells(fixes)] == ["8.68 s", "1.79 s", "200 ms"], "p99 latency"
    done = re.findall(r"│ ([a-z ]+?) +┆ (\d+) ", str(policies["text/plain"]))
    assert done == [("no retry", "5"), ("impatient", "3"), ("patient", "10")]


def check_alert_rules(notebook: nbformat.NotebookNode) -> None:
    shown = displayed(notebook)
    assert sum(FIGURE in bundle for bundle in shown) == 3
    (summary,) = [page for page in map(str, shown) if "pages_a_week" in page]
    assert "threshold" in summary
    assert "burn rate" in summary


def check_from_traces(notebook: nbformat.NotebookNode) -> None:
    """The learned workers wait for payments, and the rule fires only on Black Friday."""
    _, findings, _, _, percentiles, alerts = displayed(notebook)
    assert "was full for" in str(findings)
    assert "blocked on `payments.charge`" in str(findings)
    error_rate = {tuple(row[:2]): row[3] for row in cells(percentiles)}
    p99 = {row[0]: row[-1] for row in cells(percentiles) if row[1] == "gateway_browse"}
    assert re.fullmatch(r"5\d(\.\d)? s", p99["Black Friday"])
    assert p99["load shedding"] == p99["today"]
    assert error_rate["Black Friday", "gateway_checkout"] == "0 %"
    assert 57 <= float(error_rate["load shedding", "gateway_checkout"].removesuffix(" %")) <= 63
    assert alerts["text/plain"] == "{'today': None, 'Black Friday': 30.0, 'load shedding': None}"


def check_experiments(notebook: nbformat.NotebookNode) -> None:
    """Three slots are enough, and the function of a cell agrees with queueing theory."""
    figure, *_, found, precise = displayed(notebook)
    assert FIGURE in figure
    assert "baseline 4" in views(notebook)[1]  # the sliders follow the plot
    assert "concurrency=3` is the first value" in str(found["text/plain"])
    assert [row[:2] for row in cells(precise)] == [["3", "143 ms"], ["5", "203 ms"]]


def check_simpy_clinic(notebook: nbformat.NotebookNode) -> None:
    """The nurses are the bottleneck, four are enough, and the intervals hold Erlang's waits."""
    recording, breakdown, _, figure, waits, found = displayed(notebook)
    assert "The bottleneck is nurse" in re.sub("<.*?>", "", str(recording["text/html"]))
    assert "51 % of" in str(breakdown[FIGURE])
    assert "x_ray" in views(notebook)[0]
    assert FIGURE in figure
    rows = [row[2:] for row in cells(waits)]
    assert [float(low) < float(exact) < float(high) for low, high, exact in rows] == [True] * 3
    assert "nurses=4` is the first value" in str(found["text/plain"])


def check_stale_reads(notebook: nbformat.NotebookNode) -> None:
    figure, table, majorities = displayed(notebook)
    assert FIGURE in figure
    ssd, disk = ([float(end.removesuffix(" %")) for end in row[2:]] for row in cells(table))
    assert ssd[0] < 97.4 < ssd[1]
    assert disk[0] < 43.9 < disk[1]
    assert majorities["text/plain"] == "{'fresh_share': 1.0}"


def check_protocol_bug(notebook: nbformat.NotebookNode) -> None:
    """Only the search finds the stale write, which fencing prevents."""
    gate, found, explanation, figure, fixed, verdicts = displayed(notebook)
    assert gate["text/plain"] == "True"
    assert "`no stale write`" in str(found["text/plain"])
    tokens = re.findall(r"file\.written +token=(\d+)", str(explanation["text/plain"]))
    assert int(tokens[-1]) < int(tokens[-2])
    assert FIGURE in figure
    assert "No rule was broken in 200 schedules" in str(fixed["text/plain"])
    assert verdicts["text/plain"] == "(False, True)"


def check_noisy_neighbour(notebook: nbformat.NotebookNode) -> None:
    """Acting earlier still misses the SLOs, and a fair queue meets them with fewer workers."""
    timeline, earlier, best, fair = displayed(notebook)
    assert "scale to 16" in str(timeline[FIGURE])
    assert re.search(r"met +1 of 3 +1 of 3", str(earlier["text/plain"]))
    verdicts = re.findall(r"(?m)^discipline=(F...).*workers=(\d+) .* (\w+)$", best["text/plain"])
    assert verdicts[0] == ("Fair", "8", "best")
    assert [n for kind, n, verdict in verdicts if kind == "Fifo" and verdict != "excluded"] == [
        "12"
    ]
    assert re.search(r"gold .* [12]\.\d+ s\n", str(fair["text/plain"]))


CHECKS = {
    "01_tour": check_tour,
    "02_analyses_to_report": check_analyses_to_report,
    "03_tests_without_sleep": check_tests_without_sleep,
    "04_agents_under_failure": check_agents_under_failure,
    "05_alert_rules": check_alert_rules,
    "06_from_traces": check_from_traces,
    "07_experiments": check_experiments,
    "08_what_if": check_what_if,
    "09_real_telemetry": check_real_telemetry,
    "10_simpy_clinic": check_simpy_clinic,
    "11_stale_reads": check_stale_reads,
    "12_protocol_bug": check_protocol_bug,
    "13_noisy_neighbour": check_noisy_neighbour,
}


# One test for each notebook, so that parallel workers do not run the same one.
@pytest.mark.timeout(300)
@pytest.mark.filterwarnings("ignore::DeprecationWarning", "ignore::ResourceWarning")
@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
@pytest.mark.grid
@pytest.mark.usefixtures("one_worker_process")
def test_notebook_runs_and_displays_its_results(path, tmp_path, monkeypatch) -> None:
    shutil.copytree(FOLDER / "data", tmp_path / "data")
    monkeypatch.chdir(tmp_path)
    notebook = executed(path)
    gc.collect()  # the client leaves sockets open, whose warnings would fail a later test
    outputs = [output for cell in notebook.cells for output in cell.get("outputs", [])]
    assert [output.text for output in outputs if "Warning" in output.get("text", "")] == []
    assert displayed(notebook)
    assert all("image/svg+xml" in each for each in displayed(notebook) if FIGURE in each)
    CHECKS[path.stem](notebook)


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
def test_notebook_begins_with_a_question_and_ends_with_a_conclusion(path: Path) -> None:
    first, *_, last = nbformat.read(path, as_version=4).cells  # type: ignore[no-untyped-call]
    assert "?" in first.source
    assert "## Conclusion" in last.source.splitlines()
