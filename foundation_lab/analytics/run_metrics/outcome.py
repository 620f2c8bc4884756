"""The outcome of one run: a few kilobytes of figures and sketches, or why it failed."""

from __future__ import annotations

from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import numpy as np

from foundation_lab.analytics.objectives.judge import RunFigure
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.run_metrics.downstream import Traced
from foundation_lab.analytics.run_metrics.freezes import Freeze
from foundation_lab.analytics.run_metrics.journeys import is_of_work
from foundation_lab.analytics.run_metrics.load import (
    MeanLoad,
)
from foundation_lab.analytics.streams import backlog as backlogs
from foundation_lab.analytics.streams.account import Client
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.manifest.followed_work import Estimate
from foundation_lab.recording.manifest.schema import Caution, Defect
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    REQUESTS,
    SESSIONS,
    Kind,
)
from foundation_lab.stream_metrics.metrics import ADDED, QUANTILES
from foundation_lab.stream_metrics.study import Replicate
from foundation_lab.telemetry.events.simpy import known_unit
from foundation_lab.units.model_time import TimeUnit

LATENCY: Final = "latency"
"""The name of the sample of successful requests."""

WINDOWS: Final = 60
"""The number of windows into which a run is divided; enough for the small charts of a page."""

FINAL_WINDOWS: Final = WINDOWS // 10
"""The end of a run is its last tenth."""

_FAR_OLDER: Final = 3
"""Work is no backlog if its mean age is this multiple of the longest latency in the run. In a queue
that is served in order, the mean age is only half of that latency."""

RUN_COLUMNS: Final = ("seed", "status", "error", "digest")
"""The columns of each run in a frame; a measured value of such a name gets the prefix `RESULT`."""

RESULT: Final = "result."
BUILT_IN: Final = "builtin."
"""The prefix of one of our figures whose name the user gave to a measured value."""

_STREAM_COLUMNS: Final = (
    *("success", "throughput", "goodput", "mean", *QUANTILES, "max", *ADDED),
    *("started", "finished", "in_flight"),
)

Figure = bool | int | float | str | None


class ClientWindow(NamedTuple):
    """A client's request counts in one time window.

    Attributes:
        start, end: Its times.
        finished: The requests that ended in it.
        ok: How many of those succeeded.
        started: The requests that started in it, other than those that the run's end cut off.
        failed: How many of those failed, or ``None`` if that is unknown.
    """

    start: float
    end: float
    finished: int
    ok: int
    started: int
    failed: int | None


class CodeLine(NamedTuple):
    """A line of the user's code."""

    file: str
    number: int

    def __str__(self) -> str:
        return f"{Path(self.file).name}, line {self.number}"


