"""Reads a dataframe for the four `lab` analyses, by the rules that `tables` has for files.

Start with `reading`.

- `layout`: totals rows, missing headers and tables of precomputed percentiles.
- `time_choice`, `time_values`: find the time column, and parse it.
- `text_numbers`: parses numbers that `read_csv` left as text.
- `request_logs`: gives a log the columns `duration` and `outcome`.
- `suggestions`, `event_logs`: work out the code that a caution or an error shows.
"""

from foundation_lab.analytics.explore.frame_source.reading import read_frame

__all__ = ["read_frame"]
