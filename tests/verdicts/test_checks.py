"""The checks are independent of the package, and they can fail."""

import ast
from pathlib import Path

import pytest

from tests.verdicts.case import Case
from tests.verdicts.fault_rows import check_no_stream_is_left_out, check_row
from tests.verdicts.sentences.figures import UntrueError
from tests.verdicts.tables import METRICS, joint_rows

FOLDER = Path(__file__).parent
INDEPENDENT = ("oracle", "tally", "fault_rows", "cell_tables")


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A run with background errors, whose outage opens a breaker."""
    return Case(38, tmp_path_factory.mktemp("case"), "mild").faulty


def test_oracle_imports_nothing_of_the_package():
    for path in [*(FOLDER / f"{name}.py" for name in INDEPENDENT), *FOLDER.glob("sentences/*.py")]:
        tree = ast.parse(path.read_text(encoding="utf-8"))
        imports = [node for node in ast.walk(tree) if isinstance(node, ast.Import | ast.ImportFrom)]
        assert not any("foundation_lab" in ast.unparse(node) for node in imports), path


def test_each_field_of_a_fault_row_is_rejected_once_it_is_changed(run):
    episode, (row, *_) = joint_rows(run)[0]
    check_row(row, episode)
    changes = [{"start": row.start - 1}, {"end": row.end + 1}]
    for side in ("baseline", "metrics"):
        changes += [{side: getattr(row, side) | {name: 999}} for name in METRICS]
    for change in changes:
        with pytest.raises(UntrueError):
            check_row(row._replace(**change), episode)
    with pytest.raises(UntrueError):
        check_no_stream_is_left_out([], episode)
