"""The settings of an experiment, and their columns in its tables."""

from __future__ import annotations

import math
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import islice, product
from typing import Any, Final, TypeAlias

import polars as pl

from foundation_lab.errors import warn_without_failing
from foundation_lab.experiments.harness.arguments import noted, scalar, secrets_in
from foundation_lab.scenario.override_values import (
    Overrides as Overrides,  # noqa: PLC0414
    as_text as as_text,  # noqa: PLC0414
    as_yaml as as_yaml,  # noqa: PLC0414
    override_texts as override_texts,  # noqa: PLC0414
)

Setting: TypeAlias = Mapping[str, Any]
"""Values by path in a scenario, or by argument of a function."""

Vary: TypeAlias = Mapping[str, Iterable[Any]] | Sequence[Setting]
"""The values of each name, which are combined in every way; or the settings themselves."""

VARIANT: Final = "variant"
"""The name under which a setting selects a variant of a scenario; ``None`` is the baseline."""

SEEDS: Final = 20
"""The default number of seeds; with fewer, intervals miss outcomes that only some runs have."""

MOST_SETTINGS: Final = 100_000
"""The most settings of an experiment. Each is checked before the first run, in milliseconds."""

MOST_RUNS: Final = 1_000_000
"""The most runs of an experiment. Their outcomes stay in memory, with kilobytes for each."""

INT64: Final = range(-(2**63), 2**63)
"""The whole numbers that fit into a column of a table."""

_CONTROL_CATEGORIES: Final = frozenset({"Cc", "Cf", "Cs"})
"""Unicode's control characters, invisible formatting characters, and surrogates."""


def grid(vary: Vary) -> list[Setting]:
    """Return all settings; the last name changes fastest.

    Raises:
        ValueError: There are more than `MOST_SETTINGS`.

    Examples:
        >>> grid({"size": [1, 2], "rate": [9]})
        [{'size': 1, 'rate': 9}, {'size': 2, 'rate': 9}]
    """
    if isinstance(vary, Mapping):
        lists = [listed(name, values) for name, values in vary.items()]
        require_few_enough(math.prod(map(len, lists)))
        return [dict(zip(vary, values, strict=True)) for values in product(*lists)]
    settings = listed("vary", vary)
    require_few_enough(len(settings))
    if not all(isinstance(each, Mapping) for each in settings):
        shown = noted("vary", vary)
        raise TypeError(
            f"vary={shown} is invalid. Pass a dict of parameter names and values, such as "
            "{'size': [1, 2]}."
        )
    return [{name: scalar(value) for name, value in each.items()} for each in settings]


def require_few_enough(settings: int, seeds: int = 1) -> None:
    """Raise `ValueError` if an experiment has too many settings or runs."""
    if settings > MOST_SETTINGS:
        raise ValueError(
            f"{settings:,} settings exceed the limit of {MOST_SETTINGS:,}. Use fewer values, or "
            "run a sensitivity analysis to find the parameters that matter."
        )
    if settings * seeds > MOST_RUNS:
        raise ValueError(
            f"{settings * seeds:,} runs exceed the limit of {MOST_RUNS:,}. Use fewer seeds or "
            "values."
        )


def listed(name: str, values: Iterable[Any]) -> list[Any]:
    """Return the values of an argument as a list.

    Raises:
        TypeError: They are a single value, or have no order.
        ValueError: There are none or too many, or a number or text occurs twice.
    """
    is_single = isinstance(values, str | Mapping) or not isinstance(values, Iterable)
    if is_single or isinstance(values, set | frozenset):
        raise TypeError(f"{name}={noted(name, values)} is invalid. Expected a list of values.")
    given = list(islice(values, MOST_RUNS + 1))
    if len(given) > MOST_RUNS:
        raise ValueError(f"{name} exceeds the limit of {MOST_RUNS:,} values. Use fewer values.")
    if not given:
        raise ValueError(f"{name} has no values. Specify at least one.")
    found = [scalar(each) for each in given]
    seen = set()
    for value in found:
        if isinstance(value, int | float | str | None):
            if value in seen:
                shown = noted(name, value)
                raise ValueError(f"{name} contains the value {shown} twice. Remove the duplicate.")
            seen.add(value)
    return found


