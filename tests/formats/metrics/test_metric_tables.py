"""Metrics in tables as series."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.alerting import query
from foundation_lab.errors import InvalidFile
from tests.formats.samples import write_lines

A, B = "2026-03-02 12:00:00", "2026-03-02 12:01:00"
FRAME = {
    "schema": {"name": "up", "fields": [{"type": "time"}, {"name": "Value", "labels": {"a": "b"}}]},
    "data": {"values": [[1772452800000, 1772452860000], [0.5, 2]]},
}
POINTS = [{"Timestamp": at, "Sum": value, "Maximum": 9} for at, value in ((A, 0.5), (B, 2))]
SAME_LABEL = [
    {"Id": name, "Label": "CPU", "Timestamps": [A, B], "Values": values}
    for name, values in (("m1", [7, 7]), ("m2", [0.5, 2]))
]


def unnamed(query, values, **config):
    """Return Grafana's answer to a query whose result has no name."""
    schema = {"refId": query, "fields": [{"type": "time"}, {"name": "Value", "config": config}]}
    return {"frames": [{"schema": schema, "data": {"values": [[A, B], values]}}]}


@pytest.fixture
def read(tmp_path):
    return lambda text, reader=formats.read: formats.ImportedSeries(
        reader(write_lines(tmp_path / "cpu.csv", text))
    )


@pytest.mark.parametrize(
    ("text", "expression"),
    [
        (f"timestamp,value\n{A},0.5\n{B},2", "cpu"),
        (f"timestamp,value\n{B},2\n{A},0.5", "value"),
        (f'sep=,\n"Time","up{{job=""a""}}","up{{job=""b""}}"\n{A},0.5,\n{B},2,7', 'up{job="a"}'),
        (f"Series;Time;Value\nload;{A};0,5\nfree;{A};9\nload;{B};2", "load"),
        (f"Time,p99 wait\n{A},500 ms\n{B},2 s", "p99_wait"),
        (json.dumps({"results": {"A": {"frames": [FRAME]}}}), 'up{a="b"}'),
        (json.dumps({"Label": "Errors", "Datapoints": POINTS}), 'Errors{statistic="Sum"}'),
        (json.dumps({"MetricDataResults": [{"Timestamps": [B, A], "Values": [2, 0.5]}]}), "cpu"),
        (json.dumps({"request": {}, "response": {"results": {"A": {"frames": [FRAME]}}}}), "up"),
        (json.dumps({"MetricDataResults": SAME_LABEL}), 'CPU{id="m2"}'),
        (json.dumps({"results": {"A": unnamed("A", [7, 7]), "B": unnamed("B", [0.5, 2])}}), "B"),
        (json.dumps(unnamed("A", [0.5, 2], displayNameFromDS="errors")), "errors"),
        (f"Id,m1,m2\nLabel,CPU,CPU\n{A},7,0.5\n{B},7,2", 'CPU{column="3"}'),
        ("Id\tm1\nLabel\tLoad\n21.3.2026 12:00\t0,5\n21.3.2026 12:01\t2", "Load"),
        (f"Report,CDN\n\nDistributionID,TimeBucket,Requests\nE,{A},0.5\nE,{B},2", "Requests"),
        (f"Time,free\n{A},512 MiB\n{B},2 GiB", "free / 2^30"),
        (f"Time,rate\n{A},500 req/s\n{B},2.00K req/s", "rate / 1000"),
        (f"Time,users\n{A},500 K\n{B},2 Mil", "users / 1e6"),
        (f"Time,used\n{A},0.5%\n{B},2%", "used"),
        (f"time,status,value\n{A},500,0.5\n{A},200,9\n{B},500,2", 'cpu{status="500"}'),
        (f"Id,m1\nStatusCode,Complete\nPeriod,60\nLabel,Latency\n{A},0.5\n{B},2", "Latency"),
        (
            "Timestamp,Name,95%\n1772452800,/a,0.5\n1772452800,/b,N/A\n1772452860,/a,2",
            'p95{Name="/a"}',
        ),
    ],
)
def test_rules_find_the_series_of_a_table(read, text, expression):
    values = query(expression, read(text), until=60)["value"]
    assert (values[0], values[-1]) == (0.5, 2)


def test_single_average_of_cloudwatch_is_no_summary_row(read):
    source = read(json.dumps({"Label": "Load", "Datapoints": [{"Timestamp": A, "Average": 2}]}))
    assert next(source.select("Load", 0, 0)).labels == {"statistic": "Average"}


def test_different_values_for_one_series_and_time_are_pointed_out():
    frames = (pl.DataFrame({"time": [A, B], "up": [1, last]}) for last in (1, 0))
    assert "same metric, labels and time as another: 1" in formats.read(*frames).describe()


def test_latencies_at_equal_distances_may_be_a_metric():
    frame = pl.DataFrame({"time": range(0, 150, 15), "latency_ms": 7})
    assert "use read_series" in formats.read(frame).describe()
    assert "use read_series" not in formats.read(frame[[0, 1, 3]]).describe()


def test_true_of_psql_is_no_heading(read):
    assert list(read(f"at,depth,open\n{A},1,t\n{B},2,f", formats.read_series).names) == ["depth"]


