"""Calls to language models: the tokens of each agent, and the failed calls."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.analytics.agents.model_calls import model_calls_of, usage_of
from foundation_lab.documents.table import Column, Table
from foundation_lab.recording.events import Events
from foundation_lab.telemetry.events import model
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import COUNT, NUMBER, TEXT

_COLUMNS: Final = {
    "agent": ("agent", TEXT),
    "model": ("model", TEXT),
    "calls": ("calls", COUNT),
    "failed": ("failed", COUNT),
    "refused": ("rate limited (429)", COUNT),
    "prompt_tokens": ("input tokens", COUNT),
    "completion_tokens": ("output tokens", COUNT),
    "tokens": ("tokens", COUNT),
    "cost": ("cost (USD)", NUMBER),
    "unmetered": ("calls without token usage", COUNT),
}

_REASON: Final = pl.col("reason").cast(pl.String).fill_null("")
_IS_REFUSED: Final = (pl.col("outcome") != "ok") & (
    ((pl.col("outcome") == "rejected") & ~_REASON.str.contains("503"))
    | _REASON.str.contains(r"(?i)\b429\b|rate.?limit|too.?many.?requests|resource.?exhausted")
)
"""Whether the provider answered 429. A span may have only the exception that the SDK raised."""


def tokens_table(recording: Events) -> Table:
    """Return the calls and the tokens by agent and model."""
    if model.Call.event_name not in recording.counts:
        return Table()
    keys = ["agent_id", "caller", "model"]
    calls = model_calls_of(recording)
    refusals = calls.group_by(keys).agg(refused=_IS_REFUSED.sum())
    usage = usage_of(calls, keys).join(
        refusals, on=keys, how="left", nulls_equal=True, maintain_order="left"
    )
    usage = usage.with_columns(agent=pl.coalesce("agent_id", "caller"))
    usage = usage.sort("tokens", descending=True, nulls_last=True, maintain_order=True)
    if not usage["cost"].sum():
        usage = usage.drop("cost")
    columns = [
        Column(heading, usage[name], unit)
        for name, (heading, unit) in _COLUMNS.items()
        if name in usage.columns
    ]
    return Table(columns, notes=["each attempt counts as a call"])


def failed_calls(recording: Events) -> str | None:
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
