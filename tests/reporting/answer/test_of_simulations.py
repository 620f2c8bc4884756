"""The answer on a simulation: its faults with their effects, or else its figures."""

import itertools
import re
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from foundation_lab import (
    Backend,
    ErrorRate,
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
from foundation_lab.reporting import summarise
from foundation_lab.reporting.answer import answer, reasons
from foundation_lab.reporting.answer.trouble import other_trouble
from foundation_lab.reporting.impact import account
from foundation_lab.reporting.report import render
from foundation_lab.reporting.views import evidence
from foundation_lab.reporting.views.evidence import Evidence
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import incident, play

WINDOW = Window(start=20, duration=10)
OUTAGE = "db", Outage(), WINDOW


def answer_on(recording):
    return answer(Evidence(recording), summarise(recording))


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
    found = answer_on(incident())
    assert found.is_trouble
    reactions = dict(reasons(Evidence(incident()), summarise(incident())))["Reactions"]
    assert [f"{found.sentence} {reactions}"] == lab.impact(incident()).sentences
    assert "'payments_retry' made 26 retries instead of 3" in reactions
    assert "the circuit breaker 'payments' opened" in reactions


def test_a_stored_scenario_has_the_same_answer(tmp_path):
    incident().save(tmp_path / "run")
    assert answer_on(Recording.load(tmp_path / "run")) == answer_on(incident())


def test_a_model_function_is_repeated():
    assert answer_of(shop(OUTAGE)).lines == [
        (
            "Because of the outage of db from 20 s to 30 s, 20 of 119 requests failed. "
            "Requests recovered at 30 s."
        )
    ]


def test_a_notebook_shows_a_run_without_calling_its_function():
    calls = []

    def model(seed=1):
        calls.append(seed)
        return shop(OUTAGE)(seed)

    assert "During the outage of db" in lab.run(model, until=60)._repr_html_()
    assert calls == [1]


def test_a_fault_without_an_effect_is_no_trouble():
    found = answer_of(shop(("spare", Outage(), WINDOW)))
    assert not found.is_trouble
    assert (
        found.lines[0]
        == "The outage of spare from 20 s to 30 s struck nothing, and so had no effect."
    )
    assert found.lines[1].startswith("100 % of ")


def test_failures_stand_before_a_fault_that_did_not_cause_them():
    found = answer_of(shop(("spare", Outage(), WINDOW), error_rate=0.3))
    assert found.is_trouble
    assert re.match(r"Even without faults, [\d.]+ % of the requests failed", found.lines[0])


def test_without_a_counterfactual_failures_outside_a_fault_are_counted_apart():
    run = lab.run(shop(OUTAGE, error_rate=0.1)(), until=60)
    others = run.requests.filter(~run.requests["start"].is_between(20, 30))
    share, total = re.match(
        r"At other times, ([\d.]+) % of (\d+) requests failed", answer_on(run).lines[1]
    ).groups()
    assert int(total) == pytest.approx(len(others), abs=1)
    assert float(share) == pytest.approx(100 * (others["outcome"] != "ok").mean(), abs=1.5)


def test_the_worst_of_many_faults_are_in_the_answer_and_the_others_follow():
    delays = [
        ("db", Latency(delay=0.1), Window(start=start, duration=3)) for start in (5, 10, 15, 20)
    ]
    run = lab.run(shop(*delays, ("db", Outage(), Window(start=40, duration=5))), until=60)
    known, summary = Evidence(run), summarise(run)
    found = answer(known, summary)
    assert found.sentence.startswith("Because of the outage of db from 40 s to 45 s, 10 of 119")
    assert found.table[1] == (
        "The added latency of db from 5 s to 8 s",
        "Requests took 350 ms on average instead of 250 ms. Requests recovered at 8 s.",
    )
    assert found.table[-1][0] == "1 more"
    assert found.table[1][1] in found.text
    assert "<th>Other faults</th>" in render(run)
    assert "from 20 s to 23 s" in dict(reasons(known, summary))["Other faults"]


def test_periods_are_compared_if_the_model_cannot_be_run_again():
    sim = shop(OUTAGE)()
    sim.run(until=60)
    assert answer_on(sim.recording).lines == [
        "During the outage of db from 20 s to 30 s, 20 of 20 requests failed.",
        "These figures come from this run alone, because its model cannot be run again.",
    ]


def test_the_number_of_events_decides_whether_a_run_is_repeated(monkeypatch):
    run = lab.run(shop(OUTAGE, ("db", ErrorRate(rate=0.5), Window(start=40, duration=5))), until=60)
    monkeypatch.setattr(account, "MOST_REPEATED_EVENTS", len(run))
    assert answer_on(run).sentence.startswith("Because of")
    monkeypatch.setattr(account, "MOST_REPEATED_EVENTS", len(run) - 1)
    assert answer_on(run).lines[-1].endswith("repeating it would take long.")


def test_a_model_that_is_not_deterministic_is_not_compared_with_its_repeat():
    numbers = itertools.count(1)

    def model(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.1 * next(numbers))
        Workload(sim, "web", constant_rate(2), db.request)
        inject(sim, db, Outage(), when=WINDOW)
        return sim

    assert answer_of(model).lines[-1].endswith("differs even before the first fault.")


def test_a_repeat_that_fails_does_not_cost_the_report():
    models = [shop(OUTAGE)]
    found = answer_of(lambda seed=1: models.pop()(seed))
    assert found.sentence.startswith("During the outage")
    assert "its repeat without faults failed with" in found.lines[-1]


@pytest.mark.parametrize("seed", range(3))
def test_a_busy_queue_is_no_trouble(seed):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(10), Backend(sim, "db", service_time=exponential(0.09)).request)
    sim.run(until=100)
    found = answer_on(sim.recording)
    assert not found.is_trouble
    assert re.fullmatch(
        r".* succeeded, .* No fault was injected. The slowest period .*",
        found.sentence,
    )


