"""Services that are known only from the spans of their clients: databases and external APIs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

PEERS: Final = ("peer.service", "db.system.name", "db.system", "server.address", "net.peer.name")
"""Attributes of a client's span that name a service which has no spans of its own."""

_URLS: Final = ("url.full", "http.url")
_HOST: Final = r"^[a-z]+://(?:[^/]*@)?([[:word:].-]+)"
_OLDER_PEERS: Final = ("peer.hostname", "db.type", "rpc.service")
"""Older instrumentations give only a URL, whose host is the peer, or one of these attributes."""


def peers_of(recording: Recording) -> pl.LazyFrame:
    """Return the `sequence` of the inner spans of clients, and the `peer` that each names."""
    if "call.finished" in recording.counts:
        frame = recording.lazy_frame("call.finished")
        if "attributes" in frame.collect_schema():
            hosts = (_attribute(key).str.extract(_HOST) for key in _URLS)
            peers = [*map(_attribute, PEERS), *hosts, *map(_attribute, _OLDER_PEERS)]
            return frame.filter(kind="client").select("sequence", peer=pl.coalesce(peers))
    return pl.LazyFrame(schema={"sequence": pl.Int64, "peer": pl.String})


def _attribute(key: str) -> pl.Expr:
    return pl.col("attributes").str.json_path_match(f"$['{key}']")
