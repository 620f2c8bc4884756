"""Completion of names after a dot, and signatures for ``?`` in notebooks."""

import inspect
import re
import subprocess
import sys
import textwrap
from collections import Counter, defaultdict
from importlib import import_module
from pathlib import Path
from types import ModuleType, WrapperDescriptorType

import pytest

import foundation_lab

FOLDER = Path(foundation_lab.__file__).parent
PARTS = sorted(
    {path.stem for path in FOLDER.glob("[!_]*.py")}
    | {path.parent.name for path in FOLDER.glob("*/__init__.py")}
)


def public(module: ModuleType) -> dict[str, object]:
    """Return the names in a module's `__all__` with their values, or else those it defines."""
    names = getattr(module, "__all__", None)
    if names is not None:
        return {name: getattr(module, name) for name in names}
    return {
        name: each
        for name, each in vars(module).items()
        if not name.startswith("_") and getattr(each, "__module__", None) == module.__name__
    }


CLASSES = {
    each
    for module in (foundation_lab, *(getattr(foundation_lab, part) for part in PARTS))
    for each in public(module).values()
    if isinstance(each, type)
    and each.__module__.startswith("foundation_lab.")
    and not (issubclass(each, Exception | str) and isinstance(each.__init__, WrapperDescriptorType))
}


def test_no_two_exported_classes_have_only_the_same_name() -> None:
    names_of = defaultdict(set)
    for part in (getattr(foundation_lab, each) for each in PARTS):
        for name in getattr(part, "__all__", ()):
            if isinstance(getattr(part, name), type):
                names_of[getattr(part, name)].add(name)
    counts = Counter(frozenset(names) for names in names_of.values())
    assert [names for names, count in counts.items() if count > 1] == []


def test_subpackages_load_lazily_as_attributes() -> None:
    program = (
        "import sys, foundation_lab\n"
        "before = {name for name in sys.modules if name.startswith('foundation_lab')}\n"
        "light = '_interface _interface.garbage _interface.lazy_names _interface.light'\n"
        "light += ' _interface.loop_class'\n"
        "light = {f'foundation_lab.{name}' for name in light.split()}\n"
        "assert before == {'foundation_lab', *light}, before\n"
        f"for part in {PARTS}:\n"
        "    assert getattr(foundation_lab, part).__name__ == f'foundation_lab.{part}'\n"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


def test_completion_offers_the_common_names_which_lead_to_all_others() -> None:
    offered = dir(foundation_lab)
    packages = [getattr(foundation_lab, name) for name in offered if name in PARTS]
    packages.append(foundation_lab.telemetry.metrics)
    elsewhere = {name for package in packages for name in public(package)}
    root = Path(__file__).parents[1]
    pages = [page.read_text("utf-8") for page in (root / "README.md", *root.glob("docs/**/*.md"))]
    imports = re.findall(r"from foundation_lab import (\([^)]*\)|[\w, ]+)", "\n".join(pages))
    named = re.findall(r"`(\w+)`", "\n".join(pages))
    taught = {*re.findall(r"\w+", " ".join(imports)), *named}
    assert set(offered) - taught - set(PARTS) <= {"Aggregates", "Event"}
    assert set(offered) <= {*foundation_lab.__all__, *PARTS}
    assert set(foundation_lab.__all__) - {*offered, *elsewhere, *PARTS} == set()


def test_completion_offers_every_name_that_the_readme_imports() -> None:
    readme = (Path(__file__).parents[1] / "README.md").read_text(encoding="utf-8")
    imports = re.findall(r"from (foundation_lab[\w.]*) import (.+)", readme)
    assert imports
    for module, names in imports:
        assert set(names.split(", ")) <= set(dir(import_module(module)))


def test_completion_of_lab_shows_the_line_of_use_and_nothing_else() -> None:
    steps = {"read", "investigate", "learn", "run", "sweep", "find", "backtest"}
    results = {"Recording", "Investigation", "Model", "Results", "Found", "AlertHistory"}
    offered = dir(foundation_lab.lab)
    assert set(offered) >= steps | results
    assert all(callable(getattr(foundation_lab.lab, name)) for name in offered)
    assert "formats" in dir(foundation_lab)


@pytest.mark.parametrize(
    "name",
    [
        *(name for name in dir(foundation_lab) if name in PARTS),
        "reporting.charts",
        "reporting.views",
    ],
)
def test_completion_of_a_module_offers_only_its_public_names(name) -> None:
    module = import_module(f"foundation_lab.{name}")
    inner = {"agents": {"protocols"}, "reporting": {"charts", "views"}}.get(name, set())
    assert set(dir(module)) - inner <= set(public(module))
    assert all(hasattr(module, offered) for offered in dir(module))


def test_help_begins_with_an_example_that_runs(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    example = textwrap.dedent(
        foundation_lab.__doc__.partition("::\n")[2].partition("\nSee ``help")[0]
    )
    names = {}
    exec(example.replace('"5m"', "2").replace("4]}", "4]}, seeds=1, workers=0"), names)
    assert len(names["run"].requests) > 5
    assert (tmp_path / "report.html").exists()


def test_completion_of_a_simulation_leaves_out_the_engine() -> None:
    offered = {name for name in dir(foundation_lab.Simulation()) if not name.startswith("_")}
    assert offered >= {"run", "process", "timeout", "stream", "recording", "Resource", "run_async"}
    assert offered.isdisjoint({"recorder", "notifiers", "schedule_at", "running_process", "add"})


def test_misspelled_subpackage_raises_with_a_suggestion() -> None:
    with pytest.raises(AttributeError, match="did you mean analytics"):
        _ = foundation_lab.analitics


def test_every_public_class_has_a_signature() -> None:
    unknown = []
    for cls in CLASSES:
        try:
            inspect.signature(cls)  # shown by `?` in notebooks
        except (NameError, ValueError) as error:
            unknown.append(f"{cls.__module__}.{cls.__name__}: {error}")
    assert len(CLASSES) > 200
    assert unknown == []


def test_every_protocol_can_be_imported_from_agents() -> None:
    protocols = {
        name
        for name, each in public(foundation_lab.agents.protocols).items()
        if isinstance(each, type) and each.__module__.replace("_", "").endswith(f".{name.lower()}")
    }
    assert {"Auction", "MajorityVote"} <= protocols <= set(foundation_lab.agents.__all__)
