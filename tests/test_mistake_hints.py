"""Mistakes that Python reports in its own terms, or not at all, get a hint."""

import re

import pytest
from typer.testing import CliRunner

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.cli.app import app
from foundation_lab.errors import InvalidFile, InvalidRecording, UnknownName

pytestmark = pytest.mark.filterwarnings("error")


class Shop:
    def __init__(self):
        self.sim = fl.Simulation(seed=1)
        self.db = fl.Backend(self.sim, "db", service_time=0.1)
        self.queue = fl.Queue(self.sim, "orders")

    def send(self, call):
        fl.Workload(self.sim, "web", fl.timestamps([0]), call)

    def consume(self, handler):
        self.send(lambda: self.queue.publish({"id": 1}))
        fl.Consumer(self.sim, "worker", self.queue, handler)

    def vote(self, protocol, **options):
        agents = AgentRegistry(self.sim, network=Network(self.sim))
        agents.register("ada", **options)
        Coordinator(self.sim, agents).repeat(["ada"], protocol, interval=5, timeout=1)


class Uninitialised(fl.CustomService):
    def __init__(self):
        pass


class UninitialisedHandler(Uninitialised):
    def handle(self):
        yield from self.work(1)


def built(setup):
    setup(shop := Shop())
    return shop.sim


@pytest.mark.parametrize(
    ("setup", "hint"),
    [
        (lambda s: s.consume(s.db.request), "lambda message:"),
        (lambda s: s.consume(lambda message: message["id"]), "message.body"),
        (lambda s: s.consume(lambda message: message.ack()), "when the handler returns"),
        (lambda s: s.send(lambda db: db), "lambda: checkout"),
        (lambda s: s.send(fl.Server(s.sim, "api").endpoint(lambda: 1, "get")), "lambda call:"),
        (lambda s: s.send(fl.Backend.request), "Create an instance"),
        (lambda s: s.send(lambda: s.queue.put(1)), "'publish'"),
        (lambda s: s.send(lambda: (yield from s.db.request)), "parentheses"),
        (lambda s: s.send(lambda: (yield from s.sim.timeout(1))), "use 'yield'"),
        (lambda s: s.send(lambda: s.sim.now() + 1), "property"),
        (lambda s: s.send(lambda: s.db.request()[0]), "yield from"),
        (lambda s: s.send(Uninitialised().request), "super"),
        (lambda s: s.send(UninitialisedHandler().handle), "__init__ method"),
        (lambda s: s.vote(MajorityVote), "protocol instance"),
        (lambda s: s.vote(MajorityVote("?", ["a", "b"]), main=lambda: 1), "agent, message"),
    ],
)
def test_a_failed_run_has_a_hint_that_is_not_recorded(setup, hint):
    sim = built(setup)
    with pytest.raises(fl.SimulationFailed, match=hint):
        lab.run(sim, until=2)
    assert hint not in sim.failure
    with pytest.raises((TypeError, AttributeError)) as caught:
        built(setup).run(2)
    assert hint in caught.value.__notes__[-1]


def test_a_wrong_call_inside_a_handler_is_not_blamed_on_its_parameters():
    with pytest.raises(TypeError) as caught:
        built(lambda s: s.consume(lambda _: s.db.request(1))).run(2)
    assert "lambda message:" not in str(vars(caught.value))


@pytest.mark.parametrize("kind", [fl.Resource, fl.Store, fl.Container])
def test_a_resource_has_no_name(kind):
    with pytest.raises(TypeError, match="capacity="):
        kind(fl.Simulation(), "nurse")


@pytest.mark.parametrize("miss_at", [0, 1])
def test_a_cached_lookup_may_return_a_function(miss_at, recwarn):
    shop = Shop()

    def discover():
        if shop.sim.now == miss_at:
            yield from shop.db.request()
        return shop.db.request

    fl.Workload(shop.sim, "web", fl.timestamps([0, 1]), discover)
    lab.run(shop.sim, until=2)
    assert not recwarn.list


