"""Telemetry from files as recordings, and recordings as files of other tools."""

from foundation_lab.formats.exports import write_chrome, write_otlp
from foundation_lab.formats.reading import NotAllRead, read, read_calls, read_series
from foundation_lab.formats.series import ImportedSeries

__all__ = [
    "ImportedSeries",
    "NotAllRead",
    "read",
    "read_calls",
    "read_series",
    "write_chrome",
    "write_otlp",
]
