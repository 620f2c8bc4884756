"""Objectives and error budgets, a gate on each client, and decisions across seeds."""

from pytest import approx

from foundation_lab import analytics, lab, reporting

run = lab.run("model.py:print_shop", until=10, overrides={"outage": 5})
(verdict,) = reporting.summarise(run).objectives
assert verdict.met
assert run.frame("error_budget")["cause", "budget_used"].row(0) == ("total", approx(2 / 3))
strict = run.with_objectives(at_least={"orders.success_within_1200ms": "50%"})
assert not reporting.summarise(strict).objectives[-1].met
assert lab.report(run, "short.html", appendix=False).exists()

assert lab.gate("first_run", at_most={"error_rate": "1%"}, each=True, until=3, seeds=2, workers=0)
assert lab.anomalies(lab.run("slow_payments"), stream="buyers", seeds=3).outcome == "found"

results = lab.sweep("keys/keys.yaml", {"services.db.service_time": [0.05, 0.5]}, seeds=3, workers=0)
assert results.best("p99").frame["services.db.service_time"][0] == 0.05
assert len(analytics.warm_up(results)) == 2