def test_any_frame_can_be_read_as_series():
    frame = pl.DataFrame({"at": [0, 60], "latency": [1.5, None], "value": [3, 4]})
    source = formats.ImportedSeries(formats.read_series(frame, name="depth"))
    found = {name: next(source.select(name, 0, 60)).values for name in source.names}
    assert found == {"depth": [3, 4], "latency": [1.5]}


@pytest.mark.parametrize(
    ("row", "reason"), [(f"{A},3", "line 2: a later row"), (f"{B},x", "line 3: 'x'")]
)
def test_values_that_are_left_out_are_listed(read, row, reason):
    with pytest.warns(formats.NotAllRead, match=reason):
        read(f"time,value\n{A},1\n{row}")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"Time,free\n{A},900 rpm\n{B},15 req/s", "line 3: .*without formatting"),
        (f"time,svc,ms\n{A},shop,250", "specify it with duration=.*read_series"),
        ('{"MetricDataResults": [{"Timestamps": [1], "Values": []}]}', "differ in length"),
        (f"Time,who\n{A},Ada", "no column contains call durations or metric values"),
    ],
)
def test_table_without_plain_numbers_is_refused(read, text, reason):
    with pytest.raises(InvalidFile, match=reason):
        read(text)


def test_incomplete_answer_of_cloudwatch_is_noted(tmp_path):
    answer = {"MetricDataResults": [SAME_LABEL[0] | {"StatusCode": "PartialData"}]}
    recording = formats.read(write_lines(tmp_path / "cpu.json", answer))
    assert "CPU may lack values (PartialData)" in str(recording)


@pytest.mark.parametrize(
    ("cell", "value"),
    [
        ("2 kB", 2e3),
        ("2 GB", 2e9),
        ("2 TB", 2e12),
        ("2 KiB", 2048),
        ("2 TiB", 2**41),
        ("2 Bil", 2e9),
    ],
)
def test_prefix_of_a_unit_scales_the_value(read, cell, value):
    assert next(read(f"Time,size\n{A},{cell}").select("size", 0, 0)).values == [value]


def test_column_is_a_label_unless_most_cells_are_numbers(read):
    source = read(f"Time,zone,code,host,load\n{A},1,5xx,10.0.0.1,3\n{B},b,2xx,10.0.0.2,4")
    assert source.names == ["load"]
    assert [each.labels["zone"] for each in source.select("load", 0, 60)] == ["1", "b"]


@pytest.mark.parametrize(
    ("heading", "name", "labels"),
    [
        ("5xx errors", "_5xx_errors", {}),
        ("{__name__=up}", "up", {}),
        ("{a.b= c }", "cpu", {"a_b": "c"}),
        ("%", "value", {}),
    ],
)
def test_heading_becomes_a_name_that_rules_can_use(read, heading, name, labels):
    source = read(f"Time,{heading}\n{A},1")
    assert [(each.name, each.labels) for each in source.select(name, 0, 0)] == [(name, labels)]


def test_percentiles_of_cloudwatch_are_statistics(read):
    point = {"Timestamp": A, "Unit": "Seconds", "ExtendedStatistics": {"p99": 2}}
    (series,) = read({"Label": "Wait", "Datapoints": [point]}).select("Wait", 0, 0)
    assert (series.labels, series.values) == ({"statistic": "p99"}, [2])


def test_metric_of_cloudwatch_with_its_own_label_has_no_id(read):
    assert next(read({"MetricDataResults": SAME_LABEL[:1]}).select("CPU", 0, 0)).labels == {}


def test_only_answer_of_grafana_is_not_named_after_its_query(read):
    assert read({"results": {"A": unnamed("A", [1, 2])}}).names == ["cpu"]


def test_ids_and_runs_are_labels():
    rows = pl.DataFrame({"time": [0, 0], "run": [1, 2], "wardId": [7, 7], "tests_run": [3, 4]})
    assert formats.read(rows).frame("metric.sample")["metric"].to_list() == ["tests_run"] * 2


def test_log_of_events_is_refused_unless_it_is_read_as_series():
    steps = [(n * 9 + k, n, event) for n in range(5) for k, event in enumerate(("in", "out"))]
    rows = pl.DataFrame(steps, ["time", "patient", "event"], orient="row")
    with pytest.raises(
        InvalidFile, match=r"event log, because its only numeric columns are ids \(patient\)"
    ):
        formats.read(rows)
    assert len(formats.read_series(rows)) == 10
    assert len(formats.read(rows.with_columns(patient=pl.col("time") % 2))) == 10


def test_pairs_of_docker_stats_are_values_and_no_labels(tmp_path):
    (path := tmp_path / "stats.csv").write_text(
        "time,Name,CPUPerc,MemUsage,NET I/O\n1780000000,web,0.5%,1.5KiB / 2MiB,1.2kB / 0B\n"
        "1780000001,web,--,-- / --,--\n",
        encoding="utf-8",
    )
    samples = formats.read(path).frame("metric.sample")
    assert dict(samples["metric", "value"].rows()) == {
        "CPUPerc": 0.5, "MemUsage": 1536, "MemUsage_limit": 2**21, "NET_in": 1200, "NET_out": 0,
    }  # fmt: skip
