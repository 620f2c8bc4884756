"""Loading a scenario file with overrides, variants and traffic files."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.arrivals import CountArrivals
from foundation_lab.scenario.sections.workloads import OpenSpec
from tests.platforms import link
from tests.scenario.shop import line_of, shop
from tests.scenario.yaml.plans import refused

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.scenario.model import Scenario

POISSON = "{kind: poisson, rate: 40}"


def with_file(folder: Path, name: str = "traffic/day.csv") -> Path:
    return shop(folder, (POISSON, f"{{kind: file, file: {name}, holds: counts}}"))


def day(path: Path, *counts: float) -> Path:
    rows = [f"{number * 60},{count}" for number, count in enumerate(counts)]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(["timestamp,value", *rows, ""]), encoding="utf-8")
    return path


def counted(scenario: Scenario) -> list[float]:
    return arrivals(scenario).counts


def arrivals(scenario: Scenario) -> CountArrivals:
    workload = scenario.workloads["web"]
    assert isinstance(workload, OpenSpec)
    assert isinstance(workload.arrivals, CountArrivals)
    return workload.arrivals


def test_seed_and_until_arguments_take_precedence_over_overrides(tmp_path: Path) -> None:
    path = shop(tmp_path)
    with pytest.warns(UserWarning, match="seed=1"):
        scenario = load_scenario(
            path, overrides=["seed=1", "services.db.concurrency=9"], seed=2, until=5
        )
    assert (scenario.seed, scenario.horizon) == (2, 5)
    assert scenario.services["db"].model_dump()["concurrency"] == 9


def test_path_may_be_a_string(tmp_path: Path) -> None:
    assert load_scenario(str(shop(tmp_path))) == load_scenario(shop(tmp_path))


# Traffic files


def test_traffic_file_path_is_relative_to_the_scenario_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    day(tmp_path / "scenarios" / "traffic" / "day.csv", 1, 2, 3)
    path = with_file(tmp_path / "scenarios")
    assert counted(load_scenario(path)) == [1, 2, 3]
    monkeypatch.chdir(tmp_path)
    assert counted(load_scenario("scenarios/shop.yaml")) == [1, 2, 3]


@pytest.mark.parametrize(
    "override",
    [
        "workloads.web.arrivals.file=mine.csv",
        'workloads["web"].arrivals.file=mine.csv',
        "workloads.web.arrivals={kind: file, file: mine.csv, holds: counts}",
        "workloads.web={arrivals: {kind: file, file: mine.csv, holds: counts}, call: [db]}",
    ],
)
def test_traffic_file_path_in_an_override_is_relative_to_the_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, override: str
) -> None:
    day(tmp_path / "scenarios" / "traffic" / "day.csv", 1, 2)
    path = with_file(tmp_path / "scenarios")
    day(tmp_path / "elsewhere" / "mine.csv", 7, 8)
    monkeypatch.chdir(tmp_path / "elsewhere")
    assert counted(load_scenario(path, overrides=[override])) == [7, 8]


def test_unrelated_override_does_not_change_the_traffic_file_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    day(tmp_path / "scenarios" / "traffic" / "day.csv", 1, 2)
    path = with_file(tmp_path / "scenarios")
    monkeypatch.chdir(tmp_path)
    change = "workloads.web.arrivals.count_scale=10"
    assert counted(load_scenario(path, overrides=[change])) == [10, 20]


@pytest.mark.parametrize("name", ["../day.csv", "traffic/../../day.csv", "{root}/day.csv"])
def test_traffic_file_outside_the_scenario_folder_is_rejected(tmp_path: Path, name: str) -> None:
    day(tmp_path / "day.csv", 1, 2)
    name = name.format(root=tmp_path)
    path = with_file(tmp_path / "scenarios", name)
    (found,) = refused(lambda: load_scenario(path))
    assert found.path == "workloads.web.arrivals.file"
    assert found.message.endswith("is outside the scenario's directory")
    assert found.line == line_of(path, "kind: file")
    assert f"--set workloads.web.arrivals.file={name}" in found.hint


def test_symlink_to_a_file_outside_the_scenario_folder_is_rejected(tmp_path: Path) -> None:
    day(tmp_path / "day.csv", 1, 2)
    (tmp_path / "scenarios").mkdir()
    link(tmp_path / "scenarios" / "day.csv", tmp_path / "day.csv")
    path = with_file(tmp_path / "scenarios", "day.csv")
    with pytest.raises(InvalidFile, match="is outside the scenario's directory"):
        load_scenario(path)


def test_override_may_name_a_file_in_any_folder(tmp_path: Path) -> None:
    mine = day(tmp_path / "day.csv", 1, 2)
    path = with_file(tmp_path / "scenarios")
    override = f"workloads.web.arrivals.file={mine}"
    assert counted(load_scenario(path, overrides=[override])) == [1, 2]


def test_missing_traffic_file_is_reported_with_its_line_or_override(tmp_path: Path) -> None:
    day(tmp_path / "traffic" / "day.csv", 1, 2)
    path = with_file(tmp_path, "traffic/dax.csv")
    (found,) = refused(lambda: load_scenario(path))
    assert found.line == line_of(path, "kind: file")
    assert found.value == "'traffic/dax.csv'"
    assert found.hint == "did you mean 'day.csv'?"
    override = "workloads.web.arrivals.file=nowhere.csv"
    (found,) = refused(lambda: load_scenario(path, overrides=[override]))
    assert str(found) == (
        f"--set {override}: workloads.web.arrivals.file: File 'nowhere.csv' not found. Check the "
        "path"
    )


def test_all_invalid_traffic_files_are_reported_together(tmp_path: Path) -> None:
    second = "  more:\n    arrivals: {kind: file, file: b.pdf, holds: counts}\n    call: [db]\n"
    path = shop(
        tmp_path,
        (POISSON, "{kind: file, file: a.csv, holds: counts}"),
        ("\nfaults:\n", f"{second}\nfaults:\n"),
    )
    (tmp_path / "b.pdf").write_text("")
    with pytest.raises(InvalidFile) as caught:
        load_scenario(path)
    first, last = map(str, caught.value.problems)
    assert "a.csv'" in first
    assert last.partition("b.pdf: ")[2].count(".csv, .xlsx or .parquet") == 1


def test_loaded_scenario_contains_the_counts_of_its_traffic_file(tmp_path: Path) -> None:
    file = day(tmp_path / "traffic" / "day.csv", 4, 5)
    scenario = load_scenario(with_file(tmp_path))
    file.unlink()
    assert arrivals(scenario).model_dump() == {
        "kind": "counts",
        "counts": [4, 5],
        "interval": 60,
        "starts": [0, 60],
        "repeats": False,
    }


VARIANTS = (
    "variants:\n  more: [services.db.concurrency=9, seed=8]\n  wrong: [services.bd.concurrency=9]\n"
)


def test_variant_changes_the_scenario_and_options_take_precedence(tmp_path: Path) -> None:
    path = shop(tmp_path, ("objectives:\n", VARIANTS + "objectives:\n"))
    assert load_scenario(path).services["db"].model_dump()["concurrency"] == 4
    varied = load_scenario(path, variant="more", overrides=["horizon=9"], seed=3)
    assert varied.services["db"].model_dump()["concurrency"] == 9
    assert (varied.seed, varied.horizon) == (3, 9)


@pytest.mark.parametrize(
    "written",
    [
        "{services.db.concurrency: 9}",
        "{services: {db: {concurrency: 9}}}",
        "services.db.concurrency=9",
    ],
)
def test_variant_that_is_no_list_is_shown_as_one(tmp_path: Path, written: str) -> None:
    path = shop(tmp_path, ("objectives:\n", f"variants:\n  more: {written}\nobjectives:\n"))
    (found,) = refused(lambda: load_scenario(path, variant="more"))
    assert found.hint == "write it as more: [services.db.concurrency=9]"


def test_unknown_variant_is_rejected_with_a_suggestion(tmp_path: Path) -> None:
    path = shop(tmp_path, ("objectives:\n", VARIANTS + "objectives:\n"))
    (found,) = refused(lambda: load_scenario(path, variant="mor"))
    assert (found.message, found.hint) == ("Unknown variant 'mor'", "did you mean 'more'?")
    (found,) = refused(lambda: load_scenario(shop(tmp_path), variant="more"))
    assert found.hint == "available: none"


def test_error_in_a_variant_is_reported_at_the_line_of_the_variant(tmp_path: Path) -> None:
    path = shop(tmp_path, ("objectives:\n", VARIANTS + "objectives:\n"))
    (found,) = refused(lambda: load_scenario(path, variant="wrong"))
    assert found.line == line_of(path, "services.bd.concurrency=9")
    assert "Unknown key 'bd'" in found.message


def test_variant_with_a_file_outside_the_scenario_folder_is_rejected(tmp_path: Path) -> None:
    day(tmp_path / "secret.csv", 1, 2)
    arrivals = "{kind: file, file: ../secret.csv, holds: counts}"
    away = f"variants:\n  away: ['workloads.web.arrivals={arrivals}']\n"
    path = shop(tmp_path / "in", ("objectives:\n", away + "objectives:\n"))
    (found,) = refused(lambda: load_scenario(path, variant="away"))
    assert "is outside the scenario's directory" in found.message
