"""Distributions in scenario files: every kind, errors, and values read from tables."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, get_args

import polars as pl
import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.base.distributions import AnyDistribution, distribution
from foundation_lab.simulation.engine import Simulation
from tests.scenario.shop import line_of, shop, wrong

if TYPE_CHECKING:
    from pathlib import Path

KINDS = {
    get_args(each.model_fields["kind"].annotation)[0]
    for each in get_args(get_args(AnyDistribution)[0])
}

DISTRIBUTIONS: list[tuple[dict[str, Any], float]] = [
    ({"kind": "constant", "value": 0.2}, 0.2),
    ({"kind": "exponential", "mean": 0.2}, 0.2),
    ({"kind": "uniform", "low": 0.1, "high": 0.3}, 0.2),
    ({"kind": "normal", "mean": 0.2, "sigma": 0.2}, 0.2575),
    ({"kind": "lognormal", "median": 0.2, "sigma": 0}, 0.2),
    ({"kind": "erlang", "mean": 0.2, "stages": 3}, 0.2),
    ({"kind": "gamma", "mean": 0.2, "shape": 0.5}, 0.2),
    ({"kind": "weibull", "scale": 0.2, "shape": 1}, 0.2),
    ({"kind": "pareto", "smallest": 0.1, "shape": 2}, 0.2),
    ({"kind": "pareto", "smallest": 1, "shape": 1, "largest": 2}, 1.386),
    ({"kind": "hyperexponential", "parts": [[3, 0.1], [1, 0.5]]}, 0.2),
    (
        {
            "kind": "mixture",
            "parts": [[1, 0.1], [1, {"kind": "shifted", "offset": 0.1, "rest": 0.2}]],
        },
        0.2,
    ),
    ({"kind": "shifted", "offset": 0.1, "rest": {"kind": "exponential", "mean": 0.1}}, 0.2),
    ({"kind": "quantiles", "p50": 0.2}, 0.2),
    ({"kind": "triangular", "low": 0.1, "mode": 0.2, "high": 0.3}, 0.2),
    ({"kind": "empirical", "values": [0.3, 0.1]}, 0.2),
    ({"kind": "empirical", "values": [0.3, 0.1], "interpolate": True}, 0.2),
]


def with_service_time(spec: dict[str, Any]) -> Scenario:
    data = {
        "name": "n",
        "description": "d",
        "seed": 1,
        "horizon": 9,
        "services": {"db": {"kind": "backend", "service_time": spec}},
    }
    return Scenario.model_validate_json(json.dumps(data))


@pytest.mark.parametrize(("spec", "mean"), DISTRIBUTIONS, ids=str)
def test_every_distribution_spec_builds_with_the_expected_mean(
    spec: dict[str, Any], mean: float
) -> None:
    backend: Any = with_service_time(spec).services["db"]
    made = distribution(backend.service_time)
    stream = Simulation(1).stream("test")
    assert made.mean == pytest.approx(mean, abs=1e-3)
    assert all(made.sample(stream) >= 0 for _ in range(100))


def test_specs_cover_every_distribution_kind() -> None:
    assert {spec["kind"] for spec, _ in DISTRIBUTIONS} == KINDS


WRONG = [
    ("{kind: gama, mean: 1}", "kind", "Did you mean 'gamma'?"),
    ("{kind: gamma, mean: 1, shape: 0}", "shape", "at least 0.01"),
    ("{kind: weibull, scale: 0, shape: 1}", "scale", "greater than 0"),
    ("{kind: pareto, smallest: 1, shape: 1}", "shape", "Use a shape greater than 1, or"),
    ("{kind: pareto, smallest: 1, shape: 2, largest: 1}", "largest", "greater than smallest=1"),
    ("{kind: hyperexponential, parts: [[0, 1]]}", "parts", "all weights are 0"),
    ("{kind: hyperexponential, parts: [[1, 0]]}", "parts[0][1]", "greater than 0"),
    ("{kind: mixture, parts: []}", "parts", "1 or more entries"),
    ("{kind: mixture, parts: [[0, 1]]}", "parts", "all weights are 0"),
    ("{kind: mixture, parts: [[1, {kind: exponential, mean: -1}]]}", "parts[0][1].mean", "than 0"),
    ("{kind: shifted, offset: 1, rest: {kind: constant}}", "rest.value", "is missing"),
    ("{kind: triangular, low: 1, mode: 3, high: 2}", "low", "low <= mode <= high"),
    ("{kind: empirical}", "", "Specify exactly one of 'values' and 'file'."),
    ("{kind: empirical, values: [1], interpolate: true}", "", "at least 2 values"),
    ("{kind: empirical, values: [1], scale: 2}", "", "'scale' only applies"),
    ("{kind: empirical, values: [1, -1]}", "values[1]", "at least 0"),
]


@pytest.mark.parametrize(("spec", "place", "says"), WRONG)
def test_invalid_distribution_is_reported_with_its_path_and_line(
    tmp_path: Path, spec: str, place: str, says: str
) -> None:
    (found,) = wrong(tmp_path, ("{kind: exponential, mean: 0.05}", spec))
    assert found.path == ".".join(filter(None, ["services.db.service_time", place]))
    assert says in str(found)
    assert found.line == line_of(tmp_path / "shop.yaml", spec)


def with_file(folder: Path, options: str = "") -> Path:
    spec = f"{{kind: empirical, file: times.csv{options}}}"
    return shop(folder, ("{kind: exponential, mean: 0.05}", spec))


def service_times(path: Path, *overrides: str) -> list[float]:
    backend: Any = load_scenario(path, overrides=overrides).services["db"]
    assert backend.service_time.file is None
    return list(backend.service_time.values)


def test_empirical_values_can_be_read_from_a_table(tmp_path: Path) -> None:
    (tmp_path / "times.csv").write_text("ms,duration\n100,0.1\n300,0.3\n")
    pl.DataFrame({"duration": [0.5]}).write_parquet(tmp_path / "times.parquet")
    assert service_times(with_file(tmp_path)) == [0.1, 0.3]
    assert service_times(with_file(tmp_path, ", column: ms, scale: 0.001")) == [0.1, 0.3]
    assert service_times(with_file(tmp_path, ", column: ms")) == [0.1, 0.3]
    override = f"services.db.service_time.file={tmp_path / 'times.parquet'}"
    assert service_times(with_file(tmp_path), override) == [0.5]


def test_recorded_scenario_contains_the_values_read_from_a_table(tmp_path: Path) -> None:
    (tmp_path / "times.csv").write_text("duration\n0.1\n0.3\n")
    scenario = load_scenario(with_file(tmp_path))
    (tmp_path / "times.csv").unlink()
    kept = build(scenario).recording.facts.scenario
    assert Scenario.model_validate_json(json.dumps(kept)) == scenario


def test_tables_are_read_for_nested_durations_arrivals_and_faults(tmp_path: Path) -> None:
    (tmp_path / "times.csv").write_text("duration\n0.25\n")
    sample = "{kind: empirical, file: times.csv}"
    path = shop(
        tmp_path,
        ("{kind: exponential, mean: 0.05}", f"{{kind: mixture, parts: [[1, 2], [1, {sample}]]}}"),
        ("{kind: uniform, low: 0.1, high: 0.4}", sample),
        (
            "{kind: outage, service: db, start: 20, duration: 5}",
            f"{{kind: latency, service: db, start: 20, delay: {sample}}}",
        ),
    )
    scenario = load_scenario(path)
    assert str(scenario).count("values=[0.25]") == 3
    sim = build(scenario)
    sim.run(until=25)
    sim.check_invariants()


@pytest.mark.parametrize(
    ("rows", "options", "says"),
    [
        (
            "duration\n0.1\n-1\n",
            "",
            "line 3: Found -1 in 'duration', but durations must not be negative.",
        ),
        ("durations\n0.1\n", "", "Did you mean 'durations'? (set column)"),
        ("duration\n0.1\n", ", interpolate: true", "at least 2 values"),
        ("duration\n", "", "the table has no rows"),
    ],
)
def test_invalid_values_in_a_table_are_rejected(
    tmp_path: Path, rows: str, options: str, says: str
) -> None:
    (tmp_path / "times.csv").write_text(rows)
    with pytest.raises(InvalidFile) as caught:
        load_scenario(with_file(tmp_path, options))
    assert says in str(caught.value)


def test_table_outside_the_scenario_folder_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "times.csv").write_text("duration\n0.1\n")
    path = shop(
        tmp_path / "in",
        ("{kind: exponential, mean: 0.05}", "{kind: empirical, file: ../times.csv}"),
    )
    with pytest.raises(InvalidFile, match="outside the scenario's directory"):
        load_scenario(path)


def test_table_values_are_validated_by_the_enclosing_section(tmp_path: Path) -> None:
    (tmp_path / "times.csv").write_text("duration\n0\n")
    sample = "{kind: empirical, file: times.csv}"
    path = shop(
        tmp_path,
        ("{kind: poisson, rate: 40}", f"{{kind: on_off, rate: 1, on: {sample}, off: {sample}}}"),
    )
    with pytest.raises(InvalidFile, match="All durations are 0 s") as caught:
        load_scenario(path)
    assert "workloads.web.arrivals" in str(caught.value)


def test_building_a_distribution_from_an_unread_file_raises_type_error() -> None:
    given = with_service_time({"kind": "empirical", "file": "times.csv"})
    with pytest.raises(TypeError, match="load_scenario"):
        build(given)
