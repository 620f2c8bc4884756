"""A colleague opens a saved run or sweep, with or without its function."""

import json
import shutil
from datetime import timedelta
from functools import partial

import pytest

from foundation_lab import Simulation, lab, reporting
from foundation_lab.errors import InvalidFile, InvalidRecording, SimulationFailed
from foundation_lab.reporting import views
from tests.experiments.harness.models import sweep_here
from tests.handed_over import KEY, MODEL, received, write_model

HERE = {"workers": 0, "progress": False}

OF_MODELS = {
    "run": lambda model, **given: lab.run(model, **given).digest,
    "aggregate": lambda model, **given: lab.aggregate(model, **given).digest,
    "sweep": lambda model, **given: lab.sweep(model, seeds=2, **HERE, **given).digest,
    "gate": lambda model, **given: str(
        lab.gate(model, seeds=2, at_most={"p99": 1, "error_rate": 0.5}, **HERE, **given)
    ),
    "find": lambda model, **given: lab.find(
        model, "rate", [2], at_most={"mean": 1}, **HERE, **given
    ).steps.rows(),
    "sensitivity": lambda model, **given: lab.sensitivity(
        model, {"rate": (2, 9)}, trajectories=2, **HERE, **given
    ).rows(),
}

OF_RECORDINGS = {
    "report": lambda run: lab.report(run, "page.html").read_bytes(),
    "plot": lambda run: lab.plot(run).to_json(),
    "investigate": lambda run: str(lab.investigate(run)),
    "learn": lambda run: lab.learn(run).scenario(),
    "backtest": lambda run: lab.backtest(run, []).until,
    "feed_events": lambda run: lab.feed_events(run, handlers={"all": ("**", id)}).delivered,
    "summarise": reporting.summarise,
    "export": lambda run: sorted(reporting.export(run, "out", "csv", force=True).iterdir()),
    "compare": lambda run: str(lab.compare(run, run)),
    "explore": views.explore,
    "playback": views.playback,
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    with received(tmp_path_factory.mktemp("received")) as filled:
        yield filled


@pytest.fixture
def shop(folder):
    return f"{folder / 'shop_file.py'}:shop"


@pytest.mark.parametrize("verb", OF_MODELS.values(), ids=OF_MODELS)
def test_loaded_run_stands_for_its_function_only_if_that_is_supplied(folder, shop, verb):
    run = lab.load(folder / "monday", model=shop)
    assert verb(run) == verb(shop, until=6, overrides={"tills": 3})
    with pytest.raises(InvalidRecording, match=r"lab.load\(folder, model=shop\)"):
        verb(folder / "monday")


@pytest.mark.parametrize("verb", OF_RECORDINGS.values(), ids=OF_RECORDINGS)
def test_verb_takes_a_folder_and_runs_no_code(folder, verb, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert verb(str(folder / "monday")) == verb(lab.read(folder / "monday"))
    assert "building" not in capsys.readouterr().out


def test_verbs_that_repeat_a_run_take_its_function(folder, shop):
    saved, original = folder / "monday", lab.run(shop, until=6, overrides={"tills": 3})
    assert lab.reproduce(saved, shop).identical
    assert lab.impact(saved, shop).frame.equals(lab.impact(original).frame)
    replay = lab.run(saved, model=shop, overrides={"rate": 30})
    assert replay.digest == lab.run(original, overrides={"rate": 30}).digest


def test_run_shows_its_parameters_everywhere(folder, tmp_path):
    run = lab.load(folder / "monday")
    assert run.parameters == {"tills": 3, "rate": 7, "api_key": ""}
    page = lab.report(run, tmp_path / "page.html", appendix=False).read_text("utf-8")
    for shown in (str(run), run._repr_html_(), page):
        assert "shop(tills=3, rate=7, " in shown
    changes = {"services.db.concurrency": 9}
    assert changes.items() <= lab.run("first_run", until=1, overrides=changes).parameters.items()


def test_recorded_values_replace_edited_defaults(folder, tmp_path):
    edited = write_model(
        tmp_path, MODEL.replace("seed=1, tills=2, rate=7", "seed=2, tills=1, rate=9")
    )
    assert lab.reproduce(folder / "monday", edited).identical


def test_function_that_gives_other_events_is_named(folder, tmp_path):
    saved, edited = folder / "monday", write_model(tmp_path, seconds=0.2)
    assert not lab.reproduce(saved, edited).identical
    with pytest.warns(UserWarning, match="shop produces different events"):
        lab.load(saved, edited)
    with pytest.warns(UserWarning, match="The model has changed since .*: shop"):
        lab.run(saved, model=edited, overrides={"rate": 3})
    with pytest.warns(UserWarning, match="shop changed after the run"):
        lab.impact(saved, edited)


@pytest.mark.parametrize("value", [object(), f"postgres://app:{KEY}@db/app", "long " * 50])
def test_argument_that_was_not_stored_is_asked_for(tmp_path, value):
    def model(seed=1, target=None):
        return Simulation(seed)

    saved = lab.run(model, until=1, overrides={"target": value}).save(tmp_path / "run")
    with pytest.raises(InvalidRecording, match=r"partial\(model, target=\.\.\.\)"):
        lab.reproduce(saved, model)
    assert lab.reproduce(saved, partial(model, target=value)).identical
    assert lab.run(saved, model=model, overrides={"target": value}).facts.until == 1


def test_expression_in_a_manifest_is_not_evaluated(folder, shop, tmp_path):
    manifest = shutil.copytree(folder / "monday", tmp_path / "run") / "manifest.json"
    content = json.loads(manifest.read_bytes())
    content["facts"]["function"]["literals"]["tills"] = "len('abc')"
    manifest.write_text(json.dumps(content), encoding="utf-8")
    with pytest.raises(InvalidRecording, match="Pass the missing values"):
        lab.reproduce(manifest.parent, shop)


def test_options_that_cannot_act_are_refused(folder, shop):
    with pytest.raises(InvalidFile, match=r"Recording\.between"):
        lab.read(folder / "monday", start=2)
    with pytest.raises(InvalidRecording, match="created from a scenario"):
        lab.reproduce(lab.run("first_run", until=1), shop)
    with pytest.raises(TypeError, match=r"overrides=\{'model'"):
        lab.run(shop, model="large")


# -- Sweeps ----------------------------------------------------------------------------------------


def waits(seed, size):
    return {"wait": [seed, 2.5], "ratio": seed / 3}


SWEEPS = {
    "function": lambda shop: {
        "model": shop,
        "vary": {"tills": [1, 2], "api_key": ["a", "b"]},
        "until": 4,
        "at_most": {"p99": 0.2},
    },
    "variants": lambda _: {
        "model": "retry_storm",
        "variants": ["two_attempts"],
        "until": 2,
        "keep": "events",
    },
    "objects": lambda _: {"model": waits, "vary": {"size": [(1, 2), max, None]}},
    "times": lambda _: {
        "model": waits,
        "vary": {"size": [timedelta(seconds=1), timedelta(seconds=9)]},
        "precision": 0.01,
        "max_seeds": 3,
    },
    "learned": lambda _: {"model": lab.learn(lab.run("first_run", until=2))},
}


@pytest.mark.filterwarnings("ignore:A value of api_key looks like a secret")
@pytest.mark.parametrize("options", SWEEPS.values(), ids=SWEEPS)
def test_saved_sweep_has_the_same_tables_and_page(shop, options, tmp_path):
    results = lab.sweep(**options(shop), seeds=2, out=tmp_path / "out", **HERE)
    loaded = lab.load(lab.read(tmp_path / "out").save(tmp_path / "copy"))
    assert (loaded.digest, repr(loaded)) == (results.digest, repr(results))
    assert loaded.summary().equals(results.summary())
    page = lab.report(results, tmp_path / "page.html").read_bytes()
    assert lab.report(tmp_path / "copy", tmp_path / "page.html").read_bytes() == page


def test_saved_sweep_repeats_a_run_only_with_its_function(folder, shop, tmp_path):
    results = lab.load(folder / "tills")
    assert results.parameters == {"tills": [1, 2], "rate": 7, "api_key": ""}
    assert "<code>rate=7</code>" in lab.report(results, tmp_path / "page.html").read_text("utf-8")
    assert lab.plot(folder / "tills").to_json() == results.plot().to_json()
    with pytest.raises(InvalidRecording, match="model=shop"):
        results.recording(1)
    assert lab.load(folder / "tills", shop).recording(1).digest == results.frame["digest"][1]
    with pytest.raises(FileExistsError, match="force=True"):
        results.save(folder / "tills")


def test_folder_of_an_earlier_version_gives_its_last_sweep(tmp_path):
    sweep_here(lambda seed, size: seed * size, {"size": [1, 2, 3]}, seeds=3, out=tmp_path)
    last = sweep_here(lambda seed, size: seed + size, {"size": [1, 2]}, seeds=2, out=tmp_path)
    (tmp_path / "last_results.json").unlink()
    assert lab.load(tmp_path).frame.equals(last.frame)
    (tmp_path / "results.parquet").unlink()
    with pytest.raises(InvalidFile, match="the sweep has not finished"):
        lab.load(tmp_path)


@pytest.mark.parametrize(
    ("text", "reason"),
    [('{"format_version": 4}', "Upgrade"), ('{"form', "not readable"), ("[]", "not readable")],
)
def test_unreadable_results_are_refused(folder, tmp_path, text, reason):
    copy = shutil.copytree(folder / "tills", tmp_path / "copy")
    (copy / "last_results.json").write_text(text, encoding="utf-8")
    with pytest.raises(InvalidFile, match=reason):
        lab.load(copy)


# -- Unusual runs ----------------------------------------------------------------------------------


def ticks(seed=1, api_key=None, keep="events"):
    sim = Simulation(seed, keep=keep)
    for time in (1, 3):
        sim.call_at(time, lambda: sim.telemetry.emit("shop.tick", luck=sim.stream("luck").random()))
    if api_key:
        sim.call_at(2, lambda: {}[api_key])
    return sim


def test_run_that_was_made_by_hand_is_repeated_with_its_seed_and_its_end():
    sim = ticks(seed=5)
    sim.run(until=2)
    assert lab.reproduce(sim.recording, ticks).identical


def test_failed_run_is_repeated_up_to_its_failure(tmp_path):
    failing = partial(ticks, api_key=KEY)
    with pytest.raises(SimulationFailed) as caught:
        lab.run(failing, until=5)
    assert KEY not in caught.value.recording.facts.error
    assert lab.reproduce(caught.value.recording.save(tmp_path / "run"), failing).identical


def test_failed_aggregates_have_their_arguments_but_no_secret():
    with pytest.raises(SimulationFailed) as caught:
        lab.aggregate(partial(ticks, api_key=KEY, keep="aggregates"), until=5)
    facts = caught.value.aggregates.facts
    assert facts.function.values == {"keep": "aggregates"}
    assert KEY not in facts.error
    assert len(caught.value.args) == 1


def test_default_that_was_not_stored_is_not_asked_for(tmp_path):
    def model(seed=1, build=ticks):
        return build(seed)

    assert lab.reproduce(lab.run(model, until=2).save(tmp_path / "run"), model).identical
