"""Downloaded series end where the server's do, although the downloads have no stale markers."""

import pytest

from foundation_lab import formats
from foundation_lab.alerting import query
from foundation_lab.recording.recording import Recording
from tests.formats.metrics.answers import T0, markers, notes, samples, save, series
from tests.formats.samples import write_lines

STEPS = range(0, 601, 15)
UP = series("up", STEPS, job="other")


def scrapes(begin, end, every=15):
    """Return times at the offset of a target, of which some are a little late."""
    return [time + 7.2 + 0.003 * (time % 4 == 1) for time in range(begin, end, every)]


@pytest.fixture
def read(tmp_path):
    return lambda *result, **more: formats.read(save(tmp_path / "a.json", *result, **more))


@pytest.mark.parametrize(
    ("times", "ends"),
    [
        ([120, 135], [150]),
        ([120], [135]),
        ([0, 15, 45, 585], [30, 60, 600]),
        ([570, 585, 600], []),
        (STEPS, []),
    ],
)
def test_missing_step_ends_a_series(read, times, ends):
    recording = read(UP, series("depth", times))
    assert markers(recording, "depth") == ends
    assert len(recording) == len(STEPS) + len(times)
    assert ("stale from their first missing step: 1" in notes(recording)) == bool(ends)


def test_rule_sees_the_end_also_after_saving(read, tmp_path):
    saved = read(UP, series("depth", [120, 135])).save(tmp_path / "saved")
    source = formats.ImportedSeries(Recording.load(saved))
    assert query("depth", source, until=600, every=15)["time"].to_list() == [120, 135]


def test_expression_that_is_true_at_every_other_step_ends_between_them(read):
    recording = read(series(None, [0, 30, 60, 90]), series(None, [105], code="500"))
    assert markers(recording, "value") == [15, 45, 75, 105]


def test_series_with_a_longer_interval_on_the_same_steps_does_not_flicker(read):
    recording = read(UP, series("slow", range(0, 301, 60)))
    assert markers(recording, "slow") == [360]
    assert (
        "with a longer interval than the others, which are not taken as stale between their "
        "samples: 1"
    ) in notes(recording)


def test_raw_series_ends_one_scrape_after_its_last_sample(read):
    times = scrapes(0, 120) + scrapes(135, 300)
    recording = read(UP, series("depth", times, job="shop"))
    assert markers(recording, "depth") == pytest.approx([127.2, 307.2], abs=0.01)
    assert markers(recording, "up") == []
    assert "taken as stale one interval later: 1" in notes(recording)


def test_late_scrape_and_the_last_scrape_of_an_answer_end_nothing(read):
    times = [*scrapes(0, 120), 127.2 + 6, *scrapes(135, 585)]
    assert markers(read(series("up", range(10, 596, 15)), series("depth", times)), "depth") == []


@pytest.mark.parametrize(
    ("labels", "end"),
    [
        ({"job": "shop", "instance": "a"}, 137.2),
        ({"job": "shop", "instance": "c"}, 157.2),
        ({"job": "new"}, 187.2),
    ],
)
def test_short_raw_series_has_the_interval_of_its_target_job_or_metric(read, labels, end):
    recording = read(
        series("up", [0, *scrapes(0, 600, 10)], job="shop", instance="a"),
        series("up", scrapes(0, 600, 30), job="shop", instance="b"),
        series("depth", scrapes(0, 600, 60), job="old"),
        series("depth", [127.2], **labels),
    )
    assert markers(recording, "depth") == [end]


def test_changed_scrape_interval_is_not_an_end(read):
    times = scrapes(0, 120) + scrapes(120, 600, 60)
    assert markers(read(UP, series("depth", times)), "depth") == []


def test_series_without_a_regular_interval_gets_a_note_instead(read):
    regular = series("up", scrapes(0, 600), job="shop")
    recording = read(regular, series("pushed", [7.2, 10, 31, 44, 90, 91], job="shop"))
    assert markers(recording, "pushed") == []
    assert "without a regular interval, which become stale five minutes after a sample: 1" in notes(
        recording
    )


def test_irregular_whole_seconds_are_not_steps(read):
    assert markers(read(series("pushed", [0, 1, 5, 12, 30, 33, 70])), "pushed") == []


def test_instant_queries_in_a_loop_are_one_series_without_gaps(tmp_path):
    vectors = [[{"metric": {}, "value": [T0 + time, "1"]}] for time in (0, 15.02, 30.05, 45.06)]
    answers = ({"data": {"resultType": "vector", "result": each}} for each in vectors)
    recording = formats.read(write_lines(tmp_path / "loop", *answers))
    assert (markers(recording, "value"), len(recording.facts.notes)) == ([], 3)


def test_next_download_continues_a_series_and_overlaps_count_once(tmp_path):
    first = save(tmp_path / "1.json", series("up", range(0, 301, 15)))
    second = save(tmp_path / "2.json", series("up", range(285, 901, 15)))
    recording = formats.read(second, first)
    assert [row[0] for row in samples(recording)] == list(range(0, 901, 15))
    assert markers(recording, "up") == []


@pytest.mark.parametrize(("last", "ends"), [(480, []), (300, []), (285, [300])])
def test_answer_that_stops_before_the_others_ends_only_if_much_earlier(tmp_path, last, ends):
    short = save(tmp_path / "depth.json", series("depth", range(0, last + 1, 15)))
    recording = formats.read(short, save(tmp_path / "up.json", UP))
    assert markers(recording, "depth") == ends
    assert ("depth.json: series that stop" in notes(recording)) == (not ends)


