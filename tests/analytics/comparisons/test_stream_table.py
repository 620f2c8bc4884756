"""The verdict on two simulations, the table under it, and their cell, page and plot."""

from functools import cache, partial
from itertools import chain

import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.documents.reading import table_of_text, tables_of_html
from tests.reporting.pages import render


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
    return lab.compare(run(), run(**overrides))


def test_the_frame_has_the_metrics_of_each_run():
    frame = replayed(shed=3).frame
    metrics = ["error_rate", "p50", "p99", "throughput"]
    for side, recording in {"before": run(), "after": run(shed=3)}.items():
        for row in lab.percentiles(recording).frame.to_dicts():
            shown = dict(frame.filter(stream=row["stream"]).select("metric", side).rows())
            assert [shown[name] for name in metrics] == pytest.approx([row[n] for n in metrics])


def moves(changes, which="leading"):
    found = getattr(changes._overview, which)
    return [(move.row.name, move.metric, move.is_harm) for move in found]


@pytest.mark.parametrize(
    ("before", "after", "leading"),
    [
        ({}, {"slots": 2}, [("free", "p50", True)]),
        ({}, {"shed": 3}, [("free", "error_rate", True), ("free", "p50", False)]),
        ({"slots": 30}, {"slots": 30, "timeout": 0.6}, [("paid", "error_rate", True)]),
        ({"slots": 30}, {"slots": 20}, []),
    ],
)
def test_the_headline_has_the_metric_that_moved_most_and_both_sides(before, after, leading):
    assert moves(lab.compare(run(**before), run(**after))) == leading


def test_a_backlog_gets_a_column_and_a_caution():
    found = replayed(slots=2)
    assert [row[-1] for row in found._card.table.layout().rows] == ["11 → 136 ▲", "2 → 63 ▲"]
    (backlog,) = found.cautions
    assert "`free`, `paid`" in backlog


def desk(seed=1, *, slots=2, seconds=0.1, lifo=False, limit=100, slow_for=0):
    sim, order = fl.Simulation(seed), fl.Lifo() if lifo else None
    work = fl.exponential(seconds)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=work, discipline=order)
    fl.Workload(sim, "web", fl.poisson(18), partial(fl.Timeout(sim, "t", limit).call, db.request))
    if slow_for:
        fl.inject(sim, db, fl.SlowDown(factor=2, start=10, duration=slow_for))
    return sim


def change_of_desk(until, slots, **change):
    before = lab.run(desk, until=until, overrides={"slots": slots})
    return lab.compare(before, lab.run(before, overrides=change))


def test_the_longer_tail_of_lifo_is_a_regression():
    found = change_of_desk(150, 2, lifo=True)
    assert [change.measure for change in found.regressions] == ["tail"]
    assert moves(found) == [("web", "p99", True), ("web", "p50", False)]


def test_a_small_slowdown_is_a_finding_but_no_regression():
    found = change_of_desk(20, 30, seconds=0.115)
    assert [change.ratio for change in found.findings] == [pytest.approx(1.15, abs=0.01)]
    assert not found.regressions
    assert [trace.name for trace in lab.plot(found).data] == ["before", "after"]


def test_a_short_harm_has_a_row_for_its_period():
    found = change_of_desk(40, 30, slow_for=4)
    assert [row[0] for row in found._card.table.layout().rows] == ["web, 10–14 s", "web"]
    assert found.headline.endswith(" during 10–14 s.")


def swept(**settings):
    results = lab.sweep(partial(desk, slots=30), settings, seeds=5, until=15, workers=0)
    return lab.compare(results)


def test_the_plot_of_a_sweep_shows_the_metric_of_its_headline():
    def model(seed, slowest):
        return {"time": list(range(120)), "duration": ([1.0] * 8 + [slowest + seed / 9] * 2) * 12}

    found = lab.compare(lab.sweep(model, {"slowest": [2, 8]}, seeds=3, workers=0))
    *_, after = (trace for trace in lab.plot(found).data if trace.name == "after, a regression")
    assert moves(found) == [("requests", "p99", True)]
    assert list(after.y) == pytest.approx([8 + 1 / 9] * 12, rel=1e-3)


def test_a_timeout_is_no_speed_up_in_a_sweep():
    found = swept(limit=[100, 0.2])
    assert [(change.measure, change.is_regression) for change in found.findings] == [
        ("errors", True)
    ]
    assert not found.undecided
    assert found._card.table.layout().rows[0][:2] == ["limit=0.2", "web"]


