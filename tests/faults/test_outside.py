"""`inject=` and `faults=` give the run of a model that has those faults written into it."""

import json
import pickle
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any, ClassVar

import numpy as np
import pandas as pd
import pytest
import simpy
from msgspec.structs import replace
from scipy import stats

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.errors import InvalidRecording
from foundation_lab.faults.as_code import as_code, from_code

QUIET = {"workers": 0, "progress": False}
PAUSE = fl.Pause(service="db", start=6, duration=2)
ADDED = (
    PAUSE,
    fl.Crash(service="ada", start=7, duration=2),
    fl.ErrorRate(service="printer", start=7, duration=2, rate=0.5),
    fl.LoadStep(service="web", start=8, duration=1, factor=2),
    fl.Latency(service="ada -> bela", start=6, duration=1, delay=fl.exponential(0.1)),
)


class Printer(fl.CustomService):
    def request(self):
        yield from self.work(0.01)


class Jam(fl.SlowDown, frozen=True, kw_only=True):
    kind: ClassVar[str] = "paper_jam"


class Labelled(fl.Pause, frozen=True, kw_only=True):
    """The fields that a user adds are not converted."""

    extra: Any = 1.0


def office(seed=1, *, own=True, written=(), slots=2):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(0.05))
    printer = Printer(sim, "printer")
    web = fl.Workload(sim, "web", fl.poisson(8), db.request)
    fl.Workload(sim, "mail", fl.poisson(3), printer.request)
    network = Network(sim, latency=0.02)
    agents = AgentRegistry(sim, network=network)
    ada, _ = agents.register("ada"), agents.register("bela")
    vote = MajorityVote("Ship?", ["yes"])
    Coordinator(sim, agents).repeat(["ada", "bela"], vote, interval=1, timeout=0.5)
    if own:
        fl.inject(sim, db, fl.ErrorRate(rate=0.5), when=fl.Window(start=2, duration=2))
        network.loss = 0.2
    targets = {"db": db, "ada": ada, "printer": printer, "web": web}
    for fault in written:
        fl.inject(sim, targets.get(fault.service) or network.link("ada", "bela"), fault)
    return sim


def store(*faults):
    return {
        "name": "store",
        "description": "A client and a database.",
        "seed": 1,
        "horizon": 10,
        "services": {
            "db": {"kind": "backend", "service_time": {"kind": "exponential", "mean": 0.05}}
        },
        "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 8}, "call": ["db"]}},
        "faults": list(faults),
    }


OUTAGE = {"kind": "outage", "service": "db", "start": 2, "duration": 1}
WRITTEN_PAUSE = {"kind": "pause", "service": "db", "start": 6, "duration": 2}


def truth(*, own=True, written=(), seed=None, **arguments):
    overrides = {"own": own, "written": written, **arguments}
    return lab.run(office, until=10, seed=seed, overrides=overrides)


def injected(run):
    return run.faults.select("fault", "service").rows()


@pytest.mark.parametrize("own", [True, False])
@pytest.mark.parametrize("added", [(), ADDED], ids=["none", "added"])
def test_run_equals_that_of_a_model_with_these_faults(own, added):
    right, options = truth(own=own, written=added), {"inject": added, "faults": own}
    assert lab.run(office, until=10, **options).digest == right.digest
    assert lab.replay(lab.run(office, until=10), **options).digest == right.digest
    assert lab.finish(lab.build(office, **options), 10).digest == right.digest


def test_scenario_equals_one_with_these_faults():
    assert (
        lab.run(store(OUTAGE), inject=PAUSE).digest == lab.run(store(OUTAGE, WRITTEN_PAUSE)).digest
    )
    alone = lab.run(store(WRITTEN_PAUSE)).digest
    assert lab.run(store(OUTAGE), inject=[PAUSE], faults=False).digest == alone
    assert lab.finish(lab.build(store(OUTAGE), inject=[PAUSE], faults=False), 10).digest == alone


def test_own_fault_that_is_left_out_does_not_keep_its_id():
    shorter = fl.ErrorRate(service="db", start=2, duration=1, rate=0.5)
    run = lab.run(office, until=10, faults=False, inject=[shorter])
    assert run.digest == truth(own=False, written=[shorter]).digest


