"""The error budget, in total and by fault."""

import pytest

from foundation_lab import (
    lab,
)
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.analytics.verdicts.run_verdicts import verdict_table
from foundation_lab.cli.printing import terminal
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.sections import blocks_of
from tests.analytics.objectives.models import shop
from tests.documents.reading import sheets_of

TERMS = {"at_most": {"web.error_rate": "20%"}, "at_least": {"web.success_within_0.1": "50%"}}


def run_with(*outages, **others):
    return lab.run(shop, until=200.9, overrides={"outages": outages, "declared": TERMS, **others})


def bad_requests(run):
    """Return the parts of each budget, with the faults by their start."""
    budgets = lab.impact(run).error_budget.remove(cause="total").partition_by("objective")
    return [
        {
            cause if start is None else start: 200 * share
            for cause, start, share in budget["cause", "start", "bad_share"].rows()
        }
        for budget in budgets
    ]


def test_a_fault_is_charged_only_for_what_would_have_been_good():
    assert bad_requests(run_with((40.5, 10), (120.5, 30))) == [
        pytest.approx({120.5: 27, 40.5: 9, "joint": 0, "unattributed": 20}),
        pytest.approx({120.5: 21, 40.5: 7, "joint": 0, "unattributed": 60}),
    ]


def test_a_fault_may_fill_the_run():
    assert bad_requests(run_with((0, 300)))[0] == pytest.approx({0: 180, "unattributed": 20})


def test_the_shares_add_up_to_the_budget_used():
    run = run_with((120.5, 30))
    verdicts = verdict_table(run, Evidence(run, may_call_function=True).faults.splits)
    assert not verdicts.all_met
    assert verdicts.card.table.layout().rows[1][1:] == [
        "59.5 %",
        "met",
        "81 %",
        "db outage: 21 %; unattributed: 60 %",
    ]


def test_only_a_limit_on_bad_work_has_a_budget():
    run = lab.run(shop, until=20.9)
    assert verdict_table(run) is None
    limits = {"at_most": {"mail.p99": 1, "db.utilisation": 0.5}}
    verdicts = verdict_table(run.with_objectives(**limits))
    assert (verdicts.all_met, len(verdicts.card.table.layout().headings)) == (True, 3)
    rows = (
        verdict_table(run.with_objectives(at_least={"success": 1, "web.success": 0.99}))
        .card.table.layout()
        .rows
    )
    assert [row[3] for row in rows] == ["no budget", "1,000 %"]


def test_the_cell_and_the_terminal_open_with_the_verdicts():
    run = run_with((120.5, 30))
    assert "missed" in run._repr_html_().partition("caused")[0]
    assert "118 %" in run._repr_html_()
    text = terminal.render(run, blocks_of(ReportRequest(Evidence(run), Medium.TERMINAL))).plain
    assert "missed" in text.partition("caused")[0]
    assert "118 %" in text


@pytest.mark.parametrize(("duration", "starts"), [(30, [120.5, 40.5]), (10, [40.5, 120.5])])
def test_the_largest_charge_comes_first(duration, starts):
    frame = lab.impact(run_with((40.5, 20), (120.5, duration))).error_budget
    assert frame["start"].to_list()[:4] == [None, *starts, None]


def test_a_workbook_has_limits_and_each_faults_share_as_numbers(tmp_path):
    run = run_with((120.5, 30))
    sheets = sheets_of(lab.report(run, tmp_path / "run.xlsx").read_bytes())
    headings, first, *_ = sheets["objectives"]
    row, verdict = dict(zip(headings, first, strict=True)), objectives(run)[0]
    assert (row["observed"], row["at most"]) == pytest.approx((verdict.observed, verdict.at_most))
    assert row["error budget used"] == pytest.approx(1.18, abs=0.005)
    used = [each[-1] for each in sheets["error budget"][1:]]
    assert used == pytest.approx(lab.impact(run).error_budget["budget_used"].to_list())
    assert len(sheets["impact"]) - 1 == len(lab.impact(run).table)
