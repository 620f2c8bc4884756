"""Caveats for runs that hit a bug, stalled, or left work unfinished."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from operator import attrgetter
from typing import Final

from foundation_lab.experiments.cautions.listing import Settings, by_work, in_runs, listed, work_in
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.experiments.resources import on_idle_workers
from foundation_lab.formatting import count_text, share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.work.estimates import caution_on
from foundation_lab.recording.work.kinds import JOURNEYS
from foundation_lab.summary.judge import NOTABLE_SHARE, TOO_LONG, is_more_than, stood_still
from foundation_lab.summary.requests import Client
from foundation_lab.telemetry.events.coordination import PeerEndedAgain

_MANY_FAILURES: Final = 0.05
"""Work that has no limit gets a caution if more than this share failed. The value is a
convention."""


def worst_problem(runs: Collection[Outcome]) -> str:
    """Return a headline on the first kind of `bad_news`; empty if there is none."""
    problems = {
        "the model had a bug or violated a rule": _has_defect,
        "work stalled": _has_stalled,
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
        first = next(run.defects[0] for runs in settings.values() for run in runs if run.defects)
        sentences.append(f"The model had a bug or violated a rule {where}. {first.text}")
    sentences += _on_standstills(settings)
    if where := _where(settings, _ended_twice):
        sentences.append(
            f"Sessions ended twice, in different ways, {where}; only the first end counts."
        )
    return sentences


def on_estimates(settings: Settings) -> Iterator[str]:
    """Yield the caution of the first run whose success rate is an estimate."""
    if where := _where(settings, lambda run: bool(run.estimates)):
        first = next(run.estimates for runs in settings.values() for run in runs if run.estimates)
        yield caution_on(first, where)


def on_doubtful_metrics(runs: Iterable[Outcome]) -> dict[str, Note]:
    """Return the caveats on SimPy entities and custom services, by the prefix of their metrics."""
    found: dict[str, Note] = {}
    for run in runs:
        for prefix, (statement, advice) in run.doubts.items():
            found.setdefault(prefix, Note(statement, f"{advice}."))
    return found


def on_open_work(settings: Settings) -> Iterator[str]:
    """Yield a sentence on each client, consumer and kind of work that left much open."""
    for subject, by_setting in by_work(settings).items():
        has_overdue = any(run.overdue for runs in by_setting.values() for run in runs)
        shares = _shares(by_setting, _left_open, is_grave=lambda run: run.overdue > 0)
        if shares and not has_overdue:
            yield (
                f"Of the {subject}, {listed(shares, settings)} were cut off by the end of the run. "
                "The success rate and the latencies leave them out."
            )
        elif shares:
            yield (
                f"Of the {subject}, {listed(shares, settings)} never ended. The latencies leave "
                "them out, and those long overdue count as failures."
            )
        if shares := _shares(by_setting, attrgetter("late")):
            yield (
                f"Of the {subject}, {listed(shares, settings)} were unusually slow, and succeeded "
                "only after the end of the run. The latencies count their whole durations."
            )
        if shares := _shares(by_setting, attrgetter("too_long"), lambda run: run.too_long > 0):
            yield Note(
                f"Of the {subject}, {listed(shares, settings)} {TOO_LONG}. "
                "The success rate and the latencies leave them out",
                "make the run longer.",
            )


def on_unjudged_work(runs: Collection[Outcome], limited: Collection[str]) -> Iterator[str]:
    """Yield a sentence on each limit on idle workers, and on work that failed without a limit."""
    yield from on_idle_workers(limited, [run.figures for run in runs])
    by_subject: dict[str, list[Client]] = defaultdict(list)
    for run in runs:
        judged = {*limited, *(f"{each.client}.{each.metric}" for each in run.verdicts)}
        parts = [(kind.plural, work) for kind, work in run.other_kinds]
        parts += [(f"requests of {each.name}", each) for each in run.clients if run.clients[1:]]
        if judged.isdisjoint(f"{each.name}.success" for each in run.journeys):
            parts += [(JOURNEYS.plural, total) for total in run.journeys[:1]]
        for subject, work in parts:
            if work.success is not None and f"{work.name}.success" not in judged:
                by_subject[subject].append(work)
    for subject, own in by_subject.items():
        total = sum(work.finished + work.overdue for work in own)
        failed = 1 - sum(work.ok for work in own) / total
        if failed > _MANY_FAILURES:
            yield Note(
                f"Of the {subject}, {share_text(failed)} failed or were overdue",
                f"set a limit on {code(f'{own[0].name}.success')}.",
            )


def _has_defect(run: Outcome) -> bool:
    return bool(run.defects)


def _has_stalled(run: Outcome) -> bool:
    return any(work.standstill is not None for work in work_in(run).values())


def _ended_twice(run: Outcome) -> bool:
    return PeerEndedAgain.event_name in run.events


def _left_open(work: Client) -> int:
    """Return the number of open pieces, without those that have a sentence of their own."""
    return work.in_flight - work.late - work.too_long


def _shares(
    by_setting: Mapping[str, list[Client]],
    count: Callable[[Client], int],
    is_grave: Callable[[Client], bool] = lambda _: False,
) -> dict[str, str]:
    """Return the share of some work in each setting in which a run has much of it."""
    shares = {}
    for label, runs in by_setting.items():
        if any(is_grave(run) or is_more_than(NOTABLE_SHARE, count(run), run) for run in runs):
            started = sum(run.in_flight + run.finished for run in runs)
            shares[label] = share_text(sum(map(count, runs)) / max(started, 1))
    return shares


def _on_standstills(settings: Settings) -> Iterator[str]:
    for subject, by_setting in by_work(settings).items():
        times = {
            label: [run.standstill for run in runs if run.standstill is not None]
            for label, runs in by_setting.items()
        }
        if every := [time for own in times.values() for time in own]:
            first, last = stood_still(min(every)), stood_still(max(every))
            where = in_runs({label: len(own) for label, own in times.items()}, settings)
            yield f"The {subject} {first}{' or later' * (first != last)} {where}."


def _where(settings: Settings, applies: Callable[[Outcome], bool]) -> str:
    return in_runs({label: sum(map(applies, runs)) for label, runs in settings.items()}, settings)
