"""Warns about metrics, rules and handlers that missed the events they were meant for.

When a counter on ``cache.hits`` is declared, nobody can tell whether that is a typo or an event of
the application. The recorded events can: it is a typo if ``cache.hit`` occurred and ``cache.hits``
did not. If neither occurred, a rule is right to stay quiet, but a metric explains its zero.

A simulation (`in_model`) is stricter, because its author uses the built-in events. There, a name
or field must fit their classes unless the run's own events justify it.
"""

from __future__ import annotations

from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.errors import UnknownName, nearest, warn_without_failing
from foundation_lab.telemetry.event import (
    NAMESPACE,
    attributes_of,
    catalogue,
    fields_of as declared_fields,
)
from foundation_lab.telemetry.near_names import resembles
from foundation_lab.telemetry.pattern import (
    are_alike,
    is_free_form,
    matcher,
    name_matcher,
    stored_names,
)
from foundation_lab.telemetry.spelling import choices, is_misspelt, is_misspelt_value

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

    from foundation_lab.telemetry.shared_names import EventReader

    FieldsOf = Callable[[str], Iterable[str]]
    """Returns the field names of a stored table."""

_PREFIX: Final = f"{NAMESPACE}."

_MOST_VALUES: Final = 1_000
"""A field with more values holds ids, which resemble each other by chance."""


class Selection(NamedTuple):
    """The events and fields that a metric, rule or handler reads.

    Attributes:
        reader: The start of a warning, such as ``Rule 'Cold'``.
        event: The event name or pattern.
        required: Fields without which the result is wrong.
        optional: Fields that a custom event may lack, as in the filter ``{"reason": None}``.
        is_pattern: Whether `event` also selects the names below it.
    """

    reader: str
    event: str
    required: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    is_pattern: bool = True


class WantedTexts:
    """The texts that the filters of a metric or rule name, and those that its events had.

    A text that never occurs may be right, as ``error`` is in a healthy run. It is a mistake if the
    event's class excludes it, or if it is a misspelling of one that did occur.

    Attributes:
        missing: By field, the texts that have not occurred yet.
    """

    def __init__(self, selection: Selection, *filters: Mapping[str, object]) -> None:
        self._selection = selection
        self.missing: dict[str, set[str]] = {}
        for field, condition in (pair for where in filters for pair in where.items()):
            wanted = condition.get("not") if isinstance(condition, dict) else condition
            listed = wanted if isinstance(wanted, list | tuple | set | frozenset) else [wanted]
            if texts := {each for each in listed if type(each) is str and each}:
                self.missing.setdefault(field, set()).update(texts)
        self._seen: dict[str, set[str]] = {field: set() for field in self.missing}

    @cached_property
    def selects(self) -> Callable[[str], bool]:
        """Returns whether a rule's pattern matches an event name."""
        return name_matcher(self._selection.event)

    def see(self, field: str, value: object) -> None:
        """Note the value that an event has in one of the `missing` fields."""
        if isinstance(value, str):
            self.missing[field] -= {value, value.strip('"')}  # an object is recorded as JSON
            if len(self._seen[field]) < _MOST_VALUES:
                self._seen[field].add(value)

    def mistakes(self, stored: Collection[str]) -> Iterator[str]:
        """Yield a warning for each wrong text, given the names of the stored tables."""
        if not any(self.missing.values()):
            return
        selection = self._selection
        names = {*_selected(selection, catalogue), *_selected(selection, stored)}
        are_declared = all(name in catalogue for name in names)
        fields = [
            each for name in names if are_declared for each in declared_fields(catalogue[name])
        ]
        for field, texts in self.missing.items():
            declared = [each.values for each in fields if each.name == field]
            possible = sorted(set().union(*declared)) if all(declared) else []
            seen = sorted(self._seen[field]) if len(self._seen[field]) < _MOST_VALUES else []
            for text in sorted(texts.difference(possible)):
                if known := possible or [each for each in seen if is_misspelt_value(text, each)]:
                    yield (
                        f"{selection.reader} filters on {field}={text!r}, which no event has; "
                        f"{choices(text, known)}"
                    )


class Doubts:
    """Selections to check against the recorded events. Each problem is reported once."""

    def __init__(
        self, selections: Iterable[Selection] = (), readers: Iterable[EventReader] = ()
    ) -> None:
        self.selections = list(selections)
        self.texts: list[WantedTexts] = []
        self.readers: dict[object, EventReader] = {}
        self.add_readers(readers)
        self._checked = (0, 0)
        self._reported: set[str] = set()

    def add_readers(self, readers: Iterable[EventReader]) -> None:
        """Keep one reader of each kind, since a model may attach a handler for every request."""
        for reader in readers:
            self.readers.setdefault((type(reader.event), reader.event, reader.fields), reader)

    def check_recorded(
        self, run: object, stored: Collection[str], fields_of: FieldsOf, *, in_model: bool
    ) -> None:
        """Check against a finished run, where a certain typo in a model raises `UnknownName`."""
        for selection in self.selections if in_model else ():
            refuse_typo(selection, stored, fields_of)
        self.warn(run, stored, fields_of, in_model=in_model)

    def warn(
        self, run: object, stored: Collection[str], fields_of: FieldsOf, *, in_model: bool
    ) -> None:
        """Warn about the selections that do not fit the `stored` tables; never raise."""
        for mistake in (each for texts in self.texts for each in texts.mistakes(stored)):
            if mistake not in self._reported:
                self._reported.add(mistake)
                warn_without_failing(mistake)
        state = len(self.selections) + len(self.readers), len(stored)
        if state == self._checked:  # tables only gain fields, so there is no new problem
            return
        self._checked = state
        for reader in list(self.readers.values()):
            reader.check(run, stored, fields_of, in_model=in_model)
        for selection in self.selections:
            reason = why_unmatched(selection, stored, fields_of, in_model=in_model)
            if reason is not None and reason not in self._reported:
                self._reported.add(reason)
                warn_without_failing(f"{selection.reader} {reason}")


