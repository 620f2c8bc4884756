"""A fault as the Python code that creates it, which is also how recordings store it.

The text is never evaluated. Reading it accepts literals, and calls of the classes of faults, of
built-in distributions and of numbers. A number keeps its type, because ``fault.injected`` records
``3`` and ``3.0`` differently, so that a rerun with the one has another digest than with the other.
"""

from __future__ import annotations

import ast
import re
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction
from importlib import import_module
from typing import Any, Final

import msgspec

from foundation_lab.distributions import compositions, distribution, percentiles
from foundation_lab.faults.fault import SCHEDULE, Fault

_OF_NUMPY: Final = re.compile(r"np\.((u?int|float|timedelta)\d+|str_)")
_INVALID: Final = (
    *(SyntaxError, ValueError, TypeError, KeyError, AttributeError, ArithmeticError),
    *(RecursionError, MemoryError),
)


def as_code(value: object) -> str:
    """Return the code for a fault, without the arguments that have their defaults.

    >>> from foundation_lab import Latency, exponential
    >>> as_code(Latency(service="db", start="1m", delay=exponential(0.2)))
    "Latency(service='db', start=60, delay=Exponential(mean=0.2))"
    >>> as_code((1.0,))
    '(1.0,)'
    """
    if isinstance(value, msgspec.Struct):
        arguments = (f"{name}={text}" for name, text in arguments_of(value).items())
        return f"{type(value).__name__}({', '.join(arguments)})"
    if isinstance(value, tuple):
        return f"({', '.join(map(as_code, value))}{',' * (len(value) == 1)})"
    if isinstance(value, float):
        return repr(float(value)).replace("inf", "1e999")
    return repr(value)


def arguments_of(value: msgspec.Struct) -> dict[str, str]:
    """Return the code for each field that does not have its default."""
    names = value.__struct_fields__
    defaults = dict(zip(names[::-1], value.__struct_defaults__[::-1], strict=False))
    texts = {name: argument_code(name, getattr(value, name)) for name in names}
    return {
        name: text
        for name, text in texts.items()
        if text != argument_code(name, defaults.get(name, ...))
    }


def argument_code(name: str, value: object) -> str:
    """Return the code for one field. No event records the type of a fault's start or duration."""
    if name in SCHEDULE:
        return as_code(value).removesuffix(".0")
    return as_code(value)


def from_code(text: str) -> Fault | None:
    """Return the fault that `as_code` wrote, or ``None`` if it refers to an unknown object."""
    try:
        fault = _value(ast.parse(text, mode="eval").body, _classes())
    except _INVALID:
        return None
    return fault if isinstance(fault, Fault) else None


def _value(node: ast.expr, classes: dict[str, type]) -> Any:
    match node:
        case ast.Call(func=function, args=arguments, keywords=keywords):
            name = ast.unparse(function)
            make = classes.get(name) or _number_type(name)
            named = {str(each.arg): _value(each.value, classes) for each in keywords}
            return make(*map(ast.literal_eval, arguments), **named)
        case ast.Tuple(elts=items):
            return tuple(_value(item, classes) for item in items)
        case ast.List(elts=items):
            return [_value(item, classes) for item in items]
        case ast.Dict(keys=keys, values=values):
            pairs = zip(filter(None, keys), values, strict=True)
            return {_value(key, classes): _value(value, classes) for key, value in pairs}
    return ast.literal_eval(node)


def _number_type(name: str) -> Any:
    """Return the class in the `repr` of a number. A user's own fields keep such numbers."""
    if _OF_NUMPY.fullmatch(name):
        return getattr(import_module("numpy"), name.removeprefix("np."))
    if name == "Timedelta":
        return import_module("pandas").Timedelta
    return {
        "Decimal": Decimal,
        "Fraction": lambda above, below: Fraction(above, below),  # noqa: PLW0108  ("1e99999999" would hang)
        "datetime.timedelta": timedelta,
    }[name]


def _classes() -> dict[str, type]:
    """Return the classes by name. Of a user's class that was redefined, the latest version wins."""
    faults: list[type] = [Fault]
    for each in faults:  # the list grows
        faults += each.__subclasses__()
    members = vars(distribution) | vars(compositions) | vars(percentiles)
    distributions = [each for each in members.values() if isinstance(each, msgspec.StructMeta)]
    return {each.__name__: each for each in (*distributions, *faults)}
