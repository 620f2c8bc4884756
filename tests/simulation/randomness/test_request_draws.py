"""With ``draws="per_request"``, other traffic leaves the numbers of a request as they were."""

import pickle
from functools import partial

import numpy as np
import pytest
from scipy import stats

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.simulation.randomness.request_draws import _STEP, _mixed
from foundation_lab.workloads.sessions import Step

TIME = fl.lognormal(0.05, 0.5)


class Kiln(fl.CustomService):
    """Works in the caller's process."""

    def request(self):
        yield from self.work(TIME.sample(self.sim.stream("kiln")))


class Press(fl.CustomService):
    """Works for each job in a process that belongs to no request."""

    def main(self):
        started = set()
        while True:
            for job in set((yield from self.wait_for_jobs())) - started:
                started.add(job)
                self.sim.process(self._press(job))
            yield from self.work(1, jobs=[], preemptible=True)

    def _press(self, job):
        yield from self.work(TIME, jobs=iter([job]))
        job.finish()


def queued(sim, db):
    jobs = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", jobs, lambda _: db.request(), concurrency=100)
    return partial(jobs.publish, "job")


def with_fault(fault, sim, db):
    fl.inject(sim, db, fault, when=fl.Once(at=0.001))
    return db.request


def served(sim, db):
    def handle(call):
        yield from call.work(TIME)
        yield from call.parallel(db.request, db.request)
        yield call.random.choice([0.1, 0.2, 0.3])

    return fl.Server(sim, "api", workers=100, error_rate=0.2).endpoint(handle)


def balanced(sim, _):
    hosts = [fl.Backend(sim, f"h{n}", service_time=0.1 * n, concurrency=100) for n in (1, 2)]
    return fl.LoadBalancer(sim, "lb", hosts, algorithm="random").request


PATHS = {
    "backend": lambda _, db: db.request,
    "queue": queued,
    "server": served,
    "balancer": balanced,
    "errors": partial(with_fault, fl.ErrorRate(rate=0.4)),
    "latency": partial(with_fault, fl.Latency(delay=0.2, jitter=0.1, probability=0.7)),
    "event loop": lambda sim, _: fl.EventLoop(sim, "loop", steps=[fl.Io(TIME)]).request,
    "custom call": lambda sim, _: Kiln(sim, "kiln").request,
    "custom job": lambda sim, _: Press(sim, "press").request,
}


def by_hand(sim, call):
    def send():
        while True:
            yield 0.2
            sim.process(fl.request(sim, "web", call))

    sim.process(send(), daemon=True)


CLIENTS = {
    "open": lambda sim, call: fl.Workload(sim, "web", fl.poisson(10), call),
    "closed": lambda sim, call: fl.ClosedLoop(sim, "web", call=call, users=5, think_time=TIME),
    "sessions": lambda sim, call: fl.Sessions(
        sim, "web", fl.poisson(4), [Step("a", call), Step("b", call)], think_time=TIME
    ),
    "by hand": by_hand,
}


def model(seed=1, *, path="backend", client="open", draws="per_request", has_rival=False, **more):
    """Nothing queues, so a request's latency depends only on its own numbers."""
    sim = fl.Simulation(seed, draws=draws, **more)
    call = PATHS[path](sim, fl.Backend(sim, "db", service_time=TIME, concurrency=100))
    if has_rival:
        fl.Workload(sim, "rival", fl.poisson(5), call)
    CLIENTS[client](sim, call)
    return sim


def journeys(**options):
    rows = lab.run(model(**options), until=12).work("journeys").filter(client="web").sort("start")
    return [(outcome, round(seconds, 7)) for outcome, seconds in rows["outcome", "duration"].rows()]


@pytest.mark.parametrize(
    "options",
    [*({"path": each} for each in PATHS), *({"client": each} for each in list(CLIENTS)[1:])],
    ids=lambda options: next(iter(options.values())),
)
def test_another_client_changes_no_request(options):
    def is_paired(draws):
        alone, beside = (journeys(draws=draws, has_rival=each, **options) for each in (0, 1))
        assert len(set(alone[:50])) > 1
        return alone[:50] == beside[:50]

    assert (is_paired("per_request"), is_paired("per_component")) == (True, False)


def numbers(draw, client="web", seed=1, requests=4000):
    """Return what `draw` gives in each request."""
    sim, drawn = fl.Simulation(seed, draws="per_request"), []
    fl.Workload(sim, client, fl.constant_rate(1), lambda: drawn.append(draw(sim)))
    sim.run(until=requests + 0.5)
    return np.array(drawn)


