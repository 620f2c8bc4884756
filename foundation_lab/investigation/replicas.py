"""Whether the suspect is one replica, or the set of them.

Replicas that are worse together leave no single suspect. After a deployment, the new ones have no
earlier calls to be compared with, so that an old one would get the blame.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property
from typing import Final

import polars as pl

from foundation_lab.investigation.attribution import Ranking
from foundation_lab.investigation.clues import without_pod
from foundation_lab.investigation.shapes import list_steps
from foundation_lab.investigation.traces import annotate_calls
from foundation_lab.recording.events import Events
from foundation_lab.recording.traces.call_table import working_calls
from foundation_lab.recording.traces.routes import without_ids
from foundation_lab.telemetry.pattern import StoredName

_LEAD: Final = 2
"""By which factor the time or the errors of a replica must exceed those of all others."""

_NUMBER: Final = re.compile(r"(?<=[A-Za-z])[-_]\d+$")


class ReplicaSets:
    """The replica sets of a recording."""

    def __init__(self, recording: Events) -> None:
        self._recording = recording
        self._sets: dict[str | None, str] = {}
        if "foundation.replica.started" in recording.counts:
            self._sets = dict(
                recording.frame(StoredName("foundation.replica.started"))[
                    "replica", "service_id"
                ].rows()
            )
        elif recording.facts.files:
            self._sets = dict(_by_name(recording.calls))

    @cached_property
    def merged(self) -> tuple[pl.DataFrame, pl.DataFrame]:
        """The calls and steps for `rank_services`, with each set as one service."""
        names = pl.col("service", "caller", "callee").replace(self._sets)
        calls = annotate_calls(working_calls(self._recording).with_columns(names))
        return calls, list_steps(calls)

    def must_be_merged(self, ranking: Ranking) -> bool:
        """Return whether there are replicas, and none of them stands out as the clear cause."""
        if not ranking.is_clear or ranking.service not in self._sets:
            return bool(self._sets)
        owner = pl.col("service").replace_strict(self._sets, default=None)
        rows = ranking.services.filter(owner == self._sets[ranking.service])
        return not any(
            rows[name][0] > _LEAD * max(rows[name][1:].drop_nulls(), default=float("inf"))
            for name in ("self_time", "errors")
        )


def _by_name(calls: pl.DataFrame) -> Iterator[tuple[str, str]]:
    """Yield the imported services that are named as replicas, each with the name of its set.

    These are pods of Kubernetes, and numbered services that have an operation in common.
    """
    numbered: dict[str, list[str]] = {}
    for name in calls["service"].drop_nulls().unique().sort():
        if (stem := without_pod(name)) != name:
            yield name, stem
        elif (stem := _NUMBER.sub("", name)) != name:
            numbered.setdefault(stem, []).append(name)
    for stem, names in numbered.items():
        own = calls.filter(pl.col("service").is_in(names)).group_by("service")
        operations = own.agg(without_ids(pl.col("operation")).drop_nulls().unique())["operation"]
        first, *others = map(set, operations.to_list())
        if others and (first.intersection(*others) or not first.union(*others)):
            yield from ((name, stem) for name in names)
