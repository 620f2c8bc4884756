"""The service that an imported series belongs to, by its labels or by its column's heading."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import Final

_WORKLOADS: Final = (
    *("service", "svc", "microservice", "app", "application", "deployment", "workload"),
    *("destinationworkload", "destinationservice", "function"),
)
_PODS: Final = ("pod", "container", "component", "job")
_HOSTS: Final = ("instance", "instanceid", "host", "node")
_OWNERS: Final = (*_WORKLOADS, *_PODS, *_HOSTS, "name")
"""The labels that name the service of a series or stand in for it, as `_plain` returns them."""

_OF_REPLICAS: Final = ("pod", *_HOSTS, "name", "id", "uid", "image")
"""The labels that change when a pod is replaced."""

_MEASURE: Final = re.compile(r"(?i)_(?=cpu|mem(?!ber|cache)|heap|latenc|duration|error)")
_STATISTIC: Final = re.compile(r"(?i)avg|average|mean|median|min|max|peak|sum|total|p\d+")

_FEWEST_COLUMNS: Final = 4
"""Fewer headings, such as ``read_latency`` and ``write_latency``, are not a table of services."""


def owner_labels(labels: list[dict[str, str]]) -> list[str]:
    """Return the labels that may name a service; those that are the same everywhere come last.

    >>> owner_labels([{"PodName": "a", "app": "x", "le": "1"}, {"PodName": "b", "app": "x"}])
    ['PodName', 'app']
    """

    def order(name: str) -> tuple[bool, int, str]:
        values = {each[name] for each in labels if name in each}
        return len(values) < 2, _OWNERS.index(_plain(name)), name

    names = {name for each in labels for name in each}
    return sorted((name for name in names if _plain(name) in _OWNERS), key=order)


def is_host(label: str | None) -> bool:
    """Return whether a label names a machine."""
    return label is not None and _plain(label) in _HOSTS


def shared_labels(labels: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the labels that a series has in common with those of other replicas."""
    return [each for each in sorted(labels.items()) if _plain(each[0]) not in _OF_REPLICAS]


def owners_in_headings(names: Collection[str]) -> dict[str, str]:
    """Return the service at the start of each name, if a table has columns for several services.

    >>> found = owners_in_headings(["cart_cpu", "cart_db_cpu", "cart_db_rows", "cart_rows"])
    >>> list(found.values())
    ['cart', 'cart_db', 'cart_db', 'cart']
    """
    splits = [each for name in names for each in _splits(name)]
    measures = Counter(measure for _, measure in splits)
    owners = sorted({owner for owner, measure in splits if measures[measure] > 1}, key=len)
    # The longest owner comes last, so it stays.
    found = {name: owner for name in names for owner in owners if name.startswith(f"{owner}_")}
    return found if len(found) >= max(_FEWEST_COLUMNS, len(names) / 2) else {}


def _splits(name: str) -> Iterator[tuple[str, str]]:
    """Yield the text before the first familiar measure in a name and the rest, if it has both."""
    if (found := _MEASURE.search(name)) and not _MEASURE.match(f"_{name}"):
        owner = name[: found.start()]
        if not _STATISTIC.fullmatch(owner.rpartition("_")[2]):
            yield owner, name[found.end() :]


def _plain(label: str) -> str:
    """Return a label without what its spellings differ in: ``k8s_pod_name`` is ``pod``."""
    letters = re.sub(r"[\W_]", "", label.lower())
    return re.sub(r"^(k8s|kubernetes)|(?<=.)name$", "", letters)
