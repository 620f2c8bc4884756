"""Groups of alerts that are notified together.

A group with an interval behaves as in Alertmanager 0.25: its first notification comes `wait`
seconds after its first alert, and each multiple of `interval` after that is a *tick*, at which
changes are notified and unchanged alerts repeated. A group without an interval notifies at once.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.alerting.on_events.alert import match_all, matchers
from foundation_lab.units.instants import after, passed, reached, window_number

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from foundation_lab.alerting.notifying.routes import Inhibit, Policy, Silence
    from foundation_lab.alerting.on_events.alert import Labels, Transition


# -- Muting by silences and by other alerts --------------------------------------------------------


class Muting:
    """Decides which alerts are muted.

    `epoch` is the Unix time of virtual time 0, for the time intervals of routes.
    """

    def __init__(
        self, inhibit: Iterable[Inhibit] = (), silences: Iterable[Silence] = (), epoch: float = 0.0
    ) -> None:
        self.epoch = epoch
        self._silences = [(each, matchers(each.matchers)) for each in silences]
        self._inhibit = [
            (matchers(each.source), matchers(each.target), each.equal) for each in inhibit
        ]
        self._sources: list[dict[str, Labels]] = [{} for _ in self._inhibit]

    def fired(self, alert_id: str, labels: Labels) -> None:
        """Note that an alert fires; it may mute others."""
        for (source, _, _), sources in zip(self._inhibit, self._sources, strict=True):
            if match_all(source, labels):
                sources[alert_id] = labels

    def resolved(self, alert_id: str) -> bool:
        """Note that an alert is resolved; return whether it may have muted others."""
        muted_others = [sources.pop(alert_id, None) is not None for sources in self._sources]
        return any(muted_others)

    def until(self, labels: Mapping[str, str], time: float) -> float | None:
        """Return until when an alert is muted: ``None`` if it is not, infinity if unknown."""
        if self._inhibited(labels):
            return math.inf
        ends = [
            silence.end
            for silence, wanted in self._silences
            if reached(silence.start, time)
            and not reached(silence.end, time)
            and match_all(wanted, labels)
        ]
        return max(ends, default=None)

    def _inhibited(self, labels: Mapping[str, str]) -> bool:
        for (source, target, equal), sources in zip(self._inhibit, self._sources, strict=True):
            if not sources or not match_all(target, labels):
                continue
            both = match_all(source, labels)
            for other in sources.values():
                same = all(other.get(name, "") == labels.get(name, "") for name in equal)
                if same and not (both and match_all(target, other)):
                    return True
        return False


# -- Groups ----------------------------------------------------------------------------------------


NEVER = math.inf

CLEANUP = 30.0
"""Seconds between the instants at which Alertmanager discards empty groups."""

LONGEST_PAUSE = 366 * 86_400.0
"""Seconds after which a route that is always muted is no longer checked, so that a run can end."""


FIRST_NOTIFICATION = "first notification"


class Member(NamedTuple):
    """An alert of a group with its labels."""

    transition: Transition
    labels: Labels

    @property
    def firing(self) -> bool:
        """Whether the alert fires."""
        return self.transition.state == "firing"


class Notice(NamedTuple):
    """A notification of a group.

    Attributes:
        time: Virtual seconds.
        notifiers: The level of each notifier by name.
        alerts: The alerts, in the order in which they joined the group.
        reminder: 0 if something changed, then 1, 2, ...
        reason: Why it is sent, in the words of Alertmanager.
    """

    time: float
    notifiers: Mapping[str, int]
    alerts: tuple[Transition, ...]
    reminder: int = 0
    reason: str = FIRST_NOTIFICATION


class AlertGroup:
    """Decides when and about what the notifiers of a group are notified.

    Its `name` is empty for a single alert that is notified at once.
    """

    def __init__(self, name: str, policy: Policy, muting: Muting) -> None:
        self.name = name
        self.policy = policy
        self._muting = muting
        self._at_once = policy.group_by is None
        self._members: dict[str, Member] = {}
        self._acknowledged: set[str] = set()
        # Ticks
        self._first_tick = 0.0
        self._flushed_at: float | None = None
        self._changed_at: float | None = None
        # The alerts that were not muted when they were last checked
        self._checked_at = 0.0
        self._has_firing = False
        self._may_escalate = False
        self._muted_until: float | None = None
        self._paused_since: float | None = None
        # The firing and the resolved alerts of the last notification
        self._levels = dict.fromkeys(policy.notifiers, 0)
        self._known: tuple[frozenset[str], frozenset[str]] | None = None
        self._notified_at = 0.0
        self._reminders = 0
        self._escalation_began: float | None = None
        self._escalated = 0

    def put(self, key: str, member: Member, time: float) -> list[Notice]:
        """Add an alert, or replace its earlier state; return the notifications due at once."""
        if not self._members and self._is_discarded(time):
            self._flushed_at = None
            # Without a wait, too, the first notification has all alerts of this instant.
            self._first_tick = max(time + self.policy.wait, after(time))
        self._members[key], self._paused_since = member, None
        if not member.firing:
            self._acknowledged.discard(key)
        return self._changed(time)

    def recheck(self, time: float) -> list[Notice]:
        """Return the notifications due at once because an alert may be muted no longer."""
        return [] if self._muted_until is None else self._changed(time)

    def acknowledge(self, key: str) -> None:
        """Stop escalation and repetitions if all firing alerts of the group are acknowledged."""
        self._acknowledged.add(key)
        if not self._unacknowledged:
            self._escalation_began = None

    @property
    def next_deadline(self) -> float:
        """The next instant at which the group may notify; infinity if none."""
        return min(self._flush_at, self._escalate_at)

    def advance(self, due: float) -> list[Notice]:
        """Return the notifications that are due at `due`, the group's next deadline."""
        notices = self._escalate(due) if reached(self._escalate_at, due) else []
        return notices + self._flush(due) if reached(self._flush_at, due) else notices

    # -- Deadlines -----------------------------------------------------------------------------

    @property
    def _flush_at(self) -> float:
        if not self._members:
            return NEVER
        waits = [NEVER]
        if self._changed_at is not None:
            waits.append(self._tick(self._changed_at))
        if self._muted_until is not None and self._muted_until < NEVER:
            waits.append(self._tick(self._muted_until))
        repeat = self.policy.repeat
        if repeat is not None and self._may_repeat:
            due = self._notified_at + repeat
            waits.append(self._tick(due if self._at_once else after(due)))
        return min(waits)

    @property
    def _escalate_at(self) -> float:
        steps = self.policy.escalation
        if self._escalation_began is None or self._escalated >= len(steps):
            return NEVER
        if not self._may_escalate:
            return NEVER
        return max(self._escalation_began + steps[self._escalated].after, self._checked_at)

    def _tick(self, time: float) -> float:
        """Return the first tick from `time` on that is after the last flush."""
        if self._at_once:
            return max(time, self._checked_at)
        if self._flushed_at is None:
            return self._first_tick
        interval = self.policy.interval
        last = window_number(self._flushed_at - self._first_tick, interval)
        number = max(last + 1, window_number(time - self._first_tick, interval))
        tick = self._first_tick + number * interval
        return tick if reached(time, tick) else tick + interval

    def _is_discarded(self, time: float) -> bool:
        """Return whether Alertmanager has discarded the empty group by now."""
        emptied_at = self._flushed_at
        if emptied_at is None:
            return True
        return window_number(time, CLEANUP) > window_number(emptied_at, CLEANUP)

    # -- Notifications -------------------------------------------------------------------------

    def _changed(self, time: float) -> list[Notice]:
        if self._at_once:
            return self._flush(time)
        if self._changed_at is None:
            self._changed_at = time
        return []

    def _flush(self, time: float) -> list[Notice]:
        """Notify changes, or repeat the last notification; remove resolved alerts."""
        self._flushed_at, self._changed_at = time, None
        unmuted = self._unmuted(time)
        firing = frozenset(key for key, member in unmuted.items() if member.firing)
        resolved = frozenset(unmuted) - firing if self.policy.send_resolved else frozenset()
        notices = []
        is_new = bool(unmuted) and self._is_news(firing, resolved)
        if is_new or (firing and self._must_repeat(time)):
            reason = self._reason(firing) if is_new else "repeat interval elapsed"
            self._known, self._notified_at = (firing, resolved), time
            self._reminders = 0 if is_new else self._reminders + 1
            sends_all = self.policy.send_resolved
            if alerts := tuple(m.transition for m in unmuted.values() if m.firing or sends_all):
                notices.append(Notice(time, dict(self._levels), alerts, self._reminders, reason))
        self._members = {key: member for key, member in self._members.items() if member.firing}
        if not firing and not self._members:
            self._escalation_began, self._escalated = None, 0
            self._levels = dict.fromkeys(self.policy.notifiers, 0)
        elif self._escalation_began is None and firing - self._acknowledged:
            self._escalation_began, self._escalated = time, 0
        return notices

    def _unmuted(self, time: float) -> dict[str, Member]:
        """Return the alerts that are not muted, and note until when the others are.

        An alert that is notified at once is always reported as resolved.
        """
        unmuted = {}
        self._checked_at, self._muted_until = time, None
        paused = self._paused_until(time)
        for key, member in self._members.items():
            until = self._muting.until(member.labels, time) if paused is None else paused
            if until is None or (self._at_once and not member.firing):
                unmuted[key] = member
            elif member.firing:
                known = NEVER if self._muted_until is None else self._muted_until
                self._muted_until = min(until, known)
        self._has_firing = any(member.firing for member in unmuted.values())
        self._may_escalate = any(key in unmuted for key in self._unacknowledged)
        return unmuted

    def _paused_until(self, time: float) -> float | None:
        """Return when to check the time intervals again; ``None`` if they do not mute now."""
        now = round(self._muting.epoch + time, 3)
        if not self.policy.mutes(now):
            self._paused_since = None
            return None
        if self._paused_since is None:
            self._paused_since = time
        if passed(self._paused_since + LONGEST_PAUSE, time):
            return NEVER
        return time + 60 - now % 60  # intervals begin and end at whole minutes

    def _is_news(self, firing: frozenset[str], resolved: frozenset[str]) -> bool:
        if self._known is None:
            return bool(firing)
        known_firing, known_resolved = self._known
        if not firing:
            return bool(known_firing)
        return not (firing <= known_firing and resolved <= known_resolved)

    def _reason(self, firing: frozenset[str]) -> str:
        """Return what has changed since the last notification."""
        if self._known is None or not self._known[0]:
            return FIRST_NOTIFICATION
        if not firing <= self._known[0]:
            return "new alerts added"
        return "some alerts resolved" if firing else "all alerts resolved"

    def _must_repeat(self, time: float) -> bool:
        repeat = self.policy.repeat
        if repeat is None or not self._may_repeat:
            return False
        due = self._notified_at + repeat
        return reached(due, time) if self._at_once else passed(due, time)

    @property
    def _may_repeat(self) -> bool:
        return (
            self._known is not None
            and self._has_firing
            and self._reminders < self.policy.limit
            and bool(self._unacknowledged)
        )

    def _escalate(self, time: float) -> list[Notice]:
        """Notify the next level about the alerts that are not acknowledged."""
        unmuted = self._unmuted(time)
        alerts = tuple(unmuted[key].transition for key in self._unacknowledged if key in unmuted)
        if not alerts:
            return []
        step = self.policy.escalation[self._escalated]
        self._escalated += 1
        added = dict.fromkeys(step.notifiers, self._escalated)
        self._levels |= added
        return [Notice(time, added, alerts)]

    @property
    def _unacknowledged(self) -> list[str]:
        """The keys of the firing alerts that are not acknowledged."""
        return [
            key
            for key, member in self._members.items()
            if member.firing and key not in self._acknowledged
        ]
