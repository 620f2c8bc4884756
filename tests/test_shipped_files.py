"""Shipped scenarios and notebooks are found from any working directory."""

import json
from importlib.util import find_spec
from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab._shell_hints.installation import missing
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.shipped import scenario_file, shipped
from tests.cli.running import command_line, refused

ROOT = Path(__file__).parents[1]
NOTEBOOKS = sorted(path.name for path in ROOT.glob("notebooks/*.ipynb"))


@pytest.fixture(autouse=True)
def elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_shipped_scenario_runs_by_name() -> None:
    assert lab.run("first_run", until=1).facts.name == "first_run"


def test_shipped_scenario_finds_its_traffic_file() -> None:
    assert lab.run("load_balancer_day", until=1).facts.name == "load_balancer_day"


def test_local_scenario_files_take_precedence_over_shipped_ones(elsewhere: Path) -> None:
    assert scenario_file("first_run") == shipped("scenarios") / "first_run.yaml"
    (elsewhere / "first_run").mkdir()
    for path in ("scenarios/first_run.yaml", "first_run.yml", "first_run.yaml"):
        (elsewhere / path).parent.mkdir(exist_ok=True)
        (elsewhere / path).touch()
        assert scenario_file("first_run") == Path(path)
    (elsewhere / "first_run").rmdir()
    (elsewhere / "first_run").touch()
    assert scenario_file("first_run") == Path("first_run")
    assert scenario_file("other/first.yaml") == Path("other/first.yaml")


@pytest.mark.parametrize("name", ["frist_run", "first_run.yaml", "scenarios/first_run.yaml"])
def test_missing_scenario_raises_with_a_suggestion(name: str) -> None:
    with pytest.raises(InvalidFile, match=f"^{name}: No such file .*'first_run'"):
        lab.run(name)


def test_unknown_scenario_raises_with_all_known_names() -> None:
    with pytest.raises(InvalidFile, match="Available: agents_vote, breaker_flapping, "):
        lab.run("zzz")


def test_shipped_function_is_known_by_its_name(elsewhere: Path) -> None:
    with pytest.raises(InvalidFile, match="Did you mean 'food_delivery'"):
        lab.run("food_delivry")
    with pytest.raises(InvalidFile, match="food_delivery is a model function"):
        scenario_file("food_delivery")
    assert (
        "food_delivery: valid" in command_line("validate", "food_delivery", folder=elsewhere).stdout
    )


def test_list_shows_the_shipped_scenarios_by_name(elsewhere: Path) -> None:
    names = sorted(path.stem for path in ROOT.glob("scenarios/*.yaml"))
    shown = command_line("list", folder=elsewhere).stdout.splitlines()
    assert shown[::2] == sorted([*names, "food_delivery"])
    assert "    A food delivery platform, in which services and agents work together." in shown
    rows = json.loads(command_line("list", "--json", folder=elsewhere).stdout)
    assert [Path(row["file"]).is_file() for row in rows] == [True] * len(names)


def test_list_shows_only_local_scenarios_if_there_is_a_scenarios_folder(elsewhere: Path) -> None:
    (elsewhere / "scenarios").mkdir()
    (elsewhere / "scenarios" / "mine.yaml").touch()
    done = command_line("list", folder=elsewhere)
    assert done.stdout.startswith(f"{Path('scenarios/mine.yaml')}\n")
    assert "first_run" not in done.stdout


def test_notebooks_command_does_not_overwrite_existing_files(elsewhere: Path) -> None:
    mine = elsewhere / "notebooks" / NOTEBOOKS[0]
    mine.parent.mkdir()
    mine.write_text("mine")
    done = command_line("notebooks", folder=elsewhere)
    assert done.returncode == 0
    assert done.stdout.splitlines() == [f"notebooks/{name}" for name in NOTEBOOKS[1:]]
    expected = f"Skipped notebooks/{NOTEBOOKS[0]}, which already exists.\n"
    if find_spec("openai") is None:
        advice = missing("openai", "agent-frameworks", alone=True)
        expected += f"note: notebooks/04_agents_under_failure.ipynb requires {advice}\n"
    assert done.stderr == expected
    assert mine.read_text() == "mine"
    for name in NOTEBOOKS[1:]:
        original = ROOT / "notebooks" / name
        assert (elsewhere / "notebooks" / name).read_bytes() == original.read_bytes()


def test_notebooks_command_copies_the_data_of_the_notebooks(elsewhere: Path) -> None:
    command_line("notebooks", folder=elsewhere)
    originals = {path.name: path.read_bytes() for path in ROOT.glob("notebooks/data/*")}
    assert "shop_normal.jsonl.gz" in originals
    assert {path.name: path.read_bytes() for path in elsewhere.glob("*/data/*")} == originals


def test_notebooks_command_copies_the_pages_to_which_the_notebooks_link(elsewhere: Path) -> None:
    command_line("notebooks", folder=elsewhere)
    pages = [path for path in ROOT.glob("notebooks/with_outputs/**/*") if path.is_file()]
    assert len(pages) > len(NOTEBOOKS)
    assert all((elsewhere / page.relative_to(ROOT)).is_file() for page in pages)


def test_notebooks_command_rejects_a_file_as_its_target_folder(elsewhere: Path) -> None:
    (elsewhere / "mine").touch()
    message = refused(command_line("notebooks", "mine", folder=elsewhere))
    assert message == "mine is a file. Specify a directory for the notebooks.\n"


def test_shipped_model_function_runs_by_name_and_gives_each_paid_order_a_courier() -> None:
    run = lab.run("food_delivery", until=10, overrides={"dispatchers": 6})
    assert run.parameters["dispatchers"] == 6
    assert set(run.requests["service"]) == {"orders", "menus"}
    jobs, tenders = run.work("messages").drop_nulls("sequence"), run.sessions
    assert len(jobs) == len(tenders) > 20
    assert sorted(jobs["time"]) == sorted(tenders["time"])


def test_local_scenario_takes_precedence_over_a_shipped_model_function(elsewhere: Path) -> None:
    mine = (shipped("scenarios") / "first_run.yaml").read_bytes()
    (elsewhere / "food_delivery.yaml").write_bytes(mine)
    assert lab.run("food_delivery", until=1).facts.name == "first_run"
