"""A run that was not drained, or not to the end, is never better than the truth."""

import asyncio

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.errors import ModelDefect
from foundation_lab.experiments.gate.api import IncompleteGate
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.reporting import summarise, summarise_aggregates
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

END = 60

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.EstimatedSuccess")

KEEP = pytest.mark.parametrize("keep", ["events", "aggregates"])


def undrainable(sim):
    """Return a simulation that could open a file, and so may not run past its end."""
    sim.call_at(2 * END, lambda: open(__file__).close())  # noqa: PTH123
    return sim


def storm(seed=1, keep="events"):
    """Return a retry storm, whose requests in flight are young, and about to time out."""
    sim = fl.Simulation(seed, keep=keep)
    db = fl.Backend(sim, "db", service_time=fl.exponential("25ms"), abandoned="served")
    policy = fl.pipeline(fl.Retry(sim, "retry", max_attempts=3), fl.Timeout(sim, "timeout", 1))
    fl.Workload(sim, "web", fl.poisson(25), lambda: policy.call(db.request))
    fl.inject(sim, db, fl.Pause(start=20, duration=5))
    return sim


def taken_from(sim):
    sim.run(until=END)
    return sim.recording if sim.keep == "events" else sim.aggregates


UNDRAINED = {
    "held": lambda: lab.run(storm(), until=END),
    "own recording": lambda: taken_from(storm()),
    "own aggregates": lambda: taken_from(storm(keep="aggregates")),
    "impure": lambda: lab.run(lambda: undrainable(storm()), until=END),
    "aggregates": lambda: lab.aggregate(lambda: undrainable(storm(keep="aggregates")), until=END),
}


def requests_of(run):
    return (summarise_aggregates if isinstance(run, Aggregates) else summarise)(run).requests


@pytest.mark.parametrize("way", UNDRAINED)
def test_young_suspects_give_bounds_that_contain_the_truth(way, tmp_path):
    truth, run = requests_of(lab.run(storm, until=END)), UNDRAINED[way]()
    path = tmp_path / ("run.json" if isinstance(run, Aggregates) else "run")
    run.save(path)
    for shown in map(requests_of, [run, type(run).load(path)]):
        low, high = shown.bounds["error_rate"]
        assert low < truth.error_rate <= high
        assert (shown.error_rate, shown.count, shown.stuck) == (None, truth.count, 0)
        assert shown.unknown == shown.in_flight


def test_period_has_bounds_only_if_the_unknown_work_started_in_it():
    run = UNDRAINED["held"]()
    assert requests_of(run.between(0, 40)).unknown == 0
    assert requests_of(run.between(40)).unknown == requests_of(run).in_flight


def test_ordinary_work_in_flight_stays_cut_off():
    def healthy():
        sim = fl.Simulation(1)
        fl.Workload(sim, "web", fl.poisson(20), lambda: sim.sleep(0.5))
        return sim

    for run in (lab.run(healthy(), until=END), taken_from(healthy())):
        shown = requests_of(run)
        assert (shown.in_flight > 0, shown.unknown, shown.error_rate) == (True, 0, 0)


@KEEP
def test_backlog_is_unknown_if_an_exception_stops_the_load(keep):
    def model():
        sim = fl.Simulation(1, keep=keep)
        db = fl.Backend(sim, "db", service_time=0.7, discipline=fl.Lifo())
        fl.Workload(sim, "web", fl.poisson(2), db.request)
        sim.call_at(END + 1, lambda: 1 / 0)
        return sim

    run = lab.aggregate(model, until=END)
    shown = requests_of(run)
    assert (shown.failed, shown.unknown > shown.in_flight - 4) == (0, True)
    assert "ZeroDivisionError" in run.facts.estimates[0].reason


