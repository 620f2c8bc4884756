"""Notes the races that a timer wins, as in ``yield reply | env.timeout(1)``.

That is only an observation: the timer may be a deadline, but just as well a periodic wake-up.
"""

from __future__ import annotations

from array import array
from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any

from simpy import Timeout
from simpy.events import Condition

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.simpy_recording.run import RecordedRun


class Races:
    """The races of one environment."""

    def __init__(self, run: RecordedRun) -> None:
        self._env, self._living = run.env, run.living
        self._wins: defaultdict[str, array[float]] = defaultdict(lambda: array("d"))
        self._only_timers: dict[str, None] = {}

    def condition_created(self, condition: Any) -> None:
        """Follow a condition that the active process may be about to wait for."""
        if (process := self._env._active_proc) in self._living:
            condition.callbacks.append(partial(self._decided, process))

    def facts(self) -> dict[str, bytes | None]:
        """Return `EntityFacts.won_by_timers`."""
        return {name: times.tobytes() for name, times in self._wins.items()} | self._only_timers

    def _decided(self, process: Any, condition: Any) -> None:
        """Note the result of a condition, just before its process resumes."""
        if not _may_have_timed_out(condition):  # the usual case, which should cost little
            return
        if process._target is not condition or not condition._ok or process not in self._living:
            return  # it is part of a larger condition, or the process was interrupted
        if _holds_without_timers(condition) or len(list(_leaves(condition))) <= 1:
            return
        name = self._living[process][0]
        if _is_timer(condition):
            self._only_timers[name] = None  # one stands for the work, but we cannot know which
        else:
            self._wins[name].append(self._env._now)


def _may_have_timed_out(condition: Any) -> bool:
    """Return whether a condition has a timeout that is over, or a nested condition."""
    for event in condition._events:
        if isinstance(event, Condition) or (event.callbacks is None and isinstance(event, Timeout)):
            return True
    return False


def _holds_without_timers(event: Any) -> bool:
    """Return whether an event has occurred, leaving out any timeouts in it.

    In ``work & timer``, the timer is only a minimum duration, so that holds once the work is done.
    """
    if not isinstance(event, Condition):
        return event.callbacks is None
    results = [_holds_without_timers(each) for each in event._events if not _is_timer(each)]
    if event._evaluate is Condition.all_events:
        return all(results)
    # The model's own rule for a condition is never called, because it may have side effects.
    return any(results) or event._evaluate is not Condition.any_events


def _is_timer(event: Any) -> bool:
    if isinstance(event, Condition):
        return all(map(_is_timer, event._events))
    return isinstance(event, Timeout)


def _leaves(condition: Any) -> Iterator[Any]:
    for event in condition._events:
        if isinstance(event, Condition):
            yield from _leaves(event)
        else:
            yield event
