"""Work that certainly took no virtual time is a defect, and its healthy look-alikes are not."""

# lab: allow-sleep-in-file the sleeps are the mistakes under test, and last a nanosecond

import asyncio
import time
from functools import partial

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab, telemetry
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.errors import DoubtfulResult, ModelDefect

pytestmark = pytest.mark.filterwarnings("error")

ONE_RUN = {"seeds": 1, "until": 5, "workers": 0}


def nap(*_):
    time.sleep(1e-9)  # lab: allow-sleep the mistake under test


class Shop:
    def __init__(self, seed=1):
        self.sim = fl.Simulation(seed)
        self.db = fl.Backend(self.sim, "db", service_time=0.01, concurrency=10)
        self.retry = fl.Retry(self.sim, "retry")
        self.cache = fl.Cache(self.sim, "routes", ttl=60)
        self.routes = {"db": self.db.request}

    def send(self, call):
        fl.Workload(self.sim, "web", fl.timestamps([0, 1, 2]), call)

    def beside(self, generator):
        self.send(self.db.request)
        self.sim.process(generator)

    def consume(self, handler):
        queue = fl.Queue(self.sim, "jobs")
        self.beside(queue.publish("job"))  # outside of any request
        fl.Consumer(self.sim, "worker", queue, handler)

    def serve(self, handler):
        return fl.Server(self.sim, "api").endpoint(handler, "get")

    def agent(self, **options):
        self.send(self.db.request)
        agents = AgentRegistry(self.sim, network=Network(self.sim))
        ada, _ = agents.register("ada"), agents.register("bo", **options)
        self.sim.call_in(1, lambda: ada.send("bo", "hello"))

    def checkout(self):
        yield from self.db.request()

    def then_db(self, step):
        step()
        yield from self.db.request()

    def in_span(self, step):
        with telemetry.span("shop.restock"):
            yield from self.then_db(step)

    def drops(self, wrapper):
        yield from wrapper.call(lambda: self.db.request)
        yield 0.01

    def discovers(self, lookup):
        call = yield from lookup()
        yield from call()

    def looks_up(self):
        yield 0.01
        return self.db.request

    def unregisters(self):
        yield from self.retry.call(lambda: self.routes.get("db"))

    def forgets_timeout(self):
        yield 0.01
        self.sim.timeout(2)

    def forgets_children(self):
        self.sim.all_of([self.sim.process(self.db.request())])
        yield 0.001

    async def forgets_await(self):
        self.sim.timeout(2)

    def uses_timers(self):
        self.sim.timeout(0)
        self.sim.timeout(1).callbacks.append(id)
        self.later = self.sim.timeout(0.02)
        deadline = self.sim.timeout(1)
        yield self.sim.any_of([self.later, self.sim.timeout(1)])
        assert not deadline.processed

    async def sleeps_in_a_task(self):
        nap()
        await asyncio.to_thread(nap)


def model_of(setup):
    def model(seed=1):
        shop = Shop(seed)
        setup(shop)
        return shop.sim

    return model


BROKEN = {
    "uncalled": lambda s: s.send(lambda: s.db.request),
    "uncalled choice": lambda s: s.send(lambda: s.routes["db"]),
    "uncalled generator function": lambda s: s.send(lambda: s.checkout),
    "uncalled partial": lambda s: s.send(lambda: partial(s.db.request)),
    "uncalled in a retry": lambda s: s.send(lambda: s.retry.call(lambda: s.db.request)),
    "uncalled choice in a retry": lambda s: s.send(lambda: s.retry.call(lambda: s.routes["db"])),
    "uncalled step": lambda s: s.send(lambda: s.drops(s.retry)),
    "uncalled hedged step": lambda s: s.send(partial(s.drops, fl.Hedge(s.sim, "h", delay=1))),
    "uncalled in a consumer": lambda s: s.consume(lambda _: s.db.request),
    "uncalled in an endpoint": lambda s: s.send(s.serve(lambda _: s.db.request)),
    "uncalled in an agent": lambda s: s.agent(behaviour=lambda *_: s.db.request),
    "listed calls": lambda s: s.send(lambda: [s.db.request(), s.db.request()]),
    "timeout": lambda s: s.send(s.forgets_timeout),
    "timeout in the background": lambda s: s.beside(s.forgets_timeout()),
    "timeout in a coroutine": lambda s: s.send(s.forgets_await),
    "all_of": lambda s: s.send(s.forgets_children),
    "sleep in a request": lambda s: s.send(lambda: s.then_db(nap)),
    "sleep in a consumer": lambda s: s.consume(nap),
    "sleep in an agent's handler": lambda s: s.agent(behaviour=nap),
    "sleep in a span": lambda s: s.beside(s.in_span(nap)),
}

