"""What a learned model rests on: the observed load, and its cautions."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.learned import Caution as CautionSpec

_EARLIER_DESCRIPTION: Final = re.compile(r"[\d,]+ services? with [\d,]+ endpoints?, learned from ")
"""How models began their description before they had the section `learned`."""

_EARLIER_CAUTION: Final = (
    "The model has no section `learned`, so an earlier version wrote it. That version missed most "
    "limits of real systems, which makes forecasts for more load too optimistic; learn the model "
    "again."
)


class OpenCaution(NamedTuple):
    """A caution that the user has not resolved; see the section `learned`.

    Beyond the values of that section, `when` may be ``replicas``: the caution applies if the
    settings of an experiment differ in the number of replicas of its service.
    """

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
        replicas: The number of replicas by replica set.
        misfit: The factor by which the model missed its own traces; 1 if it did not.
        has_users: Whether the load is a closed loop, whose users wait for responses.
    """

    success: dict[str, float]
    in_progress: dict[str, float]
    cautions: tuple[OpenCaution, ...]
    replicas: dict[str, int] = field(default_factory=dict)
    misfit: float = 1.0
    has_users: bool = False


def basis_of(scenario: Scenario) -> Basis | None:
    """Return the basis of a learned model; ``None`` for any other scenario."""
    learned = scenario.learned
    if learned is None:
        earlier = Basis({}, {}, (OpenCaution(_EARLIER_CAUTION, None, "always"),))
        return earlier if _is_from_earlier_version(scenario) else None
    workloads = learned.workloads.items()
    unresolved = [
        OpenCaution(each.text, each.service, each.when)
        for each in learned.cautions
        if _is_unresolved(each, scenario)
    ]
    sets = {name: each for name, each in scenario.services.items() if each.tag() == "replica_set"}
    of_replicas = [caution for name in sets for caution in _of_replicas(name, scenario)]
    misfit = learned.misfit
    first = [] if misfit is None else [OpenCaution(misfit.text, None, "always")]
    return Basis(
        success={name: each.success for name, each in workloads if each.success is not None},
        in_progress=dict(learned.in_progress),
        cautions=(*first, *of_replicas, *unresolved),
        misfit=1.0 if misfit is None else misfit.factor,
        replicas={name: each.replicas for name, each in sets.items()},
        has_users={each.kind for each in scenario.workloads.values()} == {"closed_loop"},
    )


def cautions_of_one_run(scenario: Scenario) -> Iterator[str]:
    """Yield the cautions of a learned model that are known to apply before it runs."""
    learned = scenario.learned
    if learned is None:
        return
    if learned.misfit is not None:
        yield learned.misfit.text
    steps: list[Any] = [each for each in scenario.faults if each.kind == "load_step"]
    if learned.likely_users and any(step.factor > 1 for step in steps):
        yield (
            "The model's traces look like a load test whose users wait for each response, but "
            "the model keeps sending requests however slow the responses are. If it was such a "
            "test, this forecast for more load is too pessimistic; learn again with --users "
            f"{learned.likely_users}, or with the true number of users."
        )


def _is_unresolved(caution: CautionSpec, scenario: Scenario) -> bool:
    if caution.unless is not None and _value_at(caution.unless, scenario) is not None:
        return False
    if caution.once is None:
        return True
    value = _value_at(caution.once, scenario)
    if caution.below is None or not isinstance(value, int | float):
        return value is not None
    return value < caution.below


def _of_replicas(name: str, scenario: Scenario) -> Iterator[OpenCaution]:
    """Yield the reasons why more or fewer replicas may change less in the model than in reality."""
    from foundation_lab.scenario.sections.services.server import held_services  # noqa: PLC0415  (slow)

    replica_set = scenario.services[name]
    server = replica_set.backend
    if server.tag() != "server":
        return
    if server.workers is None and server.cores is None and not server.serial:
        text = (
            f"The model cannot say how many replicas {name} needs, because it has no limit on the "
            "workers or cores of a replica. Enter `workers` or `cores`."
        )
        yield OpenCaution(text, name, "replicas")
    if replica_set.replicas == 1:
        return
    for held in dict.fromkeys(each for _, each in held_services(replica_set)):
        pool = scenario.services[held]
        # A learned lock is a pool of one, and is meant to be shared.
        if pool.tag() == "connection_manager" and pool.size > 1 and not pool.per_replica:
            text = (
                f"All replicas of {name} share {held}. If each has its own, set "
                f"services.{held}.per_replica=true."
            )
            yield OpenCaution(text, name, "always")


def _is_from_earlier_version(scenario: Scenario) -> bool:
    repeats_requests = any(
        getattr(steps, "recorded", None) is not None
        for service in scenario.services.values()
        for steps in getattr(service, "endpoints", {}).values()
    )
    return repeats_requests or _EARLIER_DESCRIPTION.match(scenario.description) is not None


def _value_at(path: str, scenario: Scenario) -> object:
    """Return the value at a dotted path; ``None`` if there is none.

    The path of a server's key also holds after the server has got replicas.
    """
    value: Any = scenario
    for key in path.split("."):
        entries = value if isinstance(value, dict) else getattr(value, "__dict__", {})
        if key not in entries and entries.get("kind") == "replica_set":
            entries = vars(entries["backend"])
        value = entries.get(key)
    return value
