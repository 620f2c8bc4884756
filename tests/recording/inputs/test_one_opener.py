"""A table gives the same answer to every function, whatever form it comes in."""

import bz2
import json
from pathlib import Path

import polars as pl
import pytest
import xlsxwriter

from foundation_lab import formats, lab
from foundation_lab.errors import InvalidFile, InvalidRecording

ROWS = 60
SECONDS = [10 * row for row in range(ROWS)]
UNIX = [1_772_442_000 + second for second in SECONDS]
DATES = [f"2026-03-02T09:{second // 60:02}:{second % 60:02}Z" for second in SECONDS]
VALUES = [20 + row % 5 for row in range(ROWS)]
CALLS = {"latency_ms": VALUES, "status": [503 if row < 15 else 200 for row in range(ROWS)]}
TIMES = {
    "usual heading": {"timestamp": DATES},
    "dates": {"id": range(ROWS), "created_at": DATES},
    "Unix times": {"tenant": ["a"] * ROWS, "sent at": UNIX},
    "finer of two dates": {"billed_on": [f"2026-04-0{1 + s // 300}" for s in SECONDS], "on": DATES},
    "counter": {"t": SECONDS},
}
NOTES = [["Field", "Value"], ["Service", "shop"], ["Date", "2026-03-02"], ["Status", "final"]]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def saved(name, content):
    path = Path(name)
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def cells(table):
    return [table.columns, *table.rows()]


def workbook(**sheets):
    with xlsxwriter.Workbook("log.xlsx") as book:
        for name, rows in sheets.items():
            sheet = book.add_worksheet(name)
            for number, row in enumerate(rows):
                sheet.write_row(number, 0, row)
    return "log.xlsx"


TABLE_FORMS = {
    "csv": lambda table: saved("log.csv", table.write_csv()),
    "upper case": lambda table: str(saved("LOG.CSV", table.write_csv())),
    "no suffix": lambda table: str(saved("export", table.write_csv(separator="\t"))),
    "bzip2": lambda table: saved("log.csv.bz2", bz2.compress(table.write_csv().encode())),
    "folder": lambda table: str(saved("logs/monday.csv", table.write_csv()).parent),
    "pattern": lambda table: saved("day1", table.write_csv()) and "day*",
    "titled csv": lambda table: saved("log.txt", "Monday\n\n" + table.write_csv()),
    "parquet": lambda table: table.write_parquet("log.pq") or "log.pq",
    "workbook": lambda table: workbook(log=cells(table)),
    "titled workbook": lambda table: workbook(log=[["Monday"], [], *cells(table)]),
    "after notes": lambda table: workbook(notes=NOTES, empty=[], log=[[], *cells(table)]),
    "polars": lambda table: table,
    "pandas": lambda table: table.to_pandas(),
}
FORMS = TABLE_FORMS | {
    "json lines": lambda table: saved("app.log.1", table.write_ndjson()),
    "json": lambda table: saved("log.json", table.write_json()),
}


def is_path(given):
    return isinstance(given, str | Path)


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("times", TIMES)
def test_every_function_reads_a_log_in_every_form(times, form):
    table = pl.DataFrame(TIMES[times] | CALLS)
    given = FORMS[form](table)
    declared = {} if is_path(given) else {"failed": pl.col("status") >= 500}

    result = lab.percentiles(given, **declared)
    figures = result.frame.select("count", "error_rate", "p50", "throughput").row(0)
    assert figures == pytest.approx((ROWS, 0.25, 0.022, 0.75 * ROWS / SECONDS[-1]), rel=1e-3)
    assert not result.cautions

    gate = lab.gate(given, at_most={"error_rate": "1%", "p50": 1})
    assert gate.frame["value"].to_list() == pytest.approx([0.25, 0.022])

    assert lab.compare(given, table).regressions == lab.compare(table, given).regressions == ()


@pytest.mark.parametrize("analysis", [lab.histogram, lab.trends, lab.anomalies, lab.correlations])
def test_other_analyses_agree_on_a_path_and_its_dataframe(analysis):
    table = pl.DataFrame(TIMES["dates"] | CALLS).drop("id")
    by_path = analysis(TABLE_FORMS["csv"](table))
    as_frame = analysis(table, failed=pl.col("status") >= 500)
    assert by_path.outcome == as_frame.outcome
    assert len(by_path.cautions) == len(as_frame.cautions)


