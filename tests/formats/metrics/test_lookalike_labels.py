"""Labels that differ only invisibly stay separate series, with a warning."""

import json

import pytest

from foundation_lab import formats
from tests.formats.samples import attributes

TIME = 1_772_323_200


def table(label, values):
    return f"time,{label},cpu\n" + "".join(f"{TIME},{value},1\n" for value in values)


def exposition(label, values):
    return "# TYPE cpu gauge\n" + "".join(f'cpu{{{label}="{v}"}} 1 {TIME}000\n' for v in values)


def prometheus(label, values):
    result = [{"metric": {"__name__": "cpu", label: v}, "values": [[TIME, "1"]]} for v in values]
    return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": result}})


def otlp(label, values):
    point = {"timeUnixNano": str(TIME * 10**9), "asDouble": 1}
    points = [point | {"attributes": attributes({label: value})} for value in values]
    metrics = [{"name": "cpu", "gauge": {"dataPoints": points}}]
    return json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]})


WRITERS = {"m.csv": table, "m.prom": exposition, "m.json": prometheus, "otlp.json": otlp}


def read(path, values, label="host"):
    path.write_text(WRITERS[path.name](label, values), encoding="utf-8")
    return formats.read(path)


@pytest.mark.parametrize("file", WRITERS)
@pytest.mark.parametrize(
    "odd", ["é\xa01", "é\u202f1", "é 1\u200b", "\ufeffé 1", "é\xad 1", "é 1\ufe0f", "e\u0301 1"]
)
def test_lookalike_label_is_reported_with_its_file_and_escaped_value(tmp_path, file, odd):
    with pytest.warns(UserWarning, match=file):
        run = read(tmp_path / file, [odd, "é 1"])
    (doubt,) = run.facts.doubts
    assert ascii(odd) in doubt
    assert file.endswith("json") or "line 2" in doubt
    assert run.frame("metric.sample")["labels"].n_unique() == 2


def test_visibly_different_labels_give_no_warning(tmp_path):
    assert not read(tmp_path / "m.csv", ["a\xa01", "a\xa02", "a1", "A1", "á1", "a¹"]).facts.doubts


@pytest.mark.parametrize(("label", "value"), [("token", "hunter2"), ("db", "pg://u:hunter2@db/a")])
def test_warning_shows_no_secret(tmp_path, label, value):
    with pytest.warns(UserWarning, match=label) as caught:
        read(tmp_path / "m.prom", [value, value + "\u200b"], label)
    assert "hunter2" not in str(caught[0].message)
