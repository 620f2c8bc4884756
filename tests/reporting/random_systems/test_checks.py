"""The checks of sentences and of a report's fault rows can fail."""

import re
from dataclasses import replace

import pytest

from foundation_lab.reporting import summarise
from foundation_lab.reporting.findings.evidence import Evidence
from tests.reporting.random_systems.reading import as_row, findings_of, injected
from tests.verdicts.case import Case
from tests.verdicts.fault_rows import Episode, check_no_stream_is_left_out, check_row
from tests.verdicts.sentences.figures import UntrueError
from tests.verdicts.sentences.reader import untruths
from tests.verdicts.tables import scene_of


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A run with background errors, whose outage opens a breaker."""
    return Case(38, tmp_path_factory.mktemp("case"), "mild").faulty


@pytest.fixture(scope="module")
def text(run):
    return findings_of(Evidence(run.recording), summarise(run.recording))


def test_a_sentence_without_a_template_is_rejected(run, text):
    assert untruths(f"{text} All is well.", scene_of(run))[0] == "no template reads 'All is well.'"


def test_each_figure_is_rejected_once_it_is_doubled(run, text):
    assert not untruths(text, scene_of(run))
    figures = list(re.finditer(r"(?<![\w.])\d+(?:,\d{3})*(?:\.\d+)?", text))
    assert len(figures) >= 5
    for figure in figures:
        doubled = 2 * float(figure[0].replace(",", ""))
        wrong = f"{text[: figure.start()]}{doubled:,g}{text[figure.end() :]}"
        assert untruths(wrong, scene_of(run)), text[: figure.end()]


@pytest.mark.parametrize("most_events", [None, 0], ids=["rerun", "alone"])
def test_each_field_of_a_fault_row_is_rejected_once_it_is_changed(run, most_events):
    row = Evidence(run.recording, most_repeated_events=most_events).faults.rows[0]
    episode = Episode(injected(row.faults, run.events), run.events, run.case.healthy.events)
    check_row(as_row(row), episode)
    changes = [{"start": row.start - 1}, {"end": row.end + 1}]
    names = "count", "failed", "stuck", "error_rate", "throughput", "p50", "mean", "p99"
    for side in ("baseline", "metrics"):
        own = getattr(row, side)
        changes += [{side: replace(own, values={**own.values, name: 999})} for name in names]
    for change in changes:
        with pytest.raises(UntrueError):
            check_row(as_row(replace(row, **change)), episode)
    with pytest.raises(UntrueError):
        check_no_stream_is_left_out([], episode)