class Masks:
    """Replaces the secrets in the settings of one experiment, and keeps different ones apart.

    The first secret gives a warning with a `remedy`, if there is one.

    >>> masks = Masks()
    >>> [masks.shown({"api_key": key})["api_key"] for key in ("one", "two", "one")]
    ['***', '*** (2)', '***']
    """

    def __init__(self, remedy: Callable[[str, Any], str] | None = None) -> None:
        self._remedy = remedy
        self._numbers: dict[tuple[str, str], dict[str, int]] = {}

    def shown(self, setting: Setting) -> Setting:
        """Return a setting in which each value that holds a secret has become a text."""
        return {name: self._shown(name, value) for name, value in setting.items()}

    def _shown(self, name: str, value: Any) -> Any:
        whole = as_text(value)
        secrets = secrets_in(name, value) or secrets_in(None, whole)
        if secrets:
            text = secrets.get(whole) or noted(name, value)
            self._warn_once(name, value, text)
        elif isinstance(value, str):  # it may equal another URL without its password
            text = whole
        else:
            return value
        numbers = self._numbers.setdefault((name, text), {})
        number = numbers.setdefault(repr([whole, *sorted(secrets)]), len(numbers) + 1)
        if number > 1:
            return f"{text} ({number})"
        return text if secrets else value

    def _warn_once(self, name: str, value: Any, text: str) -> None:
        remedy, self._remedy = self._remedy, None
        if remedy is not None:
            hidden = f"A value of {name} looks like a secret, so results show it as {text}"
            warn_without_failing(printable(f"{hidden}. {remedy(name, value)}"))


def how_to_show(name: str, value: Any) -> str:
    """Return what to do so that a varied value stays readable."""
    with_labels = "vary a label instead, and look up the secret inside the model."
    is_due_to_name = not (secrets_in(None, value) or secrets_in(None, as_text(value)))
    if is_due_to_name:
        return f"If it is not a secret, rename {name}. Otherwise, {with_labels}"
    return f"To keep the settings readable, {with_labels}"


def printable(text: str) -> str:
    r"""Return a text with the characters escaped that would control a terminal.

    >>> print(printable("\x1b[31mred"))
    \x1b[31mred
    """

    def shown(character: str) -> str:
        is_control = unicodedata.category(character) in _CONTROL_CATEGORIES
        return ascii(character)[1:-1] if is_control and character != "\n" else character

    return "".join(map(shown, text))


def column(name: str, values: Sequence[Any]) -> pl.Series:
    """Return values as a column of flags, whole numbers or floats if possible, else of texts."""
    present = [each for each in values if each is not None]
    kinds = set(map(type, present))
    if kinds == {bool}:
        return pl.Series(name, values, pl.Boolean)
    if kinds == {int} and all(each in INT64 for each in present):
        return pl.Series(name, values, pl.Int64)
    is_only_baseline = name == VARIANT and not present
    if kinds <= {int, float} and not is_only_baseline:
        numbers = [None if each is None else float(each) for each in values]
        return pl.Series(name, numbers, pl.Float64)
    texts = [None if each is None else as_text(each) for each in values]
    return pl.Series(name, texts, pl.String)


def labels(settings: Sequence[Setting]) -> list[str]:
    """Return a short name for each setting; paths are shortened where they remain distinct.

    >>> labels([{"variant": None}, {"variant": "cached", "services.db.concurrency": 2}])
    ['baseline', 'cached, concurrency=2']
    >>> labels([{"what_if.slower.db": 2}])
    ['slower.db=2']
    """
    last_keys = {name: _shortened(name) for setting in settings for name in setting}
    are_distinct = len(set(last_keys.values())) == len(last_keys)
    variants = {as_text(setting.get(VARIANT)) for setting in settings}
    baseline = "baseline (no variant)" if "baseline" in variants else "baseline"

    def part(name: str, value: Any) -> str:
        if name == VARIANT:
            return baseline if value is None else as_text(value)
        key = last_keys[name] if are_distinct else name
        return f"{key}={as_text(value)}"

    def label(setting: Setting) -> str:
        parts = [part(name, value) for name, value in setting.items()]
        return ", ".join(parts) or baseline

    return [label(setting) for setting in settings]


def _shortened(path: str) -> str:
    """Return the last key of a path; of a what-if also its kind, since that key is a service."""
    section, _, rest = path.partition(".")
    return rest if section == "what_if" and rest else path.rpartition(".")[2]
