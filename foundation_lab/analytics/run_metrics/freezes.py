"""Finds the time that closed-loop users spent frozen, which metrics per request leave out.

A user who waits sends nothing, which is known as coordinated omission. If ten users send one
request per second and all wait for 100 of 300 s, only 10 of 2,000 requests are slow. The p99
latency is unchanged, although the system was unusable for a third of the time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec
import numpy as np

from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.work.kinds import REQUESTS, Work
from foundation_lab.stream_metrics.items import Items
from foundation_lab.telemetry.events.workload import UsersChanged

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.recording import Recording

_OUTLIER: Final = 10
"""A request is slow from this multiple of the p90 latency. If more than a tenth of the requests
are slow, ordinary percentiles show it."""

_NOTABLE: Final = 0.05
"""The share of the time from which a freeze is reported. The value is a convention."""

_TOGETHER: Final = 0.25
"""The correlation from which users are slow together. It is about 0.3 if half of them freeze."""

_ENDLESS: Final = 0.2
"""Requests that each take this share of the run are a freeze even if most users are not slow."""


class Freeze(msgspec.Struct, frozen=True):
    """The requests in which the users of one closed-loop client were frozen.

    Attributes:
        client: The name of the client.
        requests: Their number.
        share: The share of all users' time that they took.
        duration: Their typical duration: half of that time went to requests at least this long.
        is_long: Whether that duration is in itself a notable part of the run.
    """

    client: str
    requests: int
    share: float
    duration: float
    is_long: bool


def freezes_in(run: Recording) -> Iterator[Freeze]:
    """Yield each closed-loop client whose users were frozen for a notable part of their time."""
    period = _period(run)
    for client, times, users in _users_in(run):
        work = items_of(Work(REQUESTS, run)).of_group(client)
        work = work[~work.is_lost & (work.end >= period[0])]  # stuck requests count as failed
        if len(work) and (found := _freeze(client, work, times, users, period)):
            yield found


def user_seconds_in(run: Recording) -> dict[str, float]:
    """Return the time that the users of each closed-loop client were present, in total."""
    return {
        client: _user_seconds(times, users, _period(run)) for client, times, users in _users_in(run)
    }


def _period(run: Recording) -> tuple[float, float]:
    return run.facts.warm_up or run.horizon[0], run.horizon[1]


def _users_in(run: Recording) -> Iterator[tuple[str, Numbers, Numbers]]:
    """Yield each closed-loop client, the times at which its users changed, and their numbers."""
    if UsersChanged.event_name in run.counts:
        changes = run.frame(UsersChanged, ["time", "client", "users", "leaving"])
        for own in changes.partition_by("client"):
            yield (
                own["client"][0],
                own["time"].to_numpy(),
                (own["users"] + own["leaving"]).to_numpy(),
            )


def _user_seconds(times: Numbers, users: Numbers, period: tuple[float, float]) -> float:
    return float(users @ np.diff(np.clip([*times, period[1]], *period)))


def _freeze(
    client: str, work: Items, times: Numbers, users: Numbers, period: tuple[float, float]
) -> Freeze | None:
    """Return the freeze of a client whose number of users changed at the given times."""
    start, end = period
    user_seconds = _user_seconds(times, users, period)
    slow = work[work.elapsed > _OUTLIER * np.quantile(work.elapsed, 0.9, method="lower")]
    seconds = slow.end - np.maximum(slow.start, start)
    if seconds.sum() <= _NOTABLE * user_seconds:
        return None

    # A heavy tail or an occasional export makes users slow at random, and percentiles describe that
    # correctly. If users are slow 20 % of the time, a slow one then sees 20 % of the others slow.
    # In a freeze, it sees up to all of them.
    share, middles = float(seconds.sum()) / user_seconds, slow.start + slow.elapsed / 2
    others_slow = slow.start.searchsorted(middles) - np.sort(slow.end).searchsorted(middles) - 1
    others = np.maximum(users[times.searchsorted(middles, "right") - 1] - 1, 1)
    seen = np.average(others_slow / others, weights=seconds)
    is_frozen = (slow.elapsed >= _ENDLESS * (end - start)) | (
        seen - share >= _TOGETHER * (1 - share)
    )
    durations, seconds = slow.elapsed[is_frozen], seconds[is_frozen]
    is_straggler = len(durations) == 1 and users.max() > 1
    if is_straggler or seconds.sum() <= _NOTABLE * user_seconds:
        return None
    order = durations.argsort()
    typical = float(durations[order[seconds[order].cumsum().searchsorted(seconds.sum() / 2)]])
    is_long = typical >= _NOTABLE * (end - start)
    return Freeze(client, len(durations), float(seconds.sum()) / user_seconds, typical, is_long)
