"""Workloads in a scenario file."""

from __future__ import annotations

from math import isclose
from typing import TYPE_CHECKING, Annotated, Any, Literal, Self, get_args

from pydantic import Discriminator, Field, Tag, field_validator, model_validator

from foundation_lab.scenario.sections.arrivals import AnyArrivals
from foundation_lab.scenario.sections.base.deferred import Deferred
from foundation_lab.scenario.sections.base.derived import register_type
from foundation_lab.scenario.sections.base.distributions import (
    Duration,
    PositiveDuration,
    can_exceed_zero,
    distribution,
)
from foundation_lab.scenario.sections.base.section import (
    Name,
    NonEmpty,
    Seconds,
    Section,
    Share,
)
from foundation_lab.scenario.sections.base.table_section import TimesSection
from foundation_lab.scenario.sections.base.workload_section import (
    Call,
    CallingSection,
    WorkloadSection,
)
from foundation_lab.scenario.sections.recorded_traffic.section import ReplaySpec
from foundation_lab.scenario.yaml.diagnostics import refuse, unknown
from foundation_lab.tables.parse_options import ParseOptions
from foundation_lab.workloads.closed_loop import ClosedLoop
from foundation_lab.workloads.sessions import PageGraph, Sessions, Step
from foundation_lab.workloads.trace_replay import TraceReplay
from foundation_lab.workloads.workload import PacedUsers, Workload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.scenario.sections.base.workload_section import Properties, Through
    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.simulation.engine import Simulation

register_type("Arrivals", AnyArrivals)


class OpenSpec(CallingSection, of=Workload):
    """An open-loop workload: requests arrive whether or not earlier ones have finished."""

    kind: Literal["open"] = "open"


class PacedSpec(CallingSection, of=PacedUsers):
    """Requests sent on a schedule over a fixed number of connections, like a load generator."""

    kind: Literal["paced"]


class ClosedLoopSpec(CallingSection, of=ClosedLoop):
    """A closed-loop workload: each user sends a request, waits, thinks and repeats."""

    kind: Literal["closed_loop"]
    think_time: PositiveDuration

    @field_validator("think_time")
    @classmethod
    def _think_time_exceeds_zero(cls, think_time: PositiveDuration) -> PositiveDuration:
        if not can_exceed_zero(think_time):
            message = (
                "The think time is always 0, so a request that fails immediately would repeat "
                "forever"
            )
            raise ValueError(f"{message}. Set a positive think_time.")
        return think_time


# -- Sessions --------------------------------------------------------------------------------------


class PageSpec(Section):
    """The request that a user sends on a page."""

    call: Call
    """Services that each request passes through, outermost first. The last one serves the
    request."""
    think_time: Duration | None = None
    """Think time in seconds before the request, as a number or a distribution. Defaults to the
    workload's think time."""

    def step(self, page: str, properties: Properties, through: Through) -> Step:
        """Return the page as a step of a session."""
        think_time = None if self.think_time is None else distribution(self.think_time)
        return Step(page, through(self.call, properties), think_time)


class SessionStepSpec(PageSpec):
    """A step that every user takes."""

    page: Name
    """Name of the page, as recorded in events."""


class UserSessionsSpec(WorkloadSection, of=Sessions, without=("steps",)):
    """Users who arrive, take several steps with think time in between, and leave."""

    kind: Literal["sessions"]
    steps: NonEmpty[SessionStepSpec] | None = None
    """Steps that every user takes, in order. Alternatively, set `pages` and `links`."""
    pages: Annotated[dict[Name, PageSpec], Field(min_length=1)] | None = None
    """Pages by name; users move between them at random."""
    links: dict[Name, dict[Name, Share]] | None = None
    """Transition probabilities from each page to the next. Any remainder is the probability of
    leaving. Users always leave after a page with no links."""
    start: Name | None = None
    """First page of every user. Defaults to the first of `pages`."""

    @model_validator(mode="after")
    def _pages_are_valid(self) -> Self:
        if (self.steps is None) == (self.pages is None):
            raise ValueError("Specify either 'steps', or 'pages' and 'links'.")
        if self.pages is None:
            alone = [key for key in ("links", "start") if getattr(self, key) is not None]
            if alone:
                raise ValueError(
                    f"'{alone[0]}' requires 'pages'. Use 'pages' instead of 'steps', or remove "
                    "the key."
                )
        else:
            refuse(_unknown_pages(self.pages, self.links or {}, self.start))
            pages = {page: Step(page, _no_call) for page in self.pages}
            PageGraph(pages, self.links or {}, start=self.start)  # raises if users can never leave
        return self

    @model_validator(mode="after")
    def _retries_take_time(self) -> Self:
        if self.max_failures is None:
            for place, page in self._all_pages():
                own = page.think_time
                if not can_exceed_zero(self.think_time if own is None else own):
                    where = ("think_time",) if own is None else (*place, "think_time")
                    message = (
                        "A step that fails immediately would be retried forever. Set a positive "
                        "think_time, or set max_failures."
                    )
                    refuse([(where, message)])
        return self

    def calls(self) -> Iterator[tuple[DataPath, Call]]:
        """Yield the services of each call, with the path of the call in the workload."""
        for place, page in self._all_pages():
            yield (*place, "call"), page.call

    def build(self, sim: Simulation, client: str, through: Through) -> Sessions:
        """Return the workload."""
        properties = self.properties(sim, client)
        if self.pages is None:
            steps = [step.step(step.page, properties, through) for step in self.steps or ()]
            way: list[Step] | PageGraph = steps
        else:
            pages = {
                name: page.step(name, properties, through) for name, page in self.pages.items()
            }
            way = PageGraph(pages, self.links or {}, start=self.start)
        return Sessions(sim, client, steps=way, node=self.node, **self.arguments())

    def _all_pages(self) -> Iterator[tuple[DataPath, PageSpec]]:
        for number, step in enumerate(self.steps or ()):
            yield ("steps", number), step
        for name, page in (self.pages or {}).items():
            yield ("pages", name), page


