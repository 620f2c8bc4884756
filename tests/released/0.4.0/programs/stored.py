"""What 0.4.0 stored: a function's run and sweep, sessions of peers, traced messages, learned users."""

import json
import tarfile
from pathlib import Path

from foundation_lab import Backend, Outage, Recording, Simulation, Window, Workload, exponential, inject, lab, poisson

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")
expected = json.loads(Path("expected.json").read_bytes())


def shop(seed=1, concurrency=1, options=None, password=""):
    sim = Simulation(seed, name="shop")
    db = Backend(sim, "db", concurrency=concurrency, service_time=exponential(mean=0.07))
    Workload(sim, "web", poisson(rate=5), db.request)
    inject(sim, db, Outage(), when=Window(start=8, duration=4))
    return sim


for name, kind in {"function": "requests", "protocols": "sessions", "messages": "messages"}.items():
    recording = Recording.load(name)
    recording.verify()
    work = recording.work(kind)
    assert work.filter(outcome="ok").height == expected[name]["ok"]
    assert round(work["duration"].sum(), 5) == expected[name]["seconds"]
call = Recording.load("function").facts.function
assert [call.name, dict(call.arguments), call.seed, call.until] == expected["function"]["call"]
assert Recording.load("protocols").open_sessions["result"].to_list() == expected["protocols"]["open"]
assert lab.run("users.yaml", until=10).requests.height == expected["closed_loop"]["load 1"]["rows"]

lines = Path("sweep/runs.jsonl").read_bytes()
results = lab.sweep(shop, {"concurrency": [1, 2]}, seeds=3, until=15, workers=0, out="sweep")
assert Path("sweep/runs.jsonl").read_bytes().startswith(lines)
anew = lab.sweep(shop, {"concurrency": [1, 2]}, seeds=3, until=15, workers=0)
for metric in ("p50", "p99", "success"):  # the stored runs left out the work in flight
    assert results.frame[metric].equals(anew.frame[metric])
