"""What the guard knows of a run: its components and its events."""

from __future__ import annotations

import json
import math
from functools import cache, cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from foundation_lab._user_code.own_code import is_built_in
from foundation_lab.recording.replay import records
from foundation_lab.services import Backend, ResourceManager, Server
from foundation_lab.services.catalogue import built_in_services
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import NAMESPACE, RESERVED_FIELDS, Event, catalogue, fields_of
from foundation_lab.telemetry.near_names import family_of
from foundation_lab.telemetry.pattern import StoredName, class_of_table
from foundation_lab.telemetry.record import Record, stamped_fields
from foundation_lab.testing.past_events import (
    counts_since,
    first_sequence,
    past_records,
    plain_rows,
)
from foundation_lab.testing.recorded_enums import RecordedEnums

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.storage.plain_rows import PlainRows
    from foundation_lab.testing.expecting.expected_event import Wanted

T = TypeVar("T")

INTRODUCTIONS: Final = frozenset(
    cls.event_name
    for cls in (
        events.service.Started,
        events.agent.Registered,
        events.connection.PoolCreated,
        events.coordination.Started,
    )
)
"""The events of a component's construction. To refute one is to say that there is none."""

_FAMILIES_BY_KIND: Final = {
    Backend.kind: {"load_shed"},  # of its queue discipline
    "workload": {"request", "workload"},
    "network": {"agent", "coordination"},
    "agent_registry": {"agent", "coordination"},
    "coordinator": {"agent", "coordination"},
    "peer_sessions": {"coordination"},
}
"""The families of events that components emit without having their classes as attributes."""


class RunComponent(NamedTuple):
    """A component of a run.

    Attributes:
        name: Its name.
        kind: Its kind.
        families: The families of events that it emits; ``None`` for a class of the user.
    """

    name: str
    kind: str
    families: frozenset[str] | None

    def can_emit(self, family: str) -> bool:
        """Return whether the component may emit events of a family."""
        return self.families is None or family in self.families


