"""Paths in validated data."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.errors import nearest
from foundation_lab.scenario.yaml.diagnostics import dotted

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from pydantic_core import ErrorDetails

    from foundation_lab.scenario.yaml.diagnostics import Data, DataPath


def data_path(error: ErrorDetails, data: Data) -> DataPath:
    """Return the path in the data of the value that an error refers to.

    The location in a pydantic error also contains tags of union members, which are not keys in the
    data. As a step can be either, all interpretations are followed, and one that ends at the input
    value of the error is preferred.
    """
    location = error["loc"]
    if error["type"] == "missing":
        around = _resolved(location[:-1], data, lambda here: here == error["input"])
        return (*around, location[-1])
    if location[-1:] == ("[key]",):
        key = str(location[-2])
        around = _resolved(location[:-2], data, lambda here: isinstance(here, dict) and key in here)
        return (*around, key)
    return _resolved(location, data, lambda here: here == error["input"])


def value_at(data: Data, path: DataPath) -> Data:
    """Return the value at a path, or None if it does not exist."""
    for step in path:
        if isinstance(data, dict) and isinstance(step, str):
            data = data.get(step)
        elif isinstance(data, list) and isinstance(step, int) and step < len(data):
            data = data[step]
        else:
            return None
    return data


def texts_at(data: Data, pattern: DataPath, path: DataPath = ()) -> Iterator[tuple[DataPath, str]]:
    """Yield the texts at the paths that match a pattern, in which ``*`` is any key or index."""
    if not pattern:
        if isinstance(data, str):
            yield path, data
        return
    for step, inner in entries_of(data).items():
        if pattern[0] in {"*", step}:
            yield from texts_at(inner, pattern[1:], (*path, step))


def entries_of(data: Data) -> dict[Any, Data]:
    """Return the values of a mapping by key, or those of a list by index; none of a scalar."""
    if isinstance(data, list):
        return dict(enumerate(data))
    return data if isinstance(data, dict) else {}


def full_path_hint(data: Data, ending: DataPath) -> str:
    """Return a hint with the longer path that has this ending, or "" unless there is exactly one.

    >>> full_path_hint({"services": {"db": {"size": 4}}}, ("db", "size"))
    'did you mean services.db.size?'
    >>> full_path_hint({"services": {"db": {"size": 4}}}, ("db", "sise"))
    'did you mean services.db.size?'
    """
    found = [path for path in _paths(data) if path[1:][-len(ending) :] == ending]
    if not found and len(ending) > 1:  # the last key may also be misspelt
        siblings = [path for path in _paths(data) if path[1:][-len(ending) : -1] == ending[:-1]]
        meant = nearest(str(ending[-1]), (str(path[-1]) for path in siblings), 1)
        found = [path for path in siblings if path[-1] in meant]
    return f"did you mean {dotted(found[0])}?" if len(found) == 1 else ""


def _paths(data: Data) -> Iterator[DataPath]:
    for step, value in entries_of(data).items():
        yield (step,)
        yield from ((step, *inner) for inner in _paths(value))


def _resolved(location: DataPath, data: Data, accepts: Callable[[Data], bool]) -> DataPath:
    readings: dict[DataPath, _Interpretation] = {(): _Interpretation(data)}
    for step in location:
        longer: dict[DataPath, _Interpretation] = {}
        for path, reading in readings.items():
            here, skipped = reading
            if isinstance(step, str):
                longer.setdefault(path, _Interpretation(here, (*skipped, (here, step))))
            if isinstance(here, dict) and str(step) in here:
                longer.setdefault((*path, str(step)), _Interpretation(here[str(step)], skipped))
            elif isinstance(here, list) and isinstance(step, int) and step < len(here):
                longer.setdefault((*path, step), _Interpretation(here[step], skipped))
        readings = longer or readings
    likely = {path: each for path, each in readings.items() if accepts(each.here)} or readings
    return min(likely, key=lambda path: likely[path].unlikely_tags())


class _Interpretation(NamedTuple):
    """One interpretation of a location: the value reached, and the steps skipped as tags."""

    here: Data
    skipped: tuple[tuple[Data, str], ...] = ()

    def unlikely_tags(self) -> int:
        """Return the number of skipped steps that are unlikely to be tags of the value there."""
        return sum(
            not isinstance(here, dict)
            or step not in here.values()
            or (here, step) in self.skipped[:earlier]
            for earlier, (here, step) in enumerate(self.skipped)
        )
