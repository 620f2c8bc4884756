"""The overview, faults from outside, and a sweep over faults."""

from pathlib import Path

from foundation_lab import Pause, lab

run = lab.run("model.py:ferry", until=60)
overview = lab.overview(run)
assert overview.frame["stream", "count", "p50"].rows() == [("cars", 20, 1)]

calm = lab.replay(run, faults=False, progress=False)
assert [each.requests["outcome"].eq("ok").sum() for each in (run, calm)] == [19, 20]

# The car at 21 s is served from 23.5 s to 24.5 s, and delays the next two.
pause = Pause(service="booth", start=20.5, duration=3)
paused = lab.run("model.py:ferry", until=60, inject=[pause], faults=False)
assert paused.requests["duration"].to_list()[9:14] == [1, 3.5, 2.5, 1.5, 1]
assert not lab.gate("model.py:ferry", until=60, inject=[pause], seeds=1, workers=0)

# Faults start at 10 s, so the car at 11 s takes as long as the pause lasts.
found = lab.fault_sweep(
    "model.py:ferry", until=60, faults=[Pause()], durations=[1.5, 3, 6], seeds=1, workers=0
)
assert found.frame["target", "verdict", "breaks_at"].rows() == [("booth", "limit missed", 3)]
assert found.recording(0).requests["duration"].max() == 3

for result in (overview, lab.overview({"own fault": run, "paused": paused}), found):
    assert result.headline
    assert len(result.to_pandas()) == result.frame.height
    assert result.plot().to_json()
    result.report("page.md")
    assert "<div" not in Path("page.md").read_text(encoding="utf-8")
