"""A fault as the Python code that creates it, which is also how recordings store it.

The text is never evaluated. Reading it accepts literals, and calls of the classes of faults and of
built-in distributions.
"""

from __future__ import annotations

import ast
from typing import Any

import msgspec

from foundation_lab.distributions import compositions, distribution, percentiles
from foundation_lab.faults.fault import Fault


def as_code(value: object) -> str:
    """Return the code for a fault, without the arguments that have their defaults.

    >>> from foundation_lab import Latency, exponential
    >>> as_code(Latency(service="db", start="1m", delay=exponential(0.2)))
    "Latency(service='db', start=60, delay=Exponential(mean=0.2))"
    >>> as_code((1.0,))
    '(1,)'
    """
    if isinstance(value, msgspec.Struct):
        arguments = (f"{name}={text}" for name, text in arguments_of(value).items())
        return f"{type(value).__name__}({', '.join(arguments)})"
    if isinstance(value, tuple):
        return f"({', '.join(map(as_code, value))}{',' * (len(value) == 1)})"
    if isinstance(value, float):
        return repr(float(value)).removesuffix(".0").replace("inf", "1e999")
    return repr(value)


def arguments_of(value: msgspec.Struct) -> dict[str, str]:
    """Return the code for each field that does not have its default."""
    names = value.__struct_fields__
    defaults = dict(zip(names[::-1], value.__struct_defaults__[::-1], strict=False))
    texts = {name: as_code(getattr(value, name)) for name in names}
    return {name: text for name, text in texts.items() if text != as_code(defaults.get(name, ...))}


def from_code(text: str) -> Fault | None:
    """Return the fault that `as_code` wrote, or ``None`` if it refers to an unknown object."""
    try:
        fault = _value(ast.parse(text, mode="eval").body, _classes())
    except (SyntaxError, ValueError, TypeError, KeyError, RecursionError, MemoryError):
        return None
    return fault if isinstance(fault, Fault) else None


def _value(node: ast.expr, classes: dict[str, type]) -> Any:
    match node:
        case ast.Call(func=ast.Name(id=name), args=[], keywords=keywords):
            return classes[name](
                **{str(each.arg): _value(each.value, classes) for each in keywords}
            )
        case ast.Tuple(elts=items):
            return tuple(_value(item, classes) for item in items)
    return ast.literal_eval(node)


def _classes() -> dict[str, type]:
    """Return the classes by name. Of a user's class that was redefined, the latest version wins."""
    faults: list[type] = [Fault]
    for each in faults:  # the list grows
        faults += each.__subclasses__()
    members = vars(distribution) | vars(compositions) | vars(percentiles)
    distributions = [each for each in members.values() if isinstance(each, msgspec.StructMeta)]
    return {each.__name__: each for each in (*distributions, *faults)}
