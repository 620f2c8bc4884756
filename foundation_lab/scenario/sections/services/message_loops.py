"""Finds consumers whose calls can send a message back to the queue that it came from."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from foundation_lab.scenario.sections.services.server import endpoint_calls
from foundation_lab.scenario.sections.services.service import ServiceSection


def message_loop(consumer: str, services: Mapping[str, ServiceSection]) -> list[str]:
    """Return the services on the shortest path from a consumer back to it; empty without a loop.

    The path may depend on failures: it can lead through fallbacks and dead-letter queues.
    """
    return shortest_cycle(
        consumer, lambda name: _receivers(name, services) if name in services else ()
    )


def shortest_cycle(start: str, successors: Callable[[str], Iterable[str]]) -> list[str]:
    """Return the names on the shortest path from a name back to it; empty if there is none."""
    paths, seen = [[start]], set()
    for path in paths:
        for name in successors(path[-1]):
            if name == start:
                return [*path, name]
            if name not in seen:
                seen.add(name)
                paths.append([*path, name])
    return []


def is_endless(loop: list[str], services: Mapping[str, ServiceSection]) -> bool:
    """Return whether a loop is taken without any failure, takes no time, and has no exit."""
    consumers = loop[:-1:2]
    return bool(loop) and all(
        services[name].tag() == "consumer"
        and services[name].call[-1] == queue
        and set(_consumers(queue, services)) <= set(consumers)
        and services[queue].tag() == "queue"
        and not any("slows" in services[each].traits for each in services[name].call)
        for name, queue in zip(consumers, loop[1::2], strict=True)
    )


def _receivers(name: str, services: Mapping[str, ServiceSection]) -> Iterator[str]:
    """Yield the services to which a service passes messages or requests."""
    yield from (part for path, part in services[name].parts() if path[0] != "queue")
    yield from (each for _, site in endpoint_calls(services[name]) for each in site.names)
    yield from _consumers(name, services)


def _consumers(queue: str, services: Mapping[str, ServiceSection]) -> Iterator[str]:
    for name, service in services.items():
        if service.tag() == "consumer" and service.queue == queue:
            yield name
