"""How work passes from one process of a SimPy model to the next.

A process hands work over by starting another process, or by putting an item into a store from which
another one takes it. The *path* of a process lists the steps that led to it, the latest first. A
step is the number of a process, or the negative number of the put that brought an item.
"""

from __future__ import annotations

from typing import Any, Final, TypeAlias

Path: TypeAlias = tuple[int, ...]

_LONGEST_PATH: Final = 12
"""Enough for a dozen stages. Without a limit, a path would grow with the run in a model whose every
arrival starts the next one."""


class Lineage:
    """The paths of the living processes of one environment."""

    def __init__(self) -> None:
        self._by_starts: dict[Any, Path] = {}
        self._by_items: dict[Any, Path] = {}  # only of the processes whose path has an item

    def started(self, process: Any, number: int, parent: Any) -> None:
        """Note that a process has started another one."""
        self._by_starts[process] = (number, *self._by_starts.get(parent, ()))[:_LONGEST_PATH]
        if parent in self._by_items:
            self._by_items[process] = (number, *self._by_items[parent])[:_LONGEST_PATH]

    def ended(self, process: Any) -> None:
        """Forget a process."""
        self._by_starts.pop(process, None)
        self._by_items.pop(process, None)

    def path_of_item(self, process: Any, put: int) -> Path:
        """Return the path of an item that a process puts into a store."""
        return (-put, *(self._by_items.get(process) or self.ancestors(process)))

    def took(self, process: Any, path_of_item: Path) -> None:
        """Note that a process now works on an item."""
        if path_of_item and process in self._by_starts:
            self._by_items[process] = (self._by_starts[process][0], *path_of_item)[:_LONGEST_PATH]

    def ancestors(self, process: Any) -> Path:
        """Return the number of a process, that of the process that started it, and so on."""
        return self._by_starts.get(process, ())

    def suppliers(self, process: Any) -> Path:
        """Return the path by which the item that a process works on has come to it."""
        return self._by_items.get(process, ())

    def since(self, origin: int, process: Any) -> Path:
        """Return the steps by which work went from one process to another; none if it did not."""
        for path in (self.ancestors(process), self.suppliers(process)):
            if origin in path:
                return path[: path.index(origin)]
        return ()

    def still_at_work(self) -> set[int]:
        """Return the living processes, and those whose work a living process continues."""
        return {
            step for paths in (self._by_starts, self._by_items) for path in paths.values()
            for step in path
        }  # fmt: skip