def test_the_slowest_period_has_the_whole_peak_and_its_mean():
    durations = [0.1] * 100 + [0.3] * 20 + [0.4] * 20 + [0.1] * 260
    sentence = answer_on(requests(durations)).sentence
    assert "The slowest period was 100 s to 140 s" in sentence
    assert "a request took 350 ms on average instead of 100 ms" in sentence


def test_bursts_that_recur_are_counted():
    sentence = answer_on(requests(([0.1] * 80 + [0.4] * 20) * 4)).sentence
    assert "(one of 4 such peaks)" in sentence


@pytest.mark.parametrize("durations", [[0.1] * 400, [0.1] * 10 + [0.4] * 10], ids=["even", "few"])
def test_equal_or_few_requests_have_no_slowest_period(durations):
    assert answer_on(requests(durations)).sentence.endswith(" No fault was injected.")


def test_failures_from_start_to_end_are_trouble():
    script = [(n + 1.0, e.request.Finished("web", "error", "Broken", 0.1)) for n in range(400)]
    found = answer_on(play(script, until=401.0))
    assert found.is_trouble
    assert found.sentence.startswith(
        "100 % of 400 requests failed, from 1 s to 400 s, most often with Broken."
    )


def test_requests_that_hang_are_trouble():
    found = answer_on(play([(float(n), e.request.Started("web")) for n in range(20)], until=30.0))
    assert found.is_trouble
    assert found.lines == [
        "Requests stood still from 0 s.",
        "20 of 20 requests never ended (the oldest waited 30 s). No fault was injected.",
    ]


def test_a_missed_objective_is_trouble():
    change = "objectives=[{client: shop, metric: p50, at_most: 0.001}]"
    found = answer_on(lab.run("first_run", until=10, overrides=[change]))
    assert found.sentence.startswith("The run missed 1 objective (p50 of shop")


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
    monkeypatch.setattr(account, "MOST_REPEATED_EVENTS", 0)
    long = Recording(incident()._parts, incident().facts)
    known = Evidence(long)
    sentence = answer(known, summarise(long)).sentence
    assert sentence.startswith("During the outage of db from 09:00:40 to 09:01:00 UTC")
    assert re.search(
        r"made \d\d retries instead of \d, all of which reached a server",
        dict(reasons(known, summarise(long)))["Reactions"],
    )
    assert known.examples[0].spent == slowest
    page = render(long, evidence=known)
    assert "come from one request in 3." in page
    assert "Estimated from one request in 3." in page
    assert long._calls is None


def test_messages_that_nobody_takes_are_trouble():
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs")
    Workload(sim, "web", constant_rate(1), lambda: jobs.publish("photo"))
    sim.run(until=20.5)
    found = answer_on(sim.recording)
    assert found.is_trouble
    assert re.match(r"(2\d) of \1 messages of jobs never ended", found.lines[1])
    assert 'Successful messages</span><b class="missed">0 %<' in render(sim.recording)


def test_own_spans_that_never_end_are_trouble():
    sim = Simulation(seed=1)

    def pack(seconds):
        with sim.telemetry.span("shop.pack"):
            yield seconds

    for seconds in (1, 2, 100):
        sim.process(pack(seconds))
    sim.run(until=30)
    assert answer_on(sim.recording).sentence.startswith(
        "The shop.pack events stood still from 2 s.\n1 of 3 shop.pack events never ended"
    )


