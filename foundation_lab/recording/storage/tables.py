"""Tables, which store the events of one name, and the emitter table."""

from __future__ import annotations

import re
from collections import defaultdict
from datetime import timedelta
from decimal import Decimal
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.structs import astuple

from foundation_lab._core import accelerated
from foundation_lab.errors import DoubtfulRuntimeWarning, warn_without_failing
from foundation_lab.recording.storage.columns import (
    NO_CODE,
    Buffer,
    Codebook,
    Frozen,
    FrozenNumber,
    TypedColumn,
    clear_for_reuse,
    kind_of,
    kind_of_value,
)
from foundation_lab.recording.storage.large_integers import NumericField
from foundation_lab.recording.storage.numbers import number_in, plain_duration
from foundation_lab.telemetry.event import (
    NAMESPACE,
    Event,
    call_part_of,
    field_values,
    fields_of,
    subject_of,
)
from foundation_lab.telemetry.losses import text_of
from foundation_lab.telemetry.record import AdHoc
from foundation_lab.units.model_time import SECONDS_IN
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.telemetry.context import Context, Emitter


BATCH_SIZE: Final = 4096
"""The number of rows packed at once: large enough to be efficient, small enough for the cache."""


class TypeMismatch(NamedTuple):
    """A value that does not fit its column, with the public name of its field and its row."""

    field: str
    row: int
    value: Any
    why: str

    @property
    def shown(self) -> str:
        """The `repr` of the value, or its type if that raises."""
        try:
            return repr(self.value)
        except Exception:  # noqa: BLE001  (that may be why it does not fit)
            return f"a value of type {type(self.value).__name__}"

    def why_null(self, kind: str) -> str:
        """Return why a column of some kind has a null instead, without quoting the value."""
        cls = _storage_type(self.value)
        if cls is not type(self.value):
            return (
                "has text that is not valid Unicode, which was recorded as null. Convert it with "
                "ascii()."
            )
        if kind == "json":
            return (
                f"has a {cls.__name__} that cannot be stored as JSON, so it was recorded as null. "
                "Emit a number or a string instead."
            )
        other = "objects or collections" if cls in {Frozen, FrozenNumber} else cls.__name__
        return (
            f"holds {kind} values, so values of other types, such as {other}, were recorded as "
            "null. Convert all values to one type with float() or str()."
        )


