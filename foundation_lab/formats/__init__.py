"""Telemetry from files as recordings, and recordings as files of other tools.

Start with `reading`. `recognition` passes each file to a reader in `logs`, `traces`, `metrics` or
`tabular`. Readers return the rows of `schema` or `samples` of metrics, and `assembly` checks them
and turns them into events.
"""

from foundation_lab.formats.reading import DoesNotFit, NotAllRead, read, read_calls, read_series
from foundation_lab.recording.exports.files import write_chrome, write_otlp
from foundation_lab.recording.metrics.imported import ImportedSeries

__all__ = [
    "DoesNotFit",
    "ImportedSeries",
    "NotAllRead",
    "read",
    "read_calls",
    "read_series",
    "write_chrome",
    "write_otlp",
]

__dir__ = __all__.copy  # completion offers only these
