"""A period and a sample are chosen while files are read."""

from collections import Counter
from datetime import UTC, datetime

import polars as pl
import pytest
from IPython.core.formatters import DisplayFormatter

from foundation_lab import alerting, analytics, formats, lab
from foundation_lab.errors import InvalidFile
from foundation_lab.reporting import charts, summarise, views
from foundation_lab.reporting.views.services import playback_of
from foundation_lab.scenario.sections.recorded_traffic.matching import traffic_of
from foundation_lab.scenario.sections.recorded_traffic.section import ReplaySpec
from tests.formats import random_traces
from tests.formats.samples import write_lines
from tests.reporting.drawn import comparison

SPANS = random_traces.random_spans(3, 120)
SIZES = Counter(span["trace"] for span in SPANS)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("traces")
    rows = pl.DataFrame(SPANS).select(
        "service",
        "status",
        trace_id="trace",
        start="begin",
        duration_ms=pl.col("end") - pl.col("begin"),
    )
    rows.with_columns(pl.from_epoch(pl.col("start") + 1_772_452_800_000, "ms")).write_csv(
        folder / "table"
    )
    write_lines(folder / "otlp", *random_traces.otlp_lines(SPANS))
    write_lines(folder / "jaeger", random_traces.jaeger_answer(SPANS))
    write_lines(folder / "zipkin", random_traces.zipkin_list(SPANS))
    return {path.name: path for path in folder.iterdir()}


def sizes(recording):
    return Counter(recording.calls["correlation_id"])


def test_a_sample_has_the_same_whole_traces_in_every_format(files):
    samples = [formats.read(path, sample_rate=0.25) for path in files.values()]
    chosen = sizes(samples[0])
    assert 15 < len(chosen) < 45
    assert chosen == {trace: SIZES[trace] for trace in chosen}
    assert [(sizes(each), each.facts.sample_rate) for each in samples] == [(chosen, 0.25)] * 4
    assert "sampled, 1 in 4" in samples[0].describe()


def test_the_rate_is_the_product_of_the_stated_and_the_chosen_one(tmp_path):
    lines = random_traces.otlp_lines(SPANS)
    stating = [line.replace('"kind": 2', '"traceState": "ot=th:8", "kind": 2') for line in lines]
    recording = formats.read(write_lines(tmp_path / "traces", *stating), sample_rate=0.5)
    assert recording.facts.sample_rate == 0.25
    assert "0.5 of the 0.5 in the files" in recording.describe()


def test_lines_of_one_second_are_sampled_singly(tmp_path):
    line = '::1 - - [02/Mar/2026:12:00:0{} +0000] "GET /cart HTTP/1.1" 200 612'
    log = write_lines(tmp_path / "shop.log", *(line.format(n // 500) for n in range(2000)))
    by_second = formats.read(log, sample_rate=0.2).calls["time"].unique_counts()
    assert by_second.to_list() == pytest.approx([100] * 4, abs=30)


@pytest.mark.parametrize("form", ["otlp", "jaeger", "zipkin", "table"])
def test_a_period_has_the_whole_traces_that_begin_in_it(files, form):
    recording = formats.read(files[form], start="2026-03-02T12:00:30", end="2026-03-02T12:01:00")
    assert sizes(recording) == {trace: SIZES[trace] for trace in list(SIZES)[30:60]}
    assert recording.facts.start == "2026-03-02T12:00:30+00:00"


def test_times_may_have_a_zone_or_be_datetimes(files):
    local = formats.read(files["otlp"], start="2026-03-02 13:01:58", time_zone="Europe/Berlin")
    aware = formats.read(files["otlp"], start=datetime(2026, 3, 2, 12, 1, 58, tzinfo=UTC))
    assert set(sizes(local)) == set(sizes(aware)) == set(list(SIZES)[118:])


def test_a_period_of_a_table_without_dates_is_given_in_seconds():
    rows = pl.DataFrame({"at": [1, 5, 9], "took": [250, 250, 250]})
    options = {"start": "at", "duration": "took", "unit": "ms"}
    assert formats.read_calls(rows, period=(2, 9), **options).calls["start"].to_list() == [5]
    with pytest.raises(InvalidFile, match=r"have no dates. Specify start and end in seconds"):
        formats.read_calls(rows, period=("2026-03-02", None), **options)


def test_a_period_without_traces_is_named(files):
    with pytest.raises(InvalidFile, match=r"no calls, .* from 2026-03-03T00:00:00\+00:00"):
        formats.read(files["otlp"], start="2026-03-03")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"sample_rate": 10}, "To keep 1 in 100, use 0.01"),
        ({"sample_rate": 0}, "must be above 0"),
        ({"start": "noon"}, "is not a valid time; use seconds"),
        ({"start": "2026-03-02", "end": "2026-03-02"}, "is not after"),
        ({"start": 1e30}, "is out of range"),
    ],
)
def test_wrong_arguments_are_refused(files, arguments, message):
    with pytest.raises(ValueError, match=message):
        formats.read(files["otlp"], **arguments)


