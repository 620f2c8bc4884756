"""Lets the caller of a model function prepare a simulation before the function builds on it."""

from __future__ import annotations

import threading
from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation


@contextmanager
def preparing_simulations(steps: Iterable[Callable[[Simulation], None]]) -> Iterator[None]:
    """Apply some steps to each simulation that this thread creates, after those of outer blocks."""
    outer = _THREAD.steps
    _THREAD.steps = (*outer, *steps)
    try:
        yield
    finally:
        _THREAD.steps = outer


def limiting_rows(row_limit: int | None) -> AbstractContextManager[None]:
    """Give a `row_limit` to each simulation in the block that keeps events, in place of its own."""

    def limit(sim: Simulation) -> None:
        if sim.keep == "events":
            sim.recorder.limit_rows(row_limit)

    return preparing_simulations([] if row_limit is None else [limit])


def prepare(sim: Simulation) -> None:
    """Apply the steps of the current blocks to a new simulation."""
    for step in _THREAD.steps:
        step(sim)


class _Thread(threading.local):
    steps: tuple[Callable[[Simulation], None], ...] = ()


_THREAD: Final = _Thread()