@pytest.mark.parametrize(
    ("times", "ends"),
    [(range(450, 500, 15), [510]), (range(-60, 541, 15), []), (range(15, 586, 15), [])],
    ids=["inside the others", "downloaded earlier", "one step at each edge"],
)
def test_answer_that_also_begins_after_the_others_has_ended(tmp_path, times, ends):
    short = save(tmp_path / "depth.json", series("depth", times))
    recording = formats.read(short, save(tmp_path / "up.json", UP))
    assert markers(recording, "depth") == ends
    assert "series that stop" not in notes(recording)


@pytest.mark.parametrize("with_others", [True, False])
def test_flapping_raw_series_in_its_own_file_ends_each_time(tmp_path, with_others):
    times = [time for number, time in enumerate(scrapes(0, 225)) if number % 6 < 3]
    files = [save(tmp_path / "flap.json", series("flap", times, job="a"))]
    files += [save(tmp_path / "up.json", series("up", scrapes(0, 225), job="a"))] * with_others
    assert markers(formats.read(*files), "flap") == pytest.approx([45, 135], abs=0.01)


def test_single_raw_samples_have_the_interval_of_their_target_in_another_file(tmp_path):
    rare = save(tmp_path / "rare.json", series("rare", [97.2, 247.203, 442.2], job="a"))
    up = save(tmp_path / "up.json", series("up", scrapes(0, 600), job="a"))
    expected = pytest.approx([105, 255, 450], abs=0.01)
    assert markers(formats.read(rare, up), "rare") == expected


@pytest.mark.parametrize(
    ("values", "more", "ends"),
    [
        ([1, 1, "NaN"], {}, [30]),
        ([1, "NaN", "NaN"], {}, [45]),
        ([1, "NaN", 1], {}, [45]),
        ([1, "NaN", 1], {"isPartial": False}, [15, 45]),
        ([1, "NaN", 1], {"stats": {"seriesFetched": "2"}}, [15, 45]),
    ],
)
def test_nan_is_a_marker_where_victoria_metrics_writes_one(read, values, more, ends):
    depth = series("depth", zip(STEPS, values, strict=False))
    assert markers(read(UP, depth, **more), "depth") == ends


def test_nan_of_an_expression_is_a_value(read):
    ratio = series(None, [(0, 1), (15, "NaN")])
    assert markers(read(UP, ratio), "value") == [30]


@pytest.mark.parametrize(("heading", "ends"), [("depth{job=a}", [30]), ("depth", [])])
def test_empty_cell_ends_a_series_of_prometheus_but_a_missing_row_does_not(tmp_path, heading, ends):
    cells = {0: 1, 15: 1, 30: "", 45: 1, 60: 1, 120: 1, 135: 1}
    rows = (f"{(T0 + time) * 1000},{cell},1" for time, cell in cells.items())
    recording = formats.read(write_lines(tmp_path / "t.csv", f"Time,{heading},other", *rows))
    assert markers(recording, "depth") == ends
    assert ("an empty cell does not make a series stale" in notes(recording)) == (not ends)


@pytest.mark.parametrize(
    ("times", "ends"),
    [
        pytest.param([0, 15, 45], [30, 60], id="half of the distances are the step"),
        pytest.param([0, 15, 45, 90], [], id="a third of them"),
        pytest.param([0, 15], [30], id="one distance"),
    ],
)
def test_answer_has_steps_if_half_of_its_distances_are_one(read, times, ends):
    assert markers(read(series("depth", times), series("late", [600])), "depth") == ends


@pytest.mark.parametrize(("slow", "ends"), [(4, [30, 60, 90, 120]), (5, [])])
def test_five_equal_distances_are_an_interval_and_four_are_gaps(read, slow, ends):
    times = [0, *range(15, 16 + 30 * slow, 30), *range(30 + 30 * slow, 601, 15)]
    assert markers(read(UP, series("depth", times)), "depth") == ends


def test_gap_before_the_first_regular_scrapes_is_an_end(read):
    times = [7.2, *scrapes(60, 600)]
    assert markers(read(UP, series("depth", times)), "depth") == pytest.approx([22.2], abs=0.01)


def test_gap_after_a_changed_interval_is_measured_by_the_new_one(read):
    times = scrapes(0, 120, 10) + scrapes(120, 330, 30) + scrapes(420, 480, 30)
    found = markers(read(UP, series("depth", times)), "depth")
    assert found == pytest.approx([337.2, 487.2], abs=0.01)


@pytest.mark.parametrize(("late", "ends"), [(7.5, []), (7.6, [142.2])])
def test_scrape_is_missed_after_one_and_a_half_intervals(read, late, ends):
    times = [round(7.2 + t + late * (t > 120), 1) for t in range(0, 586, 15)]
    assert markers(read(UP, series("depth", times)), "depth") == ends


@pytest.mark.parametrize(("other", "ends"), [(97, []), (98, [105]), (112, [105]), (113, [])])
def test_table_shows_an_end_by_a_row_within_half_an_interval(tmp_path, other, ends):
    rows = [f"{(T0 + time) * 1000},1," for time in range(0, 91, 15)]
    rows += [f"{(T0 + time) * 1000},,1" for time in (other, 300)]
    recording = formats.read(write_lines(tmp_path / "t.csv", "Time,depth{job=a},other", *rows))
    assert markers(recording, "depth") == ends


def test_series_that_an_export_continues_has_no_inferred_ends(tmp_path):
    answer = save(tmp_path / "a.json", UP, series("queue_depth", [0, 15]))
    export = write_lines(tmp_path / "b.txt", f"queue_depth 1 {T0 + 90}000")
    assert markers(formats.read(answer, export), "queue_depth") == []