class Settings(dict):
    __getattr__ = dict.__getitem__

    def ping(self):
        pass


def test_a_method_of_any_object_can_be_the_request(recwarn):
    for owner in (Settings(), Settings(sim=fl.Simulation())):
        Shop().send(owner.ping)
    assert not recwarn.list


def test_looking_for_a_hint_does_not_mask_the_error():
    class Proxy:
        def __dir__(self):
            raise RuntimeError

    with pytest.raises(AttributeError, match="missing"):
        built(lambda s: s.send(lambda: Proxy().missing)).run(2)


@pytest.mark.parametrize(
    ("mistake", "error", "hint"),
    [
        (lambda _: fl.poisson(5) * 2, TypeError, "rate * 2"),
        (lambda _: 3 * fl.constant_rate(5), TypeError, "rate * 3"),
        (lambda run: run.with_objectives({}), TypeError, "at_most"),
        (lambda run: lab.trends(run, stream="web, orders"), ValueError, "['web', 'orders']"),
        (lambda run: lab.trends(run, stream=["web", "db"]), ValueError, 'by="service"'),
    ],
)
def test_guesses_from_other_tools(mistake, error, hint):
    run = lab.run(built(lambda s: s.consume(lambda _: s.db.request())), until=2)
    with pytest.raises(error, match=re.escape(hint)):
        mistake(run)


def test_mistakes_with_results(tmp_path):
    run = lab.run(built(lambda s: s.send(s.db.request)), until=2)
    with pytest.raises(TypeError, match="run first"):
        lab.report("report.html", run)
    with pytest.warns(UserWarning, match="'trends'"):
        lab.report(run, tmp_path / "report.html", sections=[lab.trends])


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("workloads: {web: {call: a -> b}}", "[a, b]"),
        ("workloads: {web: {arrivals: poisson(rate=5)}}", "{kind: f, x: 1}"),
        ("objectives: [p99 < 1]", "at_most"),
    ],
)
def test_yaml_hints(tmp_path, text, hint):
    (file := tmp_path / "shop.yaml").write_text(text, encoding="utf-8")
    with pytest.raises(InvalidFile, match=re.escape(hint)):
        lab.run(file)


def test_a_scenario_must_be_run(tmp_path):
    (file := tmp_path / "shop.yaml").touch()
    with pytest.raises(InvalidRecording, match="foundation-lab run"):
        fl.Recording.load(file)
    result = CliRunner().invoke(app, ["shop.yaml"])
    assert result.exit_code == 2
    assert "run shop.yaml" in result.output


def shop(seed=1, *, fault=False, label="false"):
    return built(lambda s: s.send(s.db.request))


@pytest.mark.parametrize(
    ("mistake", "error", "hint"),
    [
        (lambda run: lab.percentiles(shop().run(2)), TypeError, "sim.recording"),
        (lambda run: lab.impact(run, run), TypeError, "lab.compare"),
        (lambda run: lab.trends(run, column="latency"), ValueError, "'duration'"),
        (lambda run: lab.trends(run, series="web.p99"), UnknownName, "stream="),
        (lambda run: lab.gate(run, at_most={"vus": 5}, workers=0), UnknownName, "'p99'"),
        (lambda _: lab.run("first_run", warm_up=1), ValueError, "start="),
        (lambda run: lab.run(run, arguments=["-v"]), ValueError, "script"),
    ],
)
def test_mistakes_with_a_run_name_the_remedy(mistake, error, hint):
    run = lab.run(shop, until=2)
    with pytest.raises(error, match=hint):
        mistake(run)


@pytest.mark.parametrize("lines", [1, 500])
def test_invalid_yaml_text_is_not_echoed(lines):
    with pytest.raises(InvalidFile, match="<text>") as caught:
        lab.run("name: shop\n" + "password: tulip\n" * lines)
    assert "tulip" not in str(caught.value)


