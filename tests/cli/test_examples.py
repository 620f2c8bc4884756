"""Every example in the help runs, and so do the remedies in messages."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab.cli import catalogue
from foundation_lab.recording.recording import Recording
from tests.cli.examples import FILES, GROUP, SERVER_EXAMPLES, SHOWN
from tests.cli.running import command_line, refused

EXAMPLES = [example for example in SHOWN if example not in SERVER_EXAMPLES]
BEFORE_OPTIONS = {
    "run": "first_run --no-report -q",
    "compare": "first_run",
    "sweep": "first_run --seeds 2",
    "find": "first_run horizon=2 --at-most p50=1",
    "sensitivity": "first_run services.db_pool.size=2..8 --trajectories 2",
    "gate": "first_run --seeds 2 --at-most p50=1",
    "fault-sweep": "first_run --until 20s --at-most p99=1s --seeds 1 --fault pause --duration 1s",
    "validate": "first_run",
    "import": "access.csv --no-report --set duration=ms",
    "check": "model.yaml first_run --seeds 1",
    "learn": "access.csv --set duration=ms",
}
"""The arguments with which the examples in the help of a command's options are tried."""

OPTIONS = [
    f"{name} {BEFORE_OPTIONS.get(name, '')} {option.opts[0]} {value}"
    for name, command in GROUP.commands.items()
    for option in command.params
    for value in re.findall(r"[a-z_.]+=[\w/]+", option.help or "")
]


@pytest.fixture(scope="module")
def prepared(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("examples")
    for name, text in FILES.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    lab.run("first_run", until=1).save(folder / "runs/first_run-7-1a2b3c4d")
    lab.learn(folder / "runs/first_run-7-1a2b3c4d").save(folder / "model.yaml")
    failing = lab.run("failing_database", until=2, overrides=["faults[0].start=1"])
    failing.save(folder / "runs/failing_database-11-1a2b3c4d")
    return folder


@pytest.fixture
def folder(prepared: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(prepared, tmp_path / "work"))


@pytest.mark.parametrize("example", [*EXAMPLES, *OPTIONS])
@pytest.mark.grid
def test_example_runs(folder: Path, example: str) -> None:
    name, *arguments = shlex.split(example)
    options = {text for option in GROUP.commands[name].params for text in option.opts}
    quick = ["--until", "1s"] if "--until" in options and "after.log" not in arguments else []
    quick += ["--no-report"] if "--report" in options and name != "fault-sweep" else []
    done = command_line(name, *quick, *arguments, folder=folder)
    assert done.returncode == 0, done.stderr


def test_until_takes_a_length_of_time(folder: Path) -> None:
    run = ("run", "first_run", "--no-report", "-q", "--out", "short", "--until")
    assert "'200ms'" in command_line(*run, "soon", folder=folder).stderr
    assert command_line(*run, "200ms", folder=folder).returncode == 0
    assert Recording.load(folder / "short").facts.until == 0.2


def test_name_of_a_scenario_means_its_newest_recording(folder: Path) -> None:
    newest = lab.run("first_run", until=1, seed=9)
    newest.save(folder / "runs/first_run-9-00000000")
    os.utime(folder / "runs/first_run-7-1a2b3c4d/manifest.json", (0, 0))
    (folder / "first_run").mkdir()  # a project, as `new` writes it
    (folder / "first_run/first_run.yaml").touch()
    done = command_line("reproduce", "first_run", folder=folder)
    assert newest.digest in done.stdout
    assert str(Path("runs/first_run-9-00000000")) in done.stderr
    message = refused(command_line("report", "first", folder=folder))
    assert str(Path("runs/first_run-7-1a2b3c4d")) in message


def test_import_says_what_it_read_and_keeps_a_foreign_report(folder: Path) -> None:
    arguments = ("import", "access.csv", "--set", "time=timestamp", "--set", "duration=ms")
    done = command_line(*arguments, folder=folder)
    assert done.stdout == f"{Path('runs/access')}\n"
    assert re.search(r"2 calls of 2 services.*2026-01-31 12:00:00 to 12:00:03", done.stderr)
    page = folder / "runs/access/report.html"
    assert page.is_file()
    page.write_text("my notes")
    assert "No report" in command_line(*arguments, "--force", folder=folder).stderr
    assert page.read_text() == "my notes"


def test_short_recording_gets_no_weekly_number_and_whole_headings(folder: Path) -> None:
    arguments = ("alerts", "failing_database", "rules.yaml", "--incidents", "faults")
    done = command_line(*arguments, folder=folder, COLUMNS="80")
    assert "…" not in done.stdout
    assert re.search(r"rules\.yaml +1 of 1", done.stdout)
    assert "a week" not in done.stdout
    assert "at least 3 days" in done.stdout


def test_notebooks_name_a_missing_extra(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(catalogue, "find_spec", lambda _: None)
    (note,) = command_line("notebooks", folder=tmp_path).stderr.splitlines()
    assert re.search(r"04_agents.*requires the package 'openai' \(extra 'agent-frameworks'\)", note)


def test_validate_lists_its_warnings_in_json(tmp_path: Path) -> None:
    done = command_line("validate", "first_run", "--set", "horizon=30d", "--json", folder=tmp_path)
    assert json.loads(done.stdout)[0]["warnings"][0] in done.stderr
