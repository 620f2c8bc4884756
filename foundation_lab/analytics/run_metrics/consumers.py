"""The work that requests leave behind, timed from when it was published.

A consumer is a server that requests call in the background, or a queue whose messages are
delivered. Its jobs are described like the requests of a client, so that they have the same metrics.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from foundation_lab.analytics.streams.account import Account, Client, client_of
from foundation_lab.analytics.streams.counted import counted_stream
from foundation_lab.recording.aggregates.aggregates import Aggregates, partial_aggregates
from foundation_lab.recording.aggregates.followed import condensed, started_from
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.work import from_aggregates
from foundation_lab.recording.work.from_aggregates import CountedWork
from foundation_lab.recording.work.kinds import MESSAGES, Work
from foundation_lab.stream_metrics.items import Items, State
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.periods import started_in
from foundation_lab.stream_metrics.study import Study
from foundation_lab.stream_metrics.tally import RunWork, tally_of
from foundation_lab.telemetry.events import queue, server

if TYPE_CHECKING:
    from collections.abc import Container, Iterator

    from foundation_lab.recording.aggregates.summaries import ServiceSummary
    from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event

FROM_PUBLISHING: Final = (
    "Jobs are timed from publishing to completion. For a server called in the background, this "
    "excludes any delay before the call, and needs `keep='events'` if some jobs fail."
)

_OF_SERVERS: Final[dict[type[Event], list[str]]] = {
    server.Called: [],
    server.Finished: ["duration", "outcome"],
}
"""The events and fields of a server's jobs. Counting all costs more than the simulation."""


def consumer_name(service: str, clients: Container[str]) -> str:
    """Return the name with which the metrics of a consumer begin; a client keeps its own."""
    return f"{service}.jobs" if service in clients else service


def consumers_of(
    run: Recording | Aggregates, layout: ScenarioLayout, clients: Container[str]
) -> Iterator[tuple[Client, Sample]]:
    """Yield the jobs of each consumer and their latencies, for a run that has these clients."""
    for jobs, latencies in (*_servers(run, layout), *_queues(run, layout)):
        yield replace(jobs, name=consumer_name(jobs.name, clients)), latencies


def _queues(run: Recording | Aggregates, layout: ScenarioLayout) -> Iterator[tuple[Client, Sample]]:
    totals = run if isinstance(run, Aggregates) else partial_aggregates(run, {queue.Delivered: []})
    delivering = [str(each.service) for each in totals.groups(queue.Delivered.event_name)]
    names = dict.fromkeys([*layout.queues, *delivering])
    if isinstance(run, Aggregates):
        for name in names:
            yield counted_stream(run, name, from_aggregates.counted_messages(run, name))
    elif names:
        account = Account(Work(MESSAGES, run), run.facts.warm_up)
        for name in names:
            yield account.client(name), Sample.of(account.successful(name))


def _servers(
    run: Recording | Aggregates, layout: ScenarioLayout
) -> Iterator[tuple[Client, Sample]]:
    if not layout.in_background:
        return
    totals = run if isinstance(run, Aggregates) else partial_aggregates(run, _OF_SERVERS)
    if run is not totals and (warm_up := run.facts.warm_up):
        followed = tuple(started_from(warm_up, each) for each in run.facts.followed)
        totals.facts = condensed(replace(totals.facts, followed=followed))
    for name in layout.in_background:
        # No event ties the end of a job to its start, so open jobs are known only as totals.
        left = from_aggregates.open_jobs(totals, name, layout.name_of)
        if isinstance(run, Aggregates):
            yield counted_stream(run, name, _counted_server(name, totals, layout, left))
        else:
            yield _server_of_events(name, left, run, layout)


def _server_of_events(
    name: str, left: CountedWork, run: Recording, layout: ScenarioLayout
) -> tuple[Client, Sample]:
    """Return the finished jobs of a server from their events, with those that it `left`."""
    ended = run.frame(server.Finished, ["time", "service_id", "duration", "outcome"])
    services = ended["service_id"]
    replicas = [each for each in services.unique() if layout.name_of(each) == name]
    ended = ended.filter(services.is_in(replicas))
    ends, durations = ended["time"].to_numpy(), ended["duration"].to_numpy()
    items = Items.finished(ends - durations, durations, (ended["outcome"] != "ok").to_numpy())

    period = run.facts.warm_up or run.horizon[0], run.horizon[1]
    tallies = {
        "ended": tally_of(RunWork(items, run.horizon, np.array([period]))),
        "open": left.tally,
    }
    figures = measure(Study.of(tallies, period))
    late = [each.durations for each in left.unfinished if each.state == State.LATE_OK]
    client = client_of(
        name,
        figures.tally,
        figures.rows[0],
        Counter(ended["outcome"].filter(ends >= period[0])),
        late=sum(each.size for each in late),
        standstill=left.open_work.standstill,
        total_age=left.open_work.total_age,
    )
    latencies = [started_in(items, run.horizon, *period).latencies]
    latencies += (each.values.repeat(each.weights) for each in late)
    return client, Sample.of(np.concatenate(latencies))


def _counted_server(
    name: str, run: Aggregates, layout: ScenarioLayout, left: CountedWork
) -> CountedWork:
    started = sum(each.count for each in _groups(server.Called, name, run, layout))
    groups = _groups(server.Finished, name, run, layout)
    ended = sum((Counter(each.labels["outcome"]) for each in groups), Counter[str]())
    # Totals do not separate the durations of successes from those of failures.
    durations = [each.measurements["duration"] for each in groups] + left.durations
    return left._replace(
        started=started,
        finished=ended.total(),
        ok=ended["ok"],
        durations=durations if ended["ok"] == ended.total() else [],
        outcomes=ended,
    )


def _groups(
    event: type[Event], name: str, run: Aggregates, layout: ScenarioLayout
) -> list[ServiceSummary]:
    """Return the totals of an event for a service, or for each of its replicas."""
    return [each for each in run.groups(event.event_name) if layout.name_of(each.service) == name]
