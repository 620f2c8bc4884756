"""Finds the stream that a user means, by any name that `run.work` or an objective accepts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.streams.end_to_end import (
    explored_streams,
    journey_streams,
    process_streams,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.streams.streams import Stream, streams_of
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.traces.attributes import COLUMNS
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.attributes import PREFIX, attribute_names

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events


def find_stream(run: Events, name: str) -> Stream | None:
    """Return the stream with a name, or ``None`` if the name is unknown or ambiguous.

    A kind of work, such as ``requests`` or a span, pools its streams. If a `service` field splits
    the span ``checkout`` into ``eu`` and ``us``, then ``checkout`` still selects both as one.
    ``jobs{tenant=gold}`` is the part of ``jobs`` with that attribute.
    """
    if stream := _whole_stream(run, name):
        return stream
    whole_name, where = split_selection(name)
    if where and (stream := _whole_stream(run, whole_name)):
        return stream.selecting(where)
    return None


def is_attribute(run: Events, name: str, streams: Iterable[Stream]) -> bool:
    """Return whether a name in ``by=`` means an attribute of a simulation's requests.

    A column of the work comes first, such as `kind` or the `tenant` field of a custom event. The
    attribute is then called ``attributes.kind``.
    """
    known = attribute_names(run) if is_described(run) else []
    if name not in known:
        return name.removeprefix(PREFIX) in known
    others = {stream.kind.name: stream.work.whole for stream in streams}
    others.pop(kinds.REQUESTS.name, None)  # their columns are known without loading them
    return name not in COLUMNS and not any(name in work.ended for work in others.values())


def _whole_stream(run: Events, name: str) -> Stream | None:
    for stream in explored_streams(run, [name]):
        if stream.name == name:
            return stream
    try:
        work, group = kinds.stream_named(run, name)
    except ValueError:
        return None
    for stream in (*streams_of(run), *journey_streams(run), *process_streams(run, [group or ""])):
        if work.kind.name == stream.kind.name:
            if group is None:
                items = items_of(stream.work)
                return Stream(name, stream.work.kind, name, items, run, is_pooled=True)
            if group == stream.group:
                return stream
    return None
