"""The level and the queue of each resource of a SimPy model over time."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.run_tables.simpy_models import OWN_UNIT, model_resources
from foundation_lab.analytics.usage.reading import Usage
from foundation_lab.charts.drawing.scales import Scale
from foundation_lab.charts.svg.elements import safe, stretched
from foundation_lab.charts.svg.panels import area, stripe, x_axis
from foundation_lab.charts.svg.time_axis import ticks_in
from foundation_lab.documents.view import View
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.formatting import count_text, model_time_text, number_text, share_text

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.simpy_models import ModelResource
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.recording.recording import Recording

MOST_RESOURCES: Final = 12
"""The rows that fit on a screen; those with the longest queues are shown."""

WINDOWS: Final = 120
_HEIGHTS: Final = 48
"""The heights that an area can have: one for each pixel of a panel."""

_ROW_PIXELS: Final = 60
"""The height of one resource in a picture."""

_OTHER_PIXELS: Final = 125
"""The height of everything else in that picture."""

_LONGEST_NAME: Final = 60
_TICKS: Final = 4
_HEADINGS: Final = ("resource", "in use, or level", "waiting", "wait")


def resources_of(recording: Recording, most: int = MOST_RESOURCES) -> View | None:
    """Return a row for each resource; ``None`` if there is none, or no time has passed."""
    (begin, end), shown = recording.horizon, model_resources(recording)[:most]
    if not shown or not begin < end < math.inf:
        return None
    edges = np.linspace(begin, end, WINDOWS + 1)
    usage = Usage.of(recording)
    history, places = usage.by_role
    numbers = {each.name: number for number, each in enumerate(usage.history.resources)}
    chosen = np.array([numbers[each.resource] for each in shown])
    means = usage.in_windows_by_role(edges, chosen)
    levels, queues = (
        np.nan_to_num(means[name]).round(9).reshape(-1, WINDOWS)
        for name in ("mean_level", "mean_queue")
    )
    longest = max(math.ceil(max(queue.max() for queue in queues)), 1)
    time, unit = Scale.between(begin, end), recording.clock._unit
    warm_up = 0 if recording.facts.warm_up is None else time.share(recording.facts.warm_up)
    band = stripe(0, warm_up, "warm-up") if warm_up > 0 else ""

    cells = [f"<small>{heading}</small>" for heading in _HEADINGS]
    for resource, number, level, queue in zip(shown, places[chosen], levels, queues, strict=True):
        top = _top(history.steps.capacity[history.steps.resource == number], level)
        no_level = (
            "not known" if resource.role == QUEUE or resource.mean_level is None else "0 throughout"
        )
        name = safe(resource.resource, _LONGEST_NAME)
        cells += [
            f"<div><b>{name}</b><small>{_level_text(resource, top)}</small></div>",
            _panel(band, area(level / top, "busy", _HEIGHTS), no_level),
            _panel(band, area(queue / longest, "wait", _HEIGHTS), "nothing waited"),
            _wait_text(resource, in_model_time=unit is None),
        ]
    ticks = ticks_in(unit, begin, end, _TICKS) if unit else time.ticks(_TICKS)
    axis = x_axis(tick for tick in ticks if tick.share < 1)  # the next axis follows
    grid = "grid-template-columns:fit-content(22%) 1fr 1fr fit-content(24%);margin-top:0"
    notes = [OWN_UNIT] * (unit is None) + [f"All queues have the scale 0 to {longest:,}."]
    if band:
        notes.append("Statistics exclude the shaded warm-up.")
    if hidden := len(model_resources(recording)) - len(shown):
        notes.append(f"Not shown: {count_text(hidden, 'resource')} with shorter queues.")
    body = (
        f'<div class="variants" style="{grid}">{"".join(cells)}<span></span>{axis}{axis}</div>'
        f'<p class="soft">{" ".join(notes)}</p>'
    )
    return View("Resources over time", body, _ROW_PIXELS * len(shown) + _OTHER_PIXELS)


def _top(capacities: Numbers, level: Numbers) -> float:
    """Return the value at the top of a panel: the largest capacity, or else the largest level."""
    capacity = float(capacities.max())
    return (capacity if math.isfinite(capacity) else float(level.max())) or 1.0


def _panel(band: str, shapes: str, otherwise: str) -> str:
    """Return a panel, or a remark in its place if it would be empty."""
    if not shapes:
        return f"<small>{otherwise}</small>"
    return f'<div class="panel">{stretched(shapes, WINDOWS)}{band}</div>'


def _level_text(resource: ModelResource, top: float) -> str:
    if resource.role == QUEUE:
        return "queue of items"
    if resource.has_slots:
        return f"{share_text(resource.utilisation)} of {number_text(top)} busy"
    return f"mean level {number_text(resource.mean_level)} of {number_text(top)}"


def _wait_text(resource: ModelResource, *, in_model_time: bool) -> str:
    waiters = resource.waiters
    waits = f"none {waiters.served}"
    if waiters.mean_wait is not None:
        text = partial(model_time_text, in_model_time=in_model_time)
        waits = f"mean {text(waiters.mean_wait)}, p95 {text(waiters.p95_wait)}"
    counts = [count_text(waiters.total, waiters.noun)]
    if resource.role != QUEUE and resource.mean_item_wait is not None:
        stay = model_time_text(resource.mean_item_wait, in_model_time=in_model_time)
        counts.append(f"mean time in store {stay}")
    left_out = {"still waiting": waiters.still_waiting, "gave up": waiters.withdrawn}
    counts += [f"{count:,} {text}" for text, count in left_out.items() if count]
    return f"<div>{waits}<small>{', '.join(counts)}</small></div>"
