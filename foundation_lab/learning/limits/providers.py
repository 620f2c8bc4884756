"""The providers of language models: which models each serves, and how often it refused a call.

The span of a model's call is recorded by the caller. It covers the client's preparations, and any
attempts that were refused, with the pauses after them. None of that takes a slot of the provider,
so the request begins with the last attempt, and the rest counts as time in the network.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.traces.agents import MODEL
from foundation_lab.recording.traces.attributes import attribute_values
from foundation_lab.recording.traces.requests import NANO, valid_name

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_NAMES: Final = ("gen_ai.provider.name", "gen_ai.system", "llm.provider", "llm.system")
"""The attributes that name a provider, in OpenTelemetry's conventions and in OpenInference."""

_HOSTS: Final = ("server.address", "net.peer.name")
_PORTS: Final = ("server.port", "net.peer.port")
_METHODS: Final = ("http.request.method", "http.method")


class Provider(NamedTuple):
    """A server of language models.

    Attributes:
        name: Its name, which is valid in a scenario file.
        models: The services that stand for its models.
        attempts: The number of requests that were sent to it.
        refused: How many of them it refused.
    """

    name: str
    models: list[str]
    attempts: int
    refused: int


def find_providers(recording: Recording, rows: pl.DataFrame) -> tuple[pl.DataFrame, list[Provider]]:
    """Return the rows of a `Table` with model calls as providers saw them, and the providers.

    A model whose server records spans itself has no provider: that server is learned as a service.
    """
    of_models = recording.calls.filter(kind=MODEL)["sequence"]
    is_call = pl.col("sequence").is_in(of_models.implode())
    makes_calls = pl.col("sequence").is_in(rows["caller"].drop_nulls().implode())
    # The majority decides for each model, because a collector may have lost some of the spans.
    is_hosted = (is_call & ~makes_calls).mean().over("service") > 1 / 2
    calls = rows.filter(is_hosted).select("sequence", "service", "outcome")
    if calls.is_empty():
        return rows, []

    calls = _describe_calls(recording, calls)
    leads = rows.select("sequence").join(calls, on="sequence", how="left", maintain_order="left")
    # The start of a request from outside is its arrival, which must stay.
    lead = pl.when(~pl.col("is_root")).then(leads["lead"]).fill_null(0)
    as_served = rows.with_columns(
        # The spans name the host of the caller, whose replicas are not those of the provider.
        pl.when(~is_hosted).then(pl.col("instance", "process")),
        start=(pl.col("start") + lead).clip("start", "end"),
    )
    return as_served.sort("start", maintain_order=True), _group_models(calls)


def _describe_calls(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Add `name`, `address`, `attempts`, `refused`, and the `lead` until the last attempt."""
    values = attribute_values(recording, (*_NAMES, *_HOSTS, *_PORTS, *_METHODS))
    port = pl.coalesce(_PORTS).fill_null("")
    spans = recording.calls.join(values, on="sequence", how="left", maintain_order="left").select(
        *("sequence", "parent", "start", "outcome"),
        name=pl.coalesce(_NAMES),
        address=pl.concat_str(pl.coalesce(_HOSTS), port, separator=":"),
        is_http=pl.coalesce(_METHODS).is_not_null(),
    )
    attempts = (
        spans.filter("is_http")
        .group_by(sequence="parent")
        .agg(
            last_start=pl.max("start"),
            last_address=pl.col("address").sort_by("start").last(),
            attempts=pl.len(),
            refused=(pl.col("outcome") == "rejected").sum(),
        )
    )
    own = spans.select("sequence", "start", "name", "address")
    for more in (own, attempts):
        calls = calls.join(more, on="sequence", how="left", maintain_order="left")
    return calls.select(
        *("sequence", "service", "name"),
        address=pl.coalesce("address", "last_address"),
        attempts=pl.col("attempts").fill_null(1),
        refused=pl.col("refused").fill_null(pl.col("outcome") == "rejected"),
        lead=((pl.col("last_start") - pl.col("start")) / NANO).round().cast(pl.Int64),
    )


def _group_models(calls: pl.DataFrame) -> list[Provider]:
    """Return a provider for each address; for models without one, for each name of a provider."""
    models = calls.group_by("service", maintain_order=True).agg(
        pl.col("name", "address").drop_nulls().first(), pl.sum("attempts", "refused")
    )
    providers = models.group_by(key=pl.coalesce("address", "name"), maintain_order=True).agg(
        pl.col("name").drop_nulls().first().fill_null("provider"),
        "service",
        pl.sum("attempts", "refused"),
    )
    taken: set[str] = set()
    return [
        Provider(valid_name(name, taken), services, attempts, refused)
        for _, name, services, attempts, refused in providers.iter_rows()
    ]
