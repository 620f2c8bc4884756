"""Imports that the plugin makes on first use, and that a test's time limit might interrupt.

The modules that every test in virtual time needs are imported before the first test. Others, such
as polars for a dataframe, are imported by the test that needs them. If that is interrupted, Python
forgets the unfinished modules but keeps the finished ones, which still refer to them, so a second
import gives a broken package. The second import therefore runs in the same module objects.
"""

from __future__ import annotations

import gc
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from traceback import walk_tb
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.testing.pytest_runs.internals import skip_rewriting
from foundation_lab.testing.pytest_runs.plan import is_virtual

if TYPE_CHECKING:
    from collections.abc import Generator

_OF_EVERY_TEST = ("testing.watchdog", "testing.trials.schedules", "testing.pytest_runs.hangs")


def pytest_addhooks(pluginmanager: pytest.PytestPluginManager) -> None:
    """Keep pytest from rewriting the assertions of this package, as it does for every plugin.

    There are none, and compiling the modules again doubles the time of a first run, as in CI.
    """
    skip_rewriting(pluginmanager, "foundation_lab")


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import what the plugin's hooks need; an interruption there would end the whole run."""
    if not session.config.getoption("--collect-only") and any(map(is_virtual, session.items)):
        for name in _OF_EVERY_TEST:
            import_module(f"foundation_lab.{name}")


@pytest.hookimpl(specname="pytest_runtest_makereport", wrapper=True, tryfirst=True)
def pytest_resume_imports(
    call: pytest.CallInfo[Any],
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Keep the modules whose import by this package was interrupted."""
    if call.excinfo is not None and not isinstance(call.excinfo.value, Exception):
        is_our_import = False
        for frame, _ in walk_tb(call.excinfo.tb):
            name = str(frame.f_globals.get("__name__"))
            is_our_import |= name.startswith("foundation_lab.")
            if is_our_import and frame.f_code.co_name == "<module>" and name not in sys.modules:
                _Unfinished.keep(frame.f_globals)
    return (yield)


class _Unfinished:
    """Finds and loads a module once, in the object that its interrupted import has left."""

    def __init__(self, module: ModuleType, spec: ModuleSpec) -> None:
        self._module, self._spec = module, spec

    @classmethod
    def keep(cls, names: dict[str, Any]) -> None:
        """Prepare the next import of the module that has these global names."""
        spec = names.get("__spec__")
        if spec is None:
            return
        owners = (owner for owner in gc.get_referrers(names) if type(owner) is ModuleType)
        module = next(owners, None) or ModuleType(spec.name)
        vars(module).update(names)  # a package has its finished modules as attributes
        sys.meta_path.insert(0, cls(module, spec))

    def find_spec(self, name: str, *_where: object) -> ModuleSpec | None:
        if name != self._spec.name:
            return None
        return ModuleSpec(name, self, origin=self._spec.origin)  # type: ignore[arg-type]

    def create_module(self, _spec: ModuleSpec) -> ModuleType:
        return self._module

    def exec_module(self, module: ModuleType) -> None:
        sys.meta_path[:] = [finder for finder in sys.meta_path if finder is not self]
        module.__spec__ = self._spec
        self._spec.loader.exec_module(module)  # type: ignore[union-attr]
