"""Windows, histograms, replays with changes, and the members that every result has."""

from pathlib import Path

from pytest import approx

from foundation_lab import lab

run = lab.run("model.py:kiosk", until=10)
assert lab.percentiles(run, window="5s").frame["start", "count", "p50"].rows() == [(0, 2, 1.5), (5, 1, 1)]
assert lab.histogram(run, bins=2).frame["count"].to_list() == [2, 1]
assert lab.percentiles(run, stream="till").frame["count"].to_list() == [3]
assert lab.plot(run, journey=True).data

faster = lab.replay(run, overrides={"tills": 2})
assert faster.requests["duration"].to_list() == [1, 1, 1]
assert lab.compare(run, faster).frame.columns == ["stream", "metric", "before", "after", "significant"]

broken = lab.replay(run, overrides={"outage": 5})
assert broken.objective_table()["metric", "verdict"].rows() == [("orders.error_rate", "met")]
assert lab.impact(broken).error_budget["budget_used"][0] == approx(2 / 3)

results = lab.sweep("model.py:kiosk", {"tills": [1, 2]}, seeds=2, until=10, workers=0)
assert lab.replay(results, overrides={"outage": 5}).frame["success"].to_list() == approx([2 / 3] * 4)
verdicts = lab.gate(broken, at_most={"p97_5": "3s"}, seeds=2, workers=0)
assert verdicts.frame["value"].max() == approx(2, rel=0.02)
for result in (lab.trends(run), lab.compare(run, faster), lab.impact(broken), results, verdicts):
    assert len(result.to_pandas()) == result.frame.height
    assert result.plot().to_json()
    result.report("page.md")
    assert "<div" not in Path("page.md").read_text(encoding="utf-8")

run.save("saved")
assert lab.percentiles("saved").frame["stream", "count"].rows() == [("orders", 3)]
assert lab.report(run, "numbers.xlsx", numbers=True).exists()
