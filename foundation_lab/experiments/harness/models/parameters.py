"""The parameters of a model function: which one takes the seed, and whether arguments fit."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from difflib import get_close_matches
from inspect import Parameter
from typing import Any, Final, Literal, TypeAlias

from foundation_lab.errors import UnknownName, warn, warn_without_failing
from foundation_lab.experiments.harness.arguments import scalar
from foundation_lab.experiments.harness.settings import (
    Masks,
    Overrides,
    Setting,
    as_text,
    override_texts,
)

Passing: TypeAlias = Literal["keyword", "position"] | None
"""How a function gets its seed; ``None`` if it takes none."""

_POSITIONAL: Final = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
_NAMED: Final = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
_OTHER_NAMES_OF_SEEDS: Final = frozenset({"_", "s", "rng", "random_state"})
_FALSE_STRINGS: Final = frozenset({"false", "no", "off", "0"})

_SIMILARITY_OF_TYPOS: Final = 0.9
"""The similarity, by difflib, from which a keyword is taken for a misspelt parameter. It lies
between that of ``concurency`` and ``concurrency`` (0.95), and that of ``rate_b`` and ``rate_a``
(0.83)."""


class UnknownParameter(UnknownName, TypeError):
    """A model function has no parameter of this name."""


def name_of(function: Callable[..., Any]) -> str:
    """Return the name of a function, also within a `functools.partial`."""
    return str(getattr(getattr(function, "func", function), "__name__", "model"))


def defaults_of(function: Callable[..., Any]) -> dict[str, Any]:
    """Return the defaults of a function's parameters, in their order."""
    parameters = inspect.signature(function).parameters.values()
    return {each.name: each.default for each in parameters if each.default is not each.empty}


def changes_in(overrides: Overrides) -> tuple[str, ...]:
    """Return the overrides of a scenario as ``path=value``, without secrets."""
    shown = Masks().shown(arguments_in(overrides))
    return tuple(f"{path}={as_text(value)}" for path, value in shown.items())


def arguments_in(overrides: Overrides) -> dict[str, Any]:
    """Return the values of overrides by name; in a text such as ``size=8``, the value is YAML."""
    if isinstance(overrides, Mapping):
        return {name: scalar(value) for name, value in overrides.items()}
    arguments = {}
    for text in override_texts(overrides):
        from foundation_lab.scenario.yaml.yaml_text import parsed  # noqa: PLC0415  (slow)

        name, equals, value = str(text).partition("=")
        if not equals:
            raise ValueError(
                f"Invalid override {text!r}. Use a string such as 'concurrency=8', or a dict such "
                "as {'concurrency': 8}."
            )
        node = parsed(value, f"the override of {name}")
        arguments[name.strip()] = None if node is None else node.plain()
    return arguments


def seed_passing(function: Callable[..., Any], arguments: Setting, *, guesses: bool) -> Passing:
    """Return how a function gets its seed, beside these arguments.

    Args:
        function: The function.
        arguments: The arguments that it gets by name.
        guesses: Whether a first parameter without a default takes the seed whatever its name.
    """
    parameters = inspect.signature(function).parameters
    if "seed" in parameters and parameters["seed"].kind in _NAMED:
        return "keyword"
    first = next(iter(parameters.values()), None)
    if first is not None and first.kind is Parameter.VAR_POSITIONAL:
        return "position"
    if first is not None and first.kind in _POSITIONAL and first.name not in arguments:
        is_seed = "seed" in first.name.lower().split("_") or first.name in _OTHER_NAMES_OF_SEEDS
        if is_seed or (guesses and first.default is Parameter.empty):
            return "position"
    return "keyword" if _takes_any_keyword(parameters) else None


def seed_parameter(function: Callable[..., Any], passing: Passing) -> Parameter | None:
    """Return the parameter that takes the seed, unless it is ``*args`` or ``**kwargs``."""
    parameters = inspect.signature(function).parameters
    if passing == "position":
        first = next(iter(parameters.values()))
        return first if first.kind in _POSITIONAL else None
    return parameters.get("seed")


def require_fit(function: Callable[..., Any], arguments: Setting, passing: Passing) -> None:
    """Raise `TypeError` unless a function can be called with a seed and these arguments."""
    signature, owner = inspect.signature(function), name_of(function)
    known = [name for name, each in signature.parameters.items() if each.kind in _NAMED]
    unused = [name for name in known if name not in arguments and name != "seed"]
    for name in (str(each) for each in arguments if each not in known):
        if not _takes_any_keyword(signature.parameters):
            error = UnknownParameter.among("parameter", name, known)
            raise UnknownParameter(f"Invalid argument for {owner}(): {error}")
        if near := get_close_matches(name, unused, 1, _SIMILARITY_OF_TYPOS):
            warn(
                f"{owner} has no parameter {name!r}, so the value is passed in **kwargs. Did you "
                f"mean {near[0]!r}?"
            )
    _warn_of_false_strings(function, arguments)
    for name in ("sim", "env"):
        is_missing = name in unused and signature.parameters[name].default is Parameter.empty
        if is_missing and passing != "position":
            raise TypeError(
                f"{owner}() has a required parameter {name!r}, but model functions do not receive "
                f"a simulation. Define it as {owner}(seed), create Simulation(seed=seed) inside "
                "it, and return that."
            )
    try:
        call(signature.bind, 0, passing, arguments)
    except TypeError as error:
        raise TypeError(
            f"Cannot call {owner}(): {error}. Add a default, or pass a value, as in "
            "overrides={'size': 8} or --set size=8. The parameter that receives the seed should be "
            "named `seed`."
        ) from None


def _warn_of_false_strings(function: Callable[..., Any], arguments: Setting) -> None:
    """Warn of an argument such as ``fault="false"``, which switches a boolean parameter on."""
    for name, default in defaults_of(function).items():
        value = arguments.get(name)
        if isinstance(default, bool) and isinstance(value, str) and value.lower() in _FALSE_STRINGS:
            warn_without_failing(
                f"{name}={value!r} is a string, which Python treats as true. Pass False instead."
            )


def call(function: Callable[..., Any], seed: int | None, passing: Passing, given: Setting) -> Any:
    """Call a function with arguments, and with the seed if there is one and it takes one."""
    if seed is None or passing is None:
        return function(**given)
    return function(seed, **given) if passing == "position" else function(seed=seed, **given)


def _takes_any_keyword(parameters: Mapping[str, Parameter]) -> bool:
    return any(each.kind is Parameter.VAR_KEYWORD for each in parameters.values())
