"""The random failures of a model."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, TypeAlias

from foundation_lab.agents.model_server.answers import ModelError
from foundation_lab.units.quantities import plain, share

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation

Rate: TypeAlias = float | Callable[[float], float]

TEMPORARY: Final = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE, 529)
"""The errors that have the header ``retry-after``; 529 is Anthropic's status for overload."""


class FailureDraws:
    """Draws the failures of requests; each kind has a random stream of its own.

    `rates` has the probability of each kind other than `errors`; see `ModelServer`.
    """

    def __init__(
        self,
        sim: Simulation,
        name: str,
        errors: Mapping[int, Rate],
        retry_after: float | None,
        **rates: Rate,
    ) -> None:
        if not (isinstance(errors, Mapping) and all(key in range(400, 600) for key in errors)):
            raise ValueError(
                f"errors={errors!r} is invalid. Pass a dict that maps HTTP status codes (400 to "
                "599) to probabilities, such as {429: 0.1}."
            )
        self._retry_after = retry_after
        self._sim = sim
        self._name = name
        self._errors = {int(status): errors[status] for status in sorted(errors)}
        self._rates = rates
        self._shares({key: rate for key, rate in self._errors.items() if not callable(rate)})
        for kind, rate in rates.items():
            if not callable(rate):
                share(f"{kind}_rate", rate)

    def happens(self, kind: str) -> bool:
        """Return whether a request has a failure of this kind."""
        rate = self._now(f"{kind}_rate", self._rates[kind])
        return rate > 0 and self._draw(kind) < rate

    def error(self) -> ModelError | None:
        """Return the HTTP error of a request, if it has one."""
        drawn = self._draw("errors")
        for status, rate in self._shares(self._errors).items():
            drawn -= rate
            if drawn < 0:
                wait = self._retry_after if status in TEMPORARY else None
                return ModelError(status, retry_after=wait)
        return None

    def _shares(self, errors: Mapping[int, Rate]) -> dict[int, float]:
        shares = {status: self._now(f"errors[{status}]", rate) for status, rate in errors.items()}
        if round(math.fsum(shares.values()), 9) > 1:
            raise ValueError(
                f"errors={shares!r} is invalid. The probabilities must sum to at most 1."
            )
        return shares

    def _now(self, name: str, rate: Rate) -> float:
        return share(name, plain(rate(self._sim.now) if callable(rate) else rate))

    def _draw(self, kind: str) -> float:
        return self._sim.stream(f"model_server.{self._name}.{kind}").random()
