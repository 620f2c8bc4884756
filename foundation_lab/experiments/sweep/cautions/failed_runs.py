"""Caveats for runs that hit a bug, stalled, or left work unfinished."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import islice
from operator import attrgetter
from typing import Final

from foundation_lab.analytics.objectives.indicators.waiters import ITEMS, REQUESTS, granted_share
from foundation_lab.analytics.objectives.judge import NOTABLE_SHARE, TOO_LONG, is_more_than
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import Client
from foundation_lab.experiments.sweep.cautions.listing import (
    Settings,
    by_work,
    has_stalled,
    in_runs,
    listed,
)
from foundation_lab.prose import Note
from foundation_lab.recording.manifest.schema import UNDECIDED, Caution
from foundation_lab.recording.work.estimates import caution_on
from foundation_lab.telemetry.events.coordination import PeerEndedAgain
from foundation_lab.units.formatting import count_text, number_text, share_text

_MOST_GRANTED: Final = 0.9
"""The granted share below which waits get a caution, as latencies do below this success rate."""

_MOST_CAUSES: Final = 3

_WAITERS: Final = {waiters.share: waiters for waiters in (REQUESTS, ITEMS)}


def worst_problem(runs: Collection[Outcome]) -> str:
    """Return a headline on the first kind of `bad_news`; empty if there is none."""
    problems = {
        "the model had a defect or violated a rule": _has_certain_defect,
        "a rule was undecided": _has_defect,
        "work stopped finishing": has_stalled,
        "sessions ended twice": _ended_twice,
    }
    for problem, applies in problems.items():
        if count := sum(map(applies, runs)):
            return f"{problem} in {count:,} of {count_text(len(runs), 'run')}"
    return ""


def bad_news(settings: Settings) -> list[str]:
    """Return the problems that the figures do not show."""
    sentences = []
    if where := _where(settings, _has_defect):
        defects = (run.defects[0] for runs in settings.values() for run in runs if run.defects)
        first = min(defects, key=lambda defect: defect.kind == UNDECIDED)
        problem = "The model had a defect or violated a rule"
        if first.kind == UNDECIDED:
            problem = "A rule was undecided"
        sentences.append(f"{problem} {where}. {first.text}")
    sentences += _on_standstills(settings)
    if where := _where(settings, _ended_twice):
        sentences.append(
            f"Sessions ended twice with different outcomes {where}; only the first outcome counts."
        )
    return [*sentences, *on_implausible_runs(settings)]


def on_implausible_runs(settings: Settings, *, only_gaps: bool = False) -> Iterator[str]:
    """Yield the first plausibility caution of each kind, with its runs unless all have one."""
    first: dict[str, Caution] = {}
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for label, runs in settings.items():
        for caution in (each for run in runs for each in run.cautions):
            if caution._is_about_coverage or not only_gaps:
                first.setdefault(caution.kind, caution)
                counts[caution.kind][label] += 1
    for kind, caution in first.items():
        is_in_all = counts[kind].total() == sum(map(len, settings.values()))
        where = "" if is_in_all else f", {in_runs(counts[kind], settings)}"
        yield Note(caution.text + where, caution.advice)


def on_estimates(settings: Settings) -> Iterator[str]:
    """Yield the caution of the first run whose unfinished work could not be followed."""
    if where := _where(settings, lambda run: bool(run.estimates)):
        first = next(run.estimates for runs in settings.values() for run in runs if run.estimates)
        yield caution_on(first, where)


def on_doubtful_metrics(runs: Iterable[Outcome]) -> dict[str, Note]:
    """Return the caveats on outcomes and custom services, by the prefix of their metrics."""
    found: dict[str, Note] = {}
    for run in runs:
        for prefix, (statement, advice) in run.doubts.items():
            found.setdefault(prefix, Note(statement, f"{advice}."))
    return found


def on_open_work(settings: Settings) -> Iterator[str]:
    """Yield a sentence on each client, consumer and kind of work that left much open."""
    every = [run for runs in settings.values() for run in runs]
    has_remedy = any(run.estimates or run.on_open_work for run in every)
    for subject, by_setting in by_work(settings).items():
        has_overdue = any(run.stuck for runs in by_setting.values() for run in runs)
        shares = _shares(by_setting, _left_open, is_grave=lambda run: run.stuck > 0)
        if shares and not has_overdue:
            yield (
                f"{listed(shares, settings)} of the {subject} were still in flight at the end. "
                "They are excluded from the success rate and latency."
            )
        elif shares:
            yield (
                f"{listed(shares, settings)} of the {subject} never finished. They are excluded "
                "from latency, and stuck ones count as failures."
            )
        if shares := _shares(by_setting, attrgetter("late")):
            yield (
                f"{listed(shares, settings)} of the {subject} succeeded "
                "only after the end of the run. Latency includes their full durations."
            )
        if shares := _shares(by_setting, attrgetter("unknown"), lambda run: run.unknown > 0):
            yield Note(
                f"{listed(shares, settings)} of the {subject} {TOO_LONG}, so some metrics have "
                "only bounds",
                "" if has_remedy else "use a longer run.",
            )
    notes = dict.fromkeys(note for run in every for note in run.on_open_work)
    yield from (Note(*note) for note in islice(notes, _MOST_CAUSES))


def on_unserved_requests(settings: Settings) -> Iterator[str]:
    """Yield a sentence on each SimPy resource or store at which many waited in vain."""
    figures = {label: [run.figures for run in runs] for label, runs in settings.items()}
    for name in dict.fromkeys(name for runs in figures.values() for run in runs for name in run):
        resource, _, key = name.rpartition(".")
        if not resource or (waiters := _WAITERS.get(key)) is None:
            continue
        shares = {label: granted_share(resource, waiters, runs) for label, runs in figures.items()}
        low = {
            label: share_text(share)
            for label, share in shares.items()
            if share < _MOST_GRANTED and (share or waiters is REQUESTS)  # or it collects results
        }
        if low:
            subject, served = waiters.words
            yield Note(
                f"Only {listed(low, settings)} of the {subject} {resource} were {served}; the rest "
                "gave up or are still waiting, and are excluded from its wait times",
                f"set a limit on {name}, too.",
            )


def _has_defect(run: Outcome) -> bool:
    return bool(run.defects)


def _has_certain_defect(run: Outcome) -> bool:
    return any(defect.kind != UNDECIDED for defect in run.defects)


def _ended_twice(run: Outcome) -> bool:
    return PeerEndedAgain.event_name in run.events


def _left_open(work: Client) -> int:
    """Return the number of items that have no latency because they did not end."""
    return work.cut_off + work.stuck


def _shares(
    by_setting: Mapping[str, list[Client]],
    count: Callable[[Client], int],
    is_grave: Callable[[Client], bool] = lambda _: False,
) -> dict[str, str]:
    """Return the share of some work in each setting in which a run has much of it."""
    shares = {}
    for label, runs in by_setting.items():
        if any(is_grave(run) or is_more_than(NOTABLE_SHARE, count(run), run) for run in runs):
            started = sum(run.unfinished + run.finished for run in runs)
            shares[label] = share_text(sum(map(count, runs)) / max(started, 1))
    return shares


def _on_standstills(settings: Settings) -> Iterator[str]:
    for subject, by_setting in by_work(settings).items():
        times = {
            label: [run.standstill for run in runs if run.standstill is not None]
            for label, runs in by_setting.items()
        }
        if every := [time for own in times.values() for time in own]:
            first, last = number_text(min(every)), number_text(max(every))
            where = in_runs({label: len(own) for label, own in times.items()}, settings)
            when = f"{first} s{' or later' * (first != last)}"
            yield f"The {subject} stopped finishing at {when} {where}."


def _where(settings: Settings, applies: Callable[[Outcome], bool]) -> str:
    return in_runs({label: sum(map(applies, runs)) for label, runs in settings.items()}, settings)
