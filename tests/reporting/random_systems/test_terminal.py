"""On random systems, the terminal shows the periods of the notebook cell, within its width."""

import pytest

from foundation_lab.cli.printing import run_tables, terminal
from foundation_lab.reporting import summarise
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.verdicts.case import Case
from tests.verdicts.numbers import FEW_OF_EACH_FAMILY
from tests.verdicts.periods import assert_shows, metrics_of_periods


@pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions
@pytest.mark.parametrize(("family", "number"), FEW_OF_EACH_FAMILY)
def test_terminal_displays_the_periods_of_the_frame(family, number, tmp_path):
    run = Case(number, tmp_path, family).faulty.recording
    if run.periods["start"].n_unique() <= 1:
        pytest.skip("no fault divides this run")
    summary = summarise(run)
    card = answer(Evidence(run)).card
    sections = run_tables.tables_of_recording(run, summary, card)
    (printed,) = (section.table for section in sections if "period" in section.table.headings)
    assert_shows([printed.headings, *printed.rows[:20]], metrics_of_periods(run)[:20])
    lines = terminal.render(card, run, summary).plain.splitlines()
    assert [line for line in lines if len(line) > 100 or line.endswith(" ")] == []
