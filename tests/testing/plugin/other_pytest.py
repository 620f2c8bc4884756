"""A copy of pytest and pluggy in which some names are different, as in a future release."""

import ast
import os
import re
import subprocess
import sys
from functools import cache
from importlib.util import find_spec
from pathlib import Path

import pytest

import foundation_lab

PACKAGE = Path(foundation_lab.__file__).parent
PLUGIN = "foundation_lab.testing.plugin"

UNDOCUMENTED = {
    *("argname", "argnames", "cached_result", "check_interactive_exception", "getfixturedefs"),
    *("initialnames", "name2fixturedefs", "reprentries", "reprtraceback", "ReprEntryNative"),
    *("rewrite_hook", "runtestprotocol", "teardown_exact"),
}
"""The private names that the plugin uses, but that have no underscore."""

_OURS = re.compile(r"self\.\w+|sim(ulation)?\..*")


def private_names():
    """Return the names with an underscore that the plugin uses, and pytest or pluggy defines."""
    hooks = [path for path in PACKAGE.rglob("*.py") if _uses_pytest(path)]
    used = {name for path in hooks for name in _foreign_names(path)}
    sources = "\n".join(text for _, text in _sources("_pytest", "pluggy"))
    defined = re.findall(r'(?:def |[."])(_[a-z]\w*)', sources)
    return (used & {*defined, "_pytest"}) - {"_asdict", "_fields", "_replace"}  # of named tuples


def copy_with_other_names(folder, names, *packages):
    """Write pytest, pluggy and more packages into a folder, with a suffix after each name."""
    words = re.compile(rf"\b(?:{'|'.join(names)})\b")
    for path, text in _sources("pytest", "_pytest", "py", "pluggy", *packages):
        copy = folder / words.sub(r"\g<0>_2", path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        renamed = words.sub(r"\g<0>_2", text)
        if copy.name == "_version.py":  # or it would load modules that the original has rewritten
            renamed = renamed.replace(pytest.__version__, "99.0.0")
        copy.write_text(renamed, encoding="utf-8")
    if "_pytest" in names:
        (folder / "_pytest.py").write_text("raise ModuleNotFoundError", encoding="utf-8")
    return folder


def run(copy, suite, *options):
    """Run a copy of pytest in the folder of a suite, with only the plugins among the options."""
    variables = os.environ | {
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONPATH": os.pathsep.join(map(str, [copy, suite, PACKAGE.parent])),
        "PYTHONDONTWRITEBYTECODE": "1",  # no other run may load what this copy has rewritten
        "PYTEST_ADDOPTS": "",
        "COLUMNS": "300",
    }
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-rA", *options]
    return subprocess.run(
        command, cwd=suite, env=variables, capture_output=True, encoding="utf-8", check=False
    )


@cache
def _sources(*packages):
    sources = []
    for spec in map(find_spec, packages):
        origin = Path(spec.origin)
        top = origin.parent if spec.submodule_search_locations else origin
        sources += [
            (path.relative_to(top.parent).as_posix(), path.read_text("utf-8"))
            for path in (top.rglob("*.py") if top.is_dir() else [top])
        ]
    return sources


WITH_HOOKS = (
    "plugin",
    "pytest_runs",
    "races/pacing",
    "races/pytest_rounds",
    "races/item_search.py",
)


def _uses_pytest(path):
    is_in_plugin = any(path.is_relative_to(PACKAGE / "testing" / each) for each in WITH_HOOKS)
    imports = re.compile(r"^ *(import|from) (_?pytest|pluggy)\b", re.MULTILINE)
    return is_in_plugin or imports.search(path.read_text("utf-8"))


def _foreign_names(path):
    """Yield what a module imports, and the attributes that it reads from objects of others."""
    for node in ast.walk(ast.parse(path.read_text("utf-8"))):
        match node:
            case ast.Attribute(attr=name) if not _OURS.fullmatch(ast.unparse(node)):
                yield name
            case ast.ImportFrom(module=str(name)) | ast.alias(name=name):
                yield name.partition(".")[0]
            case ast.Constant(value=str(text)) if re.fullmatch(r"[\w.:]+", text):
                yield from re.findall(r"\w+", text)