def test_a_run_without_work_does_not_claim_that_it_was_repeated():
    sim = Simulation(seed=1)
    inject(sim, Backend(sim, "db", service_time=1), Outage(), when=WINDOW)
    sim.run(until=60)
    known, summary = Evidence(sim.recording), summarise(sim.recording)
    assert answer(known, summary).sentence.startswith("The run has no work on which the outage")
    assert "Basis" not in dict(reasons(known, summary))
    assert "was repeated" in dict(reasons(Evidence(incident()), summarise(incident())))["Basis"]


def test_reasons_name_the_errors_and_one_slow_request():
    run = lab.run(shop(error_rate=0.5), until=3)
    assert reasons(Evidence(run), summarise(run)) == [
        ("Errors", "BackendError at db (4)."),
        ("Slowest request", "250 ms, ended at 0.75 s: 250 ms in db."),
    ]


def test_a_single_peak_is_not_counted_and_unfinished_requests_are_stated_beyond_one_percent():
    def text(waiting):
        sim = Simulation()
        for _ in range(100):
            sim.telemetry.emit(e.request.Started("web"))
            sim.telemetry.emit(e.request.Finished("web", "ok", None, 0.1))
        for number in range(waiting):
            with sim.telemetry.context(correlation_id=str(number)):
                sim.telemetry.emit(e.request.Started("web"))
        return answer_on(sim.recording).sentence

    assert (text(1), text(2)) == (
        ("100 % of 100 requests succeeded, with p50 100 ms and p99 100 ms. No fault was injected."),
        (
            "Of 102 requests, 2 had not ended and 100 succeeded, with p50 100 ms and p99 100 "
            "ms. No fault was injected."
        ),
    )
    assert "peaks" not in answer_on(requests([0.1] * 380 + [0.4] * 20)).sentence


def test_run_without_ended_work_says_what_it_has():
    assert answer_on(play([], until=1))[:2] == (
        "This recording has no requests, messages, sessions or other timed work.",
        False,
    )
    assert answer_on(play([(0.99, e.request.Started("web"))], until=1))[:2] == (
        "No request ended in this recording.",
        False,
    )
    sim = Simulation()
    sim.telemetry.emit("shop.sold", {"duration": 1})
    assert answer_on(sim.recording)[:2] == (
        "The run has 1 shop.sold event, with p50 1 s and p99 1 s. No fault was injected.",
        False,
    )


def test_rise_of_other_work_is_named_with_its_kind():
    sim = Simulation()
    for number in range(400):
        sim.run(until=number + 3)
        sim.telemetry.emit("shop.sold", {"duration": 1 + number / 400}, {"outcome": "ok"})
    assert ". The duration of shop.sold events rose steadily" in answer_on(sim.recording).sentence


def test_trouble_of_components_is_listed():
    run = play([], until=1)
    calm, each = summarise(run), SimpleNamespace

    def trouble(**parts):
        return other_trouble(Evidence(run), replace(calm, **parts))

    assert trouble() == []
    states = {"db": "down", "scaled_in": "down", "api": "up"}
    assert trouble(
        faults=[each(service="db"), each(service="api")],
        services=[each(name=name, status=status) for name, status in states.items()],
        breakers=[each(name="a", state="open"), each(name="b", state="closed")],
        queues=[each(name="jobs", dead_lettered=5, dropped=1, redriven=2)],
        alerts=[each()],
        notifiers=[each(undelivered=2)],
    ) == [
        "the run ended with an open breaker (a)",
        "the run ended with db down",
        "the queue jobs gave up on 4 messages",
        "1 alert fired",
        "2 notifications did not arrive",
    ]


def test_faults_without_a_counterfactual_are_ranked_by_failures_and_then_by_latency():
    delays = [
        ("db", Latency(delay=delay), Window(start=5 * place, duration=2))
        for place, delay in enumerate((0.1, 0.2, 0.3, 0.4), 1)
    ]
    sim = shop(*delays, ("db", Outage(), Window(start=25, duration=2)))()
    sim.run(until=30)
    further = dict(reasons(Evidence(sim.recording), summarise(sim.recording)))["Other faults"]
    assert re.findall(r"from (\d+) s to", further) == ["5"]


def test_page_describes_the_repeat_among_the_methods_and_not_among_the_findings():
    above, _, method = render(lab.run(shop(OUTAGE), until=35)).partition('id="method"')
    assert ["<dt>Basis</dt>" in each for each in (above, method)] == [False, True]


def test_other_times_do_not_extend_to_the_next_finding():
    sim = shop(OUTAGE, error_rate=0.1)()
    slow = Backend(sim, "printer", concurrency=1, service_time=1)
    Workload(sim, "labels", constant_rate(2), slow.request)
    sentences = answer_on(lab.run(sim, until=60)).lines[1].split(". ")
    assert sentences[0].startswith("At other times, ")
    assert "printer" not in sentences[0]
    assert "labels" not in sentences[0]
    assert len(sentences) > 1
