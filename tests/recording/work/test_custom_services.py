"""Which custom services leave it unknown how much of their time is waiting."""

import msgspec
import pytest

import foundation_lab as fl
from foundation_lab import analytics
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.custom_services import undeclared_services


class Loop(fl.CustomService):
    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0.5)
            job.finish()


class OwnEvents(fl.CustomService):
    def __init__(self, sim, name):
        super().__init__(sim, name)
        self.inbox = sim.Store()
        sim.process(self._serve(), daemon=True)

    def request(self):
        self.inbox.put(done := self.sim.event())
        yield done

    def _serve(self):
        while True:
            done = yield self.inbox.get()
            yield from self.work(0.5)
            done.succeed()


class OwnEventsWithTimeout(OwnEvents):
    def request(self):
        self.inbox.put(done := self.sim.event())
        yield done | self.sim.timeout(9)


class OwnEventsInCoroutine(OwnEvents):
    async def request(self):
        self.inbox.put(done := self.sim.event())
        await done


class InCaller(fl.CustomService):
    def request(self):
        yield from self.work(0.5)


class InCoroutine(fl.CustomService):
    async def request(self):
        await self.sim.do(self.work(0.5))


class InParallelSteps(fl.CustomService):
    def request(self):
        yield self.sim.all_of([self.sim.process(self.work(0.5)) for _ in range(2)])


class InQuorum(fl.CustomService):
    def request(self):
        yield from self.sim.quorum(1, [lambda: self.work(0.5), lambda: self.work(0.7)])


class WithHousekeeping(InCaller):
    def main(self):
        while True:
            yield from self.work(0.3)


class WithResource(fl.CustomService):
    def __init__(self, sim, name):
        super().__init__(sim, name)
        self.worker = sim.Resource(1)

    def request(self):
        with self.worker.request() as turn:
            yield turn
            yield from self.work(0.5)


def recorded(service):
    sim = fl.Simulation(seed=1)
    fl.Workload(sim, "users", fl.poisson(1), service(sim, "it").request)
    sim.run(until=30)
    return sim.recording


@pytest.mark.parametrize("service", [Loop, OwnEvents, OwnEventsWithTimeout, OwnEventsInCoroutine])
def test_work_in_another_process_is_undeclared(service, tmp_path):
    run = recorded(service)
    run.save(tmp_path / "run")
    for each in (run, run.between(10, 20), Recording.load(tmp_path / "run")):
        assert undeclared_services(each) == {"it"}
        assert analytics.resource_usage(each).is_empty()


@pytest.mark.parametrize(
    "service", [InCaller, InCoroutine, InParallelSteps, InQuorum, WithHousekeeping, WithResource]
)
def test_work_of_the_call_itself_is_not_in_doubt(service):
    assert undeclared_services(recorded(service)) == frozenset()


@pytest.mark.parametrize(
    ("service", "expected"), [(Loop, {"it"}), (InCaller, {"it"}), (WithResource, set())]
)
def test_earlier_releases_are_in_doubt_unless_the_service_has_a_resource(service, expected):
    run = recorded(service)
    resources = tuple(each for each in run.facts.resources if each.kind == "simpy")
    old = Recording(run._parts, msgspec.structs.replace(run.facts, resources=resources))
    assert undeclared_services(old) == expected
