"""What a report knows about the faults of its run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from foundation_lab._upward import repeats
from foundation_lab.analytics.replays.episodes import Effect, Episode, period_of
from foundation_lab.analytics.replays.periods import observed_spans
from foundation_lab.recording.recording import Recording
from foundation_lab.summary.faults import Counterfactual, FaultEffects, Finding
from foundation_lab.telemetry.events import fault

MOST_REPEATED_EVENTS: Final = 1_000_000
"""A report repeats a run only if it has at most this many events. Simulating so many takes a few
seconds, which a user will wait for a report."""


class Faults(NamedTuple):
    """The episodes in order of time, and either the `counterfactual` or the `obstacle` to one."""

    findings: Sequence[Finding] = ()
    counterfactual: Counterfactual | None = None
    obstacle: str | None = None

    @property
    def worst_first(self) -> list[Finding]:
        """The episodes by their `Episode.gravity`."""
        return sorted(self.findings, key=lambda each: each.episode.gravity, reverse=True)

    @property
    def harms(self) -> list[Effect]:
        """The streams in trouble, beginning with the worst of the worst episode."""
        effects = (effect for each in self.worst_first for effect in each.episode.harmed_streams)
        return [each for each in effects if each.is_trouble]

    @property
    def spans(self) -> list[tuple[float, float]]:
        """The periods in which a harmful fault was on, or is known to have had an effect."""
        harmful = [each.episode for each in self.findings if each.episode.harms]
        if self.counterfactual is None:
            return [
                span for each in harmful for span in observed_spans(each.faults, each.period.until)
            ]
        return [(each.period.start, each.end) for each in harmful]


def faults_of(run: Recording, *, may_call_function: bool, most_events: int | None = None) -> Faults:
    """Return what the faults did; this repeats the run at most once."""
    if fault.Injected.event_name not in run.counts:
        return Faults()
    measured = FaultEffects(run)
    counterfactual: Counterfactual | str
    if len(run) > (MOST_REPEATED_EVENTS if most_events is None else most_events):
        counterfactual = "repeating it would take long"
    elif run.facts.function is not None and not may_call_function:
        counterfactual = "only lab.impact and lab.report repeat a model function"
    else:
        counterfactual = repeats.counterfactual_for_report(run)

    if not measured.ledger.kinds and (
        isinstance(counterfactual, str) or not counterfactual.ledger.kinds
    ):
        episode = Episode(tuple(measured.faults), period_of(measured.faults, run.horizon[1]), ())
        return Faults([Finding(episode, [], has_struck=False)])
    if isinstance(counterfactual, str):
        return Faults(measured.without_counterfactual(), obstacle=counterfactual)
    if not measured.begins_like(counterfactual):
        return Faults(
            measured.without_counterfactual(),
            obstacle="a repeat differs even before the first fault",
        )
    return Faults(measured.jointly(counterfactual), counterfactual)
