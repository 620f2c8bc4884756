"""Values for the required arguments of a service, an analysis or a protocol, from their types.

With them, the tests that try every part of the package need no entry for a new one.
"""

import inspect
import re

from foundation_lab import services

SERVICES = [
    each
    for name in services.__all__
    if isinstance(each := getattr(services, name), type) and issubclass(each, services.Service)
]
WRAPPERS = [each for each in SERVICES if hasattr(each, "call") and not hasattr(each, "request")]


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
