"""The table of recorded requests that the exact form of a learned model repeats.

A row is one request: its `endpoint`, its `arrival` in seconds if it came from outside, and its
`steps` as JSON. These are numbers, `call`, `delay`, `parallel`, `error_rate` and `hold` with
`handover` and `steps`, as in a scenario file. The `rows` of a call are the requests that its
attempts made, counted within their endpoint.
"""

from __future__ import annotations

from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.diagnostics import unknown

if TYPE_CHECKING:
    import polars as pl

COLUMNS: Final = ("endpoint", "arrival", "steps")

Length = Annotated[float, msgspec.Meta(ge=0)]


class Action(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, gc=False):
    """A recorded step other than own work."""

    call: str = ""
    rows: tuple[int, ...] = ()
    delay: Length = 0.0
    parallel: tuple[tuple[Length | Action, ...], ...] = ()
    error_rate: Annotated[float, msgspec.Meta(ge=0, le=1)] = 0.0
    hold: str = ""
    handover: Length = 0.0
    steps: tuple[Length | Action, ...] = ()


RecordedSteps = tuple[Length | Action, ...]


class RecordedRequest(msgspec.Struct, array_like=True, gc=False):
    """A recorded request."""

    is_from_outside: bool
    steps: RecordedSteps


_REQUESTS: Final[msgspec.json.Decoder[list[RecordedRequest]]] = msgspec.json.Decoder(
    Annotated[list[RecordedRequest], msgspec.Meta(min_length=1)]
)


def totals_of(text: str) -> tuple[float, dict[str, float]]:
    """Return the mean own work of requests in seconds, and their mean number of calls by target."""
    return _contents(text)[:2]


def holds_in(text: str) -> list[str]:
    """Return the names of the pools and locks that requests hold."""
    return _contents(text)[2]


def requests_in(text: str) -> list[RecordedRequest]:
    """Return the requests in JSON text; raise `ValueError` for any other text."""
    try:
        return _REQUESTS.decode(text)
    except (msgspec.DecodeError, RecursionError) as error:
        message = (
            f"The recorded requests are corrupt ({error}). Run 'learn' again to rebuild the model."
        )
        raise ValueError(message) from None


def rows_of(path: Path, endpoint: str) -> pl.DataFrame:
    """Return the rows of one endpoint.

    Raises:
        InvalidFile: The file is not such a table, or does not have the endpoint.
    """
    status = path.stat()
    endpoints = _endpoints(path.resolve(), (status.st_ino, status.st_mtime_ns, status.st_size))
    if endpoint not in endpoints:
        raise InvalidFile(f"{path}: {unknown('endpoint', endpoint, endpoints)}")
    return endpoints[endpoint]


@lru_cache(maxsize=1)  # all endpoints of a scenario name the same file
def _endpoints(path: Path, _version: object) -> dict[str, pl.DataFrame]:
    from foundation_lab.tables.files import read_table  # noqa: PLC0415  (polars is heavy)

    frame = read_table(path, COLUMNS).frame
    if tuple(frame.columns) != COLUMNS:
        raise InvalidFile(
            f"{path}: Expected the columns {', '.join(COLUMNS)}. Use the table written by 'learn'."
        )
    return {str(key): rows for (key,), rows in frame.group_by("endpoint", maintain_order=True)}


@lru_cache(maxsize=256)  # a scenario is validated, estimated and built from the same texts
def _contents(text: str) -> tuple[float, dict[str, float], list[str]]:
    """Return the results of `totals_of` and `holds_in`, from one pass over all steps."""
    requests = requests_in(text)
    seconds, calls, holds = 0.0, dict[str, float](), set[str]()

    def add(steps: RecordedSteps) -> None:
        nonlocal seconds
        for step in steps:
            if not isinstance(step, Action):
                seconds += step / len(requests)
                continue
            if step.call:
                calls[step.call] = calls.get(step.call, 0.0) + 1 / len(requests)
            if step.hold:
                holds.add(step.hold)
            for branch in step.parallel:
                add(branch)
            if step.steps:
                add(step.steps)

    for request in requests:
        add(request.steps)
    return seconds, calls, sorted(holds)