HEALTHY = {
    "plain function": lambda s: s.consume(lambda _: print),
    "class": lambda s: s.send(lambda: Shop),
    "empty list": lambda s: s.send(list),
    "generator as data": lambda s: s.send(lambda: [(letter for letter in "data")]),
    "listed call that starts": lambda s: s.send(
        lambda: [call := s.db.request(), s.sim.process(call)]
    ),
    "lookup": lambda s: s.send(s.looks_up),
    "cached lookup": lambda s: s.send(lambda: s.cache.call(s.looks_up, key="db")),
    "answer that is called": lambda s: s.send(
        lambda: s.discovers(lambda: s.cache.call(lambda: s.db.request, key="db"))
    ),
    "endpoint's answer that is called": lambda s: s.send(
        partial(s.discovers, s.serve(lambda _: s.db.request))
    ),
    "measured lookup": lambda s: s.send(s.serve(lambda _: s.routes["db"])),
    "by-product": lambda s: s.send(s.unregisters),
    "timers": lambda s: s.send(s.uses_timers),
    "sleep in virtual time": lambda s: s.send(s.sleeps_in_a_task),
    "sleep in the setup": lambda s: (nap(), s.send(s.db.request)),
}

DOUBTFUL = {
    "background": lambda s: s.beside(s.then_db(nap)),
    "start of an agent": lambda s: s.agent(on_start=nap, behaviour=lambda *_: None),
    "handler of events": lambda s: (
        s.send(s.db.request),
        s.sim.telemetry.attach("display", "request.finished", nap),
    ),
}


@pytest.mark.parametrize("setup", BROKEN.values(), ids=BROKEN)
def test_skipped_work_is_a_defect_that_fails_a_gate(setup):
    with pytest.warns(ModelDefect) as seen:
        run = lab.run(model_of(setup), until=5)
    assert ([each.kind for each in run.facts.defects], run.facts.cautions) == (["unstarted"], ())
    assert len(seen) == 1
    with pytest.warns(ModelDefect):
        assert not lab.gate(model_of(setup), at_least={"web.count": 1}, **ONE_RUN)


@pytest.mark.parametrize("setup", HEALTHY.values(), ids=HEALTHY)
def test_a_healthy_look_alike_has_no_finding(setup):
    facts = lab.run(model_of(setup), until=5).facts
    assert (facts.defects, facts.cautions) == ((), ())


@pytest.mark.parametrize("setup", DOUBTFUL.values(), ids=DOUBTFUL)
def test_a_sleep_outside_measured_work_is_a_caution(setup):
    with pytest.warns(RuntimeWarning):
        facts = lab.run(model_of(setup), until=5).facts
    assert (facts.defects, [each.kind for each in facts.cautions]) == ((), ["real_sleep"])


@pytest.mark.parametrize("name", ["uncalled", "timeout", "sleep in a request"])
def test_the_defect_reaches_a_simulation_aggregates_and_saved_runs(name, tmp_path):
    model = model_of(BROKEN[name])
    with pytest.warns(ModelDefect):
        lab.run(model(), until=5).save(tmp_path / "run")
    with pytest.warns(ModelDefect):
        aggregates = lab.aggregate(model, until=5)
    assert lab.load(tmp_path / "run").facts.defects == aggregates.facts.defects != ()


def test_a_simulation_that_is_run_directly_warns_at_once():
    sim = model_of(BROKEN["uncalled"])()
    with pytest.warns(ModelDefect):
        sim.run(until=5)
    assert len(sim.recording.facts.defects) == 1


def test_a_sleep_of_asyncio_that_is_not_awaited_is_a_defect():
    async def order():
        asyncio.sleep(2)

    with pytest.warns((ModelDefect, RuntimeWarning)):  # Python warns too
        run = lab.run(model_of(lambda s: s.send(order)), until=5)
    assert [each.kind for each in run.facts.defects] == ["unstarted"]


def forgets_yield(env):
    env.timeout(1)


def naps_in_a_span(_env):
    with telemetry.span("clinic.visit"):
        nap()


@pytest.mark.parametrize(
    ("step", "findings"), [(forgets_yield, (1, 0)), (naps_in_a_span, (1, 0)), (nap, (0, 1))]
)
def test_a_plain_simpy_model_is_checked(step, findings):
    def patient(env):
        step(env)
        yield env.timeout(1)

    def clinic():
        env = simpy.Environment()
        env.process(patient(env))
        forgets_yield(env)  # outside a process, it only keeps the simulation going
        return env

    with pytest.warns(DoubtfulResult):
        facts = lab.run(clinic, until=5).facts
    assert (len(facts.defects), len(facts.cautions)) == findings


def test_an_application_sleeps_in_real_time():
    def session():
        with lab.record() as recorded, telemetry.span("shop.checkout"):
            nap()
        return recorded[0]

    assert lab.gate(session, seeds=1, workers=0, at_most={"shop.checkout.p99": "1h"})
