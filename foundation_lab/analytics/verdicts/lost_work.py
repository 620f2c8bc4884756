"""Finds work that failed, stalled or piled up where no limit or objective covers it.

With ``success >= 99 %``, a client that sends 0.5 % of the requests may fail every time, and a queue
may lose every message. So each stream without a limit of its own is held to the nearest limit that
the user did set. Giving it one, however low, declares that its losses are intended.

For a run and every verb, a loss is a miss if the limits were meant to catch it: a limit on errors
names no stream, or the stream has only a limit on latency, which it could meet by failing. A fault
sweep looks for any harm, so it counts every `Gap`, such as a backlog. An attempt that something
else makes good is never more than a caution. If aggregates leave that open, there is no verdict.
Nor is there one if the stream would have lost too much, should its work of unknown outcome be lost.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple, TypeAlias, TypeGuard

from foundation_lab.analytics.objectives.judge import NOTABLE_SHARE, is_more_than, is_within
from foundation_lab.analytics.objectives.verdicts import Verdict, shown_stream
from foundation_lab.analytics.run_metrics.consumers import consumer_name
from foundation_lab.analytics.run_metrics.downstream import OF_AGENTS, Traced
from foundation_lab.analytics.run_metrics.journeys import uses_name
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.backlog import Backlog, is_backlog_in_queue
from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.prose import Note, code, of_stream
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    LEADERLESS,
    MESSAGES,
    OPERATIONS,
    REQUESTS,
    SESSIONS,
)
from foundation_lab.recording.work.leaderless import ELECTED
from foundation_lab.telemetry.events import queue
from foundation_lab.units.formatting import count_text, duration_text, number_text, share_text
from foundation_lab.units.model_time import TimeUnit

MAYBE_RETRIED: Final = "aggregates do not show whether requests retried them"
"""The reason why failed sessions give no verdict on lost work."""

_WITHOUT_A_LIMIT: Final = 0.05
"""The share that may fail if no limit suggests another. The value is a convention."""

_CLEARLY: Final = 0.999
"""The confidence at which a loss is clear. It is high, because many runs and streams are judged."""

_OF_ALL_WORK: Final = ("", REQUESTS.name, JOURNEYS.name)

_ELECTION: Final = "election"

_COUNTS_THE_UNSERVED: Final = (
    *("granted_share", "taken_share", "still_waiting", "items_left", "withdrawn"),
    names.STARTED_WITHIN,
)


class Gap(Note):
    """A caution on lost or unfinished work, with a `limit` that would have noticed it.

    It `is_miss` if the user's limits were meant to catch it. It `may_be_chance` if further seeds
    could still bring the loss within that limit. It `is_undecided` if the runs do not show
    whether too much was lost.
    """

    __slots__ = ("is_miss", "is_undecided", "limit", "may_be_chance")

    limit: Limit
    is_miss: bool
    is_undecided: bool
    may_be_chance: bool

    @classmethod
    def of(cls, note: Note, metric: str, at_most: float, *, is_miss: bool = False) -> Gap:
        """Return a caution with an upper limit."""
        gap = cls(note.statement, note.advice)
        gap.limit, gap.is_miss = Limit(metric, at_most, is_upper=True), is_miss
        gap.is_undecided = gap.may_be_chance = False
        return gap


def is_miss(problem: str | None) -> TypeGuard[Gap]:
    """Return whether a caution is on a loss that the limits and objectives were meant to catch."""
    return isinstance(problem, Gap) and problem.is_miss


def may_be_missed(streams: Iterable[Client], objectives: Sequence[Verdict]) -> bool:
    """Return whether any stream of a run stalled, or may have lost more than its strictest limit.

    Otherwise none of its `uncovered_losses` `is_miss`, and they need not be traced.
    """
    tolerance = _Cover([Outcome(verdicts=tuple(objectives))], ()).least_tolerance
    return any(
        work.standstill is not None or _lost(work, at_worst=True) > tolerance * work.count
        for work in streams
    )


def uncovered_losses(runs: Collection[Outcome], limits: Sequence[Limit]) -> list[str]:
    """Return at most one caution per stream, with the limit that would cover it."""
    cover = _Cover(runs, limits)
    of_parts = {check: check.problem() for check in _checks(runs, _parts_of, cover)}
    # Journeys repeat the problems of their parts, so they speak only if none of those is as grave.
    of_journeys = []
    for check in _checks(runs, _journeys_of, cover):
        own = check.problem()
        parts = (of_parts[part] for part in of_parts if part.may_belong_to(check.stream.client))
        if not any(problem and _gravity(problem) >= _gravity(own) for problem in parts):
            of_journeys.append(own)
    of_values = (check.problem() for check in _checks_of_values(runs, cover))
    problems = filter(None, [*of_parts.values(), *of_journeys, *of_values])
    return [*problems, *_background_backlogs(runs, cover)]


def without_limited_resources(runs: Collection[Outcome], limits: Sequence[Limit]) -> list[Outcome]:
    """Return the figures of the SimPy resources and stores whose unserved work no limit covers."""
    cover = _Cover(runs, limits)
    covered = {each.whose for each in cover.bounds if each.key.startswith(_COUNTS_THE_UNSERVED)}
    has_success_limit = any(each.covers_failures for each in cover.bounds)

    def is_uncovered(metric: str, run: Outcome) -> bool:
        resource, _ = names.split(metric)
        # An entity that gives up on a resource fails, but one that leaves an item behind need not.
        is_queue = f"{resource}.taken_share" in run.figures
        return resource not in covered and (is_queue or not has_success_limit)

    return [
        Outcome(
            figures={name: run.figures[name] for name in run.figures if is_uncovered(name, run)}
        )
        for run in runs
    ]


def declared_limits(runs: Iterable[Outcome], *, with_period: bool) -> list[Limit]:
    """Return the objectives of some runs as limits, either those with a period or the others."""
    verdicts = (verdict for run in runs for verdict in run.verdicts)
    wanted = (one for one in verdicts if ((one.start, one.until) != (None, None)) == with_period)
    return list(dict.fromkeys(limit for verdict in wanted for limit in limits_in(verdict)))


def limits_in(verdict: Verdict) -> list[Limit]:
    """Return the bounds of an objective as limits."""
    bounds = (verdict.at_most, True), (verdict.at_least, False)
    return [Limit(verdict.name, value, is_upper) for value, is_upper in bounds if value is not None]


# -- What the limits cover -------------------------------------------------------------------------


class _Bound(NamedTuple):
    """A limit or an objective that a worse system would miss."""

    whose: str
    key: str
    value: float
    has_period: bool
    time_unit: TimeUnit | None

    @property
    def covers_failures(self) -> bool:
        return self.key in {"success", "error_rate", "failed"} or self.has_deadline

    @property
    def covers_delays(self) -> bool:
        is_latency = names.quantile_of(self.key) is not None
        return is_latency or self.has_deadline or self.key == "in_flight"

    @property
    def longest_wait(self) -> float | None:
        """The latency that it allows, if it states one."""
        if deadline := names.deadline_of(self.key):
            return deadline.in_seconds(self.time_unit)
        return None if names.quantile_of(self.key) is None else self.value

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

    def notices(self, slow: int, work: Client) -> bool:
        """Return whether so many slow items are enough to miss this limit on latency."""
        allowed = 1 - (self.value if self.has_deadline else names.quantile_of(self.key) or 0)
        return not self.has_period and slow > allowed * work.finished


_Covers: TypeAlias = Callable[[_Bound], bool]


class _Cover:
    """The limits and objectives of some runs."""

    def __init__(self, runs: Collection[Outcome], limits: Sequence[Limit]) -> None:
        measured = {name for run in runs for name in run.measured}
        of_whole_runs = [limit for limit in limits if limit.metric not in measured]
        of_whole_runs += declared_limits(runs, with_period=False)
        unit = next((run.time_unit for run in runs if run.time_unit), None)
        self.bounds: list[_Bound] = []
        for has_period, some in (
            (False, of_whole_runs),
            (True, declared_limits(runs, with_period=True)),
        ):
            for limit in some:
                whose, key = names.split(limit.metric)
                if limit.is_upper != names.higher_is_better(key):
                    self.bounds.append(_Bound(whose, key, limit.value, has_period, unit))

    def on(self, *whose: str) -> list[_Bound]:
        return [bound for name in dict.fromkeys(whose) for bound in self._by_stream.get(name, ())]

    def splits_of(self, run: Outcome, whole: str, covers: _Covers) -> list[list[Client]]:
        """Return the parts of a stream that have such a limit, in groups that do not overlap."""
        groups: dict[frozenset[str], list[Client]] = defaultdict(list)
        for name in self._parts.get(whole, ()):
            if any(map(covers, self._by_stream[name])) and (part := run.stream(name)):
                groups[frozenset(dict(split_selection(name)[1]))].append(part[0])
        return list(groups.values())

    @cached_property
    def _parts(self) -> dict[str, list[str]]:
        """The parts that have limits, by the name of the whole stream."""
        found: dict[str, list[str]] = defaultdict(list)
        for name in self._by_stream:
            whole, where = split_selection(name)
            if where:
                found[whole].append(name)
        return found

    @cached_property
    def _by_stream(self) -> dict[str, list[_Bound]]:
        found: dict[str, list[_Bound]] = defaultdict(list)
        for bound in self.bounds:
            found[bound.whose].append(bound)
        return found

    def tolerance_for(self, totals: Iterable[str]) -> float:
        """Return the share that may fail, by the strictest of the nearest success limits."""
        for bounds in (*map(self.on, totals), self.on(*_OF_ALL_WORK), self.bounds):
            if shares := [each.tolerance for each in bounds if each.tolerance is not None]:
                return min(shares)
        return self.least_tolerance

    @property
    def least_tolerance(self) -> float:
        """The smallest share that any limit lets fail."""
        shares = (each.tolerance for each in self.bounds if each.tolerance is not None)
        # A limit on p99 lets 1 % of the work take for ever, which is as good as failing.
        tails = (1 - (names.quantile_of(each.key) or 0) for each in self.bounds)
        return min([_WITHOUT_A_LIMIT, *shares, *tails])


# -- Streams ---------------------------------------------------------------------------------------


class _Stream(NamedTuple):
    """A client, a queue or a kind of work.

    Attributes:
        name: The prefix of its metrics.
        subject: Its work in a sentence.
        aliases: Other prefixes whose metrics include all its work, undiluted.
        totals: The prefixes whose success limits apply to it by default, the nearest first.
        kind: The name of its kind of work.
        client: Its client, if it consists of requests or journeys.
        is_consumer: Whether it is one queue or server, rather than a whole kind of work.
    """

    name: str
    subject: str
    aliases: tuple[str, ...] = ()
    totals: tuple[str, ...] = ()
    kind: str = ""
    client: str | None = None
    is_consumer: bool = False

    @property
    def is_client(self) -> bool:
        return self.kind == REQUESTS.name and self.client is not None

    @property
    def is_downstream(self) -> bool:
        """Whether its work may be part of journeys that begin elsewhere."""
        return self.client is None


def _prefix_of_journeys(run: Outcome) -> str:
    return run.journeys[0].name if run.journeys else JOURNEYS.name


def _parts_of(run: Outcome) -> Iterator[tuple[_Stream, Client]]:
    journeys = _prefix_of_journeys(run)
    for work in run.clients:
        aliases = (f"{journeys}.{work.name}", *(() if run.clients[1:] else _OF_ALL_WORK))
        subject = of_stream(work.name, "requests")
        yield _Stream(work.name, subject, aliases, _OF_ALL_WORK, REQUESTS.name, work.name), work
    # An objective on journeys has a verdict even if the outcome lacks their counts.
    upstream = (
        () if run.journeys else (*(f"{journeys}.{each.name}" for each in run.clients), journeys)
    )
    of_messages: tuple[str, ...] = ()
    for kind, work in run.kinds:
        of_main = ("",) if kind == run.work else ()
        if kind == OPERATIONS and not of_main:  # they are attempts within the other work
            continue
        if kind == MESSAGES:
            of_messages = (work.name, *of_main)
            # A queue that never delivers may have no metrics of its own, and shows only here.
            if work.started <= sum(each.started for each in run.consumers):
                continue
        yield _Stream(work.name, kind.plural, of_main, upstream, kind.name), work
    for work in run.consumers:
        subject = of_stream(work.name, MESSAGES.plural if of_messages else "jobs")
        aliases = () if run.consumers[1:] else of_messages
        totals = of_messages + upstream
        yield _Stream(work.name, subject, aliases, totals, MESSAGES.name, is_consumer=True), work


def _journeys_of(run: Outcome) -> Iterator[tuple[_Stream, Client]]:
    for work in run.journeys[1:]:
        total = run.journeys[0].name
        client = work.name.removeprefix(f"{total}.")
        aliases = () if run.journeys[2:] else (total,)
        subject = f"{code(client)} journeys"
        yield _Stream(work.name, subject, aliases, (client, total), JOURNEYS.name, client), work


def _checks(
    runs: Collection[Outcome],
    streams_of: Callable[[Outcome], Iterable[tuple[_Stream, Client]]],
    cover: _Cover,
) -> list[_StreamCheck]:
    streams: dict[str, _Stream] = {}
    found: dict[str, list[tuple[Outcome, Client]]] = defaultdict(list)
    for run in sorted(runs, key=lambda run: -len(run.clients)):  # a client may be idle in some
        for stream, work in streams_of(run):
            streams.setdefault(stream.name, stream)
            found[stream.name].append((run, work))
    return [_StreamCheck(streams[name], found[name], cover) for name in found]


class _StreamCheck:
    """Looks for uncovered problems in one stream, given its work in each run."""

    def __init__(
        self, stream: _Stream, runs: Sequence[tuple[Outcome, Client]], cover: _Cover
    ) -> None:
        self.stream, self._runs, self._cover = stream, runs, cover
        self._callers = {each.client for run, _ in runs for each in self._traced(run)}
        unrelated = {
            names.join(_prefix_of_journeys(run), client.name)
            for run, _ in runs
            for client in run.clients
            if not self.may_belong_to(client.name)
        }
        self._totals = [whose for whose in stream.totals if whose not in unrelated]
        self._own = cover.on(stream.name, *stream.aliases)
        self._of_totals = cover.on(*self._totals)

    def may_belong_to(self, client: str | None) -> bool:
        """Return whether the stream's troubled work can be part of a client's journeys."""
        if not self.stream.is_downstream:
            return client == self.stream.client
        return not self._callers or client in self._callers

    def problem(self) -> str | None:
        """Return a caution on the most serious problem."""
        of_losses = self._stall, self._failures, self._possible_failures, self._hung_callers
        checks = *of_losses, self._backlog, self._freeze
        return max(filter(None, (check() for check in checks)), key=_gravity, default=None)

    def _should_be_caught(self, most_lost: int) -> bool:
        """Return whether the limits are about this stream, given its largest loss in any run."""
        if any(each.covers_failures for each in self._own):
            return False
        for each in (*self._own, *self._of_totals):
            is_of_responses = self.stream.kind == JOURNEYS.name and each.whose == self.stream.client
            if names.quantile_of(each.key) is not None and not (each.has_period or is_of_responses):
                return True
        return any(
            each.tolerance is not None or most_lost > each.value
            for each in self._cover.on(*_OF_ALL_WORK)
            if each.covers_failures and not each.has_period
        )

    def _stall(self) -> str | None:
        times = [work.standstill for _, work in self._runs if work.standstill is not None]
        # Any limit on the stream itself fails, but one on its journeys or on a period may not.
        is_noticed = any(not (each.has_period or uses_name([each.whose])) for each in self._own)
        if is_noticed or not times:
            return None
        run, first = self._runs[0][0], min(times)
        unit = "" if run.has_unknown_unit else " s"
        when = duration_text(first) if run.time_unit else f"{number_text(first)}{unit}"
        statement = f"{self.stream.subject} stopped finishing at {when}"
        statement += f" in {self._of_runs(len(times))}"
        is_allowed = any(
            each.covers_failures and (each.has_period or each.whose not in _OF_ALL_WORK)
            for each in self._of_totals
        )
        # Work inside other work stalls only if that does, which is judged itself.
        is_final = any(self._is_final(run) for run, _ in self._runs)
        most_lost = max(_lost(work, at_worst=True) for _, work in self._runs)
        if is_allowed or not (is_final and self._should_be_caught(most_lost)):
            return self._on_losses(self._note(statement, "success"))
        # If nothing has ended yet, a stall cannot be told from long jobs.
        stalled = (work for _, work in self._runs if work.standstill is not None)
        is_unknown = all(work.unknown == work.count for work in stalled)
        if is_unknown and (possible := self._possible_failures()):
            return possible
        return self._on_losses(Note(_capitalised(statement), self._remedy()), is_miss=True)

    @property
    def _may_fail(self) -> bool:
        """Whether a limit counts its failures, or an objective with a period expects some."""
        bounds = [*self._own, *(each for each in self._of_totals if each.has_period)]
        is_covered = any(each.covers_failures for each in bounds)
        return is_covered or self._has_limits_by_attribute(lambda each: each.covers_failures)

    def _has_limits_by_attribute(self, covers: _Covers) -> bool:
        """Return whether parts such as ``jobs{tenant=a}`` have limits on all of this work."""
        return bool(self._cover._parts) and all(
            any(
                sum(part.started for part in parts) >= work.started
                for name, work in self._wholes(run, own)
                for parts in self._cover.splits_of(run, name, covers)
            )
            for run, own in self._runs
        )

    def _wholes(self, run: Outcome, work: Client) -> Iterator[tuple[str, Client]]:
        """Yield the streams that include all of this one's work, with their totals."""
        yield from ((name, work) for name in (self.stream.name, *self.stream.aliases))
        for name in (*self._totals, _prefix_of_journeys(run)):
            # A limit on responses does not cover what follows them.
            is_of_responses = self.stream.kind == JOURNEYS.name and name == self.stream.client
            # Journeys that were not measured are as many as their requests.
            requests = name.removeprefix(JOURNEYS.name).removeprefix(".")
            if not is_of_responses and (
                whole := run.streams.get(name) or run.streams.get(requests)
            ):
                yield name, whole[0]

    def _failures(self) -> str | None:
        if self._may_fail:
            return None
        counts = [self._uncovered(run, work) for run, work in self._runs]
        if not self._is_too_much(counts):
            return None
        uncovered, total = sum(counts), sum(work.count for _, work in self._runs)
        lost = sum(_lost(work) for _, work in self._runs)
        statement = (
            f"{lost:,} of {total:,} {self.stream.subject} failed or got stuck "
            f"({share_text(lost / total)}){self._summed}"
        )
        if self._callers and uncovered < lost:
            statement += f", including {uncovered:,} in failed work that no limit covers"
        final = [self._lost_for_good(run, work) for run, work in self._runs]
        if not self._is_too_much(final):
            return self._note(statement, "success")
        if not self._should_be_caught(max(final)):
            return self._on_losses(self._note(statement, "success"))
        remedy = self._remedy()
        is_undecided = all(run.may_have_retried(self.stream.name) for run, _ in self._runs)
        if is_undecided:
            statement += f", but {MAYBE_RETRIED}"
            remedy = f"""to find out, use {code('Simulation(keep="events")')}. Or, {remedy}"""
        gap = self._on_losses(Note(statement, remedy), is_miss=True)
        gap.is_undecided = is_undecided
        gap.may_be_chance = not self._is_too_much(final, clearly=True)
        return gap

    def _possible_failures(self) -> Gap | None:
        """Return a gap without a verdict if the work of unknown outcome could be too great a loss.

        With a limit of 1 %, 100 requests of which 30 are unknown have lost 0 to 30 %.
        """
        unknown = sum(work.unknown + work.unsure for _, work in self._runs)
        if self._may_fail or not unknown:
            return None
        most = [self._lost_for_good(run, work, at_worst=True) for run, work in self._runs]
        if not (self._is_too_much(most) and self._should_be_caught(max(most))):
            return None
        total = sum(work.count for _, work in self._runs)
        state, remedy = "had not ended", "use a longer run, or give that work a timeout"
        if any(work.unsure for _, work in self._runs):
            state, remedy = "have no outcome", "fill in the `outcome` column"
        statement = (
            f"{unknown:,} of {total:,} {self.stream.subject} {state} and may be lost "
            f"({share_text(unknown / total)}){self._summed}"
        )
        if estimates := [each for run, _ in self._runs for each in run.estimates]:
            nearest = max(estimates, key=lambda each: each.kind == self.stream.kind)
            remedy = f"they could not be followed: {nearest.reason}"
        remedy += f". Or, {self._remedy()}"
        gap = self._on_losses(Note(statement, remedy), is_miss=True)
        gap.is_undecided = True
        gap.may_be_chance = not self._is_too_much(most, clearly=True)
        return gap

    def _remedy(self) -> str:
        """Return how to allow the loss. A stream that has stalled meets no whole-run limit."""
        if any(work.standstill is not None for _, work in self._runs):
            metric = code(names.join(self.stream.name, "success"))
            return f"if that is intended, give {metric} an objective that ends before that time."
        worst = max(_lost(one, at_worst=True) / one.count for _, one in self._runs if one.count)
        limit = {names.join(self.stream.name, "error_rate"): f"{math.ceil(100 * worst)}%"}
        return f"if that is intended, allow it with {code(f'at_most={limit}')}."

    def _is_too_much(self, lost: Sequence[int], *, clearly: bool = False) -> bool:
        """Return whether a loss in each run is more than the nearest limit allows."""
        if not any(lost):
            return False
        totals = [work.count for _, work in self._runs]
        # Pooling keeps one failure among a small client's 50 requests from counting as 2 %. But it
        # would hide a collapse with one seed, so a run also counts if it is clearly over the limit.
        in_one_run = map(_least_share, lost, totals)
        pooled = _least_share(sum(lost), sum(totals)) if clearly else sum(lost) / sum(totals)
        worst = max(pooled, *in_one_run)
        return not is_within(worst, None, self._cover.tolerance_for(self._totals))

    def _lost_for_good(self, run: Outcome, work: Client, *, at_worst: bool = False) -> int:
        """Return the `_uncovered` work, without the attempts that a request's outcome stands for.

        If the request succeeded, they did no harm. If it failed, its client has counted that.
        """
        if not self._is_final(run):
            return 0
        uncovered = self._uncovered(run, work, at_worst=at_worst)
        if self.stream.kind == MESSAGES.name and not run.traced:
            # Without events, any refusal may have been retried, and any dead letter sent back.
            retried = (run.events.get(one.event_name, 0) for one in (queue.Refused, queue.Redriven))
            return max(uncovered - sum(retried), 0)
        attempts = (
            each.count
            for each in self._traced(run)
            if at_worst or not each.is_unknown
            if each.effect != "pending" and not self._is_covered(run, each)
            if each.group == _ELECTION
            or each.effect == "request"
            or (each.effect == "none" and each.client)
        )
        return max(uncovered - sum(attempts), 0)

    def _is_final(self, run: Outcome) -> bool:
        """Return whether its failures can be told from attempts that something else makes good."""
        kind = self.stream.kind
        if kind == SESSIONS.name and not self._traced(run):
            return ELECTED not in run.events and _ELECTION not in run.protocols
        if kind in OF_AGENTS:  # an election's term that fails is followed by another
            return any(each.kind == kind and each.group != _ELECTION for each in run.traced)
        return kind in {REQUESTS.name, MESSAGES.name, JOURNEYS.name, *run.outermost}

    def _uncovered(self, run: Outcome, work: Client, *, at_worst: bool = False) -> int:
        """Return the lost work that was neither handled nor counted by another limit.

        `at_worst`, the work of unknown outcome is lost too.
        """
        is_of_elections = self.stream.kind == SESSIONS.name and set(run.protocols) == {_ELECTION}
        if is_of_elections and self._cover.on(LEADERLESS.name):  # which counts what they achieve
            return 0
        lost = _lost(work, at_worst=at_worst)
        in_parts = (
            sum(_lost(part, at_worst=at_worst) for part in parts)
            for name in (self.stream.name, *self.stream.aliases)
            for parts in self._cover.splits_of(run, name, lambda each: each.covers_failures)
        )
        outside_parts = max(lost - max(in_parts, default=0), 0)
        if traced := self._traced(run):
            counted = (each for each in traced if at_worst or not each.is_unknown)
            covered = sum(each.count for each in counted if self._is_covered(run, each))
            return min(lost - covered, outside_parts)
        # Without a trace, give the benefit of the doubt. But if 30 jobs failed and only 2 journeys
        # did, then a limit on journeys has not accounted for them.
        in_journeys = (
            _lost(journeys, at_worst=at_worst)
            for journeys, bounds in self._journeys(run)
            if any(each.covers_failures for each in bounds)
        )
        return 0 if lost <= sum(in_journeys) else outside_parts

    def _is_covered(self, run: Outcome, lost: Traced) -> bool:
        if lost.effect in {"handled", "pending"}:
            return lost.effect == "handled"
        journeys = _prefix_of_journeys(run)
        is_only_client = not (run.journeys[2:] or run.clients[1:])
        whose = [lost.group]
        if lost.effect != "none":
            whose += [names.join(journeys, lost.client), *[journeys] * is_only_client]
        if lost.effect == "request":
            whose += [lost.client, *(() if run.clients[1:] else _OF_ALL_WORK)]
        return any(each.covers_failures for each in self._cover.on(*whose))

    def _traced(self, run: Outcome) -> list[Traced]:
        """Return the stream's work that did not succeed in a run, by client, if it is known."""
        stream, clients = self.stream, [each.name for each in run.clients]
        return [
            each
            for each in run.traced
            if stream.is_downstream and each.kind == stream.kind
            if not stream.is_consumer or consumer_name(each.group, clients) == stream.name
        ]

    def _hung_callers(self) -> str | None:
        # A closed-loop user who hangs sends no more requests. Losing five of ten users may thus
        # cost only 5 of 2,000 requests, which a general success limit does not notice.
        stuck = sum(work.stuck for _, work in self._runs)
        is_expected = any(
            each.key in {"stuck", "failed"}
            or (each.covers_failures and each.whose == self.stream.name)
            for each in (*self._own, *self._of_totals)
        )
        if is_expected or not (stuck and self.stream.is_client):
            return None
        statement = f"{stuck:,} of the {self.stream.subject} never finished{self._summed}"
        return self._gap(self._note(statement, "stuck"), "stuck", 0)

    def _backlog(self) -> str | None:
        upstream = [
            each
            for each in self._of_totals
            if self.stream.is_downstream and uses_name([each.whose])
        ]
        if any(each.covers_delays for each in (*self._own, *upstream)):
            return None
        if self._has_limits_by_attribute(lambda each: each.covers_delays):
            return None
        # A queue's backlog is invisible to its publishers, but a client's is only a late burst
        # unless it leaves out a notable part of the requests.
        least = NOTABLE_SHARE if self.stream.is_client else 0
        left = [
            work.unfinished - work.stuck
            for run, work in self._runs
            if run.backlog_of(work) is Backlog.GROWING
            and is_more_than(least, self._unnoticed(work), work)
        ]
        in_journeys = (
            work
            for run, _ in self._runs
            for work, bounds in self._journeys(run)
            if any(each.covers_delays for each in bounds)
        )
        is_common = _is_common(len(left), len(self._runs))
        if not is_common or sum(left) <= sum(work.unfinished for work in in_journeys):
            return None
        statement = f"{self.stream.subject} piled up in {self._of_runs(len(left))}"
        note = self._note(f"{statement}, leaving up to {max(left):,} unfinished", "p99")
        return self._gap(note, "in_flight", max(left) // 2)

    def _unnoticed(self, work: Client) -> int:
        """Return the unfinished work that is neither a failure nor within a limit's bounds."""
        is_bounded = self.stream.is_client or any(each.covers_failures for each in self._own)
        return work.unfinished - work.stuck - (work.unknown if is_bounded else 0)

    def _freeze(self) -> str | None:
        bounds = [*self._own, *self._of_totals]
        waits = [each for each in bounds if each.longest_wait is not None]
        # An objective with a period says that delays outside that period are expected.
        if not self.stream.is_client or (waits and all(each.has_period for each in waits)):
            return None
        own = [each for each in waits if each in self._own or each.key == "max"]
        allowed = max((each.longest_wait or 0 for each in own or waits), default=None)
        found = [
            freeze
            for run, work in self._runs
            for freeze in run.freezes
            if freeze.client == work.name
            if (freeze.is_long if allowed is None else freeze.duration > allowed)
            if not any(each.notices(freeze.requests, work) for each in own)
        ]
        if not found:
            return None
        worst = max(found, key=lambda freeze: freeze.share)
        statement = (
            f"{code(worst.client)} users were held up in {self._of_runs(len(found))}. "
            f"{'In the worst, they' if found[1:] else 'They'} spent {share_text(worst.share)} of "
            f"their time waiting for {count_text(worst.requests, 'request')}, and sent nothing "
            "meanwhile"
        )
        longest = max(allowed or 0, float(f"{worst.duration / 2:.2g}"))
        return self._gap(self._note(statement, "max"), "max", longest)

    def _journeys(self, run: Outcome) -> Iterator[tuple[Client, list[_Bound]]]:
        """Yield the journeys of a run that may include this work, each with its limits."""
        for stream, work in _journeys_of(run) if self.stream.is_downstream else ():
            if self.may_belong_to(stream.client):
                yield work, self._cover.on(stream.name, *stream.aliases)

    @property
    def _summed(self) -> str:
        return f", summed over {len(self._runs)} runs" if self._runs[1:] else ""

    def _of_runs(self, count: int) -> str:
        return f"{count} of {count_text(len(self._runs), 'run')}"

    def _on_losses(self, note: Note, *, is_miss: bool = False) -> Gap:
        tolerance = round(self._cover.tolerance_for(self._totals), 12)  # as in 1 - 0.99
        return Gap.of(note, names.join(self.stream.name, "error_rate"), tolerance, is_miss=is_miss)

    def _gap(self, note: Note, key: str, at_most: float) -> Gap:
        return Gap.of(note, names.join(self.stream.name, key), at_most)

    def _note(self, statement: str, key: str) -> Note:
        advice = f"set a limit on {code(names.join(self.stream.name, key))}."
        return Note(_capitalised(statement), advice)


class _ValueCheck(_StreamCheck):
    """Checks that a part such as ``jobs{tenant=gold}`` does not meet its limits by failing."""

    def __init__(
        self, name: str, whole: _StreamCheck | None, runs: Collection[Outcome], cover: _Cover
    ) -> None:
        found = [(run, part) for run in runs if (part := run.stream(name))]
        plural = found[0][1][1]
        is_all = split_selection(name)[0] == plural
        subject = code(name) if is_all else of_stream(shown_stream(name), plural)
        totals = (split_selection(name)[0], *(() if whole is None else whole._totals))
        self._whole = whole
        own = [(run, work) for run, (work, _) in found]
        super().__init__(_Stream(name, subject, totals=totals), own, cover)

    def problem(self) -> str | None:
        """Return a caution on its losses. The whole stream has those on backlogs and stalls."""
        if not any(_lost(work, at_worst=True) for _, work in self._runs):
            return None
        return self._failures() or self._possible_failures()

    def _lost_for_good(self, run: Outcome, work: Client, *, at_worst: bool = False) -> int:
        """Return its losses. Only those of the whole stream are traced to retries and limits."""
        lost, whole = _lost(work, at_worst=at_worst), self._whole
        if whole is None or (total := run.stream(whole.stream.name)) is None:
            return lost
        return min(lost, whole._lost_for_good(run, total[0], at_worst=at_worst))

    _uncovered = _lost_for_good

    @property
    def _may_fail(self) -> bool:
        """Whether it has a limit on failures. Those of the other values do not speak for it."""
        bounds = [*self._own, *(each for each in self._of_totals if each.has_period)]
        return any(each.covers_failures for each in bounds)


def _checks_of_values(runs: Collection[Outcome], cover: _Cover) -> Iterator[_ValueCheck]:
    """Yield a check for each part of a stream that has a limit of its own."""
    limited = [name for names_of_parts in cover._parts.values() for name in names_of_parts]
    wholes = (
        [*_checks(runs, _parts_of, cover), *_checks(runs, _journeys_of, cover)] if limited else []
    )
    by_name = {check.stream.name: check for check in wholes}
    for name in limited:
        if any(run.stream(name) for run in runs):
            yield _ValueCheck(name, by_name.get(split_selection(name)[0]), runs, cover)


def _capitalised(statement: str) -> str:
    return statement[0].upper() + statement[1:]


def _gravity(problem: str | None) -> tuple[bool, bool]:
    """Return a key by which a certain miss comes last, after an undecided one."""
    return is_miss(problem), is_miss(problem) and not problem.is_undecided


def _background_backlogs(runs: Collection[Outcome], cover: _Cover) -> Iterator[str]:
    """Yield a caution on each service with a backlog of calls that nobody waits for."""
    left: dict[str, list[float]] = defaultdict(list)
    for run in runs:
        if run.journeys:  # they include the calls, and have cautions of their own
            return
        clients = [each.name for each in run.clients]
        for service, (waiting, calls) in run.crowded_services.items():
            others = set(clients) - set(run.callers.get(service) or clients)
            unrelated = {names.join(JOURNEYS.name, client) for client in others}
            limited = {each.whose for each in cover.bounds} - unrelated
            if service in limited or uses_name(limited):
                continue
            # With 100 calls queued and 2 requests in flight, 98 calls belong to no stream.
            awaited = sum(work.unfinished for _, work in _parts_of(run) if work.name not in others)
            if is_backlog_in_queue(waiting - awaited, calls):
                left[service].append(waiting)
    for service, counts in left.items():
        if _is_common(len(counts), len(runs)):
            metric = f"{service}.still_waiting"
            note = Note(
                f"Calls piled up at {code(service)}, leaving up to {max(counts):,.0f} waiting",
                f"set a limit on {code(metric)}.",
            )
            yield Gap.of(note, metric, max(counts) // 2)


def _is_common(count: int, runs: int) -> bool:
    """Return whether enough runs have a backlog, given that a busy queue ends some on a peak."""
    return 2 * count >= runs


def _least_share(lost: int, total: int) -> float:
    """Return the exact (Clopper-Pearson) lower bound of a share.

    Wilson's is too high for a few failures: it takes 1 in 50 for clearly more than 0.1 %.
    """
    from scipy.special import betaincinv  # noqa: PLC0415  (heavy)

    return float(betaincinv(lost, total - lost + 1, (1 - _CLEARLY) / 2)) if lost else 0.0


def _lost(work: Client, *, at_worst: bool = False) -> int:
    """Return the failed and stuck work, and `at_worst` also that of unknown outcome."""
    known = work.failed
    if known is None:  # the input omits some failures, or all
        known = work.stuck + work.error + work.timeout + work.rejected + work.cancelled
    return known + work.unknown + work.unsure if at_worst else known
