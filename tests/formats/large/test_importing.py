"""An import in parts gives the recording of an import in memory."""

import gc
import gzip
import json
import random
import re
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile, TooLarge
from foundation_lab.formats.large import chunks, estimate, importing, slices, staging
from foundation_lab.formats.options import Options
from foundation_lab.formats.sources import File
from foundation_lab.recording.recording import Recording
from foundation_lab.tables import files
from foundation_lab.tables.parse_options import ParseOptions
from tests.formats import random_traces
from tests.formats.samples import write_lines

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead")


@pytest.fixture
def in_parts(monkeypatch):
    def read(*paths, memory=40_000, rows=40, **arguments):
        with monkeypatch.context() as patch:
            patch.setattr(importing, "IN_MEMORY", 0)
            patch.setattr(chunks, "MEMORY", memory)
            patch.setattr(chunks, "read_parts", lambda p, size=3000: files.read_parts(p, size))
            patch.setattr(slices, "ROWS", rows)
            patch.setattr(staging, "MARKED_EVERY", 5)
            recording = formats.read(*paths, **{"workers": 0} | arguments)
        assert len(recording._parts) > 1
        return recording

    return read


def assert_same(parts, whole):
    assert parts.calls.equals(whole.calls)
    assert parts.digest == whole.digest
    assert (parts.facts.start, parts.facts.until) == (whole.facts.start, whole.facts.until)
    assert parts.facts.notes[:4] == whole.facts.notes[:4]
    assert parts.facts.sample_rate == whole.facts.sample_rate
    places = [[each.split(": ")[:2] for each in read.facts.unread] for read in (parts, whole)]
    assert places[0] == places[1]


def traces(folder, seed):
    lines = random_traces.otlp_lines(random_traces.random_spans(seed), seed)
    return write_lines(folder / "traces.jsonl", *random_traces.damaged(lines, seed))


def access_log(count=400):
    draw = random.Random(1)
    return [
        f'::1 - - [02/Mar/2026:12:{n // 60:02}:{n % 60:02} +0000] "GET /cart/{n} HTTP/1.1" '
        f"{draw.choice((200, 200, 502))} 612 {draw.uniform(0.01, 0.9):.3f}"
        for n in range(count)
    ]


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.trials) for n in range(1, 9))]
)
def test_long_traces_links_repetitions_and_faults_are_the_same(tmp_path, in_parts, seed):
    path = traces(tmp_path, seed)
    assert_same(in_parts(path), formats.read(path))


@pytest.mark.parametrize(
    "arguments",
    [{"sample_rate": 0.7}, {"start": "2026-03-02T12:00:04", "end": "2026-03-02T12:00:33"}],
)
def test_a_sample_and_a_period_are_the_same(tmp_path, in_parts, arguments):
    path = traces(tmp_path, 1)
    assert_same(in_parts(path, **arguments), formats.read(path, **arguments))


def test_a_rate_that_traces_state_counts_each_trace_once(tmp_path, in_parts):
    made = random_traces.random_spans(4)
    lines = [
        line.replace('"parentSpanId": null', '"traceState": "ot=th:c"') if number % 2 else line
        for number, line in enumerate(random_traces.otlp_lines(made))
    ]
    path = write_lines(tmp_path / "traces.jsonl", *lines)
    assert 0.25 < formats.read(path).facts.sample_rate < 1
    assert_same(in_parts(path), formats.read(path))


def test_files_of_several_formats_are_joined(tmp_path, in_parts):
    write_lines(tmp_path / "a.json", random_traces.jaeger_answer(random_traces.random_spans(1)))
    write_lines(tmp_path / "b.json", random_traces.zipkin_list(random_traces.random_spans(2)))
    write_lines(tmp_path / "c.csv", "time,load", "2026-03-02T12:00:05,1", "2026-03-02T12:00:35,3")
    write_lines(tmp_path / "d.log", "")
    assert_same(in_parts(tmp_path), formats.read(tmp_path))


@pytest.mark.parametrize("is_compressed", [False, True])
@pytest.mark.parametrize("form", ["log", "table"])
def test_a_large_log_or_table_is_divided_at_lines(tmp_path, in_parts, form, is_compressed):
    lines = access_log()
    if form == "table":
        rows = (f'2026-03-02T12:{n // 60:02}:{n % 60:02}.5,{n},"a, b"' for n in range(900))
        lines = ["exported by the gateway", "time,duration_ms,note", *rows]
    lines[333] = "damaged" if form == "log" else "2026-03-02T12:05:31.5,,"
    path = write_lines(tmp_path / "shop.txt", *lines)
    if is_compressed:
        path.write_bytes(gzip.compress(path.read_bytes()))
    parts = in_parts(path, memory=36_000, rows=150)
    assert_same(parts, formats.read(path))
    assert parts.facts.unread[0].startswith(f"{path}: line 334")
    assert "copy" not in parts.describe()


