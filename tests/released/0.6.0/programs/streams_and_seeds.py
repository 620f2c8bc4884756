"""Named series, the tables of a run, and analyses across seeds."""

from foundation_lab import Backend, ErrorRate, Simulation, Window, Workload, analytics, exponential, inject, lab, poisson


def shop(seed=1, slots=1):
    sim = Simulation(seed, name="shop")
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(mean=0.04))
    index = Backend(sim, "index", concurrency=4, service_time=0.01)
    Workload(sim, "orders", poisson(rate=15), db.request)
    Workload(sim, "search", poisson(rate=5), index.request)
    inject(sim, db, ErrorRate(rate=1.0), when=Window(start=8, duration=4))
    return sim


run = lab.run(shop, until=20, notify=False)

series = analytics.time_series(run, window="1s")
assert {"time", "series", "subject", "measure", "role", "unit", "value", "count"} <= set(series.columns)
assert series.filter(series="failures of orders", time=9.0)["value"].item() == 1
assert analytics.conclusion(analytics.correlations(run)).caption.startswith("The failures of orders")
assert analytics.conclusion(analytics.anomalies(run.requests)).outcome == "found"
lab.plot(series.filter(measure="latency"), title="Latency")

failed = run.requests.filter(outcome="error")
assert set(failed["root_service"]) == {"db"}
assert run.errors.select("stream", "root_service", "count").rows() == [("orders", "db", len(failed))]
assert {"stream", "period", "fault", "count", "failed", "p99"} <= set(run.periods.columns)
assert len(run.faults) == 1
assert run.retries.is_empty() and run.breakers.is_empty() and run.queues.is_empty()
assert analytics.percentiles(run, client="search", outcome="ok", start=2, end="10s")["p50"].round(6).item() == 0.01
assert len(run.work("orders")) + len(run.work("search")) == len(run.requests)
lab.plot(run, request=failed["correlation_id"][0])

change = analytics.what_changed(run, lab.run(run, overrides={"slots": 4}))
assert set(change.streams["stream"]) == {"orders", "search"}

results = lab.sweep(shop, {"slots": [1, 4]}, seeds=3, until=7, workers=0)
table = analytics.percentiles(results)
assert {"slots", "stream", "p50", "p50_low", "p50_high", "seeds"} <= set(table.columns)
assert {"slots", "low", "high", "significant", "agreeing", "seeds"} <= set(analytics.correlations(results).columns)
assert {"setting", "agreeing", "seeds"} <= set(analytics.what_changed(results).table.columns)