def test_history_before_an_added_fault_is_unchanged():
    run = lab.run(office, until=10)
    before, after = (
        each.events.filter(each.events["time"] < 6) for each in (run, lab.replay(run, inject=ADDED))
    )
    assert len(before) > 100
    assert before.equals(after)


def test_replays_accumulate_the_changes():
    run = lab.run(office, until=10, inject=ADDED[:1])
    more = lab.replay(run, inject=ADDED[1:], faults=False)
    assert more.digest == truth(own=False, written=ADDED).digest
    again = lab.replay(more, seed=4, overrides={"slots": 1})
    assert again.digest == truth(own=False, written=ADDED, seed=4, slots=1).digest
    assert lab.replay(more, faults=True).digest == truth(written=ADDED).digest


@pytest.mark.parametrize("model", [office, store(OUTAGE)], ids=["function", "scenario"])
def test_saved_or_pickled_run_keeps_the_changes(model, tmp_path):
    fault = fl.Latency(service="db", start=5, delay=fl.exponential(0.1))
    run = lab.run(model, until=10, inject=[fault], faults=False)
    run.save(tmp_path / "run")
    function = {"model": model} if callable(model) else {}
    other_seed = lab.run(model, until=10, seed=9, inject=[fault], faults=False).digest
    for stored in tmp_path / "run", pickle.loads(pickle.dumps(run)):
        assert lab.reproduce(stored, **function).identical
        assert lab.replay(stored, seed=9, **function).digest == other_seed
        assert lab.impact(stored, **function).frame["kind"].to_list() == ["latency"]


def test_only_runs_with_changes_get_the_new_format(tmp_path):
    for name, options, version in ("plain", {}, 1), ("changed", {"faults": False}, 4):
        run = lab.run(store(OUTAGE), **options)
        run.facts = replace(run.facts, followed=())  # that has a later format still
        run.save(tmp_path / name)
        manifest = json.loads((tmp_path / name / "manifest.json").read_text())
        assert manifest["format_version"] == version


def test_fault_that_cannot_be_stored_is_replayed_only_in_its_process(tmp_path):
    run = lab.run(store(), inject=[fl.Latency(service="db", start=5, delay=stats.expon(scale=0.1))])
    assert injected(lab.replay(run, seed=3)) == [("latency", "db")]
    run.save(tmp_path / "run")
    with pytest.raises(InvalidRecording, match="Latency"):
        lab.replay(tmp_path / "run", seed=3)


@pytest.mark.parametrize(
    "fault",
    [
        *ADDED,
        Jam(service='it\'s "odd"\n', factor=2.5),
        fl.Crash(service="db", down_for="1m", state="durable"),
        fl.Latency(delay=fl.empirical([0.25]), start=1e-7),
        fl.Reset(after=fl.lognormal("15ms", 0.5), duration=1e22),
    ],
    ids=repr,
)
def test_code_of_a_fault_restores_it(fault):
    assert from_code(as_code(fault)) == fault


NUMBERS = [1, 1.0, np.float32(1), np.float64(1), np.int64(1), Decimal(1), Fraction(1)]
LENGTHS = [*NUMBERS, "1s", timedelta(seconds=1), pd.Timedelta("1s"), np.timedelta64(1, "s")]
FIELDS = [
    (fl.SlowDown, "db", "factor", NUMBERS),
    (fl.ErrorRate, "db", "rate", NUMBERS),
    (fl.CapacityLoss, "db", "share", NUMBERS),
    (fl.LoadStep, "web", "factor", NUMBERS),
    (fl.Hang, "db", "probability", NUMBERS),  # 1 equals the default, but is recorded differently
    (fl.Latency, "db", "delay", [*LENGTHS, *map(fl.exponential, LENGTHS), fl.empirical([1.0, 2])]),
    (fl.Reset, "db", "after", LENGTHS),
    (fl.LostResponse, "db", "detect_after", LENGTHS),
    (Labelled, "db", "extra", [*LENGTHS, [np.int8(1), 2.0], {"a": (Decimal("0.10"),)}]),
]


@pytest.mark.parametrize(("kind", "service", "field", "values"), FIELDS)
def test_saved_faults_reproduce_whatever_their_numbers_types(
    kind, service, field, values, tmp_path
):
    faults = [
        kind(service=np.str_(service), start=1.0 + n / 8, duration="100ms", **{field: value})
        for n, value in enumerate(values)
    ]
    run = lab.run(office, until=5, inject=faults, faults=False)
    assert len(injected(run)) == len(values)
    run.save(tmp_path / "run")
    assert lab.run(tmp_path / "run", office).digest == run.digest


