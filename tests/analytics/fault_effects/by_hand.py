"""Work and faults that are written by hand, so that nothing has to run."""

import numpy as np

from foundation_lab.analytics.fault_effects.comparison import Pair
from foundation_lab.analytics.fault_effects.episodes import Occurrence, WorkEffect
from foundation_lab.analytics.fault_effects.recovery import Recovery
from foundation_lab.analytics.streams.ledger import Ledger
from foundation_lab.recording.work.kinds import REQUESTS
from tests.stream_metrics.by_hand import items_from

UNTIL = 300


def ledger(seed=1, *, slow=(), failed=(), hung=(), missing=(), factor=10, client=None, unit=1):
    """Return four requests per second of about 0.1 s; the keywords have periods of trouble.

    One request in 20 is of the client "small". With `client`, only that one has the trouble.
    """
    start = np.arange(4 * UNTIL) / 4
    group = (np.arange(len(start)) % 20 == 0).astype(int)
    groups = ("large", "small")

    def within(periods):
        is_inside = np.zeros(len(start), dtype=bool)
        for first, last in periods:
            is_inside |= (first <= start) & (start < last)
        return is_inside if client is None else is_inside & (group == groups.index(client))

    wait = np.random.default_rng(seed).uniform(0.05, 0.15, len(start))
    wait = np.where(within(slow), factor * wait, wait)
    wait = np.where(within(hung), UNTIL - start, wait)
    pieces = items_from(
        unit * start,
        unit * wait,
        failed=within(failed),
        stuck=within(hung),
        group=group,
        groups=groups,
    )
    return Ledger({"requests": REQUESTS}, {"requests": pieces[~within(missing)]}, (0, unit * UNTIL))


def noisy_ledger(seed, *, until=0, factor=1, failing=0.05, missing=0):
    """Return random requests, of which a few fail; the other keywords act from 50 s to `until`."""
    random = np.random.default_rng(seed)
    start = np.sort(random.uniform(0, UNTIL - 1, 2 * UNTIL))
    count, is_harmed = len(start), (start > 50) & (start < until)
    wait = random.exponential(0.1, count) * np.where(is_harmed, factor, 1)
    is_failed = random.random(count) < np.where(is_harmed, failing, 0.05)
    pieces = items_from(start, wait, failed=is_failed, groups=("web",))
    begins = random.random(count) >= missing * is_harmed
    return Ledger({"requests": REQUESTS}, {"requests": pieces[begins]}, (0, UNTIL))


def fault(start, end=None, plan=None, kind="outage", target="db"):
    """Return a fault; without an end, it is still on at the end of the run."""
    return Occurrence(
        plan or f"f{start}", kind, target, start, UNTIL if end is None else end, end is None
    )


def items_with(waits, *, starts=None, failed=(), hung=(), waiting=(), clients=1):
    """Return a piece for each wait, one per second; `failed`, `hung` and `waiting` are places."""
    places = np.arange(len(waits))
    return items_from(
        places if starts is None else starts,
        waits,
        failed=np.isin(places, failed),
        in_flight=np.isin(places, waiting),
        stuck=np.isin(places, hung),
        group=places % clients,
        groups=tuple(f"c{number}" for number in range(clients)),
    )


def as_ledger(pieces, until=UNTIL):
    return Ledger({"requests": REQUESTS}, {"requests": pieces}, (0, until))


def pair_of(before, after, until=UNTIL):
    return Pair(REQUESTS, None, before, after, ((0, until), (0, until)))


def effect_of(usual, affected, *harmed, recovered=None, is_lasting=False):
    pair = pair_of(usual, affected)
    return WorkEffect(pair, harmed, Recovery(recovered, is_lasting), usual, affected, pair)
