"""The rows that readers return, and the events that they become.

| event | row |
|---|---|
| ``request.finished`` | a call that no other call in the files encloses |
| ``call.finished`` | any other call |
| ``log.record`` | a log record |
| ``model.call`` | a call to a language model, in addition to its span |
| ``metric.sample`` | one value of a metric |
| ``checks`` and the other names of `recording.work.checks` | a check, or a connection |
| ``unfinished_calls`` | a call that was still in flight; see `non_requests` |
| any other name | an event of the application; its fields are in `attributes` |
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.manifest import schema
from foundation_lab.recording.metrics.imported import SAMPLE_COLUMNS

CALL: Final = "call.finished"
LOG: Final = "log.record"
SAMPLE: Final = schema.SAMPLE
MODEL_CALL: Final = "foundation.model.call"
REQUEST: Final = "foundation.request.finished"

ROWS: Final[dict[str, pl.DataType]] = {
    "event": pl.String(),
    "start": pl.Int64(),  # nanoseconds, since 1970 if the files have dates; null without duration
    "end": pl.Int64(),
    "lifetime": pl.Float64(),  # the seconds for which a connection was open
    "service": pl.String(),
    "node": pl.String(),
    "correlation_id": pl.String(),
    "span": pl.String(),
    "parent_span": pl.String(),
    "links": pl.List(pl.String()),  # the ids of the linked spans
    "client": pl.String(),
    "kind": pl.String(),
    "operation": pl.String(),
    "outcome": pl.String(),
    "error": pl.String(),
    "attempt": pl.Int64(),
    "attributes": pl.String(),
    "sample_rate": pl.Float64(),  # NaN if the sampler keeps a number of traces per second
    "logger": pl.String(),
    "level": pl.String(),
    "message": pl.String(),
    **SAMPLE_COLUMNS,
}
"""The columns of rows; each reader fills some."""