class Outcome(msgspec.Struct, omit_defaults=True):
    """The result of one run.

    Attributes:
        error: The reason why it failed, or ``None``.
        digest: The digest of its recording, or of its aggregates if it kept no events.
        figures: The user's values, `met`, and the figures of SimPy resources. Those of work are in
            the `streams`.
        samples: Distributions by name, for percentiles over several runs.
        clients: Each client's request totals.
        events: The number of events by name.
        windows: If it kept events, each client's request counts over time.
        faults: If it kept events, the start, end and kind of the first faults.
        actions: Likewise, the time and label of each action.
        consumers: The jobs of each consumer, whose figures are named like those of a client.
        load: How busy its services were.
        ends: For a learned model, the outcomes with faster and with slower work.
        verdicts: The verdict on each objective of the model.
        work: If it has no clients, the kind of work that `success`, `p99` and the like describe.
        total: The figures of that work, or else of all requests.
        line: The line of the user's code at which it failed.
        is_refusal: Whether the error is an `UnusableModel`.
        measured: The names of the figures that the user's function or `measure` returned.
        kinds: Each kind of work except client requests. Its figures are named like those of a
            client, as in ``sessions.success``.
        defects: The bugs and violated rules that were found at its end.
        is_too_short: Whether its latencies had no time to settle.
        usage: The figures of services with slots, such as ``db.utilisation``, and the counts of
            SimPy processes, such as ``customer.timer_wins``.
        is_batch: Whether all its work had arrived long before the end, and was finished.
        estimates: The streams whose unfinished work could not be followed.
        on_open_work: Otherwise, the statements and advice on its stuck and unknown work.
        journeys: If they were measured, all journeys and then those of each client. Their names
            are the prefixes of their metrics, as in ``journeys.web``.
        doubts: For the outcomes and custom services that may be misread, the statement and
            the advice of a caveat, by the prefix of their metrics.
        declared: Without clients, the `kinds` that are outermost spans or SimPy entities. If there
            are several, a plain name such as `p99` is ambiguous.
        readings: The further metrics that the experiment named, or why each could not be measured.
        cautions: The findings of the plausibility checks.
        stream_backlogs: The state of the unfinished work by prefix of metrics, for the streams that
            left enough for a backlog. Without events, only for those that await their next batch.
        unread_queues: The dead-letter queues that no consumer read.
        traced: The downstream work that did not succeed, by client, if the run is judged.
        callers: Likewise, the clients of each of the `crowded_services`, if there are several.
        freezes: The closed-loop clients whose users were frozen, if the run is judged.
        user_seconds: Likewise, the time that each one's users were present, in total.
        time_unit: The unit that a SimPy model declared. Built-in figures are then in seconds.
        since: The time at which its clock started.
        advisories: The advice to display with its metrics.
        protocols: If it kept events, the protocols of its sessions.
        rules: The monitored rules, as in `Ending.rules`.
        is_observed: Whether a SimPy model's figures are free of guesses; see `earlier_outcomes`.
        chance: A checksum of its `sources_of_chance`, or ``None`` if it has none.
        outermost: The names of the kinds of work that are known not to be inside other work.
        ceilings: The latency that a timeout allows, for each client that has one.
        publishers: If it kept events, the journeys of the clients that can publish without waiting.
            Unlike `journeys`, nobody asked for them, so they are shown but not judged.
    """

    error: str | None = None
    digest: str | None = None
    figures: dict[str, Figure] = {}
    samples: dict[str, Sample] = {}
    clients: tuple[Client, ...] = ()
    events: dict[str, int] = {}
    windows: dict[str, list[ClientWindow]] = {}
    faults: list[tuple[float, float, str]] = []
    consumers: tuple[Client, ...] = ()
    load: MeanLoad | None = None
    ends: tuple[Outcome, ...] = ()
    verdicts: tuple[Verdict, ...] = ()
    work: Kind | None = None
    total: Client | None = None
    line: CodeLine | None = None
    is_refusal: bool = False
    measured: tuple[str, ...] = ()
    kinds: tuple[tuple[Kind, Client], ...] = ()
    defects: tuple[Defect, ...] = ()
    is_too_short: bool = False
    usage: dict[str, float | int | None] = {}
    is_batch: bool = False
    estimates: tuple[Estimate, ...] = ()
    on_open_work: tuple[tuple[str, str], ...] = ()
    journeys: tuple[Client, ...] = ()
    doubts: dict[str, tuple[str, str]] = {}
    declared: tuple[str, ...] = ()
    cautions: tuple[Caution, ...] = ()
    readings: dict[str, RunFigure | str] = {}
    stream_backlogs: dict[str, backlogs.Backlog] = {}
    unread_queues: tuple[str, ...] = ()
    traced: tuple[Traced, ...] = ()
    callers: dict[str, tuple[str, ...]] = {}
    freezes: tuple[Freeze, ...] = ()
    user_seconds: dict[str, float] = {}
    time_unit: TimeUnit | None = None
    since: float = 0.0
    advisories: tuple[str, ...] = ()
    protocols: tuple[str, ...] = ()
    rules: dict[str, int | None] = {}
    is_observed: bool = False
    chance: int | None = None
    outermost: tuple[str, ...] = ()
    ceilings: dict[str, float] = {}
    actions: tuple[tuple[float, str], ...] = ()
    publishers: tuple[Client, ...] = ()

    @property
    def streams(self) -> dict[str, tuple[Client, str]]:
        """The totals and the plural noun of the work that each prefix of metrics stands for."""
        requests, journeys = REQUESTS.plural, JOURNEYS.plural
        found = {} if self.total is None else {"": (self.total, (self.work or REQUESTS).plural)}
        found |= {each.name: (each, requests) for each in self.clients}
        found |= {each.name: (each, "jobs") for each in self.consumers}
        for kind, work in self.kinds:
            found.setdefault(work.name, (work, kind.plural))
        if self.clients and self.total is not None:
            found.setdefault(REQUESTS.name, found[""])
        return found | {each.name: (each, journeys) for each in (*self.publishers, *self.journeys)}

    @property
    def all_streams(self) -> dict[str, tuple[Client, str]]:
        """The `streams`, and those that only the `readings` have, such as a protocol or a part."""
        if not self.readings:
            return self.streams
        found = {
            names.split(name)[0]: (reading.work, reading.plural)
            for name, reading in self.readings.items()
            if isinstance(reading, RunFigure) and reading.work is not None and is_of_work(name)
        }
        return found | self.streams

    @property
    def parts(self) -> dict[str, tuple[Client, str]]:
        """Those of `all_streams` that select by attribute, such as ``jobs{tenant=gold}``."""
        return {name: each for name, each in self.all_streams.items() if split_selection(name)[1]}

    def stream(self, whose: str) -> tuple[Client, str] | None:
        """Return one of `all_streams`, without listing what may be thousands of `parts`."""
        if not split_selection(whose)[1]:
            return self.streams.get(whose) or self.all_streams.get(whose)
        reading = self.readings.get(names.join(whose, "count"))
        if isinstance(reading, RunFigure) and reading.work is not None:
            return reading.work, reading.plural
        return None

    @property
    def columns(self) -> dict[str, Figure]:
        """The usual metrics of each stream and then the `figures`, as a frame names them."""
        found: dict[str, Figure] = {}
        clients = {"", *(each.name for each in self.clients)}
        for whose, (work, _) in self.streams.items():
            for key in _STREAM_COLUMNS:
                name = names.join(whose, key)
                if whose in clients or name not in self.events:  # an event keeps its name
                    found[BUILT_IN + name if name in self.measured else name] = work.figure(key)
        return found | self.figures

    def replicate(self, whose: str, sample: str) -> Replicate:
        """Return the tally of one stream, if the run has it, given the name of its latencies."""
        own = self.stream(whose)
        tallies = {} if own is None else {whose: own[0].tally(self.samples.get(sample))}
        every = filter(None, [own, *self.streams.values()])
        seconds = max((work.seconds for work, _ in every), default=0.0)
        return Replicate(tallies, (0.0, seconds))

    @property
    def unit_of_clock(self) -> TimeUnit | None:
        """The unit in which the model counted, or ``None`` if it is unknown."""
        return known_unit(self.events, self.time_unit)

    @property
    def has_unknown_unit(self) -> bool:
        """Whether the figures are in a SimPy model's own numbers, and not in seconds."""
        return self.unit_of_clock is None

    def backlog_of(self, work: Client) -> backlogs.Backlog:
        """Return the state of a stream's unfinished work, from its events if they were kept."""
        # Until something has finished, a backlog looks like open connections or messages that are
        # not yet due. The caution on unfinished work covers all three.
        if not work.finished:
            return backlogs.Backlog.NONE
        estimate = backlogs.estimate_backlog(work, self._usual_duration(work))
        return min(self.stream_backlogs.get(work.name, estimate), estimate)

    def _usual_duration(self, work: Client) -> float | None:
        """Return the mean latency without the successes that were a backlog at the run's end.

        They are the slowest ones, and about as old as the slowest before them. Work that is far
        older than that also accumulates, but just takes that long, so it stays in the mean.
        """
        sample = self.samples.get(names.join("" if work is self.total else work.name, LATENCY))
        if sample is None or not (work.late or work.unknown) or work.late >= sum(sample.counts):
            return None
        every = sample.batch()
        within_run = np.diff(every.weights.cumsum().clip(max=every.size - work.late), prepend=0)
        if every.values[within_run > 0].max() < work.mean_age / _FAR_OLDER:
            return None
        return float(np.average(every.values, weights=within_run))

    @property
    def crowded_services(self) -> dict[str, tuple[float, float]]:
        """The waiting calls and all calls of each service that ended with a backlog.

        Unread dead letters have failed, and wait for nothing. A queue that is a stream is left to
        `backlog_of`.
        """
        queues = (each.name for each in self.consumers if each.name in self.stream_backlogs)
        left_out = {*self.unread_queues, *queues}
        found = {}
        for metric, waiting in self.usage.items():
            service, _, key = metric.rpartition(".")
            if key == "still_waiting" and waiting and service not in left_out:
                calls = self.usage.get(f"{service}.requests") or 0
                if backlogs.is_backlog_in_queue(waiting, calls):
                    found[service] = waiting, calls
        return found

    def may_have_retried(self, whose: str) -> bool:
        """Return whether a stream is sessions, and no events show if requests made up for them."""
        sessions = (work.name for kind, work in self.kinds if kind.name == SESSIONS.name)
        is_unplaced = whose in sessions and SESSIONS.name not in self.outermost
        return is_unplaced and bool(self.clients) and not self.windows

    @property
    def all_figures(self) -> dict[str, Figure]:
        """The `figures` and the `usage`."""
        return {**self.usage, **self.figures}

    @property
    def other_kinds(self) -> list[tuple[Kind, Client]]:
        """The `kinds` that plain `success` does not describe."""
        return [(kind, work) for kind, work in self.kinds if kind != self.work]
