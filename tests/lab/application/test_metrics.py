"""Metrics on an application's fields are right or give a warning, both live and recorded."""

import warnings
from datetime import timedelta
from decimal import Decimal
from http import HTTPStatus
from uuid import UUID

import numpy as np
import pandas as pd
import pytest

from foundation_lab import Counter, lab, telemetry
from foundation_lab.alerting import ThresholdRule, backtest, query

pytestmark = pytest.mark.usefixtures("no_warnings")


@pytest.fixture(params=["live", "recorded"])
def totals(request, wall):
    """Emit each value as the `amount` of `shop.paid`, and return a metric's last samples."""

    def totals(metric, values):
        with lab.record() as runs:
            service = runs.observe(metric, every=100) if request.param == "live" else None
            with telemetry.span("shop.checkout"):
                telemetry.emit("cache.hits")
                for value in values:
                    telemetry.emit("shop.paid", amount=value)
            wall.now += 150
        samples = runs[0].series(metric, 100) if service is None else service.series(metric)
        return samples.filter(time=100).drop("time").rows()

    return totals


def paid(**options):
    return Counter("paid", "shop.paid", **options)


@pytest.mark.parametrize("status", [500, 500.0, "500", HTTPStatus(500), range(500, 600)], ids=repr)
def test_whole_number_selects_events(totals, status):
    assert totals(paid(where={"amount": status}), [500, 200, 200] * 10) == [(10,)]


@pytest.mark.parametrize("value", [502, 10**15, 2**63 + 1, UUID(int=1), Decimal("1.50")])
def test_label_is_shown_as_it_was_emitted(totals, value):
    assert totals(paid(by="amount"), [value, None, value]) == [(None, 1), (str(value), 2)]


def test_whole_number_selects_a_series(totals):
    assert totals(paid(by="amount")(amount=0), [0, 1]) == [("0", 1)]


def test_numpy_flag_selects_events(totals):
    assert totals(paid(where={"amount": np.True_}), [np.True_, True, False]) == [(2,)]
    assert totals(paid(where={"amount": np.True_}), [True, False]) == [(1,)]


AMOUNTS = [
    ([0, Decimal("9.5"), Decimal(3)], 12.5),
    ([0, timedelta(seconds=2)], 2),
    ([np.timedelta64(250, "ms"), np.timedelta64("NaT", "s"), np.timedelta64(10**9, "ns")], 1.25),
    ([Decimal("9.50")] * 3, 28.5),
    ([Decimal("1E+2"), 2, None], 102),
    ([timedelta(days=2, hours=1, minutes=1), timedelta(milliseconds=250)], 176_460.25),
    ([pd.Timedelta(seconds=1.5), timedelta(days=1)], 86_401.5),
]


@pytest.mark.parametrize(("values", "total"), [*AMOUNTS, ([True, False, True], 2)])
def test_amounts_are_summed(totals, values, total):
    assert totals(paid(value="amount"), values) == [(total,)]


@pytest.mark.parametrize(
    ("metric", "values", "named", "rows"),
    [
        (paid(value="amount"), [Decimal(2), "free"], "'amount'", [(2,)]),
        (paid(value="amount"), [0.5, -1], "negative", [(0.5,)]),
        (paid(value="amount"), [np.nan], "'amount'", [(0,)]),
        (paid(value="amount"), [None], "'amount'", [(0,)]),
        (paid(value="amount"), [np.timedelta64(1, "M")], "'amount'", [(0,)]),
        (paid(value="amuont"), [2], "'amount'", [(0,)]),
        (paid(where={"price": 2}), [2], "'amount'", [(0,)]),
        (paid(where={"amount": {">": 1}}), [2], "'amount'", [(0,)]),
        (paid(by="amount"), [0.5, 1], "'amount'", [(None, 1), ("1", 1)]),
        (paid(by="amount"), [[1]], "'amount'", [(None, 1)]),
        (Counter("n", "shop.payment"), [2], "'shop.paid'", [(0,)]),
        (Counter("n", "mail.sent"), [2], "'mail.sent'", [(0,)]),
        (Counter("n", "shop.piad"), [2], "'shop.paid'", [(0,)]),
        (Counter("n", "shop.checkout"), [], "'shop.checkout.stop'", [(0,)]),
        (Counter("n", "cache.hit"), [], "'cache.hits'", [(0,)]),
    ],
)
def test_missed_events_give_one_warning(totals, metric, values, named, rows):
    with pytest.warns(UserWarning, match=named) as warned:
        assert totals(metric, values) == rows
    assert len(warned) == 1