@pytest.mark.parametrize("form", TABLE_FORMS)
@pytest.mark.parametrize("times", ["dates", "Unix times", "counter"])
def test_metrics_get_the_same_time_column_in_every_form(times, form):
    table = pl.DataFrame(TIMES[times] | {"mib": [s / 10 for s in SECONDS]}).drop("id", strict=False)
    result = lab.percentiles(TABLE_FORMS[form](table), window=300)
    assert result.frame["p50"].to_list() == [14.5, 44.5]


def test_unusual_time_column_is_the_start_and_damaged_lines_count_once():
    table = pl.DataFrame({"created_at": [UNIX[0], UNIX[1]], "duration_s": [500.5, 1.5]})
    with pytest.warns(formats.NotAllRead):
        run = lab.read(saved("log.jsonl", table.write_ndjson() + '{"created_at": 17\n'))
    assert run.calls["start"].sort().diff()[1] == 10
    assert len(run.facts.unread) == 1


def test_label_that_begins_with_a_digit_is_not_the_time_of_metrics():
    table = pl.DataFrame({"host": "10.0.0.1", "created_at": DATES, "mib": VALUES})
    assert lab.read(FORMS["csv"](table)).horizon == (0, SECONDS[-1])


def test_durations_without_statuses_are_calls():
    table = pl.DataFrame({"created_at": DATES, "duration_seconds": VALUES})
    assert len(lab.read(FORMS["csv"](table)).calls) == ROWS


def test_logfmt_has_the_same_time_columns():
    lines = (f"created_at={date} path=/ status=200 duration=20ms\n" for date in DATES)
    assert len(lab.read(saved("app.log", "".join(lines))).calls) == ROWS


@pytest.mark.parametrize(
    "text",
    [
        pl.DataFrame({"a": DATES, "b": VALUES}).write_csv(include_header=False),
        pl.DataFrame({"elapsed": SECONDS, "status": 200}).write_csv(),
        pl.DataFrame({"id": SECONDS, "bytes": UNIX, **CALLS}).write_csv(),
    ],
    ids=["no header", "rising durations", "sizes"],
)
def test_table_without_times_is_still_refused(text):
    with pytest.raises(InvalidFile, match="no timestamp column"):
        lab.read(saved("log.csv", text))


# -- Cautions --------------------------------------------------------------------------------------

HISTORY = pl.DataFrame({"Timestamp": UNIX, "Users": 5, "50%": VALUES, "95%": VALUES})


@pytest.mark.parametrize("form", ["csv", "after notes", "pandas"])
@pytest.mark.parametrize("analysis", [lab.percentiles, lab.trends])
def test_rows_that_summarise_requests_get_a_caution(analysis, form):
    assert len(analysis(FORMS[form](HISTORY)).cautions) == 1
    assert not analysis(FORMS[form](HISTORY.drop("95%"))).cautions


@pytest.mark.parametrize(
    ("analysis", "column", "series", "count"),
    [
        (lab.percentiles, "95%", "p95", 1),
        (lab.percentiles, "Users", "Users", 0),
        (lab.trends, "95%", "p95", 0),
    ],
)
def test_caution_on_summaries_follows_the_selection(analysis, column, series, count):
    assert len(analysis(HISTORY, column=column).cautions) == count
    assert len(analysis(FORMS["csv"](HISTORY), stream=series).cautions) == count


