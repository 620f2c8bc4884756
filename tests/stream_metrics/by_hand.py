"""Tables of work for tests."""

import numpy as np

from foundation_lab.stream_metrics.items import Items, State


def items_from(start, elapsed, *, failed=False, in_flight=False, stuck=False, group=0, groups=()):
    """Return work in the given order. The keywords are masks, of which later ones prevail."""
    start, elapsed = np.asarray(start, float), np.asarray(elapsed, float)
    state = np.full(len(start), State.OK, np.uint8)
    for mask, value in (failed, State.FAILED), (in_flight, State.IN_FLIGHT), (stuck, State.STUCK):
        state[np.broadcast_to(mask, len(start))] = value
    return Items(start, elapsed, state, np.zeros(len(start), int) + group, groups)
