"""Everything that decides who is notified of an alert, as one immutable object."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from foundation_lab.alerting.arguments import set_fields
from foundation_lab.alerting.notifying.notifiers import InMemoryNotifier
from foundation_lab.units.clock import date_time

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from foundation_lab.alerting.notifying.notifiers import Notifier
    from foundation_lab.alerting.notifying.routes import Inhibit, Route, Silence


@dataclass(frozen=True)
class Recipients:
    """Notifiers, routes, inhibitions and silences; the same object serves runs and backtests.

    `watch`, `backtest`, `backtest_series`, `lab.run`, `lab.aggregate` and `lab.feed_events` take it
    as `recipients`.

    Args:
        notifiers: The notifiers. A name alone stands for a notifier that sends nothing. A backtest
            uses only their names.
        routes: Routes for the alerts of rules without `notifiers`; without routes, all notifiers
            receive them.
        inhibit: Which alerts mute others.
        silences: Which alerts are muted for a time.
        start: The date and time of virtual time 0, used for the time intervals of routes and for
            dates in notifications; UTC unless it has a time zone. The default is the start date of
            the simulation or recording, or the beginning of 1970 if that has no start date.

    Examples:
        >>> from foundation_lab import Simulation, lab
        >>> from foundation_lab.alerting import AlertRule, Recipients, Route
        >>> rules = [AlertRule(name, "vector(1)") for name in ("DiskFull", "HostDown")]
        >>> to = Recipients(notifiers=["ops"], routes=[Route(notifiers=["ops"], group_wait=30)])
        >>> sim = Simulation(seed=1)
        >>> sim.run(until=60)
        >>> history = lab.backtest(sim.recording, rules, recipients=to)
        >>> history.deliveries.select("time", "notifier", "alerts").rows()
        [(30.0, 'ops', 2)]
    """

    notifiers: Sequence[Notifier | str] = ()
    routes: Sequence[Route] = ()
    inhibit: Sequence[Inhibit] = ()
    silences: Sequence[Silence] = ()
    start: datetime | str | None = None

    def __post_init__(self) -> None:
        """Copy the sequences."""
        for name in ("notifiers", "routes", "inhibit", "silences"):
            given = getattr(self, name)
            set_fields(self, **{name: (given,) if isinstance(given, str) else tuple(given)})

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the notifiers."""
        return tuple(each if isinstance(each, str) else each.name for each in self.notifiers)

    def as_notifiers(self) -> list[Notifier]:
        """Return the notifiers, with a new `InMemoryNotifier` for each name."""
        return [InMemoryNotifier(n) if isinstance(n, str) else n for n in self.notifiers]


def recipients_of(
    given: Recipients | None, *parts: Sequence[Any], start: datetime | str | None = None
) -> Recipients:
    """Return the recipients that a caller has given, as a whole or as their four parts.

    Raises:
        ValueError: Both are given.
    """
    if given is None:
        notifiers, routes, inhibit, silences = parts
        return Recipients(notifiers, routes, inhibit, silences, start)
    if any(parts):
        message = (
            "recipients= cannot be combined with notifiers, routes, inhibit or silences. Set them "
            "on the Recipients object instead."
        )
        raise ValueError(message)
    return replace(given, start=start) if given.start is None else given


def unix_time(moment: datetime | str | None) -> float:
    """Return a date and time in seconds since 1970; 0 for ``None``."""
    if moment is None:
        return 0.0
    if (instant := date_time(moment)) is None:
        raise ValueError(
            f"start must be a date and time such as '2026-03-02 12:05', got {moment!r}."
        )
    return instant.timestamp()
