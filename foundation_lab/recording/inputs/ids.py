"""Completes the prefix of an id, for every function that takes ``request=``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.telemetry.events.coordination import MessageSent
from foundation_lab.telemetry.events.queue import Published
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Iterator

_NoId = TypeVar("_NoId")

_ID_COLUMNS: Final = ("correlation_id", "session_id", "message_id")
_LISTED_CANDIDATES: Final = 5


def full_id(source: Events | pl.DataFrame, request: str | _NoId) -> str | _NoId:
    """Return the id of the request, session, span or message that starts with `request`.

    A whole id wins over longer ones, so ``vote-1`` is not ambiguous beside ``vote-10``. Anything
    that matches no id is returned unchanged, because the caller knows best what else to suggest.

    Raises:
        UnknownName: If several ids start with `request`.

    >>> full_id(pl.DataFrame({"correlation_id": ["4f9a", "4e07"]}), "4f")
    '4f9a'
    """
    if not isinstance(request, str) or not request:
        return request
    candidates: set[str] = set()
    for ids in _ids_in(source):
        texts = ids.cast(pl.String)
        candidates.update(texts.filter(texts.str.starts_with(request)).unique())
        if request in candidates:
            return request
    if len(candidates) > 1:
        listed = first_few(map(repr, sorted(candidates)), _LISTED_CANDIDATES)
        raise UnknownName(
            f"request={request!r} is ambiguous: it matches {listed}. Pass more of the id."
        )
    return next(iter(candidates), request)


def _ids_in(source: Events | pl.DataFrame) -> Iterator[pl.Series]:
    """Yield all ids in parts, so that a large recording is never in memory as a whole."""
    if isinstance(source, pl.DataFrame):
        yield from (source[name] for name in _ID_COLUMNS if name in source.columns)
        return
    run = whole_run(source)
    for batch in run.batches(columns=["correlation_id"]):
        yield batch["correlation_id"]
    yield sessions_of(run).all["session_id"]
    yield span_table(run)["span_id"]
    for event in (MessageSent, Published):
        if event.event_name in run.counts:
            yield run.frame(event, ["message_id"])["message_id"]
