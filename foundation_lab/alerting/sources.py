"""The series that expressions read from a recording."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

from foundation_lab.alerting.notifying.recipients import unix_time
from foundation_lab.alerting.on_series.rules import EVERY
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.time_arguments import seconds_for
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from pathlib import Path

    from foundation_lab.telemetry.metrics.series import Series, SeriesSource

Queryable: TypeAlias = "Events | str | Path | SeriesSource | Sequence[Series]"


class SeriesOfImport:
    """The metrics in imported files, and under all other names those derived from their events."""

    def __init__(self, recording: Events, of_events: SeriesSource) -> None:
        from foundation_lab.recording.metrics.imported import ImportedSeries  # noqa: PLC0415  (rarely needed)

        self.imported = ImportedSeries(recording)
        self.of_events = of_events
        self.names = [*self.imported.names, *getattr(of_events, "names", ())]

    def select(self, name: str, start: float, end: float) -> Iterable[Series]:
        """Return the series of a metric; see `SeriesSource`."""
        found = list(self.imported.select(name, start, end))
        return found or self.of_events.select(name, start, end)


def series_and_end(
    source: Queryable, until: float | None
) -> tuple[SeriesSource | Sequence[Series], float]:
    """Return the series of a source, and the time until which to read them.

    Raises:
        TypeError: `until` is missing, and the source is not a recording.
    """
    data: Events | SeriesSource | Sequence[Series] = opened(source)
    if isinstance(data, Events):
        until = data.facts.until if until is None else until
        samples = data.samples(seconds_for(data, EVERY))
        data = SeriesOfImport(data, samples) if data.facts.files else samples
    if until is None:
        raise TypeError(
            "until= is required unless the source is a recording. Pass the time of the last value, "
            "such as until=600, or the recording itself."
        )
    return data, seconds(until, "until")


def epoch_of(source: SeriesSource | Sequence[Series]) -> float:
    """Return the Unix time of a source's time 0; 0 if it has no date."""
    from foundation_lab.recording.metrics.recorded import RecordedSamples  # noqa: PLC0415  (slow to import)
    from foundation_lab.recording.metrics.service import TelemetryService  # noqa: PLC0415

    match source:
        case SeriesOfImport():
            return epoch_of(source.of_events)
        case RecordedSamples():
            return unix_time(source._recording.facts.start)
        case TelemetryService():
            return unix_time(getattr(source._sim, "start", None))
    return 0.0