@pytest.mark.parametrize(("other", "count"), [("dropped_iterations", 1), ("vus", 0)])
def test_dropped_load_is_a_caution_in_both_forms(other, count):
    metrics = ["http_req_duration", "iterations", other] * (ROWS // 3)
    columns = {"metric_name": metrics, "timestamp": UNIX, "metric_value": VALUES}
    table = pl.DataFrame(columns | {"status": 200, "expected_response": True})
    by_path = lab.percentiles(FORMS["csv"](table)).cautions
    assert list(lab.percentiles(table, failed=pl.col("status") >= 500).cautions) == list(by_path)
    assert len(by_path) == count


def test_what_a_file_cannot_show_is_a_note():
    def count(given):
        result = lab.percentiles(given)
        assert not result.cautions
        return len(result._card.advisories)

    no_statuses = FORMS["csv"](pl.DataFrame({"timestamp": DATES, "latency_ms": VALUES}))
    assert count(no_statuses) == 1
    assert count(lab.read(no_statuses).with_failures(pl.col("duration") > 1)) == 0
    of_hey = pl.DataFrame({"response-time": 0.02, "status-code": 200, "offset": SECONDS})
    assert count(FORMS["csv"](of_hey)) == 2
    assert count(lab.read(FORMS["csv"](of_hey), unread="accept")) == 1


# -- Sheets ----------------------------------------------------------------------------------------

LOG = cells(pl.DataFrame({"timestamp": DATES} | CALLS))


def test_first_sheet_with_data_at_its_top_is_read_and_named():
    run = lab.read(
        workbook(memory=[["timestamp", "mib"], *zip(UNIX, VALUES, strict=True)], log=LOG)
    )
    assert run.calls.is_empty()
    assert any("'memory'" in note for note in run.facts.notes)


@pytest.mark.parametrize(
    "form", ["Mar {:02}, 2026", "Q1 20{:02}", "janvier 20{:02}", "[{} Mar 26]"]
)
def test_dates_in_words_are_data(form):
    cpu = [["date", "cpu"], *([form.format(day), day % 7] for day in range(1, 21))]
    assert lab.percentiles(workbook(cpu=cpu, log=LOG)).frame[:, :2].rows() == [("cpu", 20)]


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead")
@pytest.mark.parametrize("place", ["beside", "below"])
def test_a_smaller_table_does_not_take_the_header_from_the_first_row(place):
    rows = [["time", "cpu"], *map(list, zip(DATES[:12], VALUES, strict=False))]
    if place == "beside":
        rows[3] += [None, "start", "end", "service"]
    else:
        rows += [[], ["start", "end", "service"], ["noon", "evening", "db"]]
    assert lab.percentiles(workbook(cpu=rows)).frame[:, :2].rows() == [("cpu", 12)]


@pytest.mark.parametrize("rows", [2, ROWS])
@pytest.mark.parametrize(
    "above",
    [[["start", "end"], DATES[:2], DATES[2:4], []], [["Monday"], [f"Exported {DATES[0]}"]]],
    ids=["summary", "title"],
)
def test_a_smaller_table_in_the_first_row_does_not_hide_a_log(above, rows):
    assert len(lab.read(workbook(log=[*above, *LOG[: rows + 1]])).calls) == rows


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead")
@pytest.mark.parametrize("title", [[], [["Monday"]]], ids=["plain", "titled"])
@pytest.mark.parametrize("gap", [1, 4, ROWS])
@pytest.mark.parametrize("begins", [1, 3])
@pytest.mark.parametrize("length", [1, ROWS - 4])
def test_a_table_at_the_side_does_not_take_the_header(title, gap, begins, length):
    rows = [["time", "cpu"], *map(list, zip(DATES, VALUES, strict=True))]
    rows.insert(gap, [None, None])
    side = [["name", "value"], *([f"limit {'x' * n}", 0.9] for n in range(length))]
    if length > 1 and gap == begins:
        side = side[:20]  # beside a gap, only its length tells a second table from a header
    for row, more in zip(rows[begins:], side, strict=False):
        row += [None, *more]
    found = lab.percentiles(workbook(cpu=[*title, *rows]))
    assert found.frame[:, :2].rows() == [("cpu", ROWS)]


def test_a_sheet_with_only_headings_is_no_rival():
    assert len(lab.read(workbook(template=LOG[:1], log=LOG)).calls) == ROWS


def test_a_gap_below_the_header_does_not_favour_a_title():
    rows = [["Monday"], [f"Exported {DATES[0]}"], LOG[0], [], *LOG[1:]]
    assert len(lab.read(workbook(log=rows)).calls) == ROWS


def test_the_only_sheet_with_a_log_is_read():
    totals = [["route", "count"], ["/cart", 7], ["/pay", 9]]
    memory = [["timestamp", "mib"], *zip(UNIX, VALUES, strict=True)]
    assert len(lab.read(workbook(totals=totals, memory=memory, log=LOG)).calls) == ROWS


def test_first_sheet_with_a_title_has_no_precedence():
    memory = [["Memory"], ["timestamp", "mib"], *zip(UNIX, VALUES, strict=True)]
    assert len(lab.read(workbook(memory=memory, log=LOG)).calls) == ROWS


def test_equally_likely_sheets_are_refused():
    with pytest.raises(InvalidFile, match="'monday' and 'tuesday'"):
        lab.read(workbook(notes=NOTES, monday=LOG, tuesday=LOG))


def test_a_further_known_heading_does_not_choose_between_two_logs():
    sample = [[*LOG[0], "route"], *([*row, "/cart"] for row in LOG[20:30])]
    with pytest.raises(InvalidFile, match="'all' and 'sample'"):
        lab.read(workbook(all=[["Monday"], *LOG], sample=sample))


def test_a_hidden_sheet_is_no_rival():
    with xlsxwriter.Workbook("log.xlsx") as book:
        log, scratch = book.add_worksheet("log"), book.add_worksheet("scratch")
        for number, row in enumerate(LOG):
            log.write_row(number + 1, 0, row)
            scratch.write_row(number, 0, row if number < 9 else [])
        scratch.hide()
    assert len(lab.read("log.xlsx").calls) == ROWS


def test_results_name_the_sheet_and_an_unusual_time_column():
    table = pl.DataFrame({"signed_up": DATES} | CALLS)
    for path, names in [
        (workbook(notes=NOTES, traffic=cells(table)), ["'traffic'", "'signed_up'"]),
        (saved("log.jsonl", table.write_ndjson()), ["'signed_up'"]),
    ]:
        for result in lab.percentiles(path), lab.gate(path, at_most={"error_rate": "1%"}):
            assert all(name in str(result) for name in names)


def test_an_error_in_the_first_sheet_says_that_there_are_others():
    changes = [["date", "author"], ["2026-03-01", "ops"], ["2026-03-02", "ops"]]
    with pytest.raises(InvalidFile, match="sheet 'changes'"):
        lab.read(workbook(changes=changes, log=LOG))


def test_named_columns_are_found_far_down_a_sheet():
    path = workbook(log=[*[["Remark"]] * 80, ["a", "b"], *zip(UNIX, VALUES, strict=True)])
    assert len(formats.read_calls(path, time="a", duration="b", unit="ms").calls) == ROWS


# -- Scenarios -------------------------------------------------------------------------------------

SCENARIO = {
    "name": "shop",
    "description": "One client",
    "seed": 1,
    "horizon": 2,
    "services": {"db": {"kind": "backend", "service_time": 0.01}},
    "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 5}, "call": ["db"]}},
}


def runs_of(given):
    return len(lab.gate(given, at_most={"error_rate": "1%"}, seeds=2, workers=0).results)


@pytest.mark.parametrize(
    ("name", "encoding"), [("shop.json", "utf-8"), ("shop", "utf-8"), ("shop.TXT", "utf-16")]
)
def test_scenario_is_run_whatever_its_suffix(name, encoding):
    assert runs_of(saved(name, json.dumps(SCENARIO).encode(encoding))) == 2


@pytest.mark.parametrize(("right", "wrong"), [("horizon", "horizn"), ("1,", "1")])
def test_mistake_in_a_scenario_is_reported_with_its_place(right, wrong):
    with pytest.raises(InvalidFile, match=r"shop\.json:1:\d+"):
        runs_of(saved("shop.json", json.dumps(SCENARIO).replace(right, wrong, 1)))


@pytest.mark.parametrize("text", [None, "timestamp,latency_ms\n01/02/2026,5\n"])
def test_gate_refuses_a_log_as_an_analysis_does(text):
    path = saved("log.csv", text) if text else "log.csv"
    with pytest.raises(InvalidRecording) as of_analysis:
        lab.percentiles(path)
    with pytest.raises(InvalidRecording) as of_gate:
        runs_of(path)
    assert str(of_gate.value) == str(of_analysis.value)


@pytest.mark.parametrize("lines", [1, 3])
def test_log_that_mentions_a_section_is_no_scenario(lines):
    record = {
        "timestamp": UNIX[0],
        "path": "/",
        "tags": {"services": 1},
        "latency_ms": 20,
        "status": 200,
    }
    path = saved("log.json", f"{json.dumps(record)}\n" * lines)
    assert lab.gate(path, at_most={"error_rate": "1%"}).frame["value"].to_list() == [0]


@pytest.mark.parametrize("name", ["log.jsonl", "log.NDJSON", "app.log"])
def test_log_of_one_record_is_no_scenario(name):
    record = {"timestamp": UNIX[0], "latency_ms": 20, "status": 200, "services": "db"}
    path = saved(name, json.dumps(record))
    assert lab.gate(path, at_most={"error_rate": "1%"}).frame["value"].to_list() == [0]
