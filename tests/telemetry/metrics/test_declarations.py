import re
from typing import Any

import pytest

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry import catalogue, events, fields_of
from foundation_lab.telemetry.metrics import (
    Counter,
    Gauge,
    Histogram,
    Metric,
    Summary,
    default_metrics,
)

FINISHED: Any = events.request.Finished


@pytest.mark.parametrize(
    ("declare", "message"),
    [
        (
            lambda: Counter("n", "foundation.request.finishd"),
            "unknown event .*finishd'; did you mean",
        ),
        (lambda: Counter("n", FINISHED, by=["clint"]), "unknown field .* 'clint'; .* 'client'"),
        (
            lambda: Counter("n", FINISHED, where={"outcom": "ok"}),
            "'outcom'; did you mean 'outcome'",
        ),
        (
            lambda: Counter("n", FINISHED, value="client"),
            "unknown measurement .* 'client'; use one",
        ),
        (
            lambda: Gauge("n", FINISHED),
            "gauge 'n' requires value=. Set it to a measurement .*: duration",
        ),
        (
            lambda: Gauge("n", "shop.order.paid"),
            "gauge 'n' requires value=. Set it to the name of a numeric field",
        ),
        (lambda: Counter("n", FINISHED, by=["duration"]), "'duration' .* has type float"),
        (lambda: Counter("n", FINISHED, by=["client", "client"]), "the label 'client'"),
        (lambda: Counter("n", "shop.order.paid", by=["value"]), "the label 'value' in by="),
        (lambda: Counter("n-total", FINISHED), "'n-total' is not a valid metric name"),
        (lambda: Histogram("n", FINISHED, value="duration", buckets=[2, 1]), r"buckets=\[2, 1\]"),
        (
            lambda: Summary("n", FINISHED, value="duration", quantiles=[99]),
            "0.99 for p99",
        ),
        (lambda: Summary("n", FINISHED, value="duration", window=0), "window=0 is invalid"),
        (
            lambda: Counter("n", FINISHED, by=["client"])(outcome="ok"),
            "unknown label of n 'outcome'",
        ),
    ],
)
def test_invalid_declaration_is_refused_with_the_remedy(declare: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        declare()


def test_calling_a_metric_selects_series_without_changing_it() -> None:
    requests = Counter("requests_total", FINISHED, by=["client", "outcome"])
    failed = requests(outcome="error")(client='a"b')
    assert str(failed) == r'requests_total{outcome="error",client="a\"b"}'
    assert (str(requests), requests.selected) == ("requests_total", {})
    with pytest.raises(UnknownName):
        requests(error="x")


def test_every_event_has_default_metrics_with_distinct_names() -> None:
    names: list[str] = []
    for event in catalogue:
        counter, *measured = default_metrics(event)
        measurements = [each.name for each in fields_of(catalogue[event]) if each.unit is not None]
        assert isinstance(counter, Counter)
        assert [type(metric) for metric in measured] == [Histogram, Gauge] * len(measurements)
        names += [name for metric in (counter, *measured) for name in metric.names]
    assert len(set(names)) == len(names)
    assert all(re.fullmatch(r"[a-z0-9_]+", name) for name in names)


def test_default_metrics_have_no_label_for_single_items() -> None:
    def labels(event: str) -> tuple[str, ...]:
        metric: Metric = next(default_metrics(f"foundation.{event}"))
        return metric.labels

    assert labels("request.finished") == ("client", "outcome", "error")
    assert labels("queue.delivered") == ("service_id", "consumer")
    assert labels("connection.evicted") == ("pool_id", "reason")
