"""The summary of a step on GitHub Actions, which all commands of that step append to."""

import pytest

from foundation_lab import lab
from foundation_lab.output.ownership import GATE_SUMMARY
from foundation_lab.output.reservation import reserved
from tests.cli.running import command_line, names


@pytest.fixture
def summary(tmp_path, monkeypatch):
    file = tmp_path / "step_summary_1"
    file.touch()
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(file))
    return file


def gate(folder, limit, markdown):
    options = "--until", "2s", "--seeds", 2, "--workers", 0, "--at-most", f"p50={limit}"
    return command_line("gate", "first_run", *options, "--markdown", markdown, folder=folder)


def headings(file):
    lines = file.read_text(encoding="utf-8").splitlines()
    return [line for line in lines if line.startswith(("## ", "### "))]


def test_gates_follow_each_other_and_what_the_step_wrote(summary, tmp_path):
    summary.write_text("## Objectives", encoding="utf-8")
    assert gate(tmp_path, "1us", summary).returncode == 1
    assert gate(tmp_path, "1s", summary.name).returncode == 0
    own, first, second = headings(summary)
    assert (own, "failed" in first, "passed" in second) == ("## Objectives", True, True)
    assert names(tmp_path) == [summary.name]


def test_gate_appends_while_another_is_running(summary, tmp_path):
    with reserved(summary, GATE_SUMMARY):
        assert gate(tmp_path, "1s", summary).returncode == 0
    assert len(headings(summary)) == 1


def test_other_files_are_still_replaced(summary, tmp_path):
    for limit in ("1us", "1s"):
        gate(tmp_path, limit, "gate.md")
    assert ["passed" in each for each in headings(tmp_path / "gate.md")] == [True]
    assert summary.read_bytes() == b""


def test_reports_are_appended_as_markdown(summary, tmp_path):
    verdicts = lab.gate("first_run", until=2, seeds=2, workers=0, at_most={"p50": "1s"})
    expected = []
    for result in (verdicts, lab.run("first_run", until=2)):
        result.report(summary)
        expected += headings(result.report(tmp_path / "report.md"))
    assert headings(summary) == expected
