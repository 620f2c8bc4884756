"""The key metrics of a workbook: the count, success rate and latency of the main work.

They cover the whole run, and pool all streams of that kind. Other sheets may list single
streams or fault periods instead, in which case the tiles state their scope.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from foundation_lab.analytics.metrics.table import KEY_PERCENTILES, METRICS
from foundation_lab.analytics.metrics.totals import Total, measure_total
from foundation_lab.formatting import duration_text, number_text, share_text
from foundation_lab.presentation.values import SECONDS, SHARE
from foundation_lab.recording.work.custom_events import outermost_work
from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, work_named
from foundation_lab.reporting.agent_sections.findings import key_figures
from foundation_lab.reporting.key_findings.problems import timed_work
from foundation_lab.reporting.key_findings.work import USUAL_FAILURES
from foundation_lab.reporting.tile import Tile, latency_scope, pooling
from foundation_lab.summary.judge import LEAST_SUCCESS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary


def tiles(evidence: Evidence, summary: Summary) -> list[Tile]:
    """Return the tiles for the main work, for agents, and for any other work that was lost."""
    return [
        *_main_tiles(evidence),
        *key_figures(evidence.recording, summary),
        *_other_losses(evidence),
    ]


def _main_tiles(evidence: Evidence) -> Iterator[Tile]:
    if evidence.work is None or evidence.work[0].name == SESSIONS.name:
        return
    run = evidence.recording
    work = work_named(run, evidence.work[0].name)
    total = measure_total(work)
    yield _count(run, total)
    if work.has_outcomes and total.metrics.total:
        yield _success_rate(run, total)
    for percentile in KEY_PERCENTILES:
        yield _latency(evidence, total, percentile, has_outcomes=work.has_outcomes)


def _count(run: Recording, total: Total) -> Tile:
    kind, metrics, seconds = total.kind, total.metrics, total.seconds
    within_the_run = metrics.total - metrics.drained
    detail = f"{number_text(within_the_run / seconds if seconds else None)} per second"
    if (share := run.facts.sample_rate) and seconds:
        rate = number_text(metrics.total / share / seconds)
        detail = f"in the sample; about {rate} per second in all"
    if metrics.failed:  # the throughput in the table excludes them
        detail += ", including failures"
    detail += pooling(run, total)
    if cut_off := metrics.in_flight - metrics.stuck - metrics.drained:
        detail += f"; {cut_off:,} more had not ended"
    heading = kind.plural if kind.is_own else kind.plural.capitalize()
    return Tile(heading, f"{metrics.total:,}", detail, number=metrics.total)


def _success_rate(run: Recording, total: Total) -> Tile:
    metrics = total.metrics
    detail = f"{metrics.failed - metrics.stuck:,} failed"
    if metrics.stuck:
        detail += f", {metrics.stuck:,} never ended"
    if len(outermost_work(run)) > 1:
        detail = f"of {total.kind.plural}; {detail}"
    is_bad = metrics.error_rate > USUAL_FAILURES or metrics.stuck > 0
    success = 1 - metrics.error_rate
    detail += pooling(run, total)
    return Tile("Success rate", share_text(success), detail, is_bad, success, SHARE)


def _latency(evidence: Evidence, total: Total, percentile: str, *, has_outcomes: bool) -> Tile:
    kind, metrics = total.kind, total.metrics
    heading, value = f"Latency {METRICS[percentile].label}", getattr(metrics, percentile)
    if math.isnan(value):
        all_failed = metrics.failed == metrics.total
        reason = f"no {kind.noun} succeeded" if all_failed else "no durations recorded"
        return Tile(heading, duration_text(None), reason, unit=SECONDS)

    detail = f"of successful {kind.plural}" if has_outcomes else f"of {kind.plural}"
    if kind != REQUESTS:
        detail += f", {kind.timed}"
    detail += latency_scope(evidence.recording, total)
    if (success := 1 - metrics.error_rate) < LEAST_SUCCESS:
        detail += f"; only {share_text(success)} succeeded"
    elif evidence.is_searched and kind == REQUESTS:
        # This is the baseline that the headline quotes, which has only p50 and p99.
        usual = getattr(evidence.found.before, percentile, None)
        detail += "" if usual is None else f"; {duration_text(usual)} at normal times"
    return Tile(heading, duration_text(value), detail, number=value, unit=SECONDS)


def _other_losses(evidence: Evidence) -> Iterator[Tile]:
    """Yield the success rate of other work that is stuck, and of an application's failing spans."""
    run = evidence.recording
    shown, outermost = {SESSIONS.name, evidence.work and evidence.work[0].name}, outermost_work(run)
    for work in () if evidence.is_searched else timed_work(evidence):
        name = work.kind.name
        if name in shown or not (len(work.overdue) or name in outermost):
            continue
        total = measure_total(work)
        metrics = total.metrics
        ended, failed = metrics.total - metrics.stuck, metrics.failed - metrics.stuck
        losses = [f"{metrics.stuck:,} never ended"] if metrics.stuck else []
        if name in outermost and failed > USUAL_FAILURES * ended:
            losses.insert(0, f"{failed:,} failed")
        if losses:
            success = 1 - metrics.error_rate
            detail = ", ".join(losses) + pooling(run, total)
            heading, text = f"Successful {total.kind.plural}", share_text(success)
            yield Tile(heading, text, detail, is_bad=True, number=success, unit=SHARE)
