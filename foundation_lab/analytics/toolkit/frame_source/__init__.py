"""Reads a dataframe for the `lab` analyses, unless `recording.inputs` has imported it whole.

Start with `reading`.

- `logs`: imports a request log, and keeps its columns.
- `outcomes`: evaluates `failed=` and the column `outcome`.
- `layout`: totals rows, missing headers and tables of precomputed percentiles.
- `time_choice`, `time_values`: find the time column, and parse it.
- `text_numbers`: parses numbers that `read_csv` left as text.
- `event_logs`: refuses to take a table of events for many short series.
"""

from foundation_lab.analytics.toolkit.frame_source.reading import read_frame

__all__ = ["read_frame"]
