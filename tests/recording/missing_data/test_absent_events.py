"""An event that did not occur has no rows, and a name that is nearly right gives a warning."""

import polars as pl
import pytest

from foundation_lab import Backend, CircuitBreaker, Simulation, request
from foundation_lab.errors import UnknownName


@pytest.fixture(scope="module")
def run():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1, error_rate=1)
    breaker = CircuitBreaker(sim, "db", failure_threshold=1)
    sim.run(sim.process(request(sim, "web", lambda: breaker.call(db.request))))
    sim.telemetry.emit("shop.refunded", {"amount": 2.0})
    sim.telemetry.emit("shop.order.paid", {"amount": 3.0}, {"till": "a"})
    sim.telemetry.emit("shop.closing")
    return sim.recording


@pytest.mark.parametrize(
    "name",
    ["swim.suspected", "shop.order.unpaid", "shop.closed", "shop.ordered", "swim.*", "retry.*"],
)
def test_event_that_did_not_occur_has_no_rows_and_no_warning(run, name):
    assert run.frame(name).height == run.lazy_frame(name).collect().height == 0
    assert run.frame(name, ["time", "age"]).columns == ["time", "age"]


def test_fields_of_an_absent_event_can_be_measured(run):
    rows = run.frame("swim.suspected")
    assert (rows["age"].sum(), rows["age"].mean()) == (0, None)
    assert (rows["member"] == "a").sum() == (rows["member"] != "a").sum() == 0
    assert rows.filter(pl.col("age") > 1, member="a")["age"].to_list() == []
    assert rows["sequence"].dtype == run.events["sequence"].dtype
    assert [batch.height for batch in run.batches("swim.suspected", ["age"])] == [0]


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("shop.refund", "but 'shop.refunded' was"),
        ("shop.refunds", "but 'shop.refunded' was"),
        ("shop.order.piad", "but 'shop.order.paid' was"),
        ("order.paid", "but 'shop.order.paid' was"),
        ("shop.order", r"use 'shop.order.\*\*'"),
        ("shop.ordered.*", "but 'shop.order.paid' was"),
        ("circuit_breaker.opened", "no event is called"),
    ],
)
def test_name_that_is_nearly_right_warns_once_at_the_callers_line(run, name, hint):
    for read in (run.frame, run.lazy_frame):
        with pytest.warns(UserWarning, match=hint) as caught:
            read(name)
        assert [each.filename for each in caught] == [__file__]


def test_single_word_is_no_event(run):
    with pytest.raises(UnknownName, match=r"did you mean 'shop\."):
        run.frame("refunded")


def test_pattern_gives_the_events_of_all_its_names_in_order(run):
    assert run.frame("shop.**", ["event", "amount"]).rows() == [
        ("shop.refunded", 2.0),
        ("shop.order.paid", 3.0),
        ("shop.closing", None),
    ]
    assert run.frame("circuit_breaker.*")["to"].drop_nulls().to_list() == ["open"]
    with pytest.raises(UnknownName, match="did you mean 'amount'"):
        run.frame("shop.*", ["amuont"])


def test_frames_of_an_absent_event_and_an_absent_pattern_have_the_columns_of_the_bus(run):
    stamps = run.frame("shop.closing").columns
    assert run.frame("swim.suspected").columns == stamps
    assert run.frame("swim.*").columns == ["event", *stamps]


def test_unknown_column_of_an_event_that_occurred_is_refused(run):
    with pytest.raises(UnknownName, match="did you mean 'amount'"):
        run.frame("shop.refunded", ["time", "amuont"])
