"""Disturbances of order: a process, a thread or a message overtakes others at one instant."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import innermost_line
from foundation_lab.testing.trials.exploration import name_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.testing.races.run import DisturbedRun

MOST_OVERTAKEN = 8
"""How far back in the queue an actor may stand and still be offered the first place."""


class Overtaking:
    """The schedule of an `Exploration` in a search: first in, first out, unless the run disturbs.

    Tasks keep their order. Sleeps that end together may change places in `shuffle`, but a real loop
    hardly ever swaps them, and a search reports only what production does.
    """

    def __init__(self, run: DisturbedRun) -> None:
        self._run = run

    def choose(self, actors: Sequence[object]) -> int:
        """Return the index of the actor that runs first."""
        run, first = self._run, _line_of(actors[0])
        run.count_steps(1)
        for index, actor in enumerate(actors[1 : MOST_OVERTAKEN + 1], 1):
            if hasattr(actor, "get_loop"):  # a task or a future
                continue
            line = _line_of(actor)
            if run.offer(run.site("overtake", (line, first), f"place {index}")):
                passed = ", ".join(map(name_of, actors[:index]))
                where = f", at {line}" if line else ""
                run.tell(name_of(actor), f"runs before {passed}{where}", mark=">")
                return index
        return 0


def _line_of(actor: object) -> str:
    """Return the line at which a process waits, without its folder."""
    line = innermost_line(actor) if isinstance(actor, Process) else ""
    return line.replace("\\", "/").rpartition("/")[2]