@pytest.mark.parametrize(
    ("overrides", "count"),
    [
        ({"fault": "false"}, 1),
        ({"fault": "No"}, 1),
        ({"fault": "crash"}, 0),
        ({"fault": False}, 0),
        ("fault=false", 0),
        ({"label": "no"}, 0),
    ],
)
def test_false_written_as_a_string_warns(overrides, count, recwarn):
    lab.run(shop, until=2, overrides=overrides)
    assert len(recwarn) == count


@pytest.mark.parametrize(("section", "count"), [("anomalies", 1), ("No anomalies.", 0)])
def test_the_name_of_an_analysis_is_not_a_report_section(section, count, tmp_path, recwarn):
    lab.report(lab.run(shop, until=2), tmp_path / "r.html", sections=[section], appendix=False)
    assert len(recwarn) == count


@pytest.mark.parametrize("has_consumer", [False, True])
def test_a_stalled_queue_without_deliveries_asks_for_a_consumer(has_consumer):
    def model(seed):
        s = Shop()
        fl.Workload(s.sim, "web", fl.constant_rate(5), lambda: s.queue.publish(1))
        if has_consumer:
            fl.Consumer(s.sim, "worker", s.queue, lambda message: s.sim.event())
        return s.sim

    page = lab.run(model, until=20, seed=1)._repr_html_()
    assert "stopped finishing" in page
    assert ("has a consumer" in page) is not has_consumer


@pytest.mark.parametrize("parameter", ["ignored", "name"])
def test_a_sweep_says_if_its_parameter_had_no_effect(parameter):
    def model(seed, ignored="a", name="a"):
        s = Shop()
        api = fl.Backend(s.sim, name, service_time=0.05)
        fl.Workload(s.sim, "web", fl.constant_rate(5 + seed), api.request)
        return s.sim

    results = lab.sweep(model, {parameter: ["a", "b"]}, seeds=3, until=5, workers=0)
    assert ("identical" in results.headline) is (parameter == "ignored")


@pytest.mark.parametrize("finishes", [0, 1])
def test_a_stall_names_the_custom_service_that_never_finished_a_job(finishes):
    class Printer(fl.CustomService):
        def main(self):
            for job in (yield from self.wait_for_jobs())[:finishes]:
                job.finish()
            yield self.sim.event()

    def model(seed=1):
        sim = fl.Simulation(seed=seed)
        fl.Workload(sim, "web", fl.constant_rate(5), Printer(sim, "printer").request)
        return sim

    page = lab.run(model, until=20)._repr_html_()
    assert "stopped finishing" in page
    assert ("job.finish()" in page) is (finishes == 0)


def test_a_misspelt_series_gets_only_the_nearest_names():
    sim = fl.Simulation(seed=1)
    sim.telemetry.emit("gpu.batch", size=2)
    sim.telemetry.emit("weather.reading", humidity=3)
    with pytest.raises(UnknownName, match=r"gpu\.batch\.size") as caught:
        lab.trends(lab.run(sim, until=1), series="gpu.batch.sise")
    assert "humidity" not in str(caught.value)


def test_a_component_that_each_request_creates_is_to_be_created_once():
    def setup(shop):
        def call():
            return fl.CircuitBreaker(shop.sim, "guard").call(shop.db.request)

        fl.Workload(shop.sim, "web", fl.timestamps([0, 1]), call)

    with pytest.raises(fl.errors.SimulationFailed, match="create it once"):
        lab.run(built(setup), until=2)


def with_crash(**keys):
    fault = {"kind": "crash", "service": "db", **keys}
    return lab.run("first_run", until=5, overrides={"faults": [fault]})


@pytest.mark.parametrize(
    "keys", [{"start": 1, "duration": 2}, {"start": 1, "down_for": 2}, {"at": 1, "duration": 2}]
)
def test_a_crash_in_a_scenario_takes_the_times_of_other_faults(keys):
    assert with_crash(**keys).frame("service.restarted")["time"].to_list() == [3]


@pytest.mark.parametrize("keys", [{"at": 2}, {"duration": 1, "down_for": 2}])
def test_a_crash_has_one_start_and_one_length(keys):
    with pytest.raises(InvalidFile, match="only one"):
        with_crash(start=1, **keys)