def test_a_backtest_says_that_it_sees_a_sample(files):
    rules = [alerting.AlertRule("Busy", "sum(rate(request_finished_total[1m])) > 100")]
    whole, sample = (formats.read(files["otlp"], sample_rate=rate) for rate in (1, 0.5))
    assert "sample" not in str(alerting.backtest(whole, rules).failures)
    assert (
        "a sample of 1 trace in 2, and were not scaled"
        in alerting.backtest(sample, rules).failures[0]
    )


def test_a_sample_of_a_log_does_not_depend_on_where_its_files_end(tmp_path):
    line = '::1 - - [02/Mar/2026:12:00:01 +0000] "GET /cart HTTP/1.1" 200 612 0.{:03}'
    lines = [line.format(n) for n in range(1, 200)]
    whole = write_lines(tmp_path / "shop.log", *lines)
    halves = [write_lines(tmp_path / f"shop.log.{n}", *lines[n::2]) for n in (0, 1)]
    samples = [formats.read(*paths, sample_rate=0.3) for paths in ([whole], halves)]
    assert samples[0].digest == samples[1].digest


def test_counts_and_rates_of_a_sample_are_marked(files):
    whole, sample = (formats.read(files["otlp"], sample_rate=rate) for rate in (1, 0.5))
    with pytest.warns(UserWarning, match=r"1 trace in 2\. Divide counts and rates by 0\.5"):
        analytics.littles_law(sample.requests)
    with pytest.warns(UserWarning, match="1 trace in 2"):
        sample.series("request_finished_total")
    assert "1 trace in 2" in summarise(sample.between(10, 50)).imported[-1]
    assert "sample rates differ: 1 and 0.5" in repr(lab.compare(whole, sample))
    assert "sample at the rate 0.5" in repr(lab.compare(sample, sample))


def test_analyses_that_count_the_calls_of_a_sample_say_so(files):
    whole, sample = (formats.read(files["otlp"], sample_rate=rate) for rate in (1, 0.5))
    for calls in sample, sample.calls, sample.to_pandas("calls"):
        with pytest.warns(UserWarning, match=r"1 trace in 2\. Divide counts"):
            pairs = analytics.service_map(calls)
        shown, _ = DisplayFormatter().format(pairs)
        assert "a sample of 1 trace in 2" in shown["text/html"]
    with pytest.warns(UserWarning, match="1 trace in 2"):
        analytics.littles_law(analytics.requests(sample.calls))
    assert "1 trace in 2" in str(lab.percentiles(sample, window=10))
    with pytest.warns(UserWarning, match="1 trace in 2"):
        analytics.model_usage(sample)
    assert "sample" not in analytics.service_map(whole.calls)._repr_html_()


@pytest.mark.filterwarnings("ignore:.* calls are a sample")
@pytest.mark.parametrize(
    "shown",
    [
        lambda run, _: charts.plot(analytics.service_map(run.calls)).to_json(),
        lambda run, _: charts.plot(analytics.time_series(run.to_pandas("calls"), 10)).to_json(),
        lambda run, _: charts.throughput(run.calls).to_json(),
        lambda run, whole: comparison({"whole": whole, "other": run}).to_json(),
        lambda run, _: views.playback(run).body,
        lambda run, _: views.explore(run).body,
    ],
    ids=["map", "windows", "frame", "comparison", "playback", "explore"],
)
def test_plots_and_views_say_that_they_show_a_sample(files, shown):
    whole, sample = (formats.read(files["otlp"], sample_rate=rate) for rate in (1, 0.5))
    assert "a sample of 1 trace in 2" in shown(sample, whole)
    assert "1 trace in" not in shown(whole, whole)


def test_an_investigation_of_a_sample_gives_no_warning(files):
    sample = formats.read(files["otlp"], sample_rate=0.5)
    assert lab.investigate(sample.calls).during == lab.investigate(sample).during


def test_a_playback_says_that_it_was_scaled_up(files):
    whole = formats.read(files["otlp"])
    assert "Estimated from one request in 4." in playback_of(whole, whole.calls, weight=4).body


def test_a_chart_says_that_it_shows_a_sample(files):
    whole, sample = (formats.read(files["otlp"], sample_rate=rate) for rate in (1, 0.5))
    assert "1 trace in 2" in charts.throughput(sample).to_json()
    assert "sample" not in charts.throughput(whole).to_json().replace("samples", "")


def test_a_replay_of_a_sample_names_the_scale_of_the_real_load(files, tmp_path):
    formats.read(files["table"], sample_rate=0.5).save(tmp_path / "sample")
    spec = ReplaySpec(kind="replay", recording="sample", call=["db"])
    _, text = traffic_of(spec, tmp_path / "sample", {})
    assert "a sample of 1 trace in 2, so to reproduce the full load, set scale: 2" in text
