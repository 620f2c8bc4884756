"""Gives the outcomes that version 0.10.0 or an earlier one stored today's definitions.

Their throughput included failures. `Client` recomputes it from the counts, and the verdicts on it
follow here. What only events could correct stays as it is, with a caution that says how it was
measured. The file is never changed.

They also inferred a SimPy model's journeys, its failures and the roles of its stores. An outcome
has no events from which to measure them again, so such figures become unknown. So do the
utilisations after a crash.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import replace

from foundation_lab.analytics.objectives.indicators.readings import reading_of_totals
from foundation_lab.analytics.objectives.judge import RunFigure, judge
from foundation_lab.analytics.run_metrics.metrics import MET
from foundation_lab.analytics.run_metrics.outcome import BUILT_IN, Outcome
from foundation_lab.analytics.run_metrics.requested import REQUESTED
from foundation_lab.analytics.streams.backlog import Backlog
from foundation_lab.recording.manifest.schema import Caution
from foundation_lab.recording.objectives import names
from foundation_lab.stream_metrics.metrics import LATENCIES, METRICS
from foundation_lab.telemetry.events import replica
from foundation_lab.telemetry.events.queue import Refused
from foundation_lab.telemetry.events.service import Restarted, Stopped
from foundation_lab.telemetry.events.simpy import has_simpy_events

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.run_metrics.outcome import Figure

_RERUN: Final = "run the sweep again."

_BY_END: Final = Caution(
    "dated_by_end",
    "An earlier version saved these runs. Its warm-ups and objective windows selected the work "
    "that ended in them, not the work that started in them",
    _RERUN,
)
_UNFOLLOWED: Final = Caution(
    "unfollowed_work",
    "An earlier version saved these runs. It left a backlog out of latencies and error rates, and "
    "counted held-up work as failed even if it succeeded later",
    _RERUN,
)
_WITHOUT_REFUSALS: Final = Caution(
    "uncounted_refusals",
    "An earlier version saved these runs. It left the messages that a queue refused out of that "
    "queue's counts and success rate",
    _RERUN,
)
_UNTIL_CRASH: Final = Caution(
    "utilisation_until_crash",
    "An earlier version saved these runs. Its utilisations left out the time after a final crash, "
    "and the slots of a crashed consumer, so they are unknown in runs with such a crash",
    _RERUN,
)
_WINDOWS_BY_END: Final = "An earlier version saved these runs; their failures are dated by the end."
_WITH_FAILURES: Final = "an earlier version counted failures as throughput; run the model again"
_WITHOUT_DOWNTIME: Final = "an earlier version left out the time after a crash; run the model again"

_GUESSED: Final = "an earlier version guessed this; run the model again"
_OF_ROLES: Final = ("utilisation", "mean_hold", "pool_size")


def upgraded(stored: dict[str, Any], *, has_warm_up: bool = False) -> Outcome:
    """Return the outcome for its JSON object.

    Raises:
        msgspec.ValidationError: It is not an outcome.
    """
    earlier = msgspec.convert(stored, _Earlier)
    verdicts = [each.get("by_start", each) for each in earlier.verdicts]
    fields = {
        "verdicts": verdicts,
        "windows": {name: _windows(name, earlier) for name in earlier.windows},
        "advisories": [each for each in earlier.advisories if isinstance(each, str)],
        "ends": [],
    }
    outcome = _without_guesses(msgspec.convert(stored | fields, Outcome))
    outcome.ends = tuple(upgraded(end, has_warm_up=has_warm_up) for end in earlier.ends)
    outcome.stream_backlogs |= dict.fromkeys(earlier.passing_backlogs, Backlog.NONE)
    outcome.readings = {name: _reread(name, each) for name, each in outcome.readings.items()}
    outcome.figures = _other_figures(outcome)
    outcome.verdicts = tuple(_judged_again(each, outcome) for each in outcome.verdicts)
    if outcome.verdicts and MET not in outcome.measured:
        outcome.figures[MET] = all(each.met for each in outcome.verdicts)

    has_edges = (each for each in verdicts if each.get("start") or each.get("until"))
    if has_warm_up or any(each.get("dated_by") != "start" for each in has_edges):
        outcome.cautions += (_BY_END,)
    streams = (work for work, _ in outcome.streams.values())
    if any(work.stuck or outcome.backlog_of(work).has_built_up for work in streams):
        outcome.cautions += (_UNFOLLOWED,)
    if outcome.consumers and outcome.events.get(Refused.event_name):
        outcome.cautions += (_WITHOUT_REFUSALS,)
    stops, restarts = (outcome.events.get(each.event_name, 0) for each in (Stopped, Restarted))
    if outcome.usage and stops > (0 if outcome.consumers else restarts):
        outcome.cautions += (_UNTIL_CRASH,)
        removals = outcome.events.get(replica.Stopped.event_name, 0)
        outcome = _without_utilisations(outcome, stops - removals, restarts)
    if any(window.failed for windows in outcome.windows.values() for window in windows):
        outcome.advisories += (_WINDOWS_BY_END,)
    return outcome


class _Earlier(msgspec.Struct):
    """The fields that `Outcome` no longer has in this form.

    Attributes:
        windows: For each client and window: start, end, finished requests and successful ones.
        final_overdue: Each client's number of stuck requests from the last tenth of the run.
        passing_backlogs: The streams that ended high although their backlog did not grow.
        advisories: A list among them is about a guess.
        verdicts: One whose verdict depended on the dating has the other as ``by_start``.
        ends: Further outcomes.
    """

    windows: dict[str, list[tuple[float, float, int, int]]] = {}
    final_overdue: dict[str, int] = {}
    passing_backlogs: list[str] = []
    advisories: list[Any] = []
    verdicts: list[dict[str, Any]] = []
    ends: list[dict[str, Any]] = []


def _windows(client: str, earlier: _Earlier) -> list[list[float]]:
    """Return a client's windows as if each request had started in the one in which it ended."""
    windows = [[*each, each[2], each[2] - each[3]] for each in earlier.windows[client]]
    stuck = earlier.final_overdue.get(client, 0)
    for last in windows[-1:]:
        last[-2:] = last[-2] + stuck, last[-1] + stuck
    return windows


