"""Components compare times with `units.instants`, not with operators such as ``<``."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "foundation_lab"
COMPONENTS = (
    *("agents", "alerting", "faults", "services", "simulation", "workloads"),
    *(f"virtual_runtime/{part}" for part in ("asyncio_loop", "clocks", "network", "patching")),
    *(f"virtual_runtime/{part}" for part in ("real_io", "real_threads", "tasks")),
)
TIMES = re.compile(
    r"_?(now|time|instant|when|until|due|deadline|since|began|delay|wait|waited|duration|elapsed"
    r"|lag|age|gap|rtt|latency|expires|.*_at)"
)

THE_QUEUE = {
    "simulation/kernel/event_queue.py",
    "virtual_runtime/asyncio_loop/loop.py",
    "virtual_runtime/clocks/readings.py",
    "virtual_runtime/asyncio_loop/standalone.py",
    "simulation/kernel/lowlevel.py",
    "simulation/kernel/run_loop.py",
    "simulation/environment.py",
}
"""Modules that order events by their exact float times; see `coincide`."""

ALLOWED = {
    "alerting/backtest.py: changes[0].time < before": "both are times of the same recording",
    "alerting/promql/blocks.py: each.times[-1] < time": "whole milliseconds",
    "alerting/promql/store.py: end < since": "whole milliseconds",
    "alerting/promql/store.py: since <= now <= end": "whole milliseconds",
    "alerting/promql/store.py: times[0] < since": "whole milliseconds",
    "alerting/on_series/evaluator.py: at <= now": "whole milliseconds",
    "alerting/on_series/notes.py: gap + store.excluded > length": "whole milliseconds",
    "alerting/on_series/estimates.py: self.ticks < known.time": "whole milliseconds",
    "alerting/notifying/http_notifier.py: waited + pause > patience": "real time, after the run",
    "faults/impairments.py: each.began > since": "positions of events in one run",
    "alerting/backtest.py: observation.time >= start": "both are times of the same recording",
    "alerting/live.py: self._timer_at <= due": "which timer is the earlier one; either would do",
    "services/load_balancer/peak_ewma.py: duration > self._seconds": "a maximum",
    "services/load_balancer/peak_ewma.py: now > self._seen": "equal times change nothing",
    "services/circuit_breaker/state_machine.py: duration > limit": "before the exact comparison",
    "services/custom/job_log.py: last.end < now": "before the exact comparison",
    "services/load_balancer/peak_ewma.py: latency >= FORGOTTEN": "a mark, no measured time",
    "services/rate_limiter/limits.py: now + wait >= time": "rounds a wait up",
    "simulation/simpy_recording/plain_events.py: end > began": "SimPy's own instants",
    "simulation/simpy_recording/run.py: now > began": "SimPy's own instants",
    "simulation/resources/watching/watch.py: asked < began == now": "SimPy's own instants",
    "simulation/resources/watching/watch.py: since[1] < its_own[1] == now": "SimPy's own instants",
    "simulation/resources/watching/watch.py: since[1] < self._holding[latest][4] == now": (
        "the same"
    ),
    "virtual_runtime/clocks/kept_times.py: time > _DAY": "whether a number is a date",
    "virtual_runtime/clocks/kept_times.py: (now - time) % 1 <= now - self._real_end": ("real time"),
    "virtual_runtime/clocks/kept_times.py: "
    "self._first - 1 <= (epoch + time) * unit <= self._latest + 1": "a second of slack",
    "simulation/drain/watchdog.py: waited >= _GRACE": "real time",
    "simulation/drain/watchdog.py: spent - began > LONGEST_IN_INSTANTS * limit": "CPU time",
    "virtual_runtime/real_io/peers.py: waited < DELIVERY": "real time",
    "virtual_runtime/real_io/poller.py: waited < IN_TRANSIT": "real time",
    "virtual_runtime/real_io/poller.py: waited < last_grace": "real time",
}


def test_components_compare_times_only_with_the_instants_module() -> None:
    found = {
        f"{path.relative_to(PACKAGE).as_posix()}: {comparison}"
        for part in COMPONENTS
        for path in (PACKAGE / part).rglob("*.py")
        if path.relative_to(PACKAGE).as_posix() not in THE_QUEUE
        for comparison in bare_comparisons(path.read_text(encoding="utf-8"))
    }
    assert sorted(found - ALLOWED.keys()) == []
    assert sorted(ALLOWED.keys() - found) == []


@pytest.mark.parametrize(
    ("code", "bare"),
    [
        ("sim.now >= began + limit", True),
        ("if duration > self.limit: pass", True),
        ("self._now - entry.used_at < ttl", True),
        ("reached(began + limit, sim.now)", False),
        ("rate_at(now) > limit", False),
        ("delay > 0", False),
        ("due < math.inf", False),
    ],
)
def test_direct_time_comparisons_are_detected(code: str, *, bare: bool) -> None:
    assert bool(bare_comparisons(code)) == bare


def bare_comparisons(code: str) -> list[str]:
    """Return the order comparisons of a time with anything but a constant."""
    return [
        ast.unparse(node)
        for node in ast.walk(ast.parse(code))
        if isinstance(node, ast.Compare)
        and isinstance(node.ops[0], ast.Lt | ast.LtE | ast.Gt | ast.GtE)
        and not any(map(is_constant, (node.left, *node.comparators)))
        and any(map(is_time, (node.left, *node.comparators)))
    ]


def is_constant(side: ast.expr) -> bool:
    return isinstance(side, ast.Constant) or ast.unparse(side) in {"math.inf", "inf", "NEVER"}


def is_time(side: ast.expr) -> bool:
    if isinstance(side, ast.BinOp):
        return is_time(side.left) or is_time(side.right)
    name = side.id if isinstance(side, ast.Name) else getattr(side, "attr", "")
    return bool(TIMES.fullmatch(name))
