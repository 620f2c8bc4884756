"""The steps of an endpoint in a scenario file: their keys, and the calls that they contain."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final, NamedTuple, Self

from pydantic import Field, model_validator

from foundation_lab.scenario.recorded import holds_in, rows_of, totals_of
from foundation_lab.scenario.sections.base.distributions import (
    Duration,
    distribution,
    refuse_zero_weights,
)
from foundation_lab.scenario.sections.base.section import (
    Many,
    Name,
    NonEmpty,
    NotNegative,
    Seconds,
    Section,
    Share,
)
from foundation_lab.scenario.sections.base.table_section import TableSection
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.scenario.yaml.diagnostics import DataPath

ACTIONS: Final = ("work", "delay", "call", "parallel", "choose", "steps", "recorded", "error_rate")
"""A step has exactly one of these keys."""


class EndpointStep(Section):
    """One step of an endpoint: a single action and its options."""

    work: Duration | None = None
    """The server's own work in seconds, as a number or a distribution."""
    delay: Duration | None = None
    """Seconds to wait, for example for the network. Server faults slow down `work`, but not this
    delay."""
    call: Name | NonEmpty[Name] | None = None
    """The endpoint or service to call. A list names the services that the call passes through,
    outermost first."""
    parallel: Annotated[list[Steps], Field(min_length=1)] | None = None
    """Steps, or lists of steps, to run concurrently. The first failure cancels the others."""
    choose: Annotated[list[Alternative], Field(min_length=1)] | None = None
    """Alternatives, each with a `weight` and `steps`. Each request takes one of them."""
    steps: Steps | None = None
    """Steps to run sequentially."""
    recorded: RecordedSpec | None = None
    """Steps replayed from recorded requests, as written by `foundation-lab learn`."""
    error_rate: Share | None = None
    """Probability that the request fails at this point."""
    hold: Name | None = None
    """Pool or lock in which the request holds a slot while `steps` run. Use a name from the
    server's `pools`, or a service such as a `connection_manager` or a `bulkhead`."""
    handover: Seconds = 0.0
    """Used with `hold`: extra seconds before `steps` start if the request had to wait for its slot,
    as when a full pool must replace a connection. The slot is held during this time."""
    chance: Share = 1.0
    """Probability that a request runs the step."""
    repeat: Many = 1
    """Number of times to run the step sequentially."""
    fan_out: Many = 1
    """Number of copies of the step to run concurrently."""
    ignore_errors: bool = False
    """Whether the request continues when the step fails."""
    background: bool = False
    """Whether the request continues without waiting for the step."""
    correlation: Share = 0.0
    """Makes a request that is slow in one step tend to be slow in the others. Each client request
    draws one random number for all its steps, and this value is the correlation between that number
    and the step's duration. Applies to `work` or `delay` with a `quantiles` distribution."""

    @model_validator(mode="after")
    def _has_one_action(self) -> Self:
        given = [key for key in ACTIONS if getattr(self, key) is not None]
        if self.hold is not None and self.steps is None:
            message = f"'hold' requires the steps to run while {self.hold!r} is held. Use "
            raise ValueError(message + f"{{hold: {self.hold}, steps: [...]}}")
        if self.handover and self.hold is None:
            raise ValueError(
                "'handover' only applies to a step that holds a pool. Add 'hold', or remove "
                "'handover'."
            )
        if not given:
            raise ValueError(f"The step does nothing. Add one of the keys {', '.join(ACTIONS)}.")
        if given[1:]:
            message = (
                f"A step can have only one action, got {' and '.join(given)}. Split it into "
                "separate steps."
            )
            raise ValueError(message)
        if self.correlation and getattr(self.work or self.delay, "kind", None) != "quantiles":
            message = (
                "'correlation' requires a 'work' or 'delay' distribution of kind quantiles. "
                "Change the distribution, or remove 'correlation'."
            )
            raise ValueError(message)
        if self.choose is not None:
            refuse_zero_weights([each.weight for each in self.choose])
        return self


class Alternative(Section):
    """One alternative in a `choose` step."""

    weight: NotNegative = 1.0
    """Relative frequency of the alternative."""
    steps: Steps
    """Steps to run for this alternative. Use [] for none."""