def _other_figures(outcome: Outcome) -> dict[str, Figure]:
    """Return the figures without the copies of what the streams hold."""
    streams, figures = outcome.streams, {}
    for name, value in outcome.figures.items():
        whose, key = names.split(name.removeprefix(BUILT_IN))
        if name in outcome.measured or key not in METRICS:
            figures[name] = value
        elif whose not in streams:  # the first versions stored no total of all clients
            is_rate = key == "throughput" and outcome.digest is not None
            figures[name] = _successes_per_second(name, outcome) if is_rate else value
    return figures


def _successes_per_second(name: str, outcome: Outcome) -> Figure:
    if name == "throughput" and outcome.clients:
        return sum(client.throughput or 0.0 for client in outcome.clients)
    return outcome.figures.get(name.replace("throughput", "goodput"))


def _reread(name: str, reading: RunFigure | str) -> RunFigure | str:
    key = names.split(name)[1]
    if isinstance(reading, str) or reading.work is None or key not in METRICS or key in LATENCIES:
        return reading
    again = reading_of_totals(key, reading.work)
    return reading._replace(value=again.value, bounds=again.bounds)


def _judged_again(verdict: Verdict, outcome: Outcome) -> Verdict:
    whose, key = names.split(verdict.name)
    if key != "throughput" or verdict.undecided:
        return verdict
    work, _ = outcome.all_streams.get(whose, (None, None))
    if work is not None and work.ok == work.finished:
        return verdict
    if work is None or (verdict.start, verdict.until) != (None, None):
        return replace(verdict, observed=None, met=False, undecided=_WITH_FAILURES)
    judgement = judge(reading_of_totals(key, work), verdict.at_least, verdict.at_most)
    return replace(verdict, **judgement._asdict())


def _without_utilisations(outcome: Outcome, crashes: int, restarts: int) -> Outcome:
    """Return an outcome without those that a crash may have raised; it does not say whose."""
    queues = {each.name for each in outcome.consumers}

    def is_affected(metric: str) -> bool:
        whose, key = names.split(metric)
        is_of_service = metric in outcome.usage and metric not in outcome.measured
        harmless = 0 if whose in queues else restarts
        return key == "utilisation" and is_of_service and crashes > harmless

    return _without(outcome, is_affected, _WITHOUT_DOWNTIME)


def _without_guesses(outcome: Outcome) -> Outcome:
    """Return an outcome whose guessed figures have no value, so that they meet no limit."""
    if outcome.is_observed or not has_simpy_events(outcome.events):
        return outcome
    journeys = () if outcome.clients else outcome.journeys  # those of clients were never guessed
    declared = {"", *outcome.measured, *outcome.streams, *outcome.protocols}
    declared -= {work.name for work in journeys}

    def is_guess(metric: str) -> bool:
        whose, key = names.split(metric)
        if metric in outcome.measured:
            return False
        is_store = f"{whose}.mean_put_wait" in outcome.figures
        return whose not in declared if names.is_of_work(key) else is_store and key in _OF_ROLES

    outcome = _without(outcome, is_guess, _GUESSED)
    samples = {f"{work.name}.latency" for work in journeys}
    return replace(
        outcome,
        samples={name: each for name, each in outcome.samples.items() if name not in samples},
        journeys=() if journeys else outcome.journeys,
        doubts={name: each for name, each in outcome.doubts.items() if name in declared},
    )


def _without(outcome: Outcome, is_wrong: Callable[[str], bool], reason: str) -> Outcome:
    """Return an outcome in which some metrics have no value and no verdict."""

    def judged(verdict: Verdict) -> Verdict:
        if is_wrong(verdict.name):
            return replace(verdict, observed=None, met=False, undecided=reason)
        return verdict

    verdicts = tuple(map(judged, outcome.verdicts))
    figures = {name: None if is_wrong(name) else value for name, value in outcome.figures.items()}
    if verdicts != outcome.verdicts:
        figures[MET] = False
    wrong = {name for name in outcome.readings if is_wrong(name)}
    samples = {REQUESTED + name for name in wrong}
    return replace(
        outcome,
        figures=figures,
        usage={name: None if is_wrong(name) else value for name, value in outcome.usage.items()},
        readings=outcome.readings | dict.fromkeys(wrong, RunFigure(None, obstacle=reason)),
        samples={name: each for name, each in outcome.samples.items() if name not in samples},
        verdicts=verdicts,
    )
