"""On random systems, the terminal shows the periods of the notebook cell, within its width."""

import pytest

from foundation_lab.cli.printing import terminal
from foundation_lab.documents.blocks import Section
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.sections import blocks_of
from tests.verdicts.case import Case
from tests.verdicts.numbers import FEW_OF_EACH_FAMILY
from tests.verdicts.periods import assert_shows, metrics_of_periods


@pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions
@pytest.mark.parametrize(("family", "number"), FEW_OF_EACH_FAMILY)
def test_terminal_displays_the_periods_of_the_frame(family, number, tmp_path):
    run = Case(number, tmp_path, family).faulty.recording
    if run.periods["start"].n_unique() <= 1:
        pytest.skip("no fault divides this run")
    blocks = blocks_of(ReportRequest(Evidence(run), Medium.TERMINAL))
    sections = {each.title: each for each in blocks if isinstance(each, Section)}
    printed = sections["Streams by period"].blocks[0].layout()
    assert_shows([printed.headings, *printed.rows[:20]], metrics_of_periods(run)[:20])
    lines = terminal.render(run, blocks).plain.splitlines()
    assert [line for line in lines if len(line) > 100 or line.endswith(" ")] == []