def test_a_refusal_names_the_line_of_the_whole_file(tmp_path, in_parts, monkeypatch):
    monkeypatch.setattr(chunks, "HEAD", 4000)
    rows = [f"2026-03-02T12:{n // 60:02}:{n % 60:02}.5,{n},200" for n in range(900)]
    rows[700] = "2026-03-02T12:11:40.5,1,soon"
    path = write_lines(tmp_path / "shop.csv", "time,duration_ms,status", *rows)
    with pytest.raises(InvalidFile, match=rf"^{re.escape(str(path))}\b.* line 702\b"):
        in_parts(path, memory=36_000, unknown_outcome="refuse")


def test_each_executor_gives_the_same_recording(tmp_path, in_parts):
    path = traces(tmp_path, 2)
    whole = formats.read(path)
    assert_same(in_parts(path, workers=2, rows=5), whole)
    with ThreadPoolExecutor(2) as threads:
        assert_same(in_parts(path, executor=threads), whole)
    distributed = pytest.importorskip("distributed")
    options = {
        "processes": False,
        "n_workers": 1,
        "dashboard_address": None,
        "protocol": "tcp",
        "host": "127.0.0.1",
    }
    with warnings.catch_warnings(action="ignore"), distributed.Client(**options) as client:
        assert_same(in_parts(path, executor=client), whole)


def test_the_parts_last_as_long_as_the_recording_or_a_query_and_can_be_saved(tmp_path, in_parts):
    (scratch := tmp_path / "scratch").mkdir()
    path = traces(tmp_path, 0)
    recording = in_parts(path, scratch=scratch)
    saved = Recording.load(recording.save(tmp_path / "saved"))
    assert list(scratch.rglob("spine.parquet"))
    query, count = recording.lazy_calls().select("duration"), len(recording.calls)
    del recording
    gc.collect()
    assert query.collect(engine="streaming").height == count
    del query
    gc.collect()
    assert not list(scratch.iterdir())
    saved.verify()
    assert saved.calls.equals(formats.read(path).calls)


def test_the_estimate_counts_spans_and_lines(tmp_path):
    made = random_traces.random_spans(1)
    lines = "\n".join(random_traces.otlp_lines(made)).encode()
    (tmp_path / "traces.gz").write_bytes(gzip.compress(lines))
    log = write_lines(tmp_path / "shop.log", *access_log())
    sizes = estimate.sizes_of([tmp_path / "traces.gz", log])
    assert [size[:2] for size in sizes] == [(len(lines), len(made)), (log.stat().st_size, 400)]


def test_an_import_that_cannot_fit_is_refused_before_it_is_read(tmp_path, monkeypatch):
    events = [{"name": "work", "ph": "X", "ts": number, "dur": 1} for number in range(500)]
    path = write_lines(
        tmp_path / "a.json", json.dumps({"traceEvents": events}, indent=0).replace("\n", "\n ")
    )
    monkeypatch.setattr(chunks, "MEMORY", 10_000)
    monkeypatch.setattr(importing, "free_bytes", lambda: 60_000)
    with pytest.raises(TooLarge, match=r"a\.json: needs about .* as \d or more files"):
        formats.read(path, workers=0)
    path = traces(tmp_path, 0)
    with pytest.raises(TooLarge, match=r"even in chunks.* sample_rate=0\.1"):
        formats.read(path, workers=0)
    assert formats.read(path, workers=0, sample_rate=0.1).facts.sample_rate == 0.1


def test_a_disk_that_is_too_small_is_named(tmp_path, monkeypatch):
    usage = importing.shutil.disk_usage(tmp_path)._replace(free=1_000)
    monkeypatch.setattr(importing.shutil, "disk_usage", lambda _: usage)
    with pytest.raises(TooLarge, match=f"in {re.escape(str(tmp_path))}, .* Use another disk"):
        formats.read(traces(tmp_path, 0), workers=1, scratch=tmp_path)


@pytest.mark.parametrize("form", ["lines", "sorted keys"])
def test_spans_of_zipkin_are_read_as_one_stream_however_they_are_written(tmp_path, form):
    spans = random_traces.zipkin_list(random_traces.random_spans(2))
    texts = map(json.dumps, spans) if form == "lines" else [json.dumps(spans, sort_keys=True)]
    path = write_lines(tmp_path / "a.json", *texts)
    size = estimate.Size(1e9, 1e6, 1e9)
    (chunk,) = chunks.chunks_of(File(path), size, Options(ParseOptions()), tmp_path)
    assert chunk.way == "stream"
