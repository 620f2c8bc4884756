"""A run of the user's code in this process, with the result that a worker would give.

A worker gets a copy of the user's variables, and its crash costs only its run. So the variables
are put back after each run. A run is given up, and left to a worker, before it has any effect
outside the process, and if it fails: it may fail only here, as `asyncio.run` does in a notebook.
"""

from __future__ import annotations

import decimal
import gc
import logging
import sys
import threading
import warnings
from contextlib import ExitStack, contextmanager, suppress
from importlib.machinery import EXTENSION_SUFFIXES
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab._user_code.bytecode import imports_in, names_in
from foundation_lab._user_code.own_code import CYTHON, PRODUCT, is_own_module
from foundation_lab.experiments.running import forwarding
from foundation_lab.simulation.ending.model_call import reporting_progress
from foundation_lab.simulation.ending.outside import (
    OutsideEffect,
    has_unannounced_effects,
    without_outside_effects,
)
from foundation_lab.simulation.ending.user_code import UserCode
from foundation_lab.simulation.ending.variables import Variables
from foundation_lab.simulation.kernel.garbage import RareCollections

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.experiments.running.shipment import Finished

_NAMES_THAT_RISK_THE_PROCESS: Final = frozenset(
    {"_exit", "cffi", "ctypes", "faulthandler", "raise_signal", "setrecursionlimit", "setrlimit"}
)
"""Code with these names can end or change its process without an audit event."""

_TRUSTED_PACKAGES: Final = sys.stdlib_module_names | {
    PRODUCT, "_pytest", "msgspec", "numpy", "pandas", "polars", "pytest", "scipy", "simpy"
}  # fmt: skip
"""The packages on which this process relies anyway. Any other one may call code that crashes."""

_IGNORED_BY_PYTHON: Final = (
    DeprecationWarning,
    PendingDeprecationWarning,
    ImportWarning,
    ResourceWarning,
)


class _TooLong(BaseException):
    """Stops a run that is worth a worker. It is no `Exception`, so that no model handles it."""


class Trial:
    """One attempt at a run in this process.

    Args:
        users_values: The user's functions, and the arguments that they get.
        package: A package that counts as the user's own, even if it is installed.
        is_too_long: Is asked regularly while a `Simulation` runs.
    """

    def __init__(
        self, users_values: object, package: str | None, is_too_long: Callable[[], bool]
    ) -> None:
        self._variables = Variables(users_values, package)
        self._code = UserCode(users_values, package)
        self._package = package
        self._is_too_long = is_too_long
        self._is_given_up = False

    def run(self, make_run: Callable[[], Finished]) -> Finished | None:
        """Return the result of a run, or ``None`` if a worker must make it."""
        if not self._is_safe():
            return None
        with suppress(OutsideEffect, _TooLong), self._like_a_worker() as given_warnings:
            finished = make_run()
            has_users_code_failed = bool(self._code.functions and finished.outcome.error)
            if not (self._is_given_up or has_users_code_failed):
                return finished._replace(warnings=tuple(given_warnings))
        return None

    def _is_safe(self) -> bool:
        # A run replaces the clocks and the random generators of the process, for all its threads.
        if threading.current_thread() is not threading.main_thread():
            return False
        variables, functions = self._variables, self._code.functions
        if variables.has_hidden_state or not variables.can_be_restored:
            return False
        if has_unannounced_effects(variables.objects, functions):
            return False
        modules = set(map(_module_of, variables.objects))
        modules.update(*(imports_in(function.__code__) for function in functions))
        if any(map(self._may_crash, modules)):
            return False
        return not any(_risks_the_process(names_in(function)) for function in functions)

    def _may_crash(self, module: str) -> bool:
        """Return whether a module belongs to an unknown library, or was compiled by the user."""
        package = module.partition(".")[0]
        if package in _TRUSTED_PACKAGES:
            return False
        if package != self._package and not is_own_module(package):
            return True
        file = getattr(sys.modules.get(module), "__file__", None)
        return str(file).endswith(tuple(EXTENSION_SUFFIXES))

    @contextmanager
    def _like_a_worker(self) -> Iterator[list[forwarding.Forwarded]]:
        with ExitStack() as stack:
            given_warnings = stack.enter_context(forwarding.collected())
            warnings.resetwarnings()  # the caller's filters act when the warnings are passed on
            for category in _IGNORED_BY_PYTHON:
                warnings.simplefilter("ignore", category)
            stack.enter_context(_settings_put_back())
            stack.callback(self._variables.restore)
            self._variables.replace_counters()
            stack.enter_context(_freed_at_once())
            stack.enter_context(without_outside_effects(self._give_up))
            stack.enter_context(reporting_progress(self._check_time))
            yield given_warnings

    def _give_up(self) -> None:
        self._is_given_up = True

    def _check_time(self, _now: float) -> None:
        if self._is_given_up or self._is_too_long():
            self._give_up()
            raise _TooLong


def _module_of(value: object) -> str:
    """Return the name of a module, or of the one that defines a function or an object's class."""
    kind = type(value)
    if kind is ModuleType:
        return str(vars(value).get("__name__"))
    is_function = kind in (FunctionType, BuiltinFunctionType) or str(kind.__module__).startswith(
        CYTHON
    )
    return str((value if is_function or issubclass(kind, type) else kind).__module__)


def _risks_the_process(names: set[str]) -> bool:
    # The word "abort" alone is common in models of transactions.
    return bool(names & _NAMES_THAT_RISK_THE_PROCESS) or {"os", "abort"} <= names


@contextmanager
def _settings_put_back() -> Iterator[None]:
    """Undo the settings that models commonly make for their whole process."""
    level, handlers = logging.root.level, list(logging.root.handlers)
    try:
        with decimal.localcontext(), np.errstate(), np.printoptions():
            yield
    finally:
        logging.root.handlers[:] = handlers
        logging.root.setLevel(level)


@contextmanager
def _freed_at_once() -> Iterator[None]:
    """Free what the block leaves, whose ``finally`` clauses would change variables at a later time.

    A full collection takes longer than a small run. It is needed only if objects of the block have
    reached the oldest generation, which they do by surviving a collection of an older one.
    """

    def older_collections() -> list[int]:
        return [generation["collections"] for generation in gc.get_stats()[1:]]

    with RareCollections():
        before = older_collections()
        try:
            yield
        finally:
            gc.collect(1 if older_collections() == before else 2)
