"""The text formats of Prometheus, and what promtool and VictoriaMetrics write."""

import math

import pytest
from prometheus_client import CollectorRegistry, Histogram, generate_latest
from prometheus_client.openmetrics.exposition import generate_latest as generate_open_metrics

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.metrics.answers import T0, markers, notes, samples, series
from tests.formats.samples import write_lines

UP = {"__name__": "up", "job": "a"}
OUTPUTS = {
    "federate": [
        "# TYPE up untyped",
        f'up{{job="a"}} 1 {T0}000',
        f'up{{job="a",}} 0.5 {T0 + 15}500',
    ],
    "OpenMetrics": [
        f'up{{job="a"}} 1 {T0}',
        f'up{{job="a"}} 5e-1 {T0 + 15}.5 # {{id="b"}} 3 4',
        "# EOF",
    ],
    "part of OpenMetrics": [f'up{{job="a"}} 1 {T0}', f'up{{job="a"}} .5 {T0 + 15}.5'],
    "dump": [
        f'{{__name__="up", job="a"}} 1 {T0}000',
        f'{{__name__="up", job="a"}} 0.5 {T0 + 15}500',
    ],
    "query range": ['up{job="a"} =>', f"1 @[{T0}]", f"0.5 @[{T0 + 15}.5]"],
    "query instant": [f'up{{job="a"}} => 1 @[{T0}]', f'up{{job="a"}} => 0.5 @[{T0 + 15}.5]'],
    "query range in JSON": [[series("up", [(0, 1), (15.5, 0.5)], job="a")]],
    "query instant in JSON": [
        [{"metric": UP, "value": [T0 + t, v]}] for t, v in ((0, "1"), (15.5, "0.5"))
    ],
    "export": [{"metric": UP, "values": [1, 0.5], "timestamps": [T0 * 1000, T0 * 1000 + 15_500]}],
}


@pytest.fixture
def read(tmp_path):
    return lambda *lines: formats.read(write_lines(tmp_path / "saved", *lines))


@pytest.mark.parametrize("tool", OUTPUTS)
def test_output_has_the_same_samples(read, tool):
    recording = read(*OUTPUTS[tool])
    assert recording.facts.start == "2026-03-02T12:00:00+00:00"
    assert samples(recording) == [(0, "up", {"job": "a"}, 1), (15.5, "up", {"job": "a"}, 0.5)]


@pytest.mark.parametrize("generate", [generate_latest, generate_open_metrics], ids=["text", "open"])
def test_scrape_of_the_client_library_has_its_samples(read, generate):
    registry = CollectorRegistry()
    histogram = Histogram("wait", "Help.", ["path"], buckets=[0.5], registry=registry)
    histogram.labels('a "b",\\n\n} # é').observe(0.25, {"trace_id": "1"})
    recording = read(generate(registry).decode())
    own = [sample for family in registry.collect() for sample in family.samples]
    assert samples(recording) == [(0, each.name, each.labels, each.value) for each in own]
    assert recording.facts.start is None
    assert "one scrape without a time" in notes(recording)


def test_special_values_and_quoted_names_are_read(read):
    recording = read('{"cpu.use","a.b"="c",d=""} -Inf', 'b{a="x"} +Inf', "c NaN")
    assert samples(recording) == [
        (0, "cpu.use", {"a.b": "c"}, -math.inf),
        (0, "b", {"a": "x"}, math.inf),
        (0, "c", {}, None),
    ]


@pytest.mark.parametrize(("last", "seconds"), [("# EOF", 2000), ("", 2)])
def test_small_times_have_the_unit_of_the_format(read, last, seconds):
    assert samples(read("a_b 1 0", "a_b 1 2000", last))[1][0] == seconds


def test_sample_without_a_time_gets_the_latest(read):
    recording = read(f"a_b 1 {T0}000", f"a_b 2 {T0 + 5}000", "c 3")
    assert samples(recording)[2] == (5, "c", {}, 3)
    assert ("samples without a time, which were given the latest time in the file: 1") in notes(
        recording
    )


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ('up{job="a} 1', "expected a metric sample"),
        ("up 2", "duplicate sample of up without a timestamp"),
        (f"down 1 {T0}000000000", f"timestamp {T0}000000000 is not in seconds or milliseconds"),
    ],
)
def test_wrong_line_is_reported(read, line, reason):
    with pytest.warns(formats.NotAllRead, match=f"line 4: {reason}"):
        recording = read("# TYPE up gauge", "up 1", "left 5", line)
    assert [row[3] for row in samples(recording)] == [1, 5]


def test_values_below_a_damaged_series_are_not_added_to_the_one_above(read):
    with pytest.warns(formats.NotAllRead):
        recording = read("{} =>", f"1 @[{T0}]", "b{ =>", f"2 @[{T0 + 1}]")
    assert samples(recording) == [(0, "value", {}, 1)]
    assert "line 4: the value is not preceded by a series name" in recording.facts.unread[1]


def test_scrapes_of_two_targets_stay_apart(tmp_path):
    files = [write_lines(tmp_path / name, f"open_files {n}") for n, name in enumerate("ab")]
    found = [(labels, value) for _, _, labels, value in samples(formats.read(*files))]
    assert found == [({"file": str(files[0])}, 0), ({"file": str(files[1])}, 1)]


def test_list_of_words_and_numbers_is_not_a_scrape(read):
    with pytest.raises(InvalidFile, match="unknown format"):
        read("apples 3", "pears 4")


@pytest.mark.parametrize(("form", "ends"), [('{__name__="a"}', [1, 7]), ("a_b", [])])
def test_dump_has_markers_but_a_federated_series_does_not_end(read, form, ends):
    values = [1, "NaN", 1, "NaN", "NaN", 1, 1]
    lines = [f"{form} {value} {T0 + n}000" for n, value in enumerate(values)]
    recording = read(*lines, f"b 1 {T0 + 9}000")
    assert markers(recording, "a") + markers(recording, "a_b") == ends


@pytest.mark.parametrize(("stale", "infinite"), [("null", '"Infinity"'), ("NaN", "+Inf")])
def test_export_of_victoria_metrics_has_markers(read, stale, infinite):
    line = f'{{"metric":{{"__name__":"a","b":",NaN]"}},"values":[1,{stale},{infinite}],'
    recording = read(line + f'"timestamps":[{T0}000,{T0}500,{T0 + 1}000]}}')
    assert markers(recording, "a") == [0.5]
    assert samples(recording)[2] == (1, "a", {"b": ",NaN]"}, math.inf)


def test_export_with_too_few_timestamps_is_refused(read):
    with pytest.raises(InvalidFile, match="line 1: the values and timestamps differ in length"):
        read({"metric": UP, "values": [1, 2], "timestamps": [1]})


@pytest.mark.parametrize(
    "lines",
    [
        [[series(None, [(0, 7), (15, 7)])], [series(None, [(0, 2), (15, 2)])]],
        ["{} =>", f"7 @[{T0}]", "{} =>", f"2 @[{T0}]"],
    ],
)
def test_two_outputs_of_promtool_are_two_answers(read, lines):
    recording = read(*lines)
    assert {row[1::2] for row in samples(recording)} == {("saved_1", 7), ("saved_2", 2)}