class RecordedSpec(TableSection):
    """Recorded requests for an endpoint to replay."""

    endpoint: str
    """The endpoint whose requests are read from the table."""
    calls: dict[str, Steps] = Field(default_factory=dict)
    """Steps that perform each call named in the table. Add retries or timeouts here."""
    requests: str | None = None
    """The requests as a JSON string, populated from `file`."""

    @model_validator(mode="after")
    def _is_complete(self) -> Self:
        if (self.requests is None) == (self.file is None):
            raise ValueError("Specify exactly one of 'file' and 'requests'.")
        for name in self.totals()[1]:
            if name not in self.calls:
                raise ValueError(
                    f"The recorded requests call {name!r}, which is missing from 'calls'. Add it, "
                    "or map it to [] to skip it."
                )
        return self

    def totals(self) -> tuple[float, dict[str, float]]:
        """Return the mean own work in seconds and the mean numbers of calls; none before `read`."""
        return (0.0, {}) if self.requests is None else totals_of(self.requests)

    def read(self, path: Path, note: Note) -> RecordedSpec:
        """Return the same section with the requests of a file."""
        rows = ",".join(
            f"[{'false' if arrival is None else 'true'},{steps}]"
            for _, arrival, steps in rows_of(path, self.endpoint).iter_rows()
        )
        return RecordedSpec(endpoint=self.endpoint, calls=self.calls, requests=f"[{rows}]")


Step = Seconds | Name | EndpointStep
"""A length of time is own work, and a name is a call."""
Steps = Step | list[Step]


class CallSite(NamedTuple):
    """A call in a scenario file.

    Attributes:
        path: The path of the call.
        call: A name, or a list of names with the outermost first.
        times: The mean number of such calls per request, if nothing fails.
    """

    path: DataPath
    call: str | list[str]
    times: float = 1.0

    @property
    def names(self) -> list[str]:
        """The names of the services, the outermost first."""
        return [self.call] if isinstance(self.call, str) else self.call


def spelled_out(step: Step) -> EndpointStep:
    """Return a step as a section, also if it is written as a length of time or a name."""
    if isinstance(step, EndpointStep):
        return step
    seconds = as_seconds(step)
    return EndpointStep(call=str(step)) if seconds is None else EndpointStep(work=seconds)


def call_sites(steps: Steps, path: DataPath = ()) -> Iterator[CallSite]:
    """Yield the calls within the steps at a path."""
    for place, written, times in _walk(steps, path, 1.0):
        step = spelled_out(written)
        if step.call is not None:
            yield CallSite((*place, "call") if step is written else place, step.call, times)


def hold_sites(steps: Steps, path: DataPath = ()) -> Iterator[tuple[DataPath, str]]:
    """Yield the path and the name of each pool or lock that the steps at a path hold."""
    for place, written, _ in _walk(steps, path, 1.0):
        step = spelled_out(written)
        if step.hold is not None:
            yield (*place, "hold"), step.hold
        if step.recorded is not None and step.recorded.requests is not None:
            yield from (((*place, "recorded"), name) for name in holds_in(step.recorded.requests))


def own_seconds(steps: Steps, *, delays: bool = True) -> float:
    """Return the mean sum of the own work of steps, and of their delays."""
    found = [(spelled_out(step), times) for _, step, times in _walk(steps, (), 1.0) if times]
    lengths = [(each.work or (each.delay if delays else None), times) for each, times in found]
    return sum(times * distribution(length).mean for length, times in lengths if length)


def _walk(steps: Steps, path: DataPath, times: float) -> Iterator[tuple[DataPath, Step, float]]:
    """Yield every step with its path and the mean number of times that a request takes it."""
    if isinstance(steps, list):
        for number, each in enumerate(steps):
            yield from _walk(each, (*path, number), times)
        return
    step = spelled_out(steps)
    times *= step.chance * step.repeat * step.fan_out
    yield path, steps, times
    if step.steps is not None:
        yield from _walk(step.steps, (*path, "steps"), times)
    for number, branch in enumerate(step.parallel or ()):
        yield from _walk(branch, (*path, "parallel", number), times)
    if step.recorded is not None:
        seconds, calls = step.recorded.totals()
        yield path, seconds, times
        for name, call in step.recorded.calls.items():
            yield from _walk(call, (*path, "recorded", "calls", name), times * calls.get(name, 0))
    total = sum(each.weight for each in step.choose or ())
    for number, way in enumerate(step.choose or ()):
        inner = (*path, "choose", number, "steps")
        yield from _walk(way.steps, inner, times * way.weight / total)
