"""The summary of a recording."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast, get_args

import msgspec

from foundation_lab.analytics.description import tabulate
from foundation_lab.analytics.objectives.verdicts import Verdict, objectives
from foundation_lab.analytics.run_tables.failures import Failures, failures
from foundation_lab.analytics.run_tables.incidents import (
    Alert,
    Fault,
    Notifier,
    Service,
    alerts,
    faults,
    notifiers,
    services,
)
from foundation_lab.analytics.run_tables.measures import (
    ServiceSummary,
    summaries,
)
from foundation_lab.analytics.run_tables.periods import Period, periods
from foundation_lab.analytics.run_tables.protocols import Protocol, protocols
from foundation_lab.analytics.run_tables.routes import Route, routes
from foundation_lab.analytics.run_tables.services.hosts import (
    Autoscaler,
    Backend,
    Balancer,
    EventLoop,
    Server,
    Supervisor,
)
from foundation_lab.analytics.run_tables.services.kinds import SERVICE_KINDS
from foundation_lab.analytics.run_tables.services.limits import (
    AdaptiveLimit,
    Bulkhead,
    Limiter,
    Pool,
    Queue,
    Resource,
    Shedder,
)
from foundation_lab.analytics.run_tables.services.wrappers import (
    Breaker,
    Cache,
    Fallback,
    Hedge,
    Retry,
    Timeout,
)
from foundation_lab.analytics.run_tables.simpy_models import (
    ModelProcess,
    ModelResource,
    model_processes,
    model_resources,
)
from foundation_lab.analytics.run_tables.timings import Timing, timings
from foundation_lab.analytics.run_tables.usage import ServiceUsage, service_usage
from foundation_lab.analytics.streams.account import Client, requests_in
from foundation_lab.analytics.subjects import refuse_several
from foundation_lab.analytics.usage.bottleneck import Bottleneck
from foundation_lab.analytics.usage.reading import overview
from foundation_lab.documents import html
from foundation_lab.documents.blocks import Block, Paragraph, Section
from foundation_lab.prose import code
from foundation_lab.recording.inputs import opened
from foundation_lab.recording.overview import understood
from foundation_lab.recording.remembered import remembered
from foundation_lab.recording.work.estimates import caution_on, estimates_in
from foundation_lab.telemetry import events
from foundation_lab.units.formatting import length_text
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording


class Summary(msgspec.Struct, frozen=True):
    """The summary of a recording.

    Attributes:
        run: The run.
        requests: The requests of all clients together.
        clients: The requests of each client.
        services: All services that started, with status, restarts and events.
        breakers: The circuit breakers.
        pools: The connection pools.
        backends: The backends.
        event_loops: The event loops.
        balancers: The load balancers.
        shedders: The load shedders, and the backends that shed load.
        adaptive_limits: The adaptive limiters.
        queues: The message queues.
        autoscalers: The autoscalers.
        supervisors: The supervisors.
        retries: The retrying services.
        hedges: The hedges.
        timeouts: The timeouts.
        fallbacks: The fallbacks.
        bulkheads: The bulkheads.
        caches: The caches.
        limiters: The rate limiters.
        resources: The limited resources.
        timings: The durations of each service's events.
        faults: The occurrences of faults.
        alerts: The alerts that fired.
        protocols: The sessions of agents, per protocol.
        objectives: The objectives of the scenario, and whether they were met.
        failures: The errors, grouped.
        events: Number of events by name.
        notifiers: The notifiers that alerts were sent to.
        periods: The work of each stream before, during and after faults, short workloads and the
            periods of objectives.
        imported: What was understood of imported files, and what was left out.
        servers: The servers.
        routes: The imported requests by route, or those to the endpoints of simulated servers.
        model_resources: The resources of a SimPy model, the one with the longest queue first.
        model_processes: The processes of a SimPy model, by name.
        usage: How busy each service with slots was, the one with the longest queue first.
        bottleneck: The resource whose enlargement should save the most waiting.
    """

    run: Run
    requests: Client
    clients: tuple[Client, ...]
    services: tuple[Service, ...]
    breakers: tuple[Breaker, ...]
    pools: tuple[Pool, ...]
    backends: tuple[Backend, ...]
    event_loops: tuple[EventLoop, ...]
    balancers: tuple[Balancer, ...]
    shedders: tuple[Shedder, ...]
    adaptive_limits: tuple[AdaptiveLimit, ...]
    queues: tuple[Queue, ...]
    autoscalers: tuple[Autoscaler, ...]
    supervisors: tuple[Supervisor, ...]
    retries: tuple[Retry, ...]
    hedges: tuple[Hedge, ...]
    timeouts: tuple[Timeout, ...]
    fallbacks: tuple[Fallback, ...]
    bulkheads: tuple[Bulkhead, ...]
    caches: tuple[Cache, ...]
    limiters: tuple[Limiter, ...]
    resources: tuple[Resource, ...]
    timings: tuple[Timing, ...]
    faults: tuple[Fault, ...]
    alerts: tuple[Alert, ...]
    protocols: tuple[Protocol, ...]
    objectives: tuple[Verdict, ...]
    failures: Failures
    events: dict[str, int]
    notifiers: tuple[Notifier, ...] = ()
    periods: tuple[Period, ...] = ()
    imported: tuple[str, ...] = ()
    servers: tuple[Server, ...] = ()
    routes: tuple[Route, ...] = ()
    model_resources: tuple[ModelResource, ...] = ()
    model_processes: tuple[ModelProcess, ...] = ()
    usage: tuple[ServiceUsage, ...] = ()
    bottleneck: Bottleneck = msgspec.field(default_factory=Bottleneck)

    def _repr_html_(self) -> str:
        made_by = f", made by {self.run.call}" if self.run.call else ""
        blocks: list[Block] = [Paragraph([f"summary of {code(self.run.name)}{made_by}"])]
        write = Formatter(in_model_time=self.run.is_simpy_model and not self.run.declares_time_unit)
        for name in self.__struct_fields__:
            entries = getattr(self, name)
            if entries and isinstance(entries, tuple) and hasattr(entries[0], "about"):
                table = tabulate(type(entries[0]), entries, write)
                blocks.append(Section(entries[0].about.title, [table], is_folded=name != "clients"))
        return html.for_notebook(blocks)


def summarise(recording: Recording | str | Path) -> Summary:
    """Return the summary of a complete, partial or empty recording.

    It consists of frozen msgspec structs, which ``msgspec.json.encode`` converts to JSON. Times and
    durations are in seconds, fractions between 0 and 1, and unknown values ``None``. The recording
    remembers it. `Recording.frame` gives each of its tables as a frame.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import summarise
        >>> summary = summarise(lab.run("first_run", until=1))
        >>> summary.requests.started, summary.breakers[0].name
        (57, 'payments')
    """
    refuse_several(recording)
    recording = opened(recording)
    lazy = lazy_summary(recording)
    fields = {name: getattr(lazy, name) for name in Summary.__struct_fields__}
    fields["run"] = msgspec.structs.replace(lazy.run, digest=recording.digest)
    return Summary(**fields)


def lazy_summary(recording: Recording) -> Summary:
    """Return a stand-in for the summary that computes each field when it is first read.

    The recording remembers these fields. The stand-in lacks the digest, which is costly.
    """
    return cast("Summary", _LazySummary(recording, remembered(recording, lazy_summary, dict)))


def without_objectives(summary: Summary | _LazySummary) -> Summary:
    """Return a summary or its stand-in as if the run had no objectives."""
    if not summary.objectives:
        return cast("Summary", summary)
    if isinstance(summary, Summary):
        return msgspec.structs.replace(summary, objectives=())
    return cast("Summary", _LazySummary(summary._recording, summary._known | {"objectives": ()}))


class _LazySummary:
    def __init__(self, recording: Recording, known: dict[str, Any]) -> None:
        self._recording = recording
        self._known = known

    def __getattr__(self, name: str) -> Any:
        if name not in self._known:
            self._known[name] = self._compute(name)
        return self._known[name]

    def _compute(self, name: str) -> Any:
        recording = self._recording
        if name in service_kinds():
            return summaries(recording, SERVICE_KINDS[name])
        ways: dict[str, Callable[[], Any]] = {
            "run": lambda: run_of(recording, *recording.horizon, digest=""),
            "all_requests": lambda: requests_in(recording),
            "requests": lambda: self.all_requests[0],
            "clients": lambda: self.all_requests[1],
            "services": lambda: services(recording),
            "timings": lambda: timings(recording),
            "faults": lambda: faults(recording),
            "alerts": lambda: alerts(recording),
            "notifiers": lambda: notifiers(recording),
            "protocols": lambda: protocols(recording),
            "objectives": lambda: objectives(recording),
            "periods": lambda: periods(recording),
            "routes": lambda: routes(recording),
            "model_resources": lambda: model_resources(recording),
            "model_processes": lambda: model_processes(recording),
            "usage": lambda: service_usage(recording),
            "bottleneck": lambda: overview(recording)[1],
            "failures": lambda: failures(recording),
            "events": lambda: recording.counts,
            "imported": lambda: tuple(understood(recording.facts)),
        }
        if name not in ways:
            raise AttributeError(name)
        return ways[name]()


@cache
def service_kinds() -> dict[str, type[ServiceSummary]]:
    """Return the fields of `Summary` for the kinds of service, with the class of their entries."""
    fields = {field.name: get_args(field.type)[:1] for field in msgspec.structs.fields(Summary)}
    return {
        name: cls
        for name, parts in fields.items()
        for cls in parts
        if isinstance(cls, type) and issubclass(cls, ServiceSummary)
    }


def run_of(
    source: Recording | Aggregates, begin: float, end: float, digest: str | None = None
) -> Run:
    """Return the run that a recording or its aggregates come from."""
    facts = source.facts
    return Run(
        name=facts.name,
        seed=facts.seed,
        status=facts.status,
        error=facts.error,
        start=facts.start,
        begin=begin,
        end=end,
        events=len(source),
        digest=source.digest if digest is None else digest,
        is_imported=not facts.is_simulated,
        is_simpy_model=events.simpy.is_simpy_model(source.counts),
        warm_up=facts.warm_up,
        defects=tuple(each.text for each in facts.defects),
        call=None if facts.function is None else str(facts.function),
        estimate=caution_on(estimates_in(source)) or None,
        declares_time_unit=True if facts.time_unit else msgspec.UNSET,
    )


# -- The run ---------------------------------------------------------------------------------------


class Run(msgspec.Struct, frozen=True):
    """The run that a recording or its aggregates come from.

    Attributes:
        name: The name of the scenario or simulation.
        seed: The seed of all random streams.
        status: ``complete``, ``interrupted`` or ``failed``.
        error: The error that ended a failed run.
        start: The wall-clock time at virtual time 0 (ISO 8601), if set.
        begin: The start of the recording, in virtual seconds.
        end: The end of the recording, in virtual seconds.
        events: Number of events.
        digest: The digest of the recording or the aggregates.
        is_imported: Whether the events were read from files or recorded from a real application;
            seed and status then mean nothing.
        is_simpy_model: Whether it is a plain SimPy model.
        warm_up: The time from which the figures of a SimPy model count, if one was set.
        defects: The bugs and violated rules that were found at its end, as sentences.
        call: The model function with all its arguments, such as ``shop(tills=3)``, if one made it.
        estimate: A caution if a success rate is estimated, because work was still in flight.
        declares_time_unit: True if a SimPy model's times were converted to seconds. JSON omits it
            otherwise.
    """

    name: str
    seed: int
    status: str
    error: str | None
    start: str | None
    begin: float
    end: float
    events: int
    digest: str
    is_imported: bool = False
    is_simpy_model: bool = False
    warm_up: float | None = None
    defects: tuple[str, ...] = ()
    call: str | None = None
    estimate: str | None = None
    declares_time_unit: bool | msgspec.UnsetType = msgspec.UNSET

    @property
    def in_model_time(self) -> bool:
        """Whether times are in the unknown unit of a SimPy model, and not seconds."""
        return self.is_simpy_model and self.declares_time_unit is not True

    @property
    def length(self) -> str:
        """The virtual time that it covers, as text."""
        return length_text(self.end - self.begin, is_simpy_model=self.in_model_time)
