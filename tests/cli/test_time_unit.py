"""--time-unit, and durations on the clock of a SimPy model."""

import shlex

import pytest

from foundation_lab import lab
from tests.cli.running import command_line

FUNCTION = "queue_model.py:desk"
MODEL = """
import random, simpy

def desk(seed=0, clerks=1):
    env, rng = simpy.Environment(), random.Random(seed)
    clerk = simpy.Resource(env, clerks)

    def visitor():
        with clerk.request() as turn:
            yield turn
            yield env.timeout(rng.uniform(9, 11))

    for _ in range(3):
        env.process(visitor())
    return env

if __name__ == "__main__":
    desk().run(until=120)
"""


@pytest.fixture
def cli(tmp_path):
    (tmp_path / "queue_model.py").write_text(MODEL)
    return lambda line: command_line(*shlex.split(line), folder=tmp_path)


@pytest.mark.parametrize(
    ("options", "warm_up"),
    [
        (f"{FUNCTION} --until 120", None),
        (f"{FUNCTION} --until 2h", None),
        ("queue_model.py --warm-up 15", 900),
        ("queue_model.py --warm-up 900s", 900),
    ],
)
def test_run(cli, tmp_path, options, warm_up):
    assert cli(f"run {options} --time-unit minutes --out run --no-report -q").returncode == 0
    facts = lab.load(tmp_path / "run").facts
    assert (facts.time_unit, facts.until, facts.warm_up) == ("minutes", 7200, warm_up)


def test_each_unit_has_its_own_folder_and_a_rerun_inherits_it(cli, tmp_path):
    for model in (f"{FUNCTION} --until 120", "queue_model.py"):
        for unit in ("", "--time-unit hours"):
            assert cli(f"run {model} {unit} --no-report -q").returncode == 0
    (saved,) = (each for each in tmp_path.glob("runs/desk-*") if lab.load(each).facts.time_unit)
    cli(f"run runs/{saved.name} --model {FUNCTION} --until 2d --out again --no-report -q")
    assert lab.load(tmp_path / "again").facts.until == 2 * 86_400


@pytest.mark.parametrize(("limit", "code"), [("2m", 1), ("2", 1), ("15", 0), ("1h", 0)])
def test_gate(cli, limit, code):
    options = "--until 2h --time-unit minutes --seeds 2 --workers 0"
    done = cli(f"gate {FUNCTION} {options} --at-most clerk.mean_wait={limit}")
    assert done.returncode == code


def test_sweep(cli, tmp_path):
    cli(f"sweep {FUNCTION} --until 2h --time-unit min --seeds 2 --workers 0 --out results")
    holds = lab.load(tmp_path / "results").frame["clerk.mean_hold"]
    assert holds.to_list() == pytest.approx([600, 600], rel=0.1)


@pytest.mark.parametrize(
    "command", ["run --no-report", "gate --workers 0 --at-most clerk.mean_wait=99"]
)
def test_a_duration_warns_without_the_unit(cli, command):
    done = cli(f"{command} {FUNCTION} --until 2m")
    assert done.returncode == 0
    assert "--time-unit" in done.stderr


@pytest.mark.parametrize(
    "line",
    [
        "run first_run --time-unit minutes",
        "gate first_run --time-unit minutes --at-most p99=1",
        "run queue_model.py --time-unit weeks",
        "run queue_model.py --warm-up 15m",
    ],
)
def test_refusals(cli, line):
    done = cli(line)
    assert done.returncode == 2
    assert "time-unit" in done.stderr.replace("_", "-")
