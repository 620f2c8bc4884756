"""The checks of sentences are independent of the package, and they can fail."""

import ast
import re
from pathlib import Path

import pytest

from foundation_lab.reporting import summarise
from foundation_lab.reporting.answer import answer
from foundation_lab.reporting.views.evidence import Evidence
from tests.verdicts.case import Case
from tests.verdicts.reading import read, report_of, scene_of

FOLDER = Path(__file__).parent


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A run with background errors, whose outage opens a breaker."""
    return Case(38, tmp_path_factory.mktemp("case"), "mild").faulty


def test_oracle_imports_nothing_of_the_package():
    for path in [FOLDER / "oracle.py", *FOLDER.glob("sentences/*.py")]:
        tree = ast.parse(path.read_text(encoding="utf-8"))
        imports = [node for node in ast.walk(tree) if isinstance(node, ast.Import | ast.ImportFrom)]
        assert not any("foundation_lab" in ast.unparse(node) for node in imports), path


def test_a_sentence_without_a_template_is_rejected(run):
    text = f"{run.answer.text} All is well."
    assert read(text, scene_of(run))[0] == "no template reads 'All is well.'"


def test_each_figure_is_rejected_once_it_is_doubled(run):
    text = report_of(run)
    assert not read(text, scene_of(run))
    figures = list(re.finditer(r"(?<![\w.])\d+(?:,\d{3})*(?:\.\d+)?", text))
    assert len(figures) >= 15
    for figure in figures:
        doubled = 2 * float(figure[0].replace(",", ""))
        wrong = f"{text[: figure.start()]}{doubled:,g}{text[figure.end() :]}"
        assert read(wrong, scene_of(run)), text[: figure.end()]


def test_the_failures_right_after_a_fault_are_read(run):
    alone = Evidence(run.recording, most_repeated_events=0, may_call_function=False)
    text = answer(alone, summarise(run.recording)).text
    total = re.search(r"Right after .*? % of (\d+)", text)
    assert not read(text, scene_of(run))
    wrong = f"{text[: total.start(1)]}{int(total[1]) + 1}{text[total.end(1) :]}"
    assert read(wrong, scene_of(run))