@pytest.mark.parametrize("starts", [[30], [30, 40]])
def test_exception_after_the_end_fails_no_request(starts):
    def model():
        def export():
            yield 35
            yield [0.1][int(sim.now // END)]

        sim = fl.Simulation()
        fl.Workload(sim, "exports", fl.timestamps([0, *starts]), export)
        fl.inject(sim, fl.Backend(sim, "db", service_time=1), fl.Pause(start=1, duration=1))
        return sim

    shown = requests_of(lab.run(model, until=END))
    assert (shown.failed, shown.unknown) == (0, len(starts))


# -- Gates -----------------------------------------------------------------------------------------


def shop(seed=1, keep="events", lost=3):
    """Return a large client, and a small one that loses some of its 50 requests."""
    sim = fl.Simulation(seed, keep=keep)
    fl.Workload(sim, "web", fl.constant_rate(20), lambda: sim.sleep(0.01))
    fl.Workload(
        sim,
        "exports",
        fl.timestamps(range(50)),
        lambda: sim.event() if 10 <= sim.now < 10 + lost else sim.sleep(0.05),
    )
    return undrainable(sim)


def gate(model, limits, **values):
    return lab.gate(model, until=END, seeds=2, workers=0, at_most=limits, overrides=values)


@KEEP
def test_gate_has_no_verdict_if_unknown_work_may_break_the_limit_on_lost_work(keep):
    verdicts = gate(shop, {"error_rate": "1%"}, keep=keep)
    assert not verdicts
    assert [each.verdict for each in verdicts.objectives] == ["met", "undecided"]
    assert verdicts.conclusion.startswith("is undecided")
    assert "`open`" in verdicts.cautions[0]


@KEEP
@pytest.mark.parametrize(
    "limits", [{"error_rate": "10%"}, {"error_rate": "1%", "exports.error_rate": "6%"}]
)
def test_gate_passes_if_the_bounds_allow_it(limits, keep):
    assert gate(shop, limits, keep=keep)


def test_search_rejects_a_value_that_may_lose_work():
    limits = {"error_rate": "1%"}
    found = lab.find(shop, "lost", [3, 0], at_most=limits, until=END, workers=0)
    assert found.value == 0


def mail(seed=1, keep="events", lost=0.3, *, has_export=False):
    sim = fl.Simulation(seed, keep=keep)
    jobs, draws = fl.Queue(sim, "jobs", visibility_timeout=None), sim.stream("draws")

    def send(_):
        yield sim.event() if draws.random() < lost else 0.01

    fl.Consumer(sim, "mailer", jobs, send, concurrency=500)
    fl.Workload(sim, "web", fl.constant_rate(4), lambda: jobs.publish("mail", delay=1))
    if has_export:
        fl.Workload(sim, "exports", fl.timestamps([1]), lambda: sim.sleep(END))
    return sim


@pytest.mark.parametrize("has_export", [False, True])
def test_lost_delayed_messages_keep_a_gate_from_passing(has_export):
    verdicts = gate(mail, {"error_rate": "1%"}, has_export=has_export)
    assert (bool(verdicts), verdicts.objectives[-1].verdict) == (False, "missed")
    verdicts = gate(
        lambda seed: undrainable(mail(seed, has_export=has_export)), {"error_rate": "1%"}
    )
    assert (bool(verdicts), verdicts.objectives[-1].verdict) == (False, "undecided")
    assert "repeatable" in verdicts.cautions[0]


def test_delayed_messages_that_are_not_due_give_no_bounds():
    assert gate(mail, {"error_rate": 0}, lost=0)


def test_limit_on_journeys_covers_their_unknown_parts():
    def model(seed):
        def send(_):
            yield sim.event() if 10 <= sim.now < 13 else 0.01

        sim = fl.Simulation(seed)
        jobs = fl.Queue(sim, "jobs", visibility_timeout=None)
        fl.Consumer(sim, "mailer", jobs, send, concurrency=500)
        fl.Workload(sim, "web", fl.constant_rate(1), lambda: jobs.publish("mail"))
        fl.Workload(sim, "api", fl.constant_rate(1), lambda: sim.sleep(0.1))
        return undrainable(sim)

    assert not gate(model, {"error_rate": "1%"})
    assert gate(model, {"error_rate": "1%", "journeys.web.error_rate": "10%"})


def test_long_jobs_of_which_none_has_ended_do_not_fail_a_gate():
    def model(seed):
        sim = shop(seed, lost=0)
        fl.Workload(sim, "backups", fl.timestamps([10, 20]), lambda: sim.sleep(END))
        return sim

    assert gate(model, {"error_rate": "1%"}).conclusion.startswith("is undecided")


# -- Failed tasks ----------------------------------------------------------------------------------


def page(seed=1, *, is_abandoned=False):
    async def avatar():
        raise KeyError("no avatar")

    async def handle():
        sim.picture = asyncio.create_task(avatar(), name="avatar")
        if not is_abandoned:
            await asyncio.sleep(END + 5)  # lab: allow-sleep it is on the virtual clock
            await asyncio.gather(sim.picture, return_exceptions=True)

    sim = fl.Simulation(seed)
    sim.task(handle())
    return sim


@pytest.mark.parametrize(
    ("model", "reason"),
    [(page, "model function"), (lambda: lambda: undrainable(page()), "`open`")],
)
def test_failed_task_that_could_not_be_followed_is_a_caution(model, reason):
    facts = lab.run(model(), until=END).facts
    (caution,) = facts.cautions
    assert facts.defects == ()
    assert all(words in caution.note for words in ("'avatar'", "KeyError", reason))


def test_function_that_returns_numbers_has_the_same_caution():
    def pages(seed):
        undrainable(page(seed)).run(until=END)
        return {"pages": 1}

    with pytest.warns(IncompleteGate, match="no avatar"):
        assert lab.gate(pages, seeds=1, at_least={"pages": 1}, workers=0)


def test_failed_task_is_a_defect_if_nothing_is_left_to_await_it():
    with pytest.warns(ModelDefect, match="no avatar"):
        assert lab.run(page(is_abandoned=True), until=END).facts.cautions == ()


def test_failed_task_stays_a_defect_for_the_fixture(pytester):
    pytester.makepyfile(
        """
        from foundation_lab import Workload, constant_rate, lab

        def test_it(sim):
            async def avatar():
                raise KeyError("no avatar")

            sim.picture = sim.task(avatar())
            Workload(sim, "web", constant_rate(1), lambda: sim.sleep(0.1))
            lab.finish(sim, 9.5)
        """
    )
    result = run_pytest(pytester, "-W", "default::UserWarning")
    result.stdout.fnmatch_lines(["*ModelDefect*"])


def test_failed_task_of_a_simulation_that_its_function_finishes_is_followed():
    facts = lab.run(lambda: lab.finish(page(), END)).facts
    assert (facts.defects, facts.cautions) == ((), ())


# -- Fault sweeps ----------------------------------------------------------------------------------


def slow_calls(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=50, service_time=2)
    fl.Workload(sim, "web", fl.constant_rate(2), db.request)
    return undrainable(sim)


@pytest.mark.parametrize(
    ("limits", "verdict", "breaks_at"),
    [
        ({"p50": 3}, "tolerated", None),
        ({"p99": 30}, "undecided", None),
        ({"p99": 8}, "limit missed", 10),
    ],
)
def test_fault_is_blamed_only_for_a_certain_miss(limits, verdict, breaks_at):
    limits = limits | {"error_rate": "5%"}
    faults = [fl.Pause(service="db", start=10)]
    found = lab.fault_sweep(
        slow_calls, faults=faults, until=END, seeds=1, workers=0, at_most=limits
    )
    assert found.frame["verdict", "breaks_at"].row(0) == (verdict, breaks_at)
    assert bool(found) == (verdict == "tolerated")
    assert any("`open`" in each for each in found.cautions)
    assert found.plot() is not None


@pytest.mark.parametrize("options", [{}, {"schedules": 2}])
def test_fault_sweep_names_a_failed_task_that_it_could_not_follow(options):
    def model(seed=1):
        async def avatar():
            raise KeyError("no avatar")

        sim = slow_calls(seed)
        sim.pictures = []
        sim.telemetry.attach(
            "fail", "fault.injected", lambda _: sim.pictures.append(sim.task(avatar()))
        )
        return sim

    faults = [fl.Pause(service="db", start=10)]
    limits = {"p50": 3, "error_rate": "5%"}
    found = lab.fault_sweep(
        model, faults=faults, until=END, seeds=1, workers=0, at_most=limits, **options
    )
    assert any("no avatar" in each for each in found.cautions)


def test_impact_says_why_it_has_only_bounds():
    impact = lab.impact(UNDRAINED["impure"]())
    assert any("`open`" in each for each in impact.cautions)
