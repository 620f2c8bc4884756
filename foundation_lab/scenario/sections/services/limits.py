"""Limits on calls in a scenario file: their number, rate, resources and connections."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Literal, Self, TypeAlias

from pydantic import ConfigDict, Field, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.derived import (
    ValueSection,
    one_of,
    register_type,
    value_section,
)
from foundation_lab.scenario.sections.base.section import (
    Name,
    Positive,
    Seconds,
    Share,
    Whole,
    WholeOrZero,
    filled_in,
)
from foundation_lab.scenario.sections.services.service import ServiceSection
from foundation_lab.scenario.yaml.diagnostics import unknown
from foundation_lab.services import pool_presets
from foundation_lab.services.connection_pool import options
from foundation_lab.units.quantities import many

# -- Concurrent calls ------------------------------------------------------------------------------


register_type("FromHalf", Annotated[float, Field(ge=0.5, lt=1)])

VEGAS = value_section("vegas", classes.VegasLimit)
LEARNING = {
    "aimd": value_section("aimd", classes.AIMDLimit),
    "vegas": VEGAS,
    "gradient2": value_section("gradient2", classes.Gradient2Limit),
}
register_type("ConcurrencyLimit", one_of(**LEARNING))

if TYPE_CHECKING:
    AnyConcurrencyLimit: TypeAlias = ValueSection
    AnyRateLimit: TypeAlias = ValueSection
else:
    AnyConcurrencyLimit = one_of(**LEARNING, windowed=classes.WindowedLimit)
    AnyRateLimit = one_of(
        token_bucket=classes.TokenBucket,
        leaky_bucket=classes.LeakyBucket,
        fixed_window=classes.FixedWindow,
        sliding_window=classes.SlidingWindow,
        sliding_counter=classes.SlidingCounter,
        cycle=classes.CycleLimit,
    )


class AdaptiveLimiterSpec(ServiceSection, of=classes.AdaptiveLimiter):
    """Limits concurrent calls, adapting the limit to their latency and failures."""

    limit: AnyConcurrencyLimit = VEGAS(kind="vegas")


class LoadShedderSpec(ServiceSection, of=classes.LoadShedder):
    """Limits concurrent calls, and sheds those that it cannot serve in time."""

    thresholds: dict[int, WholeOrZero] = Field(default_factory=dict)


# -- Rate of calls ---------------------------------------------------------------------------------


class RateLimiterSpec(ServiceSection, of=classes.RateLimiter):
    """Limits the rate of calls."""

    limit: AnyRateLimit
    """Rate-limiting algorithm and its options."""
    amount: Positive = 1.0
    """Number of permits that each call consumes."""
    max_wait: Seconds | None = 0.0
    """Maximum time in seconds to wait for permits. Use 0 to reject calls immediately, or null to
    wait indefinitely."""

    @model_validator(mode="after")
    def _amount_is_within_the_limit(self) -> Self:
        largest = self.limit.build().largest
        if self.amount > largest:
            message = (
                f"amount is {self.amount:g}, but {self.limit.kind} grants at most {largest:g} at "
                "once"
            )
            raise ValueError(f"{message}. Lower amount, or raise the limit.")
        return self

    def call_method(self, service: Any) -> Callable[..., Any]:
        """Return a function that takes permits, waiting up to `max_wait`, and makes a call."""
        limiter: classes.RateLimiter = service
        return partial(limiter.call, amount=self.amount, max_wait=self.max_wait)


class ClientRateLimiterSpec(
    ServiceSection,
    of=classes.ClientRateLimiter,
    also=(classes.CubicRate, classes.RateMeter, classes.FillingBucket),
    without=("rate", "now", "start", "w_max"),
):
    """Limits the attempt rate and adapts it to rejections, like the AWS adaptive retry mode."""

    def arguments(self, services: object = None) -> dict[str, Any]:
        """Return the arguments, including `rate`."""
        return super().arguments(services) | {"rate": self._rate}

    def _rate(self, now: float) -> classes.ClientRate:
        return classes.ClientRate(
            now,
            cubic=classes.CubicRate(now, **self.arguments_of(classes.CubicRate)),
            meter=classes.RateMeter(now, **self.arguments_of(classes.RateMeter)),
            bucket=classes.FillingBucket(now, **self.arguments_of(classes.FillingBucket)),
        )


# -- Resources -------------------------------------------------------------------------------------


class ResourceManagerSpec(ServiceSection, of=classes.ResourceManager):
    """Limits resource usage with tokens. Each call holds one token of `resource`."""

    limits: Annotated[dict[Name, Whole], Field(min_length=1)]
    resource: Name | None = None
    """Resource that each call takes a token from. Required if `limits` lists more than one."""
    wait: bool = True
    """Whether a call waits when no token is available, instead of being rejected."""
    timeout: Seconds | None = None
    """Maximum wait in seconds. Unlimited by default."""

    @model_validator(mode="after")
    def _resource_exists(self) -> Self:
        names = ", ".join(self.limits)
        if self.resource is None and len(self.limits) > 1:
            raise ValueError(
                f"'resource' is required when there are several limits. Set it to one of: {names}"
            )
        if self.resource is not None and self.resource not in self.limits:
            raise ValueError(unknown("resource", self.resource, self.limits))
        if not self.wait and self.timeout is not None:
            raise ValueError("'timeout' has no effect with 'wait: false'. Remove one of them.")
        return self

    def call_method(self, service: Any) -> Callable[..., Any]:
        """Return a function that makes a call while it holds a token."""
        resource = next(iter(self.limits)) if self.resource is None else self.resource
        return partial(service.call, resource, wait=self.wait, timeout=self.timeout)


# -- Connection pools ------------------------------------------------------------------------------


register_type("Order", options.Order)
register_type("OpenedBy", options.OpenedBy)

PRESETS = {
    "hikaricp": pool_presets.hikaricp(),
    "sqlalchemy_queue_pool": pool_presets.sqlalchemy_queue_pool(),
}


def _size_or_preset(schema: dict[str, Any]) -> None:
    """Make the JSON Schema require `size` only if no preset is given."""
    schema["required"] = [key for key in schema["required"] if key != "size"]
    schema["anyOf"] = [{"required": ["size"]}, {"required": ["preset"]}]


class ConnectionManagerSpec(ServiceSection, of=classes.ConnectionManager):
    """A connection pool."""

    model_config = ConfigDict(json_schema_extra=_size_or_preset)

    preset: Literal["hikaricp", "sqlalchemy_queue_pool"] | None = None
    """Library whose defaults are used for any keys that you omit."""
    connect_failure: Share = 0.0
    """Probability that opening a connection fails."""
    per_replica: bool = False
    """Whether each replica of a server that uses this pool in `hold` gets its own copy of the
    pool."""

    @model_validator(mode="before")
    @classmethod
    def _preset_fills_in(cls, data: Any) -> Any:
        return filled_in(data, PRESETS, {})

    @model_validator(mode="after")
    def _options_are_compatible(self) -> Self:
        if self.opened_by == "pool" and self.max_overflow:
            message = "max_overflow is not supported with 'opened_by: pool'"
            raise ValueError(f"{message}. Set 'max_overflow: 0' and increase 'size' instead.")
        free = self.connect_time == 0 and self.connect_failure == 0
        by_default = self.size if free or self.opened_by == "pool" else 0
        idle = by_default if self.min_idle is None else min(self.min_idle, self.size)
        many("size" if idle == self.size else "min_idle", idle, 0)
        if self.opened_by == "caller" and self.min_idle and not free:
            raise ValueError(
                f"min_idle ({self.min_idle}) has no effect with 'opened_by: caller', which opens "
                "connections on demand. Set 'min_idle: 0' or 'opened_by: pool'."
            )
        return self
