"""One model function for every verb: each gives the run of the same call made by hand."""

import pickle
import random
from functools import partial
from itertools import count

import numpy as np
import pytest
import simpy

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.errors import EventsNotKept, InvalidRecording, SimulationFailed
from foundation_lab.experiments.harness.arguments import noted
from foundation_lab.experiments.sweep.experiment import SameRuns
from foundation_lab.recording.source_model import model_of
from tests.experiments.harness.models import sweep_here


def library(seed=1, concurrency=1, rate=10, **options):
    sim = Simulation(seed=seed, name="library", **options)
    db = Backend(sim, "db", concurrency=concurrency, service_time=exponential(mean=0.07))
    Workload(sim, "readers", poisson(rate=rate), db.request)
    return sim


def strict(seed=1, concurrency=1):
    return library(seed, concurrency)


def without_seed(concurrency=1):
    return library(1, concurrency)


def finished(seed=1, concurrency=1):
    sim = library(seed, concurrency)
    sim.run(until=3)
    return sim


def by_hand(until=3, **arguments):
    return lab.run(library(**arguments), until=until).digest


@pytest.mark.parametrize(
    "model",
    [
        library,
        finished,
        partial(library, rate=10),
        lambda seed=1, concurrency=1: library(seed, concurrency),
        lambda concurrency=1, *, seed=1: library(seed, concurrency),
        lambda random_seed=1, concurrency=1: library(random_seed, concurrency),
        lambda **keywords: library(**keywords),  # noqa: PLW0108
        lambda *arguments, **keywords: library(*arguments, **keywords),  # noqa: PLW0108
    ],
    ids=count(),
)
def test_run_replay_and_sweep_equal_the_call_by_hand(model):
    first = lab.run(model, until="3s")
    assert first.digest == by_hand()
    assert lab.run(first, seed=5, overrides={"concurrency": 2}).digest == by_hand(
        seed=5, concurrency=2
    )
    results = sweep_here(model, {"concurrency": [2]}, seeds=[5], until=3)
    assert results.frame["digest"].to_list() == [by_hand(seed=5, concurrency=2)]


def test_changes_of_replays_add_up_and_replace_each_other():
    run = lab.run(library, until=3, seed=4, overrides={"concurrency": 2})
    run = lab.run(run, overrides="rate=20")
    assert run.digest == by_hand(seed=4, concurrency=2, rate=20)
    run = lab.run(run, overrides={"concurrency": 3}, until=2)
    assert run.digest == by_hand(2, seed=4, concurrency=3, rate=20)
    assert lab.reproduce(run).identical


def test_recording_is_swept_and_a_row_is_replayed():
    run = lab.run(library, until=3, seed=4, overrides={"rate": 20})
    row = sweep_here(run, {"concurrency": [2]}, seeds=1).recording(0)
    assert row.digest == by_hand(seed=4, concurrency=2, rate=20)
    assert lab.run(row, overrides={"rate": 5}).digest == by_hand(seed=4, concurrency=2, rate=5)


def test_find_gate_sensitivity_and_aggregate_run_the_simulation():
    model = partial(library, keep="aggregates")
    options = {"until": 5, "workers": 0, "overrides": {"rate": 20}}
    assert lab.find(model, "concurrency", [1, 4], "mean", at_most=0.1, **options).value == 4
    assert not lab.gate(model, seeds=2, at_most={"mean": 0.1}, **options)
    assert lab.gate(model, seeds=2, at_most={"mean": 4}, **options)
    assert lab.aggregate(model, until=3).counts == lab.run(library, until=3).counts
    with pytest.raises(EventsNotKept, match=r"lab\.aggregate"):
        lab.run(model, until=3)
    pytest.importorskip("SALib")
    effects = lab.sensitivity(model, {"concurrency": (1, 4)}, "mean", trajectories=2, **options)
    assert effects["signed"][0] < 0


def test_function_of_a_notebook_runs_on_several_workers():
    cell = {"__name__": "__main__", "library": library}
    exec("def model(seed, slots):\n    return library(seed, slots)", cell)
    results = lab.sweep(cell["model"], {"slots": [2]}, seeds=2, until=3, workers=2)
    expected = [by_hand(seed=seed, concurrency=2) for seed in (0, 1)]
    assert results.frame["digest"].to_list() == expected


@pytest.mark.parametrize("seed_them", [random.seed, np.random.seed], ids=count())
def test_model_that_seeds_a_global_generator_equals_the_call_by_hand(seed_them):
    draw = random.random if seed_them is random.seed else np.random.random

    def model(seed=1):
        sim = Simulation(seed)
        seed_them(seed)
        sim.call_in(draw(), lambda: sim.call_in(draw(), lambda: sim.telemetry.emit("own.tick")))
        return sim

    assert lab.run(model, until=3).digest == lab.run(model(), until=3).digest


