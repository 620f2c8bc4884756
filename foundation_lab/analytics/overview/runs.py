"""Everything that an overview shows, without the recordings that it came from."""

from __future__ import annotations

from dataclasses import replace
from enum import Enum, auto
from itertools import starmap
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.analytics.overview.kinds import STREAM
from foundation_lab.analytics.streams.end_to_end import have_same_figures
from foundation_lab.recording.in_code import keep_for
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, REQUESTS, Kind, end_to_end_name
from foundation_lab.units.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit.query import Scope
    from foundation_lab.analytics.toolkit.subjects import Label
    from foundation_lab.analytics.toolkit.windows import Windows
    from foundation_lab.charts.drawing.chart import Lane
    from foundation_lab.charts.names import NameStyles
    from foundation_lab.units.values import Formatter


class Purpose(Enum):
    """Where an overview is shown."""

    NOTEBOOK = auto()
    REPORT = auto()
    """It is read without the run at hand, and omits the resources of one too large to sort."""
    SUMMARY = auto()
    """It has only the streams, which take much less time."""


class FaultSpan(NamedTuple):
    """One occurrence of a fault on one target. A crash lasts until its target is back."""

    kind: str
    target: str
    start: float
    end: float


class ShownRun(NamedTuple):
    """One run, or the pooled seeds of one setting.

    Attributes:
        label: Its key in the dict, its setting, or else its name.
        scope: Its period, and the formatter for its values.
        first_window: The number of windows of other runs before its first one.
        edges: The start of each of its windows, and the end of the last.
        tracks: Its streams, followed by its components.
        verdicts: Its objectives. Those of a sweep have a table of their own.
        problems: Clauses on its defects and missing data.
        processes: The counts of each process function of a SimPy model.
        lanes: Its faults, other than those that differ between its seeds.
        cautions: Caveats on its objectives and its faults.
        faults: The occurrences that its verdict may name.
        digest: That of the recording for which its streams offer code, if they do.
    """

    label: Any
    scope: Scope
    first_window: int
    edges: Numbers
    tracks: Sequence[Track]
    verdicts: Sequence[Verdict]
    problems: Sequence[str]
    processes: Mapping[str, Mapping[str, int | None]]
    lanes: Sequence[Lane]
    cautions: Sequence[str]
    faults: Sequence[FaultSpan] = ()
    digest: str = ""

    def without_code(self) -> ShownRun:
        """Return it without the slowest work of each window."""
        tracks = [
            track._replace(details=track.details and track.details._replace(slowest={}))
            for track in self.tracks
        ]
        return self._replace(tracks=tracks, digest="")


class ShownRuns(NamedTuple):
    """The runs, their faults, and the windows that they share from the time `origin` on."""

    every: Sequence[ShownRun]
    lanes: Sequence[Lane]
    origin: float
    windows: Windows
    is_sweep: bool = False
    for_report: bool = False
    is_excerpt: bool = False
    names: NameStyles | None = None
    has_chosen_streams: bool = False

    @property
    def are_several(self) -> bool:
        """Whether tables and legends must name the runs."""
        return len(self.every) > 1

    @property
    def labels(self) -> list[Label]:
        """The label of each stream of each run."""
        return [track.details.label for run in self.every for track in run.tracks if track.details]

    @property
    def period(self) -> tuple[float, float]:
        """The ends of the time axis, which has a length even if the data has a single timestamp."""
        last = max(float(run.edges[-1]) for run in self.every)
        first = min(self.origin, *(float(run.edges[0]) for run in self.every))
        return first, last if last > first else first + self.windows.length

    @property
    def write(self) -> Formatter:
        """The formatter for the time axis. Runs of different dates count from their starts."""
        write = replace(self.every[0].scope.write, decimals=self.windows.decimals)
        if len({run.scope.write.clock.start for run in self.every}) > 1:
            return replace(write, clock=WallClock(None, self.period[1]))
        return write

    def without_copies(self) -> ShownRuns:
        """Return them without any queue that only repeats a publisher in every run."""

        def is_copy(run: ShownRun, track: Track) -> bool:
            if track.limits or not _is_of(track, MESSAGES):
                return False
            waiting = {end_to_end_name(each.name) for each in run.tracks if _is_of(each, REQUESTS)}
            journeys = (
                one for one in run.tracks if _is_of(one, JOURNEYS) and one.name not in waiting
            )
            return any(have_same_figures(track.totals, each.totals) for each in journeys)

        streams = self.by_name(STREAM).items()
        copies = {(STREAM, name) for name, pairs in streams if all(starmap(is_copy, pairs))}
        every = [
            run._replace(tracks=[one for one in run.tracks if (one.kind, one.name) not in copies])
            for run in self.every
        ]
        return self if self.has_chosen_streams else self._replace(every=every)

    def shown_by(self, owner: object) -> ShownRuns:
        """Return them with only the code that runs, which then does as long as `owner` lives."""
        every = [
            run if not run.digest or keep_for(owner, run.digest) else run.without_code()
            for run in self.every
        ]
        return self._replace(every=every)

    def by_name(self, kind: str) -> dict[str, list[tuple[ShownRun, Track]]]:
        """Return the tracks of one kind in their own order, each with its runs."""
        found: dict[str, list[tuple[ShownRun, Track]]] = {}
        for run in self.every:
            for track in run.tracks:
                if track.kind == kind:
                    found.setdefault(track.name, []).append((run, track))
        return found

    def rows(self, kind: str) -> list[tuple[ShownRun, Track]]:
        """Return the rows of a table, in which the runs of each name are adjacent."""
        return [pair for pairs in self.by_name(kind).values() for pair in pairs]


def _is_of(track: Track, kind: Kind) -> bool:
    return track.details is not None and track.details.label.noun == kind.noun
