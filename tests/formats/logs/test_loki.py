"""Lines of logs in answers of Loki."""

import pytest

from foundation_lab import formats
from tests.formats.samples import MS, NOON, write_lines


def stream(*lines, **labels):
    """Return a stream with a line each second, the newest first."""
    values = [[str(NOON + n * 1000 * MS), line] for n, line in enumerate(lines, start=1)]
    return {"stream": labels, "values": values[::-1]}


@pytest.fixture
def read(tmp_path):
    def read(*streams):
        answer = {"status": "success", "data": {"resultType": "streams", "result": streams}}
        return formats.read(write_lines(tmp_path / "logs.json", answer))

    return read


@pytest.mark.parametrize(
    "line",
    [
        "path=/cart status=504 duration=250ms",
        '{"path": "/cart", "status": 504, "duration_ms": 250}',
        '::1 - - [02/Mar/2026:12:00:01 +0000] "GET /cart HTTP/1.1" 504 0 0.250',
    ],
)
def test_requests_are_calls_of_the_service_in_the_labels(read, line):
    recording = read(stream(line, job="all", app="shop", service_name="unknown_service"))
    assert recording.facts.start == "2026-03-02T12:00:00.750000+00:00"
    assert recording.calls.select("service", "outcome", "duration").rows() == [
        ("shop", "timeout", 0.25)
    ]


def test_other_lines_are_records_in_the_order_of_their_times(read):
    recording = read(stream("one", "two", app="shop", detected_level="warn"), stream("three"))
    assert recording.frame("log.record", ["time", "service", "level", "message"]).rows() == [
        (0, "shop", "warn", "one"),
        (0, "logs", None, "three"),
        (1, "shop", "warn", "two"),
    ]
    assert "limit" not in str(recording.facts.notes)


def test_body_of_a_push_may_have_metadata(tmp_path):
    body = {"streams": [{"stream": {}, "values": [[str(NOON), "started", {"pod": "a"}]]}]}
    recording = formats.read(write_lines(tmp_path / "push.json", body))
    assert recording.frame("log.record")["message"].to_list() == ["started"]


def test_line_in_two_pages_counts_once(tmp_path):
    pages = ({"resultType": "streams", "result": [stream(*each)]} for each in ("a", "ab"))
    records = formats.read(write_lines(tmp_path / "logs.json", *pages)).frame("log.record")
    assert records["message"].to_list() == ["a", "b"]


def test_answer_at_the_default_limit_gets_a_note(read):
    assert "100 lines, a default limit of Loki" in str(read(stream(*["a"] * 100)).facts.notes)


@pytest.mark.parametrize("wrong", [["noon", "a"], [str(NOON), 5], [f"{NOON}0", "a"]])
def test_wrong_entry_is_reported(read, wrong):
    with pytest.warns(formats.NotAllRead, match="entry 2: expected a nanosecond timestamp"):
        assert len(read(stream("a"), {"stream": {}, "values": [wrong]})) == 1
