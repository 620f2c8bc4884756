"""Keeps the workers of pytest, and the programs that tests start, from compiling a module twice.

This matters in the first run after an installation or a checkout, which is every run of CI.
"""

import ast
import compileall
import functools
import gc
import importlib.util
import os
import shutil
import sys
import tempfile
import warnings
from contextlib import suppress
from importlib.machinery import PathFinder

import pytest

from tests.selection import is_in_chosen_suites

LARGE_LIBRARIES = ("scipy.stats", "pandas", "openai", "IPython", "polars", "networkx")
"""Those that test modules import, and that take about a second or more to compile."""


def share_among_processes(config: pytest.Config) -> None:
    """If the user forbids bytecode beside the sources, use a temporary folder for it."""
    if os.environ.pop("PYTHONDONTWRITEBYTECODE", None):
        folder = os.environ["PYTHONPYCACHEPREFIX"] = tempfile.mkdtemp(prefix="bytecode-")
        config.add_cleanup(lambda: shutil.rmtree(folder, ignore_errors=True))


class _PackageFinder:
    """Finds the modules of the package as Python does, before pytest is asked."""

    @staticmethod
    def find_spec(name, path=None, target=None):
        spec = PathFinder.find_spec(name, path) if name.startswith("foundation_lab.") else None
        return spec if spec and spec.has_location else None


def leave_package_unchanged() -> None:
    """Keep pytest from rewriting the package, which has no assertions that it could explain.

    Pytest rewrites every package that has a plugin. That takes twice as long as compiling it, and
    other processes cannot use the result.
    """
    sys.meta_path.insert(0, _PackageFinder)


def pause_collector_while_parsing() -> None:
    """Keep finalizers from running inside `ast.parse`, with which pytest rewrites modules.

    The finalizer of a failed task logs its traceback, which parses source lines. Some releases of
    Python 3.11, such as 3.11.7, then fail the outer call with a `SystemError`.
    """
    parse = ast.parse

    @functools.wraps(parse)
    def parse_without_collections(*args, **kwargs):
        was_enabled = gc.isenabled()
        gc.disable()
        try:
            return parse(*args, **kwargs)
        finally:
            if was_enabled:
                gc.enable()

    # The race search would otherwise take this function for code under test.
    code = parse_without_collections.__code__
    parse_without_collections.__code__ = code.replace(co_filename=f"<{__name__}>")
    ast.parse = parse_without_collections


def compile_share_of_worker(config: pytest.Config) -> None:
    """Let a worker store the bytecode of its share of the modules that the collection imports.

    All workers collect the same modules at the same time, so each would otherwise compile them all.
    """
    worker = getattr(config, "workerinput", None)
    if worker is None or config.option.file_or_dir or sys.dont_write_bytecode:
        return
    share = slice(int(worker["workerid"].removeprefix("gw")), None, worker["workercount"])
    root = config.rootpath
    for path in sorted(root.glob("foundation_lab/**/*.py"))[share]:
        compileall.compile_file(path, quiet=2)
    tests = [path for path in root.glob("tests/**/test_*.py") if is_in_chosen_suites(path, config)]
    for path in sorted(tests)[share]:
        _rewrite_assertions(".".join(path.relative_to(root).with_suffix("").parts))
    for name in LARGE_LIBRARIES[share]:
        with suppress(Exception):  # the collection reports it
            importlib.import_module(name)


def _rewrite_assertions(name: str) -> None:
    """Let pytest store the bytecode of a test module, without running the module."""
    # Nothing is stored after a warning or an error, so the collection meets and reports them.
    with warnings.catch_warnings(action="error"), suppress(Exception):
        spec = importlib.util.find_spec(name)
        module = importlib.util.module_from_spec(spec)
        module.__builtins__ = {}  # ends the module at its first import
        spec.loader.exec_module(module)
