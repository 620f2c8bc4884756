"""The messages in imported traces, and which of their spans are requests."""

import json

import pytest

from foundation_lab import formats
from foundation_lab.recording.calls.table import finished_requests
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.formats.samples import TRACE, of_service, parent, span, write_lines
from tests.formats.span_writers import Spans

pytestmark = pytest.mark.filterwarnings("ignore:.*whole seconds")


@pytest.fixture
def read(tmp_path):
    """Return a function that reads traces; in each, a span is the parent of the next."""

    def read(*traces):
        spans = []
        for number, trace in enumerate(traces, 1):
            for place, (service, kind, start, end) in enumerate(trace):
                own = {"traceId": f"{number:032x}", "id": f"{len(spans) + 1:016x}", "name": "job"}
                own |= {"parentId": spans[-1]["id"]} if place else {}
                own |= {"kind": kind.upper(), "localEndpoint": {"serviceName": service}}
                times = {
                    "timestamp": round((1.7e9 + start) * 1e6),
                    "duration": round((end - start) * 1e6),
                }
                spans.append(own | times)
        (path := tmp_path / "spans.json").write_text(json.dumps(spans), encoding="utf-8")
        return formats.read(path)

    return read


def sent(at):
    return "api", "producer", at - 1, at


def handled(start, end):
    return "worker", "consumer", start, end


def test_message_lasts_from_its_sending_and_those_after_the_last_handled_are_open(read):
    recording = read(
        [sent(1), handled(3, 4)], [sent(2)], [sent(6), handled(5.5, 8)], [sent(9)], [sent(7)]
    )
    work = work_named(recording, "messages")
    columns = ("service", "start", "time", "duration", "wait")
    assert work.ended.select(columns).rows() == [("worker", 1, 4, 3, 2), ("worker", 6, 8, 2, 0)]
    assert work.unfinished.select("service", "start").rows() == [("worker", 7), ("worker", 9)]


def test_message_that_ended_before_its_sender_lasts_as_long_as_its_handling(read):
    recording = read([("api", "server", 0, 9), handled(3, 4)])
    assert recording.work("messages").select("start", "duration", "wait").rows() == [(3, 1, 0)]


def test_a_poll_is_no_sender_but_a_producer_in_the_same_service_is(read):
    poll = [("worker", "client", 0, 1), handled(1, 2)]
    assert read(poll).work("messages").is_empty()
    assert len(read(poll, [("worker", "producer", 3, 4), handled(5, 6)]).work("messages")) == 1


@pytest.mark.parametrize(
    ("traces", "kinds"),
    [
        ([[("api", "server", 0, 1)], [handled(1, 2)], [("worker", "client", 2, 3)]], ["server"]),
        ([[sent(1)], [handled(1, 2)]], ["producer"]),
        ([[("worker", "producer", 0, 1)], [handled(1, 2)]], ["producer"]),
        (
            [[("worker", "server", 0, 1)], [handled(1, 2)], [("worker", "client", 2, 3)]],
            ["server", "client"],
        ),
        ([[handled(0, 2), ("worker", "producer", 1, 2)]], ["consumer"]),
        ([[handled(0, 2), ("api", "server", 1, 2)]], ["consumer"]),
    ],
)
def test_work_on_messages_is_no_request_unless_there_is_nothing_else(read, traces, kinds):
    recording = read(*traces)
    assert recording.requests["kind"].to_list() == kinds
    assert finished_requests(recording, ["time"]).rows() == recording.requests.select("time").rows()


def test_answer_has_the_messages_beside_the_requests(read):
    recording = read([sent(1), handled(3, 4)])
    assert "of 1 message succeeded, with p50 3 s" in answer(Evidence(recording)).card.headline


# -- Handlers below a span that only receives ------------------------------------------------------


