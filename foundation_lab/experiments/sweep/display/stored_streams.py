"""A sweep's stored totals as the streams that `lab.compare` tests.

`lab.compare` reads the runs themselves, but a table must appear at once, and also for a saved sweep
whose runs are gone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.comparisons.replicates import Contrast, RunTallies
from foundation_lab.analytics.run_metrics.outcome import LATENCY
from foundation_lab.analytics.run_metrics.publishers import journeys_of_publishers, waiting_clients
from foundation_lab.analytics.streams.account import idle
from foundation_lab.recording.objectives.names import join
from foundation_lab.recording.work.kinds import MESSAGES, REQUESTS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.analytics.streams.marking import Thresholds
    from foundation_lab.experiments.sweep.results import SettingRuns


def family_of(prefix: str, outcomes: Sequence[Outcome]) -> tuple[str, tuple[str, ...]]:
    """Return the stream that a prefix of metrics stands for, and all that are tested together.

    Those are the clients, the queues and the other kinds of work, and a publisher's journeys take
    the place of its requests. Plain `p99` is another name for a stream that has all its work. A
    total of several is tested alone.
    """
    names, waiting = [], waiting_clients(outcomes)
    journeys = journeys_of_publishers(outcomes)
    replaced = {client: name for client, name in journeys.items() if client not in waiting}
    for run in outcomes:
        names += [replaced.get(client.name, client.name) for client in run.clients]
        for kind, total in run.kinds:
            parts = run.consumers if kind == MESSAGES else ()
            names += [work.name for work in parts or [total]]
    streams = tuple(dict.fromkeys(names))
    for name in sorted(streams, key=lambda each: each != prefix):
        pairs = ((_totals(run, prefix), _totals(run, name)) for run in outcomes)
        if all((own.started, own.latency) == (its.started, its.latency) for own, its in pairs):
            return name, streams
    return prefix, (prefix,)


def contrasts_of(
    names: Sequence[str], settings: Sequence[SettingRuns], base: SettingRuns, thresholds: Thresholds
) -> dict[Contrast, int]:
    """Return some streams of each setting that has several runs, with the setting's position."""
    found: dict[Contrast, int] = {}
    baselines: dict[tuple[str, tuple[int, ...]], Contrast] = {}
    for place, runs in enumerate(settings):
        pairs = [pair for pair in base.paired_with(runs) if not any(run.error for run in pair)]
        if runs is base or len(pairs) <= 1:
            continue
        old, new = zip(*pairs, strict=True)
        for name in names:
            key = name, tuple(map(id, old))  # a failed run leaves its partner out
            known = baselines.get(key)
            stream = Contrast(
                name=name,
                noun=REQUESTS.noun,
                slice=name,
                conditions={},
                sides=(known.sides[0] if known else _profiles(old, name), _profiles(new, name)),
                has_seeds=True,
                thresholds=thresholds,
                same_before=known,
            )
            baselines.setdefault(key, stream)
            found[stream] = place
    return found


def _totals(run: Outcome, name: str) -> Client:
    if stream := run.streams.get(name) or run.stream(name):
        return stream[0]
    return idle(name, run.total.seconds if run.total else 0.0)


def _profiles(outcomes: Sequence[Outcome], name: str) -> list[RunTallies]:
    profiles = []
    for run in outcomes:
        totals, latencies = _totals(run, name), run.samples.get(join(name, LATENCY))
        has_backlog = not totals.stuck and run.backlog_of(totals).has_built_up
        profiles.append(RunTallies.of_totals(totals, latencies, has_backlog=has_backlog))
    return profiles
