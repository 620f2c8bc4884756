"""Converts times of day in a scenario file, such as ``02:00``, to seconds since its `start`."""

from __future__ import annotations

import re
from copy import deepcopy
from datetime import datetime, time, timedelta
from typing import TYPE_CHECKING, Any

from foundation_lab.scenario.sections.base.section import TIME_OF_DAY
from foundation_lab.scenario.yaml.data_paths import texts_at, value_at
from foundation_lab.units.clock import clock_time

if TYPE_CHECKING:
    from foundation_lab.scenario.yaml.diagnostics import Data, DataPath

INSTANTS: list[DataPath] = [
    *(("faults", "*", key) for key in ("start", "at")),
    *(("faults", "*", "when", key) for key in ("start", "at", "first", "until")),
    *(("workloads", "*", "arrivals", key) for key in ("peak", "end")),
    *(("workloads", "*", "arrivals", key, "*") for key in ("seconds", "starts")),
    *(("workloads", "*", "arrivals", key, "*", 0) for key in ("peaks", "table")),
    *(("silences", "*", key) for key in ("start", "end")),
    *(("objectives", "*", key) for key in ("from", "until")),
]
"""Paths of the values that are instants of the run, and not lengths of time."""


def with_times_as_seconds(data: Data) -> Data:
    """Return the data with each time of day replaced by its first occurrence from `start` on.

    Without a valid `start` nothing is replaced, and the validation refuses the times.
    """
    start = clock_time(str(value_at(data, ("start",))))
    if not isinstance(start, datetime):
        return data
    converted = deepcopy(data)
    for pattern in INSTANTS:
        for path, text in texts_at(data, pattern):
            if re.match(TIME_OF_DAY, text):
                that_day = datetime.combine(start, time.fromisoformat(text.strip()), start.tzinfo)
                around: Any = value_at(converted, path[:-1])
                around[path[-1]] = ((that_day - start) % timedelta(days=1)).total_seconds()
    return converted
