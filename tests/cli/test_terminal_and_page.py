"""The terminal and the report state the same counts, times and answer."""

import re

from typer.testing import CliRunner

from foundation_lab.cli import app
from foundation_lab.cli.printing import terminal
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.sections import blocks_of
from foundation_lab.telemetry import events as e
from tests.reporting.pages import Page, read_table, render
from tests.reporting.worlds import play


def test_cancelled_requests_and_times_are_the_same_in_both():
    outcomes = ["ok"] * 4 + ["error"] * 2 + ["cancelled"] * 3
    script = [(1.0, e.request.Finished("web", outcome, None, 0.1)) for outcome in outcomes]
    script.append((75.0, e.fault.Injected("db", "f1", "outage", {})))
    recording = play(script, until=90.0)
    text = terminal.render(
        recording, blocks_of(ReportRequest(Evidence(recording), Medium.TERMINAL))
    ).plain
    lines = [re.split(r"\s{2,}", line) for line in text.splitlines()]

    page = render(recording)
    shown = read_table(page, "clients")[0]
    for name, count in (("ok", "4"), ("error", "2"), ("cancelled", "3")):
        assert shown[name] == count
    assert ["web", "9", "55.6 %"] in [line[:3] for line in lines]
    fault = next(line for line in lines if "db outage" in line)
    assert fault[3] == read_table(page, "faults")[0]["from"] == "75 s"


def test_import_prints_the_period_and_the_answer_of_its_report(tmp_path):
    line = '10.0.0.1 - - [02/Mar/2026:12:{:02}:00 +0000] "GET / HTTP/1.1" {} 5 0.250\n'
    log, out = tmp_path / "access.log", tmp_path / "out"
    log.write_text("".join(line.format(n, 200 + n % 2 * 300) for n in range(9)))
    printed = CliRunner().invoke(app, ["import", str(log), "--out", str(out)]).stderr.splitlines()
    text = Page((out / "report.html").read_text(encoding="utf-8")).text.replace("\xa0", " ")
    assert printed[0] in text.partition("What went wrong")[0]
    assert "of 9 requests failed" in printed[-1]
    assert printed[-1] in text
