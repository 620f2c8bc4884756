"""In each format that has links, a batch links to two messages that waited for 8 s and 6 s."""

import json

import pytest

from foundation_lab import formats

START = 1_700_000_000
SPANS = [("a" * 16, "api", 0, 1), ("b" * 16, "api", 2, 3), ("c" * 16, "loader", 9, 10)]
SENDERS = [SPANS[0][0], SPANS[1][0]]


def jaeger(span, service, start, end):
    links = [{"refType": "FOLLOWS_FROM", "traceID": s * 2, "spanID": s} for s in SENDERS]
    own = {
        "traceID": span * 2,
        "spanID": span,
        "operationName": "work",
        "startTime": (START + start) * 10**6,
        "duration": (end - start) * 10**6,
        "processID": "p",
        "references": links * (service == "loader"),
        "tags": [{"key": "span.kind", "value": "producer" if service == "api" else "consumer"}],
    }
    processes = {"p": {"serviceName": service}}
    return [{"data": [{"traceID": span * 2, "spans": [own], "processes": processes}]}]


def elastic_intake(span, service, start, end):
    event = {"id": span, "trace_id": span * 2, "name": "work", "type": "messaging"}
    event |= {"timestamp": (START + start) * 10**6, "duration": (end - start) * 1000}
    links = [{"span_id": each, "trace_id": each * 2} for each in SENDERS]
    own = {"span": event | {"action": "send"}}
    if service == "loader":
        own = {"transaction": event | {"links": links}}
    return [{"metadata": {"service": {"name": service, "agent": {"name": "python"}}}}, own]


def elastic_documents(span, service, start, end):
    event = "span" if service == "api" else "transaction"
    own = {"id": span, "name": "work", "type": "messaging", "action": "send"}
    document = {
        "processor": {"event": event},
        "trace": {"id": span * 2},
        "timestamp": {"us": (START + start) * 10**6},
        "service": {"name": service},
        "span": {"links": [{"span": {"id": s}, "trace": {"id": s * 2}} for s in SENDERS]},
    }
    return [document | {event: own | {"duration": {"us": (end - start) * 10**6}}}]


def xray(span, service, start, end):
    segment = {"id": span, "trace_id": f"1-6553f100-{span}{span[:8]}", "name": service}
    links = [{"id": each} for each in SENDERS] * (service == "loader")
    return [segment | {"start_time": START + start, "end_time": START + end, "links": links}]


@pytest.mark.parametrize("write", [jaeger, elastic_intake, elastic_documents, xray])
def test_each_link_of_a_batch_is_a_message(tmp_path, write):
    path = tmp_path / "traces.jsonl"
    lines = [json.dumps(line) for span in SPANS for line in write(*span)]
    path.write_text("\n".join(lines), encoding="utf-8")
    recording = formats.read(path)
    assert recording.calls["kind"].to_list() == ["server" if write is xray else "producer"] * 2 + [
        "consumer"
    ]
    messages = recording.work("messages").sort("start")
    assert messages.select("service", "wait", "duration").rows() == [
        ("loader", 8, 9),
        ("loader", 6, 7),
    ]


def read_link(tmp_path, sender, receiver, service):
    """Read a span of the API that ends at 1 s, and one that links to it from 9 to 10 s."""
    traces = [jaeger("0" * 15 + "a", "api", 0, 1)[0], jaeger("c" * 16, service, 9, 10)[0]]
    first, second = (each["data"][0]["spans"][0] for each in traces)
    first["tags"][0]["value"], second["tags"][0]["value"] = sender, receiver
    second["references"] = [
        {"refType": "FOLLOWS_FROM", "traceID": first["traceID"], "spanID": "A"}
    ]  # as some tools write it
    path = tmp_path / "traces.jsonl"
    path.write_text("\n".join(map(json.dumps, traces)), encoding="utf-8")
    return formats.read(path)


@pytest.mark.parametrize(
    ("sender", "receiver", "service", "is_message"),
    [
        ("consumer", "consumer", "loader", True),
        ("consumer", "consumer", "api", False),
        ("server", "consumer", "api", True),
        ("server", "internal", "loader", True),
        ("server", "internal", "api", False),
        ("producer", "internal", "api", True),
        ("producer", "server", "loader", True),
        ("producer", "server", "api", False),
        ("client", "server", "loader", False),
        ("producer", "producer", "loader", False),
    ],
)
def test_link_is_a_message_or_only_a_cause_by_the_kinds_of_its_spans(
    tmp_path, sender, receiver, service, is_message
):
    recording = read_link(tmp_path, sender, receiver, service)
    rows = recording.frame("request.finished")
    assert rows["cause"].to_list() == [None, rows["sequence"][0]]
    assert recording.work("messages")["duration"].to_list() == [9] * is_message
