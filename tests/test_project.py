import ast
import importlib.metadata
import json
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from ruamel.yaml import YAML

import foundation_lab
from foundation_lab import errors
from tests.platforms import not_on_windows

ROOT = Path(__file__).parents[1]
PROJECT: dict[str, Any] = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))[
    "project"
]

SHIPPED_FOR_THE_USER = {"ipywidgets", "jinja2", "jupyterlab", "pyarrow"}
"""Dependencies without an import: for notebooks, sliders, a `Styler` and polars' `to_pandas`."""

DISTRIBUTIONS = {
    "time_machine": "time-machine",
    "typing_extensions": "typing-extensions",
    "SALib": "salib",
    "_pytest": "pytest",
    "google": "protobuf",
    "markdown_it": "markdown-it-py",
    "opentelemetry": "opentelemetry-proto",
    "pydantic_core": "pydantic",
    "python_calamine": "python-calamine",
    "re2": "google-re2",
    "ruamel": "ruamel.yaml",
}
"""Distributions by imported name, where the names differ."""

LEFTOVERS = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b|(?<!\w)/work/|/opt/|\.\./shared")


def test_conda_environment_matches_the_dependencies_in_pyproject() -> None:
    wanted = {each.name: each.specifier for each in map(Requirement, PROJECT["dependencies"])}
    del wanted["loky"], wanted["time-machine"]  # pip adds them with the package
    wanted["python"] = SpecifierSet(PROJECT["requires-python"])
    wanted["pip"] = SpecifierSet()  # conda requires it if there is a `pip:` section
    conda, pip = environment()
    assert {name: SpecifierSet(specifier) for name, specifier in map(split, conda)} == wanted
    assert pip == ["-e ."]


def test_conda_environment_has_valid_match_specs() -> None:
    rattler = pytest.importorskip("rattler")
    for line in environment()[0]:
        assert rattler.MatchSpec(line, strict=True).name.normalized == split(line)[0]


def test_constraints_pin_every_dependency_to_an_allowed_version() -> None:
    pins: dict[str, list[str]] = {}
    for each in map(Requirement, lines_of("constraints.txt")):
        (pin,) = each.specifier
        assert pin.operator == "==", each
        pins.setdefault(each.name.replace("-", "."), []).append(pin.version)
    for name, requirement in declared().items():
        versions = pins.get(name.replace("-", "."), [])
        assert versions, f"{name} is not pinned: make constraints"
        assert all(requirement.specifier.contains(version) for version in versions), name


def test_constraints_contain_no_urls_or_options() -> None:
    text = (ROOT / "constraints.txt").read_text(encoding="utf-8")
    assert not re.search(r"://|^-| @ ", text, re.MULTILINE)


def test_imported_packages_match_the_declared_dependencies() -> None:
    core = {Requirement(line).name for line in PROJECT["dependencies"]}
    extras = PROJECT["optional-dependencies"]
    wanted = ("cluster", "excel", "fix", "hypothesis", "process", "sensitivity")
    extra = {Requirement(line).name for name in wanted for line in extras[name]}
    imported = {DISTRIBUTIONS.get(name, name) for name in third_party_imports()}
    assert imported - core - extra == set(), "imported, not declared"
    assert core - imported - SHIPPED_FOR_THE_USER == set(), "declared, not imported"


