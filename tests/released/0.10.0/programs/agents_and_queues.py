"""The metrics of protocols, a consumer that changes its size, and random numbers per request."""

from foundation_lab import (
    Backend,
    Consumer,
    Queue,
    Simulation,
    Workload,
    exponential,
    lab,
    timestamps,
)

metrics = ["gossip.reach", "gossip.messages_per_session"]
spread = lab.sweep("model.py:village", until=10, seeds=2, metrics=metrics, workers=0)
assert spread.summary(metrics)["estimate"].to_list() == [1, 6]

gaps = lab.percentiles(lab.run("model.py:council", until=15), stream="leaderless").frame
assert gaps["count"].to_list() == [1]
assert 0.9 < gaps["p50"][0] < 2.1

sim = Simulation(1, start="2026-03-02")
letters = Queue(sim, "letters")
sorters = Consumer(sim, "sorters", letters, lambda _: sim.timeout(1), concurrency=0)
for number in range(4):
    letters.offer(number)
sim.call_at(5, lambda: sorters.resize(2))
assert lab.run(sim, until=10).frame("queue.acknowledged")["time"].to_list() == [6, 6, 7, 7]


def office(seed=1, has_extra_call=False):
    sim = Simulation(seed, draws="per_request")
    desk = Backend(sim, "desk", concurrency=9, service_time=exponential(mean=0.1))
    Workload(sim, "visitors", timestamps([1, 3, 5]), desk.request)
    if has_extra_call:
        Workload(sim, "inspector", timestamps([2]), desk.request)
    return sim


before = lab.run(office, until=10, overrides=None)
after = lab.replay(before, overrides={"has_extra_call": True})
assert before.work("visitors")["duration"].equals(after.work("visitors")["duration"])
