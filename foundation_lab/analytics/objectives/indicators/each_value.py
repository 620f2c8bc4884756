"""Turns an objective on ``jobs{tenant=*}`` into one for each tenant that a run's jobs have."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from foundation_lab.analytics.objectives.indicators.items import period_of
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable, stream_of
from foundation_lab.analytics.streams.ledger import parts_of
from foundation_lab.errors import UnknownName
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.objectives import parts
from foundation_lab.recording.objectives.selections import EACH, selected_name, split_selection
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.work.attributes import require_values
from foundation_lab.stream_metrics.periods import started_in
from foundation_lab.units.formatting import joined, natural_order

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective


@once_per_run
def judged_objectives(run: Events) -> tuple[Objective, ...]:
    """Return the objectives of a run, with one for each value in the place of a ``*``."""
    declared = objectives_in(run.facts)
    if not any(parts.is_for_each(objective.name) for objective in declared):
        return tuple(declared)
    found = {one: _expanded(run, one) for one in declared}
    return tuple(_without_overridden(found))


def for_each_value(run: Events, objective: Objective) -> list[Objective]:
    """Return the objective for each value that the work in its period has.

    Work without the attribute belongs to no value.

    Raises:
        UnknownName: The run has no such stream or attribute.
        Unmeasurable: None of that work has the attribute.
    """
    whole, where = split_selection(objective.client)
    require_values(run, tuple(pair for pair in where if pair[1] != EACH))
    work, group = stream_of(run, replace(objective, client=whole))
    found = []
    for selection, of_kind in parts_of(work, [name for name, _ in where]).items():
        name = selected_name(whole, selection)
        items = of_kind if group is None else of_kind.of_group(group)
        counted = started_in(items, run.horizon, *period_of(run, objective))
        if len(counted) and parts.covers(objective.client, name):
            found.append(name)
    if not found:
        attributes = joined([repr(name) for name, value in where if value == EACH])
        raise Unmeasurable(f"none of these {work.kind.plural} has {attributes}")
    return [replace(objective, client=name) for name in sorted(found, key=natural_order)]


def _expanded(run: Events, objective: Objective) -> list[Objective]:
    if parts.is_for_each(objective.name):
        with suppress(UnknownName, Unmeasurable):  # its verdict says why it has no values
            return for_each_value(run, objective)
    return [objective]


def _without_overridden(expanded: dict[Objective, list[Objective]]) -> Iterator[Objective]:
    """Yield the objectives, without the sides that a more particular one has for that period."""
    for general, each_value in expanded.items():
        period = general.start, general.until
        rivals = [one for one in expanded if (one.start, one.until) == period]
        upper = [one.name for one in rivals if one.at_most is not None]
        lower = [one.name for one in rivals if one.at_least is not None]
        is_overridden = partial(parts.is_overridden, general.name, upper=upper, lower=lower)
        for objective in each_value:
            sides = {
                side: None
                for side, is_upper in (("at_most", True), ("at_least", False))
                if is_overridden(objective.name, is_upper=is_upper)
            }
            rest = replace(objective, **sides)
            if rest == objective or (rest.at_most, rest.at_least) != (None, None):
                yield rest