def refuse_typo(selection: Selection, stored: Collection[str], fields_of: FieldsOf) -> None:
    """Raise `UnknownName` for a misspelt built-in name or field, if no event is a custom one."""
    if all(map(_is_built_in, stored)) and why_unmatched(
        selection, stored, fields_of, in_model=True
    ):
        matcher(selection.event)
        known = _built_in_fields(selection)
        for field in (*selection.required, *selection.optional):
            if known and field not in known:
                raise UnknownName.among(f"field of {selection.event}", field, sorted(known))


def why_unmatched(
    selection: Selection, stored: Collection[str], fields_of: FieldsOf, *, in_model: bool
) -> str | None:
    """Return the rest of a warning if a selection has a wrong name or field, or else ``None``."""
    tables = _selected(selection, stored)
    event = selection.event.removeprefix(_PREFIX)
    if not tables:
        if meant := _meant_name(event, tuple(stored), in_model=in_model):
            return f"found no events named {event!r}. Did you mean {meant!r}?"
        if not in_model or not _built_in_fields(selection):
            return why_absent(event, stored) if in_model and is_free_form(event) else None
    fields = {field for table in tables for field in fields_of(table)}
    are_fixed = all(map(_is_built_in, tables))
    if are_fixed:  # the field may be one of an event that did not occur
        if selection.event.startswith("*"):
            return None
        for name in _selected(selection, catalogue):
            fields.update(attributes_of(catalogue[name]))
    known = sorted(fields - {"sequence"})
    for field in (*selection.required, *selection.optional):
        if field in known or (field == "error" and not are_fixed):  # only failures have an error
            continue
        if are_fixed or field in selection.required or any(is_misspelt(field, f) for f in known):
            near = nearest(field, known, most=1)
            hint = f"Did you mean {near[0]!r}?" if near else f"Their fields are {known}."
            return f"uses the field {field!r}, which {event!r} events do not have. {hint}"
    return None


def why_absent(event: str, stored: Collection[str]) -> str | None:
    """Return the rest of a warning if neither a class nor a recorded event confirms a name."""
    if _ends_known_span(event, stored) or event in catalogue or stored_names(event, stored):
        return None
    near = nearest(event, (name.removeprefix(_PREFIX) for name in stored), most=1)
    hint = (
        f"The nearest recorded name is {near[0]!r}." if near else "See `run.counts` for the names."
    )
    return f"found no events named {event!r}. {hint}"


def _selected(selection: Selection, tables: Iterable[str]) -> list[str]:
    if selection.is_pattern:
        return list(filter(name_matcher(selection.event), tables))
    return stored_names(selection.event, set(tables))


def _is_built_in(table: str) -> bool:
    return table.startswith(_PREFIX) and table in catalogue


def _built_in_fields(selection: Selection) -> set[str]:
    """Return the fields of the selected event classes; none unless all of them are built in."""
    names = _selected(selection, catalogue)
    if not all(map(_is_built_in, names)):
        return set()
    return {field for name in names for field in attributes_of(catalogue[name])}


def _ends_known_span(event: str, stored: Collection[str]) -> bool:
    span, _, ending = event.rpartition(".")
    return ending in {"stop", "exception"} and f"{span}.start" in stored


@lru_cache(maxsize=256)  # a simulation that runs in steps asks after each
def _meant_name(event: str, stored: tuple[str, ...], *, in_model: bool) -> str | None:
    """Return the name that was probably meant by a name without events."""
    if f"{event}.start" in stored:  # a span
        return f"{event}.stop"
    similar = [name for name in stored if not name.startswith(_PREFIX) and resembles(event, name)]
    # A valid built-in name is no typo of another, but a metric cannot read a whole family.
    matches = name_matcher(event)
    if not any(map(matches, catalogue)) or any(map(matches, stored)):
        words = event.rstrip("*.").split(".")
        known = catalogue if in_model and not _ends_known_span(event, stored) else stored
        built_in = (name.removeprefix(_PREFIX) for name in known if name.startswith(_PREFIX))
        similar += [name for name in built_in if are_alike(words, name.split(".")[: len(words)])]
    return next(iter(nearest(event, similar, most=1) or similar), None)
