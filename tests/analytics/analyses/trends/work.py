"""Work with given latencies, for the tests of trends."""

import numpy as np

from tests.stream_metrics.by_hand import items_from


def as_work(times, values, is_ok):
    """Return finished work that started at these times, with the values as its latencies."""
    work = items_from(times, values, failed=~is_ok)
    return work[np.isfinite(times) & np.isfinite(values)]
