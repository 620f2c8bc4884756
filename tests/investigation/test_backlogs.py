"""Consumers that stall, slow down or stop, in the ways in which instrumentations record them."""

import json
import random
from functools import cache

import pytest

from foundation_lab import analytics, formats, lab
from foundation_lab.reporting import summarise
from tests.reporting.pages import read_table, render

SERVER, CLIENT, PRODUCER, CONSUMER = 2, 3, 4, 5
END = 120


class Traces:
    def __init__(self):
        self.spans, self.count = {}, 0

    def add(self, service, name, kind, start, end, *, parent=None, links=(), **more):
        self.count += 1
        own = {"traceId": parent["traceId"] if parent else f"{self.count:032x}"}
        own["spanId"] = f"{self.count:016x}"
        span = own | more | {"name": name, "kind": kind, "links": list(links)}
        span["parentSpanId"] = parent and parent["spanId"]
        for key, seconds in (("startTimeUnixNano", start), ("endTimeUnixNano", end)):
            span[key] = 17 * 10**17 + round(seconds * 1e9)
        self.spans.setdefault(service, []).append(span)
        return own

    def read(self, folder):
        resources = [
            {
                "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": s}}]},
                "scopeSpans": [{"spans": spans}],
            }
            for s, spans in self.spans.items()
        ]
        path = folder / "traces.json"
        path.write_text(json.dumps({"resourceSpans": resources}), encoding="utf-8")
        return formats.read(path)


def pipeline(folder, style, fault=None, seed=1):
    """Return the traces of an API and a consumer, which has a fault from 60 to 80 s."""
    traces, chance, now, waiting = Traces(), random.Random(seed), 0, []
    while (now := now + chance.expovariate(5)) < END:
        if fault == "no traffic" and 60 < now < 80:
            continue
        request = traces.add("api", "POST /", SERVER, now, now + chance.uniform(0.02, 0.026))
        waiting.append(
            (now + 0.01, traces.add("api", "send", PRODUCER, now, now + 0.01, parent=request))
        )
    free = 0
    while waiting:
        start = max(free, waiting[0][0]) + 0.001
        is_faulty = 60 < start < 80
        if (is_faulty and fault == "stop") or start > END + 10:
            break
        start = {"stall": 80 if is_faulty else start, "timer": start // 10 * 10 + 10}.get(
            fault, start
        )
        size = 1 if style == "child" else sum(sent < start for sent, _ in waiting)
        batch, waiting = [each for _, each in waiting[:size]], waiting[size:]
        query = chance.uniform(0.02, 0.03) + 0.3 * (is_faulty and fault == "slow database")
        free = start + query + 0.01 + 0.3 * (is_faulty and fault == "slow")
        free += 0.3 * (fault == "too small")
        source = {"parent": batch[0]} if style == "child" else {"links": batch}
        if style == "receive":
            source["parent"] = traces.add(
                "loader", "receive", CONSUMER, start - 0.001, start, **source
            )
            traces.add("loader", "settle", CLIENT, free, free + 0.001, links=batch)
        status = {"code": 2 * (is_faulty and fault == "failures")}
        process = traces.add("loader", "process", CONSUMER, start, free, status=status, **source)
        call = traces.add("loader", "query", CLIENT, start, start + query, parent=process)
        traces.add("db", "query", SERVER, start + 0.001, start + query - 0.001, parent=call)
    return traces.read(folder)


@pytest.fixture(scope="module")
def stalled(tmp_path_factory):
    """A function that returns the recording of a stalled consumer in a style."""
    return cache(lambda style: pipeline(tmp_path_factory.mktemp(style), style, "stall"))


@pytest.mark.parametrize("style", ["child", "batch", "receive"])
def test_a_stalled_consumer_is_named(stalled, style):
    found = lab.investigate(stalled(style))
    assert (found.service, found.evidence, len(found.incidents)) == ("loader", "strong", 1)
    assert (found.start, found.end) == pytest.approx((60, 82), abs=3)
    assert "messages for loader were late" in found.sentences[0]
    assert "The cause is probably loader: it began no work for 19." in found.sentences[1]


@pytest.mark.parametrize(
    ("fault", "cause", "words"),
    [
        ("slow", "loader", "ms for a batch instead of"),
        ("slow database", "db", "messages for loader were late"),
        ("stop", "loader", "messages for loader were sent but not handled"),
        ("failures", "loader", "of the messages for loader failed"),
    ],
)
def test_other_faults_of_a_consumer_are_told_apart(tmp_path, fault, cause, words):
    found = lab.investigate(pipeline(tmp_path, "batch", fault))
    assert (found.service, found.start) == (cause, pytest.approx(60, abs=2))
    assert words in str(found)


