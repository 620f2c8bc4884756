"""Alert rules on a growing recording: which alerts have begun or ended since the last look.

Each look is a backtest of the whole recording, so its alerts are those of ``alerts``. Telemetry
that arrives late can change the past; the states that were announced are then corrected.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from foundation_lab.alerting.backtest import backtest
from foundation_lab.collecting.growing import seconds_at
from foundation_lab.recording.recording import Recording

EVERY: Final = 5
"""The seconds between two evaluations of a rule over series, unless its group has an interval."""


class AlertChange(NamedTuple):
    """An alert began or ended to fire.

    Attributes:
        time: The Unix time.
        rule: The name of the rule.
        key: The labels of the alert; empty if the rule has only one.
        state: ``firing``, ``resolved``, or ``withdrawn`` if the recording no longer shows the
            alert, because of late telemetry or of retention.
    """

    time: float
    rule: str
    key: str
    state: str


class Alarms:
    """Follows the alerts of rules.

    Attributes:
        notes: What kept rules from a result at the last look.
    """

    def __init__(self, rules: Sequence[Any]) -> None:
        self.notes: tuple[str, ...] = ()
        self._rules = rules
        self._firing: set[tuple[str, str]] = set()
        self._looked = 0.0

    def changes(self, recording: Recording, now: float) -> list[AlertChange]:
        """Return the changes since the last call, up to a Unix time."""
        history = backtest(recording, self._rules, every=EVERY)
        self.notes = history.failures
        origin = -seconds_at(recording, 0)
        transitions = history.transitions.select("time", "rule", "key", "state").rows()
        known = [
            AlertChange(origin + time, rule, key, state)
            for time, rule, key, state in transitions
            if state in ("firing", "resolved") and origin + time <= now
        ]
        latest = {(each.rule, each.key): each for each in known}
        new = [each for each in known if each.time > self._looked]
        withdrawn = [
            AlertChange(now, *alert, "withdrawn") for alert in sorted(self._firing - {*latest})
        ]
        self._looked = now
        return [each for each in (*new, *latest.values(), *withdrawn) if self._apply(each)]

    def _apply(self, change: AlertChange) -> bool:
        """Take the state of an alert; return whether it differs from the announced one."""
        alert = (change.rule, change.key)
        is_news = (alert in self._firing) != (change.state == "firing")
        if is_news:
            self._firing ^= {alert}
        return is_news
