"""The events and fields that a run of pytest has recorded, and the checks that name others.

One test cannot tell a misspelt name from an event that rightly never occurs. Across a suite, some
other test usually provokes the event. That need not be so, and therefore this fails nothing.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from foundation_lab.telemetry.event import fields_of
from foundation_lab.telemetry.pattern import OwnName, name_matcher

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from foundation_lab.recording.storage.tables import EventColumns


class EmittedNames:
    """The names of the events so far.

    Attributes:
        fields: The fields of each event, by its name.
    """

    def __init__(self) -> None:
        self.fields: dict[str, set[str]] = defaultdict(set)

    def add_tables(self, tables: Mapping[str, EventColumns]) -> None:
        """Add the events of a recorder."""
        for name, table in list(tables.items()):
            if table.has_occurred:
                declared = fields_of(table.cls) if table.cls else ()
                self.fields[name].update(table.field_names(), (each.name for each in declared))

    def why_unseen(self, pattern: str, fields: Collection[str]) -> str | None:
        """Return what no test has recorded of a filter, if anything."""
        names = list(filter(name_matcher(OwnName(pattern)), list(self.fields)))
        if not names:
            return f"no test recorded the event {pattern!r}"
        known = set().union(*(self.fields[name] for name in names))
        missing = ", ".join(repr(each) for each in fields if each not in known)
        return f"no test recorded {pattern!r} with the field {missing}" if missing else None