class CheckedRun:
    """The simulation or recording that a check is about; events are read only when needed.

    Args:
        run: The simulation or recording.
        since: The sequence number of the first event that the check observed.
    """

    def __init__(self, run: Simulation | Recording, since: int = 0) -> None:
        self._run = run
        self._since = since
        self._records: dict[str, list[Record]] = {}

    @property
    def is_live(self) -> bool:
        """Whether the check sees values as they are emitted, and not as they are recorded."""
        return isinstance(self._run, Simulation)

    @property
    def may_go_on(self) -> bool:
        """Whether this is a model or a log, whose end normally leaves some work in flight."""
        if isinstance(self._run, Simulation):
            return self._run.peek() < math.inf
        return not self._run.facts.is_of_application

    @property
    def keeps_events(self) -> bool:
        """Whether the events so far can be read."""
        return not isinstance(self._run, Simulation) or self._run.keep == "events"

    @cached_property
    def event_names(self) -> list[str]:
        """The names of the events so far."""
        if not self.keeps_events and isinstance(self._run, Simulation):
            return list(self._run.aggregates.counts)
        if isinstance(self._run, Simulation) and first_sequence(self._run):
            return list(counts_since(self._run, 0))
        return list((self._rows or self._recording).counts)

    @cached_property
    def custom_events(self) -> list[str]:
        """Those of `event_names` that have no class."""
        return [name for name in self.event_names if class_of_table(name) is None]

    @cached_property
    def spans(self) -> list[str]:
        """The names of the spans that have started."""
        starts = (name for name in self.custom_events if name.endswith(".start"))
        return [name.removesuffix(".start") for name in starts if "span_id" in self._emitted(name)]

    @cached_property
    def is_imported(self) -> bool:
        """Whether the events come from a real system, whose values this package does not choose."""
        return not isinstance(self._run, Simulation) and bool(self._run.facts.files)

    @property
    def is_empty_recording(self) -> bool:
        """Whether the run is a recording without any event."""
        return not isinstance(self._run, Simulation) and not self.event_names

    @cached_property
    def parts(self) -> list[RunComponent]:
        """The components; a recording knows only of services."""
        if isinstance(self._run, Simulation):
            named = self._run.components.items()
            return [
                RunComponent(name, kind, _families(type(each), kind))
                for (kind, name), each in named
            ]
        if events.service.Started.event_name not in self.event_names:
            return []
        classes = {cls.kind: cls for cls in built_in_services()}
        started = self._run.frame(events.service.Started).select("service", "kind").rows()
        return [
            RunComponent(name, kind, _families(classes.get(kind), kind)) for name, kind in started
        ]

    @cached_property
    def addresses(self) -> list[str]:
        """The agents and mailboxes on the networks of a simulation."""
        return [name for each in self._components for name in getattr(each, "_endpoints", ())]

    @cached_property
    def resources(self) -> list[str]:
        """The resources of the resource managers of a simulation."""
        managers = [each for each in self._components if isinstance(each, ResourceManager)]
        metrics = [name for each in managers for name in each.metrics()]
        return [name.removesuffix(".used") for name in metrics if name.endswith(".used")]

    @cached_property
    def endpoints(self) -> list[str]:
        """The endpoints of the servers of a simulation."""
        servers = [each for each in self._components if isinstance(each, Server)]
        return [name for each in servers for name in each.endpoints]

    @property
    def forgotten_session(self) -> str | None:
        """The id of a session that a coordinator made, without starting it or any other."""
        coordinators = [each for each in self._components if each.kind == "coordinator"]
        ids = (getattr(each, "forgotten_session", None) for each in coordinators)
        return next(filter(None, ids), None)

    def has_emitted_its_own(self, wanted: Wanted) -> bool:
        """Return whether the application has emitted a wanted name that is also built in."""
        own = (name for name in self.event_names if not name.startswith(f"{NAMESPACE}."))
        return any(wanted.matches_name(name) and f"{NAMESPACE}.{name}" in catalogue for name in own)

    def fields(self, names: list[str]) -> list[str]:
        """Return the fields of the recorded events with these names, also those of the bus."""
        if not self.keeps_events:
            return []
        if (records := self._records_of_one_test(names)) is not None:
            return list({field: None for record in records for field in stamped_fields(record)})
        if self._rows:
            return [field for name in names for field in self._rows.fields(name)]
        return [
            field for name in names for field in self._recording.frame(StoredName(name)).columns
        ]

    def values(self, names: list[str], field: str) -> list[Any]:
        """Return the distinct values that a field had in the events with these names."""
        if (records := self._records_of_one_test(names)) is not None:
            values = (record.get(field) for record in records if field in stamped_fields(record))
            return list({repr(value): value for value in values}.values())
        having = [name for name in names if field in self.fields([name])]
        if self._rows:
            return [value for name in having for value in self._rows.distinct(name, field)]
        columns = [self._recording._as_stored(n).frame(StoredName(n))[field] for n in having]
        return [value for each in columns for value in each.unique(maintain_order=True).to_list()]

    def knows(self, wanted: Wanted) -> bool:
        """Return whether an event with a wanted name has occurred."""
        return any(map(wanted.matches_name, self.event_names))

    def own_fields(self, wanted: Wanted) -> list[str]:
        """Return the fields of the events with a wanted name, except those of the bus."""
        names = filter(wanted.matches_name, self.event_names)
        return sorted(set().union(*map(self._emitted, names)).difference(RESERVED_FIELDS))

    def possible_fields(self, wanted: Wanted) -> set[str]:
        """Return the fields that events with a wanted name have had, or that a class declares."""
        names = () if self.has_emitted_its_own(wanted) else filter(wanted.matches_name, catalogue)
        declared = (field.name for name in names for field in fields_of(catalogue[name]))
        return {*RESERVED_FIELDS, *self.own_fields(wanted), *declared}

    def object_fields(self, name: str) -> Collection[str]:
        """Return the fields of an event that are neither numbers nor texts, and stored as JSON."""
        if isinstance(self._run, Simulation):
            return self._run.recorder.tables[name].mappings
        return self._run.tables[name].json

    def decoded_values(self, name: str, field: str) -> list[Any]:
        """Return the distinct values of a field as records have them, except ``None``."""
        values = [each for each in self.values([name], field) if each is not None]
        is_decoded = isinstance(self._run, Simulation) and first_sequence(self._run)
        is_json = field in self.object_fields(name) and not is_decoded
        return list(map(json.loads, values)) if is_json else values

    def records(self, wanted: Wanted) -> Iterator[Record]:
        """Yield the events with a wanted name that the check observed, grouped by name."""
        enums = RecordedEnums([wanted], self.object_fields)
        for name in filter(wanted.matches_name, self.event_names):
            if name not in self._records:
                self._records[name] = (
                    past_records(self._run, name.__eq__, since=self._since)
                    if isinstance(self._run, Simulation)
                    else list(records(self._run, [StoredName(name)]))
                )
            yield from map(enums.restored, self._records[name])

    def _emitted(self, name: str) -> Collection[str]:
        """Return an event's fields. A simulation also knows those that were always ``None``."""
        if isinstance(self._run, Simulation):
            return self._run.recorder.tables[name].field_names()
        return self.fields([name])

    def _records_of_one_test(self, names: list[str]) -> list[Record] | None:
        """Return the events with some names, if the simulation also has those of other tests."""
        if isinstance(self._run, Simulation) and first_sequence(self._run):
            return past_records(self._run, names.__contains__)
        return None

    @property
    def _components(self) -> Collection[Any]:
        return self._run.components.values() if isinstance(self._run, Simulation) else ()

    @cached_property
    def _rows(self) -> PlainRows | None:
        return plain_rows(self._run) if isinstance(self._run, Simulation) else None

    @cached_property
    def _recording(self) -> Recording:
        return self._run.recording if isinstance(self._run, Simulation) else self._run


@cache
def families_of_components() -> frozenset[str]:
    """Return the families of events that only the components of certain kinds emit."""
    of_services = [_families(cls, cls.kind) or () for cls in built_in_services()]
    families = frozenset().union(*of_services, *_FAMILIES_BY_KIND.values())
    return families - {"service"}


def subclasses(cls: type[T]) -> Iterator[type[T]]:
    """Yield a class and all classes that are derived from it."""
    yield cls
    for derived in type.__subclasses__(cls):
        yield from subclasses(derived)


def _families(cls: type | None, kind: str) -> frozenset[str] | None:
    if cls is None or not is_built_in(cls):
        return None
    return _offered(cls) | _FAMILIES_BY_KIND.get(kind, set())


@cache
def _offered(cls: type) -> frozenset[str]:
    """Return the families of the event classes that a class has as attributes."""
    attributes = [value for base in cls.__mro__ for value in vars(base).values()]
    offered = [each for each in attributes if isinstance(each, type) and issubclass(each, Event)]
    return frozenset(filter(None, (family_of(each.event_name) for each in offered)))
