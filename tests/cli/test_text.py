"""Text of users on the command line, and notes about trace tables."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from rich.table import Table
from rich.text import Text

from foundation_lab.cli.app import print_table
from tests.cli.running import command_line

if TYPE_CHECKING:
    from pathlib import Path

    import pytest

SCENARIO = """
name: trace
description: "A \\e[31mred\\e[0m trace."
seed: 1
horizon: 10
services: {cache: {kind: cache, ttl: 5}, db: {kind: backend, service_time: 0.1}}
workloads: {web: {call: [cache, db], kind: trace_replay, %s}}
"""
ROWS = r'rows: [[0, "\e[2Jgone"], [1, "two\nlines"]]'
RED = "\\x1b[31mred\\x1b[0m"


def test_control_characters_are_escaped(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(SCENARIO % ROWS)
    assert f"A {RED} trace." in command_line("list", ".", folder=tmp_path).stdout
    run = command_line("run", "a.yaml", "--no-report", "--out", "r", folder=tmp_path)
    assert run.returncode == 0
    lines = command_line("print-events", "r", "cache.miss", folder=tmp_path).stdout.splitlines()
    assert [line.partition("key=")[2] for line in lines] == [
        "\\x1b[2Jgone joined=False",
        "two\\nlines joined=False",
    ]
    wrong = command_line("run", "a.yaml", "--set", "name=\x9b1m", folder=tmp_path)
    assert wrong.returncode == 2
    assert "\x9b" not in wrong.stderr


def test_control_characters_in_tables_are_escaped(capsys: pytest.CaptureFixture[str]) -> None:
    table = Table("name")
    table.add_row(Text("\x1b[31mred\x1b[0m"))
    print_table(table)
    assert RED in capsys.readouterr().out


def test_run_prints_a_note_about_a_trace_table(tmp_path: Path) -> None:
    file = "file: t.csv, key_column: path"
    (tmp_path / "a.yaml").write_text(SCENARIO % file)
    (tmp_path / "t.csv").write_text("timestamp;path\n2026-03-02 09:00;a\n2026-03-02 09:00:04;b\n")
    options = ("run", "a.yaml", "--no-report", "--force", "--out", "r")
    done = command_line(*options, "--json", folder=tmp_path)
    assert json.loads(done.stdout)["requests"]["started"] == 2
    assert done.stderr == (
        "note: t.csv: 2 rows from 2026-03-02 09:00:00 to 2026-03-02 09:00:04 UTC, 2 requests; the "
        "data covers only 4 s of the 10 s run, and no requests arrive afterwards\n"
    )
    assert command_line(*options, "-q", folder=tmp_path).stderr == ""
