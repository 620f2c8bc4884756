import pandas as pd
import polars as pl
import pytest

from foundation_lab import lab
from tests.analytics.toolkit.frame_source.saved_files import (
    COUNT,
    MS,
    UNIX,
    both,
    followed,
    loaded,
)

LOG = {"timestamp": UNIX, "route": "/a", "duration": MS}


@both
@pytest.mark.parametrize(
    ("columns", "below", "cautions"),
    [
        (LOG, f"Total,,{MS.sum()}\n", 1),
        (LOG, ",Average,70\n", 1),
        (LOG, f"{UNIX.sum()},,{MS.sum()}\n", 1),
        (LOG, "0,/a,5000\n", 1),
        (LOG, "#REF!,/a,5000\n", 1),
        (LOG, f"{UNIX[-1]},/a,#VALUE!\n", 1),
        (LOG, ",,\n", 0),
        ({"route": "/a", "duration": MS}, f"Total,{MS.sum()}\n", 1),
        ({"size": MS}, f"{MS.sum()}\n", 1),
        ({"size": MS}, "oops\n", 1),
        ({"size": MS}, "N/A\n", 0),
        ({"size": [f"{each},0" for each in MS]}, "", 0),
    ],
)
def test_totals_and_bad_cells_are_excluded_and_named(library, columns, below, cautions):
    result = lab.percentiles(loaded(library, columns, below), q=1)
    assert result.frame["count", "p100"].rows() == [(COUNT, MS.max())]
    assert len(result.cautions) == cautions + ("duration" in columns)


@pytest.mark.parametrize(
    "columns",
    [
        {"operation": ["min", "max", "sum"], "size": [1, 2, 3]},
        {"size": [0] * 20 + [1, 1, 2]},
        {"size": [2**n for n in range(30)]},
        {"size": MS, "core": ["0", "1", "all"] * 20, "zip": MS.astype(str)},
    ],
)
def test_ordinary_rows_and_labels_are_left_alone(columns):
    result = lab.percentiles(pl.DataFrame(columns))
    assert (result.frame["count"].to_list(), result.cautions) == ([len(columns["size"])], ())


def test_a_doubtful_summary_row_is_named():
    result = lab.percentiles(loaded(pl, {"route": "/a", "size": MS}, "Average,70\n"))
    assert "`Average`" in result.cautions[0]


def test_an_ambiguous_decimal_mark_is_named():
    frame = pl.DataFrame({"size": ["1,251", "2,503"], "load": [1, 2]})
    assert "1,251" in lab.percentiles(frame).cautions[0]
    with pytest.raises(ValueError, match="1,251"):
        lab.percentiles(frame, column="size")


@both
def test_a_wrong_separator_and_a_missing_header_are_named(library):
    with pytest.raises(ValueError, match='sep=";"'):
        lab.percentiles(loaded(library, LOG, sep=";"))
    assert "lab.read" in lab.percentiles(loaded(library, LOG, header=False)).cautions[0]


@both
def test_precomputed_percentiles_are_not_requests(library):
    columns = {"Timestamp": UNIX, "Name": "Aggregated", "50%": MS, "99%": ["N/A", *MS[1:]]}
    history = loaded(library, columns)
    assert followed(history).frame["series", "shape"].rows() == [("99%", "flat")]
    with pytest.raises(ValueError, match="50%"):
        lab.percentiles(history, kind="requests", column="99%")


@both
@pytest.mark.parametrize("others", [{}, {"queue": 1}, {"queue": 1, "run": 1}])
def test_an_event_log_is_refused_until_it_is_pivoted_to_durations(library, others):
    events = [
        {"guest": f"g{guest}", "event": event, "time": guest + delay} | others
        for guest in range(30)
        for event, delay in (("arrive", 0), ("order", 1), ("leave", 5))
    ]
    log = loaded(library, events)
    with pytest.raises(ValueError, match="event log"):
        lab.percentiles(log)
    times = pd.DataFrame(events).pivot_table(index="guest", columns="event", values="time")
    spans = times[["arrive", "leave"]].set_axis(["start", "end"], axis=1)
    assert lab.percentiles(spans, kind="requests").frame["count", "p99"].rows() == [(30, 5)]


def test_a_title_above_the_header_is_named():
    frame = loaded(pd, {"Results": ["route", *"a" * COUNT], "": ["size", *MS]})
    assert "lab.read" in lab.percentiles(frame).cautions[0]


def test_two_snapshots_of_many_hosts_are_not_an_event_log():
    rows = [(time, f"h{host}", disk, 0.5) for time in (0, 9) for host in range(30) for disk in "ab"]
    frame = pl.DataFrame(rows, ["time", "host", "disk", "used"], orient="row")
    assert lab.percentiles(frame).frame["count"].to_list() == [2] * 60
