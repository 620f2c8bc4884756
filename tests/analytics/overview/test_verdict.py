"""The verdict and the key figures of an overview state what its frames have."""

import re
from contextlib import suppress

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.errors import ServiceError
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.analytics import kinds
from tests.analytics.overview.models import depot_run, kiosk_run, of_durations, tenants


def figures_of(overview):
    return {each.label: each for each in overview._card.figures}


def stalls(seed=1, start=10, *, hangs=False):
    """Requests take 0.1 s, or 0.8 s from 10 s to 14 s. A fault at 2 s changes nothing."""
    sim = fl.Simulation(seed)
    db, spare = fl.Backend(sim, "db", service_time=0.1), fl.Backend(sim, "spare", service_time=1)
    fl.Workload(sim, "web", fl.timestamps([n + 0.1 for n in range(20)]), db.request)
    fl.inject(sim, db, fl.SlowDown(factor=8), when=fl.Window(start=start, duration=4))
    fl.inject(sim, spare, fl.Outage(), when=fl.Window(start=2, duration=1))
    if hangs:
        fl.Workload(sim, "batch", fl.timestamps([1, 2]), sim.event)
    return sim


def test_peak_has_the_fault_of_its_time_and_the_level_before():
    headline = lab.overview(lab.run(stalls, until=20)).headline
    assert headline.startswith("`web` p99 peaked at 800 ms during `db` slowdown, up from 100 ms.")


def test_good_news_names_the_work_that_it_is_about():
    sim = fl.Simulation()
    mail = fl.Backend(sim, "mail", service_time=0.1)
    fl.inject(sim, mail, fl.Outage(), when=fl.Window(start=0, duration=5))

    def notify():
        with suppress(ServiceError):
            yield from mail.request()

    fl.Workload(sim, "web", fl.timestamps([1, 2]), notify)
    run = lab.run(sim, until=10)
    assert set(run.calls.filter(service="mail")["outcome"]) == {"rejected"}
    assert lab.overview(run).headline.endswith("No requests failed.")


def test_peak_has_no_level_before_a_fault_that_begins_with_the_run():
    headline = lab.overview(lab.run(stalls, until=20, overrides={"start": 0})).headline
    assert ("`db` slowdown" in headline, "up from" in headline) == (True, False)


def test_fault_at_another_time_is_not_named():
    assert lab.overview(kiosk_run()).headline == (
        "`web` p99 peaked at 500 ms. 4 `web` requests failed."
    )


def test_stuck_work_comes_first_and_is_counted_once():
    found = lab.overview(lab.run(stalls, until=20, overrides={"hangs": True}))
    assert found.headline.startswith("2 `batch` requests never finished. `web` p99")
    assert "fail" not in found.headline
    assert figures_of(found)["failed requests"].value == "2"


def test_figures_are_those_of_the_frames():
    found = lab.overview(lab.run(stalls, until=20))
    assert [each[:4] for each in found._card.figures] == [
        ("failed requests", "0", "of 20", None),
        ("`web` p50", "100 ms", "over 20 requests", None),
        ("`web` p99", "800 ms", "peak 800 ms at 10–10.5 s", None),
        ("`db` mean wait", "0 s", "24 % busy", None),
    ]


def test_failed_journeys_are_not_added_to_their_requests():
    found = lab.overview(depot_run())
    failed = (depot_run().requests["outcome"] != "ok").sum()
    assert figures_of(found)["failed requests"][1::2] == (str(failed), "bad")
    assert found._card.details[0].endswith(f" {failed} requests of `lookups` and `orders` failed.")
    assert "`parcels` mean wait" in figures_of(found)


@pytest.mark.filterwarnings("ignore:Some figures only have bounds")
def test_unknown_outcomes_leave_the_peak_and_the_failures_open():
    found = lab.overview(of_durations([0.1, 999, "Broken", 0.5, *[0.1] * 96], until=100))
    assert found.headline == "`web` p99 reached at least 500 ms. At least 1 `web` request failed."
    assert figures_of(found)["failed requests"].value == "1–2"


def test_data_without_outcomes_has_no_word_on_failures():
    log = formats.read_calls(pl.DataFrame({"time": [1, 2], "duration": 1}), unit="s")
    for found in map(lab.overview, (log, kinds.simpy_model())):
        assert "fail" not in found.headline + str(list(figures_of(found)))
        assert "p99" in found.headline
    assert lab.overview(log).frame.select("failed", "error_rate").rows() == [(None, None)]
    assert "time units" in lab.overview(kinds.simpy_model()).headline


@pytest.mark.filterwarnings("ignore::UserWarning")  # the short run ends before its fault
def test_several_runs_have_their_extremes():
    runs = {"mid": kiosk_run(seconds=0.3), "low": kiosk_run(9, seconds=0.1), "high": kiosk_run()}
    found = lab.overview(runs)
    assert found.headline == (
        "`web` p99 peaked at 500 ms in `high`, against 100 ms in `low`. "
        "4 `web` requests failed in `mid`, against 0 in `low`."
    )
    assert [each.value for each in found._card.figures] == ["4", "0", "100 ms", "500 ms"]


