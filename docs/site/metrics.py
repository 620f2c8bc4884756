"""The table of all metrics, `docs/metrics.md`.

The names, units and directions are those that objectives and sweeps use. Only the meanings are
written here, and a metric without one is an error.
"""

from __future__ import annotations

from foundation_lab.recording.objectives import names

SUCCESS_WITHIN = f"{names.SUCCESS_WITHIN}200ms"
STARTED_WITHIN = f"{names.STARTED_WITHIN}200ms"

KEYS = [
    *names.OF_WORK, *names.QUANTILES, SUCCESS_WITHIN,
    *names.OF_RESOURCES, STARTED_WITHIN, *names.OF_PROCESSES, *names.PARTICULAR,
]  # fmt: skip

MEANINGS = {
    "stream": {
        "count": "Work that started, except negligible work in flight",
        "started": "All work that started",
        "finished": "Work that ended, whenever it started",
        "in_flight": "Work unfinished at the end; null for a log",
        "failed": "Errors, timeouts, rejections, cancellations and stuck work",
        "stuck": "Work that will never end; `overdue` in some frames",
        "error_rate": "`failed` / `count`",
        "success": "Work that did not fail",
        SUCCESS_WITHIN: "Work that succeeded within the time in its name",
        "throughput goodput": "Successes that ended",
        "p50 p95 p99": "Latency of successes, interpolated as in pandas; others are like `p99_9`",
        "mean max": "Latency of successes",
    },
    "resource": {
        "utilisation": "Slot time in use",
        "capacity": "Slots at the end",
        "slot_seconds": "Capacity summed over time, a measure of cost",
        "requests": "Requests for a slot, or gets",
        "granted_share": "Requests that were granted",
        "mean_wait p95_wait max_wait": "Wait of granted requests",
        STARTED_WITHIN: "Requests that got a slot within the time in its name",
        "mean_hold": "Time from grant to release",
        "mean_queue max_queue": "Queue length",
        "still_waiting": "Queue length at the end",
        "rejected": "Requests refused on arrival",
        "withdrawn": "Requests, gets and puts that gave up waiting",
        "preempted": "Requests that lost their slot",
        "mean_level": "Slots in use, items or amount",
    },
    "SimPy store": {
        "items": "Items that entered",
        "items_left": "Items in it at the end",
        "pool_size": "Items of a pool, including borrowed ones",
        "taken_share": "Items that were taken",
        "mean_item_wait p95_item_wait": "Time in the store of those taken",
        "mean_put_wait": "Wait for room, also in a container",
    },
    "SimPy process": {
        "exceptions": "Processes that raised an exception",
        "timer_wins": r"Waits such as `turn \| env.timeout(5)` that only the timeout ended",
    },
    "queue": {"redelivered": "Repeated deliveries"},
    "protocol": {
        "messages_per_session": "Mean over finished sessions, including failed ones",
        "reach": "Mean share of the agents that gossip reached",
        "time_to_first_leader": "From the first member's start, in an `Election`'s slowest cluster",
    },
}
"""The rows by what they describe. Metrics that share a row have one unit and one direction."""

UNITS = {"share": "fraction", "time": "s", "rate": "per s", "number": "number"}
DIRECTIONS = {True: "higher", False: "lower", None: ""}

INTRODUCTION = """# Metrics

Objectives, gates, sweeps and searches name a metric as `WHOSE.METRIC`:

| Name | Describes |
|---|---|
| `web.p99`, `db.utilisation` | One stream or resource |
| `p99` | All requests; else the one outermost span, or all sessions, model calls or messages |
| `journeys.web.p99` | The [journeys](journeys.md) of `web`, which have every metric of a stream |
| `jobs{tenant=gold}.p99` | The work with this attribute |
| `jobs{tenant=*}.p99` | Each value that has no such limit of its own |
| `leaderless.max` | An election's [periods without a leader](verdicts.md#protocols) |

A plain number as a limit is in the unit below, or in a SimPy model's time unit. Strings such as
`"200ms"` and `"1%"` work too. `help(analytics.resource_usage)` has the details for resources.

| Metric | Of a | Meaning | Unit | Better |
|---|---|---|---|---|
"""


def page() -> str:
    """Return the page as Markdown.

    Raises:
        LookupError: A metric has no meaning, or a meaning no metric.
    """
    described = {key for rows in MEANINGS.values() for keys in rows for key in keys.split()}
    if differing := described ^ set(KEYS):
        raise LookupError(f"update MEANINGS in docs/site/metrics.py for {sorted(differing)}")
    rows = [
        _row(keys.split(), whose, meaning)
        for whose, meanings in MEANINGS.items()
        for keys, meaning in meanings.items()
    ]
    return INTRODUCTION + "".join(rows)


def _row(keys: list[str], whose: str, meaning: str) -> str:
    [unit] = {UNITS[str(names.unit_of(key))] for key in keys}
    [direction] = {DIRECTIONS[names.higher_is_better(key)] for key in keys}
    listed = ", ".join(f"`{key}`" for key in keys)
    return f"| {listed} | {whose} | {meaning} | {unit} | {direction} |\n"
