"""The block `sweep` of a scenario file."""

from __future__ import annotations

from typing import Any, Self

from pydantic import Field, model_validator

from foundation_lab.scenario.sections.base.section import (
    Between0And1,
    Many,
    Name,
    NonEmpty,
    Section,
)
from foundation_lab.scenario.yaml.diagnostics import refuse


class SweepSpec(Section):
    """The default experiment for `foundation-lab sweep`. Command-line options override it."""

    vary: dict[str, NonEmpty[Any]] = Field(default_factory=dict)
    """Values to try for each path, such as `services.db.concurrency: [2, 4, 8]`. Every combination
    is run."""
    variants: list[Name] = Field(default_factory=list)
    """Variants to run alongside the baseline."""
    seeds: Many | None = None
    """Number of replications per setting. Defaults to 20."""
    precision: Between0And1 | None = None
    """Add seeds until the half-width of each confidence interval is at most this fraction of its
    estimate."""
    metrics: list[str] = Field(default_factory=list)
    """Metrics to report, which `precision` also applies to. Defaults to success, mean and p99."""

    @model_validator(mode="after")
    def _settings_are_distinct(self) -> Self:
        lists = [(("variants",), self.variants), *((("vary", p), v) for p, v in self.vary.items())]
        refuse(
            ((*path, at), f"{value!r} is listed twice. Remove the duplicate.")
            for path, values in lists
            for at, value in enumerate(values)
            if value in values[:at]
        )
        refuse(
            (("vary", key), f"'{key}' is not allowed in sweep.vary. Use sweep.{key}s instead.")
            for key in ("seed", "variant")
            if key in self.vary
        )
        return self