class EventColumns:
    """The events of one name.

    Attributes:
        name: The event name.
        cls: The event class, if any.
        number: The number of the table, by which the spine refers to it.
        width: The number of values per event in `pending`.
        pending: Events that are not in the columns yet, as consecutive field values; for events
            without a class, the events themselves.
        packed: The number of events in the columns.
        columns: The columns by public field name.
        units: The unit of each measurement by field name.
        subject: The text field that fills the spine's ``service`` column, if any.
        mutable: The positions of fields with mutable values (lists and mappings).
        call_part: The part of the event in a call, if any.
        converted: The numeric fields whose column has changed its kind; see `large_integers`.
        numeric_texts: The JSON fields whose first value was a `FrozenNumber`; see `numbers`.

    Raises:
        TypeError: A field of the class is not marked, or has a type that no column supports, or
            the `call_part` of the class does not fit its fields.
        ValueError: A field of the class has a reserved name.
    """

    def __init__(self, name: str, cls: type[Event] | None, number: int, codebook: Codebook) -> None:
        self.name = name
        self.cls = cls
        self.number = number
        self.width = 1 if cls is None else max(1, len(fields_of(cls)))
        self.pending: list[Any] = []
        self.columns: dict[str, TypedColumn] = {}
        self.units: dict[str, str] = {}
        self.subject: str | None = None
        self.mutable: tuple[int, ...] = ()
        self.call_part = None if cls is None else call_part_of(cls)
        self.converted: set[str] = set()
        self.numeric_texts: list[str] = []
        self._was_flushed = False
        self._emitted: set[str] = set()
        self._seen_types: dict[type, set[object]] = defaultdict(set)
        self._numeric: dict[str, NumericField] = {}
        self.begin(codebook)
        if cls is None:
            return
        subject = subject_of(cls)
        for field in fields_of(cls):
            self.columns[field.name] = TypedColumn(
                kind_of(field.type), codebook, optional=field.optional
            )
            if field.unit is not None:
                self.units[field.name] = field.unit
            if field.attribute == subject and self.columns[field.name].is_text:
                self.subject = field.name
        kinds = [column.kind for column in self.columns.values()]
        self.mutable = tuple(n for n, kind in enumerate(kinds) if kind in {"list", "json"})

    def begin(self, codebook: Codebook) -> None:
        """Remove all rows; the columns remain, with a new codebook."""
        self.packed = 0
        self._codebook = codebook
        for name, column in self.columns.items():
            optional = column.optional or self.cls is None
            self.columns[name] = TypedColumn(column.kind, codebook, optional=optional)

    @property
    def rows(self) -> int:
        """The number of events, including pending ones."""
        return self.packed + len(self.pending) // self.width

    @property
    def has_occurred(self) -> bool:
        """Whether there was any event, even if it has left the memory."""
        return self._was_flushed or bool(self.pending)

    @property
    def deterministic(self) -> bool:
        """Whether the digest includes the events; those with wall-clock data are excluded."""
        return self.cls is None or self.cls.deterministic

    @property
    def mappings(self) -> tuple[str, ...]:
        """The fields that are stored as JSON text, such as mappings."""
        return tuple(name for name, column in self.columns.items() if column.kind == "json")

    def field_names(self) -> set[str]:
        """Return the emitted fields, including pending ones and those that were always ``None``."""
        names = self._emitted | self.columns.keys()
        for event in self.pending if self.cls is None else ():
            names.update(event.measurements, event.metadata)
        return names

    def add(self, event: Event | AdHoc) -> None:
        """Add an event, which may be of another class than the table's own."""
        if self.cls is None:
            self.pending.append(_as_untyped(event))
            return
        if event.__class__ is self.cls:
            values: list[Any] = list(astuple(event))
        else:  # the class was redefined during the run
            values = [getattr(event, f.attribute, None) for f in fields_of(self.cls)]
        columns = list(self.columns.values())
        for place in self.mutable:
            values[place] = columns[place].freeze(values[place])
        self.pending += values or (None,)

    def last_has_new_types(self) -> bool:
        """Return whether the last pending event has a type that is new to one of its fields."""
        if not self.pending:
            return False
        last = self.pending[-1]
        fields: Iterable[tuple[object, Any]] = (
            (last.measurements | last.metadata).items()
            if self.cls is None
            else enumerate(self.pending[-self.width :])
        )
        seen, is_new = self._seen_types, False
        for field, value in fields:
            cls = type(value)
            if issubclass(cls, str) and not value.isascii():
                cls = _storage_type(value)
            if field not in seen[cls]:
                seen[cls].add(field)
                is_new = True
        return is_new

    def flush(self) -> list[TypeMismatch]:
        """Pack the pending events; return the values that do not fit, which are stored as nulls."""
        batch = self.pending
        if not batch:
            return []
        try:
            mismatches = self._add_untyped(batch) if self.cls is None else self._add_typed(batch)
        except BaseException:  # out of memory, or Ctrl-C: the rows stay pending
            for column in self.columns.values():
                column.truncate(self.packed)
            raise
        self._was_flushed = True
        self.packed += len(batch) // self.width
        clear_for_reuse(batch)
        return mismatches

    # -- Private -------------------------------------------------------------------------------

    def _add_typed(self, batch: list[Any]) -> list[TypeMismatch]:
        mismatches = []
        for place, name in enumerate(self.columns):
            mismatches += self._add_values(name, batch, place, self.width)
        return mismatches

    def _add_untyped(self, batch: list[AdHoc]) -> list[TypeMismatch]:
        rows = [event.measurements | event.metadata for event in batch]
        new_fields = set().union(*rows) - self.columns.keys()
        self._emitted |= new_fields
        if any(row.get(name) is not None for name in new_fields for row in rows):
            self._add_columns(batch)
        mismatches = []
        for name in self.columns:
            values = [row.get(name) for row in rows]
            if name in self._numeric:
                self._make_room(name, values)
            mismatches += self._add_values(name, values)
        return sorted(mismatches, key=attrgetter("row"))

    def _add_columns(self, batch: list[AdHoc]) -> None:
        """Add a column for each new field; its first value decides the kind."""
        for event in batch:
            for fields, is_number in ((event.measurements, True), (event.metadata, False)):
                for name, value in fields.items():
                    if value is None or name in self.columns:
                        continue
                    kind = "float" if is_number else kind_of_value(value)
                    self.columns[name] = TypedColumn(kind, self._codebook, optional=True)
                    self.columns[name].pad(self.packed)
                    if is_number:
                        self.units[name] = "1"
                    if is_number or kind == "int":
                        self._numeric[name] = NumericField(kind)
                    if isinstance(value, FrozenNumber):
                        self.numeric_texts.append(name)

    def _make_room(self, name: str, values: list[Any]) -> None:
        """Change the kind of a numeric column if it would round some of these values."""
        field, column = self._numeric[name], self.columns[name]
        was_rounded = field.is_rounded
        field.add(values)
        if (kind := field.kind(column.kind)) != column.kind:
            self.columns[name] = column.converted(kind)
            self.converted.add(name)
        if field.is_rounded and not was_rounded:
            warn_without_failing(
                f"Field {name!r} of {self.name} is stored as a float, because it also contains "
                "floats or needs more than 64 bits. Large integers will be rounded, so pass ids "
                "as strings.",
                DoubtfulRuntimeWarning,
            )

    def _add_values(
        self, name: str, values: list[Any], place: int = 0, width: int = 1
    ) -> list[TypeMismatch]:
        """Add ``values[place::width]`` to a column, one by one if some do not fit."""
        if self.columns[name].kind == "float" and not self.name.startswith(f"{NAMESPACE}."):
            own = values[place::width]
            # NumPy's nanoseconds would fit, as a number without its unit.
            if any(cls.__name__ == "timedelta64" for cls in set(map(type, own))):
                return [each for value in own for each in self._add_value(name, value)]
        try:
            self.columns[name].extend(values, place, width)
        except MemoryError:
            raise
        except Exception:  # noqa: BLE001  (a value's own methods must not block the table)
            self.columns[name].truncate(self.packed)
            return [each for value in values[place::width] for each in self._add_value(name, value)]
        return []

    def _add_value(self, name: str, value: Any) -> list[TypeMismatch]:
        column = self.columns[name]
        try:
            if column.kind == "float":
                value = _as_float(value, self.units.get(name))
            column.extend([value])
        except MemoryError:
            raise
        except Exception as error:  # noqa: BLE001  (the value's own methods may raise anything)
            column.skip()
            return [TypeMismatch(name, len(column) - 1, value, text_of(error))]
        return []