def test_run_cannot_change_the_arguments_of_the_next():
    def model(seed, rates):
        return library(seed, rate=rates.pop())

    rates = [5, 20]
    run = lab.run(model, until=3, overrides={"rates": rates})
    rates.clear()
    assert lab.reproduce(run).identical


def test_plain_simpy_model_is_recorded():
    def bank(seed, tellers=1):
        env = simpy.Environment()
        desk = simpy.Resource(env, tellers)

        def customer():
            with desk.request() as turn:
                yield turn
                yield env.timeout(random.Random(seed).random())

        for _ in range(2):
            env.process(customer())
        return env

    run = lab.run(bank, until=5)
    assert lab.reproduce(run).identical
    assert lab.run(run, overrides={"tellers": 2}).digest != run.digest


def test_failed_run_is_reproduced():
    def model(seed=1):
        sim = library(seed)
        sim.call_in(1, lambda: 1 / 0)
        return sim

    with pytest.raises(SimulationFailed) as failed:
        lab.run(model, until=3)
    assert lab.reproduce(failed.value.recording).identical


@pytest.mark.parametrize(("model", "until"), [(library, 3), ("first_run", 1)])
def test_recording_repeats_its_run_with_a_prepared_simulation(model, until):
    run, times = lab.run(model, until=until), []
    again = model_of(run).repeat(lambda sim: times.append(sim.now))
    assert (times, again.digest) == ([0], run.digest)


def test_simulation_that_the_function_runs_cannot_be_prepared():
    with pytest.raises(ValueError, match="finished runs its simulation itself"):
        model_of(lab.run(finished)).repeat(print)


# -- Refusals --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "model",
    [
        library,
        partial(library, initial_time=100),
        lambda seed: library(seed).recording,
        lambda seed: library(seed, keep="aggregates").aggregates,
    ],
    ids=count(),
)
def test_simulation_that_has_not_run_is_never_a_result(model):
    for verb in (lab.run, sweep_here, partial(lab.gate, at_most={"mean": 1}, workers=0)):
        with pytest.raises(ValueError, match=r"has not run.*until='5m'"):
            verb(model)


@pytest.mark.parametrize(
    ("model", "reason"),
    [
        (partial(library, initial_time=100), "starts at t=100 s"),
        (lambda seed: lab.run(library(seed), until=1), "already ran its simulation to t=1"),
        (finished, "already ran its simulation to t=3"),
        (lambda seed: 0.5, "returns a value of type float"),
    ],
)
def test_end_that_cannot_act_is_refused(model, reason):
    with pytest.raises(ValueError, match=reason):
        sweep_here(model, until=2)


def test_end_is_a_time_and_not_a_length():
    run = lab.run(library, until=103, overrides={"initial_time": 100})
    assert run.digest == by_hand(103, initial_time=100)


def test_misspelt_parameter_is_refused_with_the_right_name():
    for call in (
        lambda: lab.run(strict, until=1, overrides={"concurency": 2}),
        lambda: lab.run(lab.run(strict, until=1), overrides="concurency=2"),
        lambda: sweep_here(strict, {"concurency": [2]}, until=1),
        lambda: lab.find(strict, "concurency", [1, 2], "p99", at_most=1, until=1),
    ):
        with pytest.raises(TypeError, match="did you mean 'concurrency'"):
            call()


def test_misspelt_parameter_among_further_keywords_gives_a_warning():
    with pytest.warns(UserWarning, match="Did you mean 'concurrency'"):
        lab.run(lambda concurrency=1, **_: library(), until=1, overrides={"concurency": 2})


def test_function_without_a_seed_keeps_its_defaults_and_says_that_seeds_cannot_act():
    assert lab.run(without_seed, until=3).digest == by_hand()
    with pytest.raises(ValueError, match="no parameter `seed`"):
        lab.run(without_seed, until=3, seed=2)
    with pytest.warns(SameRuns, match="Add a `seed` parameter"):
        results = sweep_here(without_seed, seeds=2, until=3)
    assert set(results.frame["digest"]) == {by_hand()}


# -- Stored runs -----------------------------------------------------------------------------------


