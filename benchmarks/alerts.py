"""Alert rules: in a running simulation, and in backtests.

Ten rules are evaluated every 15 s during the hour of traffic of `hour.py`. The same run without
rules stands beside it; the difference includes the samples that the rules read. A backtest of the
recording must give the same alerts. The second row is a backtest with the first of these rules
alone, the third one with 20 rules on random counters and gauges of 50 hosts, also every 15 s.

    python benchmarks/alerts.py [ROUNDS] [VIRTUAL_SECONDS]
"""

from __future__ import annotations

from itertools import product
from typing import TYPE_CHECKING

import numpy as np
import program
from hour import simulate
from row import Row
from timing import Candidate, Times, compare_times, same, timed

from foundation_lab.alerting import AlertRule, backtest, backtest_series, watch
from foundation_lab.telemetry.metrics.series import Series

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation

DAYS, TICKS_A_DAY = 30, 5760
LIVE_BAR, BACKTEST_BAR = 1.6, 0.5
"""How many times as long as the run alone it may take with rules, and a backtest of one rule."""

REASON = (
    "In a profile, evaluating the rules takes 21 % of the run, and sampling their series 8 %. That "
    "would be a ratio of 0.7, but single rounds on shared cores range from 0.44 to 0.83. The time "
    "is spread over the operations of the rules, and none of them stands out."
)

FAILED = 'request_finished_total{outcome!="ok"}'
ALL = "request_finished_total"
SERVED = "backend_served_service_time_seconds"
RULES = tuple(
    AlertRule(name, expression, for_=pending)
    for name, expression, pending in (
        ("HighErrorRatio", f"sum(increase({FAILED}[5m])) / sum(increase({ALL}[5m])) > 0.1", "1m"),
        (
            "FastBurn",
            " and ".join(
                f"sum(rate({FAILED}[{window}])) / sum(rate({ALL}[{window}])) > 0.144"
                for window in ("5m", "1h")
            ),
            "0s",
        ),
        ("ClientFails", f"sum by (client) (rate({FAILED}[1m])) > 2", "1m"),
        ("NoTraffic", f"sum(rate({ALL}[1m])) < 1", "1m"),
        ("TrafficMissing", f"absent({ALL})", "5m"),
        (
            "SlowBackend",
            f"histogram_quantile(0.99, sum by (le) (rate({SERVED}_bucket[5m]))) > 0.5",
            "1m",
        ),
        (
            "BackendFails",
            'sum by (service_id) (rate(backend_served_total{outcome="error"}[1m])) > 5',
            "1m",
        ),
        (
            "ManyRetries",
            "sum by (service_id) (increase(retry_attempt_start_total[5m])) > 20000",
            "1m",
        ),
        ("BreakerOpens", 'increase(circuit_breaker_state_change_total{to="open"}[5m]) > 3', "0s"),
        ("LongWait", "max(connection_connection_acquired_duration_seconds) > 0.5", "1m"),
    )
)

HOST_RULES = (
    "sum by (zone) (rate(work_total[5m])) > 26.7 * {limit}",
    "rate(work_total[1m]) > 4 * {limit}",
    "avg_over_time(depth[10m]) > 6 * {limit}",
    "max by (zone) (depth) > 15 * {limit}",
    "sum(increase(work_total[1h])) / sum(increase(work_total[1h] offset 1h)) > 1.01 * {limit}",
)


def watched(until: float) -> Simulation:
    """Run the traffic with all rules, and return the simulation."""
    return simulate(until, prepare=lambda sim: watch(sim, RULES))


def measure(rounds: int, size: int) -> list[Row]:
    """Return the time of a run with rules, and the times of two backtests."""
    recording: Recording | None = None
    events = 0

    def agree(facts: dict[str, Simulation]) -> None:
        nonlocal recording, events
        with_rules, recording = (facts[name].recording for name in ("with rules", "without"))
        alerts = [count for name, count in with_rules.counts.items() if ".alert." in name]
        events = len(recording)
        same("number of events", [len(with_rules) - sum(alerts)], [events])
        live = with_rules.frame("alert.firing").select("time", "alert_id").rows()
        backtested = backtest(recording, RULES).transitions.filter(state="firing")
        same("alert", live, backtested.select("time", "alert_id").rows())

    candidates = {"without": Candidate(simulate), "with rules": Candidate(watched)}
    seconds = compare_times(candidates, rounds=rounds, size=size, agree=agree)
    assert recording is not None
    backtests = [timed(lambda: backtest(recording, RULES[:1]))[0] for _ in range(rounds)]
    seconds = Times({**seconds.rounds, "backtest": backtests})
    scale = size / 1200
    return [
        Row(
            what="a run with ten rules",
            unit="s",
            ours=seconds["with rules"],
            theirs=seconds["without"],
            spread=seconds.spread("with rules", "without"),
            beside="the run alone",
            at_least=1 / LIVE_BAR,
            reason=REASON,
            note=f"{events:,} events",
        ),
        Row(
            what="backtest of an error ratio",
            unit="s",
            ours=seconds["backtest"],
            theirs=seconds["without"],
            spread=seconds.spread("backtest", "without"),
            beside="the run alone",
            at_least=1 / BACKTEST_BAR,
            note=f"{events:,} events",
        ),
        Row(
            what="20 rules on 100 series over 30 days",
            unit="s",
            ours=month(scale),
            note=f"{round(DAYS * scale * TICKS_A_DAY):,} ticks",
        ),
    ]


def month(scale: float) -> float:
    """Return the CPU time of a backtest of 20 rules on counters and gauges of 50 hosts."""
    rng = np.random.default_rng(7)
    times = np.arange(round(DAYS * scale * TICKS_A_DAY)) * 15.0
    series = []
    for host in range(50):
        labels = {"host": f"h{host}", "zone": f"z{host % 5}"}
        series += [
            Series("work_total", labels, times, rng.poisson(40, len(times)).cumsum()),
            Series("depth", labels, times, rng.poisson(5, len(times))),
        ]
    rules = [
        AlertRule(f"Rule{number}", text.format(limit=limit), for_="1m")
        for number, (text, limit) in enumerate(product(HOST_RULES, (0.9, 1.0, 1.1, 1.2)))
    ]
    seconds, _ = timed(lambda: backtest_series(series, rules, until=float(times[-1])))
    return seconds


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=1200)