def test_open_connections_are_no_overload():
    def chat(seed):
        sim = fl.Simulation(seed)
        socket = fl.Backend(sim, "socket", concurrency=1000, service_time=1000)
        fl.Workload(sim, "users", fl.poisson(1), socket.request)
        fl.Workload(sim, "web", fl.poisson(1), fl.Backend(sim, "db", service_time=0.1).request)
        return sim

    first = lab.run(chat, until=60)
    assert not lab.compare(first, lab.run(first, seed=2))._overview.overloaded


def test_text_cell_page_and_plot_agree():
    found = replayed(slots=2)
    (shown,) = tables_of_html(found._repr_html_())
    assert str(found).splitlines()[1] == found.headline
    assert shown == tables_of_html(render(found))[0]
    printed = table_of_text(str(found).split("\n\n")[1].partition("\n")[2])
    for in_text, in_cell in zip(chain(*printed), chain(*shown), strict=True):
        assert in_cell.startswith(in_text)  # only HTML has the size of a change after its arrow
    title = lab.plot(found).layout.title.text.replace("<br>", " ")
    assert f"{title}." == found.headline.replace("`", "")


def test_the_plot_draws_the_figure_of_each_statement():
    *_, before, after = lab.plot(replayed(slots=2)).data
    left = [each.frame("clients")["in_flight"] for each in (run(), run(slots=2))]
    assert (before.y[-1], after.y[-1]) in zip(*left, strict=True)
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


def change_of_library(slots, **change):
    before = lab.run(library, until=120, overrides={"slots": slots})
    return lab.compare(before, lab.run(before, overrides=change))


def test_another_mix_of_clients_adds_no_figures_of_all_requests():
    found = change_of_library(4, exports=2.5)
    assert {("exports", "p99", True), ("exports", "throughput", None)} < {*moves(found, "moves")}
    assert {row[0] for row in found._card.table.layout().rows} == {"exports", "readers"}


def test_another_mix_of_clients_adds_no_note_on_all_requests():
    def site(exports):
        sim = fl.Simulation(1)
        for name, rate, seconds in [("readers", 3, 0.01), ("exports", exports, 1)]:
            db = fl.Backend(sim, f"{name}_db", concurrency=50, service_time=seconds)
            fl.Workload(sim, name, fl.poisson(rate), db.request)
        sim.run(until=100)
        return sim.recording

    assert lab.compare(site(1), site(6)).notes == ()


def test_work_that_hangs_makes_no_other_work_slower():
    found = change_of_library(8, loss=0.03)
    assert {metric for _, metric, _ in moves(found, "moves")} == {"stuck"}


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
    found = lab.compare(before, lab.run(before, overrides={"slowest": 0.4}))
    assert ("app", "p99", True) in [*moves(found, "moves"), *moves(found, "doubts")]


def test_failures_come_before_the_outliers_that_they_removed():
    before = lab.run(fleet, until=120, seed=1)
    found = lab.compare(before, lab.run(before, overrides={"timeout": 1}))
    assert moves(found)[0] == ("app", "error_rate", True)


def till(seed=1, load=0.5):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=1, service_time=fl.exponential(load / 5))
    fl.Workload(sim, "web", fl.poisson(5), db.request)
    return sim


@pytest.mark.parametrize("seed", [2, 5, 9])
def test_a_mild_overload_keeps_its_panel_of_work_in_flight(seed):
    runs = (lab.run(till, until=100, seed=seed, overrides={"load": load}) for load in (0.5, 1.05))
    found = lab.compare(*runs)
    assert ("web", "in_flight", True) in moves(found, "moves")
    assert [trace.yaxis for trace in lab.plot(found).data] == ["y", "y", "y2", "y2"]


def test_the_report_names_the_system_that_was_compared():
    found = replayed(slots=2)
    assert render(found, "md").startswith("# shop\n")


def test_more_failures_are_drawn_above_the_work_in_flight_if_latency_seems_to_fall():
    def stalling(seed=1, attempts=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.exponential(0.025), abandoned="served")
        policy = fl.pipeline(fl.Retry(sim, "retry", max_attempts=attempts), fl.Timeout(sim, "t", 1))
        fl.Workload(sim, "web", fl.poisson(25), partial(policy.call, db.request))
        fl.inject(sim, db, fl.Pause(start=20, duration=5))
        return sim

    runs = (lab.run(stalling, until=60, overrides={"attempts": n}) for n in (1, 3))
    first, second, *_ = lab.compare(*runs)._chart().panels
    assert "error rate" in first.heading
    assert "in flight" in second.heading + second.y.title
