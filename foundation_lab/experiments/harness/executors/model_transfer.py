"""Sends a model to a worker, and checks that the worker runs the same code as the caller.

Pickle sends an imported function by name. The worker then imports the module itself, so it misses
any variables that the caller has set since importing it, and it may find a different version of the
file. Each transfer therefore includes digests of the caller's variables. If the worker's digests
differ, it returns a `Mismatch` instead of a run, and the next transfer includes the caller's values
for those variables.
"""

from __future__ import annotations

import decimal
import importlib
import os
import pickle
import sys
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.experiments.harness.executors import worker_warnings
from foundation_lab.experiments.harness.executors.pickler import copied_caches, pickled
from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    MISSING,
    VariablePath,
    cached_results,
    state_of,
)
from foundation_lab.experiments.harness.run_cache.inputs import InputWatch
from foundation_lab.experiments.harness.run_cache.installation import product_digest
from foundation_lab.telemetry.event import catalogue
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.experiments.harness.run_cache.fingerprint import Fingerprint
    from foundation_lab.experiments.harness.run_cache.inputs import Input


class Finished(NamedTuple):
    """The outcome of a run, its inputs if they were watched, and its warnings in a worker."""

    outcome: Outcome
    inputs: list[Input]
    warnings: tuple[worker_warnings.Forwarded, ...] = ()


class Mismatch(NamedTuple):
    """The answer of a worker that does not have the caller's code.

    Attributes:
        reason: What is different, as a clause whose subject is the workers.
        variables: The variables that differ.
    """

    reason: str
    variables: frozenset[VariablePath] = frozenset()


@dataclass(frozen=True)
class Shipment:
    """All that a worker needs for the runs of one setting.

    Attributes:
        experiment: An identifier of the experiment.
        function: The pickled function that makes a run, given its seed.
        expected: The caller's fingerprint of that function.
        package: The package that the fingerprint counted as the user's own.
        values: The pickled values of the variables that differed in a worker.
        watches_inputs: Whether to report the inputs of each run.
        product: The caller's digest of foundation-lab.
        event_classes: Those of a notebook or script, pickled; a model may refer to them by name.
        decimals: The caller's precision and rounding of `decimal`.
    """

    experiment: str
    function: bytes
    expected: Fingerprint
    package: str | None
    values: bytes
    watches_inputs: bool
    product: str = field(default_factory=product_digest)
    event_classes: tuple[bytes, ...] = field(default_factory=lambda: tuple(_event_classes()))
    decimals: decimal.Context = field(default_factory=decimal.getcontext)

    def run(self, seed: int) -> Finished | Mismatch:
        """Make a run in a worker, with the caller's values."""
        if self.product != product_digest():
            return Mismatch("have a different version of foundation-lab")
        visit = _visit(self.experiment)
        copied_caches.clear()
        with ExitStack() as stack:
            stack.enter_context(_environment_with(self.expected.environment))
            try:
                for module in sorted(self.expected.imports):
                    importlib.import_module(module)
                for event_class in self.event_classes:
                    pickle.loads(event_class)  # noqa: S301  (this adds it to the catalogue)
                function = pickle.loads(self.function)  # noqa: S301  (from the user's own process)
                values = visit.values(self.values)
            except (Exception, SystemExit) as error:  # noqa: BLE001  (imports may raise anything)
                return Mismatch(f"cannot load the model ({type(error).__name__}: {error})")
            stack.enter_context(_variables_with(values))
            stack.enter_context(decimal.localcontext(self.decimals))
            if different := self._different(visit, values):
                return Mismatch(f"have a different version of {_listing(different)}", different)
            with worker_warnings.collected() as warnings:
                finished = watched_run(function, seed, visit.watch if self.watches_inputs else None)
            if different := self._different_caches(visit):
                return Mismatch(
                    f"get results from {_listing(different)} that differ from its cached values"
                )
            return Finished(finished.outcome, finished.inputs, tuple(warnings))

    def _different_caches(self, visit: _Visit) -> frozenset[VariablePath]:
        """Return the cached functions that gave a run other results than the caller has kept."""
        different = set()
        for variable, expected in self.expected.caches.items():
            function = copied_caches.get(variable, variable.value())
            calls = {call for call in expected if (variable, call) not in visit.compared_calls}
            if not calls or not isinstance(function, CACHED_FUNCTION):
                continue
            results = cached_results(function, self.package)
            for call in calls & results.keys():
                if results[call] == expected[call]:
                    visit.compared_calls.add((variable, call))
                else:
                    different.add(variable)
        return frozenset(different)

    def _different(
        self, visit: _Visit, sent: Mapping[VariablePath, Any]
    ) -> frozenset[VariablePath]:
        """Return the variables that differ. Each is compared once, since runs may change it."""
        different = set()
        for variable, expected in self.expected.variables.items():
            if variable in visit.compared or variable.module not in sys.modules:
                continue
            # A copy of data is right, even if it has another layout in memory.
            is_copy = variable in sent and not expected.has_code
            if is_copy or state_of(variable, self.package).digest == expected.digest:
                visit.compared.add(variable)
            else:
                different.add(variable)
        return frozenset(different)


def watched_run(
    function: Callable[[int], Outcome], seed: int, watch: InputWatch | None
) -> Finished:
    """Make a run in this process."""
    with nullcontext() if watch is None else watch.run():
        outcome = function(seed)
    return Finished(outcome, [] if watch is None else watch.inputs)


def pickled_values(variables: Iterable[VariablePath]) -> bytes:
    """Return the values of those variables that can be pickled."""
    values = {}
    for variable in sorted(variables):
        with suppress(Exception):  # the worker then reports the variable again
            pickled(variable.value())
            values[variable] = variable.value()
    return pickled(values)  # together, so that two names of one object remain so


def _event_classes() -> Iterator[bytes]:
    for event_class in catalogue.classes():
        if event_class.__module__ == "__main__":
            with suppress(Exception):  # if the model uses it, pickling the model reports that
                yield pickled(event_class)


# -- In the worker ---------------------------------------------------------------------------------


class _Visit:
    """What a worker keeps between the runs of one experiment."""

    def __init__(self) -> None:
        self.compared: set[VariablePath] = set()
        self.compared_calls: set[tuple[VariablePath, bytes]] = set()
        self.watch = InputWatch()
        self.values = lru_cache(maxsize=1)(pickle.loads)


@lru_cache(maxsize=4)  # the experiments that may share an executor at one time
def _visit(_experiment: str) -> _Visit:
    return _Visit()


def _listing(variables: Iterable[VariablePath]) -> str:
    return first_few(sorted(variables), 1)


@contextmanager
def _variables_with(values: Mapping[VariablePath, Any]) -> Iterator[None]:
    """Set variables within the block; the process may belong to the user's executor."""
    before = {variable: variable.value() for variable in values}
    for variable, value in values.items():
        _assign(variable, value)
    try:
        yield
    finally:
        for variable, value in before.items():
            _assign(variable, value)


def _assign(variable: VariablePath, value: Any) -> None:
    with suppress(AttributeError, TypeError):  # it cannot be set, so it remains different
        if isinstance(value, str) and value == MISSING:
            delattr(variable.owner(), variable.name)
        else:
            setattr(variable.owner(), variable.name, value)


@contextmanager
def _environment_with(values: Mapping[str, str]) -> Iterator[None]:
    before = {name: os.environ.get(name) for name in values}
    os.environ.update(values)
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
