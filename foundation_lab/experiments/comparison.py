"""The comparison of settings as a view: which change helped, and one row for each."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
import numpy as np

from foundation_lab.clock import Clock
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.settings import VARIANT
from foundation_lab.reporting.units import count_text, duration_text
from foundation_lab.reporting.views.drawing import Windows, area, legend, safe, stretched
from foundation_lab.reporting.views.view import View

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Results, Runs
    from foundation_lab.reporting.views.drawing import Numbers, Row

_AT_END: Final = "final success"
_LAST_PART: Final = 10
"""The end of a run is its last tenth."""

_LEAST_POINTS, _LEAST_CHANGE = 0.05, 0.2
"""The differences of shares and of other values that count if there is only one seed."""

_MOST_SUCCEED: Final = 0.9
_NAMED: Final = 6
_SAME: Final = "no clear difference"


class _Column(NamedTuple):
    """A metric, with the row of `Results.summary` and the verdict for each setting."""

    metric: Metric
    heading: str
    rows: list[Row]
    verdicts: list[str]


def comparison(results: Results, names: Sequence[str], client: str | None) -> View:
    """Return the view of `Results.view`."""
    if client is not None and client not in results.clients:
        raise UnknownName.among("client", client, results.clients)
    title = f"{results.name}{f', requests of {client}' if client else ''}: which change helped?"
    courses = [
        [_course(run, client) for run in each.finished if run.windows] for each in results.runs
    ]
    ends = {float(course[-1, 1]) for own in courses for course in own}
    if results.clients and not (names or results.chosen):
        prefix = f"{client}." if client else ""
        names = [*[_AT_END] * bool(ends), f"{prefix}success", f"{prefix}p99"]
    columns = _columns(results, names, client, ends)
    windows = Windows((0.0, max(ends)), Clock()) if ends else None
    cells = ["setting", *["successful requests per second"] * bool(ends)]
    grid = "".join(f"<small>{safe(x)}</small>" for x in [*cells, *(c.heading for c in columns)])
    rates = [np.array([each[:, 3] / (each[:, 1] - each[:, 0]) for each in own]) for own in courses]
    most = max(own.max(initial=0) for own in rates)
    for place, runs in enumerate(results.runs):
        grid += _setting(results.labels[place], runs, results.runs[0])
        if windows is not None:
            grid += _panel(runs, courses[place], rates[place] / (most or 1), windows)
        grid += "".join(_cell(column, place) for column in columns)
    keys = ""
    if windows is not None:
        grid += f"<span></span>{windows.axis(3)}"
        paler = "; paler: only with some seeds" if max(map(len, courses)) > 1 else ""
        entries = [("var(--ok)", f"0 to {most:,.4g} per second{paler}")]
        has_faults = any(run.faults for each in results.runs for run in each.finished)
        keys = legend(entries + [("var(--band)", "fault on")] * has_faults)
    sentences = "".join(_sentence(each, results.labels) for each in columns if results.runs[1:])
    widths = f"fit-content(24%){' minmax(25%,1fr)' * bool(ends)}{' minmax(0,9em)' * len(columns)}"
    body = (
        f'{sentences}<div class="variants" style="grid-template-columns:{widths}">{grid}</div>'
        f'{keys}<p class="soft">{_method(results)}</p>'
    )
    return View(title, body, 46 * len(columns) + 62 * len(results.runs) + 150)


def _course(outcome: Outcome, client: str | None) -> Numbers:
    """Return start, end, finished and successful requests of each window."""
    every = np.array(list(outcome.windows.values()))
    counted = every[[client in {None, name} for name in outcome.windows]]
    return np.hstack([every[0, :, :2], counted[:, :, 2:].sum(axis=0)])


def _with_end(outcome: Outcome, client: str | None) -> Outcome:
    if not outcome.windows:
        return outcome
    course = _course(outcome, client)
    finished, ok = course[-len(course) // _LAST_PART :, 2:].sum(axis=0).tolist()
    figures = outcome.figures | {_AT_END: ok / finished if finished else None}
    return msgspec.structs.replace(outcome, figures=figures)


def _columns(
    results: Results, names: Sequence[str], client: str | None, ends: set[float]
) -> list[_Column]:
    runs = [
        replace(each, outcomes={s: _with_end(run, client) for s, run in each.outcomes.items()})
        for each in results.runs
    ]
    results = replace(results, runs=runs)
    summary, columns = results.summary(*names), []
    last = duration_text(max(ends) / _LAST_PART) if len(ends) == 1 else "tenth"
    for metric in results.metrics(*names):
        rows = summary.filter(metric=metric.name).to_dicts()
        name = metric.name.removeprefix(f"{client}.")
        headings = {_AT_END: f"success in the last {last}", "success": "success in the whole run"}
        heading = f"{name} of successes" if metric.is_latency else headings.get(name, name)
        verdicts = [_verdict(metric, row, rows[0]) for row in rows]
        if metric.is_latency:  # where many requests failed, that of the others says little
            (success,) = results.metrics("".join([*metric.name.rpartition(".")[:2], "success"]))
            for place, verdict in enumerate(verdicts):
                faster = runs[0 if verdict == "worse" else place]
                if min(success.values(faster.finished), default=0) < _MOST_SUCCEED:
                    verdicts[place] = {"better": "lower", "worse": "higher"}.get(verdict, verdict)
        columns.append(_Column(metric, heading, rows, verdicts))
    return columns


def _verdict(metric: Metric, row: Row, baseline: Row) -> str:
    difference = row["difference"]
    if difference is None:
        return ""
    least = _LEAST_POINTS if metric.kind == "share" else _LEAST_CHANGE * abs(baseline["estimate"])
    if not (abs(difference) > least if row["runs"] == 1 else row["significant"]):
        return _SAME
    if metric.is_latency or metric.name.endswith(("success", "goodput")):
        return "better" if (difference < 0) == metric.is_latency else "worse"
    return "higher" if difference > 0 else "lower"


def _sentence(column: _Column, labels: list[str]) -> str:
    parts = []
    for verdict in ("better", "worse", "higher", "lower"):
        places = [n for n, each in enumerate(column.verdicts) if each == verdict]
        places.sort(key=lambda place: -abs(column.rows[place]["difference"]))
        if places:
            names = ", ".join(
                f'<b class="{verdict}">{safe(labels[place], 80)}</b> '
                f"({safe(column.metric.text(column.rows[place]['estimate']))})"
                for place in places[:_NAMED]
            )
            more = f" and {len(places) - _NAMED} more" if places[_NAMED:] else ""
            parts.append(f"{verdict} with {names}{more}")
    otherwise = _SAME if _SAME in column.verdicts else "no values to compare"
    return f"<p><b>{safe(column.heading)}:</b> {'; '.join(parts) or otherwise}.</p>"


def _setting(label: str, runs: Runs, baseline: Runs) -> str:
    text = ""
    if runs.setting.get(VARIANT):  # its name does not say what it changes
        old, new = (json.loads(getattr(each.model, "json", "{}")) for each in (baseline, runs))
        text = f"<small>{safe(', '.join(_changes(old, new)), 60)}</small>"
    if errors := [each.error for each in runs.finished if each.error]:
        failed = f"{count_text(len(errors), 'run')} failed: {safe(errors[0], 60)}"
        text = f'<small class="failed">{failed}</small>'
    return f"<div><b>{safe(label, 80)}</b>{text}</div>"


def _changes(old: Row, new: Row) -> Iterator[str]:
    """Yield the keys of a scenario that differ, with their new values if these are simple."""
    for key, value in new.items():
        if isinstance(value, dict) and isinstance(old.get(key), dict):
            yield from _changes(old[key], value)
        elif value != old.get(key):
            if isinstance(value, dict) and "kind" in value:
                yield f"{key}={value['kind']}"
            else:
                yield key if isinstance(value, dict | list) else f"{key}={json.dumps(value)}"


def _panel(runs: Runs, courses: list[Numbers], shares: Numbers, windows: Windows) -> str:
    if not courses:
        return "<small>no events kept</small>"
    bands = "".join(windows.band(*fault) for fault in runs.finished[0].faults)
    lowest, median, highest = (area(each, "ok") for each in np.quantile(shares, [0, 0.5, 1], 0))
    shapes = f'<g fill-opacity=".3">{highest}{median}</g>{lowest}'
    width = len(courses[0]) * windows.span / courses[0][-1, 1]
    return f'<div class="panel">{bands}{stretched(shapes, width)}</div>'


def _cell(column: _Column, place: int) -> str:
    row, verdict = column.rows[place], column.verdicts[place]
    value, lowest, highest = (column.metric.text(row[k]) for k in ("estimate", "lowest", "highest"))
    number = lowest.removesuffix(f" {highest.rpartition(' ')[2]}")
    spread = f"<small>{safe(number)} to {safe(highest)}</small>" if lowest != highest else ""
    verdict = "" if verdict == _SAME else verdict
    return f'<div><b>{safe(value)}</b>{spread}<small class="{verdict}">{verdict}</small></div>'


def _method(results: Results) -> str:
    text = f"{safe(repr(results))}. Each row is compared with the first. "
    if all(len(each.outcomes) <= 1 for each in results.runs):
        return (
            f"{text}With one seed, a difference may be chance; those above {100 * _LEAST_POINTS:g} "
            f"points of a share, or {100 * _LEAST_CHANGE:g} % of another value, are marked."
        )
    return (
        f"{text}Below a value is its range over the seeds. Marked differences are significant at "
        "95 %; more seeds find smaller ones."
    )
