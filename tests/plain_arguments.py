"""Values for the required arguments of a service, an analysis or a protocol, from their types.

With them, the tests that try every part of the package need no entry for a new one.
"""

import inspect
import re

from foundation_lab import Simulation, services

SERVICES = [
    each
    for name in services.__all__
    if isinstance(each := getattr(services, name), type) and issubclass(each, services.Service)
]
WRAPPERS = [each for each in SERVICES if hasattr(each, "call") and not hasattr(each, "request")]
SERVERS = [
    each
    for each in SERVICES
    if hasattr(each, "request") and each is not services.CustomService  # only its subclasses work
]


def unlisted(classes, builders):
    """Return the classes of service that no `build(sim)` of a test's own table creates."""
    listed = set()
    for build in builders:
        build(sim := Simulation())
        listed |= {type(each) for each in sim.components.values()}
    return [each for each in classes if each not in listed]


def service_arguments(cls, table, *, seconds, concurrency=4):
    """Return plain arguments for a service that has no entry in `table`, a test's own table."""
    advice = f"add it to {table}"
    required = plain_arguments(cls, after=2, otherwise=advice, seconds=seconds)
    of_servers = {"service_time": seconds, "concurrency": concurrency}
    options = inspect.signature(cls).parameters
    return required | {name: value for name, value in of_servers.items() if name in options}


def plain_service(cls, table, sim, name="it", *, seconds=0.125, concurrency=4):
    """Build a service with those arguments."""
    return cls(sim, name, **service_arguments(cls, table, seconds=seconds, concurrency=concurrency))


def plain_value(annotation, seconds):
    """Return a value of a type of `quantities`, or a text; None for any other type."""
    values = {
        r"\w*(Seconds|Duration)": seconds,
        r"\w*PerSecond": 4 / seconds,
        r"int|(Whole|Many|ReplicaCount)\w*": 4,
        r"\w*(Share|Ratio)\w*|Between0And1": 0.5,
        r"float|Positive|NotNegative|FromOne|AboveOne": 2.0,
        r"str": "plain",
    }
    name = str(annotation).removesuffix(" | None")
    return next((value for types, value in values.items() if re.fullmatch(types, name)), None)


def plain_arguments(make, *, after, otherwise, seconds=0.05):
    """Return values for the required arguments of a class or function, except the first ones.

    Args:
        make: The class or function.
        after: The number of arguments that the caller gives.
        otherwise: What a contributor must add if an argument has no plain value.
        seconds: The value for lengths of time.
    """
    found = {
        each.name: plain_value(each.annotation, seconds)
        for each in list(inspect.signature(make).parameters.values())[after:]
        if each.default is each.empty and each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL)
    }
    unknown = [name for name, value in found.items() if value is None]
    assert not unknown, f"{make.__name__} needs {unknown}, which a test cannot guess; {otherwise}"
    return found
