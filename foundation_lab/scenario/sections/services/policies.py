"""Policies for failed and slow calls in a scenario file: retries, breakers, timeouts, fallbacks."""

from __future__ import annotations

from collections.abc import Mapping
from math import inf
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self, TypeAlias

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.derived import (
    ValueSection,
    one_of,
    register_type,
    value_section,
)
from foundation_lab.scenario.sections.base.section import (
    Name,
    PositiveSeconds,
    filled_in,
)
from foundation_lab.scenario.sections.services.service import (
    CallPosition,
    Parts,
    Reference,
    ServiceSection,
)

# -- Retries ---------------------------------------------------------------------------------------


EXPONENTIAL = value_section("exponential", classes.exponential_backoff)

if TYPE_CHECKING:
    AnyBackoff: TypeAlias = ValueSection
    AnyJitter: TypeAlias = ValueSection
    BudgetSpec: TypeAlias = ValueSection
else:
    AnyBackoff = one_of(
        fixed=classes.fixed_backoff,
        linear=classes.linear_backoff,
        exponential=EXPONENTIAL,
        fibonacci=classes.fibonacci_backoff,
        decorrelated=classes.decorrelated_backoff,
        decorrelated_v2=classes.decorrelated_v2_backoff,
    )
    AnyJitter = one_of(factor=classes.factor_jitter, additive=classes.additive_jitter)
    register_type("Tokens", Annotated[float, Field(ge=0.001, allow_inf_nan=False)])
    BudgetSpec = one_of(
        window=classes.WindowBudget,
        throttle=classes.ThrottleTokens,
        quota=classes.RetryQuota,
        adaptive_throttle=classes.AdaptiveThrottle,
    )


def _budget(given: Any, services: Parts) -> Any:
    """Return a new budget, or the shared budget with the given name."""
    return services.budgets[given] if isinstance(given, str) else given.build()


register_type("Backoff", AnyBackoff)
register_type("Strategy", AnyBackoff)
register_type("RetryBudget", Name | BudgetSpec, _budget)


class RetrySpec(ServiceSection, of=classes.Retry):
    """Retries failed calls."""

    backoff: AnyBackoff = EXPONENTIAL(kind="exponential", base=0.1, cap=10.0)
    jitter: Literal["none", "full", "equal"] | AnyJitter = "none"
    """Jitter applied to the delay between attempts. `full` picks a random value between 0 and the
    delay, and `equal` picks one between half the delay and the full delay."""


# -- Circuit breakers ------------------------------------------------------------------------------


if TYPE_CHECKING:
    AnyWindow: TypeAlias = ValueSection
else:
    AnyWindow = one_of(count=classes.CountWindow, time=classes.TimeWindow)

PRESETS: dict[str, dict[str, Any]] = {
    "resilience4j": {
        "window": {
            "kind": "count",
            "size": 100,
            "failure_rate": 0.5,
            "slow_rate": 1.0,
            "minimum_calls": 100,
        },
        "slow_call_duration": 60.0,
        "reset_timeout": 60.0,
        "automatic_half_open": False,
        "half_open_calls": 10,
        "half_open_rule": "rate",
    },
    "polly": {
        "window": {"kind": "time", "seconds": 30.0, "failure_rate": 0.1, "minimum_calls": 100},
        "reset_timeout": 5.0,
        "automatic_half_open": False,
        "half_open_calls": 1,
    },
    "finagle": {
        "failure_threshold": 5,
        "reset_backoff": {"kind": "exponential", "base": 5.0, "cap": 300.0},
        "half_open_calls": 1,
    },
}
"""The defaults of other libraries, as in `breaker_presets`, which names the sources."""

ALTERNATIVES = {
    "window": ("failure_threshold",),
    "half_open_rule": ("failure_threshold",),
    "reset_backoff": ("reset_timeout", "use_retry_after"),
}
"""For each key of a preset, the keys that override it if the file has one of them."""


class CircuitBreakerSpec(ServiceSection, of=classes.CircuitBreaker, without=("counting",)):
    """Temporarily rejects calls after repeated failures."""

    preset: Literal["resilience4j", "polly", "finagle"] | None = None
    """Library whose defaults are used for any keys that you omit."""
    window: AnyWindow | None = None
    """Sliding window whose failure rate or slow-call rate opens the breaker. Replaces the
    `failure_threshold` count of consecutive failures."""
    reset_timeout: PositiveSeconds = 30.0
    """Seconds that the breaker stays open before it becomes half-open and allows trial calls."""
    reset_backoff: AnyBackoff | None = None
    """Backoff, in seconds, that replaces `reset_timeout` and grows each time the breaker
    reopens."""
    use_retry_after: bool = False
    """Whether to use the `retry_after` of the error that opened the breaker, if present, instead of
    `reset_timeout`."""
    max_retry_after: PositiveSeconds | None = None
    """Maximum open time in seconds that `use_retry_after` can set. Unlimited by default."""
    reset_jitter: Literal["none", "full", "equal"] = "none"

    @model_validator(mode="before")
    @classmethod
    def _preset_fills_in(cls, data: Any) -> Any:
        return filled_in(data, PRESETS, ALTERNATIVES)

    @model_validator(mode="after")
    def _has_one_open_duration(self) -> Self:
        if self.use_retry_after and self.reset_backoff is not None:
            message = (
                "use_retry_after and reset_backoff both control how long the breaker stays open. "
                "Remove one of them."
            )
            raise ValueError(message)
        if self.max_retry_after is not None and not self.use_retry_after:
            raise ValueError(
                "max_retry_after requires use_retry_after. Add 'use_retry_after: true'."
            )
        return self

    @model_validator(mode="after")
    def _rate_rule_has_a_window(self) -> Self:
        if self.half_open_rule == "rate" and self.window is None:
            raise ValueError("half_open_rule 'rate' requires a sliding window. Add 'window'.")
        return self

    def arguments(self, services: object = None) -> dict[str, Any]:
        """Return the arguments, with `counting` and `reset_timeout` made from several keys."""
        counting = None if self.window is None else self.window.build()
        given = super().arguments(services)
        return given | {"counting": counting, "reset_timeout": self._reset_timeout()}

    def _reset_timeout(self) -> Any:
        if self.reset_backoff is not None:
            return self.reset_backoff.build()
        if self.use_retry_after:
            cap = inf if self.max_retry_after is None else self.max_retry_after
            return classes.retry_after_or(self.reset_timeout, cap=cap)
        return self.reset_timeout


# -- Timeouts and fallbacks ------------------------------------------------------------------------


class TimeoutSpec(ServiceSection, of=classes.Timeout):
    """Limits the duration of a call."""

    unfinished_work: Literal["interrupt", "ghost"] = "interrupt"


class FallbackSpec(ServiceSection, of=classes.Fallback, without=("value", "function", "call")):
    """Returns a substitute result when a call fails."""

    references: ClassVar = {"ask": Reference(CallPosition.END, "A fallback must call a backend")}

    ask: Name | None = None
    """Name of the service to call instead. By default, an empty result is returned immediately."""

    def request_properties(self, specs: Mapping[str, ServiceSection]) -> tuple[str, ...]:
        """Return the properties that the service in `ask` accepts."""
        return () if self.ask is None else specs[self.ask].request_properties(specs)

    def arguments(self, services: Any = None) -> dict[str, Any]:
        """Return the arguments, including the source of the substitute result."""
        source = {"value": None} if self.ask is None else {"call": services[self.ask].request}
        return super().arguments(services) | source
