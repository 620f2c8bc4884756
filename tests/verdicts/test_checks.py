"""The checks are independent of the package, and they can fail."""

import ast
import re
from dataclasses import replace
from pathlib import Path

import pytest

from foundation_lab.reporting.views.evidence import Evidence
from tests.verdicts.case import Case
from tests.verdicts.fault_rows import Episode, check_no_stream_is_left_out, check_row
from tests.verdicts.reading import findings_of, scene_of
from tests.verdicts.sentences.figures import UntrueError
from tests.verdicts.sentences.reader import untruths

FOLDER = Path(__file__).parent
INDEPENDENT = ("oracle", "tally", "fault_rows", "problems", "reactions", "cell_tables")


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A run with background errors, whose outage opens a breaker."""
    return Case(38, tmp_path_factory.mktemp("case"), "mild").faulty


def test_oracle_imports_nothing_of_the_package():
    for path in [*(FOLDER / f"{name}.py" for name in INDEPENDENT), *FOLDER.glob("sentences/*.py")]:
        tree = ast.parse(path.read_text(encoding="utf-8"))
        imports = [node for node in ast.walk(tree) if isinstance(node, ast.Import | ast.ImportFrom)]
        assert not any("foundation_lab" in ast.unparse(node) for node in imports), path


def test_a_sentence_without_a_template_is_rejected(run):
    text = f"{findings_of(run)} All is well."
    assert untruths(text, scene_of(run))[0] == "no template reads 'All is well.'"


def test_each_figure_is_rejected_once_it_is_doubled(run):
    text = findings_of(run)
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
    episode = Episode(row.faults, run.events, run.case.healthy.events)
    check_row(row, episode)
    changes = [{"start": row.start - 1}, {"end": row.end + 1}]
    names = "total", "failed", "stuck", "error_rate", "throughput", "p50", "mean", "p99"
    for side in ("baseline", "metrics"):
        changes += [{side: getattr(row, side)._replace(**{name: 999})} for name in names]
    for change in changes:
        with pytest.raises(UntrueError):
            check_row(replace(row, **change), episode)
    with pytest.raises(UntrueError):
        check_no_stream_is_left_out([], episode)
