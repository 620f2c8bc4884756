"""Warns when one name selects both a built-in event and a custom one; see `pattern`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

from foundation_lab.errors import warn_without_failing
from foundation_lab.telemetry.event import NAMESPACE, RESERVED_FIELDS
from foundation_lab.telemetry.pattern import EventName, class_of_table, dotted, name_matcher

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

_REPORTED: Final[WeakKeyDictionary[object, set[str]]] = WeakKeyDictionary()


class EventReader(NamedTuple):
    """A metric, rule or handler that selects events by name.

    Attributes:
        title: The start of a warning, such as ``Rule 'Cold'``.
        event: The class, name or pattern.
        fields: It ignores events that lack one of these, which may tell the two kinds apart.
    """

    title: str
    event: EventName
    fields: tuple[str, ...] = ()

    def check(
        self,
        run: object,
        stored: Collection[str],
        fields_of: Callable[[str], Iterable[str]],
        *,
        in_model: bool,
    ) -> None:
        """Call `warn_of_shared_names` for the `stored` tables that it reads."""
        if "*" in dotted(self.event) or not _shared_names(stored):  # a wildcard asks for a mix
            return
        selected = filter(name_matcher(self.event), stored)
        tables = [each for each in selected if set(self.fields).issubset(fields_of(each))]
        warn_of_shared_names(run, self.title, tables, in_model=in_model)


def filtered_fields(where: Mapping[str, object] | None) -> tuple[str, ...]:
    """Return the fields without which an event cannot pass a filter."""
    wanted = dict(where or {}).items()
    return tuple(
        name for name, value in wanted if value is not None and name not in RESERVED_FIELDS
    )


def warn_of_shared_names(
    run: object, reader: str, tables: Collection[str], *, in_model: bool
) -> None:
    """Warn once per run and name if a reader combines a built-in table with a custom one.

    Args:
        run: The recording, or the recorder of a run in progress.
        reader: The start of the warning, such as ``Rule 'Cold'``.
        tables: The tables that it reads.
        in_model: Whether components emit the built-in events. An application emits both kinds
            itself, so their union counts nothing twice, and the warning is only advice.
    """
    while (source := getattr(run, "_keep_alive", None)) is not None:
        run = source  # the snapshots of a run all lead back to its recorder
    for name in _shared_names(tables):
        cls, reported = class_of_table(f"{NAMESPACE}.{name}"), _REPORTED.setdefault(run, set())
        if cls is not None and name not in reported:
            reported.add(name)
            path = f"{cls.__module__.removeprefix('foundation_lab.')}.{cls.__qualname__}"
            warn_without_failing(
                f"{reader} combines built-in and custom {name!r} events. To separate them, rename "
                f"the custom event, or select the built-in one by its class, {path}.",
                None if in_model else UserWarning,
            )


def _shared_names(tables: Collection[str]) -> list[str]:
    known = set(tables)
    return [name for name in tables if f"{NAMESPACE}.{name}" in known]
