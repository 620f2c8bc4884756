"""Series with the same name and labels stay apart if they measure different things."""

import pytest

from foundation_lab import formats
from foundation_lab.alerting import query
from tests.formats.metrics.answers import answer, notes, samples, save, series
from tests.formats.samples import MS, NOON, attributes, write_lines


def constant(value, begin, end, name=None):
    return series(name, [(time, value) for time in range(begin, end, 15)])


def values_by_metric(recording):
    return {(name, value) for _, name, _, value in samples(recording)}


@pytest.mark.parametrize("delay", [0, 2])
def test_two_expressions_are_named_after_their_files(tmp_path, delay):
    requests = save(tmp_path / "all-requests.json", constant(7, 0, 60))
    errors = save(tmp_path / "errors.json", constant(2, delay, 60), constant(1, 0, 60, "up"))
    recording = formats.read(requests, errors)
    assert values_by_metric(recording) == {("all_requests", 7), ("errors", 2), ("up", 1)}
    assert ("errors.json: an answer without a metric name was given the name errors") in notes(
        recording
    )
    assert len(list(formats.ImportedSeries(recording).select("value", 0, 60))) == 2


def test_two_expressions_in_one_file_are_numbered(tmp_path):
    path = write_lines(
        tmp_path / "5xx.json", answer(constant(7, 0, 60)), answer(constant(2, 0, 60))
    )
    assert values_by_metric(formats.read(path)) == {("answer_5xx_1", 7), ("answer_5xx_2", 2)}


@pytest.mark.parametrize("begin", [45, 60])
def test_downloads_of_one_expression_stay_one_series(tmp_path, begin):
    files = save(tmp_path / "2", constant(7, begin, 120)), save(tmp_path / "1", constant(7, 0, 60))
    recording = formats.read(*files)
    assert samples(recording) == [(time, "value", {}, 7) for time in range(0, 120, 15)]
    assert "follow each other, and are one metric 'value'" in notes(recording)


def test_same_series_of_two_servers_gives_a_warning(tmp_path):
    files = [save(tmp_path / name, constant(n, 0, 30, "up")) for n, name in enumerate("ab")]
    with pytest.warns(
        formats.DoesNotFit, match=r"b: up has different samples .* in .*a, and the two"
    ):
        recording = formats.read(*files)
    assert "values with the same metric, labels and time as another: 2" in notes(recording)


def export(second, total, *, name="orders", start=None, scope="shop", temporality=2, **resource):
    point = {"timeUnixNano": NOON + second * 1000 * MS, "asInt": total, "startTimeUnixNano": start}
    data = {"aggregationTemporality": temporality, "isMonotonic": True, "dataPoints": [point]}
    own = {key.replace("_", "."): value for key, value in resource.items()}
    part = {
        "resource": {"attributes": attributes({"service.name": "shop", **own})},
        "scopeMetrics": [{"scope": {"name": scope}, "metrics": [{"name": name, "sum": data}]}],
    }
    return {"resourceMetrics": [part]}


def added_labels(recording):
    return {
        (
            name,
            *(f"{key}={value}" for key, value in labels.items() if key not in {"job", "service"}),
        )
        for _, name, labels, _ in samples(recording)
    }


@pytest.mark.parametrize(
    ("first", "second", "labels"),
    [
        (
            {"k8s_pod_name": "a", "container_id": "1"},
            {"k8s_pod_name": "b", "container_id": "2"},
            ("k8s.pod.name=a", "k8s.pod.name=b"),
        ),
        ({"zone": "a", "host_name": "h"}, {"zone": "b", "host_name": "h"}, ("zone=a", "zone=b")),
        ({"start": 1}, {"start": 2}, ("start_time=1", "start_time=2")),
        ({"scope": "a"}, {"scope": "b"}, ("otel.scope.name=a", "otel.scope.name=b")),
    ],
)
def test_counters_that_run_at_the_same_time_stay_apart(tmp_path, first, second, labels):
    times = range(0, 136, 15)
    one = write_lines(tmp_path / "1", *(export(t, 9000 + t, **first) for t in times))
    other = write_lines(tmp_path / "2", *(export(t + 4, t, **second) for t in times))
    recording = formats.read(one, other)
    rate = query(
        "sum(rate(orders_total[1m]))", formats.ImportedSeries(recording), start=120, until=120
    )
    assert rate["value"].to_list() == pytest.approx([2])
    assert added_labels(recording) == {("orders", each) for each in labels}
    assert f"added labels: {labels[0].partition('=')[0]}" in notes(recording)


def test_processes_that_differ_only_in_a_secret_stay_apart_without_it(tmp_path):
    lines = [export(0, 1, process_command_line=f"shop -p hunter{n}") for n in "12"]
    labels = added_labels(formats.read(write_lines(tmp_path / "m", *lines)))
    assert len(labels) == 2
    assert "hunter" not in str(labels)


def test_all_metrics_of_a_job_get_the_label_of_the_pod(tmp_path):
    lines = [export(0, 1, host_name=host) for host in "ab"]
    lines += [export(0, 1, name="errors", host_name="b")]
    lines += [export(0, 1, name="alone", host_name="c", service_name="stock")]
    assert added_labels(formats.read(write_lines(tmp_path / "m", *lines))) == {
        ("orders", "host.name=a"),
        ("orders", "host.name=b"),
        ("errors", "host.name=b"),
        ("alone",),
    }


def test_restarted_process_continues_its_series(tmp_path):
    lines = [export(t, t % 30, start=1 + t // 30, process_pid=t // 30) for t in range(0, 60, 15)]
    recording = formats.read(write_lines(tmp_path / "m", *lines))
    assert added_labels(recording) == {("orders",)}
    assert [row[3] for row in samples(recording)] == [0, 15, 0, 15]


def test_changes_with_their_own_starts_are_summed_in_the_order_of_their_times(tmp_path):
    lines = [export(t, n, start=n, temporality=1) for t, n in ((15, 2), (0, 3), (15, 4))]
    recording = formats.read(write_lines(tmp_path / "m", *lines))
    assert [row[3] for row in samples(recording)] == [3, 5, 9]
    assert "same metric" not in notes(recording)


def test_urls_in_labels_lose_their_secrets_and_stay_distinct(tmp_path):
    urls = ["https://a.test/", "https://a.test/?token=1", "https://ann:s3cret@a.test/"]
    path = save(tmp_path / "p", *(series("probe", [0], instance=url) for url in urls))
    found = [labels["instance"] for _, _, labels, _ in samples(formats.read(path))]
    assert found == ["https://a.test/", "https://a.test/ (2)", "https://a.test/ (3)"]
