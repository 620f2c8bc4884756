"""The lists that a model assigns to ``store.items``; a plain list cannot report its changes.

If only the store refers to such a list, a copy that reports them takes its place. Otherwise the
model may edit the list through its own variable, so its length is compared before each step. Only
models with such a list pay for that.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.resources.watching.watch import StoreWatch


class AssignedItems:
    """Follows the assigned lists of one environment.

    Args:
        env: The environment.
        name_resources: Names the new resources, and emits their first levels.

    Attributes:
        missed: The stores whose list was not compared while time passed. A `Simulation` that is
            already running does not call a new `step`.
    """

    def __init__(self, env: Any, name_resources: Callable[[], None]) -> None:
        self.missed: set[StoreWatch] = set()
        self._env, self._name_resources = env, name_resources
        self._assigned_at: dict[StoreWatch, float] = {}
        self._shared: list[StoreWatch] = []
        self._step: Callable[[], Any] | None = None

    def add(self, watch: StoreWatch) -> None:
        """Follow the list that a store has just been given."""
        self._assigned_at.setdefault(watch, self._env._now)
        if self._step is None:
            self._plain_step = self._env.step
            self._env.step = self._step = partial(self._compared, self._plain_step)

    def compare(self) -> None:
        """Emit the changes since the last step, whose time the environment still has."""
        if self._assigned_at:
            self._take_over()
        for watch in self._shared:
            if len(watch.resource.items) != watch.last_level:
                watch.adjusted()
                watch.ledger.compare()

    def close(self) -> None:
        """Stop comparing; a `step` that the model has wrapped in the meantime stays."""
        self._shared = []
        if self._env.step is self._step:
            self._env.step, self._step = self._plain_step, None

    def _compared(self, plain_step: Callable[[], Any]) -> Any:
        self.compare()
        return plain_step()

    def _take_over(self) -> None:
        """Replace the new lists where that is possible, and compare the others from now on."""
        new, self._assigned_at = self._assigned_at, {}
        self._name_resources()
        self.missed.update(watch for watch, time in new.items() if time != self._env._now)
        for watch in new:
            if watch.can_replace("items"):
                watch.replace_items()
            if len(watch.resource.items) != watch.last_level:
                watch.adjusted()
            watch.ledger.compare()
        followed = dict.fromkeys([*self._shared, *new])
        self._shared = [watch for watch in followed if watch.has_foreign_items]
        if not self._shared:
            self.close()
