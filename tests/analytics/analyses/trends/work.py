"""Work with given latencies, for the tests of trends."""

import numpy as np

from foundation_lab.analytics.metrics.ledger import Pieces


def as_work(times, values, is_ok):
    """Return finished work that started at these times, with the values as its latencies."""
    never = np.zeros(len(times), bool)
    work = Pieces(times, values, ~is_ok, never, never, np.zeros(len(times), int))
    return work[np.isfinite(times) & np.isfinite(values)]
