"""The metrics of a sweep that select by attribute, such as ``jobs{tenant=*}.p99``."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING

from foundation_lab.analytics.objectives.many_values import MOST_VALUES
from foundation_lab.analytics.run_metrics.metrics import each_value_of
from foundation_lab.analytics.run_metrics.requested import parts_of, unmeasured
from foundation_lab.errors import EventsNotKept, InvalidRecording
from foundation_lab.prose import Note, code
from foundation_lab.recording.objectives import names, parts

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.results import Results


def measure_afterwards(results: Results, metrics: Sequence[str]) -> None:
    """Add the selections that a sweep did not name to its outcomes, as an analysis reads runs."""
    selected = list(filter(parts.selection_in, metrics))
    # The values of a ``*`` are missing only from the runs in which they do not occur.
    missing = [name for name in selected if not any(name in r.readings for r in results._outcomes)]
    if not any(unmeasured(missing, run) for run in results._outcomes):
        return
    try:
        repeats = results._repeat(partial(parts_of, missing))
    except (EventsNotKept, InvalidRecording):  # the error for the metric says what to pass
        return
    for runs, by_seed in zip(results.runs, repeats.by_setting, strict=True):
        for seed, (readings, samples) in by_seed.items():
            runs.outcomes[seed].readings.update(readings)
            runs.outcomes[seed].samples.update(samples)


def worst_values(results: Results, name: str, most: int | None) -> list[str]:
    """Return a metric's name for each value. Of too many, return those with the worst run."""
    every = each_value_of(name, results._outcomes)
    if most is None or len(every) <= most:
        return every
    sign = 1 if names.higher_is_better(names.split(name)[1]) else -1

    def worst_run(metric: str) -> float:
        read = (run for run in results._outcomes if metric in run.readings)
        figures = map(results._metric(metric).figure, read)
        return min(-math.inf if figure is None else sign * figure for figure in figures)

    return sorted(every, key=worst_run)[:most]


def on_further_values(results: Results, metrics: Sequence[str]) -> Iterator[Note]:
    """Yield a note on each metric of which tables and charts have only the `worst_values`."""
    for name in metrics:
        if (count := len(each_value_of(name, results._outcomes))) > MOST_VALUES:
            statement = f"showing the worst {MOST_VALUES} of {count:,} values of {code(name)}"
            yield Note(statement, "`summary()` has them all")