def _as_untyped(event: Event | AdHoc) -> AdHoc:
    """Return an event as one without a class; lists and mappings are converted to text."""
    if isinstance(event, AdHoc):
        if _EXACT_SCALARS.issuperset(map(type, event.metadata.values())):
            return event
        labels = {name: _frozen(value) for name, value in event.metadata.items()}
        return AdHoc(event.event_name, event.measurements, labels)
    values = {name: _frozen(value) for name, value in field_values(event).items()}
    numbers = {f.name for f in fields_of(type(event)) if f.unit is not None}
    return AdHoc(
        event.event_name,
        {name: value for name, value in values.items() if name in numbers},
        {name: value for name, value in values.items() if name not in numbers},
    )


def _as_float(value: Any, unit: str | None) -> Any:
    """Return a duration in the unit of its field, and the number that a JSON text stands for."""
    value = plain_duration(value)
    if isinstance(value, timedelta):
        return seconds(value) / SECONDS_IN.get(unit or "s", 1.0)
    # sum([]) is 0, and later sums may be Decimals
    if isinstance(value, Frozen) and (number := number_in(value)) is not None:
        return number
    return value


def _storage_type(value: Any) -> type:
    """Return a value's type, or `bytes` for a string that UTF-8 cannot encode."""
    is_broken = issubclass(type(value), str) and _SURROGATE.search(value)
    return bytes if is_broken else type(value)


def _frozen(value: Any) -> Any:
    value = plain_duration(value)
    if isinstance(value, _SCALARS):
        return value
    text = TypedColumn(kind_of_value(value), Codebook(), optional=True).freeze(value)
    is_missing = type(value).__name__ in {"NAType", "NaTType"}  # numbers may follow these
    if isinstance(text, Frozen) and (is_missing or isinstance(value, Decimal | timedelta)):
        return FrozenNumber(text)
    return text


