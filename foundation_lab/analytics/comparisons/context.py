"""The line above the verdict of a comparison."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.run_names import names_in, simulated
from foundation_lab.analytics.toolkit.wording.scope import system_of
from foundation_lab.charts.names import NameStyles
from foundation_lab.documents.blocks import Context
from foundation_lab.prose import code
from foundation_lab.recording.events import Events
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Mapping


def context_of_sides(sides: Mapping[str, Any], scope: str) -> Context:
    """Return a line such as ``shop · before and after · seed 7 · 100 s simulated``.

    `scope` has the seeds, and the period if that is not all of both runs.
    """
    runs = [side for side in sides.values() if isinstance(side, Events)]
    lengths = {simulated(run) if run.facts.is_simulated else "" for run in runs}
    length = lengths.pop() if len(lengths) == 1 and len(runs) == len(sides) else ""
    names = names_in(*runs, with_resources=False) if runs else NameStyles()
    if len(sides) > len(NAMES):  # charts then need the colours to tell the runs apart
        names = NameStyles(labels=names.labels)
    return Context(system_of(sides.values()), [_roles(list(sides)), scope, length], names)


def _roles(names: list[str]) -> str:
    if len(names) > len(NAMES):
        return count_text(len(names), "run")
    if len(names) < len(NAMES):  # the settings of one sweep
        return ""
    if tuple(names) == NAMES:
        return "before and after"
    return f"{code(names[0])} before, {code(names[1])} after"
