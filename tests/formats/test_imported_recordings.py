"""What works on the recording of a run works on an imported one."""

import re
import time

import numpy as np
import polars as pl
import pytest

from foundation_lab import alerting, analytics, formats, lab
from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.traces.requests import traces_of
from foundation_lab.reporting import charts, summarise, write_report
from tests.formats.samples import shop_trace, write_lines


@pytest.fixture
def recording(tmp_path):
    return formats.read(write_lines(tmp_path / "shop.jsonl", shop_trace()))


def test_saved_recording_is_the_same(recording, tmp_path):
    loaded = Recording.load(recording.save(tmp_path / "saved"))
    loaded.verify()
    assert loaded.digest == recording.digest
    assert loaded.calls.equals(recording.calls)
    assert loaded.events.equals(recording.events)
    assert loaded.facts == recording.facts


def test_critical_path_follows_the_calls(recording):
    path = analytics.critical_path(recording.calls)
    assert path["service"].to_list() == ["shop", "shop", "stock", "shop", "shop", "shop", "shop"]
    assert path["duration"].sum() == pytest.approx(0.5)


def test_service_map_has_the_callers(recording):
    pairs = analytics.service_map(recording.calls).select("caller", "service", "count", "errors")
    assert pairs.rows() == [
        (None, "server:shop", 1, 0),
        ("client:shop", "server:stock", 1, 0),
        ("server:shop", "client:shop", 2, 0.5),
    ]


def test_percentiles_and_windows_are_computed(recording):
    by_service = lab.percentiles(recording, by="service").frame
    assert dict(by_service.select("service", "count").rows()) == {"shop": 1, "stock": 1}
    assert analytics.heat_map(recording.calls, window=0.25)["count"].sum() == 3  # the successes


def test_figures_and_report_show_the_requests(recording, tmp_path):
    assert len(charts.waterfall(recording).layout.yaxis.ticktext) == 4
    (client,) = summarise(recording).clients
    assert (client.name, client.finished, client.ok) == ("shop", 1, 1)
    page = write_report(recording, tmp_path / "report.html").read_text(encoding="utf-8")
    assert f"Imported from {tmp_path / 'shop.jsonl'}." in page


@pytest.fixture
def doubtful(tmp_path):
    rows = (f"{1_772_452_800 + n * n},{n % 3},200" for n in range(30))
    with pytest.warns(formats.DoesNotFit, match="whole seconds"):
        return formats.read(write_lines(tmp_path / "shop.csv", "time,duration_s,status", *rows))


def test_notes_for_learning_say_what_does_not_fit(doubtful):
    assert re.match("Does not fit: .*whole seconds", traces_of(doubtful).notes[0])


def test_report_begins_with_what_does_not_fit(doubtful, tmp_path):
    page = write_report(doubtful, tmp_path / "report.html").read_text(encoding="utf-8")
    opening = page[page.index("<h1") : page.index("</section>")]
    assert len(re.findall("Does not fit: .*?whole seconds", opening)) == 1


def test_alert_rules_see_requests_and_calls(recording):
    rules = [
        alerting.ThresholdRule(
            name="slow",
            event="request.finished",
            metric="max",
            measurement="duration",
            window=60,
            threshold=0.4,
        ),
        alerting.ThresholdRule(
            name="stock",
            event="call.finished",
            where={"service": "stock"},
            window=60,
            threshold=0.5,
        ),
    ]
    episodes = lab.replay(recording, rules=rules).alerts.episodes
    assert episodes.select("rule", "firing_at").rows() == [("stock", 0.08), ("slow", 0.5)]


def test_events_are_replayed(recording):
    names = []
    handlers = {"all": ("**", lambda record: names.append(record.get("operation")))}
    assert lab.replay(recording, handlers=handlers).delivered == 4
    assert names == ["count", "span 2", "span 3", None]


def test_there_is_no_model_to_reproduce(recording):
    with pytest.raises(InvalidRecording, match="imported from files, so it has no model to run"):
        lab.reproduce(recording)


def test_a_large_log_is_read_nearly_as_fast_as_by_hand(tmp_path):
    """By hand it takes the same columns without any check; a million rows give the same ratio."""
    rows = 50_000
    random = np.random.default_rng(5)
    start = pl.datetime(2026, 3, 2, time_unit="ms")
    pl.select(
        timestamp=start + pl.duration(milliseconds=pl.int_range(rows) * 10),
        svc=pl.Series(random.choice(["shop", "stock"], rows)),
        ms=pl.Series(random.integers(1, 900, rows)),
        status=pl.Series(random.choice([200, 404, 503], rows)),
    ).write_csv(tmp_path / "log.csv", datetime_format="%Y-%m-%d %H:%M:%S%.3f")

    def by_hand():
        frame = pl.read_csv(tmp_path / "log.csv", try_parse_dates=True)
        since = pl.col("timestamp") - pl.col("timestamp").min()
        return frame.select(
            "svc",
            time=since.dt.total_milliseconds() / 1000,
            duration=pl.col("ms") / 1000,
            outcome=pl.when(pl.col("status") < 400).then(pl.lit("ok")).otherwise(pl.lit("error")),
        ).sort("time")

    def read():
        names = {"time": "timestamp", "service": "svc", "duration": "ms", "outcome": "status"}
        return formats.read_calls(tmp_path / "log.csv", **names).calls

    assert cpu(read) < 10 * cpu(by_hand)


def cpu(function):
    """Return the processor time of a call in seconds."""
    before = time.process_time()
    function()
    return time.process_time() - before
