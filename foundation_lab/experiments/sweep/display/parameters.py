"""The parameters that differ between the settings of an experiment, with their values and units."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, NamedTuple, get_args

from foundation_lab.analytics.run_metrics.metrics import SECONDS
from foundation_lab.experiments.harness.settings import VARIANT, as_text, labels
from foundation_lab.units.quantities import as_seconds, per_second

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.results import SettingRuns


class Parameter(NamedTuple):
    """A name of the settings.

    Attributes:
        name: The argument of a function, or the path in a scenario.
        short_name: The name as labels write it.
        texts: Its value in each setting.
        numbers: Its values, if all are numbers or lengths of time.
    """

    name: str
    short_name: str
    texts: list[str]
    numbers: list[float] | None

    @property
    def varies(self) -> bool:
        """Whether it has several values."""
        return len(set(self.texts)) > 1

    def label(self, place: int) -> str:
        """Return the name and the value of one setting, as in ``slots=4``."""
        text = self.texts[place]
        return text if self.name == VARIANT else f"{self.short_name}={text}"


def parameters_of(runs: Sequence[SettingRuns]) -> list[Parameter]:
    """Return all names of some settings, in the order of their first use."""
    settings = [each.setting for each in runs]
    names = list(dict.fromkeys(name for setting in settings for name in setting))
    short_names = [labels([{name: ""}])[0].removesuffix("=") or name for name in names]
    if len(set(short_names)) < len(names):
        short_names = names
    parameters = []
    for name, short_name in zip(names, short_names, strict=True):
        values = [setting.get(name) for setting in settings]
        if name == VARIANT:
            parameters.append(Parameter(name, name, labels([{name: v} for v in values]), None))
            continue
        texts = [as_text(each[name]) if name in each else "default" for each in settings]
        parameters.append(Parameter(name, short_name, texts, _numbers(values)))
    return parameters


def varied(runs: Sequence[SettingRuns]) -> list[Parameter]:
    """Return the parameters that have several values."""
    return [each for each in parameters_of(runs) if each.varies]


def are_alternatives(runs: Sequence[SettingRuns]) -> bool:
    """Return whether the settings are alternatives to the first, rather than combinations.

    They are if each changes one parameter of the first, if the first leaves all varied parameters
    at their defaults, if each is a variant, or if there are only two.
    """
    parameters = varied(runs)
    are_variants = any(
        each.name == VARIANT and len(set(each.texts)) == len(runs) for each in parameters
    )
    are_single_changes = all(
        sum(each.texts[place] != each.texts[0] for each in parameters) <= 1
        for place in range(len(runs))
    )
    starts_from_defaults = all(each.name not in runs[0].setting for each in parameters)
    return are_single_changes or starts_from_defaults or are_variants or len(runs) == 2


def unit_of_parameter(parameter: Parameter, runs: Sequence[SettingRuns]) -> str:
    """Return the unit that the values or the scenario state; an empty text if neither does."""
    values = [each.setting[parameter.name] for each in runs]
    if not all(isinstance(value, int | float) for value in values):
        return SECONDS
    scenario = getattr(runs[0].model, "json", None)
    return "" if scenario is None else _unit_in_scenario(scenario, parameter.name)


def _numbers(values: list[Any]) -> list[float] | None:
    numbers = [None if isinstance(each, bool) else as_seconds(each) for each in values]
    finite = [each for each in numbers if each is not None and math.isfinite(each)]
    if len(finite) < len(values) or any(map(_is_numeral, values)):
        return None  # texts such as "1.10" and "1.9" may be versions
    return [
        value if isinstance(value, int) else number
        for value, number in zip(values, finite, strict=True)
    ]


def _is_numeral(value: Any) -> bool:
    return isinstance(value, str) and not value.rstrip()[-1:].isalpha()


def _unit_in_scenario(json: str, path: str) -> str:
    """Return the unit that the schema gives to a key of a scenario."""
    from foundation_lab.scenario.model import Scenario  # noqa: PLC0415  (slow)
    from foundation_lab.scenario.sections.base.section import LENGTH_OF_TIME  # noqa: PLC0415

    *parents, key = path.split(".")
    section: Any = Scenario.model_validate_json(json)
    for name in parents:
        if isinstance(section, list | tuple):
            section = section[int(name)] if name.isdigit() else None
        elif isinstance(section, dict):
            section = section.get(name)
        else:
            section = getattr(section, name, None)
    field = getattr(type(section), "model_fields", {}).get(key)
    for rule in [] if field is None else [*field.metadata, *_parts(field.annotation)]:
        if getattr(rule, "pattern", None) == LENGTH_OF_TIME:
            return SECONDS
        if getattr(rule, "read", None) is per_second:
            return "per second"
    return ""


def _parts(annotation: Any) -> Iterator[Any]:
    """Yield the members of a union and their metadata, at any depth."""
    for part in get_args(annotation):
        yield part
        yield from _parts(part)
