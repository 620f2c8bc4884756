"""An option wins over an override of the same value, with a warning."""

from __future__ import annotations

import pytest
from typer.testing import CliRunner

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.cli import app
from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides


def shop(seed=0, until=1):
    sim = Simulation(seed, name=f"until {until}")
    Workload(sim, "web", poisson(20), Backend(sim, "db", service_time=0.01).request)
    return sim


@pytest.mark.parametrize(
    ("model", "name"),
    [(shop, "until"), (shop, "seed"), ("first_run", "horizon"), ("first_run", "seed")],
)
def test_a_run_warns_and_uses_the_option(model, name):
    with pytest.warns(UserWarning, match=f"{name}=3 is ignored.*(until|seed)=1 ") as caught:
        run = lab.run(model, overrides={name: 3}, until=1, seed=1)
    assert (run.facts.until, run.facts.seed, len(caught)) == (1, 1, 1)


def test_a_replay_warns_only_if_the_recorded_value_wins(recwarn):
    run = lab.run(shop, until=1, seed=1)
    assert lab.run(run, overrides={"seed": 3}).facts.seed == 3
    assert not recwarn
    with pytest.warns(UserWarning, match="until=3 is ignored"):
        assert lab.run(run, overrides={"until": 3}).facts.until == 1


@pytest.mark.parametrize(
    "options", [{"vary": {"until": [3]}}, {"overrides": "until=3"}, {"overrides": {"seed": 3}}]
)
def test_a_sweep_warns(options, recwarn):
    lab.sweep(shop, until=1, seeds=[1], workers=0, **options)
    assert any("=3 is ignored" in str(each.message) for each in recwarn)


def test_the_command_line_warns(tmp_path):
    command = ["run", "first_run", "--set", "horizon=3", "--until", "1", "--out"]
    result = CliRunner().invoke(app, [*command, str(tmp_path / "run")])
    assert result.exit_code == 0
    assert result.output.count("horizon=3 is ignored") == 1


@pytest.mark.parametrize(
    ("overrides", "options"),
    [
        ({"until": "1m"}, {"until": 60.0}),
        (["horizon=3", "horizon='1m'"], {"horizon": 60.0}),
        ("keep=events", {"keep": "events"}),
        ({"seed": 3}, {"seed": None, "until": 5}),
        ({"seed": 3}, {"seed": [3, 4]}),
    ],
)
def test_values_that_agree_do_not_warn(overrides, options, recwarn):
    warn_of_ignored_overrides(overrides, **options)
    assert not recwarn


def test_a_generator_of_overrides_is_not_consumed():
    warn_of_ignored_overrides(overrides := iter(["name=x"]), seed=1)
    assert list(overrides) == ["name=x"]