def _unknown_pages(
    pages: dict[str, PageSpec], links: dict[str, dict[str, float]], start: str | None
) -> Iterator[tuple[DataPath, str]]:
    if start is not None and start not in pages:
        yield ("start",), unknown("page", start, pages)
    for page, row in links.items():
        if page not in pages:
            yield ("links", page), unknown("page", page, pages)
        for other in row:
            if other not in pages:
                yield ("links", page, other), unknown("page", other, pages)
        if sum(row.values()) > 1 + 1e-9:
            message = f"The probabilities must sum to at most 1, got {sum(row.values()):g}."
            yield ("links", page), message


def _no_call() -> None:
    """Placeholder for a call when only the links between pages are checked."""


# -- Trace replay ----------------------------------------------------------------------------------


Row = tuple[Seconds, str | None]


class TraceReplaySpec(CallingSection, TimesSection, of=TraceReplay, without=("rows", "origin")):
    """Replays recorded requests with their timing and keys. The first is sent immediately."""

    kind: Literal["trace_replay"]
    rows: NonEmpty[Row] | None = None
    """Rows of [seconds, key], in any order. Use null for a request without a key."""
    time_column: str | None = None
    """Column that contains the timestamps, as date-times or seconds. Defaults to `timestamp`."""
    key_column: str | None = None
    """Column that contains the request keys. If omitted, requests have no recorded keys."""

    @model_validator(mode="after")
    def _has_one_source(self) -> Self:
        if (self.rows is None) == (self.file is None):
            raise ValueError("Specify exactly one of 'rows' and 'file'.")
        self.refuse_beside_file("time_column", "key_column")
        if self.rows is None:
            return self
        if self.keys is not None and any(key is not None for _, key in self.rows):
            raise ValueError(
                "The rows already contain keys. Remove them from the rows, or remove 'keys'."
            )
        times = [time for time, _ in self.rows]
        span = max(times) - min(times)
        if self.period is not None and self.period < span and not isclose(self.period, span):
            message = f"period must be at least the trace duration ({span:.12g} s)"
            refuse([(("period",), f"{message}, got {self.period:.12g}.")])
        if self.repeat != 1 and self.period is None and not span > 0:
            message = (
                "Cannot infer the repeat period, because all rows have the same time. Set 'period'."
            )
            raise ValueError(message)
        return self

    def read(self, path: Path, note: Note) -> TraceReplaySpec:
        """Return the replay with the rows from a file."""
        from foundation_lab.scenario.sections.base import trace_files as traffic  # noqa: PLC0415  (polars is heavy)

        rows = traffic.read_trace(
            path,
            self.time_column or "timestamp",
            self.key_column,
            self.speed,
            spread=self.spread,
            period=self.period,
            parse_options=self.parse_options(),
            note=note,
        )
        about_file = ("file", "time_column", "key_column", *ParseOptions.__struct_fields__)
        here = {"rows": rows, **dict.fromkeys(about_file)}
        return TraceReplaySpec.model_validate({**dict(iter(self)), **here})

    def build(self, sim: Simulation, client: str, through: Through) -> TraceReplay:
        """Return the workload.

        Raises:
            TypeError: The rows have not been read from their file yet.
        """
        if self.rows is None:
            raise self.unread("rows")
        properties = self.properties(sim, client)
        plain = through(self.call, properties)

        def call(row: Row) -> Callable[[], Any]:
            key = row[1]
            if key is None:
                return plain()  # type: ignore[no-any-return]
            return through(self.call, {**properties, "key": lambda: key})()  # type: ignore[no-any-return]

        return TraceReplay(sim, client, self.rows, call, time=0, node=self.node, **self.arguments())


# -- All workloads ---------------------------------------------------------------------------------


def kind_of(workload: Any) -> str:
    """Return the kind of a workload, given as a section or as unvalidated data; by default open."""
    given = workload.get("kind", "open") if isinstance(workload, dict) else "open"
    kind = getattr(workload, "kind", given)
    return kind if isinstance(kind, str) else ""


def _add_discriminator(schema: dict[str, Any]) -> None:
    """Add `discriminator` to a JSON Schema; pydantic omits it if a function finds the kind."""
    mapping = dict(zip(KINDS, (member["$ref"] for member in schema["oneOf"]), strict=True))
    schema["discriminator"] = {"mapping": mapping, "propertyName": "kind"}


WorkloadSpec = Annotated[
    Annotated[OpenSpec, Deferred(), Tag("open")]
    | Annotated[ClosedLoopSpec, Deferred(), Tag("closed_loop")]
    | Annotated[PacedSpec, Deferred(), Tag("paced")]
    | Annotated[UserSessionsSpec, Deferred(), Tag("sessions")]
    | Annotated[TraceReplaySpec, Deferred(), Tag("trace_replay")]
    | Annotated[ReplaySpec, Deferred(), Tag("replay")],
    Discriminator(kind_of),
    Field(json_schema_extra=_add_discriminator),
]

KINDS = [get_args(each)[-1].tag for each in get_args(get_args(WorkloadSpec)[0])]
"""All kinds of workloads."""