def test_saved_recording_notes_the_call_without_secrets_and_never_runs_it(tmp_path):
    def shop(seed=1, concurrency=1, **_):
        return library(seed, concurrency)

    secrets = {"api_key": "hunter2", "db": {"url": "postgres://ann:hunter2@db/shop"}}
    run = lab.run(
        partial(shop, password="hunter2"), until=3, overrides={"concurrency": 2, **secrets}
    )
    folder = run.save(tmp_path / "run")
    assert "hunter2" not in (folder / "manifest.json").read_text()
    for verb in (lab.run, lab.reproduce, sweep_here):
        with pytest.raises(InvalidRecording, match="model=shop"):
            verb(folder)


def test_pickled_recording_leaves_its_function_behind():
    run = pickle.loads(pickle.dumps(lab.run(lambda: library(), until=1)))  # noqa: PLW0108
    with pytest.raises(InvalidRecording, match="model=your_function"):
        lab.run(run)


def test_stored_sweep_is_reused_only_with_the_same_end_and_arguments(tmp_path):
    def resumed(**options):
        return sweep_here(strict, seeds=1, out=tmp_path, **options).resumed

    assert [resumed(until=1), resumed(until=1), resumed(until=2)] == [0, 1, 0]
    assert resumed(until=2, overrides={"concurrency": 2}) == 0


# -- Seeds, ends and results -----------------------------------------------------------------------


def seen(model, verb=lab.run, **options):
    """Return what a function passes to its keyword `note`, which returns a simulation."""
    notes = []

    def note(*values):
        notes.append(values)
        sim = Simulation(seed=len(notes))
        sim.run(until=1)
        return sim

    verb(model(note), **options)
    return notes


def test_a_run_passes_a_seed_only_if_it_has_one_or_the_function_needs_one():
    assert seen(lambda note: lambda seed: note(seed)) == [(0,)]  # noqa: PLW0108
    assert seen(lambda note: lambda seed=7: note(seed)) == [(7,)]
    assert seen(lambda note: lambda rng: note(rng), overrides={"seed": 3}) == [(3,)]  # noqa: PLW0108
    assert seen(lambda note: lambda *given: note(*given)) == [()]  # noqa: PLW0108
    assert seen(lambda note: lambda size=5: note(size)) == [(5,)]


def test_global_generators_start_from_the_seed_that_the_function_has():
    def first(**options):
        return seen(lambda note: lambda seed=7: note(random.random()), **options)

    assert first() == first(seed=7) != first(seed=0)
    assert seen(lambda note: lambda: note(random.random())) == first(seed=0)


def test_a_bare_sweep_gives_the_seed_to_the_first_parameter_unless_it_has_a_default():
    assert seen(lambda note: lambda n: note(n), sweep_here, seeds=2) == [(0,), (1,)]  # noqa: PLW0108
    assert seen(lambda note: lambda size=5: note(size), sweep_here, seeds=1) == [(5,)]


def test_function_with_a_parameter_for_the_end_gets_it_and_may_stop_earlier():
    def model(seed=1, until=9):
        sim = library(seed)
        sim.run(until=until / 2)
        return sim

    assert [lab.run(model, **end).horizon[1] for end in ({}, {"until": 2})] == [4.5, 1]
    assert lab.run(lambda until: lab.run(library(), until=until / 2), until=2).horizon[1] == 1


def test_simulation_that_the_function_has_begun_runs_on_to_the_end():
    assert lab.run(finished, until=4).digest == by_hand(4)


def environment(until=None):
    env = simpy.Environment()
    env.timeout(1)
    if until:
        env.run(until=until)
    return env


def recorded(count):
    with lab.record() as runs:
        for _ in range(count):
            environment(until=2)
    return runs


def test_function_may_return_the_one_run_that_it_has_recorded():
    assert lab.run(lambda: recorded(1)).horizon == (0, 2)
    assert lab.run(lambda: environment(until=2), until=2).horizon == (0, 2)


@pytest.mark.parametrize(
    ("call", "reason"),
    [
        (lambda: lab.run(lambda: None, until=1), "returned nothing, so there is no recording"),
        (lambda: lab.run(lambda: 0.5), "type float, so there is no recording"),
        (lambda: lab.run(environment), "environment that has not run. Pass until="),
        (lambda: lab.run(lambda: environment(until=3), until=2), "its simulation to t=3"),
        (lambda: lab.run(lambda: recorded(2)), "ran 2 environments"),
        (lambda: lab.run(library, until=1, variant="x"), "variant='x' applies only to scenarios"),
        (lambda: lab.run(library, until=1, overrides="rate"), "Invalid override 'rate'"),
        (lambda: lab.run(lambda size: 1), "missing a required argument: 'size'"),
        (lambda: lab.gate(library, variant="x"), "Only scenarios have variants"),
        (lambda: sweep_here(library, keep="events"), "Set it inside the function"),
        (lambda: sweep_here("first_run", keep="all"), "Expected 'events' or 'aggregates'"),
        (lambda: sweep_here("model.py"), "model.py is a script"),
        (lambda: sweep_here(library()), "Pass the function that builds it, without calling it"),
        (lambda: sweep_here(environment()), "build and run the SimPy model inside"),
        (lambda: sweep_here(3), "Pass a simulation, a function, a recording"),
    ],
    ids=count(),
)
def test_what_cannot_be_run_is_refused_with_a_remedy(call, reason):
    with pytest.raises((TypeError, ValueError), match=reason):
        call()


