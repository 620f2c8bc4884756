"""Records a model function in case it returns a plain SimPy environment.

A SimPy model is recorded only from its construction, when nobody knows yet what the function will
return. So the block sleeps, and costs nothing, until the function creates a plain environment. It
never records a `Simulation`, and gives way to any `lab.record` block that the function opens.
"""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

import simpy
from simpy.core import BoundClass

from foundation_lab.errors import ignoring_warnings
from foundation_lab.simulation.parallel_runs.turns import private
from foundation_lab.simulation.simpy_recording.block import Recordings, recorded_in
from foundation_lab.telemetry.application.ownership import scopes

if TYPE_CHECKING:
    from collections.abc import Iterator

_MOST_RUNS: Final = 2
"""A function with several environments has no single recording, so further ones would be wasted."""


class TentativeRecordings(Recordings):
    """The recordings of the plain environments that a model function creates.

    Attributes:
        is_wanted: Whether the function has returned one. Otherwise the block gives no warnings.
    """

    def __init__(self, name: str, seed: int) -> None:
        super().__init__(name, seed, None)
        self.is_wanted = self._is_awake = False
        self._is_for_one_model = True
        self._created: WeakValueDictionary[int, simpy.Environment] = WeakValueDictionary()
        self._simulations = scopes("simulation")

    def has_seen(self, env: object) -> bool:
        """Return whether an environment was created in the block."""
        return id(env) in self._created

    def _note(self, env: simpy.Environment) -> None:
        # An environment inside a running simulation is a part of it, and emits its events there.
        if self._scope in scopes("simpy") and scopes("simulation") == self._simulations:
            self._created[id(env)] = env
            self._wake()

    def _takes(self, env: object) -> bool:
        return self.has_seen(env) and len(self._runs) < _MOST_RUNS

    def _give_way(self) -> None:
        with ignoring_warnings():
            own = self._finish_own_runs()
        self._runs = [run for run in self._runs if run not in own]


@contextmanager
def tentatively_recorded(name: str, seed: int) -> Iterator[TentativeRecordings]:
    """Record the plain environments that are created in the block, which holds a model's turn."""
    block = TentativeRecordings(name, seed)
    bind_early = BoundClass.bind_early

    # `Environment.__init__` ends with this call. Replacing the constructor itself for each run
    # would make Python discard its optimisations for the subclass `Simulation`.
    def noting(instance: object) -> None:
        bind_early(instance)
        if isinstance(instance, simpy.Environment):
            block._note(instance)

    write = partial(setattr, BoundClass, "bind_early")
    with private(lambda: vars(BoundClass)["bind_early"], write), ExitStack() as quiet:
        write(staticmethod(noting))
        with recorded_in(block):
            try:
                yield block
            finally:
                if not block.is_wanted:
                    quiet.enter_context(ignoring_warnings())
