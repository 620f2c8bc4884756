"""Resources whose requests are written by hand, so that nothing has to run."""

import numpy as np

from foundation_lab.analytics.utilisation.history import (
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    UsedResource,
)
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN


def visit(who, name, asked, granted, released):
    """Return the wait and the hold of a request."""
    return [(who, name, GRANTED, asked, granted), (who, name, HOLDING, granted, released)]


def refusal(who, name, asked, left):
    return [(who, name, WITHDRAWN, asked, left)]


def waiting(who, name, asked, granted):
    """Return the wait of a request that needs its slot for no time."""
    return [(who, name, GRANTED, asked, granted)]


def history_of(*requests, capacities=(), kinds=()):
    """Return a history and its requesters. Unless stated, each resource is a pool with one slot."""
    who, owners, *columns = zip(*(span for each in requests for span in each), strict=True)
    names = sorted(set(owners))
    spans = Spans.of(np.searchsorted(names, owners), *np.array(columns, float))
    slots = np.array([dict(capacities).get(name, 1) for name in names], float)
    steps = Steps.of(spans, Capacities(np.arange(len(names)), np.zeros(len(names)), slots))
    resources = [UsedResource(name, dict(kinds).get(name, "pool"), name) for name in names]
    return UsageHistory(resources, spans, steps), np.array(who)
