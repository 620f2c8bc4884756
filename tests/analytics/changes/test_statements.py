"""The verdict on two simulations, the table under it, and their cell, page and plot."""

from functools import cache, partial

import pytest
from foundation_lab.analytics.changes.statements import Wording

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.changes.stream_table import Row
from foundation_lab.analytics.changes.verdict import verdict
from foundation_lab.analytics.replays.shifts import Shift
from foundation_lab.reporting import summarise
from foundation_lab.reporting.documents.comparison import comparison
from tests.analytics.replays.by_hand import pair_of, pieces_of


def shop(seed=1, *, slots=3, timeout=1000, lifo=False, shed=1000, outage=0):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=30, service_time=fl.exponential(0.3))
    order = fl.Lifo() if lifo else None
    shedder = fl.LoadShedder(
        sim, "shedder", max_concurrent=slots, discipline=order, thresholds={1: shed}
    )
    limit = fl.Timeout(sim, "limit", timeout)
    for name, rate, priority in [("paid", 3, 0), ("free", 6, 1)]:
        call = partial(shedder.call, partial(limit.call, db.request), priority=priority)
        fl.Workload(sim, name, fl.poisson(rate), call)
    if outage:
        fl.inject(sim, db, fl.Outage(start=30, duration=outage))
    return sim


@cache
def run(**overrides):
    return lab.run(shop, until=100, overrides=overrides)


@cache
def replayed(**overrides):
    return analytics.what_changed(run(), run(**overrides))


def test_the_table_has_the_figures_of_the_summary():
    table = replayed(shed=3).streams
    for name, recording in {"before": run(), "after": run(shed=3)}.items():
        for client in summarise(recording).clients:
            (row,) = table.filter(stream=client.name, run=name).rows()
            latency = client.latency
            expected = client.success, latency.p50, latency.p99, client.throughput, client.in_flight
            assert row[3:] == pytest.approx(expected)
    assert len(table) == 4


def test_other_input_has_a_table_without_rows():
    found = analytics.what_changed(run().requests, run().requests)
    assert found.streams.equals(replayed().streams.clear())


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (
            {},
            {"slots": 2},
            (
                "With slots=2, requests piled up: 63 of paid were left waiting instead of 2. "
                "Requests became slower: p50 of free is 10.8 s instead of 669 ms."
            ),
        ),
        (
            {},
            {"lifo": True},
            (
                "With lifo=True, requests of free became faster: p50 is 358 ms instead of 669 ms."
                " For requests of free, p99 is 8.03 s instead of 2.32 s, which may be chance."
            ),
        ),
        (
            {},
            {"shed": 3},
            (
                "With shed=3, requests of free failed more often: success is 85.9 % instead of "
                "100 %. But requests became faster: p50 of free is 305 ms instead of 669 ms."
            ),
        ),
        (
            {"slots": 30},
            {"slots": 30, "timeout": 0.6},
            (
                "With timeout=0.6, requests failed more often: success of paid is 82.4 % instead "
                "of 100 %. For requests of paid, p99 is 570 ms instead of 1.53 s, but that counts"
                " only those that succeeded."
            ),
        ),
        ({"slots": 30}, {"slots": 20}, ("With slots=20, all work went exactly as before.")),
        (
            {"slots": 2},
            {"slots": 1},
            (
                "With slots=1, requests became slower: p50 of paid is 31.5 s instead of 10.6 s. "
                "Requests of free pile up in both runs, so their latency depends on the length of"
                " the run."
            ),
        ),
    ],
)
def test_the_verdict_names_the_figure_that_changed_most_and_both_sides(before, after, text):
    assert verdict(analytics.what_changed(run(**before), run(**after))) == text


def test_open_connections_are_no_overload():
    def chat(seed):
        sim = fl.Simulation(seed)
        socket = fl.Backend(sim, "socket", concurrency=1000, service_time=1000)
        fl.Workload(sim, "users", fl.poisson(1), socket.request)
        fl.Workload(sim, "web", fl.poisson(1), fl.Backend(sim, "db", service_time=0.1).request)
        return sim

    first = lab.run(chat, until=60)
    assert "pile" not in verdict(analytics.what_changed(first, lab.run(first, seed=2)))


def test_the_text_is_the_verdict_above_the_table():
    assert str(replayed(slots=2)).splitlines()[1:] == [
        "stream  run     success     p50     p99  throughput  left waiting",
        "free    before    100 %  669 ms  2.32 s      5.69/s            11",
        "        after     100 %  10.8 s  23.5 s      4.44/s           136",
        "paid    before    100 %  687 ms  2.51 s      2.82/s             2",
        "        after     100 %  10.6 s  23.4 s      2.21/s            63",
        "This holds for seed 1; a sweep shows other seeds.",
    ]


def test_the_cell_and_the_page_have_the_table_first_and_the_method_last():
    found = replayed(slots=2)
    for markup, divider in [(found._repr_html_(), "<details>"), (comparison(found).body, "<svg")]:
        first, _, last = markup.partition(divider)
        assert first.count("<tr>") == 5
        assert "The comparison covers" in last
        assert "The comparison covers" not in first


