"""The streams of a recording: the work of each client, queue, protocol or SimPy resource."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.streams.ledger import items_of, ledger_of, parts_of
from foundation_lab.recording.frames.dataframes import with_facts_of
from foundation_lab.recording.objectives.selections import Selection, selected_name, selected_words
from foundation_lab.recording.sessions.labels import noun_for
from foundation_lab.recording.storage.columnwise import filtered
from foundation_lab.recording.work.kinds import SESSIONS, Kind, Work, work_named
from foundation_lab.stream_metrics.items import Items
from foundation_lab.stream_metrics.study import Study
from foundation_lab.units.formatting import natural_order

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events


@dataclass(frozen=True)
class Stream:
    """The work of one client, queue, protocol or SimPy resource.

    Attributes:
        name: A name that is unique within the recording.
        kind: The kind of work.
        group: The value in the `kind.group` column. It equals `name` unless two kinds share it.
        items: All finished and in-flight work items, as arrays.
        recording: The recording that the stream belongs to.
        is_pooled: Whether it has all the work of its kind, rather than that of one group.
        where: The attributes of its work, if it is only that part of a stream.
    """

    name: str
    kind: Kind
    group: str
    items: Items = field(repr=False)
    recording: Events = field(repr=False)
    is_pooled: bool = False
    where: Selection = ()

    @property
    def noun(self) -> str:
        """The word for one work item, such as ``request`` or ``vote``."""
        return self.kind.noun

    @property
    def words(self) -> str:
        """A plural phrase for the work, such as ``requests of web`` or just ``requests``."""
        is_unnamed = self.group in {self.kind.name, self.kind.noun, self.kind.plural}
        whole = self.kind.plural if is_unnamed else f"{self.kind.plural} of {self.group}"
        return selected_words(whole, self.where)

    @property
    def whole_name(self) -> str:
        """The name of the stream that this is a part of, or else its own."""
        return self.name.removesuffix(selected_name("", self.where))

    @property
    def work(self) -> Work:
        """All work of the same kind and with the same attributes, across streams."""
        return replace(work_named(self.recording, self.kind.name), where=self.where)

    @property
    def ended(self) -> pl.DataFrame:
        """The stream's rows in `Recording.work`."""
        work = self.work
        rows = work.ended
        rows = rows if self.is_pooled else filtered(rows, work.groups_of(rows) == self.group)
        return with_facts_of(self.recording, rows)

    def selecting(self, where: Selection) -> Stream:
        """Return the part that has certain attributes. It may be empty."""
        where = tuple(dict.fromkeys([*self.where, *where]))
        return self._part(where, items_of(replace(self.work, where=where)))

    def split_by(self, names: Sequence[str]) -> list[Stream]:
        """Return a part for each combination of some attributes that its work has."""
        names = list(dict.fromkeys([*dict(self.where), *names]))
        parts = [
            self._part(where, items)
            for where, items in parts_of(self.work.whole, names).items()
            if (self.is_pooled or self.group in items.groups) and set(self.where) <= set(where)
        ]
        return sorted(parts, key=lambda part: natural_order(part.name))

    def _part(self, where: Selection, of_kind: Items) -> Stream:
        items = of_kind if self.is_pooled else of_kind.of_group(self.group)
        return replace(self, name=selected_name(self.whole_name, where), items=items, where=where)


def streams_of(recording: Events) -> list[Stream]:
    """Return the streams of a recording, with the main kind of work first and sorted by name.

    Examples:
        >>> from foundation_lab import lab
        >>> [stream.words for stream in streams_of(lab.run("cache_stampede", until=5))]
        ['requests of search', 'requests of web']
    """
    ledger = ledger_of(recording)
    uses = Counter(group for items in ledger.items.values() for group in items.groups)
    streams = []
    for kind_name, items in ledger.items.items():
        for group in sorted(items.by_group, key=natural_order):
            kind = ledger.kinds[kind_name]
            if kind_name == SESSIONS.name:
                kind = kind._replace(noun=noun_for([group]))
            name = group if uses[group] == 1 else f"{group} ({kind.plural})"
            streams.append(Stream(name, kind, group, items.by_group[group], recording))
    return streams


def study_of_run(recording: Events) -> Study:
    """Return the streams of a whole recording, by name, as `measure` takes them."""
    streams = {stream.name: stream.items for stream in streams_of(recording)}
    return Study.of(streams, recording.horizon)
