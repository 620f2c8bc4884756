"""Calls a model function once, and records it if it returns a plain SimPy environment.

Recording slows a model down, for nothing if the function returns only numbers from it. So it is
left out when the function's code, or its earlier run in the same experiment, shows that.
"""

from __future__ import annotations

import os
from functools import lru_cache
from types import CodeType, FunctionType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import simpy

from foundation_lab._user_code.bytecode import CALLS, steps_of, subject_of
from foundation_lab.experiments.harness.failures import UnusableModel
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.simpy_recording.tentative import tentatively_recorded
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from dis import Instruction

    from foundation_lab.experiments.harness.models.function import FunctionSource
    from foundation_lab.simulation.simpy_recording.block import Recordings

_LITERALS: Final = frozenset({"BUILD_MAP", "BUILD_CONST_KEY_MAP", "BUILD_LIST", "LOAD_CONST"})
"""The instructions that end a literal, such as ``{"wait": mean(waits)}``."""

_STATISTICS: Final = frozenset({"dict", "float", "len", "mean", "median", "percentile", "round"})
"""The functions whose call commonly ends a model that returns numbers."""

_WITH_OTHER_RESULTS: Final[set[bytes]] = set()
"""The `request` of each source that created an environment here, but returned something else."""


class PlainRun(NamedTuple):
    """The recordings of a function that returned an environment, and the time on its clock then."""

    recordings: Recordings
    returned_at: float


def called(source: FunctionSource, end: float | None) -> Any:
    """Return what a function returns, or the `PlainRun` of its environment, run to an `end`.

    Raises:
        UnusableModel: It returned an environment whose construction was not recorded.
    """
    function = source.function
    has_numbers = isinstance(function, FunctionType) and _returns_only_numbers(function.__code__)
    if has_numbers or source.request in _WITH_OTHER_RESULTS:
        returned = source.build()
    else:
        with tentatively_recorded(source.name, source.effective_seed) as block:
            returned = source.build()
            if block.has_seen(returned):
                block.is_wanted = True
                run = PlainRun(block, returned.now)
                if end is not None and not reached(end, returned.now):
                    returned.run(until=end)
                return run
        if block and returned is not None:
            _WITH_OTHER_RESULTS.add(source.request)
    if isinstance(returned, simpy.Environment) and not isinstance(returned, Simulation):
        raise UnusableModel(
            f"Cannot record the SimPy environment that {source.name} returned. Create the "
            "environment inside the function, and return it in every run."
        )
    return returned


def new_request() -> bytes:
    """Return an identifier for a call of `lab`, which is unique also on a cluster's workers."""
    return os.urandom(16)  # noqa: TID251  (it reaches no recording)


@lru_cache(maxsize=64)
def _returns_only_numbers(code: CodeType) -> bool:
    """Return whether each ``return`` evidently has numbers. A jump to one may bring any value."""
    steps = steps_of(code)
    return all(
        _gives_numbers(steps, index - 1) and not step.is_jump_target
        for index, step in enumerate(steps)
        if step.opname == "RETURN_VALUE"
    )


def _gives_numbers(steps: list[Instruction], index: int) -> bool:
    step = steps[index]
    if step.opname in CALLS:
        subject = subject_of(steps, index)
        return subject is not None and steps[subject].argval in _STATISTICS
    return step.opname in _LITERALS or (step.opname == "BINARY_OP" and step.argrepr == "/")
