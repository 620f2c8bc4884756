"""The key figures of an overview."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.overview import facts
from foundation_lab.analytics.overview.wording import percentile_name, window_text
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.prose import code
from foundation_lab.units.formatting import count_text, plural
from foundation_lab.units.values import COUNT, SECONDS, SHARE, is_number

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.analytics.overview.tracks import Track


def figures_of(runs: Runs) -> list[KeyFigure]:
    """Return the failures, the slowest stream and the longest wait, or two extreme runs."""
    if runs.are_several:
        return list(_of_several(runs))
    (run,) = runs.every
    figures = [_failures(*pair) for pair in facts.failures_in(runs)]
    if peak := facts.highest_peak(run):
        figures += [_median(run, peak.stream), _tail(runs, run, peak)]
    if resource := facts.longest_wait(run):
        write, busy = run.scope.write, resource.totals["utilisation"]
        wait = write.value(resource.totals["mean_wait"], SECONDS)
        use = f"{write.value(busy, SHARE)} busy" if is_number(busy) else ""
        figures.append(KeyFigure(f"{code(resource.name)} mean wait", wait, use))
    return figures


def _of_several(runs: Runs) -> Iterator[KeyFigure]:
    for run, tally in facts.failures_in(runs):
        yield _in_run(_failures(run, tally), run)
    for run, peak in facts.peaks_in(runs):
        yield _in_run(_tail(runs, run, peak), run)


def _in_run(figure: KeyFigure, run: Run) -> KeyFigure:
    return figure._replace(label=f"{figure.label} in {code(run.label)}")


def _failures(run: Run, tally: facts.Tally) -> KeyFigure:
    write, reference = run.scope.write, f"of {tally.total:,}"
    if tally.affected:
        reference = f"{write.value(tally.share, SHARE)} {reference}"
    label, value = f"failed {plural(tally.noun)}", write.value(tally.affected, COUNT)
    return KeyFigure(label, value, reference, "bad" if tally.affected else None)


def _median(run: Run, stream: Track) -> KeyFigure:
    totals = stream.totals
    count = count_text(int(totals["count"]), stream.label.noun)
    value = run.scope.write.value(totals["p50"], SECONDS)
    return KeyFigure(percentile_name(stream, "p50"), value, f"over {count}")


def _tail(runs: Runs, run: Run, peak: facts.Peak) -> KeyFigure:
    write = run.scope.write
    reference = f"peak {write.value(peak.value, SECONDS)} at {window_text(runs, run, peak)}"
    value = write.value(peak.stream.totals["p99"], SECONDS)
    return KeyFigure(percentile_name(peak.stream, "p99"), value, reference)
