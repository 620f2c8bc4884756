"""A model function in a file: its saved run and sweep, and analyses of several runs."""

from foundation_lab import analytics, lab
from foundation_lab.reporting import charts

MODEL = "model.py:shop"

run = lab.run(MODEL, until=15)
run.save("monday")
assert lab.load("monday").parameters["outage"] == (4, 2)
assert lab.reproduce("monday", model=MODEL).identical
runs = {"one": run, "two": lab.run("monday", model=MODEL, overrides={"concurrency": 2})}

impact = lab.impact("monday", model=MODEL)
assert (len(impact.episodes), impact.caution) == (1, "")
assert impact.effects[0].fault.name == "the outage of db"
assert impact.effects[0].main.excess.is_harm

assert analytics.resource_usage(run, start=1, end=14).filter("is_bottleneck")["resource"].item() == "db"
one, two = analytics.resource_usage(runs).filter(resource="db")["utilisation"]
assert 0 < two < one < 1
assert charts.utilisation(run).data
assert analytics.percentiles({name: each.requests for name, each in runs.items()})["run"].to_list() == ["one", "two"]
failed = run.requests.filter(run.requests["outcome"] != "ok")["correlation_id"][-1]
assert "ServiceDown" in analytics.causes(run, failed)["detail"][-1]

metrics = ["requests.success", "db.utilisation", "db.mean_wait"]
results = lab.sweep(MODEL, {"concurrency": [1, 2]}, seeds=2, until=12, warm_up="7s", metrics=metrics, workers=0)
assert results.frame["requests.success"].min() == 1
results.save("sizes")
assert lab.load("sizes").frame.equals(results.frame)
