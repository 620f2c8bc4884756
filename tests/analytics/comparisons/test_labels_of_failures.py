"""A label that only failures lack is a result of failing, so it is no slice."""

import polars as pl
import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, lab, poisson


def log(column, *, unlabelled, failing=None):
    """Every `unlabelled`-th request fails before it gets a label, and `failing` always fails."""
    labels = [None if n % unlabelled == 0 else "abc"[n % 7 % 3] for n in range(2400)]
    outcomes = ["error" if label in {None, failing} else "ok" for label in labels]
    return pl.DataFrame({column: labels, "duration": 0.1, "outcome": outcomes})


@pytest.mark.parametrize("column", ["route", "upstream"])
def test_the_whole_change_is_found_without_a_slice(column):
    found = lab.compare(log(column, unlabelled=50), log(column, unlabelled=2))
    assert [(each.measure, each.conditions) for each in found.findings] == [("errors", {})]
    assert (found.findings[0].before, found.findings[0].after) == (0.02, 0.5)


def test_a_column_that_the_user_names_may_be_the_cause():
    found = lab.compare(log("app", unlabelled=2400), log("app", unlabelled=5), by="app")
    first = found.findings[0]
    assert (first.measure, first.conditions, first.after) == ("errors", {"app": "(none)"}, 1)


def test_other_values_of_that_column_are_still_slices():
    found = lab.compare(log("route", unlabelled=50), log("route", unlabelled=50, failing="b"))
    assert [each.conditions for each in found.findings] == [{"route": "b"}]


def test_a_label_that_successes_also_lack_is_a_slice():
    before = pl.DataFrame({"region": ["north", None] * 600, "duration": 0.1, "outcome": "ok"})
    after = before.with_columns(outcome=pl.Series(["ok", "error", "ok", "ok"] * 300))
    assert lab.compare(before, after).findings[0].conditions == {"region": "(none)"}


def test_dead_letters_are_not_blamed_on_a_missing_consumer():
    def mail(seed=1, errors=0.0):
        sim = Simulation(seed)
        smtp = Backend(sim, "smtp", service_time=0.1, concurrency=8, error_rate=errors)
        letters = Queue(sim, "letters", max_deliveries=1)
        Consumer(sim, "sender", letters, lambda _: smtp.request(), concurrency=8)
        Workload(sim, "web", poisson(5), lambda: letters.publish("letter"))
        return sim

    run = lab.run(mail, until=100)
    found = lab.compare(run, lab.replay(run, overrides={"errors": 0.6}))
    assert found.regressions
    assert not any("consumer" in each.conditions for each in found.findings)
