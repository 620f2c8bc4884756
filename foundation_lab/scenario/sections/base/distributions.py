"""Durations in a scenario file: a number of seconds, or a distribution."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal, Self, TypeAlias

from pydantic import Field, model_validator

from foundation_lab.distributions import compositions, distribution as distributions, quantiles
from foundation_lab.scenario.sections.base.derived import ValueSection, one_of, register_type
from foundation_lab.scenario.sections.base.section import (
    NonEmpty,
    Positive,
    PositiveSeconds,
    Seconds,
)
from foundation_lab.scenario.sections.base.table_section import TableSection, tables_in

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.scenario.sections.base.table_section import Note


# -- Samples ---------------------------------------------------------------------------------------


COLUMN = "duration"
"""Default name of the column of durations."""


class EmpiricalDuration(TableSection):
    """Durations drawn from a sample, optionally interpolated between neighbouring values."""

    kind: Literal["empirical"]
    values: NonEmpty[Seconds] | None = None
    """Sample durations in seconds, in any order."""
    column: str | None = None
    """Column that contains the sample. Defaults to `duration`."""
    scale: Positive | None = None
    """Multiplier that converts the file's values to seconds, such as 0.001 for milliseconds."""
    interpolate: bool = False
    """Whether to interpolate between neighbouring sample values."""

    @model_validator(mode="after")
    def _has_one_source(self) -> Self:
        if (self.values is None) == (self.file is None):
            raise ValueError("Specify exactly one of 'values' and 'file'.")
        if self.interpolate and self.values is not None and len(self.values) == 1:
            raise ValueError("Interpolation requires at least 2 values.")
        return self.refuse_beside_file("column", "scale")

    def read(self, path: Path, note: Note) -> EmpiricalDuration:
        """Return the same section with the values of a file."""
        from foundation_lab.scenario.sections.base.trace_files import read_numbers  # noqa: PLC0415 (polars is heavy)

        read = read_numbers(
            path,
            self.column or COLUMN,
            "column",
            self.scale,
            parse_options=self.parse_options(),
            note=note,
        )
        return EmpiricalDuration(kind=self.kind, values=read, interpolate=self.interpolate)

    def build(self) -> Distribution:
        """Return the distribution.

        Raises:
            TypeError: The values have not been read from their file.
        """
        if self.values is None:
            raise self.unread("values")
        return compositions.empirical(self.values, interpolate=self.interpolate)


# -- Mixtures and sums -----------------------------------------------------------------------------


register_type("Duration", "Duration")  # defined below


class MixtureDuration(ValueSection, of=compositions.mixture):
    """A weighted mixture of durations and distributions."""

    kind: Literal["mixture"]


class ShiftedDuration(ValueSection, of=compositions.shifted):
    """The sum of a fixed time and another duration."""

    kind: Literal["shifted"]


# -- Durations in a scenario file: a number of seconds, or a distribution --------------------------


# With a smaller shape, a drawn duration could exceed the range of a float.
register_type("Shape", Annotated[float, Field(ge=0.01, allow_inf_nan=False)])

if TYPE_CHECKING:
    AnyDistribution: TypeAlias = ValueSection | EmpiricalDuration
    Duration: TypeAlias = float | AnyDistribution
    PositiveDuration: TypeAlias = float | AnyDistribution
else:
    AnyDistribution = one_of(
        constant=distributions.constant,
        exponential=distributions.exponential,
        uniform=distributions.uniform,
        normal=distributions.normal,
        lognormal=distributions.lognormal,
        erlang=distributions.erlang,
        gamma=distributions.gamma,
        weibull=distributions.weibull,
        pareto=distributions.pareto,
        hyperexponential=compositions.hyperexponential,
        mixture=MixtureDuration,
        shifted=ShiftedDuration,
        triangular=compositions.triangular,
        quantiles=quantiles,
        empirical=EmpiricalDuration,
    )
    Duration = Seconds | AnyDistribution
    """A number of seconds, 0 or more, or a distribution."""
    PositiveDuration = PositiveSeconds | AnyDistribution
    """A number of seconds above 0 or a distribution."""

register_type("Duration", Duration)
register_type("Distribution", AnyDistribution)


def distribution(spec: Duration) -> Distribution:
    """Return the distribution for a duration; a number is a constant."""
    return distributions.constant(spec) if isinstance(spec, float | int) else spec.build()


def can_exceed_zero(spec: Duration) -> bool:
    """Return whether a duration can be above 0; true if it has a sample that is not read yet."""
    return any(tables_in(spec)) or distribution(spec).mean > 0


def refuse_zero_weights(weights: list[float]) -> None:
    """Raise `ValueError` if all weights are 0."""
    if not any(weights):
        raise ValueError("All weights are 0. At least one must be positive.")
