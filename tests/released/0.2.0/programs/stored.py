"""What 0.2.0 stored: received spans, attributes, a SimPy run, a learned model and a sweep."""

import json
import tarfile
from pathlib import Path

from foundation_lab import Recording, analytics, lab

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")
expected = json.loads(Path("expected.json").read_bytes())

assert lab.read("collected.received").counts == expected["spool"]["counts"]
traces = Recording.load("attributes_and_logs")
tiers = traces.with_attributes(traces.calls)["tier"].unique()
assert sorted(map(str, tiers)) == expected["attributes_and_logs"]["tiers"]
usage = analytics.resource_usage(Recording.load("simpy"))
assert {name: round(usage[name][0], 6) for name in expected["simpy"]} == expected["simpy"]
assert lab.run("model.yaml").counts.items() >= expected["model"].items()

lines = Path("sweep/runs.jsonl").read_bytes()
results = lab.sweep("first_run", {"services.db.concurrency": [2, 4]}, seeds=2, until=5, workers=0, out="sweep")
assert Path("sweep/runs.jsonl").read_bytes().startswith(lines)
anew = lab.sweep("first_run", {"services.db.concurrency": [2, 4]}, seeds=2, until=5, workers=0)
assert results.frame["p99"].equals(anew.frame["p99"])  # the stored runs left out the work in flight
