import re
from pathlib import Path

import pytest

README = (Path(__file__).parents[1] / "README.md").read_text(encoding="utf-8")
PYTHON = re.findall(r"```python\n(.*?)```", README, re.DOTALL)
COMMANDS = re.findall(r"^foundation-lab (\w+)", README, re.MULTILINE)


@pytest.mark.slow
def test_readme_scenario_example_runs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(Path(__file__).parents[1])
    names: dict[str, object] = {}
    exec(compile(PYTHON[0], "README.md", "exec"), names)
    assert len(getattr(names["recording"], "counts")) > 10  # noqa: B009  (an object to mypy)


def test_readme_model_example_runs() -> None:
    names: dict[str, object] = {}
    exec(compile(PYTHON[1], "README.md", "exec"), names)
    sim = names["sim"]
    assert getattr(sim, "now", None) == 60
    assert getattr(sim, "recorder").rows > 10_000  # noqa: B009  (`sim` is an object to mypy)


@pytest.mark.parametrize("command", sorted(set(COMMANDS)))
def test_readme_command_exists(command: str) -> None:
    from typer.main import get_command

    from foundation_lab.cli import app

    assert command in getattr(get_command(app), "commands", {})
