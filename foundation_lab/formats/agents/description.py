"""The agents, tools, models and tokens of an imported recording in words."""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.formats.schema import MODEL_CALL
from foundation_lab.recording.traces.agents import KINDS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording


def agent_totals(recording: Recording, calls: pl.LazyFrame) -> Iterator[str]:
    """Yield lines on what was found and what is unknown; `calls` has `service` and `kind`."""
    parts = calls.filter(pl.col("kind").is_in(KINDS)).select("kind", "service").unique()
    kinds = parts.collect(engine="streaming")["kind"].to_list()
    if kinds:
        counts = {kind: kinds.count(kind) for kind in KINDS}
        listed = ", ".join(f"{n:,} {kind}{'s' * (n != 1)}" for kind, n in counts.items() if n)
        yield f"among the services: {listed}"
    if MODEL_CALL in recording.counts:
        yield "; ".join(_usage(recording.lazy_table(MODEL_CALL).collect()))


def _usage(calls: pl.DataFrame) -> Iterator[str]:
    yield f"calls of models: {len(calls):,}"
    prompt, completion, cost = calls["prompt_tokens"], calls["completion_tokens"], calls["cost"]
    is_answered = calls["outcome"] == "ok"
    if prompt.count() or completion.count():
        yield f"{int(prompt.sum()) + int(completion.sum()):,} tokens"
    if unmetered := (prompt + completion).filter(is_answered).null_count():
        yield f"{unmetered:,} without counts of tokens"
    if unpriced := cost.filter(is_answered).null_count():
        yield f"{unpriced:,} without a cost (model_usage takes prices)"
    elif cost.count():
        yield f"{cost.sum():,.4f} US dollars"
    if "attempt" not in calls or calls["attempt"].has_nulls():
        yield "retries unknown (they need spans of HTTP requests)"
