"""What a span says of its message, by OpenTelemetry's messaging conventions of any version."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.traces.attributes import attribute_values

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

SETTLE, RECEIVE, OTHER, PROCESS = range(4)
"""The steps of a delivery. A delivery is represented by its span with the highest step."""

_STEPS: Final = {
    **dict.fromkeys(("settle", "ack", "nack", "commit"), SETTLE),
    **dict.fromkeys(("receive", "poll"), RECEIVE),
    **dict.fromkeys(("process", "deliver"), PROCESS),
}

_SOURCES: Final = {
    "step": ("operation.type", "operation", "operation.name"),
    "destination": (
        "source.template", "source.name", "destination.template", "destination.name", "destination",
    ),
    "group": (
        "consumer.group.name", "destination.subscription.name", "kafka.consumer.group",
        "kafka.consumer_group", "rocketmq.client_group", "eventhubs.consumer.group",
        "servicebus.destination.subscription_name",
    ),
    "is_temporary": ("destination.anonymous", "destination.temporary", "temp_destination"),
}  # fmt: skip
"""The attributes below ``messaging.`` that state each fact; the first that a span has counts."""


def messaging_facts(recording: Events) -> pl.DataFrame:
    """Return `sequence`, `step`, `destination` and `group` of the spans that state any of them."""
    keys = {fact: [f"messaging.{each}" for each in names] for fact, names in _SOURCES.items()}
    values = attribute_values(recording, [key for own in keys.values() for key in own])
    facts = {fact: pl.coalesce(pl.col(own).replace("", None)) for fact, own in keys.items()}
    has_lasting_name = facts["is_temporary"].str.to_lowercase().ne_missing("true")
    return values.select(
        "sequence",
        step=_step_named(facts["step"]),
        destination=pl.when(has_lasting_name).then(facts["destination"]),
        group=facts["group"],
    )


def with_facts(spans: pl.DataFrame, facts: pl.DataFrame) -> pl.DataFrame:
    """Add `messaging_facts`; a span without a step may name it, as in ``orders receive``."""
    words = pl.col("operation").str.split(" ")
    named = map(_step_named, (words.list.first(), words.list.last()))
    rows = spans.join(facts, on="sequence", how="left", maintain_order="left")
    return rows.with_columns(step=pl.coalesce("step", *named, OTHER))


def _step_named(word: pl.Expr) -> pl.Expr:
    return word.str.to_lowercase().replace_strict(_STEPS, default=None, return_dtype=pl.Int32)
