"""Keeps the workers of pytest, and the programs that tests start, from compiling a module twice.

This matters in the first run after an installation or a checkout, which is every run of CI.
"""

import importlib.util
import os
import shutil
import sys
import tempfile
import warnings
from contextlib import suppress
from importlib.machinery import PathFinder

import pytest


def share_among_processes(config: pytest.Config) -> None:
    """If the user forbids bytecode beside the sources, use a temporary folder for it."""
    if os.environ.pop("PYTHONDONTWRITEBYTECODE", None):
        folder = os.environ["PYTHONPYCACHEPREFIX"] = tempfile.mkdtemp(prefix="bytecode-")
        config.add_cleanup(lambda: shutil.rmtree(folder, ignore_errors=True))


class _PackageFinder:
    """Finds the modules of the package as Python does, before pytest is asked."""

    @staticmethod
    def find_spec(name, path=None, target=None):
        return PathFinder.find_spec(name, path) if name.startswith("foundation_lab.") else None


def leave_package_unchanged() -> None:
    """Keep pytest from rewriting the package, which has no assertions that it could explain.

    Pytest rewrites every package that has a plugin. That takes twice as long as compiling it, and
    other processes cannot use the result.
    """
    sys.meta_path.insert(0, _PackageFinder)


def rewrite_share_of_tests(config: pytest.Config) -> None:
    """Let a worker store the rewritten bytecode of its share of the test modules.

    Each worker collects all modules in the same order, so each would otherwise rewrite them all.
    """
    worker = getattr(config, "workerinput", None)
    if worker is None or config.option.file_or_dir or sys.dont_write_bytecode:
        return
    number = int(worker["workerid"].removeprefix("gw"))
    paths = sorted(config.rootpath.glob("tests/**/test_*.py"))
    for path in paths[number :: worker["workercount"]]:
        name = ".".join(path.relative_to(config.rootpath).with_suffix("").parts)
        # The collection reports what is wrong with a module; nothing is stored after a warning.
        with warnings.catch_warnings(action="error"), suppress(Exception):
            spec = importlib.util.find_spec(name)
            module = importlib.util.module_from_spec(spec)
            module.__builtins__ = {}  # ends the module at its first import, so that nothing runs
            spec.loader.exec_module(module)
