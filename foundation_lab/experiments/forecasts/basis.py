"""What a learned model rests on: the observed load, and its cautions."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

_EARLIER_DESCRIPTION: Final = re.compile(r"[\d,]+ services? with [\d,]+ endpoints?, learned from ")
"""How models began their description before they had the section `learned`."""

_EARLIER_CAUTION: Final = (
    "The model has no section `learned`, so an earlier version wrote it. That version missed most "
    "limits of real systems, which makes forecasts for more load too good; learn the model again."
)


class Caution(NamedTuple):
    """A caution in the model's file that the user has not resolved; see the section `learned`."""

    text: str
    service: str | None
    when: str


@dataclass(frozen=True)
class Basis:
    """The section `learned` of a scenario, as data that can be sent to a worker.

    Attributes:
        success: The observed share of successful requests by workload.
        in_progress: The observed mean number of requests by service.
        cautions: The cautions.
    """

    success: dict[str, float]
    in_progress: dict[str, float]
    cautions: tuple[Caution, ...]


def basis_of(scenario: Scenario) -> Basis | None:
    """Return the basis of a learned model; ``None`` for any other scenario."""
    learned = scenario.learned
    if learned is None:
        earlier = Basis({}, {}, (Caution(_EARLIER_CAUTION, None, "always"),))
        return earlier if _is_from_earlier_version(scenario) else None
    workloads = learned.workloads.items()
    return Basis(
        success={name: each.success for name, each in workloads if each.success is not None},
        in_progress=dict(learned.in_progress),
        cautions=tuple(
            Caution(each.text, each.service, each.when)
            for each in learned.cautions
            if each.unless is None or _value_at(each.unless, scenario) is None
        ),
    )


def _is_from_earlier_version(scenario: Scenario) -> bool:
    repeats_requests = any(
        getattr(steps, "recorded", None) is not None
        for service in scenario.services.values()
        for steps in getattr(service, "endpoints", {}).values()
    )
    return repeats_requests or _EARLIER_DESCRIPTION.match(scenario.description) is not None


def _value_at(path: str, scenario: Scenario) -> object:
    """Return the value at a dotted path; ``None`` if there is none."""
    value: Any = scenario
    for key in path.split("."):
        value = (
            value.get(key) if isinstance(value, dict) else getattr(value, "__dict__", {}).get(key)
        )
    return value
