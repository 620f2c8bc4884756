"""On random systems, periods add up to the run, and every output agrees with the raw events.

``RANDOM_SYSTEMS=0:1000`` tries a tenth as many systems of each family.
"""

import os
import re
from itertools import pairwise
from random import Random

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal
from python_calamine import CalamineWorkbook

from foundation_lab import lab
from foundation_lab.cli.printing import run_tables, terminal
from foundation_lab.formatting import duration_text, number_text, share_text
from foundation_lab.recording.work.kinds import end_to_end_name, work_named
from tests.verdicts.case import FAMILIES, Case, words
from tests.verdicts.oracle import EVENTS
from tests.verdicts.tiles import check_tiles
from tests.verdicts.unfinished import check_unfinished

FIRST, LAST = map(int, os.environ.get("RANDOM_SYSTEMS", "0:10").split(":"))
SYSTEMS = [(family, number) for family in FAMILIES for number in range(FIRST // 10, LAST // 10)]
# The first has one fault on several agents, and the second has journeys that outlast requests.
SYSTEMS = sorted({*SYSTEMS, ("mild", 3), ("harsh", 1)})

FORMATS = {
    "count": number_text,
    "error rate": share_text,
    "throughput": number_text,
    "p50": duration_text,
    "p99": duration_text,
}

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # broken systems get cautions


@pytest.fixture(scope="module", params=SYSTEMS, ids=str)
def run(request, tmp_path_factory):
    family, number = request.param
    return Case(number, tmp_path_factory.mktemp(family), family).faulty


def from_events(run, stream, start, end):
    """Return the metrics of `FORMATS`. Only the fate of open work comes from the package."""

    def is_inside(time):
        return start - 1e-9 <= time and (time < end - 1e-9 or end == run.recording.horizon[1])

    (kind,) = (kind for kind in EVENTS if run.events.pieces(kind, stream))
    work = work_named(run.recording, kind)
    stuck = work.overdue.filter(work.groups_of(work.overdue) == stream)["start"]
    pieces = [piece for piece in run.events.pieces(kind, stream) if is_inside(piece.start)]
    latencies = [piece.end - piece.start for piece in pieces if piece.ok]
    count = sum(piece.end is not None for piece in pieces) + sum(map(is_inside, stuck))
    error_rate = 1 - len(latencies) / count if count else None
    late = [took for _, began, took in work.late.filter(group=stream).rows() if is_inside(began)]
    percentiles = np.quantile(latencies + late, [0.5, 0.99]) if latencies + late else [None, None]
    return [count, error_rate, len(latencies) / (end - start), *percentiles]


def close_to(numbers):
    return pytest.approx(numbers, abs=1e-8)


def with_work(result):
    return result.frame.filter(pl.col("count") > 0).sort("stream")


def without_journeys(frame):
    """Drop the end-to-end rows, which the `lab` analyses have but `Recording.periods` does not."""
    return frame.filter(~pl.col("stream").str.ends_with(end_to_end_name("")))


def test_adjacent_periods_add_up_to_the_run(run):
    recording, draw = run.recording, Random(run.case.seed)
    whole = with_work(lab.percentiles(recording)).select("stream", "count")
    edges = {*recording.horizon, *recording.periods["start"], draw.uniform(*recording.horizon)}
    frames, events = [], 0
    for start, end in pairwise(sorted(edges)):
        period = recording.between(start, end)
        frames.append(with_work(lab.percentiles(recording, start=start, end=end)))
        events += len(period.events.filter(pl.col("time") >= start - 1e-9))
        assert period.horizon == (start, end)
        assert period.periods["count"].sum() == without_journeys(frames[-1])["count"].sum()
        if len(frames[-1]):
            assert_frame_equal(with_work(lab.percentiles(period)), frames[-1])

    assert events == len(recording)
    periods = recording.periods.filter(pl.col("count") > 0)
    for parts, total in ((pl.concat(frames), whole), (periods, without_journeys(whole))):
        assert_frame_equal(parts.group_by("stream").agg(pl.sum("count")).sort("stream"), total)


def test_frames_agree_with_the_events(run):
    streams = {piece.group for kind in EVENTS for piece in run.events.pieces(kind)}
    rows = run.recording.periods.filter(pl.col("stream").is_in(streams))
    assert set(rows["stream"]) == streams
    for row in rows.to_dicts():
        period = {name: row[name] for name in ("stream", "start", "end")}
        count, error_rate, _, *percentiles = from_events(run, **period)
        (found,) = lab.percentiles(run.recording, **period).frame.to_dicts()
        for shown in (row, found):
            assert [shown["count"], shown["p50"], shown["p99"]] == close_to([count, *percentiles])
        if count:
            failed = (row["failed"] + row["overdue"]) / count
            assert [found["error_rate"], 1 - row["success"], failed] == close_to([error_rate] * 3)


def metrics_in(table):
    """Return the columns of `FORMATS`, given the rows of a table with its headings."""
    headings, *rows = table
    headings = [heading.removesuffix(" (s)") for heading in headings]
    return [[row[headings.index(name)] for name in FORMATS] for row in rows]


def periods_in(page):
    """Return the table of periods, skipping the link to it in a report's appendix."""
    section = re.search(r"(?s)Streams by period(?!</a>).*?</(details|section)>", page)[0]
    headings, *rows = (
        list(map(words, re.findall(r"(?s)<t[dh]\b.*?</t[dh]>", row)))
        for row in re.findall(r"(?s)<tr.*?</tr>", section)
    )
    return [headings, *(row for row in rows if row != headings)]


def test_every_output_displays_the_periods_of_the_frame(run, tmp_path):
    recording, frame = run.recording, run.recording.periods
    if frame["start"].n_unique() <= 1:
        pytest.skip("no fault divides this run")
    shared = {"summary": run.summary, "evidence": run.evidence}
    page = lab.report(recording, tmp_path / "report.html", **shared).read_text(encoding="utf-8")
    book = CalamineWorkbook.from_path(lab.report(recording, tmp_path / "report.xlsx", **shared))
    sheet = book.get_sheet_by_name("periods", load_merged_cells=False).to_python()
    values = [[None if cell == "" else cell for cell in row] for row in sheet]
    sections = run_tables.tables_of_recording(recording, run.summary, run.answer.card)
    (printed,) = (section.table for section in sections if "period" in section.table.headings)

    failed = pl.col("failed") + pl.col("overdue")
    throughput = (pl.col("count") - failed) / (pl.col("end") - pl.col("start"))
    error_rate = (failed / pl.col("count")).fill_nan(None)
    numbers = frame.select("count", error_rate, throughput.alias("rate"), "p50", "p99").rows()
    texts = [
        [write(value) for write, value in zip(FORMATS.values(), row, strict=True)]
        for row in numbers
    ]
    released = frame.select("stream", pl.col("count") - pl.col("overdue"), "success").rows()
    assert values[0][-3:] == ["client", "finished", "success"]
    assert [row[-3:] for row in values[1:]] == [close_to(list(row)) for row in released]
    if run.summary.clients:
        assert {"per second", "throughput"} <= {
            *book.get_sheet_by_name("clients", load_merged_cells=False).to_python()[0]
        }
    assert metrics_in(values) == [close_to(list(row)) for row in numbers]
    assert metrics_in(periods_in(page)) == texts
    assert metrics_in(periods_in(recording._repr_html_()))[:20] == texts[:20]
    assert metrics_in([printed.headings, *printed.rows])[:20] == texts[:20]
    lines = terminal.render(run.answer.card, recording, run.summary).plain.splitlines()
    assert [line for line in lines if len(line) > 100 or line.endswith(" ")] == []


def test_tiles_agree_with_the_analyses(run):
    check_tiles(run.recording)


def test_analyses_agree_on_unfinished_work(run):
    check_unfinished(run.case)
    assert run.case.wrong == []