def test_override_without_a_value_is_none_and_a_similar_name_is_no_typo():
    assert seen(lambda note: lambda size=5: note(size), overrides="size=") == [(None,)]
    options = {"overrides": {"rate_b": 2}}
    assert seen(lambda note: lambda seed=1, rate_a=1, **more: note(more), **options) == [
        ({"rate_b": 2},)
    ]


def test_aggregates_of_a_function_that_keeps_events_are_computed():
    run = lab.aggregate(library, until=1)
    assert (type(run).__name__, run.counts) == ("Aggregates", lab.run(library, until=1).counts)


def test_error_of_a_repeat_is_raised_unless_the_run_had_it_too():
    def fail(sim):
        sim.call_in(0.5, lambda: 1 / 0)

    for model in (library, "first_run"):
        with pytest.raises(SimulationFailed):
            model_of(lab.run(model, until=1)).repeat(fail)


@pytest.mark.parametrize(("model", "until"), [(library, 1), ("first_run", 1)])
def test_prepared_repeat_does_not_claim_to_be_its_model(model, until):
    made = model_of(lab.run(model, until=until))
    assert model_of(made.repeat()) is not None
    assert model_of(made.repeat(lambda sim: None)) is None


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ([0] * 20, str([0] * 20)),
        ([0] * 21, "<list>"),
        ("a" * 200, repr("a" * 200)),
        ("a" * 201, "<str>"),
        ([[[1, [2]]]], "[[[1, <list>]]]"),
        ({"a": {"b": {"c": {}}}}, "{'a': {'b': {'c': <dict>}}}"),
        ({(((1,),),): None}, "{((<tuple>,),): None}"),
        (library, "library"),
        (Simulation, "Simulation"),
    ],
    ids=count(),
)
def test_large_argument_is_noted_by_its_type(value, text):
    assert noted("size", value) == text


def test_plain_model_stops_at_the_end():
    assert lab.run(lambda: environment(), until=0.5).horizon == (0, 0.5)  # noqa: PLW0108


def test_row_of_a_function_that_only_runs_a_scenario_stands_for_that_scenario():
    def row(model, **options):
        return sweep_here(model, seeds=1, **options).recording(0).facts

    assert row(lambda seed: lab.run("first_run", until=0.2, seed=seed)).function is None
    assert row(finished).function.name == "finished"


def test_failed_run_of_a_function_is_repeated_only_as_far_as_it_came():
    faults = [lambda: 1 / 0]

    def model(seed=1):
        sim = library(seed)
        sim.call_in(1, faults.pop() if faults else lambda: None)
        return sim

    with pytest.raises(SimulationFailed) as failed:
        lab.run(model, until=3)
    assert model_of(failed.value.recording).repeat().horizon == pytest.approx((0, 1))


def test_baseline_of_a_function_is_its_first_setting():
    results = sweep_here(lambda seed, a=2, b=2: a + b, {"a": [1, 2], "b": [1, 2]}, seeds=1)
    assert [each.is_unchanged for each in results.runs] == [False] * 4


def test_typo_among_further_keywords_is_matched_with_the_nearest_parameter():
    def model(note):
        return lambda seed=1, connections=1, connection=1, **_: note()

    with pytest.warns(UserWarning, match="Did you mean 'connections'"):
        seen(model, overrides={"connectionss": 2})


def test_two_seeds_that_give_the_same_run_are_enough_for_a_warning():
    with pytest.warns(SameRuns, match="If the model hard-codes a seed"):
        sweep_here(lambda seed: 0.5, seeds=2)
    assert len(sweep_here(lambda seed: 0.5, seeds=1)) == 1


def test_run_of_a_function_reports_its_progress(monkeypatch):
    monkeypatch.setattr("foundation_lab.simulation.kernel.run_loop.PROGRESS_EVERY", 1)

    def model(seed=1):
        sim = Simulation(seed)
        sim.process(sim.sleep(1))
        return sim

    seen = []
    lab.run(model, until=2, progress=seen.append)
    assert seen
