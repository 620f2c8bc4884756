"""Sentences on runs that had a bug, stood still, or left work unfinished."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from typing import Final

from foundation_lab.experiments.cautions.listing import Settings, by_work, in_runs, listed
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.formatting import share_text
from foundation_lab.summary.judge import NOTABLE_SHARE, is_more_than, stood_still
from foundation_lab.telemetry.events.coordination import PeerEndedAgain

_MANY_FAILURES: Final = 0.05
"""The share of failures from which work without a limit is mentioned; a convention."""


def bad_news(settings: Settings) -> list[str]:
    """Return what no figure shows, and what therefore opens a verdict."""
    sentences = []
    if where := _where(settings, lambda run: bool(run.defects)):
        first = next(run.defects[0] for runs in settings.values() for run in runs if run.defects)
        sentences.append(f"The model had a bug or violated a rule {where}. {first.text}")
    sentences += _on_standstills(settings)
    if where := _where(settings, lambda run: PeerEndedAgain.event_name in run.events):
        sentences.append(
            f"Sessions ended twice, in different ways, {where}; only the first end counts."
        )
    return sentences


def on_open_work(settings: Settings) -> Iterator[str]:
    """Yield a sentence on each client, consumer and kind of work that left much open."""
    for subject, by_setting in by_work(settings).items():
        shares = {}
        for label, runs in by_setting.items():
            if any(run.overdue or is_more_than(NOTABLE_SHARE, run.in_flight, run) for run in runs):
                still_open = sum(run.in_flight for run in runs)
                started = still_open + sum(run.finished for run in runs)
                shares[label] = share_text(still_open / max(started, 1))
        if shares:
            yield (
                f"Of the {subject}, {listed(shares, settings)} never ended. The latencies leave "
                "them out, and those long overdue count as failures."
            )


def on_other_kinds(runs: Collection[Outcome], limited: Collection[str]) -> Iterator[str]:
    """Yield a sentence on each further kind of work that failed badly, and has no limit."""
    others = [(kind, work) for run in runs for kind, work in run.other_kinds]
    for name, kind in {kind.name: kind for kind, _ in others}.items():
        judged = [work for each, work in others if each.name == name and work.success is not None]
        due = sum(work.finished + work.overdue for work in judged)
        failed = due - sum(work.ok for work in judged)
        metric = f"{judged[0].name}.success" if judged else ""
        if failed > _MANY_FAILURES * due and metric not in limited:
            yield (
                f"Of the {kind.plural}, {share_text(failed / due)} failed or were overdue. To "
                f"judge them, too, set a limit on {metric}."
            )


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
