"""Finds the queues and protocols that each client's journeys pass through."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.recording.work.journeys import parts

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def unrelated_streams(recording: Recording) -> dict[str, set[tuple[str, str]]]:
    """Return for each client the kind and name of the streams that none of its requests reach."""
    requests = parts.request_starts(recording)["origin", "client"]
    unrelated: dict[str, set[tuple[str, str]]] = {
        name: set() for name in requests["client"].unique()
    }
    for kind, read in (("messages", parts.message_starts), ("sessions", parts.sessions)):
        rows = read(recording).select("origin", "name")
        reached = set(requests.join(rows, on="origin").select("client", "name").unique().rows())
        names = rows["name"].unique().to_list()
        for client, streams in unrelated.items():
            streams.update((kind, name) for name in names if (client, name) not in reached)
    return unrelated