def test_saved_sweep_reproduces_a_whole_float(tmp_path):
    crash = fl.Crash(service="db", start=2, down_for=2.0)
    swept = lab.sweep(office, seeds=1, until=6, inject=[crash], out=tmp_path, **QUIET)
    assert lab.load(tmp_path, office).recording(0).digest == swept.frame["digest"].item()


@pytest.mark.parametrize(
    "text",
    [
        *["print('x')", "Pause(start=len('a'))", "Pause(1)", "Pause(", "3", "Exponential(mean=1)"],
        *["Pause(start=np.load('a'))", "Pause(start=Decimal('a'))", "Pause(start=Fraction('1'))"],
    ],
)
def test_other_code_is_not_a_fault(text):
    assert from_code(text) is None


def test_sweep_search_and_gate_take_the_changes():
    options = {"until": 10, "inject": iter([PAUSE]), "faults": False, **QUIET}
    results = lab.sweep(office, seeds=[1], **options)
    assert results.frame["digest"].item() == truth(own=False, written=[PAUSE]).digest
    replayed = lab.replay(results, inject=ADDED[1:])
    assert replayed.frame["digest"].item() == truth(own=False, written=ADDED).digest
    assert "Crash(" in lab.compare(results, replayed).headline

    limits = {"at_most": {"web.max": 1, "web.error_rate": "5%"}, "until": 10, **QUIET}
    assert lab.gate(office, seeds=1, faults=False, **limits)
    assert not lab.gate(office, seeds=1, **limits)
    failed = lab.gate(office, seeds=1, faults=False, inject=iter([PAUSE]), **limits)
    assert not failed
    assert f"faults=False, inject=[{as_code(PAUSE)}]" in str(failed)
    search = "services.db.concurrency", [4]
    assert lab.find(store(OUTAGE), *search, max_runs=40, faults=False, **limits)
    assert not lab.find(store(), *search, max_runs=40, inject=[PAUSE], **limits)


@pytest.mark.parametrize("model", [office, store(OUTAGE)], ids=["function", "scenario"])
def test_resumed_sweep_reuses_only_runs_with_the_same_faults(model, tmp_path):
    def swept(**options):
        return lab.sweep(model, seeds=1, until=10, out=tmp_path, **options, **QUIET)

    longer = fl.Pause(service="db", start=6, duration=3)
    changes = [{}, {"faults": False}, {"inject": [PAUSE]}, {"inject": [longer]}]
    assert [swept(**each).resumed for each in changes * 2] == [0] * 4 + [1] * 4
    loaded = lab.load(tmp_path, model if callable(model) else None)
    assert lab.percentiles(loaded, stream="web").frame["p99"].item() > 2  # it reruns the pause
    assert json.loads((tmp_path / "last_results.json").read_text())["format_version"] == 3


def test_comparison_and_summary_name_the_changes():
    run = lab.run(office, until=10)
    changed = lab.replay(run, inject=[PAUSE], faults=False)
    assert f"`faults=False`, `{as_code(PAUSE)}` added" in lab.compare(run, changed).headline
    assert f"`faults=True`, `{as_code(PAUSE)}` removed" in lab.compare(changed, run).headline
    assert "faults=False, inject=[Pause(" in changed._repr_html_()


def test_what_if_is_not_one_of_the_faults():
    doubled = store(OUTAGE) | {"what_if": {"load": 2}}
    assert injected(lab.run(doubled, faults=False)) == [("load_step", "web")]
    swept = lab.sweep(doubled, seeds=1, faults=False, **QUIET)
    assert injected(swept.recording(0)) == [("load_step", "web")]


def test_function_that_runs_its_simulation_gets_the_changes():
    def self_contained(seed=1):
        sim = office(seed)
        sim.run(until=10)
        return sim

    run = lab.run(self_contained, inject=[PAUSE], faults=False)
    assert run.digest == truth(own=False, written=[PAUSE]).digest


def test_faults_that_a_function_passes_to_lab_are_its_own(tmp_path):
    def paused(seed=1):
        return lab.build(office, seed=seed, faults=False, inject=[PAUSE])

    crash = ADDED[1]
    assert injected(lab.run(paused, until=10, inject=[crash])) == [
        ("pause", "db"),
        ("crash", "ada"),
    ]
    assert injected(lab.run(paused, until=10, inject=[crash], faults=False)) == [("crash", "ada")]
    lab.run(paused, until=10).save(tmp_path / "run")
    assert lab.reproduce(tmp_path / "run", paused).identical


