"""Sections whose values may come from a table: a CSV file, a Parquet file or a workbook.

Tables are read when the scenario is loaded. The values replace the name of the file in the section,
so that the scenario can be run again without the table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, NamedTuple, Self, TypeAlias
from zoneinfo import available_timezones

from pydantic import BaseModel, Field, ValidationError, field_validator

from foundation_lab.errors import nearest
from foundation_lab.scenario.sections.base.section import Section
from foundation_lab.tables.parse_options import DateOrder, Decimal, ParseOptions, TimeUnit

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
    from pathlib import Path

    from foundation_lab.scenario.yaml.diagnostics import DataPath

FileName = Annotated[str, Field(min_length=1)]


class Content(NamedTuple):
    """A summary of a table, with which users can check that it was read correctly.

    Attributes:
        text: A description of the rows, times and requests.
        end: End of the arrivals in virtual seconds; ``None`` if the table has no arrivals.
        problems: The parts of the file that were skipped or are doubtful.
    """

    text: str
    end: float | None = None
    problems: Sequence[str] = ()


if TYPE_CHECKING:
    Note: TypeAlias = Callable[[Content], object]


class FileSection(Section):
    """Base class of sections that may refer to a file, which is read with the scenario."""

    file: FileName | None = None
    """Path to the file, relative to the scenario file (or to the current folder if passed with
    --set)."""

    def read(self, path: Path, note: Note) -> Section:
        """Return the section with the values in the file.

        Args:
            path: The file.
            note: Called with a summary of the file.

        Raises:
            InvalidFile: The file cannot be read, or a value in it is invalid.
            ValidationError: The section does not accept the values.
        """
        raise NotImplementedError

    def unread(self, what: str) -> TypeError:
        """Return the error for a section that is built before its file of `what` has been read."""
        return TypeError(
            f"The {what} in {self.file!r} must be loaded before the scenario is built. Use "
            "load_scenario()."
        )


class TableSection(FileSection):
    """Base class of sections that may refer to a table."""

    file: FileName | None = None
    """Path to the table, relative to the scenario file (or to the current folder if passed with
    --set)."""
    encoding: str | None = None
    """Encoding of the file, such as `cp1250`. Auto-detected by default."""
    decimal: Decimal | None = None
    """Decimal separator in the file: `point` or `comma`. Auto-detected by default."""

    def parse_options(self) -> ParseOptions:
        """Return the options for parsing the values of the file."""
        return ParseOptions(encoding=self.encoding, decimal=self.decimal)

    def refuse_beside_file(self, *names: str) -> Self:
        """Return the section if it has a file or none of the options for reading files.

        `names` are further keys that are such options.

        Raises:
            ValueError: An option is given without a file.
        """
        alone = [
            name for name in (*names, *_PARSE_OPTIONS) if getattr(self, name, None) is not None
        ]
        if self.file is None and alone:
            message = (
                f"'{alone[0]}' only applies when reading a file. Set 'file', or remove the key."
            )
            raise ValueError(message)
        return self


class TimesSection(TableSection):
    """Base class of sections whose table contains times."""

    time_unit: TimeUnit | None = None
    """Unit of numeric timestamps: `s`, `ms`, `us`, `ns`, or `days` for spreadsheet dates.
    Auto-detected by default."""
    date_order: DateOrder | None = None
    """Order of day, month and year in dates such as 01/02/03: `dmy`, `mdy` or `ymd`. Auto-detected
    from all rows by default."""
    time_zone: str | None = None
    """Time zone for timestamps that have none, such as `Europe/Berlin`. Defaults to UTC."""
    spread: bool = True
    """Whether to spread arrivals with coarse timestamps, such as whole seconds, across each clock
    tick to avoid artificial bursts."""

    @field_validator("time_zone")
    @classmethod
    def _exists(cls, time_zone: str | None) -> str | None:
        if time_zone is not None and time_zone not in available_timezones():
            near = nearest(time_zone, available_timezones(), most=1) or ["Europe/Berlin"]
            raise ValueError(f"Unknown time zone {time_zone!r}. Use a name such as {near[0]}.")
        return time_zone

    def parse_options(self) -> ParseOptions:
        """Return the options for parsing the values of the file."""
        return ParseOptions(**{name: getattr(self, name) for name in _PARSE_OPTIONS})


_PARSE_OPTIONS = ParseOptions.__struct_fields__


def tables_in(value: Any, path: DataPath = ()) -> Iterator[tuple[DataPath, FileSection]]:
    """Yield the path and section of each reference to a table within a value."""
    if isinstance(value, FileSection) and value.file is not None:
        yield path, value
    for step, inner in _inner(value):
        yield from tables_in(inner, (*path, step))


class InvalidTable(Exception):
    """The section at `path` does not accept an inner section with the values of its table."""

    def __init__(self, path: DataPath, error: ValidationError) -> None:
        super().__init__(path)
        self.path = path
        self.error = error


def with_parts(value: Any, parts: Mapping[DataPath, Any], path: DataPath = ()) -> Any:
    """Return a copy of the value at `path`, in which `parts` replace the values at their paths.

    Sections that contain a replaced value are validated again.

    Raises:
        InvalidTable: A section does not accept a new value.
    """
    if path in parts:
        return parts[path]
    if not any(each[: len(path)] == path for each in parts):
        return value
    changed = {step: with_parts(inner, parts, (*path, step)) for step, inner in _inner(value)}
    if isinstance(value, BaseModel):
        try:
            return type(value).model_validate({**dict(iter(value)), **changed})
        except ValidationError as error:
            raise InvalidTable(path, error) from None
    if isinstance(value, dict):
        return value | changed
    return type(value)(changed.get(number, each) for number, each in enumerate(value))


def _inner(value: Any) -> Iterator[tuple[str | int, Any]]:
    """Yield the sections, mappings, lists and tuples within a value, with their keys or indices."""
    steps: Iterable[tuple[str | int, Any]] = ()
    if isinstance(value, BaseModel):
        steps = value
    elif isinstance(value, dict):
        steps = value.items()
    elif isinstance(value, list | tuple):
        steps = enumerate(value)
    for step, inner in steps:
        if isinstance(inner, BaseModel | dict | list | tuple):
            yield step, inner
