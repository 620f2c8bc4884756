"""The answer on a simulation: its faults with their effects, or else its figures."""

import random
import re

import pytest

from foundation_lab import (
    Backend,
    Latency,
    Outage,
    Queue,
    Simulation,
    Window,
    Workload,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.recording.excerpt import excerpt
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.findings import evidence, faults as report_data
from foundation_lab.reporting.findings.components import other_trouble
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.reporting.findings.problems import problems_of
from foundation_lab.telemetry import events as e
from tests.reporting.pages import printed, read_table, render
from tests.reporting.worlds import incident, play

WINDOW = Window(start=20, duration=10)
OUTAGE = "db", Outage(), WINDOW


def answer_on(recording):
    return answer(Evidence(recording))


def problems_in(run):
    return problems_of(Evidence(run))


def shop(*faults, **options):
    """Return a model with two requests per second, which take 250 ms."""

    def model(seed=1):
        sim = Simulation(seed)
        services = {
            name: Backend(sim, name, service_time=0.25, **options) for name in ("db", "spare")
        }
        Workload(sim, "web", constant_rate(2), services["db"].request)
        for name, fault, when in faults:
            inject(sim, services[name], fault, when=when)
        return sim

    return model


def answer_of(model):
    return answer_on(lab.run(model, until=60))


def requests(durations):
    """Return a recording in which one request with each duration ends every second."""
    ends = [
        (n + 0.5, e.request.Finished("web", "ok", None, each)) for n, each in enumerate(durations)
    ]
    return play(ends, until=len(durations))


def test_the_answer_is_what_impact_measures():
    found, impact = answer_on(incident()), lab.impact(incident())
    assert found.is_trouble
    assert found.card.headline == impact.headline
    assert found.card.table.layout() == impact._card.table.layout()
    reactions = dict(reasons(Evidence(incident())))["Reactions"]
    assert "`payments_retry` made 26 retries (baseline 3)" in reactions
    assert reactions in str(impact)


def test_a_stored_scenario_has_the_same_answer(tmp_path):
    incident().save(tmp_path / "run")
    stored = Recording.load(tmp_path / "run")
    assert printed(answer_on(stored).card) == printed(answer_on(incident()).card)


def test_a_model_function_is_repeated():
    (row,) = Evidence(lab.run(shop(OUTAGE), until=60)).faults.rows
    assert (row.compared_with, row.metrics.failed, row.recovered_at) == ("no faults", 20, 30)


def test_a_notebook_shows_a_run_without_calling_its_function():
    calls = []

    def model(seed=1):
        calls.append(seed)
        return shop(OUTAGE)(seed)

    assert "no rerun" in lab.run(model, until=60)._repr_html_()
    assert calls == [1]


def test_a_fault_without_an_effect_is_no_trouble():
    found = answer_of(shop(("spare", Outage(), WINDOW)))
    assert not found.is_trouble
    assert found.card.headline == "`spare` outage (20–30 s) hit no calls."


def test_failures_stand_before_a_fault_that_did_not_cause_them():
    found = answer_of(shop(("spare", Outage(), WINDOW), error_rate=0.3))
    assert found.is_trouble
    assert re.match(r"Even without faults, \d+ of 119 `web` requests failed", found.card.headline)


def test_without_a_counterfactual_failures_outside_a_fault_are_counted_apart():
    run = lab.run(shop(OUTAGE, error_rate=0.1)(), until=60)
    (row,) = Evidence(run).faults.rows
    others = run.requests.filter(~run.requests["start"].is_between(20, row.end, "left"))
    counts = (others["outcome"] != "ok").sum(), len(others)
    assert problems_in(run) == [
        ("failed", REQUESTS, "web", *counts, 0, "outside the faults", False)
    ]
    assert answer_on(run).card.details[0].startswith("outside the faults, ")


def test_periods_are_compared_if_the_model_cannot_be_run_again():
    sim = shop(OUTAGE)()
    sim.run(until=60)
    assert printed(answer_on(sim.recording).card).endswith("its model cannot be run again.")


@pytest.mark.parametrize("limit", ["MOST_REPEATED_EVENTS", "MOST_REPEATED_WORK"])
def test_the_size_of_a_run_decides_whether_it_is_repeated(monkeypatch, limit):
    run = lab.run(shop(OUTAGE), until=59.9)
    size = len(run if "EVENTS" in limit else run.requests)
    monkeypatch.setattr(report_data, limit, size)
    assert Evidence(run).faults.counterfactual
    monkeypatch.setattr(report_data, limit, size - 1)
    assert printed(answer_on(run).card).endswith("that would take long.")


def test_a_model_that_is_not_deterministic_is_not_compared_with_its_repeat():
    @lab.repeatable
    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.1 + random.SystemRandom().random() / 10)
        Workload(sim, "web", constant_rate(2), db.request)
        inject(sim, db, Outage(), when=WINDOW)
        return sim

    assert printed(answer_of(model).card).endswith("differs even before the first fault.")


