"""The key figures of an overview."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.overview import facts
from foundation_lab.analytics.overview.wording import percentile_name, window_text
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.prose import code
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.units.formatting import count_text, plural
from foundation_lab.units.values import COUNT, SECONDS, SHARE, is_number

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.overview.runs import ShownRun, ShownRuns
    from foundation_lab.analytics.overview.tracks import Track


def figures_of(runs: ShownRuns, *, omits_misses: bool = False) -> list[KeyFigure]:
    """Return the failures, the slowest stream and the longest wait, or two extreme runs.

    `omits_misses` is for a report, in which each missed objective already has a figure.
    """
    if runs.are_several:
        return list(_of_several(runs))
    (run,) = runs.every
    figures = [_failures(*pair) for pair in facts.failures_in(runs)]
    if peak := facts.highest_peak(run):
        own = {"p50": _median(run, peak.stream), "p99": _tail(runs, run, peak)}
        missed = _missed(peak.stream) if omits_misses else set()
        figures += [figure for metric, figure in own.items() if metric not in missed]
    resource = facts.longest_wait(run)
    if resource and not (omits_misses and "mean_wait" in _missed(resource)):
        write, busy = run.scope.write, resource.totals["utilisation"]
        wait = write.value(resource.totals["mean_wait"], SECONDS)
        use = f"{write.value(busy, SHARE)} busy" if is_number(busy) else ""
        figures.append(KeyFigure(f"{code(resource.name)} mean wait", wait, use))
    return figures


def _missed(track: Track) -> set[str]:
    """Return the totals that miss an objective."""
    limits = (limit for limit in track.limits if limit.is_about(track.totals))
    return {limit.metric for limit in limits if limit.verdict.verdict == "missed"}


def _of_several(runs: ShownRuns) -> Iterator[KeyFigure]:
    for run, tally in facts.failures_in(runs):
        yield _in_run(_failures(run, tally), run)
    for run, peak in facts.peaks_in(runs):
        yield _in_run(_tail(runs, run, peak), run)


def _in_run(figure: KeyFigure, run: ShownRun) -> KeyFigure:
    return figure._replace(label=f"{figure.label} in {code(run.label)}")


def _failures(run: ShownRun, tally: facts.BadWork) -> KeyFigure:
    write, reference = run.scope.write, f"of {tally.total:,}"
    if tally.affected:
        reference = f"{write.value(tally.share, SHARE)} {reference}"
    label, value = f"failed {plural(tally.noun)}", write.value(tally.affected, COUNT)
    return KeyFigure(label, value, reference, "bad" if tally.affected else None)


def _median(run: ShownRun, stream: Track) -> KeyFigure:
    totals = stream.totals
    low, high = map(int, bounds_of(totals["timed"]))
    count = count_text(low, stream.label.noun)
    if is_number(totals["failed"]) and totals["failed"]:
        count = f"{low:,} {'success' if low == 1 else 'successes'}"
    value = run.scope.write.value(totals["p50"], SECONDS)
    reference = f"over {'at least ' * (low < high)}{count}" if low else "none is known to succeed"
    return KeyFigure(percentile_name(stream, "p50"), value, reference)


def _tail(runs: ShownRuns, run: ShownRun, peak: facts.Peak) -> KeyFigure:
    write = run.scope.write
    reference = f"peak {write.value(peak.value, SECONDS)} at {window_text(runs, run, peak)}"
    value = write.value(peak.stream.totals["p99"], SECONDS)
    return KeyFigure(percentile_name(peak.stream, "p99"), value, reference)
