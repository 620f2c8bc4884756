"""Lists open spans as in-flight requests, for recordings without clients."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab.recording.calls.table import open_requests
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.telemetry.events.request import Started

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def open_requests_or_spans(run: Events) -> pl.DataFrame:
    """Implement `Recording.open_requests`.

    A span is part of its parent's request, unless that has ended or has another correlation id.
    """
    of_clients = open_requests(run)
    if Started.event_name in run.counts and not run.facts.is_of_application:
        return of_clients
    spans = span_table(run).with_row_index()
    requests: list[dict[str, Any]] = []
    request_of: dict[int, dict[str, Any]] = {}
    for span in spans.filter(pl.col("time").is_null()).iter_rows(named=True):
        name, request = span["name"], request_of.get(span["parent"])
        if request is None or request["correlation_id"] != span["correlation_id"]:
            request = {"correlation_id": span["correlation_id"], "client": name, "services": []}
            request["since"] = span["start"]
            requests.append(request)
        elif name not in request["services"]:
            request["services"].append(name)
        request |= {"last_event": f"{name}.start", "last_time": span["start"]}
        request_of[span["index"]] = request
    of_spans = pl.DataFrame(requests, of_clients.schema)
    return pl.concat([of_clients, of_spans]).sort("since", maintain_order=True)
