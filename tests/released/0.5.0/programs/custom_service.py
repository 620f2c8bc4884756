"""A service with a main loop, which serves batches and crashes."""

from foundation_lab import Crash, CustomService, Simulation, Workload, constant_rate, inject

batches = []


class Gpu(CustomService):
    def main(self):
        while True:
            jobs = yield from self.wait_for_jobs(2, timeout=5)
            batches.append([(job.arrived, job.body) for job in jobs])
            left = yield from self.work(sum(job.size for job in jobs), preemptible=True)
            assert left == 0
            for job in jobs:
                job.finish("done")


sim = Simulation(seed=1)
gpu = Gpu(sim, "gpu")
Workload(sim, "clients", constant_rate(1), lambda: gpu.request(0.25, "prompt"))
inject(sim, gpu, Crash(start=3.5, down_for=1))
sim.run(until=6.9)

assert batches == [[(1, "prompt"), (2, "prompt")], [(5, "prompt"), (6, "prompt")]]
calls = sim.recording.calls.filter(service="gpu")
assert calls.height == 6
assert calls.filter(outcome="ok")["duration"].to_list() == [1.5, 0.5, 1.5, 0.5]
