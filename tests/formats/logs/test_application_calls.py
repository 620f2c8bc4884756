"""The requests in the logs of Rails, and the statements in those of PostgreSQL."""

import pytest

from foundation_lab import formats


@pytest.fixture
def read(tmp_path):
    def read(lines):
        path = tmp_path / "shop.log"
        path.write_text("\n".join(lines) + "\n")
        return formats.read(path)

    return read


def started(path):
    return f'Started GET "{path}?key=s3cret" for 192.0.2.7 at 2026-03-02 12:00:00 +0000'


def completed(status, milliseconds):
    return f"Completed {status} Any Reason in {milliseconds}ms (Views: 1.0ms | Allocations: 7)"


def with_headers(*messages):
    return [
        f"I, [2026-03-02T12:00:0{second}.000000 #{process}]  INFO -- : {text}"
        for second, (process, text) in enumerate(messages)
    ]


def calls(recording):
    return recording.calls.select("operation", "outcome", "duration").rows()


@pytest.mark.parametrize("writers", [((7, "[a] "), (7, "[b] ")), ((7, ""), (8, ""))])
def test_tags_or_processes_tell_the_requests_of_rails_apart(read, writers):
    (one, tag), (other, other_tag) = writers
    recording = read(
        with_headers(
            (one, tag + started("/a")),
            (other, other_tag + started("/b")),
            (one, tag + completed(200, 2000)),
            (other, other_tag + completed(500, 1500)),
        )
    )
    assert calls(recording) == [("GET /a", "ok", 2), ("GET /b", "error", 1.5)]
    assert recording.calls["start"].to_list() == [0, 1.5]
    assert recording.frame("log.record").height == 4


def test_requests_of_rails_whose_lines_mix_get_no_operation(read):
    texts = [started("/a"), started("/b"), completed(200, 1), completed(500, 2)]
    texts += [started("/no/route"), started("/c"), completed(200, 3)]
    recording = read(with_headers(*((7, text) for text in texts)))
    assert recording.calls["operation"].to_list() == [None, None, "GET /c"]
    assert "no operation if its lines mix with those of others" in recording.describe()
    assert "config.log_tags = [:request_id]" in recording.describe()


def test_rails_may_log_no_time_but_that_of_the_start(read):
    recording = read([started("/a"), "Processing by A#b as HTML, c, d", completed(200, 12)] * 2)
    assert calls(recording) == [("GET /a", "ok", 0.012)] * 2
    assert recording.facts.start == "2026-03-02T12:00:00+00:00"


def test_statements_of_postgresql_are_named_without_their_values(read):
    texts = [
        "duration: 1500.250 ms  statement: select 'from s3cret' from \"orders\" where id = 7",
        "duration: 0.100 ms  bind <unnamed>: UPDATE stock SET n = $1",
        "duration: 20.000 ms  execute <unnamed>: UPDATE stock SET n = $1",
        "duration: 3.000 ms",
        "checkpoint starting: time",
    ]
    recording = read(f"2026-03-02 12:00:0{n}.000 UTC [7] LOG:  {t}" for n, t in enumerate(texts))
    assert calls(recording) == [
        ("SELECT orders", None, 1.50025),
        ("UPDATE stock", None, 0.02),
        (None, None, 0.003),
    ]
    assert "s3cret" not in recording.describe()
    assert recording.frame("log.record").height == len(texts)


def test_figures_of_postgresql_come_with_a_caution_about_the_missing_statements(read):
    line = "2026-03-02 12:00:00.000 UTC [7] LOG:  duration: 2.000 ms  statement: commit"
    described = read([line]).describe()
    assert "no duration for a statement that failed" in described
    assert "faster than log_min_duration_statement" in described


@pytest.mark.parametrize(
    "line",
    [
        '{"timestamp":"2026-03-02 12:00:00.000 UTC","error_severity":"LOG","message":"%s"}',
        '2026-03-02 12:00:00.000 UTC,"ann","shop",7,"[local]",LOG,00000,"%s",,,"psql",,0',
    ],
    ids=["jsonlog", "csvlog"],
)
def test_postgresql_may_write_its_other_formats(read, line):
    texts = ("create table if not exists a(b int)", "select extract(day from b) from a", "commit")
    recording = read(line % f"duration: 2.000 ms  statement: {text}" for text in texts)
    assert calls(recording) == [(name, None, 0.002) for name in ("CREATE a", "SELECT a", "COMMIT")]