@pytest.fixture
def deliveries(tmp_path):
    """Return the start, end and outcome of the messages that one consumer's span received."""

    def deliveries(name, end, *children, senders=1):
        links = [{"traceId": TRACE, "spanId": f"{10 + n:016x}"} for n in range(senders)]
        sending = [span(10 + n, 0, 1 + n, kind=4) for n in range(senders)]
        consuming = [span(1, 100, end, name=name, kind=5, links=links)]
        for number, (called, start, stop, outcome, *above) in enumerate(children, 2):
            status = {"code": 2 if outcome == "error" else 0}
            below = parent(above[0] if above else 1)
            consuming.append(span(number, start, stop, name=called, status=status, **below))
        services = [of_service("api", spans=sending), of_service("worker", spans=consuming)]
        path = write_lines(tmp_path / "spans.json", {"resourceSpans": services})
        recording = formats.read(path)
        first = 0 if senders else 100
        rows = recording.work("messages").sort("start")
        return [
            (round(first + 1000 * (start + wait)), round(first + 1000 * time), outcome)
            for start, wait, time, outcome in rows["start", "wait", "time", "outcome"].rows()
        ]

    return deliveries


@pytest.mark.parametrize(
    ("name", "end", "child", "expected"),
    [
        ("poll", 110, (105, 900), (105, 900, "error")),
        ("orders receive", 950, (105, 900), (105, 950, "error")),
        ("next-message", 101, (100, 900), (100, 900, "error")),
        ("next-message", 110, (120, 900), (120, 900, "error")),
        pytest.param("orders", 300, (200, 900), (100, 300, "ok"), id="background work"),
        pytest.param("orders", 300, (120, 200), (100, 300, "ok"), id="a handled failure"),
        pytest.param("process orders", 101, (120, 900), (100, 101, "ok"), id="the handler itself"),
    ],
)
def test_message_ends_with_its_handler(deliveries, name, end, child, expected):
    assert deliveries(name, end, ("on-message", *child, "error")) == [expected]


@pytest.mark.parametrize("senders", [2, 0])
def test_handlers_take_the_messages_of_a_batch_in_order(deliveries, senders):
    handlers = ("handle", 110, 200, "error"), ("handle", 200, 300, "ok")
    found = deliveries("poll", 101, *handlers, senders=senders)
    assert found == [(110, 200, "error"), (200, 300, "ok")]


@pytest.mark.parametrize(("end", "expected"), [(102, (110, 900, "error")), (200, (102, 200, "ok"))])
def test_a_span_that_only_dispatches_passes_the_message_on(deliveries, end, expected):
    steps = ("dispatch", 102, end, "ok"), ("submit", 103, 103, "ok", 2)
    assert deliveries("poll", 101, *steps, ("handle", 110, 900, "error", 3)) == [expected]


def test_only_handler_takes_the_whole_batch(deliveries):
    found = deliveries("poll", 101, ("handle", 110, 200, "error"), senders=2)
    assert found == [(110, 200, "error")] * 2


@pytest.mark.parametrize(("second", "outcome"), [("validate", "ok"), ("save", "error")])
def test_last_attempt_of_each_step_decides(deliveries, second, outcome):
    found = deliveries("poll", 101, ("validate", 110, 200, "error"), (second, 200, 300, "ok"))
    assert found == [(110, 300, outcome)]


def test_acknowledging_or_another_service_is_no_handler(tmp_path):
    spans = Spans()
    sent = spans.add("api", "send", "producer", (0, 1))
    poll = spans.add("worker", "poll", "consumer", (2, 3), sent)
    settling = {"messaging.operation.type": "settle"}
    spans.add("audit", "store", "server", (3, 9), poll, failed=True)
    lone = spans.add("worker", "poll", "consumer", (20, 21))
    spans.add("worker", "ack", "client", (21, 22), lone, tags=settling)
    assert spans.read(tmp_path).work("messages")["time", "outcome"].rows() == [(3, "ok")]


def test_message_counts_once_if_only_its_handler_links_to_the_sender(tmp_path):
    spans = Spans()
    sent = spans.add("api", "send", "producer", (0, 1))
    poll = spans.add("worker", "poll", "consumer", (2, 3))
    spans.add("worker", "decode", "internal", (2, 2.5), poll)
    spans.add("worker", "process orders", "consumer", (3, 5), poll, links=[sent])
    assert spans.read(tmp_path).work("messages")["start", "time"].rows() == [(1, 5)]
