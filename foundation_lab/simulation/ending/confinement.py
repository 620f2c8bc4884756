"""Keeps a model from having any effect while it runs beyond the end that the user asked for.

Its variables are put back afterwards, and its output and its warnings are dropped. If it is about
to change a file, to use the network or to start a program, it is stopped before that. A model is
not continued at all if it holds an open file or connection, whose use cannot be noticed, or if the
user's variables hold the simulation or an iterator, which cannot be put back.
"""

from __future__ import annotations

import io
import logging
import threading
import warnings
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.simulation.ending.outside import (
    has_unannounced_effects,
    without_outside_effects,
)
from foundation_lab.simulation.ending.user_code import UserCode
from foundation_lab.simulation.ending.variables import Variables

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.simulation.engine import Simulation

_ONE_AT_A_TIME: Final = threading.RLock()
"""Output and warnings belong to the process; blocks that overlapped would restore them wrongly."""


class UserModel(NamedTuple):
    """The user's code behind a simulation.

    Attributes:
        values: The function, and the values that it takes and returns.
        package: A package that counts as the user's own, even if it is installed.
        surroundings: Makes the context in which that code runs.
    """

    values: object
    package: str | None
    surroundings: Callable[[], AbstractContextManager[None]]


class Confinement:
    """The precautions for the continuation of one simulation.

    Attributes:
        is_possible: Whether the model can be confined.
    """

    def __init__(self, sim: Simulation, model: UserModel | None) -> None:
        self._sim, self._model = sim, model
        self.is_possible = True
        if model is not None:
            self._variables = Variables(model.values, model.package)
            code = UserCode(sim, model.package)
            objects = [*self._variables.objects, *code.objects]
            self.is_possible = self._variables.can_be_restored and not (
                self._variables.hold(sim) or has_unannounced_effects(objects, code.functions)
            )

    @contextmanager
    def enforced(self) -> Iterator[None]:
        """Confine the model in the block."""
        with _ONE_AT_A_TIME, ExitStack() as stack:
            stack.enter_context(warnings.catch_warnings(action="ignore"))
            if self._model is not None:
                stack.enter_context(self._model.surroundings())
                stack.callback(self._variables.restore)
                self._variables.replace_counters()
                stack.enter_context(redirect_stdout(io.StringIO()))
                stack.enter_context(redirect_stderr(io.StringIO()))
                stack.callback(logging.disable, logging.root.manager.disable)
                logging.disable(logging.CRITICAL)
                stack.enter_context(without_outside_effects(self._sim.stop))
            yield
