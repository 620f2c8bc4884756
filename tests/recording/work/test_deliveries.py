"""A delivery is a message and a subscription. Seed 1."""

import random

import pytest

from foundation_lab import analytics
from foundation_lab.recording.work.kinds import work_named
from tests.formats.span_writers import Spans


def published(spans, count=200):
    """Yield the time and the span of a message for each second."""
    for now in range(count):
        request = spans.add("shop", "POST /", "server", (now, now + 0.02))
        yield now, spans.add("shop", "send", "producer", (now, now + 0.01), request)


@pytest.mark.parametrize(
    "key", ["destination.name", "source.name", "consumer.group.name", "kafka.consumer_group", None]
)
@pytest.mark.grid
def test_subscriptions_of_one_service_are_told_apart(key, tmp_path):
    spans = Spans()
    for now, sent in published(spans):
        for name in ("mails", "bills")[now >= 100 :]:
            tags, times = {f"messaging.{key}": name} if key else {}, (now + 0.1, now + 0.2)
            operation, failed = "work" if key else f"process {name}", name == "mails" and now < 5
            spans.add("worker", operation, "consumer", times, sent, tags=tags, failed=failed)
    recording = spans.read(tmp_path)
    assert recording.work("messages")["outcome"].unique_counts().sort().to_list() == [5, 295]
    symptom, cause, *_ = analytics.investigate(recording).sentences
    assert "mails) were sent but not handled" in symptom
    assert "no message of this subscription after" in cause


@pytest.mark.parametrize("key", ["operation.type", "operation"])
@pytest.mark.parametrize("failing", ["process", "settle"])
@pytest.mark.parametrize("is_child", [False, True])
def test_processing_stands_for_a_delivery_and_no_failure_is_lost(key, failing, is_child, tmp_path):
    spans = Spans()
    batch = [sent for _, sent in published(spans, 3)]

    def step(name, kind, start, **more):
        tags, failed = {f"messaging.{key}": name}, name == failing and int(start) == 6
        return spans.add(
            "worker", "job", kind, (start, start + 0.25), tags=tags, failed=failed, **more
        )

    received = step("receive", "consumer", 4, links=batch)
    for now, sent in enumerate(batch, 5):
        step("process", "internal", now, **{"parent": received} if is_child else {"links": [sent]})
        step("settle", "client", now + 0.5, links=[sent])
    rows = spans.read(tmp_path).work("messages").select("start", "time", "outcome").rows()
    assert rows == [(0.01, 5.25, "ok"), (1.01, 6.25, "error"), (2.01, 7.25, "ok")]


def topic(folder, takers, *, has_links=True):
    spans = Spans()
    for now, sent in published(spans):
        for service in takers(now):
            source = {"links": [sent]} if has_links else {"parent": sent}
            spans.add(service, "process", "consumer", (now + 0.1, now + 0.2), **source)
    return spans.read(folder)


@pytest.mark.parametrize("has_links", [True, False])
@pytest.mark.parametrize(("until", "reason"), [(200, "handled no message after"), (160, "skipped")])
def test_subscriber_that_stops_is_named(until, reason, has_links, tmp_path):
    def takers(now):
        return ["mailer", "billing"][100 <= now < until :]

    recording = topic(tmp_path, takers, has_links=has_links)
    assert len(work_named(recording, "messages").unfinished) == until - 100
    found = analytics.investigate(recording)
    assert found.periods["service", "evidence"].rows() == [("mailer", "strong")]
    assert reason in found.reason_for("mailer")
    assert "call of send" not in str(found.clues.rows())


@pytest.mark.parametrize(
    "takers",
    [
        pytest.param(lambda now: ["old" if now < 100 else "new"], id="takeover"),
        pytest.param(lambda now: ["ab"[now % 2 and now < 100]], id="competitors"),
        pytest.param(lambda now: ["a", "b"][now < 100 :], id="late subscriber"),
        pytest.param(lambda now: ["a", "b"][now % 15 != 0 :], id="filter"),
        pytest.param(lambda now: ["a"] * (random.Random(now).random() < 0.1), id="sample"),
        pytest.param(lambda now: ["a", "b"][now > 195 :], id="delay of the export"),
    ],
)
def test_messages_for_others_are_not_overdue(takers, tmp_path):
    assert work_named(topic(tmp_path, takers), "messages").overdue.is_empty()


def open_messages(folder, count, **taken):
    """Return how many of some messages are open, given the numbers that each service handled."""
    spans = Spans()
    for now, sent in published(spans, count):
        for service in (name for name, numbers in taken.items() if now in numbers):
            spans.add(service, "process", "consumer", (now + 0.1, now + 0.2), sent)
    return len(work_named(spans.read(folder), "messages").unfinished)


@pytest.mark.parametrize(
    ("count", "taken", "expected"),
    [
        pytest.param(20, {"a": [0, *range(11, 20)]}, 10, id="ten skipped in a row"),
        pytest.param(20, {"a": [0, *range(10, 20)]}, 0, id="nine skipped in a row"),
        pytest.param(13, {"a": [0, 2, 4, 6]}, 6, id="six times the usual row"),
        pytest.param(14, {"a": [0, 2, 4, 6, 8]}, 0, id="five times the usual row"),
        pytest.param(10, {"a": [0, 2, 4]}, 0, id="three rows show the usual"),
        pytest.param(17, {"a": [0, 2, 4, 6, 8, 10]}, 6, id="only the third row counts"),
        pytest.param(32, {"a": range(19), "b": range(9, 32)}, 13, id="most are copies"),
        pytest.param(32, {"a": range(20), "b": range(10, 32)}, 0, id="half are copies"),
    ],
)
def test_skipped_messages_are_open_unless_a_filter_or_a_competitor_explains_them(
    count, taken, expected, tmp_path
):
    assert open_messages(tmp_path, count, **taken) == expected


def test_an_only_child_handles_the_whole_batch_of_its_subscription(tmp_path):
    spans = Spans()
    batch = [sent for _, sent in published(spans, 2)]
    tags = {"messaging.destination.name": "orders", "messaging.consumer.group.name": "mail"}
    poll = spans.add("worker", "receive", "consumer", (4, 5), links=batch, tags=tags)
    spans.add("worker", "process", "consumer", (5, 6), poll)
    rows = spans.read(tmp_path).work("messages")["start", "time", "subscription"].rows()
    assert rows == [(0.01, 6, "orders, mail"), (1.01, 6, "orders, mail")]


def test_two_children_take_one_message_each_and_an_early_poll_has_no_wait(tmp_path):
    spans = Spans()
    *batch, last = (sent for _, sent in published(spans, 3))
    poll = spans.add("worker", "receive", "consumer", (4, 5), links=batch)
    for start in (5, 7):
        spans.add("worker", "process", "consumer", (start, start + 1), poll)
    spans.add("worker", "receive", "consumer", (1, 3), links=[last])
    assert spans.read(tmp_path).work("messages")["wait"].to_list() == pytest.approx([0, 4.99, 5.99])


@pytest.mark.parametrize(("end", "overdue"), [(16.9, 0), (18, 1)])
def test_the_span_of_a_consumer_may_take_five_seconds_to_be_exported(end, overdue, tmp_path):
    spans = Spans()
    for now, sent in list(published(spans, 13))[:-1]:
        spans.add("worker", "process", "consumer", (now + 0.1, now + 0.2), sent)
    spans.add("shop", "GET /", "server", (16, end))
    assert len(work_named(spans.read(tmp_path), "messages").overdue) == overdue
