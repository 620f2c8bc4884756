"""Add-on: imports telemetry from the files and servers of other tools as recordings.

Start with `reading`.

- `recognition`: detects the format of each file and passes it to a reader.
- `logs`, `traces`, `metrics`, `tabular`: the readers.
- `schema`, `samples`: the rows and metric samples that readers return.
- `spans`: gives the spans of every format their links and attributes.
- `assembly`: validates the rows and converts them to events.
- `large`: imports that do not fit in memory.
- `servers`: imports from a running Prometheus or Jaeger.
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
