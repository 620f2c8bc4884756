"""Recordings: the events of a run as typed columns in memory and as Parquet files on disk.

Start with `recorder`, which writes, and `recording`, which reads; both use `storage`. `calls` and
`traces` derive calls and requests from the events. `work` says what users waited for.
`aggregates` and `metrics` summarise events during a run. `exports` writes calls as traces.
"""

from foundation_lab._interface.former_modules import modules_on_first_use

__getattr__ = modules_on_first_use(__name__)