_SURROGATE = re.compile(r"[\ud800-\udfff]")
_SCALARS = (str, int, float, type(None))
_EXACT_SCALARS = frozenset({*_SCALARS, bool})


# -- Emitters --------------------------------------------------------------------------------------


RANDOM_ID: Final = NO_CODE - 1
"""Marks a correlation id of 32 hexadecimal digits, as the bus creates them; stored as 16 bytes."""


class EmitterTable:
    """The emitter table: the node, process and correlation id of each emitter.

    An emitter gets a number when it first emits, and a new one when its context changes.

    Attributes:
        first: The number of the first emitter in this table.
        node: The codes of the nodes.
        process: The codes of the process names.
        correlation: The codes of the correlation ids, `NO_CODE` or `RANDOM_ID`.
        random_ids: The correlation ids that are stored as 16 bytes each.
    """

    __slots__ = ("__dict__", "_next", "_pending")

    def __init__(self, first: int, codebook: Codebook) -> None:
        self.first = first
        self.node = Buffer("I")
        self.process = Buffer("I")
        self.correlation = Buffer("I")
        self.random_ids = bytearray()
        self._codebook = codebook
        self._next = first
        self._pending: list[Any] = []  # the context and the name of each emitter

    def __len__(self) -> int:
        return self._next - self.first

    @accelerated()
    def register(self, emitter: Emitter) -> int:
        """Return a new number for an emitter in its current context."""
        number, following = self._next, self._next + 1
        self._pending += (emitter.context, emitter.name)
        self._next = following
        return number

    def flush(self) -> None:
        """Pack the emitters registered since the last call."""
        if not self._pending:
            return
        rows, id_bytes = self.node.rows, len(self.random_ids)
        try:
            self._add(self._pending[::2], self._pending[1::2])
        except BaseException:  # out of memory, or Ctrl-C: the emitters stay pending
            for column in (self.node, self.process, self.correlation):
                column.truncate(rows)
            del self.random_ids[id_bytes:]
            raise
        clear_for_reuse(self._pending)

    @property
    def bytes(self) -> int:
        """The memory of the buffers in bytes."""
        columns = (self.node, self.process, self.correlation)
        return len(self.random_ids) + sum(column.bytes for column in columns)

    def _add(self, contexts: list[Context], names: list[str]) -> None:
        self._add_names(self.process, names)
        if contexts[0] is contexts[-1] and contexts.count(contexts[0]) == len(contexts):
            self.node.repeat(self._code(contexts[0].node), len(contexts))
            ids = [contexts[0].correlation_id] * len(contexts)
        else:
            self._add_names(self.node, [context.node for context in contexts])
            ids = [context.correlation_id for context in contexts]
        if ids[0] is None and ids.count(None) == len(ids):
            self.correlation.repeat(NO_CODE, len(ids))
        elif (packed := _as_random_ids(ids)) is not None:
            self.random_ids += packed
            self.correlation.repeat(RANDOM_ID, len(ids))
        elif (packed := _as_random_ids([each for each in ids if each is not None])) is not None:
            self.random_ids += packed
            self.correlation.extend([NO_CODE if each is None else RANDOM_ID for each in ids])
        else:
            self.correlation.extend([self._correlation(text) for text in ids])

    def _add_names(self, column: Buffer, names: list[Any]) -> None:
        try:
            column.extend(names, codebook=self._codebook)
        except (TypeError, UnicodeError):
            column.extend([self._code(name) for name in names])

    def _code(self, text: Any) -> int:
        """Return the code of a name, or of its `ascii` form if a file cannot store the name."""
        try:
            return self._codebook[text]
        except (TypeError, UnicodeError):
            return self._codebook[ascii(text)]

    def _correlation(self, text: str | None) -> int:
        if text is None:
            return NO_CODE
        may_be_random = isinstance(text, str) and len(text) == 32
        if not may_be_random or (packed := _as_random_ids([text])) is None:
            return self._code(text)
        self.random_ids += packed
        return RANDOM_ID


def _as_random_ids(ids: list[Any]) -> bytes | None:
    """Return 16 bytes for each id, if all have the form of `RANDOM_ID`."""
    try:
        digits = "".join(ids)
        packed = bytes.fromhex(digits)
    except (TypeError, ValueError):
        return None
    return packed if set(map(len, ids)) == {32} and packed.hex() == digits else None
