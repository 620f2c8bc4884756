"""The playback: a map of the services at one time, and a line over time for each.

Python draws the first window; ``playback`` in ``view.js`` draws the others from the same numbers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.reporting.units import duration_text
from foundation_lab.reporting.views.activity import activity, add_states
from foundation_lab.reporting.views.drawing import (
    Windows,
    area,
    cells,
    fault_legend,
    legend,
    safe,
    stretched,
    words,
)
from foundation_lab.reporting.views.layout import BOX, layers, layout
from foundation_lab.reporting.views.view import PICTURE_WIDTH, View, require_recording

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.clock import Moment
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.activity import Activity, Service
    from foundation_lab.reporting.views.drawing import Numbers, Row
    from foundation_lab.reporting.views.layout import Pair

MOST_BOXES: Final = 12
MOST_LANES: Final = 32
_MOST_ARROWS: Final = 30
_BAR: Final = BOX[0] - 16
_KEYS: Final = (
    ("var(--busy)", "in progress"),
    ("var(--wait)", "in a queue"),
    ("var(--bad)", "failed calls (stronger: more)"),
)


def playback(recording: Recording, at: Moment | None = None) -> View:
    """Return the services over time: busy workers, queues, failed calls and faults.

    Each service also shows its rate and the service that it mostly waits for. The map shows the 12
    most affected services, and the list below it shows 32. Imported traces have no data on workers
    or queues, so the view shows calls in progress instead. Most calls are recorded when they end,
    so queues can appear too short near the end of a recording.

    Args:
        recording: A recording, simulated or imported.
        at: The time to show first: seconds, ``"5m"`` or ``"12:05"``. By default it is the worst
            moment, when most calls waited or failed.

    Raises:
        TypeError: `recording` is not a recording.
        ValueError: `at` is no time of the recording.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> views.playback(lab.run("slow_payments", until=2), at=1)  # a notebook draws it
        Services of slow_payments over time
    """
    require_recording(recording)
    if at is None:
        return playback_of(recording, recording.calls)
    time, (begin, end) = recording.clock.seconds(at, "at"), recording.horizon
    if not begin <= time <= end:
        whole = recording.clock.period(begin, end)
        raise ValueError(f"at={at!r} is outside the recording; give a time from {whole}")
    return playback_of(recording, recording.calls, period=(time, time))


def playback_of(
    recording: Recording,
    calls: pl.DataFrame,
    *,
    weight: int = 1,
    period: tuple[float, float] | None = None,
    suspect: str | None = None,
) -> View:
    """Return the playback of calls, each of which stands for `weight` calls.

    It opens at the worst moment of `period`, and its map includes the `suspect`.
    """
    title = f"Services of {recording.facts.name} over time"
    if calls.is_empty():
        return View(title, "<p>No call of a service ended in this recording.</p>", 50)
    count = calls["service"].n_unique()
    most = min(180 if count <= 6 else 90 if count <= 16 else 50, max(len(calls) // count // 5, 20))
    windows = Windows(recording.horizon, recording.clock, most)
    found, faults = activity(recording, calls, windows, weight), windows.faults(recording)
    add_states(recording, found.services, faults, windows)
    first, last = windows.of(period or recording.horizon).tolist()
    trouble = np.sum([each.trouble**2 for each in found.services], axis=0)
    now = first + int(trouble[first : last + 1].round(6).argmax())
    shown, mapped = _chosen(found, suspect)
    pairs = [pair for pair in found.arrows if set(pair) <= set(mapped)]
    pairs = sorted(pairs, key=lambda pair: -found.arrows[pair].rate.sum())[:_MOST_ARROWS]
    numbers = {n: _numbers(found, n, is_mapped=n in mapped) for n in shown}
    drawn, height, arrows = _map(found, {n: numbers[n] for n in mapped}, pairs, now)
    clock = [windows.text(edge) for edge in windows.edges[:-1]]
    note = f"Means over {duration_text(windows.width)}."
    if pairs:
        note += " Callers come first; a line is wider with more calls, and dashed if over 5 % fail."
    if len(mapped) < found.total:
        note += f" The map has the {len(mapped)} most affected of {found.total:,} services"
        note += f", the list {len(shown)}." if len(shown) < found.total else "."
    if any(
        each.kind in {"backend", "connection"} and each.waiting[-2:].max() > 1
        for each in found.services
    ):
        note += " Near the end, queues lack some calls that had not ended."
    lanes = "".join(
        _lane(n, found.services[n], _load(numbers[n], now), windows, faults) for n in shown
    )
    body = (
        f'<div class="bar"><button class="play control">play</button><b class="clock">{clock[now]}'
        f'</b><input class="control" type="range" max="{windows.count - 1}" value="{now}" '
        f'aria-label="time"/></div>{drawn}'
        f'<div class="lanes" style="--now:{100 * (now + 0.5) / windows.count:.1f}%">{lanes}'
        f"<span></span>{windows.axis()}</div>"
        f'{legend([*_KEYS, *fault_legend(faults)])}<p class="soft">{note}</p>'
    )
    data = {"clock": clock, "services": numbers, "arrows": arrows, "bar": _BAR}
    return View(title, body, height + 27 * len(shown) + 165, data)


def _chosen(found: Activity, suspect: str | None) -> tuple[list[int], list[int]]:
    """Return the services of the list and of the map: the most affected, and their callers."""
    services = found.services
    layer = layers(range(len(services)), found.arrows)
    by_calls = sorted(found.arrows, key=lambda pair: found.arrows[pair].rate.sum())
    main_caller = {callee: caller for caller, callee in by_calls}

    def rank(n: int) -> tuple[bool, bool, float]:
        each = services[n]
        return each.name != suspect, not each.states, -round(each.trouble.max(), 6)

    order: list[int] = []
    for start in sorted(layer, key=rank):
        chain = [start]
        while chain[-1] in main_caller and main_caller[chain[-1]] not in chain:
            chain.append(main_caller[chain[-1]])
        order += [n for n in (chain[::-1] if order else chain) if n not in order]
    shown = sorted(order[:MOST_LANES], key=lambda n: (layer[n], n))
    return shown, [n for n in shown if n in order[:MOST_BOXES]]


def _short(values: Numbers) -> list[float]:
    """Return numbers with one decimal below 10, and two below 0.1; a constant is returned once."""
    rounded = np.select(
        [values < 0.1, values < 10], [values.round(2), values.round(1)], values.round()
    ).tolist()
    return [each if each % 1 else int(each) for each in rounded[: None if np.ptp(rounded) else 1]]


def _at(values: list[float], window: int) -> float:
    return values[window % len(values)]


def _numbers(found: Activity, number: int, *, is_mapped: bool) -> Row:
    each = found.services[number]
    numbers: Row = {key: _short(getattr(each, key)) for key in ("busy", "waiting", "capacity")}
    if not is_mapped:
        return numbers
    callees = {b: calls.held for (a, b), calls in found.arrows.items() if a == number}
    # A service waits for the callee that holds most of its calls, if that is more than half.
    waits = np.stack([np.maximum(each.busy / 2, 0.05), *callees.values()]).round(6).argmax(axis=0)
    names = ["", *(f"waits for {found.services[n].name[:40]}" for n in callees)]
    used, waits = np.unique(waits, return_inverse=True)
    busiest = max(other.calls.rate.max() for other in found.services)
    unit, seconds = ("s", 1) if busiest >= 5 else ("min", 60) if busiest >= 0.1 else ("h", 3600)
    return numbers | {
        "rate": _short(each.calls.rate * seconds),
        "unit": unit,
        "errors": _short(100 * each.calls.errors),
        "waits": _short(waits),
        "callees": [names[n] for n in used],
        "states": each.states,
    }


def _load(numbers: Row, now: int) -> str:
    busy, waiting, capacity = (_at(numbers[key], now) for key in ("busy", "waiting", "capacity"))
    text = f"{busy}/{capacity} busy" if capacity else f"{busy} in progress"
    return f"{text}, {waiting} wait" if waiting else text


def _map(
    found: Activity, boxes: dict[int, Row], pairs: list[Pair], now: int
) -> tuple[str, int, list[Row]]:
    """Return the map, its height in a picture, and the numbers of its arrows."""
    (width, height), corners, paths = layout(list(boxes), pairs)
    most = max((found.arrows[pair].rate.max() for pair in pairs), default=1)
    shapes, arrows = "", []
    for pair in pairs:
        calls = found.arrows[pair]
        widths = _short(1 + np.ceil(6 * np.sqrt(calls.rate / most)))
        failing = _short((calls.errors > 0.05) * 1)
        arrows.append({"width": widths, "failing": failing})
        names = " calls ".join(safe(found.services[n].name, 40) for n in pair)
        shapes += (
            f'<path class="arrow{" failing" if _at(failing, now) else ""}" d="{paths[pair]}" '
            f'stroke-width="{_at(widths, now)}"><title>{names}</title></path>'
        )
    shapes += "".join(_box(n, found.services[n], own, corners[n], now) for n, own in boxes.items())
    drawn = (
        f'<svg class="map" viewBox="-2 0 {width + 4} {height}" style="max-width:{width + 4}px" '
        f'role="group" aria-label="map of services">{shapes}</svg>'
    )
    return drawn, int(height * min(1, (PICTURE_WIDTH - 20) / width)), arrows


def _box(number: int, service: Service, numbers: Row, corner: Pair, now: int) -> str:
    keys = ("busy", "waiting", "capacity", "rate", "errors", "waits")
    busy, waiting, capacity, rate, errors, waits = (_at(numbers[key], now) for key in keys)
    states = [each for each in service.states if each[0] <= now <= each[1]]
    state = ", ".join(each[2] for each in states) or numbers["callees"][int(waits)]
    calls = f"{rate}/{numbers['unit']}" + (f", {errors} % fail" if errors else "")
    most = capacity or max(*numbers["busy"], 1)
    size = min(14, 230 // max(len(service.name[:24]), 1))
    return (
        f'<g class="{" ".join(["box", *(each[3] for each in states)])}" data-box="{number}" '
        f'transform="translate{corner}"><title>{safe(service.name, 80)} {words(service.kind)}'
        f'</title><rect width="{BOX[0]}" height="{BOX[1]}" rx="8"/>'
        f'<text x="8" y="17" style="font-size:{size}px">{safe(service.name, 24)}</text>'
        f'<path class="track" d="M8 26h{_BAR}"/>'
        f'<path class="used" d="M8 26h{int(_BAR * min(busy / most, 1))}"/>'
        f'<path class="queue" d="M8 31h{int(_BAR * waiting / (waiting + 2 * most))}"/>'
        f'<text x="8" y="46" data-load="{number}">{_load(numbers, now)}</text>'
        f'<text x="8" y="60" class="calls">{calls}</text>'
        f'<text x="8" y="74" class="state">{safe(state, 23)}</text></g>'
    )


def _lane(number: int, service: Service, load: str, windows: Windows, faults: list[Row]) -> str:
    held, errors = service.busy + service.waiting, service.calls.errors
    most = max(held.max(), service.capacity.max(), 0.05)
    shapes = area(held / most * (service.waiting >= 0.05), "wait", 20)
    shapes += area(service.busy / most, "busy", 20)
    for low, high, opacity in ((0, 0.05, 0.25), (0.05, 0.5, 0.65), (0.5, 1, 1)):
        if path := cells((errors > low) & (errors <= high), 104, 26):
            shapes += f'<path class="bad" opacity="{opacity}" d="{path}"/>'
    bands = windows.bands(each for each in faults if each["service"] == service.name)
    return (
        f'<span>{safe(service.name, 60)}</span><div class="lane">'
        f"{bands}{stretched(shapes, windows.count, 130)}</div>"
        f'<small data-load="{number}">{load}</small>'
    )
