"""How work passes from one process of a SimPy model to the next.

A process hands work over by starting another process, or by putting an item into a store from which
another one takes it. The *path* of a process lists the steps that led to it, the latest first. A
step is the number of a process, or the negative number of the put that brought an item.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeAlias

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

Path: TypeAlias = "int | tuple[int, Path]"
"""A step and the path before it; or a process, which stands for itself and its starters."""

_LONGEST_PATH: Final = 12
"""Enough for a dozen stages. Without a limit, a path would grow with the run in a model whose every
arrival starts the next one."""


class Lineage:
    """The paths of the processes of one environment, which are given by their numbers.

    Args:
        starters: For each process, the one that started it, or 0.

    Attributes:
        by_items: The paths of the living processes that work on an item, or were started for one.
    """

    def __init__(self, starters: Sequence[int]) -> None:
        self._starters = starters
        self.by_items: dict[int, Path] = {}

    def steps(self, path: Path) -> list[int]:
        """Return the steps of a path; for a process, itself, its starter, and so on."""
        steps: list[int] = []
        while path and len(steps) < _LONGEST_PATH:
            step, path = (path, self._starters[path - 1]) if isinstance(path, int) else path
            steps.append(step)
        return steps

    def suppliers(self, process: int) -> list[int]:
        """Return the steps by which the item that a process works on has come to it."""
        return self.steps(self.by_items.get(process, 0))

    def since(self, origin: int, process: int) -> list[int]:
        """Return the steps by which work went from one process to another; none if it did not."""
        for steps in (self.steps(process), self.suppliers(process)):
            if origin in steps:
                return steps[: steps.index(origin)]
        return []

    def still_at_work(self, living: Iterable[int]) -> set[int]:
        """Return the living processes, and those whose work a living process continues."""
        return {step for path in (*living, *self.by_items.values()) for step in self.steps(path)}
