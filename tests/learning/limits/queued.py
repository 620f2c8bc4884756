"""Traces of requests that wait for a limited number of workers."""

from tests.learning.by_hand import (
    first_come_first_served,
    request,
)


def with_waits(rows, **more):
    return [request(arrival, end, **more) for arrival, _, end in rows]


def bursts(count, size, workers, work=100):
    """Every 100 units of work, `size` requests arrive nearly at once."""
    arrivals = [work * (100 * n + k / 1000) for n in range(count) for k in range(size)]
    return first_come_first_served(arrivals, [work] * len(arrivals), workers)


def behind_a_queue(rows, *, skew=0, turnaround=0, **more):
    """Return calls whose spans begin after the wait; the network takes 3 ms each way."""
    options = {"is_root": False, "is_timed_by_caller": True, **more}
    return [
        request(1000 + begin + turnaround + skew, 1000 + end + skew,
                sent=997 + arrival, received=1003 + end, **options)
        for arrival, begin, end in rows
    ]  # fmt: skip