@pytest.mark.parametrize("fault", [None, "timer", "no traffic"])
def test_a_healthy_consumer_has_no_backlog(tmp_path, fault):
    found = lab.investigate(pipeline(tmp_path, "batch", fault))
    assert "loader" not in found.incidents["service"]
    assert found.status == ("changed" if fault == "no traffic" else "unchanged")


def test_a_consumer_that_never_keeps_up_is_named(tmp_path):
    found = lab.investigate(pipeline(tmp_path, "child", "too small"))
    assert found.service == "loader"
    assert "messages for loader" in found.sentences[0]


def test_a_given_period_has_only_its_own_backlog(stalled):
    recording = stalled("batch")
    assert lab.investigate(recording, at=70).service == "loader"
    assert lab.investigate(recording, start=10, end=40).backlog is None


@pytest.mark.parametrize("style", ["child", "batch", "receive"])
def test_requests_and_messages_are_counted_apart(stalled, style):
    recording = stalled(style)
    sent = recording.calls.filter(kind="producer")
    messages = recording.work("messages")
    assert sorted(messages["start"]) == sorted(sent["time"])
    assert set(messages["operation"]) == {"process"}
    assert messages["wait"].max() == pytest.approx(20, abs=1)
    assert recording.requests["service"].to_list() == ["api"] * len(sent)
    assert analytics.requests(recording.calls).height == len(sent)
    assert summarise(recording).requests.finished == len(sent)
    assert recording.between(55, 90).work("messages")["wait"].max() == messages["wait"].max()


def test_the_spans_of_a_consumer_alone_stay_requests(tmp_path):
    traces = Traces()
    traces.add("loader", "process", CONSUMER, 1, 2, links=[{"spanId": "f" * 16}])
    recording = traces.read(tmp_path)
    assert (len(recording.requests), len(recording.work("messages"))) == (1, 0)


def test_links_that_carry_no_message_are_ignored(tmp_path):
    traces = Traces()
    created = traces.add("api", "create", PRODUCER, 1, 2)
    published = traces.add("api", "publish", CLIENT, 2, 5, links=[created])
    traces.add("gateway", "POST /", SERVER, 3, 4, links=[published])
    assert traces.read(tmp_path).work("messages").is_empty()


def test_the_report_of_a_stalled_consumer_draws_its_messages(stalled):
    page = render(stalled("batch"))
    assert {row["stream"]: row["p99"] for row in read_table(page, "totals")}["loader"] == "18.9 s"


DATABASE = [{"key": "db.system", "value": {"stringValue": "postgresql"}}]


@pytest.mark.parametrize("poll", [CLIENT, CONSUMER])
def test_a_consumer_that_polls_an_empty_queue_has_not_changed(tmp_path, poll):
    traces, chance = Traces(), random.Random(1)
    for now in range(240):
        request = traces.add("api", "GET /", SERVER, now, now + chance.uniform(0.02, 0.03))
        traces.add("api", "GET /", SERVER, now + 0.5, now + chance.uniform(0.52, 0.53))
        about = {"attributes": DATABASE} if poll == CLIENT else {}
        if now < 40 or 120 < now < 150:
            traces.add("loader", "poll", poll, now, now + 0.9, **about)
            continue
        sent = traces.add("api", "send", PRODUCER, now, now + 0.01, parent=request)
        polled = traces.add("loader", "poll", poll, now + 0.01, now + 0.02, **about)
        source = {"links": [sent], "parent": polled if poll == CONSUMER else None}
        traces.add("loader", "process", CONSUMER, now + 0.02, now + 0.05, **source)
    recording = traces.read(tmp_path)
    assert "loader" not in str(lab.investigate(recording))
    found = lab.anomalies(recording, by="service").frame
    assert found["metric"].to_list() == ["throughput"]  # no message came for 30 s


def test_anomalies_judges_a_database_without_spans_as_investigate_does(tmp_path):
    traces, chance = Traces(), random.Random(1)
    for now in (each / 4 for each in range(480)):
        query = chance.uniform(0.004, 0.006) * (10 if 60 <= now < 80 else 1)
        request = traces.add("api", "GET /", SERVER, now, now + chance.uniform(0.5, 0.9) + query)
        traces.add("api", "SELECT", CLIENT, now, now + query, parent=request, attributes=DATABASE)
    recording = traces.read(tmp_path)
    assert lab.investigate(recording).service == "postgresql"
    found = lab.anomalies(recording, by="service").frame
    assert found["service"].to_list() == ["postgresql"]