@not_on_windows("`.ci/run` does not run: it is a script for bash")
def test_ci_runs_exactly_the_test_command_in_the_readme() -> None:
    printed = subprocess.run(
        ["bash", ".ci/run", "--print"], cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert printed.stdout.strip() == readme_command("tests")


@pytest.mark.parametrize("name", ["first run", "tests"])
def test_readme_command_creates_its_environment(name: str) -> None:
    command = readme_command(name)
    assert command.startswith("python3 -m venv .venv && ")
    assert " -c constraints.txt " in command


def test_installed_version_matches_the_source() -> None:
    try:
        installed = importlib.metadata.version(PROJECT["name"])
    except importlib.metadata.PackageNotFoundError:
        pytest.skip("foundation-lab is not installed here")
    assert installed == foundation_lab.__version__


def test_changelog_has_a_heading_for_the_current_version() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    version = re.escape(foundation_lab.__version__)
    assert re.search(rf"^## \[?{version}\b", changelog, re.MULTILINE)


def test_public_names_are_sorted_and_can_be_loaded() -> None:
    assert [name for name in foundation_lab.__all__ if not hasattr(foundation_lab, name)] == []
    assert foundation_lab.__all__ == sorted(foundation_lab.__all__)


def test_licence_is_apache_2() -> None:
    assert PROJECT["license"] == "Apache-2.0"
    words = " ".join((ROOT / "LICENSE").read_text(encoding="utf-8").split())
    assert words.startswith("Apache License Version 2.0, January 2004")


@pytest.mark.parametrize(
    "notebook",
    [pytest.param(path, id=path.stem) for path in sorted(ROOT.glob("notebooks/*.ipynb"))],
)
def test_notebook_has_a_title_and_no_saved_outputs(notebook: Path) -> None:
    content = json.loads(notebook.read_text(encoding="utf-8"))
    code = [cell for cell in content["cells"] if cell["cell_type"] == "code"]
    assert [cell for cell in code if cell["outputs"] or cell["execution_count"] is not None] == []
    first = content["cells"][0]
    assert first["cell_type"] == "markdown"
    assert "".join(first["source"]).startswith("# ")
    assert content["metadata"]["kernelspec"]["name"] == "python3"


def test_files_contain_no_todo_comments_or_development_paths() -> None:
    found = [
        f"{path.relative_to(ROOT)}:{number}: {line.strip()}"
        for path in texts()
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1)
        if LEFTOVERS.search(line)
    ]
    assert found == []


def declared() -> dict[str, Requirement]:
    """Return the direct dependencies of the package and all extras, by name."""
    extras = PROJECT["optional-dependencies"].values()
    lines = [*PROJECT["dependencies"], *(line for extra in extras for line in extra)]
    requirements = map(Requirement, lines)
    return {each.name: each for each in requirements if each.name != PROJECT["name"]}


def environment() -> tuple[list[str], list[str]]:
    """Return the conda lines and the pip lines of environment.yml."""
    content = YAML(typ="safe").load(ROOT / "environment.yml")
    conda = [line for line in content["dependencies"] if isinstance(line, str)]
    (pip,) = (line["pip"] for line in content["dependencies"] if not isinstance(line, str))
    return conda, pip


def split(line: str) -> tuple[str, str]:
    """Return the name and the version specifier of a conda line."""
    name, _, specifier = line.partition(" ")
    return name, specifier


def lines_of(file: str) -> list[str]:
    return (ROOT / file).read_text(encoding="utf-8").splitlines()


def readme_command(name: str) -> str:
    """Return the shell block of README.md that follows the line `<!-- name -->`."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    block = re.search(rf"^<!-- {name} -->\n```sh\n(.*?)\n```$", text, re.DOTALL | re.MULTILINE)
    assert block, f"README.md: no ```sh block follows the line <!-- {name} -->"
    return block[1]


def third_party_imports() -> set[str]:
    """Return the top-level names of the third-party modules that the package imports."""
    names = {name for path in (ROOT / "foundation_lab").rglob("*.py") for name in imports_of(path)}
    return names - sys.stdlib_module_names - {"foundation_lab"}


def imports_of(path: Path) -> Iterator[str]:
    nodes = [ast.parse(path.read_text(encoding="utf-8"))]
    for node in nodes:
        # Most nodes are inside of expressions, which cannot contain an import.
        nodes += (each for each in ast.iter_child_nodes(node) if not isinstance(each, ast.expr))
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module.partition(".")[0]


def texts() -> Iterator[Path]:
    """Yield every text file of the project except this one, which contains the search pattern."""
    suffixes = {".py", ".md", ".yaml", ".yml", ".ipynb", ".toml", ".txt", ".html", ".css", ".j2"}
    folders = ("foundation_lab", "tests", "scenarios", "notebooks", "benchmarks", "docs")
    candidates = [*ROOT.glob("*"), ROOT / ".ci" / "run"]
    candidates += [path for folder in folders for path in (ROOT / folder).rglob("*")]
    for path in candidates:
        named = path.suffix in suffixes or path.name in {"Makefile", "run"}
        if path.is_file() and named and path != Path(__file__):
            yield path


def test_every_service_error_is_exported_at_the_top_level() -> None:
    names = {
        name
        for name, each in vars(errors).items()
        if isinstance(each, type) and issubclass(each, errors.ServiceError)
    }
    assert names <= set(foundation_lab.__all__), "export it in foundation_lab/__init__.pyi"
