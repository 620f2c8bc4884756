"""Metrics of OpenTelemetry and Prometheus as series."""

import json
import math

import pytest

from foundation_lab import formats
from foundation_lab.alerting import query
from foundation_lab.recording.recording import Recording
from tests.formats.samples import MS, NOON, attributes, of_service, write_lines


def points(*values):
    return [
        {
            "timeUnixNano": str(NOON + place * 1000 * MS),
            "attributes": attributes({"code": "200"}),
            **value,
        }
        for place, value in enumerate(values)
    ]


def read_metric(tmp_path, **metric):
    line = {"resourceMetrics": [of_service("shop", metrics=[metric])]}
    return formats.ImportedSeries(formats.read(write_lines(tmp_path / "m.jsonl", line)))


def test_gauge_is_found_by_both_of_its_names(tmp_path):
    data = {"dataPoints": points({"asDouble": 1.5}, {"asInt": "4"})}
    source = read_metric(tmp_path, name="queue.depth", gauge=data)
    assert source.names == ["queue.depth"]
    (series,) = source.select("queue_depth", 0, 10)
    assert (series.name, series.times, series.values) == ("queue.depth", [0, 1], [1.5, 4])
    assert series.labels == {"code": "200", "job": "shop", "service": "shop"}
    assert [each.values for each in source.select("queue.depth", 0.5, 10)] == [[4]]


def test_changes_become_totals(tmp_path):
    data = {
        "aggregationTemporality": 1,
        "isMonotonic": True,
        "dataPoints": points({"asInt": "3"}, {"asInt": "2"}),
    }
    (series,) = read_metric(tmp_path, name="requests", sum=data).select("requests", 0, 10)
    assert series.values == [3, 5]


def test_histogram_has_the_series_of_prometheus(tmp_path):
    point = {"count": "6", "sum": 2.5, "bucketCounts": ["1", "3", "2"], "explicitBounds": [0.1, 1]}
    data = {"aggregationTemporality": 2, "dataPoints": points(point)}
    source = read_metric(tmp_path, name="latency", histogram=data)
    buckets = {each.labels["le"]: each.values for each in source.select("latency_bucket", 0, 1)}
    assert buckets == {"0.1": [1], "1": [4], "+Inf": [6]}
    assert [each.values for each in source.select("latency_sum", 0, 1)] == [[2.5]]
    assert [each.values for each in source.select("latency_count", 0, 1)] == [[6]]


def answer(*series):
    return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": series}})


def test_range_query_of_prometheus_is_read(tmp_path):
    path = tmp_path / "range.json"
    up = {"__name__": "up", "job": "shop"}
    path.write_text(
        answer(
            {"metric": up, "values": [[1_772_452_800, "1"], [1_772_452_815.5, "0"]]},
            {"metric": {}, "values": [[1_772_452_800, "NaN"], [1_772_452_815, "+Inf"]]},
        ),
        encoding="utf-8",
    )
    recording = formats.read(path)
    recording.save(tmp_path / "saved")
    source = formats.ImportedSeries(Recording.load(tmp_path / "saved"))
    (series,) = source.select("up", 0, 60)
    assert (series.labels, series.times, series.values) == ({"job": "shop"}, [0, 15.5], [1, 0])
    (unnamed,) = source.select("value", 0, 60)
    assert math.isnan(unnamed.values[0])
    assert unnamed.values[1] == math.inf


@pytest.mark.parametrize("wrong", [["x"], ["NaN", "1"], [1_772_452_800_000, "1"]])
def test_wrong_value_of_prometheus_is_reported(tmp_path, wrong):
    path = tmp_path / "range.json"
    path.write_text(answer({"metric": {"__name__": "up"}, "values": [[1, "1"], wrong, [3, "0"]]}))
    with pytest.warns(formats.NotAllRead, match="series 1, value 2"):
        recording = formats.read(path)
    (series,) = formats.ImportedSeries(recording).select("up", 0, 10)
    assert series.values == [1, 0]


def test_recording_without_metrics_has_no_series():
    assert formats.ImportedSeries(Recording([], facts=None)).names == []


@pytest.mark.parametrize(
    ("name", "unit", "kind", "translated"),
    [
        ("orders.total.placed", "{order}", "sum", "orders_placed_total"),
        ("http.sent", "By", "sum", "http_sent_bytes_total"),
        ("cpu.seconds", "s", "sum", "cpu_seconds_total"),
        ("cpu.use", "1", "gauge", "cpu_use_ratio"),
        ("disk.io", "MiBy/s", "gauge", "disk_io_mebibytes_per_second"),
    ],
)
def test_metric_has_the_name_of_prometheus(tmp_path, name, unit, kind, translated):
    data = {"isMonotonic": kind == "sum", "dataPoints": points({"asInt": 3})}
    source = read_metric(tmp_path, name=name, unit=unit, **{kind: data})
    assert query(f'{translated}{{job="shop"}}', source, until=0)["value"].to_list() == [3]


