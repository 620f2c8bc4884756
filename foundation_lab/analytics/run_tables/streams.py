"""Tables of the metrics of each stream, over the whole run and by period."""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.description import Description, Table, table_of_entries
from foundation_lab.analytics.run_tables.periods import Part, Period, measured
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY
from foundation_lab.analytics.streams.latency import metric_columns
from foundation_lab.measures.metrics import COLUMNS

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording

_STREAMS: Final = Description(
    "Streams", f"stream, {metric_columns(('count', *COLUMNS, 'in_flight'))}", note=SUCCESSES_ONLY
)


def periods_table(summary: Summary) -> Table:
    """Return the periods for display; there are no rows if nothing divides the run."""
    table = table_of_entries("periods", Period, summary.periods)
    return table if summary.faults else table.without({"fault"})


def streams_table(recording: Recording) -> Table:
    """Return the metrics of each stream over the whole run."""
    streams = measured(recording, [Part("all", *recording.horizon)], attrgetter("label"))
    return table_of_entries("streams", Period, streams, _STREAMS)
