"""Totals of the calls to language models."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Final

import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.arguments import require_columns
from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.reprs import warn_of_sample
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text

_PRICES: Final = (
    'Pass prices in dollars per million input and output tokens, such as {"small": (0.15, 0.6)}.'
)


@explains_keywords
@opens_paths
def model_usage(
    recording: Events,
    by: str | Sequence[str] = ("agent_id", "caller"),
    *,
    prices: Mapping[str, tuple[float, float]] | None = None,
) -> pl.DataFrame:
    """Return the calls, tokens and cost of each agent that called a language model.

    Args:
        recording: The recording of a run, or of imported traces.
        by: The fields of the event ``model.call`` to group by; ``[]`` gives one row for the run.
            As in other analyses, ``"service"`` is the server that answered.
        prices: US dollars per million input and output tokens by the name of the model. They
            replace the recorded costs of these models; cached tokens cost as much as others.

    Returns:
        One row per group, sorted: the columns of `by`; `calls`; `failed`, the calls without a
        complete response; `retries`, the calls that repeated an earlier attempt; `prompt_tokens`,
        `completion_tokens` and their sum `tokens`; `cost` in US dollars; `seconds` spent in calls.

        In traces, `retries` and `cost` are null unless they are known for all calls of the group.
        If answers lack counts of tokens, the sums have the others, and a further column
        `unmetered` counts these calls.

    Raises:
        ValueError: The event has no such field, or a price is not a pair of numbers from 0 on.
        TypeError: `prices` is not a mapping.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import ModelServer
        >>> sim = Simulation(seed=1)
        >>> client = ModelServer(sim, ["Yes"]).client()
        >>> _ = sim.run_async(client.responses.create(model="small", input="Ready?"), name="ada")
        >>> model_usage(sim.recording).select("agent_id", "calls", "failed").rows()
        [('ada', 1, 0)]
    """
    require_recording(recording)
    warn_of_sample(recording.facts.sample_rate)
    calls = model_calls_of(recording)
    keys = [by] if isinstance(by, str) else list(by)
    calls = calls.with_columns(service="service_id") if "service" in keys else calls
    require_columns(calls, "by", keys)
    if prices is not None:
        calls = calls.with_columns(cost=_cost(prices))
    usage = usage_of(calls, keys)
    rows = count_text(len(calls), "model call")
    return described(
        usage, About("model_usage", "Use of language models", rows, seconds=["seconds"])
    )


def model_calls_of(recording: Events) -> pl.DataFrame:
    """Return the events ``model.call``, with the fields that some recordings lack."""
    calls = recording.frame(StoredName("foundation.model.call"))
    if "caller" not in calls.columns:  # an older recording
        calls = calls.with_columns(caller="agent_id", attempt=1)
    if "attempt" not in calls.columns:  # traces that show no attempts
        calls = calls.with_columns(attempt=pl.lit(None, pl.Int64))
    return calls


def usage_of(calls: pl.DataFrame, keys: list[str]) -> pl.DataFrame:
    """Return the rows of `model_usage` for a result of `model_calls_of`."""
    is_answered, attempt, cost = ~HAS_FAILED, pl.col("attempt"), pl.col("cost")
    prompt, completion = pl.col("prompt_tokens"), pl.col("completion_tokens")
    totals = {
        "calls": pl.len().cast(pl.Int64),
        "failed": (~is_answered).sum().cast(pl.Int64),
        "retries": pl.when(~attempt.has_nulls()).then((attempt > 1).sum().cast(pl.Int64)),
        "prompt_tokens": _known_sum(prompt),
        "completion_tokens": _known_sum(completion),
        "tokens": _known_sum(pl.coalesce(prompt + completion, prompt, completion)),
        "cost": pl.when(~(is_answered & cost.is_null()).any()).then(_known_sum(cost)),
        "seconds": pl.col("duration").sum(),
    }
    is_unmetered = is_answered & (prompt + completion).is_null()
    if calls.select(is_unmetered.any()).item():
        totals["unmetered"] = is_unmetered.sum().cast(pl.Int64)
    return calls.group_by(keys).agg(**totals).sort(keys) if keys else calls.select(**totals)


def _known_sum(values: pl.Expr) -> pl.Expr:
    """Return the sum of the known values; null if all are unknown, where polars would give 0."""
    return pl.when((values.count() > 0) | (pl.len() == 0)).then(values.sum())


def _cost(prices: Mapping[str, tuple[float, float]]) -> pl.Expr:
    """Return the cost of each call by the prices of its model, or else the recorded one."""
    if not isinstance(prices, Mapping):
        raise TypeError(f"prices={prices!r} is invalid. {_PRICES}")
    costs = []
    for model, pair in prices.items():
        try:
            of_input, of_output = map(float, pair)
        except (TypeError, ValueError):
            of_input = of_output = math.nan
        if isinstance(pair, str) or not (0 <= of_input < math.inf and 0 <= of_output < math.inf):
            raise ValueError(f"prices[{model!r}]={pair!r} is invalid. {_PRICES}")
        dollars = pl.col("prompt_tokens") * of_input + pl.col("completion_tokens") * of_output
        costs.append(pl.when(pl.col("model") == model).then(dollars / 1_000_000))
    return pl.coalesce(*costs, "cost")
