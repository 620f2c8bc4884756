"""Selects recorded requests, and matches their endpoints and services with those of a scenario."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from datetime import UTC, datetime
from functools import cache
from typing import TYPE_CHECKING

from foundation_lab.errors import UnknownName
from foundation_lab.recording.reprs import sample_text
from foundation_lab.scenario.sections.recorded_traffic.arrivals import recorded_in
from foundation_lab.scenario.sections.recorded_traffic.traffic import Replayed, Traffic
from foundation_lab.scenario.sections.services.server import endpoints_of, with_endpoints
from foundation_lab.scenario.sections.services.service import CallPosition
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from foundation_lab.recording.recording import Recording
    from foundation_lab.scenario.sections.recorded_traffic.arrivals import Arrival, Recorded
    from foundation_lab.scenario.sections.recorded_traffic.section import ReplaySpec
    from foundation_lab.scenario.sections.services.service import ServiceSection

    Services = Mapping[str, ServiceSection]
    Route = tuple[str, ...]


def traffic_of(spec: ReplaySpec, path: Path, services: Services) -> tuple[Traffic, str]:
    """Return the traffic of a replay, and a description with which users can check it.

    Raises:
        ValueError: The recording cannot be read, or does not fit the keys or the services.
    """
    recorded = recorded_in(path, spec.key, spread=spec.spread)
    arrivals, begin, end = _selected(spec, recorded)
    routes = _routes(spec, recorded.recording, arrivals, services)
    unknown = [each for each, route in zip(arrivals, routes, strict=True) if not route]
    if unknown and not (spec.skip_unknown and any(routes)):
        targets = Counter(each.target or str(each.client) for each in unknown).most_common(3)
        message = (
            f"{len(unknown):,} of {len(arrivals):,} requests go to endpoints that are not in the "
            f"scenario, mostly {', '.join(dict(targets))}. Add these endpoints, route the "
            "requests with 'call'"
        )
        raise ValueError(message + ", or set 'skip_unknown: true'." * any(routes))
    numbers = {route: at for at, route in enumerate(dict.fromkeys(filter(None, routes)))}
    backends = _backends(spec, recorded, services)
    requests = [
        Replayed(
            max(0.0, each.time - begin), numbers[route], each.key, each.row, _times(each, backends)
        )
        for each, route in zip(arrivals, routes, strict=True)
        if route
    ]
    timed = ", ".join(sorted({name for each in requests for name in each.service_times}))
    times = f"recorded service times for {timed or 'no backend'}"
    if not timed and any(endpoints_of(each[-1].partition(".")[0], services) for each in numbers):
        times = "servers use the timings in their endpoint steps"
    text = (
        f"{len(requests):,} requests in {end - begin:g} s, "
        f"{sum(each.key is not None for each in requests):,} with keys; {times}"
    )
    text += f"; skipped {len(unknown):,} to unknown endpoints" if unknown else ""
    facts = recorded.recording.facts
    if facts.sample_rate:
        text += (
            f"; they are {sample_text(facts)}, so to reproduce the full load, set scale: "
            f"{1 / facts.sample_rate:.4g}"
        )
    traffic = Traffic(end - begin, list(map(list, numbers)), requests)
    return traffic, "; ".join([text, *recorded.remarks])


def _selected(spec: ReplaySpec, recorded: Recorded) -> tuple[list[Arrival], float, float]:
    """Return the arrivals of the client in the period, and the ends of the period."""
    recording, arrivals = recorded.recording, recorded.arrivals
    length = max(recording.horizon[1] - recording.horizon[0], arrivals[-1].time) or 1.0
    if spec.client is not None:
        clients = dict.fromkeys(each.client for each in arrivals if each.client)
        if spec.client not in clients:
            raise UnknownName.among("client", spec.client, clients)
        arrivals = [each for each in arrivals if each.client == spec.client]
    begin = 0.0 if spec.from_ is None else _seconds(spec.from_, recording)
    end = length if spec.until is None else _seconds(spec.until, recording)
    arrivals = [
        each
        for each in arrivals
        if reached(begin, now=each.time) and (spec.until is None or not reached(end, now=each.time))
    ]
    if not arrivals or reached(length, now=begin):
        message = f"No requests fall within the selected period. The recording covers {length:g} s"
        raise ValueError(
            f"{message} starting at {recording.facts.start or 0}. Adjust 'from' and 'until'."
        )
    return arrivals, begin, min(end, length)


def _seconds(instant: float | str, recording: Recording) -> float:
    if not isinstance(instant, str):
        return instant
    if recording.facts.start is None:
        raise ValueError("The recording has no dates. Specify 'from' and 'until' in seconds.")
    dates = (datetime.fromisoformat(str(each)) for each in (instant, recording.facts.start))
    given, start = (each.replace(tzinfo=each.tzinfo or UTC) for each in dates)
    return (given - start).total_seconds() - recording.horizon[0]


def _routes(
    spec: ReplaySpec, recording: Recording, arrivals: list[Arrival], services: Services
) -> list[Route]:
    """Return the call of each arrival; an empty one if the scenario lacks its target."""
    if spec.call is not None:
        return [tuple(spec.call)] * len(arrivals)
    known = with_endpoints(services)
    ends = {
        name
        for name, each in known.items()
        if each.call_position is CallPosition.END and len(endpoints_of(name, services)) <= 1
    }
    workloads = (recording.facts.scenario or {}).get("workloads", {})
    targets: dict[str | None, Counter[str]] = defaultdict(Counter)
    for each in arrivals:
        targets[each.client][each.target or ""] += each.target is not None

    @cache
    def route(client: str | None, target: str | None) -> Route:
        earlier = workloads.get(client, {}).get("call") or [""]
        if spec.through is None and known.keys() >= set(earlier) and earlier[-1] in ends:
            return tuple(earlier)
        # A request that reached no service goes where most requests of its client went.
        target = target or targets[client].most_common(1)[0][0]
        service = target.partition(".")[0]
        whole = "" if endpoints_of(service, services) else service
        names = (earlier[-1], target, f"{service}.other_operations", whole)
        return next(((*(spec.through or ()), name) for name in names if name in ends), ())

    return [route(each.client, each.target) for each in arrivals]


def _backends(spec: ReplaySpec, recorded: Recorded, services: Services) -> dict[str, list[str]]:
    """Return for each recorded service the backends that get its service times."""
    visited = sorted({name for each in recorded.arrivals for name, _ in each.visits})

    def sources(name: str) -> list[str]:
        same = [each for each in visited if name in {each, recorded.originals.get(each)}]
        return same or [each for each in visited if re.fullmatch(rf"{re.escape(name)}-\d+", each)]

    def behind(name: str) -> list[str]:
        names = getattr(services[name], "hosts", [name])
        return [
            n
            for n in names
            if hasattr(getattr(services[n], "backend", services[n]), "service_time")
        ]

    able = list(filter(behind, services))
    pairs = {name: name for name in able if spec.service_times and sources(name)}
    if isinstance(spec.service_times, dict):
        pairs = spec.service_times
    elif spec.service_times and not pairs and len(visited) == 1:
        pairs = {name: visited[0] for name in (spec.call or ())[-1:] if name in able}
    found: dict[str, list[str]] = {name: [] for name in visited}
    for name, source in pairs.items():
        if name not in able:
            raise UnknownName.among("backend", name, able)
        if not sources(source):
            raise UnknownName.among("recorded service", source, visited)
        for each in sources(source):
            found[each] += [host for host in behind(name) if host not in found[each]]
    return found


def _times(arrival: Arrival, backends: Mapping[str, list[str]]) -> dict[str, list[float | None]]:
    times: dict[str, list[float | None]] = {}
    for service, seconds in arrival.visits:
        for name in backends[service]:
            times.setdefault(name, []).append(seconds)
    return {name: own for name, own in times.items() if any(own)}
