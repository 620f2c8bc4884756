"""The error budget that a run's objectives have left over time."""

from __future__ import annotations

from itertools import cycle
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.objectives.error_budget import budget_of, used_text
from foundation_lab.analytics.objectives.indicators.items import (
    graded_work,
    period_of as covered_by,
)
from foundation_lab.analytics.objectives.verdicts import (
    label_of,
    objectives as verdicts_of,
    period_of,
    subject_of,
)
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.marks import Steps, horizontal_rule
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK, SERIES_COLOURS
from foundation_lab.prose import plain
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.recording.objectives.declaring import Objective
    from foundation_lab.recording.recording import Recording

_TITLE: Final = "Error budget"

_NOTHING_TO_DRAW: Final = (
    "No objective has an error budget. Declare one such as at_least={'success': '99%'}."
)


def burn_down(run: Recording) -> Chart:
    """Return a line for each objective that has an error budget, which ends at what is left."""
    verdicts = verdicts_of(run)
    objectives = dict(zip(verdicts, objectives_in(run.facts), strict=True))
    budgets = {each: found for each in objectives if (found := budget_of(each)) and found.allowed}
    if not budgets:
        reasons = [f"No verdict: {each.undecided}." for each in verdicts if each.undecided]
        return empty_chart(_TITLE, " ".join([*reasons[:1], _NOTHING_TO_DRAW]))

    timeline = Timeline(run)
    time = Axis("time (model units)") if has_unknown_unit(run) else timeline
    canvas = Canvas(_TITLE, time, Axis("budget left (%)"))
    for (verdict, budget), colour in zip(budgets.items(), cycle(SERIES_COLOURS)):
        times, bad_share = _bad_share_over_time(run, objectives[verdict])
        left = 100 * (1 - bad_share / budget.allowed)
        name = plain(label_of(verdict, run.clock))
        canvas.add(Steps(name, timeline.at(times), left, colour, width=2, unit="% left"))
    canvas.annotate(horizontal_rule(0, BLACK))

    worst, budget = max(budgets.items(), key=lambda each: each[1].bad / each[1].allowed)
    subject = subject_of(worst) + period_of(worst, run.clock)
    canvas.finding = f"{subject} used {used_text(budget.bad, budget)} of its error budget"
    canvas.notes.append("below 0, the objective is missed")
    if others := len(objectives) - len(budgets):
        canvas.notes.append(
            f"not drawn: {count_text(others, 'objective')} without a budget or a verdict"
        )
    return canvas.finish(has_joint_tooltip=True)


def _bad_share_over_time(run: Recording, objective: Objective) -> tuple[np.ndarray, np.ndarray]:
    """Return the bad work started by each time, as a share of all work in the objective's period.

    The budget is thus a fixed number of items, and a line never rises again.
    """
    items, (first, last) = graded_work(run, objective), covered_by(run, objective)
    dates = items.start[items.is_bad]
    first, last = max(first, run.horizon[0]), min(last, run.horizon[1], run._extent[1])
    times = np.concatenate([[first], np.sort(dates).clip(first, last), [last]])
    counts = np.append(np.arange(len(dates) + 1), len(dates))
    return times, counts / max(len(items.is_bad), 1)
