"""The recipes in docs/agent_frameworks.md: tests that use real agent frameworks."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable

PAGE = Path(__file__).parents[3] / "docs" / "agent_frameworks.md"
SECTION = PAGE.read_text(encoding="utf-8").split("\n## Recipes\n")[1].split("\n## ")[0]
RECIPES = dict(
    re.findall(r"^### ([^\n]+)\n.*?```python\n(.*?)```", SECTION, re.DOTALL | re.MULTILINE)
)


def load(name: str, monkeypatch: pytest.MonkeyPatch) -> Callable[[Simulation], None]:
    """Return the test function of a recipe."""
    module = ModuleType("recipe")  # AutoGen looks up the annotations in the module of a class
    monkeypatch.setitem(sys.modules, "recipe", module)
    exec(compile(RECIPES[name], str(PAGE), "exec", dont_inherit=True), module.__dict__)
    (test,) = [value for key, value in vars(module).items() if key.startswith("test_")]
    found: Any = test
    return found  # type: ignore[no-any-return]


@pytest.mark.parametrize("name", RECIPES)
def test_recipe_passes_with_the_same_events_each_time(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    test = load(name, monkeypatch)
    sims = [Simulation(seed=1) for _ in range(2)]
    for sim in sims:
        test(sim)
    assert sims[0].recording.digest == sims[1].recording.digest


def test_every_recipe_is_tested() -> None:
    assert list(RECIPES) == ["LangGraph", "Agents SDK", "AutoGen", "pydantic-ai"]
    assert SECTION.count("```python") == len(RECIPES)