def test_attribute_is_one_label_with_two_names(tmp_path):
    routes = ({"asInt": 3, "attributes": attributes({"http.route": each})} for each in "ab")
    source = read_metric(tmp_path, name="open", gauge={"dataPoints": points(*routes)})
    assert query("sum without (http_route) (open)", source, until=60)["value"][-1] == 6
    labels = next(source.select("open", 0, 0)).labels
    assert labels["http.route"] == labels.get("http.route") == dict(labels)["http_route"] == "a"


def test_stale_series_ends_at_once_also_after_saving(tmp_path):
    read_metric(tmp_path, name="up", gauge={"dataPoints": points({"asInt": 1}, {"flags": 1})})
    saved = formats.read(tmp_path / "m.jsonl").save(tmp_path / "saved")
    source = formats.ImportedSeries(Recording.load(saved))
    assert query("up", source, until=120)["time"].to_list() == [0]


def test_histogram_without_a_count_keeps_all_digits_of_its_bounds(tmp_path):
    point = {"bucketCounts": [0, 0, 0], "explicitBounds": [1e-5, 1048576]}
    source = read_metric(tmp_path, name="size", histogram={"dataPoints": points(point)})
    assert [each.labels["le"] for each in source.select("size_bucket", 0, 1)] == [
        "0.00001",
        "1048576",
        "+Inf",
    ]
    assert next(source.select("size_count", 0, 1)).values == [0]


def test_native_histograms_are_listed_beside_other_answers(tmp_path):
    plain = answer({"metric": {}, "values": [[1, "1"]]})
    native = answer({"metric": {}, "histograms": [[1, {}], [2, {}]]})
    with pytest.warns(formats.NotAllRead, match="items: 2 .*line 2, series 1: .* native histogram"):
        assert len(formats.read(write_lines(tmp_path / "m", plain, native))) == 1


def test_summary_has_quantiles_sum_and_count(tmp_path):
    quantiles = [{"value": 0.1}, {"quantile": 0.99, "value": 2.5}, {"quantile": 0.5}]
    data = {"dataPoints": points({"count": 4, "quantileValues": quantiles})}
    source = read_metric(tmp_path, name="wait", summary=data)
    found = {each.labels["quantile"]: each.values for each in source.select("wait", 0, 0)}
    assert found == {"0": [0.1], "0.99": [2.5], "0.5": [0]}
    assert [next(source.select(f"wait_{each}", 0, 0)).values for each in ("sum", "count")] == [
        [0],
        [4],
    ]


def test_histogram_without_buckets_has_only_its_count(tmp_path):
    data = {"dataPoints": points({"count": 3, "explicitBounds": [1]})}
    source = read_metric(tmp_path, name="wait", histogram=data)
    assert source.names == ["wait_bucket", "wait_count"]
    assert [(each.labels["le"], each.values) for each in source.select("wait_bucket", 0, 0)] == [
        ("+Inf", [3])
    ]


def test_zero_is_a_value_and_a_point_without_one_is_not(tmp_path):
    source = read_metric(tmp_path, name="open", gauge={"dataPoints": points({"asInt": 0}, {})})
    assert next(source.select("open", 0, 9)).values == [0]


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        (
            {"name": "a", "exponentialHistogram": {}},
            "a: expected a gauge, sum, histogram or summary",
        ),
        ({"gauge": {"dataPoints": points({"asInt": 1})}}, "unnamed metric: expected a gauge"),
        (
            {"name": "a", "gauge": {"dataPoints": [{"asInt": 1}]}},
            "a: a data point has no timestamp",
        ),
    ],
)
def test_metric_that_cannot_be_read_is_reported(tmp_path, wrong, reason):
    right = {"name": "up", "gauge": {"dataPoints": points({"asInt": 1})}}
    line = {"resourceMetrics": [of_service("shop", metrics=[right, wrong])]}
    with pytest.warns(formats.NotAllRead, match=f"line 1, metric 2: {reason}"):
        assert len(formats.read(write_lines(tmp_path / "m", line))) == 1


def test_namespace_and_instance_of_a_service_are_labels(tmp_path):
    point = {"asInt": 1, "attributes": attributes({"a.b": "x", "a_b": "y", "2fa": True})}
    own = of_service("shop", metrics=[{"name": "up", "gauge": {"dataPoints": points(point)}}])
    own["resource"]["attributes"] += attributes(
        {"service.namespace": "eu", "service.instance.id": "7"}
    )
    source = formats.ImportedSeries(
        formats.read(write_lines(tmp_path / "m", {"resourceMetrics": [own]}))
    )
    assert next(source.select("up", 0, 0)).labels == {
        "job": "eu/shop",
        "instance": "7",
        "service": "shop",
        "a_b": "x;y",
        "key_2fa": "true",
    }


def test_times_of_prometheus_keep_their_milliseconds(tmp_path):
    path = write_lines(tmp_path / "a", answer({"metric": {}, "values": [[10.001, "1"], [11, "2"]]}))
    recording = formats.read(path)
    assert recording.facts.start == "1970-01-01T00:00:10.001000+00:00"
    assert recording.frame("metric.sample")["time"].to_list() == [0, 0.999]
