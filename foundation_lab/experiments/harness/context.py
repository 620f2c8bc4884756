"""What the results of all experiments say about their runs, above the verdict and in a chart."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.names import NameStyles
from foundation_lab.documents.blocks import Context, Figure, KeyFigure
from foundation_lab.experiments.harness.failures import seeds_text
from foundation_lab.experiments.harness.settings import VARIANT
from foundation_lab.prose import code
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.formatting import count_text, model_time_text
from foundation_lab.units.model_time import to_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.sweep.results import Results, SettingRuns

_MOST_LIMITS: Final = 3
"""The limits that fit in the line of a context."""

_UNNAMED: Final = "<lambda>"

_PARTIAL: Final = "Partial result"


def context_of(
    results: Results,
    changes: Sequence[str] = (),
    *,
    runs: int | None = None,
    seeds: str = "",
    limits: Sequence[str] | None = None,
) -> Context:
    """Return a line such as ``shop · rate=9 · 20 runs of 30 s · 4 settings · 5 seeds``.

    Args:
        results: The runs.
        changes: The overrides of a scenario, which its runs do not know.
        runs: Their number, if `results` has only a sample of them.
        seeds: Likewise, words on their seeds.
        limits: Words on the limits. By default, many are only counted, since a table has them.
    """
    length, warm_up = _lengths(results.runs)
    made = count_text(len(results) if runs is None else runs, "run")
    if limits is None:
        labels = [target.label for target in results._objectives.targets]
        limits = [count_text(len(labels), "objective")] if labels[_MOST_LIMITS:] else labels
    facts = [
        ", ".join(map(code, _shared_values(results.runs, changes))),
        f"{made} of {length}" if length else made,
        warm_up and f"first {warm_up} excluded as warm-up",
        count_text(len(results.runs), "setting") if results.runs[1:] else "",
        seeds or _seeds(results.runs),
        *limits,
        "interrupted" if results.interrupted else "",
        "precision not reached" if results.precise is False else "",
    ]
    names = NameStyles(labels=short_labels([*results.clients, *results.consumers]))
    return Context("" if results.name == _UNNAMED else results.name, facts, names)


def named(name: str, topic: str) -> str:
    """Return a title that begins with the name of the model, if it has one.

    >>> named("shop", "gate"), named("<lambda>", "gate")
    ('shop: gate', 'gate')
    """
    return topic if name == _UNNAMED else f"{name}: {topic}"


def runs_done(results: Results) -> KeyFigure:
    """Return the number of complete runs, and what became of the others."""
    planned = sum(len(runs.seeds) for runs in results.runs)
    done = sum(len(runs.complete) for runs in results.runs)
    figure = KeyFigure("runs done", f"{done:,} of {planned:,}")
    if failed := len(results) - done:
        return figure._replace(tone="bad", mark=f"✗ {failed:,} failed")
    if results.interrupted:
        return figure._replace(reference="interrupted")
    return figure


def figure_of(draw: Callable[[], Chart], name: str) -> Figure:
    """Return the block of a result's main chart, which only a browser or a PDF draws."""
    return Figure(lambda: in_document(draw(), name))


def in_document(chart: Chart, name: str) -> Chart | None:
    """Return a chart without the model's `name`, which the context has; nothing if it is empty."""
    topic = chart.title.replace(named(name, ""), "", 1)
    if topic.partition(" ")[0].isalpha():  # unlike p99 or max_wait
        topic = topic[0].upper() + topic[1:]
    return replace(chart, title=topic) if chart.marks else None


def marked_if_partial(chart: Chart, *, is_interrupted: bool) -> Chart:
    """Return a chart that says if Ctrl-C cut its result short, whichever title a format shows."""
    if not is_interrupted:
        return chart
    finding = chart.finding
    if finding and not finding.startswith(_PARTIAL):
        finding = f"{_PARTIAL} · {finding}"
    return replace(chart, title=f"{_PARTIAL} · {chart.title}", finding=finding)


def _shared_values(settings: Sequence[SettingRuns], changes: Sequence[str]) -> Iterator[str]:
    """Yield what the caller changed in every run, so that no verdict is taken for another's."""
    first = settings[0]
    varied = {name for runs in settings for name in runs.setting}
    if not settings[1:] and (variant := first.setting.get(VARIANT)) is not None:
        yield f"{VARIANT}={variant}"
    if call := first.call:  # it also has the arguments of a recording or a partial function
        left_out = {*call.defaults, *varied}
        given = (name for name in call.arguments if name not in left_out)
        yield from (f"{name}={call.arguments[name]}" for name in given)
    else:
        yield from changes
    if stored := first._fault_changes:
        yield without_secrets(str(stored))


def _seeds(settings: Sequence[SettingRuns]) -> str:
    seeds = {seed for runs in settings for seed in runs.outcomes}
    if len(seeds) == 1:
        return f"seed {seeds.pop()}"
    counts = [len(runs.outcomes) for runs in settings if runs.outcomes]
    return seeds_text(counts) if counts else ""


def _lengths(settings: Sequence[SettingRuns]) -> tuple[str, str]:
    """Return the length of a run and that of its warm-up. Either is empty if there is none."""
    outcomes = [run for runs in settings for run in runs.finished]
    in_model_time = any(run.has_unknown_unit for run in outcomes)
    since = max((run.since for run in outcomes), default=0.0)

    def until(end: float | None) -> str:
        if end is None or end <= since:
            return ""
        return model_time_text(end - since, in_model_time=in_model_time, unit="time units")

    first, *others = (_end_of(runs) for runs in settings if runs.outcomes or runs is settings[0])
    is_shared = all(end == first for end in others)
    return until(first) if is_shared else "", until(settings[0].warm_up)


def _end_of(runs: SettingRuns) -> float | None:
    """Return the end of the runs, unless a function chose it and the outcomes do not show it."""
    if scenario := getattr(runs.model, "json", None):
        horizon: float | None = json.loads(scenario).get("horizon")
        return horizon
    if runs.call and runs.call.until is not None:
        unit = next((run.time_unit for run in runs.finished if run.time_unit), None)
        return to_seconds(runs.call.until, unit)
    ends = {windows[-1].end for run in runs.finished for windows in run.windows.values()}
    return ends.pop() if len(ends) == 1 else None