def test_the_plot_draws_the_figure_of_each_statement():
    before, after, *_ = lab.plot(replayed(slots=2)).data
    left = replayed(slots=2).streams["left_waiting"].to_list()
    assert [before.y[-1], after.y[-1]] in [left[:2], left[2:]]
    assert len(lab.plot(replayed()).data) == 6  # p50, p99 and success


def library(seed=1, *, exports=0.6, slots=4, loss=0):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(0.12))

    def export():
        for _ in range(8):
            yield from db.request()

    fl.Workload(sim, "readers", fl.poisson(7), db.request)
    fl.Workload(sim, "exports", fl.poisson(exports), export)
    if loss:
        fl.inject(sim, db, fl.LostResponse(probability=loss, start=40, duration=10))
    return sim


def verdict_on_library(slots, **change):
    before = lab.run(library, until=120, overrides={"slots": slots})
    return verdict(analytics.what_changed(before, lab.run(before, overrides=change)))


def test_another_mix_of_clients_adds_no_figures_of_all_requests():
    assert verdict_on_library(4, exports=2.5) == (
        "With exports=2.5, requests became slower: p99 of exports is 3.82 s instead of 1.8 s. "
        "Requests of exports began more often: throughput is 2.48/s instead of 0.658/s."
    )


def test_another_mix_of_clients_adds_no_note_on_all_requests():
    def site(exports):
        sim = fl.Simulation(1)
        for name, rate, seconds in [("readers", 3, 0.01), ("exports", exports, 1)]:
            db = fl.Backend(sim, f"{name}_db", concurrency=50, service_time=seconds)
            fl.Workload(sim, name, fl.poisson(rate), db.request)
        sim.run(until=100)
        return sim.recording

    assert analytics.what_changed(site(1), site(6)).notes == ()


def test_work_that_hangs_makes_no_other_work_slower():
    assert verdict_on_library(8, loss=0.03) == (
        "With loss=0.03, requests hung more often: 5 of readers were left waiting instead of 0."
    )


def fleet(seed=3, slowest=0.3, timeout=30):
    sim = fl.Simulation(seed)
    means = {"a": 0.15, "b": 0.15, "c": slowest}
    hosts = [fl.Backend(sim, name, service_time=fl.exponential(means[name])) for name in means]
    balancer = fl.LoadBalancer(sim, "lb", hosts)
    call = partial(fl.Timeout(sim, "limit", timeout).call, balancer.request)
    fl.Workload(sim, "app", fl.poisson(6), call)
    fl.ClosedLoop(sim, "admin", users=2, think_time=1, call=call)
    return sim


def test_a_stream_whose_harm_is_not_proven_does_not_seem_spared():
    before = lab.run(fleet, until=120, seed=1)
    text = verdict(analytics.what_changed(before, lab.run(before, overrides={"slowest": 0.4})))
    assert "requests of admin became slower" in text
    assert "For requests of app, p99 is 6.96 s instead of 3.25 s, which may be chance." in text


def test_failures_come_before_the_outliers_that_they_removed():
    before = lab.run(fleet, until=120, seed=1)
    text = verdict(analytics.what_changed(before, lab.run(before, overrides={"timeout": 1})))
    assert text.startswith("With timeout=1, requests of app failed more often: success is 97.6 %")
    assert "But requests of app had fewer slow outliers" in text


def test_a_change_of_the_whole_run_comes_before_a_larger_one_of_a_short_period():
    before = pieces_of([9] * 10 + [1] * 290)
    pair = pair_of(before, pieces_of([1] * 300, failed=range(20, 300, 30)))
    shifts = [
        Shift(pair, "wait", is_harm=False, period=(0, 10)),
        Shift(pair, "errors", is_harm=True, period=None),
    ]
    wording = Wording([Row("web", "requests", pair)], shifts, in_model_time=False)
    assert [statement.figure for statement in wording.statements(())] == ["success", "p50"]


@pytest.mark.parametrize(("earlier_failures", "remarks"), [(5, 1), (20, 0)])
def test_only_more_failures_in_the_whole_run_explain_its_shorter_durations(
    earlier_failures, remarks
):
    before = pieces_of([1.5] * 300, failed=range(100, 100 + earlier_failures))
    pair = pair_of(before, pieces_of([1] * 300, failed=range(10)))
    shifts = [Shift(pair, "errors", is_harm=True, period=(0, 10))]
    wording = Wording([Row("web", "requests", pair)], shifts, in_model_time=False)
    assert " ".join(wording.remarks(["p50"])).count("only those that succeeded") == remarks


def test_a_large_change_that_is_not_proven_is_undecided_but_no_alarm():
    before = lab.run(fleet, until=60, seed=1)
    found = analytics.what_changed(before, lab.run(before, overrides={"slowest": 0.33}))
    assert verdict(found) == (
        "With slowest=0.33, it is undecided whether requests of admin changed: p99 is 3.83 s "
        "instead of 2.77 s, which may be chance. To decide, compare sweeps over several seeds."
    )
    assert not found.findings
    assert not found.undecided
