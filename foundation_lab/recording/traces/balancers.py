"""The replicas behind each load balancer of a simulation."""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.telemetry.events import load_balancer

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def replicas_of(recording: Events) -> dict[str, list[str]]:
    """Return the `balanced_hosts` of each balancer, in alphabetical order."""
    if load_balancer.Picked.event_name not in recording.counts:
        return {}
    hosts = balanced_hosts(recording).sort("service_id", "host")
    return dict(hosts.group_by("service_id", maintain_order=True).agg("host").iter_rows())


def balanced_hosts(recording: Events) -> pl.DataFrame:
    """Return each `host` that was picked, with the `service_id` of its balancer.

    A host of several balancers belongs to none, because its calls do not say which one sent them.
    """
    batches = recording.batches(load_balancer.Picked, ["service_id", "host"])
    hosts = pl.concat(batch.select("service_id", "host").unique() for batch in batches).unique()
    return hosts.unique("host", keep="none")