def test_numbers_are_uniform_and_independent():
    def draw(sim):
        return [sim.stream(name).random() for name in "aab"]

    own = numbers(draw)
    others = numbers(draw, client="app")[:, :1], numbers(draw, seed=2)[:, :1]
    columns = np.hstack([own, np.roll(own, 1, axis=0), *others]).T
    assert min(stats.kstest(column, "uniform").pvalue for column in columns) > 1e-4
    assert np.abs(np.corrcoef(columns) - np.eye(len(columns))).max() < 4.5 / len(own) ** 0.5


def test_bits_and_normal_variates_have_their_distributions():
    def draw(sim):
        stream = sim.stream("a")
        return stream.getrandbits(70) / 2**70, stream.gauss(0, 1), stream.randrange(3)

    bits, normal, choices = numbers(draw).T
    assert stats.kstest(bits, "uniform").pvalue > 1e-4
    assert stats.kstest(normal, "norm").pvalue > 1e-4
    assert stats.chisquare(np.bincount(choices.astype(int), minlength=3)).pvalue > 1e-4


def test_work_outside_a_request_has_the_ordinary_stream():
    plain, own = (
        fl.Simulation(3, draws=each).stream("a") for each in ("per_component", "per_request")
    )
    assert [own.random(), own.getrandbits(9)] == [plain.random(), plain.getrandbits(9)]


def test_a_run_is_the_same_however_it_is_kept(tmp_path):
    run = lab.run(model(path="server"), until=20)
    run.save(tmp_path / "run")
    totals = model(path="server", keep="aggregates")
    totals.run(until=20)
    copies = (
        lab.load(tmp_path / "run"),
        lab.run(model(path="server", row_limit=100), until=20),
    )
    assert [each.digest for each in copies] == [run.digest] * 2
    assert (
        totals.aggregates.successful()[1].high
        == run.requests.filter(outcome="ok")["duration"].max()
    )


def test_a_request_id_is_pickled_as_plain_text():
    (text,) = numbers(
        lambda sim: pickle.dumps(sim.telemetry.running.context.correlation_id), requests=1
    )
    assert type(pickle.loads(text)) is str


def test_a_scenario_has_the_key_only_if_it_is_used():
    usual = lab.run("first_run", until=3)
    paired = lab.replay(usual, overrides={"draws": "per_request"})
    assert ("draws" in usual.facts.scenario, paired.facts.scenario["draws"]) == (
        False,
        "per_request",
    )
    assert usual.digest != paired.digest == lab.run(paired).digest


def test_an_unknown_kind_of_draws_is_refused():
    with pytest.raises(ValueError, match="per_request"):
        fl.Simulation(draws="per_reqest")


@pytest.mark.parametrize("block", ["span", "context"])
def test_a_request_keeps_its_numbers_under_an_id_of_the_user(block):
    def durations(clients):
        sim = fl.Simulation(1, draws="per_request")
        db = fl.Backend(sim, "db", service_time=TIME, concurrency=100)
        enter = (
            partial(sim.telemetry.span, "shop.buy") if block == "span" else sim.telemetry.context
        )

        def buy():
            with enter(correlation_id=f"order {sim.now}"):
                yield from db.request()

        for name in clients:
            fl.Workload(sim, name, fl.poisson(5), buy)
        return lab.run(sim, until=10).requests.filter(client="web")["duration"].to_list()

    assert durations(["web", "probe"]) == pytest.approx(durations(["web"]))
    assert len(set(durations(["web"]))) > 20


def test_the_hash_is_splitmix64():
    # The first two outputs of the reference generator for the seed 0
    outputs = [_mixed(n * _STEP % 2**64) for n in (1, 2)]
    assert outputs == [0xE220A8397B1DCDAF, 0x6E789E6AA1B965F4]


def test_a_seed_keeps_its_numbers():
    sim = fl.Simulation(1, draws="per_request")
    db = fl.Backend(sim, "db", service_time=fl.uniform(0, 1), concurrency=9)
    fl.Workload(sim, "web", fl.timestamps([0, 2, 4]), db.request)
    assert lab.run(sim, until=6).requests["duration"].to_list() == pytest.approx(
        [0.151395, 0.202497, 0.364758], abs=1e-6
    )