def test_a_repeat_that_fails_does_not_cost_the_report():
    def model(seed=1):
        sim = shop(OUTAGE)(seed)
        faults = []
        sim.telemetry.attach("faults", "fault.injected", faults.append)
        sim.call_at(31, faults.pop)
        return sim

    found = answer_of(model)
    assert found.is_trouble
    assert "a rerun failed with SimulationFailed" in printed(found.card)


def test_a_report_names_the_state_that_a_repeat_would_inherit():
    models = [shop(OUTAGE)]
    assert "<lambda>.models" in printed(answer_of(lambda seed=1: models.pop()(seed)).card)


@pytest.mark.parametrize("seed", range(3))
def test_a_busy_queue_is_no_trouble(seed):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(10), Backend(sim, "db", service_time=exponential(0.09)).request)
    sim.run(until=100)
    found = answer_on(sim.recording)
    assert not found.is_trouble


def test_a_slow_period_is_that_of_anomalies_and_no_trouble():
    run = requests([0.1] * 100 + [0.4] * 40 + [0.1] * 260)
    found = answer_on(run)
    assert (found.card.headline, found.is_trouble) == (lab.anomalies(run).headline, False)


def test_a_steady_run_opens_with_the_verdict_of_its_overview():
    run = requests([0.1] * 400)
    card = answer_on(run).card
    assert (card.headline, card.findings) == (lab.overview(run).headline, [])


@pytest.mark.parametrize(
    ("failed", "total", "others", "is_trouble"),
    [
        (4, 400, 0, False),
        (5, 400, 0, True),
        (9, 18, 999, False),
        (9, 17, 999, True),
        (10, 99, 999, True),
    ],
)
def test_failures_are_trouble_beyond_one_percent_and_bad_luck(failed, total, others, is_trouble):
    ends = [("web", "error", "Broken")] * failed + [("web", "ok", None)] * (total - failed)
    ends += [("app", "ok", None)] * others
    run = play([(1, e.request.Finished(*end, 0.1)) for end in ends], until=2)
    assert (
        problems_in(run)
        == [("failed", REQUESTS, "web", failed, total, 0, "run", False)] * is_trouble
    )
    assert answer_on(run).is_trouble == is_trouble


def test_many_failing_streams_are_counted_after_the_worst_three():
    script = [(1, e.request.Finished(name, "error", "Broken", 0.1)) for name in "abcde"]
    card = answer_on(play([*script, (1, e.request.Finished("a", "ok", None, 0.1))], until=2)).card
    assert card.details[1] == "1 of 1 `d` request failed (100 %); likewise 2 more streams"


def test_requests_that_hang_are_trouble():
    found = answer_on(play([(float(n), e.request.Started("web")) for n in range(20)], until=30.0))
    assert found.is_trouble
    assert found.card.headline == "`web` requests stopped finishing at 0 s."
    assert found.card.details == ["20 of 20 `web` requests never finished"]


def test_excerpt_has_the_same_calls_and_parents_as_the_recording():
    def described(calls):
        parents = calls.select(parent="sequence", caller="service", since="start")
        joined = calls.join(parents, on="parent", how="left", maintain_order="left")
        return joined.drop("sequence", "parent")

    calls = incident().calls
    ids = calls.filter(kind="client")["correlation_id"][::7]
    expected = calls.filter(calls["correlation_id"].is_in(ids.implode()))
    assert described(excerpt(incident(), ids).calls).equals(described(expected))


