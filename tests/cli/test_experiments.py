"""The commands sweep, compare, find and sensitivity."""

import json
import re
import sys
from pathlib import Path

import polars as pl
import pytest

from foundation_lab.errors import SimulationFailed
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from tests.cli.running import command_line, refused
from tests.experiments.full_disk import fill_disk
from tests.experiments.harness.models import shop, sweep_here

SLOTS = "services.db.concurrency"


@pytest.fixture
def run(tmp_path):
    def run(text, more=""):
        command, *arguments = text.split()
        here = [] if command == "validate" else ["--workers", 0]
        return command_line(command, shop(tmp_path, more), *arguments, *here, folder=tmp_path)

    return run


def test_sweep_shows_intervals_and_resumes_with_the_table_of_python(run, tmp_path):
    command = f"sweep --vary {SLOTS}=1..2 --variant failing --seeds 4 --seed 0"
    shown = run(f"{command} --at-least success=0.9").stdout
    assert re.search(r"failing, concurrency=2 .*% \[.*\] +-.*\] ▼ +0 of 4", shown)
    again = run(f"{command} --json")
    expected = sweep_here(shop(tmp_path), {SLOTS: [1, 2]}, variants=True, seeds=range(4))
    assert json.loads(again.stdout)["digest"] == expected.digest
    assert f"{Path('runs/shop-sweep')} (16 reused)" in again.stderr


def test_compare_has_intervals_only_with_several_seeds(run, tmp_path):
    assert "One seed, so" in run("compare", "sweep: {seeds: 9}").stdout
    assert "95 % confidence intervals" in run("compare --seeds 3 --out page.html").stdout
    assert "failing" in (tmp_path / "page.html").read_text(encoding="utf-8")
    row = json.loads(run("compare --seeds 3 --json").stdout)["summary"][1]
    assert row["difference_low"] < -0.5 < row["difference_high"] < 0


def test_find_exits_with_1_without_an_answer(run):
    command = "find services.db.error_rate=0.8..0..0.4 --json --at-least"
    assert json.loads(run(f"{command} success=0.4").stdout)["value"] == 0.4
    assert run(f"{command} goodput=999").returncode == 1


def test_sensitivity_ranks_the_setting_that_matters_first(run):
    pytest.importorskip("SALib")
    done = run(f"sensitivity {SLOTS}=8..9 services.db.error_rate=0..0.5 --trajectories 2 --json")
    assert json.loads(done.stdout)[0]["setting"] == "services.db.error_rate"


def test_sensitivity_shows_its_table_and_exits_with_3_if_some_runs_fail(run, monkeypatch):
    def fail_once(self, seed, **options):
        monkeypatch.undo()
        raise SimulationFailed("a bug")

    pytest.importorskip("SALib")
    monkeypatch.setattr(ScenarioModel, "run", fail_once)
    done = run(f"sensitivity {SLOTS}=1..4 --trajectories 2 --json")
    assert (done.returncode, json.loads(done.stdout)[0]["steps"]) == (3, 1)
    assert re.search("error: 1 of 4 runs failed.*a bug", done.stderr)


@pytest.mark.parametrize(
    "command",
    [
        "sweep",
        "compare --out p.html",
        f"find {SLOTS}=1..3 --at-most p99=1",
        f"sensitivity {SLOTS}=1..3",
    ],
)
@pytest.mark.parametrize(
    ("error", "code", "text"),
    [(KeyboardInterrupt(), 130, "interrupted: the"), (SimulationFailed("a bug"), 3, "a bug")],
)
def test_exit_code_says_how_runs_ended(run, monkeypatch, command, error, code, text):  # noqa: PLR0917
    def fail(*_):
        raise error

    pytest.importorskip("SALib")
    monkeypatch.setattr(ScenarioModel, "run", fail)
    done = run(command)
    assert (done.returncode, text in done.stderr) == (code, True)


@pytest.mark.parametrize(
    ("command", "text"),
    [
        (f"sweep --vary {SLOTS}", "NAME=VALUE"),
        (f"sweep --vary {SLOTS}=1 --vary {SLOTS}=2", "twice"),
        ("sweep --vary horizon=0.5..2", "needs a step"),
        ("sweep --vary horizon={", "'{'"),
        ("sweep --precision 5", "0.05"),
        ("sweep --variant faling", "Did you mean 'failing'"),
        ("sweep --scheduler 127.0.0.1:0", "extra 'cluster'"),
        (f"find {SLOTS}=1..3", "--at-most"),
    ],
)
def test_wrong_usage_is_refused_and_writes_nothing(run, tmp_path, monkeypatch, command, text):
    monkeypatch.setitem(sys.modules, "distributed", None)
    assert text in refused(run(command))
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize(
    ("vary", "text"),
    [(f"{SLOTS}: [1, 0]", "got 0"), ("horizon: [1, 1]", "twice"), ("seed: [1]", "sweep.seeds")],
)
def test_validate_names_the_line_of_a_wrong_sweep(run, vary, text):
    assert re.search(
        rf"shop.yaml:12:\d+.*{text}", run("validate", f"sweep: {{vary: {{{vary}}}}}").stderr
    )


def test_validate_refuses_a_sweep_with_too_many_runs(run):
    done = run("validate", "sweep: {seeds: 600000, variants: [failing]}")
    assert re.search(r"shop.yaml:12:\d+: sweep: 1,200,000 runs exceed", done.stderr)


def test_results_are_printed_if_their_table_does_not_fit_on_the_disk(run, monkeypatch):
    monkeypatch.setattr(pl.DataFrame, "write_parquet", fill_disk)
    done = run("sweep --seeds 2")
    assert (done.returncode, "Runs done: 2 of 2" in done.stdout) == (2, True)
    assert re.search("error: .* the disk .* is full", done.stderr)


def test_table_shows_runs_without_a_value_and_why_runs_are_repeated(run):
    command = "sweep --vary services.db.error_rate=0,1 --seeds 2 --metric mean"
    assert re.search(r"no value *\n(.*\n)+.*error_rate=1 .* 2 *\n", run(command).stdout)
    assert "4 stored runs not reused, because the model" in run(f"{command} --until 1").stdout
