"""Traces each alert that fired back to a fault or an event."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.recording.inputs.opening import opened
from foundation_lab.telemetry.events.alert import Firing, Pending
from foundation_lab.telemetry.events.fault import Cleared, Injected, Struck
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from pathlib import Path

    import polars as pl

    from foundation_lab.recording.events import Events


def alert_causes(recording: Events | str | Path) -> pl.DataFrame:
    """Return the cause of each alert that fired, and the other alerts with the same cause.

    The search follows the chain of causing events from an alert back through the request that the
    alert is about. If a fault affected that request, the fault is the cause. Otherwise the cause is
    the event that made the alert's condition true. If there is no such event, as for an alert about
    a series, the cause is the latest fault that was active when the condition became true.

    Returns:
        A dataframe with `sequence` (of the firing event), `time` (s), `rule`, `alert_id`, `cause`
        (a fault id, or an event's name and sequence number such as ``service.stopped #12``; null
        if unknown) and `related` (a list of alert ids).
    """
    import polars as pl  # noqa: PLC0415  (slow to import, and a running simulation has no need)

    recording = opened(recording)
    firing = recording.frame(Firing).select("sequence", "time", "rule", "alert_id", "cause")
    origins = _Origins(recording) if firing.height else None
    causes = [origins.of(row) for row in firing.iter_rows(named=True)] if origins else []
    found = firing.with_columns(cause=pl.Series(causes, dtype=pl.String))
    alerts: dict[str | None, list[str]] = {}
    for cause, alert_id in found.select("cause", "alert_id").iter_rows():
        alerts.setdefault(cause, []).append(alert_id)
    related = [
        [] if cause is None else [each for each in alerts[cause] if each != alert_id]
        for cause, alert_id in found.select("cause", "alert_id").iter_rows()
    ]
    return found.with_columns(related=pl.Series(related, dtype=pl.List(pl.String)))


class _Origins:
    """Finds the origins of alerts in a recording."""

    def __init__(self, recording: Events) -> None:
        import polars as pl  # noqa: PLC0415  (as above; the other two import it)

        from foundation_lab.recording.event_causes.parents import causes_of  # noqa: PLC0415
        from foundation_lab.recording.storage.lookups import columns_at  # noqa: PLC0415

        self._causes = causes_of(recording)
        # Only the cause of a firing alert is ever named, or else the cause of that one.
        direct = recording.frame(Firing)["cause"].drop_nulls()
        named = pl.Series([*direct, *self._causes[direct.to_numpy()].tolist()], dtype=pl.Int64)
        self._names: dict[int, str] = dict(columns_at(recording, named, ["event"]).iter_rows())
        struck = recording.frame(Struck).select("sequence", "fault_id").iter_rows()
        self._struck: dict[int, str] = dict(struck)
        cleared = recording.frame(Cleared).select("fault_id", "time").iter_rows()
        ends: dict[str, float] = dict(cleared)
        self._faults = [
            (fault_id, time, ends.get(fault_id, float("inf")))
            for fault_id, time in recording.frame(Injected).select("fault_id", "time").iter_rows()
        ]
        pending = recording.frame(Pending).select("alert_id", "time").iter_rows()
        self._pending: dict[str, float] = dict(pending)

    def of(self, firing: dict[str, Any]) -> str | None:
        sequence = firing["cause"]
        if sequence is not None and self._names[sequence] == Pending.event_name:
            sequence = int(self._causes[sequence])
        if sequence is None or sequence < 0:
            began = self._pending.get(firing["alert_id"], firing["time"])
            active = [
                fault
                for fault, start, end in self._faults
                if reached(start, began) and not reached(end, began)
            ]
            return active[-1] if active else None
        earlier = sequence
        while earlier >= 0:
            if earlier in self._struck:
                return self._struck[earlier]
            earlier = int(self._causes[earlier])
        name = self._names[sequence].removeprefix("foundation.")
        return f"{name} #{sequence}"
