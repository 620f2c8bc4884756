"""A dict or YAML text stands for a scenario file."""

import json
from datetime import UTC, datetime, timedelta
from functools import reduce
from pathlib import Path
from textwrap import indent

import numpy as np
import pytest
from ruamel.yaml import YAML

from foundation_lab import exponential, lab
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.yaml.in_memory import document_of_dict
from tests.scenario.bakery import TEXT


def data(**changes):
    return YAML(typ="safe").load(TEXT) | changes


def nested(levels, width=1):
    return reduce(lambda inner, _: [inner] * width, range(levels), 0)


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    Path("bakery.yaml").write_text(TEXT, encoding="utf-8")


FORMS = {
    "dict": data(),
    "round trip": YAML().load(TEXT),
    "JSON": json.dumps(data()),
    "tabs": indent("\n---" + TEXT, "\t"),
    "indented": indent(TEXT.strip(), "    "),
    "after the quotes": indent(TEXT, "    ").strip(),
    "like a script": TEXT + "# from bakery.py",
}


@pytest.mark.parametrize("given", FORMS.values(), ids=FORMS)
def test_each_form_equals_the_file(given):
    assert load_scenario(given) == load_scenario("bakery.yaml")
    assert lab.run(given, variant="slow").digest == lab.run("bakery", variant="slow").digest


def test_run_and_sweep_are_independent_of_their_dict():
    given = data()
    run = lab.run(given, overrides={"services.oven.concurrency": 2})
    results = lab.sweep(given, seeds=1, out="sweep")
    assert given == data()
    given["services"].clear()
    assert lab.reproduce(run.save("run")).identical
    assert lab.replay(results, until=6).frame["digest"].equals(results.frame["digest"])
    assert lab.sweep(TEXT, seeds=1, out="sweep").resumed == 1


@pytest.mark.parametrize("given", [data(), "bakery"])
def test_impact_runs_a_scenario_first(given):
    assert lab.impact(given).frame.equals(lab.impact(lab.run(TEXT)).frame)


def test_replay_does_not_take_a_dict_for_paths():
    with pytest.raises(TypeError, match="got dict"):
        lab.replay(data(), seed=1)


def test_python_values_become_their_yaml_equivalents():
    values = np.arange(2), Path("a"), timedelta(minutes=1), datetime(2026, 1, 2, tzinfo=UTC), None
    expected = '{"7": [[0, 1], "a", 60.0, "2026-01-02T00:00:00+00:00", null]}'
    assert json.dumps(document_of_dict({7: values}).data) == expected


@pytest.mark.parametrize("form", [dict, json.dumps])
def test_tables_come_from_the_working_directory_unless_overridden(form):
    def naming(file):
        Path(file).write_text("duration\n0.25\n", encoding="utf-8")
        time = {"kind": "empirical", "file": file}
        return form(data(services={"oven": {"kind": "backend", "service_time": time}}))

    inside = load_scenario(naming("times.csv"))
    assert list(inside.services["oven"].service_time.values) == [0.25]
    allowed = "services.oven.service_time.file=../times.csv"
    with pytest.raises(InvalidFile, match=f"overrides='{allowed}'"):
        load_scenario(naming("../times.csv"))
    assert load_scenario(naming("../times.csv"), overrides=[allowed]) == inside


CYCLE = {"password": "hunter2"}
CYCLE["next"] = CYCLE
REFUSED = [
    ("itself", CYCLE),
    ("64 levels", {"a": nested(63)}),
    ("100000 values", {"a": nested(9, 10)}),
    ("1 MB", {"a": ["é" * 260_000] * 2}),
    ("<text>.*1 MB", TEXT + "é" * 500_000),
    ("digits", data(seed=10**400)),
    ("surrogate", data(description="\ud800")),
    ("Duplicate", {1: 0, "1": 0}),
    ("got bool", {True: 0}),
    ("bytes", data(name=b"hunter2")),
    ("horizon.*Exponential", data(horizon=exponential(1))),
    ("url", data(notifiers={"a": {"kind": "webhook", "url": "https://example.org/hunter2"}})),
    ("mapping", "password=hunter2\nuser=ann"),
    ("<text>:4:7: seed", TEXT.replace("seed: 4", "seed: x")),
    ("<dict>: seed", data(seed=True)),
]


@pytest.mark.parametrize(("problem", "given"), REFUSED, ids=[each[0] for each in REFUSED])
def test_invalid_input_is_refused_without_its_secrets(problem, given):
    with pytest.raises(InvalidFile, match=problem) as caught:
        lab.run(given)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("use", [lab.reproduce, lambda text: lab.replay(text, seed=1)])
def test_text_in_place_of_a_recording_is_not_quoted(use):
    with pytest.raises(InvalidRecording) as caught:
        use(TEXT)
    assert "oven" not in str(caught.value)
