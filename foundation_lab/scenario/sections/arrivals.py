"""Arrival processes of requests or users in a scenario file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Self, TypeAlias

from pydantic import model_validator

from foundation_lab.scenario.recorded import rows_of
from foundation_lab.scenario.sections.base.derived import (
    ValueSection,
    one_of,
    register_type,
    value_section,
)
from foundation_lab.scenario.sections.base.distributions import PositiveDuration
from foundation_lab.scenario.sections.base.section import (
    Positive,
    PositiveSeconds,
    Seconds,
    Whole,
)
from foundation_lab.scenario.sections.base.table_section import (
    Content,
    FileName,
    TableSection,
    TimesSection,
)
from foundation_lab.workloads import arrivals, bursts, changing_rates

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.workloads.arrivals import Arrivals

register_type("PositiveDuration", PositiveDuration)

TimestampArrivals = value_section("timestamps", arrivals.timestamps)
CountArrivals = value_section("counts", arrivals.counts_per_interval)


class FileArrivals(TimesSection):
    """Arrivals from a table of timestamps, or of counts per interval."""

    kind: Literal["file"]
    file: FileName
    """Path to the file, relative to the scenario file (or to the current folder if passed with
    --set)."""
    holds: Literal["counts", "timestamps"]
    """Whether each row is an interval with a count (`counts`) or a single arrival
    (`timestamps`)."""
    time_column: str = "timestamp"
    """Column that contains the timestamps, as date-times or seconds."""
    count_column: str = "value"
    """Column that contains the counts."""
    interval: PositiveSeconds | None = None
    """Interval length in seconds. Defaults to the most common gap between rows, or to calendar
    months or days."""
    count_scale: Positive = 1.0
    """Multiplier for all counts."""
    time_scale: Positive = 1.0
    """Multiplier for all times. For example, 0.1 replays ten hours of traffic in one hour."""

    def read(self, path: Path, note: Note) -> ValueSection:
        """Return the arrivals in a file."""
        from foundation_lab.scenario.sections.base import trace_files as traffic  # noqa: PLC0415  (polars is heavy)

        if self.holds == "timestamps":
            times = traffic.read_times(
                path,
                self.time_column,
                "time_column",
                self.time_scale,
                spread=self.spread,
                parse_options=self.parse_options(),
                note=note,
            )
            return TimestampArrivals(kind="timestamps", seconds=times)  # type: ignore[no-any-return]
        found = traffic.read_counts(
            path,
            time_column=self.time_column,
            count_column=self.count_column,
            interval=self.interval,
            count_scale=self.count_scale,
            time_scale=self.time_scale,
            parse_options=self.parse_options(),
            note=note,
        )
        return CountArrivals(  # type: ignore[no-any-return]
            kind="counts", counts=found.counts, interval=found.interval, starts=found.starts
        )

    def build(self) -> Arrivals:
        """Raise `TypeError`: `read` must replace this section before the scenario is built."""
        raise self.unread("arrivals")


class RecordedArrivals(TableSection):
    """An endpoint's recorded arrivals, read from a learned model's request table."""

    kind: Literal["recorded"]
    file: FileName
    """The request table written by `foundation-lab learn`."""
    endpoint: str
    """The endpoint whose requests are read from the table."""
    period: PositiveSeconds | None = None
    """Seconds after which the arrivals repeat. By default, they do not repeat."""

    def read(self, path: Path, note: Note) -> ValueSection:
        """Return the arrivals in a file."""
        times = rows_of(path, self.endpoint)["arrival"].drop_nulls().to_list()
        note(Content(f"{len(times):,} arrivals at {self.endpoint}"))
        return TimestampArrivals(kind="timestamps", seconds=times, period=self.period)  # type: ignore[no-any-return]

    def build(self) -> Arrivals:
        """Raise `TypeError`: `read` must replace this section before the scenario is built."""
        raise self.unread("arrivals")


class BootstrapArrivals(TimesSection):
    """Arrivals whose inter-arrival times are resampled, individually or in blocks."""

    kind: Literal["bootstrap"]
    gaps: list[Seconds] | None = None
    """Sample of inter-arrival times in seconds, in order."""
    times: list[Seconds] | None = None
    """Sample of arrival times in seconds, in order."""
    holds: Literal["times", "gaps"] | None = None
    """Whether the file contains `times` or `gaps`. Defaults to `times`."""
    column: str | None = None
    """Column to read. Defaults to `timestamp` for times and `gap` for gaps."""
    block: Whole = 1
    """Number of consecutive gaps that are drawn together. Larger blocks preserve bursts."""

    @model_validator(mode="after")
    def _has_one_source(self) -> Self:
        if sum(each is not None for each in (self.gaps, self.times, self.file)) != 1:
            raise ValueError("Specify exactly one of 'gaps', 'times' and 'file'.")
        if self.file is None:
            self.build()  # raises an error if the sample does not fit
        return self.refuse_beside_file("holds", "column")

    def read(self, path: Path, note: Note) -> BootstrapArrivals:
        """Return the arrivals with the sample from a file."""
        from foundation_lab.scenario.sections.base import trace_files as traffic  # noqa: PLC0415  (polars is heavy)

        if self.holds == "gaps":
            gaps = traffic.read_gaps(
                path,
                self.column or "gap",
                "column",
                spread=self.spread,
                parse_options=self.parse_options(),
                note=note,
            )
            return BootstrapArrivals(kind=self.kind, gaps=gaps, block=self.block)
        times = traffic.read_times(
            path,
            self.column or "timestamp",
            "column",
            spread=self.spread,
            parse_options=self.parse_options(),
            note=note,
        )
        return BootstrapArrivals(kind=self.kind, times=times, block=self.block)

    def build(self) -> Arrivals:
        """Return the arrival process.

        Raises:
            TypeError: The sample has not been read from its file yet.
        """
        if self.file is not None:
            raise self.unread("arrivals")
        return bursts.bootstrap_arrivals(gaps=self.gaps, times=self.times, block=self.block)


if TYPE_CHECKING:
    AnyArrivals: TypeAlias = ValueSection
else:
    AnyArrivals = one_of(
        poisson=arrivals.poisson,
        constant=arrivals.constant_rate,
        piecewise=arrivals.piecewise,
        ramp=changing_rates.ramp,
        staircase=changing_rates.staircase,
        spikes=changing_rates.spikes,
        sinusoidal=changing_rates.sinusoidal,
        diurnal=changing_rates.diurnal,
        on_off=bursts.on_off,
        switching=bursts.switching,
        bootstrap=BootstrapArrivals,
        timestamps=TimestampArrivals,
        counts=CountArrivals,
        file=FileArrivals,
        recorded=RecordedArrivals,
    )
