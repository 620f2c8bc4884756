"""Settings of the test kit: limits that end a wait, and the detail of failure messages.

The pytest plugin sets them from its options.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final


class _Default(float):
    """A default that can be told from the same number in a call."""


DEFAULT_WITHIN: Final[float] = _Default(5.0)
"""The default timeout of assertions, which a refutation does not wait out in real time."""


@dataclass(frozen=True)
class Settings:
    """The settings for every wait.

    Attributes:
        same_instant: Maximum number of steps at one instant, counted in thousands; more are a
            livelock.
        wall: Limit of real time for a wait in seconds, or ``None``.
        real_wait: The longest time in real seconds for which a check waits for real threads, tasks
            or child processes.
        verbose: Whether failure messages show all details (``-vv``).
        folders: Pytest's root directory and the folder in which pytest was called, or ``None`` if
            they are the same. They are stored because a test may change its working directory.
    """

    same_instant: int = 1_000_000
    wall: float | None = None
    verbose: bool = False
    folders: tuple[Path, Path] | None = None
    real_wait: float = 10.0

    def __post_init__(self) -> None:
        if not self.same_instant > 0:
            message = f"same_instant must be at least 1 step, got {self.same_instant!r}"
            raise ValueError(message)
        if self.wall is not None:
            from foundation_lab.units.quantities import seconds  # noqa: PLC0415  (for a fast start)

            object.__setattr__(self, "wall", seconds(self.wall, "wall"))
        if self.wall is not None and not self.wall > 0:
            raise ValueError(
                f"wall must be a positive number of seconds or None, got {self.wall!r}"
            )
        if not isinstance(self.real_wait, float):
            from foundation_lab.units.quantities import seconds  # noqa: PLC0415  (for a fast start)

            object.__setattr__(self, "real_wait", seconds(self.real_wait, "real_wait"))
        if not self.real_wait >= 0:
            raise ValueError(f"real_wait must be at least 0 seconds, got {self.real_wait!r}")


def current() -> Settings:
    """Return the settings of the current context."""
    return _CURRENT.get()


def configure(**changes: Any) -> Settings:
    """Change settings permanently; return the previous ones."""
    before = _CURRENT.get()
    _CURRENT.set(replace(before, **changes))
    return before


@contextmanager
def settings(**changes: Any) -> Iterator[Settings]:
    """Override the limits of assertions and waits inside a ``with`` block.

    `same_instant` is the number of steps at one instant that count as a livelock. `wall` is a
    wait's wall-clock limit in seconds, which never shortens its virtual timeout. `real_wait` is the
    longest wait for an application that runs in real time; it is 10 s by default.

    Args:
        changes: Attributes of `Settings`.

    Raises:
        ValueError: If a limit is not positive.
        TypeError: If a setting is unknown.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import settings, wait_for
        >>> sim = Simulation()
        >>> with settings(same_instant=10_000, wall=5.0):
        ...     wait_for(sim, lambda: sim.now == 0)
        True
    """
    token = _CURRENT.set(replace(_CURRENT.get(), **changes))
    try:
        yield _CURRENT.get()
    finally:
        _CURRENT.reset(token)


_CURRENT: ContextVar[Settings] = ContextVar("foundation_lab_testing_settings", default=Settings())  # noqa: B039  (it is frozen)