def test_warning_is_no_exception_even_if_warnings_are_errors(totals):
    with warnings.catch_warnings(record=True, action="error") as shown:
        assert totals(paid(value="amount"), [-1]) == [(0,)]
    assert len(shown) == 1


@pytest.mark.parametrize(
    "metric",
    [
        Counter("n", "shop.checkout.exception"),
        Counter("n", "shop.checkout.stop", where={"error": "Declined"}),
        Counter("n", "cache.miss"),
        Counter("n", "cache.miss", where={"shelf": "top"}),
        paid(where={"amount": 500}),
    ],
)
def test_true_zero_gives_no_warning(totals, metric):
    assert totals(metric, [200]) == [(0,)]


def test_recording_that_ends_before_the_first_sample_gives_a_warning(wall):
    with lab.record() as runs:
        wall.now += 1
        telemetry.emit("shop.paid")
        wall.now += 1.5
    with pytest.warns(UserWarning, match="every="):
        assert runs[0].series(paid()).is_empty()
    assert runs[0].series(paid(), every=2).rows() == [(2, 1)]


def test_application_that_ends_before_the_first_sample_still_warns():
    def record():
        with lab.record() as runs:
            runs.observe(paid(value="amount"), every=1000)
            telemetry.emit("shop.paid", amount="free")

    with pytest.warns(UserWarning, match="'amount'"):
        record()


def test_query_warns_only_about_a_misspelt_metric():
    with lab.record() as runs:
        telemetry.emit("shop.paid")
    with pytest.warns(UserWarning, match="'shop_paid_total'") as warned:
        query("shop_piad_total or absent(up)", runs[0].samples(), until=0)
    assert len(warned) == 1


def fired_values(amount, **options):
    with lab.record() as runs:
        for _ in range(2):
            telemetry.emit("shop.paid", amount=amount)
    options |= {"metric": "max", "measurement": "amount", "window": 100, "threshold": 1}
    rule = ThresholdRule(name="Large", event="shop.paid", **options)
    return backtest(runs[0], [rule]).transitions.filter(state="firing")["value"].to_list()


@pytest.mark.parametrize("amount", [Decimal("90.5"), timedelta(seconds=90.5)])
def test_rule_measures_and_compares_amounts(amount):
    assert fired_values(amount, where={"amount": {">": 90}, "coupon": None}) == [90.5]


def test_rule_warns_once_about_values_that_are_not_numbers():
    with pytest.warns(UserWarning, match="'amount'") as warned:
        assert fired_values("free") == []
    assert len(warned) == 1


def test_live_series_without_samples_gives_a_warning():
    with lab.record() as runs:
        service = runs.observe(paid(), every=1000)
        telemetry.emit("shop.paid")
        assert service.series(paid()).is_empty()
    with pytest.warns(UserWarning, match="every="):
        assert service.series(paid()).is_empty()


def test_query_warns_about_a_number_that_is_used_as_a_label():
    with lab.record() as runs:
        service = runs.observe()
        telemetry.emit("shop.paid", status=200)
    for source in (service, runs[0].samples()):
        with pytest.warns(UserWarning, match="'status'"):
            query("sum by (status) (shop_paid_total)", source, until=0)


@pytest.mark.parametrize("fields", [{"amount": pd.NA}, {"amount": "free"}])
def test_value_that_does_not_fit_is_recorded_as_null(fields):
    def record():
        with lab.record() as runs:
            telemetry.emit("shop.paid", amount=1)
            telemetry.emit("shop.paid", **fields)
        return runs[0]

    with pytest.warns(Warning, match="'amount'") as warned:
        assert record().frame("shop.paid")["amount"].to_list() == [1, None]
    assert "Frozen" not in str(warned[0].message)
