from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.benchmarks.programs import BENCHMARKS, PROGRAMS, run

if TYPE_CHECKING:
    from pathlib import Path

SIZE = {"hour": "4", "observation": "40", "alerts": "14", "command": "6", "whole_study": "30"}
"""Size arguments of programs: virtual seconds. Others get a number of customers or events."""


def test_benchmark_programs_are_found() -> None:
    assert len(PROGRAMS) >= 8


@pytest.mark.parametrize("name", PROGRAMS)
@pytest.mark.grid
def test_program_writes_its_measurements_as_json(name: str) -> None:
    done = run(f"{name}.py", "1", SIZE.get(name, "240"), "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    document = json.loads(done.stdout)
    assert document["about"].strip()
    assert document["rows"]
    for row in document["rows"]:
        assert row["what"]
        assert row["ours"] is None or isinstance(row["ours"], int | float), row
        assert row["ours"] is not None or row["note"], row


def test_report_includes_every_program() -> None:
    text = (BENCHMARKS / "report.py").read_text(encoding="utf-8")
    assert [name for name in PROGRAMS if f'"{name}"' not in text] == []


def test_report_shows_results_targets_and_the_python_version(tmp_path: Path) -> None:
    output = tmp_path / "results.md"
    done = run("report.py", "day", "--rounds=1", "--scale=0.001", f"--output={output}")
    assert done.returncode == 0, done.stdout + done.stderr
    text = output.read_text(encoding="utf-8")
    assert "|[day](day.py)|draw an arrival, step|" in text
    assert "≥ 0.667×" in text
    assert "Python 3." in text


def test_bar_is_missed_only_outside_the_spread() -> None:
    program = """
from row import Row
from timing import Times

times = Times({"ours": [1.0, 2.0, 1.0], "theirs": [3.0, 8.0, 3.5]})
measured = {"ours": 1e3 * times["ours"], "theirs": 1e3 * times["theirs"]}
for bar in (2.9, 3.2, 3.9, 4.1):
    row = Row(what="", unit="ms", **measured, spread=times.spread("ours", "theirs"), at_least=bar)
    print(row.cells[4], row.verdict)
print(Row(what="", unit="ms", **measured, at_least=3.6).verdict)
print(Times({"ours": [1.0] * 12, "theirs": [2.0] * 11 + [9.0]}).spread("ours", "theirs"))
"""
    assert run("-c", program).stdout.splitlines() == [
        "3 to 4 met",
        "3 to 4 within the spread",
        "3 to 4 within the spread",
        "3 to 4 not met",
        "not met",
        "(1.0, 1.0)",
    ]


def test_differing_models_end_the_program_with_the_first_difference() -> None:
    done = run("-c", "from timing import same; same('wait', [1.0, 2.0, 3.0], [1.0, 2.5, 4.0])")
    assert done.returncode == 1
    assert done.stderr.strip() == "the models part: wait 1 is 2.0 here and 2.5 there"


def test_models_with_different_numbers_of_events_end_the_program() -> None:
    done = run("-c", "from timing import same; same('wait', [1.0], [1.0, 2.5])")
    assert done.returncode == 1
    assert done.stderr.strip() == "the models part: 1 times wait here and 2 there"


def test_missed_targets_are_listed_with_their_reasons() -> None:
    program = """
from row import Row, missed_targets

slow = {"unit": "s", "ours": 2, "theirs": 1, "at_least": 1}
rows = [Row(what=name, **slow, reason="It sorts.") for name in ("logs", "spans")]
rows += [Row(what="sums", **slow), Row(what="met", **slow | {"ours": 1}, reason="It waits.")]
print(*missed_targets(rows), sep="\\n")
"""
    assert run("-c", program).stdout.splitlines() == [
        "- **logs; spans.** It sorts.",
        "- **sums.** The reason is not known.",
    ]
