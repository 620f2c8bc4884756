"""The keys of the section `what_if`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from pydantic import Field

from foundation_lab.scenario.sections.base.section import (
    Name,
    NotNegative,
    Positive,
    PositiveSeconds,
    Section,
    Share,
    WholeOrZero,
)


class WhatIfSpec(Section):
    """What-if changes for the whole run. Each is one setting, such as `what_if.slower.db=2`."""

    load: NotNegative = 1.0
    """Load multiplier for all workloads, equivalent to a `load_step` on each."""
    slower: dict[Name, Positive] = Field(default_factory=dict)
    """Multiplier for a service's own work, as with `slow_down`. Values below 1 make it faster."""
    time_limit: dict[Name, PositiveSeconds | None] = Field(default_factory=dict)
    """Timeout for each attempt to call a service or `service.endpoint`, including calls from
    workloads. Replaces any existing timeout on the attempt. Null has no effect."""
    hit_ratio: dict[Name, Share] = Field(default_factory=dict)
    """Cache hit ratio. Requires a learned model in the exact form. Use the name of the cache or, if
    it has no spans, of the service or `service.endpoint` that contains it."""
    max_calls: dict[Name, WholeOrZero] = Field(default_factory=dict)
    """Maximum number of calls that one request makes to each endpoint of a service, or to
    `service.endpoint`. Requires a learned model in the exact form. Loops are cut short, and the
    remaining calls keep their timing."""


@dataclass(frozen=True)
class Before:
    """What a scenario was before its what-ifs were written out. Comparisons ignore it.

    Attributes:
        sections: The data of `what_if`, and of the other sections that have changed.
    """

    sections: dict[str, Any] | None = field(default=None, compare=False)
