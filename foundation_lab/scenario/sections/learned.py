"""The section `learned`: what the traces behind a model showed, and what they did not."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from foundation_lab.scenario.sections.base.section import (
    FromOne,
    Name,
    NotNegative,
    PerSecond,
    Positive,
    Seconds,
    Section,
    Share,
    Whole,
)


class Caution(Section):
    """A caveat about a learned model, shown with the forecasts that it applies to."""

    text: Annotated[str, Field(min_length=1)]
    """Text of the caveat, in complete sentences."""
    service: Name | None = None
    """The service that the caveat concerns. Defaults to all services."""
    when: Literal["always", "busier", "abandoned"] = "always"
    """Which forecasts show the caveat: all (`always`), those in which the service has clearly more
    requests in flight than were observed (`busier`), or those in which a timeout expires
    (`abandoned`)."""
    unless: str | None = None
    """Path of a setting, such as `services.db.workers`. The caveat is omitted if that setting is
    not null."""
    once: str | None = None
    """Path of a setting. The caveat is omitted while that setting is null."""
    below: Whole | None = None
    """Used with `once`: the caveat is shown only if that setting is below this number."""


class MisfitSpec(Section):
    """How far a learned model deviates from the traces that it was learned from."""

    factor: FromOne
    """Extra factor by which servers' own work is varied, up and down, for forecast ranges."""
    text: Annotated[str, Field(min_length=1)]
    """The caveat shown at the start of every forecast."""


class ObservedWorkload(Section):
    """Statistics observed in the traces for a workload's requests or a consumer's jobs."""

    rate: PerSecond
    """Requests per second."""
    success: Share | None = None
    """Fraction of requests that succeeded."""
    p50: Seconds | None = None
    """Median latency of successful requests in seconds."""
    p95: Seconds | None = None
    """95th percentile latency of successful requests in seconds."""


class LearnedSpec(Section):
    """Marks a scenario as learned from traces, so that its forecasts get ranges and caveats."""

    format: Literal[1]
    """Format version of this section."""
    workloads: dict[Name, ObservedWorkload] = Field(default_factory=dict)
    """Observed request statistics for each workload."""
    consumers: dict[Name, ObservedWorkload] = Field(default_factory=dict)
    """Observed job statistics for each server that is called in the background."""
    in_progress: dict[Name, NotNegative] = Field(default_factory=dict)
    """Observed mean number of in-flight requests in each service, including queued ones."""
    cautions: list[Caution] = Field(default_factory=list)
    """Caveats about what the traces did not show and how that affects forecasts."""
    likely_users: Whole | None = None
    """Estimated number of users, if the traces look like a closed-loop workload but the model does
    not use one."""
    misfit: MisfitSpec | None = None
    """The largest deviation, if the model as learned did not reproduce the traces."""
    fixed_waits: list[Name] = Field(default_factory=list)
    """Services whose recorded times may include queueing time. You cannot set workers on them."""
    work_factor: Positive = 1.0
    """Multiplier for the own work of all servers. Experiments vary it to find the bounds of a
    forecast range."""
