"""Keywords that a function takes beside those of its definition, and that `help` shows."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import wraps
from inspect import Parameter, signature
from typing import Any, TypeVar, cast

Function = TypeVar("Function", bound=Callable[..., Any])


def older_keywords(**names: str) -> Callable[[Function], Function]:
    """Return a decorator that keeps the released names of a function's arguments working.

    Args:
        **names: The current name of an argument, by its older name.

    Examples:
        >>> @older_keywords(width="window")
        ... def rate(count, window=1.0):
        ...     return count / window
        >>> rate(6, width=2), rate(6, window=3)
        (3.0, 2.0)
        >>> rate(6, 3, width=2)
        Traceback (most recent call last):
            ...
        TypeError: width is the older name of window; give only window
    """

    def decorate(function: Function) -> Function:
        parameters = signature(function).parameters
        by_place = [name for name, own in parameters.items() if own.kind < Parameter.VAR_POSITIONAL]

        @wraps(function)
        def renaming(*arguments: Any, **keywords: Any) -> Any:
            given = dict(zip(by_place, arguments, strict=False)) | keywords
            for older, name in names.items():
                if (value := keywords.pop(older, None)) is None:
                    continue
                if given.get(name) is not None:
                    raise TypeError(f"{older} is the older name of {name}; give only {name}")
                if name in by_place[: len(arguments)]:
                    place = by_place.index(name)
                    arguments = (*arguments[:place], value, *arguments[place + 1 :])
                else:
                    keywords[name] = value
            return function(*arguments, **keywords)

        # Either name will do, so the signature requires neither.
        own = [
            parameter.replace(default=None)
            if name in names.values() and parameter.default is Parameter.empty
            else parameter
            for name, parameter in parameters.items()
        ]
        added = [keyword(older, parameters[name].annotation) for older, name in names.items()]
        return with_parameters(cast("Function", renaming), [*own, *added])

    return decorate


def keyword(name: str, annotation: object) -> Parameter:
    """Return a parameter that can only be given by name, and whose default is ``None``."""
    return Parameter(name, Parameter.KEYWORD_ONLY, default=None, annotation=annotation)


def with_parameters(wrapper: Function, parameters: Iterable[Parameter]) -> Function:
    """Return a wrapper whose signature has these parameters, in the order of their kinds."""
    ordered = sorted(parameters, key=lambda parameter: parameter.kind)
    wrapper.__signature__ = signature(wrapper).replace(parameters=ordered)  # type: ignore[attr-defined]
    return wrapper
