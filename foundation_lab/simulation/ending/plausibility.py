"""Plausibility checks, which look for signs that a model does not do what its author meant.

A finding is a `Caution` in the run's facts. It changes no verdict and no digest. Whether it also
deserves a Python warning depends on its kind:

- A wait that takes no virtual time makes latencies too low, so it always warns.
- A fault that never acts leaves the metrics correct, and is the normal result of shortening a run
  with ``until=``. Only a passing gate warns of it, because that seems to vouch for the fault.
- A cache without keys may be meant to hold one value, so likewise only a passing gate warns of it.
"""

# ruff: noqa: PLC0415  (recordings and clock patches are slow to load)

from __future__ import annotations

import math
import threading
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakSet

from foundation_lab.errors import DoubtfulResult, warn_without_failing
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.recording.schema import Caution
    from foundation_lab.simulation.engine import Simulation

_MOST_NAMED: Final = 3
"""The faults, processes or lines that a caution names, so that it stays one sentence."""

_WORDING: Final = {
    "real_sleep": (
        "`time.sleep` in {} takes no virtual time, so latencies leave it out",
        "use `yield sim.timeout(seconds)` instead.",
    ),
    "unused_timeout": (
        "Nothing waits for {}, so latencies leave it out",
        "put `yield` before it, or `await` in a coroutine.",
    ),
    "late_fault": (
        "The run ended at {end:,.10g} s, too early for {}",
        "run for longer, or check that fault times are in seconds.",
    ),
    "ineffective_fault": (
        "A capacity loss had no effect on {}, whose workers are unlimited",
        "set `workers` to a number.",
    ),
    "keyless_cache": (
        "No call to cache {} has a key, so all requests share one entry",
        "pass `key=` to `call`, or a constant key if one entry is intended.",
    ),
}


class LostWait(DoubtfulResult, RuntimeWarning):
    """A process tried to wait in a way that takes no virtual time."""


class _PlannedFault(NamedTuple):
    start: float
    kind: str
    target: str
    is_from_setup: bool


@dataclass(slots=True)
class CacheUse:
    """What a cache has seen. Without keys, every call after the first is a hit."""

    has_keys: bool = False
    has_hits: bool = False


class Plausibility:
    """The evidence for the plausibility checks of one simulation."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._env: Any = sim
        self._planned: list[_PlannedFault] = []
        self._has_had_faults = False
        self._caches: dict[str, CacheUse] = {}
        self._subjects: dict[str, dict[str, None]] = {kind: {} for kind in _WORDING}

    def watch(self, env: object) -> None:
        """Join this thread's `watching_waits` block, if any; `env` runs the processes."""
        self._env = env
        if _THREAD.watched is not None:
            _THREAD.watched.add(self)

    def fault_planned(self, kind: str, target: str, start: float) -> None:
        """Note a fault that cannot begin before `start`."""
        is_from_setup = not self._sim._observation.is_running
        self._planned.append(_PlannedFault(start, kind, target, is_from_setup))

    def fault_due(self, target: str, *, has_effect: bool) -> None:
        """Note that the time of a planned fault has come."""
        self._has_had_faults = True
        if not has_effect:
            self._subjects["ineffective_fault"][_code(target)] = None

    def use_of_cache(self, name: str) -> CacheUse:
        """Return the record that a cache keeps up to date."""
        return self._caches.setdefault(name, CacheUse())

    def cautions(self) -> tuple[Caution, ...]:
        """Return the findings for a run that ends now."""
        from foundation_lab.recording.schema import Caution
        from foundation_lab.units.formatting import first_few

        keyless = [name for name, use in self._caches.items() if use.has_hits and not use.has_keys]
        subjects = self._subjects | {
            "late_fault": dict.fromkeys(self._late_faults()),
            "keyless_cache": dict.fromkeys(map(_code, keyless)),
        }
        end = float(self._sim.now)
        return tuple(
            Caution(kind, text.format(first_few(subjects[kind], _MOST_NAMED), end=end), advice)
            for kind, (text, advice) in _WORDING.items()
            if subjects[kind]
        )

    def _late_faults(self) -> Iterator[str]:
        sim = self._sim
        if not (self._planned and sim._runs and sim._outcome() == "complete"):
            return
        if math.isinf(sim.peek()):  # the run went on until nothing was left to happen
            return
        for start, kind, target, is_from_setup in self._planned:
            # A process that keeps injecting faults always has its next one pending.
            is_routine = self._has_had_faults and not is_from_setup
            if starts_too_late(start, sim.now) and not is_routine:
                yield f"the {_code(target)} {kind.replace('_', ' ')} fault at {start:,.10g} s"


def starts_too_late(start: float, end: float) -> bool:
    """Return whether a fault misses a run. An infinite `start` means that it is not known."""
    return math.isfinite(start) and reached(end, now=start)


@contextmanager
def watching_waits() -> Iterator[None]:
    """Look for lost waits in the processes that this thread runs during the block."""
    from foundation_lab.simulation.patching.clock_function import observing_sleeps

    outer, _THREAD.watched = _THREAD.watched, WeakSet()
    try:
        with observing_sleeps(_note_real_sleep):
            yield
    finally:
        _THREAD.watched = outer


def note_unused_timeout(call: str) -> None:
    """Note a discarded timeout. Outside a process, it may just keep the simulation going."""
    for checks in _in_a_process():
        checks._subjects["unused_timeout"][call] = None


def warn_of_lost_waits(cautions: Iterable[Caution]) -> None:
    """Warn once of each kind of lost wait, unless a model function's caller will."""
    if _THREAD.watched is not None:
        return
    first: dict[str, Caution] = {}
    for caution in cautions:
        first.setdefault(caution.kind, caution)
    for caution in first.values():
        if caution._is_about_a_wait:
            warn_without_failing(str(caution.note), LostWait)


def _note_real_sleep() -> bool:
    running = _in_a_process()
    for checks in running:
        name = getattr(checks._env._active_proc, "name", None)
        checks._subjects["real_sleep"][f"process {_code(name)}" if name else "a process"] = None
    return bool(running)


def _in_a_process() -> list[Plausibility]:
    return [each for each in _THREAD.watched or () if each._env._active_proc is not None]


def _code(name: str) -> str:
    from foundation_lab.prose import code

    return code(name)


class _Thread(threading.local):
    watched: WeakSet[Plausibility] | None = None


_THREAD: Final = _Thread()