def test_text_has_the_tables_that_a_notebook_folds():
    found = lab.overview(kiosk_run())
    assert "4 ServiceDown" in str(found)
    assert "4 ServiceDown" not in re.sub(r"(?s)<details.*</details>", "", found._repr_html_())
    assert len(found._card.table.layout().numeric) == 7


def test_median_counts_only_the_work_that_it_rests_on():
    assert figures_of(lab.overview(kiosk_run()))["`web` p50"].reference == "over 16 successes"


def two_shops(seed=1, *, shares=False):
    """`web` overloads `db`, so that it is slowest at the end. `find` is slowed at `search`."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.7)
    search = fl.Backend(sim, "search", service_time=0.01)

    def find():
        yield from search.request()
        if shares:
            yield from db.request()

    fl.Workload(sim, "web", fl.timestamps([n / 2 for n in range(26)]), db.request)
    fl.Workload(sim, "find", fl.timestamps([0.1, 6.1]), find)
    fl.inject(sim, search, fl.SlowDown(factor=2), when=fl.Once(at=5))
    return sim


@pytest.mark.parametrize("shares", [False, True])
def test_fault_is_named_only_if_it_can_reach_the_stream(shares):
    headline = lab.overview(lab.run(two_shops, until=20, overrides={"shares": shares})).headline
    assert headline.startswith("`web` p99")
    assert ("`search`" in headline) == shares


def test_fault_is_not_named_for_a_slight_rise():
    slight = fl.SlowDown(service="db", factor=1.1, start=5, duration=5)
    assert "slowdown" not in lab.overview(lab.run(tenants, until=12, inject=[slight])).headline


def chain(seed=1):
    """Nine services pause in turn, so their faults share a lane. That of `s3` is the longest."""
    sim = fl.Simulation(seed)
    services = [fl.Backend(sim, f"s{n}", service_time=0.01) for n in range(9)]

    def visit():
        for service in services:
            yield from service.request()

    fl.Workload(sim, "web", fl.timestamps([0.1, *(2 * n + 2.1 for n in range(9))]), visit)
    for n, service in enumerate(services):
        when = fl.Window(start=2 * n + 2, duration=1 if n == 3 else 0.5)
        fl.inject(sim, service, fl.Pause(), when=when)
    return sim


def test_fault_is_named_without_the_others_of_its_lane():
    assert re.findall(r"`(s\d)`", lab.overview(lab.run(chain, until=20)).headline) == ["s3"]


def test_fault_that_the_slowest_work_ran_into_is_named():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=0.1, concurrency=9)
    fl.Workload(sim, "web", fl.timestamps([*(n / 40 for n in range(200)), 9.95]), db.request)
    fl.inject(sim, db, fl.Pause(), when=fl.Window(start=10, duration=4))
    assert "`db` pause" in lab.overview(lab.run(sim, until=20)).headline


def test_verdict_on_a_period_tells_it_from_the_whole_run():
    found = lab.overview(kiosk_run(at_most={"web.error_rate": "1%"}), start=15, end=20)
    assert "whole run" in found.headline
    assert "15–20 s" in found._card.details[0]


def test_verdict_leads_with_the_selected_stream():
    sim = tenants()
    sim.add_objectives(at_most={"t00.p99": "1ms", "t01.p99": "1ms", "t02.p99": "1s"})
    run = lab.run(sim, until=5)
    for name in ("t01", "t02"):
        found = lab.overview(run, stream=name)
        assert set(re.findall(r"`(t\d+)`", found.headline)) == {name}
        assert "`t00`" in " ".join(found._card.details)


@pytest.mark.parametrize(
    ("start", "end", "count"), [(12, 20, "1 fault"), (14, 20, "no faults"), (0, 10, "no faults")]
)
def test_part_of_a_run_has_the_faults_that_are_active_in_it(start, end, count):
    found = lab.overview(kiosk_run().between(start, end))
    assert count in found._card.context.facts
    assert ("`till` outage" in str(found)) == (count == "1 fault")


def test_stream_of_the_headline_has_a_colour_among_many():
    sim = tenants(count=7)
    spikes = iter([0.5])
    fl.Workload(sim, "spiky", fl.constant_rate(30), lambda: sim.timeout(next(spikes, 0.001)))
    found = lab.overview(lab.run(sim, until=10))
    assert found.headline.startswith("`spiky`")
    assert "spiky" in found._card.context.names.colours


def test_report_shows_a_missed_percentile_in_one_figure():
    run = lab.run(tenants(count=1), until=5)
    sim = tenants(count=1)
    sim.add_objectives(at_most={"t00.p99": "1ms"})
    for each, count in ((run, 1), (lab.run(sim, until=5), 0)):
        labels = [figure.label for figure in answer(Evidence(each)).card.figures]
        assert (labels.count("`t00` p50"), labels.count("`t00` p99")) == (1, count)
