"""An objective has no verdict if the totals cannot prove it."""

import pytest
from msgspec.structs import replace

from foundation_lab.recording.schema import Facts
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.objectives import objectives_of_totals
from tests.experiments.made_up import client


def verdict(metric, work, **period):
    objective = {"client": "web", "metric": metric, "at_most": 9, **period}
    return objectives_of_totals(Facts(scenario={"objectives": [objective]}), [work])[0]


@pytest.mark.parametrize(
    ("metric", "most"), [("mean", 100), ("p50", 100), ("p95", 50), ("p99", 10), ("max", 0)]
)
def test_a_latency_tolerates_the_overdue_requests_beyond_it_and_at_most_a_tenth(metric, most):
    def with_overdue(count):
        work = client(ok=1001 - count, in_flight=count, overdue=count)
        return verdict(metric, replace(work, latency=Latency(work.ok, **{metric: 1}))).verdict

    assert (with_overdue(most), with_overdue(most + 1)) == ("met", "no verdict")


def test_success_has_no_verdict_while_most_requests_are_open():
    assert verdict("success", client(in_flight=1000)).verdict == "met"
    assert verdict("success", client(in_flight=1001)).verdict == "no verdict"


def test_a_missing_figure_and_a_period_have_their_own_reasons():
    assert "aggregates" in verdict("p50", client()).undecided
    assert "keep: events" in verdict("success", client(), until=5).undecided