def test_a_long_run_is_explained_without_computing_all_its_calls(monkeypatch):
    slowest = Evidence(incident()).examples[0].spent
    for name, value in {"MOST_EVENTS": 0, "SAMPLED_EVENTS": 1, "LEAST_SAMPLE": 500}.items():
        monkeypatch.setattr(evidence, name, value)
    monkeypatch.setattr(report_data, "MOST_REPEATED_EVENTS", 0)
    long = Recording(incident()._parts, incident().facts)
    known = Evidence(long)
    sentence = answer(known).card.headline
    assert "`db` outage (09:00:40–09:01:00 UTC)" in sentence
    assert re.search(
        r"made (\d\d) retries \(baseline \d\), of which \1 reached a server",
        dict(reasons(known))["Reactions"],
    )
    assert known.examples[0].spent == slowest
    page = render(long)
    assert "estimated from one request in 3." in page
    assert "Estimated from one request in 3." in page
    assert long._calls is None


def test_messages_that_nobody_takes_are_trouble():
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs")
    Workload(sim, "web", constant_rate(1), lambda: jobs.publish("photo"))
    sim.run(until=20.5)
    found = answer_on(sim.recording)
    assert found.is_trouble
    assert re.match(r"(2\d) of \1 `jobs` messages never finished", found.card.details[0])
    assert read_table(render(sim.recording), "totals")[1]["error rate"] == "0–100 %"


def test_own_spans_that_never_end_are_trouble():
    sim = Simulation(seed=1)

    def pack(seconds):
        with sim.telemetry.span("shop.pack"):
            yield seconds

    for seconds in (1, 2, 100):
        sim.process(pack(seconds))
    sim.run(until=30)
    stall, stuck = problems_in(sim.recording)
    assert (stall.seconds, stuck.affected, stuck.total) == (2, 1, 3)
    assert answer_on(sim.recording).card.headline == "`shop.pack` events stopped finishing at 2 s."


def test_a_run_without_work_does_not_claim_that_it_was_repeated():
    sim = Simulation(seed=1)
    inject(sim, Backend(sim, "db", service_time=1), Outage(), when=WINDOW)
    sim.run(until=60)
    known = Evidence(sim.recording)
    assert printed(answer(known).card).splitlines()[1:] == [
        "The run has no work that the `db` outage (20–30 s) could affect."
    ]


def test_reasons_name_the_errors_and_one_slow_request():
    run = lab.run(shop(error_rate=0.5), until=3)
    assert reasons(Evidence(run)) == [
        ("Errors", "BackendError at `db` (4)."),
        ("Slowest request", "250 ms, ended at 0.75 s: 250 ms in db."),
    ]


def test_run_without_ended_work_says_what_it_has():
    assert printed(answer_on(play([], until=1)).card).startswith(
        "This recording has no requests, messages"
    )
    found = answer_on(play([(0.99, e.request.Started("web"))], until=1))
    assert (found.card.headline, found.is_trouble) == ("No request ended in this recording.", False)


def test_rise_of_other_work_is_named_with_its_kind():
    sim = Simulation()
    for number in range(400):
        sim.run(until=number + 3)
        sim.telemetry.emit("shop.sold", {"duration": 1 + number / 400}, {"outcome": "ok"})
    assert answer_on(sim.recording).card.headline == lab.trends(sim.recording).headline


def test_trouble_of_components_is_listed():
    script = [
        *((0, e.service.Started(name, "backend", f"backend:{name}:0")) for name in ("db", "old")),
        *((0, e.service.Started(name, "circuit_breaker", f"breaker:{name}:0")) for name in "ab"),
        (1, e.fault.Injected("db", "f1", "crash", {})),
        *((1, e.service.Stopped(name, "backend", "killed")) for name in ("db", "old")),
        (2, e.fault.Cleared("db", "f1", "crash", 1.0)),
        (2, e.circuit_breaker.StateChange("a", "closed", "open", "odd")),
        (3, e.alert.Firing("errors", "a1", "key", "critical", 1.0)),
    ]
    assert other_trouble(Evidence(play([], until=1))) == []
    assert other_trouble(Evidence(play(script, until=4))) == [
        "the run ended with an open breaker (`a`)",
        "the run ended with `db` down",
        "1 alert fired (`errors` at 3 s)",
    ]


def test_faults_without_a_counterfactual_are_ranked_by_failures_and_then_by_latency():
    delays = [
        ("db", Latency(delay=delay), Window(start=5 * place, duration=2))
        for place, delay in enumerate((0.1, 0.2, 0.3, 0.4), 1)
    ]
    sim = shop(*delays, ("db", Outage(), Window(start=25, duration=2)))()
    sim.run(until=30)
    assert [row.start for row in Evidence(sim.recording).faults.rows] == [25, 20, 15, 10, 5]
