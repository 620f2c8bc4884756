"""What the calls of a period show: the ranking of the services, and how clear its lead is."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    import polars as pl

LEAST_COST: Final = math.log(1.15)
"""A service that adds less than 15 % is no suspect; healthy systems drift by as much."""

_LEAD: Final = 2
"""By which factor the cost of a service must exceed that of the next to be the clear cause."""


class Finding(NamedTuple):
    """The result of `rank_services` for a period."""

    services: pl.DataFrame

    @property
    def service(self) -> str | None:
        """The service with the highest cost, if any has one."""
        return self.services["service"][0] if self.services["cost"].sum() else None

    @property
    def cost(self) -> float:
        """The highest cost of a service."""
        return float(max(self.services["cost"], default=0.0))

    @property
    def measured(self) -> float:
        """The part of `cost` that comes from times and errors and has no other explanation."""
        return self.cost - float(self.services["ambiguous"].head(1).sum())

    @property
    def is_certain(self) -> bool:
        """Whether the times or errors of `service` are beyond chance."""
        return bool(self.services["is_certain"].head(1).any())

    @property
    def is_clear(self) -> bool:
        """Whether one service stands out without evidence that can have other causes."""
        _, second, *_ = *self.services["cost"], 0.0, 0.0
        return bool(self.measured > max(_LEAD * second, LEAST_COST)) and self.is_certain
