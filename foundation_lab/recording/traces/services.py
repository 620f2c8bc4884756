"""Which service a span belongs to, and which one the span of a client names as its peer.

The attributes are those of OpenTelemetry's semantic conventions, the current name first. A service
gets the shortest name that tells it from the others of its recording:

- A service with spans has its `service.name`: ``api``, or with its namespace ``shop/api``.
- A peer has the name that the client states, or else that of its database system, of its host, or
  of its RPC service: ``postgresql``, or with its server ``postgresql@db-1:5432``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.traces.attributes import add_by_sequence, read_with_routes, with_nodes

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_SOURCES: Final = {
    "pod": ("k8s.pod.name",),
    "process": ("service.instance.id",),
    "namespace": ("service.namespace",),
    "stated": ("service.peer.name", "peer.service"),
    "peer_namespace": ("service.peer.namespace",),
    "system": ("db.system.name", "db.system", "db.type"),
    "host": ("server.address", "net.peer.name", "peer.hostname"),
    "port": ("server.port", "net.peer.port", "peer.port"),
    "url": ("url.full", "http.url"),
    "rpc_service": ("rpc.service",),
    "rpc_method": ("rpc.method",),
}
"""The attributes that state each fact; the first one that a span has counts."""

_HOST_OF_URL: Final = r"^[a-z]+://(?:[^/]*@)?([[:word:].-]+|\[[[:xdigit:]:]+\])"
_PORT_OF_URL: Final = r"^[a-z]+://[^/?#]*:(\d+)(?:[/?#]|$)"
_SERVICE_OF_METHOD: Final = r"^/?([^/]+)/"
_LOOPBACK: Final = ["localhost", "127.0.0.1", "::1", "[::1]"]

_OF_PEER: Final = ("stated", "peer_namespace", "system", "host", "port", "rpc_service")


def identify_services(recording: Events) -> pl.DataFrame:
    """Return `service`, `instance`, `process` and `peer` for each of `Recording.calls`.

    The instance is the pod, or else the host. Only the spans of clients have a peer.
    """
    spans = with_nodes(recording, recording.calls.select("sequence", "service", "kind"))
    values = read_with_routes(recording, [key for keys in _SOURCES.values() for key in keys])
    if values.is_empty():  # as in a log
        unknown = pl.lit(None, pl.String)
        return spans.select("service", instance="node", process=unknown, peer=unknown)
    spans = _add_facts(spans, values)
    clients = spans.filter(kind="client").select("service", *_OF_PEER).unique()
    shared = _find_shared_names(spans, clients)
    peers = clients.with_columns(peer=_name_peers(clients, shared), kind=pl.lit("client"))
    keys = ["service", "kind", *_OF_PEER]
    return spans.join(peers, on=keys, how="left", nulls_equal=True, maintain_order="left").select(
        _qualify("service", "namespace", shared).alias("service"),
        pl.coalesce("pod", "node").alias("instance"),
        "process",
        "peer",
    )


def _add_facts(spans: pl.DataFrame, values: pl.DataFrame) -> pl.DataFrame:
    """Add the facts of `_SOURCES` to each call, given the values of their attributes."""
    facts = {name: pl.coalesce(pl.col(keys).replace("", None)) for name, keys in _SOURCES.items()}
    url, method = (pl.when(kind="client").then(name) for name in ("url", "rpc_method"))
    return (
        add_by_sequence(spans, values.select("sequence", **facts))
        .with_columns(
            pl.col("host").fill_null(url.str.extract(_HOST_OF_URL)),
            pl.col("port").fill_null(url.str.extract(_PORT_OF_URL)),
            pl.col("rpc_service").fill_null(method.str.extract(_SERVICE_OF_METHOD)),
        )
        .drop("url", "rpc_method")
    )


def _find_shared_names(spans: pl.DataFrame, clients: pl.DataFrame) -> list[str]:
    """Return the names that services of several namespaces have."""
    own = spans.select("service", "namespace")
    called = clients.select(service="stated", namespace="peer_namespace")
    names = pl.concat([own, called]).drop_nulls().unique()["service"]
    return names.filter(names.is_duplicated()).to_list()


def _qualify(name: str, namespace: str, shared: list[str]) -> pl.Expr:
    long_name = pl.concat_str(namespace, name, separator="/", ignore_nulls=True)
    return pl.when(pl.col(name).is_in(shared)).then(long_name).otherwise(name)


def _name_peers(clients: pl.DataFrame, shared: list[str]) -> pl.Series:
    """Return the name of each peer, given the distinct ways in which clients describe them."""
    host, port, system = pl.col("host"), pl.col("port"), pl.col("system")
    is_local = host.is_in(_LOOPBACK)
    servers = (
        clients.with_columns(
            host=pl.when(is_local).then(host.filter(is_local).min()).otherwise(host)
        )
        .with_columns(_fill_from_others("host", "system", "service"))
        .with_columns(_fill_from_others("host", "system"))
        .with_columns(_fill_from_others("port", "system", "host", "service"))
        .with_columns(_fill_from_others("port", "system", "host"))
        .with_columns(host=pl.when(system.is_null()).then(clients["host"]).otherwise(host))
    )

    has_several_ports = port.drop_nulls().n_unique().over("system", "host") > 1
    address = pl.when(has_several_ports, port.is_not_null()).then(host + ":" + port).otherwise(host)
    servers = servers.with_columns(address=address)
    has_several_servers = pl.col("address").drop_nulls().n_unique().over("system") > 1
    server = pl.when(has_several_servers).then(system + "@" + pl.col("address"))

    # The tracers of Zipkin and Elastic state the name of the database system as that of the peer.
    is_named = pl.col("stated").ne_missing(system)
    stated = pl.when(is_named).then(_qualify("stated", "peer_namespace", shared))
    return servers.select(pl.coalesce(stated, server, system, "address", "rpc_service")).to_series()


def _fill_from_others(column: str, *group: str) -> pl.Expr:
    """Return a column whose gaps have the only value of their group.

    Instrumentations of one program differ in what they leave out, such as a default port.
    """
    known = pl.col(column).drop_nulls()
    only = pl.when(known.n_unique().over(group) == 1).then(known.first().over(group))
    return pl.col(column).fill_null(only)
