"""What a report says about language models: the tokens of each agent, and the failed calls."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.analytics.calls.model_calls import model_calls_of, usage_of
from foundation_lab.analytics.description import Column
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.tables import Table
from foundation_lab.telemetry.events import model
from foundation_lab.units.formatting import count_text

_COLUMNS: Final = {
    "agent": Column("agent", "text"),
    "model": Column("model", "text"),
    "calls": Column("calls", "count"),
    "failed": Column("failed", "count"),
    "refused": Column("of them HTTP 429", "count"),
    "prompt_tokens": Column("input tokens", "count"),
    "completion_tokens": Column("output tokens", "count"),
    "tokens": Column("tokens", "count"),
    "cost": Column("US dollars", "number"),
    "unmetered": Column("answers without a count", "count"),
}

_REASON: Final = pl.col("reason").cast(pl.String).fill_null("")
_IS_REFUSED: Final = (pl.col("outcome") != "ok") & (
    ((pl.col("outcome") == "rejected") & ~_REASON.str.contains("503"))
    | _REASON.str.contains(r"(?i)\b429\b|rate.?limit|too.?many.?requests|resource.?exhausted")
)
"""Whether the provider answered 429. A span may have only the exception that the SDK raised."""


def token_tables(recording: Recording) -> list[Table]:
    """Return the table of tokens by agent and model, if a model was called."""
    if model.Call.event_name not in recording.counts:
        return []
    keys = ["agent_id", "caller", "model"]
    calls = model_calls_of(recording)
    refusals = calls.group_by(keys).agg(refused=_IS_REFUSED.sum())
    usage = usage_of(calls, keys).join(
        refusals, on=keys, how="left", nulls_equal=True, maintain_order="left"
    )
    usage = usage.with_columns(agent=pl.coalesce("agent_id", "caller"))
    usage = usage.sort("tokens", descending=True, nulls_last=True, maintain_order=True)
    unknown = {"cost"} if not usage["cost"].sum() else set()
    names = [name for name in _COLUMNS if name in usage.columns and name not in unknown]
    columns = tuple(_COLUMNS[name] for name in names)
    note = "Each attempt counts as a call."
    title = "Tokens by agent and model"
    return [Table("tokens", title, columns, tuple(usage.select(names).rows()), note)]


def failed_calls(recording: Recording) -> str | None:
    """Return a clause on the calls of models that failed, if any did."""
    if model.Call.event_name not in recording.counts:
        return None
    calls = recording.frame(model.Call)
    failed, refused = calls.select(
        (pl.col("outcome") != "ok").sum(), refused=_IS_REFUSED.sum()
    ).row(0)
    if not failed:
        return None
    clause = f"{failed:,} of {count_text(len(calls), 'call')} to language models failed"
    return f"{clause} (the provider refused {refused:,} with HTTP 429)" if refused else clause
