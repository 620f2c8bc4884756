"""Plausibility checks, which look for signs that a model does not do what its author meant.

A finding is a `Caution` in the run's facts. It changes no verdict and no digest. Whether it also
deserves a Python warning depends on its kind:

- A real sleep in the background may be meant to take virtual time, so it always warns. Inside
  measured work it is a defect instead, as is a wait that was never yielded.
- A fault that never acts leaves the metrics correct, and is the normal result of shortening a run
  with ``until=``. Only a passing gate warns of it, because that seems to vouch for the fault.
- A cache without keys may be meant to hold one value, so likewise only a passing gate warns of it.
- A fair queue whose attribute or weight is misspelt looks like one whose tenant sent nothing.
"""

# ruff: noqa: PLC0415  (recordings and clock patches are slow to load)

from __future__ import annotations

import math
import sys
import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakSet

from foundation_lab._user_code.own_code import PRODUCT, place_of_users_code
from foundation_lab.errors import DoubtfulResult, warn_without_failing
from foundation_lab.telemetry.context import NO_CAUSE
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType

    from simpy import Event

    from foundation_lab.recording.manifest.schema import Caution
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.bus import Telemetry

_MOST_NAMED: Final = 3
"""The faults, processes or lines that a caution names, so that it stays one sentence."""

_HANDLE_MESSAGES: Final = {f"{PRODUCT}.agents.agent", f"{PRODUCT}.services.queue.consumer"}

_WORDING: Final = {
    "real_sleep": (
        "`time.sleep` in {} takes no virtual time, so latencies leave it out",
        "use `yield sim.timeout(seconds)` instead.",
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
    "unknown_attribute": (
        "A fair queue saw only one tenant, because none of its work has the attribute {}",
        'check `by`, or declare it with a workload\'s `attributes={"tenant": "acme"}`.',
    ),
    "unknown_tenant": (
        "The weight of {} had no effect, because no work of that tenant reached a fair queue",
        "check the spelling in `weights`.",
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


@dataclass(slots=True)
class TenantUse:
    """What a fair queue has seen: whether any work has its attribute, and which weights applied."""

    has_work: bool = False
    has_tenants: bool = False
    is_weight_used: dict[str, bool] = field(default_factory=dict)


class Plausibility:
    """The evidence for the plausibility checks of one simulation.

    Attributes:
        bus: The bus that knows the spans of a plain SimPy model, once that has emitted an event.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.bus: Telemetry | None = None
        self._env: Any = sim
        self._planned: list[_PlannedFault] = []
        self._has_had_faults = False
        self._caches: dict[str, CacheUse] = {}
        self._fair_queues: dict[tuple[str, str], TenantUse] = {}
        self._subjects: dict[str, dict[str, None]] = {kind: {} for kind in _WORDING}

    def watch(self, env: object) -> None:
        """Join this thread's `watching_waits` block, if any; `env` runs the processes."""
        self._env = env
        if _THREAD.watched is not None:
            _THREAD.watched.add(self)

    def fault_planned(self, kind: str, target: str, start: float) -> None:
        """Note a fault that cannot begin before `start`."""
        is_from_setup = not self._sim.run_observers.is_running
        self._planned.append(_PlannedFault(start, kind, target, is_from_setup))

    def fault_due(self, target: str, *, has_effect: bool) -> None:
        """Note that the time of a planned fault has come."""
        self._has_had_faults = True
        if not has_effect:
            self._subjects["ineffective_fault"][_code(target)] = None

    def use_of_cache(self, name: str) -> CacheUse:
        """Return the record that a cache keeps up to date."""
        return self._caches.setdefault(name, CacheUse())

    def use_of_tenants(self, queue: str, attribute: str) -> TenantUse:
        """Return the record that a fair queue keeps up to date."""
        return self._fair_queues.setdefault((queue, attribute), TenantUse())

    def cautions(self) -> tuple[Caution, ...]:
        """Return the findings for a run that ends now."""
        from foundation_lab.recording.manifest.schema import Caution
        from foundation_lab.units.formatting import first_few

        keyless = [name for name, use in self._caches.items() if use.has_hits and not use.has_keys]
        subjects = self._subjects | {
            "late_fault": dict.fromkeys(self._late_faults()),
            "keyless_cache": dict.fromkeys(map(_code, keyless)),
            "unknown_attribute": dict.fromkeys(map(_code, self._unknown_attributes())),
            "unknown_tenant": dict.fromkeys(map(_code, self._unknown_tenants())),
        }
        end = float(self._sim.now)
        return tuple(
            Caution(kind, text.format(first_few(subjects[kind], _MOST_NAMED), end=end), advice)
            for kind, (text, advice) in _WORDING.items()
            if subjects[kind]
        )

    def _note_sleep(self) -> None:
        stack = list(walk_stack(sys._getframe()))
        bus = self._sim.telemetry if self.bus is None else self.bus
        context = bus.running.context
        has_message = any(_has_message(frame) for frame, _ in stack)
        is_in_work = context.correlation_id or context.span_id or has_message
        # A handler of events only observes the work, although it runs in the same process.
        if is_in_work and self._sim.telemetry._handling == NO_CAUSE:
            place = place_of_users_code(reversed(stack))
            self._sim.end_of_run_checks.note_skipped_work(
                f"The call time.sleep(){place} took no virtual time. Use 'yield "
                "sim.timeout(seconds)' instead."
            )
        else:
            name = getattr(self._env.active_process, "name", None)
            self._subjects["real_sleep"][f"process {_code(name)}" if name else "a process"] = None

    def _unknown_attributes(self) -> list[str]:
        queues = self._fair_queues.items()
        return [name for (_, name), use in queues if use.has_work and not use.has_tenants]

    def _unknown_tenants(self) -> list[str]:
        """Return the weights that no queue has used; replicas may each see only some tenants."""
        uses = [use.is_weight_used for use in self._fair_queues.values() if use.has_tenants]
        used = {tenant for use in uses for tenant in use if use[tenant]}
        return [tenant for use in uses for tenant in use if tenant not in used]

    def _late_faults(self) -> Iterator[str]:
        sim = self._sim
        if not (self._planned and sim.times_advanced and sim.failure is None and not sim.stopped):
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
    outer, _THREAD.watched = _THREAD.watched, WeakSet()
    try:
        yield
    finally:
        _THREAD.watched = outer


def note_unused_wait(wait: Event, text: str) -> None:
    """Note a discarded wait. Outside a process, it may just keep the simulation going."""
    for checks in _in_a_process():
        if wait.env is checks._env:
            checks._sim.end_of_run_checks.note_skipped_work(text)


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


def note_real_sleep() -> bool:
    """Note a call of `time.sleep`, and return whether a watched process made it."""
    running = _in_a_process()
    for checks in running:
        checks._note_sleep()
    return bool(running)


def _has_message(frame: FrameType) -> bool:
    """Return whether a frame handles a message, which need not belong to a request or session."""
    return frame.f_globals.get("__name__") in _HANDLE_MESSAGES and "message" in frame.f_locals


def _in_a_process() -> list[Plausibility]:
    return [each for each in _THREAD.watched or () if each._env.active_process is not None]


def _code(name: str) -> str:
    from foundation_lab.prose import code

    return code(name)


class _Thread(threading.local):
    watched: WeakSet[Plausibility] | None = None


_THREAD: Final = _Thread()
