"""How the cost of visits that end early, or make new calls, is shared among the suspects."""

import math

import polars as pl
import pytest

from foundation_lab.investigation.shapes import shape_changes
from foundation_lab.investigation.z_scores import certain_increase

USUAL = {"cart": 1, "stock": 1, "pay": 1}
INNER = {"cart": {"db", "tax", "web"}, "stock": {"shelf"}}


def changes(now, usual=USUAL, before=20):
    """Return the suspects if twenty visits of web make each call as often as `now` says."""
    rows = [
        {
            "visit": visit,
            "service": "web",
            "operation": "GET /",
            "size": len(made),
            "step": step,
            "is_remote": True,
            "repeats": made.get(step),
            "place": list(made).index(step) + 1 if step in made else None,
        }
        for visit, made in enumerate([now] * 20 + [usual] * before)
        for step in usual | now
    ]
    is_during = pl.col("visit") < 20
    return list(shape_changes(pl.DataFrame(rows), is_during, ~is_during, INNER))


ALL = certain_increase(20, 20, 0, 20)
"""The share of visits that counts if all of them have changed."""


def test_early_end_is_blamed_on_the_service_then_its_last_callee_then_the_next():
    found = changes({"cart": 1})
    shares = {each.service: each.cost / (ALL * math.log(10)) for each in found}
    assert shares == pytest.approx(
        {"web": 1 / 2, "cart": 1 / 3, "stock": 1 / 6, "db": 1 / 9, "tax": 1 / 9}
    )
    assert [each.reason for each in found] == [
        "it skipped its usual call of stock in 20 of 20 calls",
        "web stopped early after calling it in 20 of 20 calls",
        *["web stopped early after calling cart, which depends on it"] * 2,
        "web did not call it in 20 of 20 calls",
    ]


@pytest.mark.parametrize(("step", "made"), [("mail", {"mail": 1}), ("pay", {"pay": 3})])
def test_new_call_or_more_than_twice_the_usual_number_costs_little(step, made):
    reason = f"it made additional calls of {step} in 20 of 20 calls"
    assert changes(USUAL | made) == [("web", pytest.approx(ALL * math.log(1.3)), reason)]


def test_twice_the_usual_calls_or_another_in_place_of_one_is_no_early_end():
    assert changes(USUAL) == changes(USUAL | {"pay": 2}) == []
    (found,) = changes({"cart": 1, "stock": 1, "voucher": 1})
    assert found.reason.startswith("it made additional calls of voucher")


def test_five_visits_show_what_is_usual():
    assert [bool(changes({"cart": 1}, before=count)) for count in (4, 5)] == [False, True]
