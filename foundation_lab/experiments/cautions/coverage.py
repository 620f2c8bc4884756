"""Finds work that failed, stalled or piled up where no limit or objective covers it.

With ``success >= 99 %``, a client that sends 0.5 % of the requests may fail every time, and a queue
may lose every message. So each stream without a limit of its own is held to the nearest limit that
the user did set. Giving it one, however low, declares that its losses are intended.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from foundation_lab.analytics.metrics.backlog import is_backlog_in_queue
from foundation_lab.experiments.journeys import uses_name
from foundation_lab.experiments.metrics import Limit
from foundation_lab.experiments.outcome import OF_AGENTS, Outcome
from foundation_lab.experiments.resources import on_idle_workers, overload_cautions
from foundation_lab.formatting import count_text, number_text, share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.aggregates.intervals import wilson
from foundation_lab.recording.objectives import names
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, REQUESTS
from foundation_lab.summary.judge import NOTABLE_SHARE, is_more_than, is_within, piles_up
from foundation_lab.summary.requests import Client
from foundation_lab.telemetry.events.simpy import is_simpy_model

_WITHOUT_A_LIMIT: Final = 0.05
"""The share that may fail if no limit suggests another. The value is a convention."""

_ONE_RUN_CONFIDENCE: Final = 0.999
"""The level for judging a single run. It is high, because a gate looks at many runs and streams."""

_OF_ALL_WORK: Final = ("", REQUESTS.name, JOURNEYS.name)

_COUNTS_THE_UNSERVED: Final = (
    *("granted_share", "taken_share", "still_waiting", "items_left", "withdrawn"),
    names.STARTED_WITHIN,
)


def on_uncovered_work(runs: Collection[Outcome], limits: Sequence[Limit]) -> list[str]:
    """Return a caution on each limit on idle workers, followed by the `uncovered_losses`."""
    limited = [limit.metric for limit in limits]
    return [
        *on_idle_workers(limited, [run.figures for run in runs]),
        *uncovered_losses(runs, limits),
    ]


def uncovered_losses(runs: Collection[Outcome], limits: Sequence[Limit]) -> list[str]:
    """Return at most one caution per stream, with the limit that would cover it."""
    cover = _Cover(runs, limits)
    # Journeys repeat the losses of their parts, so they speak only if no part does.
    for streams_of in (_parts_of, _journeys_of):
        streams: dict[str, _Stream] = {}
        found: dict[str, list[tuple[Outcome, Client]]] = defaultdict(list)
        for run in sorted(runs, key=lambda run: -len(run.clients)):  # a client may be idle in some
            for stream, work in streams_of(run):
                streams.setdefault(stream.name, stream)
                found[stream.name].append((run, work))
        problems = (_StreamCheck(streams[name], found[name], cover).problem() for name in found)
        if cautions := list(filter(None, problems)):
            return cautions
    return list(_background_backlogs(runs, cover))


def unserved_at_resources(runs: Collection[Outcome], limits: Sequence[Limit]) -> list[str]:
    """Return the `overload_cautions` on SimPy resources and stores that no limit covers."""
    cover = _Cover(runs, limits)
    covered = {each.whose for each in cover.bounds if each.key.startswith(_COUNTS_THE_UNSERVED)}
    has_success_limit = any(each.covers_failures for each in cover.bounds)

    def is_uncovered(resource: str, run: Outcome) -> bool:
        # An entity that gives up on a resource fails, but one that leaves an item behind need not.
        is_queue = f"{resource}.taken_share" in run.figures
        return resource not in covered and (is_queue or not has_success_limit)

    figures = [
        {
            name: value
            for name, value in run.figures.items()
            if is_uncovered(names.split(name)[0], run)
        }
        for run in runs
    ]
    return overload_cautions({"": figures})


def declared_limits(runs: Iterable[Outcome], *, with_period: bool) -> list[Limit]:
    """Return the objectives of some runs as limits, either those with a period or the others."""
    limits = (
        Limit(verdict.name, value, is_upper)
        for run in runs
        for verdict in run.verdicts
        if ((verdict.start, verdict.until) != (None, None)) == with_period
        for value, is_upper in ((verdict.at_most, True), (verdict.at_least, False))
        if value is not None
    )
    return list(dict.fromkeys(limits))


# -- What the limits cover -------------------------------------------------------------------------


class _Bound(NamedTuple):
    """A limit or an objective that a worse system would miss."""

    whose: str
    key: str
    value: float
    has_period: bool

    @property
    def covers_failures(self) -> bool:
        return self.key in {"success", "error_rate", "failed"} or self.has_deadline

    @property
    def covers_delays(self) -> bool:
        is_latency = names.quantile_of(self.key) is not None
        return is_latency or self.has_deadline or self.key == "in_flight"

    @property
    def has_deadline(self) -> bool:
        return self.key.startswith(names.SUCCESS_WITHIN)

    @property
    def tolerance(self) -> float | None:
        """The share of the work that it allows to fail, if it states one."""
        if self.key == "success" or self.has_deadline:
            return 1 - self.value
        is_share = self.key == "error_rate" or (self.key == "failed" and not self.value)
        return self.value if is_share else None


class _Cover:
    """The limits and objectives of some runs."""

    def __init__(self, runs: Collection[Outcome], limits: Sequence[Limit]) -> None:
        measured = {name for run in runs for name in run.measured}
        of_whole_runs = [limit for limit in limits if limit.metric not in measured]
        of_whole_runs += declared_limits(runs, with_period=False)
        self.bounds: list[_Bound] = []
        for has_period, some in (
            (False, of_whole_runs),
            (True, declared_limits(runs, with_period=True)),
        ):
            for limit in some:
                whose, key = names.split(limit.metric)
                if limit.is_upper != names.higher_is_better(key):
                    self.bounds.append(_Bound(whose, key, limit.value, has_period))

    def on(self, *whose: str) -> list[_Bound]:
        return [each for each in self.bounds if each.whose in whose]

    def tolerance_for(self, stream: _Stream) -> float:
        """Return the share that may fail, by the strictest of the nearest success limits."""
        for bounds in (*map(self.on, stream.totals), self.on(*_OF_ALL_WORK), self.bounds):
            if shares := [each.tolerance for each in bounds if each.tolerance is not None]:
                return min(shares)
        # A limit on p99 lets 1 % of the work take for ever, which is as good as failing.
        tails = (1 - (names.quantile_of(each.key) or 0) for each in self.bounds)
        return min([_WITHOUT_A_LIMIT, *tails])


# -- Streams ---------------------------------------------------------------------------------------


class _Stream(NamedTuple):
    """A client, a queue or a kind of work.

    Attributes:
        name: The prefix of its metrics.
        subject: Its work in a sentence.
        aliases: Other prefixes whose metrics include all its work, undiluted.
        totals: The prefixes whose success limits apply to it by default, the nearest first.
        is_client: Whether its work is requests.
        is_downstream: Whether its work may be part of journeys that begin elsewhere.
    """

    name: str
    subject: str
    aliases: tuple[str, ...] = ()
    totals: tuple[str, ...] = ()
    is_client: bool = False
    is_downstream: bool = False


def _parts_of(run: Outcome) -> Iterator[tuple[_Stream, Client]]:
    journeys = run.journeys[0].name if run.journeys else JOURNEYS.name
    for work in run.clients:
        aliases = (f"{journeys}.{work.name}", *(() if run.clients[1:] else _OF_ALL_WORK))
        subject = f"{code(work.name)} requests"
        yield _Stream(work.name, subject, aliases, _OF_ALL_WORK, is_client=True), work
    # An objective on journeys has a verdict even if the outcome lacks their counts. Then we must
    # assume that it is about the downstream work.
    upstream = (
        () if run.journeys else (*(f"{journeys}.{each.name}" for each in run.clients), journeys)
    )
    of_messages: tuple[str, ...] = ()
    for kind, work in run.kinds:
        of_main = ("",) if kind == run.work else ()
        if kind == MESSAGES:
            of_messages = (work.name, *of_main)
            # A queue that never delivers may have no metrics of its own, and shows only here.
            if work.started <= sum(each.started for each in run.consumers):
                continue
        yield _Stream(work.name, kind.plural, of_main, upstream, is_downstream=True), work
    for work in run.consumers:
        subject = f"{code(work.name)} {MESSAGES.plural if of_messages else 'jobs'}"
        aliases = () if run.consumers[1:] else of_messages
        yield _Stream(work.name, subject, aliases, of_messages + upstream, is_downstream=True), work


def _journeys_of(run: Outcome) -> Iterator[tuple[_Stream, Client]]:
    for work in run.journeys[1:]:
        total = run.journeys[0].name
        client = work.name.removeprefix(f"{total}.")
        aliases = () if run.journeys[2:] else (total,)
        yield _Stream(work.name, f"{code(client)} journeys", aliases, (client, total)), work


class _StreamCheck:
    """Looks for uncovered problems in one stream, given its work in each run."""

    def __init__(
        self, stream: _Stream, runs: Sequence[tuple[Outcome, Client]], cover: _Cover
    ) -> None:
        self._stream, self._runs, self._cover = stream, runs, cover
        self._own = cover.on(stream.name, *stream.aliases)
        self._of_totals = cover.on(*stream.totals)

    def problem(self) -> str | None:
        """Return a caution on the most serious problem."""
        return self._stall() or self._failures() or self._hung_callers() or self._backlog()

    def _stall(self) -> str | None:
        times = [work.standstill for _, work in self._runs if work.standstill is not None]
        # Any limit on the stream itself fails, but one on its journeys or on a period may not.
        is_noticed = any(not (each.has_period or uses_name([each.whose])) for each in self._own)
        if is_noticed or not times:
            return None
        unit = "" if is_simpy_model(self._runs[0][0].events) else " s"
        statement = f"{self._stream.subject} stalled at {number_text(min(times))}{unit}"
        return self._note(f"{statement} in {self._of_runs(len(times))}", "success")

    def _failures(self) -> str | None:
        # An objective with a period says that failures outside that period are expected.
        bounds = [*self._own, *(each for each in self._of_totals if each.has_period)]
        if any(each.covers_failures for each in bounds):
            return None
        counts = [
            (self._unhandled(run, work), work.finished + work.overdue) for run, work in self._runs
        ]
        lost, total = map(sum, zip(*counts, strict=True))
        in_journeys = (
            work
            for work, bounds in self._journeys()
            if any(each.covers_failures for each in bounds)
        )
        if lost <= sum(map(_lost, in_journeys)):
            return None
        # Pooling keeps one failure among a small client's 50 requests from counting as 2 %. But it
        # would hide a collapse with one seed, so a run also counts if it is clearly over the limit.
        in_one_run = (wilson(*count, _ONE_RUN_CONFIDENCE).low or 0 for count in counts if count[0])
        if is_within(max(lost / total, *in_one_run), None, self._cover.tolerance_for(self._stream)):
            return None
        statement = f"{lost:,} of {total:,} {self._stream.subject} failed or got stuck"
        return self._note(f"{statement} ({share_text(lost / total)})", "success")

    def _unhandled(self, run: Outcome, work: Client) -> int:
        """Return the lost work, without failed sessions that were retried or otherwise handled."""
        if run.lost_journeys is None or self._stream.name not in OF_AGENTS:
            return _lost(work)
        return min(_lost(work), run.lost_journeys)

    def _hung_callers(self) -> str | None:
        # A closed-loop user who hangs sends no more requests. Losing five of ten users may thus
        # cost only 5 of 2,000 requests, which a general success limit does not notice.
        stuck = sum(work.overdue for _, work in self._runs)
        is_expected = any(
            each.key in {"stuck", "failed"}
            or (each.covers_failures and each.whose == self._stream.name)
            for each in (*self._own, *self._of_totals)
        )
        if is_expected or not (stuck and self._stream.is_client):
            return None
        return self._note(f"{stuck:,} of the {self._stream.subject} never finished", "stuck")

    def _backlog(self) -> str | None:
        upstream = [
            each
            for each in self._of_totals
            if self._stream.is_downstream and uses_name([each.whose])
        ]
        if any(each.covers_delays for each in (*self._own, *upstream)):
            return None
        # A queue's backlog is invisible to its publishers, but a client's is only a late burst
        # unless it leaves out a notable part of the requests.
        least = NOTABLE_SHARE if self._stream.is_client else 0
        left = [
            work.in_flight - work.overdue
            for run, work in self._runs
            if piles_up(work)
            and work.name not in run.passing_backlogs
            and is_more_than(least, work.in_flight - work.overdue - work.too_long, work)
        ]
        in_journeys = (
            work for work, bounds in self._journeys() if any(each.covers_delays for each in bounds)
        )
        is_common = _is_common(len(left), len(self._runs))
        if not is_common or sum(left) <= sum(work.in_flight for work in in_journeys):
            return None
        statement = f"{self._stream.subject} piled up in {self._of_runs(len(left))}"
        return self._note(f"{statement}, leaving up to {max(left):,} unfinished", "p99")

    def _journeys(self) -> Iterator[tuple[Client, list[_Bound]]]:
        """Yield the journeys that may include this work, each with its limits.

        Outcomes do not say which journey a message belongs to. But if 30 messages failed and only
        2 journeys did, then the limit on journeys has not accounted for them.
        """
        for run, _ in self._runs if self._stream.is_downstream else ():
            for stream, work in _journeys_of(run):
                yield work, self._cover.on(stream.name, *stream.aliases)

    def _of_runs(self, count: int) -> str:
        return f"{count} of {count_text(len(self._runs), 'run')}"

    def _note(self, statement: str, key: str) -> Note:
        advice = f"set a limit on {code(names.join(self._stream.name, key))}."
        return Note(statement[0].upper() + statement[1:], advice)


def _background_backlogs(runs: Collection[Outcome], cover: _Cover) -> Iterator[str]:
    """Yield a caution on each service with a backlog of calls that nobody waits for."""
    left: dict[str, list[float]] = defaultdict(list)
    for run in runs:
        if run.journeys or uses_name(each.whose for each in cover.bounds):  # they include the calls
            return
        # With 100 calls queued and 2 requests in flight, 98 calls belong to no stream.
        awaited = sum(work.in_flight for _, work in _parts_of(run))
        for metric, waiting in run.usage.items():
            service, key = names.split(metric)
            if key == "still_waiting" and waiting and not cover.on(service):
                calls = run.usage.get(f"{service}.requests") or 0
                if is_backlog_in_queue(waiting - awaited, calls):
                    left[service].append(waiting)
    for service, counts in left.items():
        if _is_common(len(counts), len(runs)):
            yield Note(
                f"Calls piled up at {code(service)}, leaving up to {max(counts):,.0f} waiting",
                f"set a limit on {code(f'{service}.still_waiting')}.",
            )


def _is_common(count: int, runs: int) -> bool:
    """Return whether enough runs have a backlog, given that a busy queue ends some on a peak."""
    return 2 * count >= runs


def _lost(work: Client) -> int:
    """Return the failed and stuck work. Work without outcomes can only be stuck."""
    return work.overdue + (0 if work.success is None else work.finished - work.ok)