def test_left_out_fault_is_not_reported_as_too_late():
    assert lab.run(store(OUTAGE), until=1).facts.cautions
    assert not lab.run(store(OUTAGE), until=1, faults=False).facts.cautions


def test_injected_fault_may_lie_in_the_warm_up():
    options = {"seeds": 1, "warm_up": 9, "at_least": {"success": 0.9}, **QUIET}
    assert not [
        each for each in lab.gate(store(), inject=[PAUSE], **options).cautions if "pause" in each
    ]
    with pytest.warns(UserWarning, match="outage"):
        lab.gate(store(OUTAGE), inject=[PAUSE], **options)


def namesakes(seed=1, *, is_scaled=False):
    sim = fl.Simulation(seed)
    app = fl.ReplicaSet(
        sim, "app", lambda name: fl.Backend(sim, name, service_time=0.1), replicas=2
    )
    if is_scaled:
        fl.Autoscaler(sim, "scaler", app, target=0.5, maximum=4)
    fl.Queue(sim, "jobs")
    network = Network(sim)
    AgentRegistry(sim, network=network).register("jobs")
    network.mailbox("inbox")
    return sim


@pytest.mark.parametrize(
    ("fault", "struck"),
    [
        (fl.Crash(service="app"), ["app"]),
        (fl.Pause(service="app"), ["app-1", "app-2"]),
        (fl.Pause(service="jobs"), ["jobs"]),
        (fl.Crash(service="jobs (queue)"), ["jobs"]),
        (fl.Partition(service="inbox"), ["inbox"]),
        (fl.Partition(service="jobs <-> inbox"), ["inbox -> jobs", "jobs -> inbox"]),
    ],
)
def test_names_of_targets(fault, struck):
    assert sorted(lab.run(namesakes, until=1, inject=[fault]).faults["service"]) == struck


@pytest.mark.parametrize(
    ("fault", "choices"),
    [
        (fl.Pause(service="ap-1"), "'app-1', 'app-2', 'jobs'."),
        (fl.Pause(), "'app-1', 'app-2', 'jobs'."),
        (fl.Duplication(service="app"), "only these faults: crash.* 'inbox'"),
        (fl.Crash(service="jobs"), r"'jobs \(queue\)', 'jobs \(agent\)'."),
        (fl.Partition(service="jobs -> nobody"), "'inbox'"),
        (fl.CacheFlush(service="app-1"), "Nothing in the model"),
    ],
)
def test_wrong_target_is_refused_with_the_choices(fault, choices):
    options = {"until": 1, "inject": [fault], "overrides": {"is_scaled": True}}
    with pytest.raises(ValueError, match=choices):
        lab.run(namesakes, **options)
    with pytest.raises(ValueError, match=choices):
        lab.sweep(namesakes, seeds=2, **options, **QUIET)


def test_own_parameter_is_not_mistaken_for_the_keyword():
    def switched(seed=1, *, faults=True):
        return office(seed, own=faults)

    with pytest.raises(TypeError, match="overrides="):
        lab.run(switched, until=10, faults=False)
    run = lab.run(switched, until=10, overrides={"faults": False}, inject=[PAUSE])
    assert injected(run) == [("pause", "db")]


@pytest.mark.parametrize(
    "options", [{"faults": [PAUSE]}, {"inject": [fl.Pause]}, {"inject": "pause"}]
)
def test_wrong_type_is_refused(options):
    with pytest.raises(TypeError, match="inject="):
        lab.run(store(), **options)


def test_a_list_of_services_is_refused():
    with pytest.raises(TypeError, match="service="):
        fl.Crash(service=["a", "b"])


def test_model_that_cannot_take_faults_is_refused():
    with pytest.raises(ValueError, match="plain SimPy"):
        lab.run(lambda: simpy.Environment(), until=1, inject=[PAUSE])  # noqa: PLW0108
    with pytest.raises(ValueError, match="model function"):
        lab.run(office(), until=1, faults=False)
    with pytest.raises(InvalidRecording):
        lab.gate(lab.run(office(), until=1), inject=[PAUSE], at_most={"p99": 9})
