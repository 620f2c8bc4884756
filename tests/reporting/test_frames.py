"""The tables of a summary are frames of the run, and agree with its events."""

import re

import msgspec
import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Simulation,
    Workload,
    constant_rate,
    inject,
    lab,
)
from foundation_lab.reporting import summarise
from foundation_lab.reporting.run_report import cell
from tests.food_delivery import food_delivery
from tests.reporting.pages import Page

PAYMENTS_FAIL, CY_IS_DOWN = (30, 50), (70, 100)


def begun(rows, period):
    return rows.filter(pl.col("start").is_between(*period, closed="left"))


def test_periods_have_each_stream_before_during_and_after_each_fault():
    run = food_delivery()
    streams = {
        "orders": run.work("orders"),
        "menus": run.work("menus"),
        "contract_net": run.work("sessions"),
        "dispatch_jobs": run.work("messages"),
    }

    assert set(run.periods["stream"]) == set(streams)
    assert run.periods.filter(stream="orders").select("period", "fault", "start").rows() == [
        ("before", None, 0),
        ("during", "errors of payments", 30),
        ("between", None, 50),
        ("during", "crash of cy", 70),
        ("after", None, 100),
    ]
    for row in run.periods.to_dicts():
        own = begun(streams[row["stream"]], (row["start"], row["end"]))
        durations = own.filter(outcome="ok")["duration"]
        assert (row["count"], row["failed"]) == (len(own), len(own) - len(durations))
        ends = streams[row["stream"]].filter(outcome="ok")["time"]
        completed = ends.is_between(row["start"], row["end"], closed="left").sum()
        assert row["throughput"] == completed / (row["end"] - row["start"])
        assert row["p99"] == (
            pytest.approx(np.quantile(durations, 0.99)) if len(durations) else None
        )


def test_work_that_hangs_is_no_success():
    def hanging(seed=1):
        sim = Simulation(seed)

        def answer():
            yield sim.event() if sim.now > 10 else 0.01

        Workload(sim, "web", constant_rate(2), answer)
        return sim

    run = lab.run(hanging, until=60)

    (row,) = run.periods.to_dicts()
    assert row["overdue"] == summarise(run).requests.stuck > 90
    assert row["success"] == pytest.approx(summarise(run).requests.success)
    assert run.errors.is_empty()
    assert "never finished" in run.errors._repr_html_()


def test_errors_count_each_failed_request_once_by_its_origin():
    run = food_delivery()
    last_errors = dict(run.frame("retry.exhausted")["final_error"].value_counts().rows())

    assert dict(run.errors.select("root_error", "count").rows()) == last_errors
    assert run.errors["share"].sum() == pytest.approx(
        sum(last_errors.values()) / len(run.requests.filter(client="orders"))
    )


def test_message_that_was_given_up_has_the_root_of_its_last_delivery():
    sim = Simulation(seed=1)
    db, jobs = Backend(sim, "db", service_time=0.01), Queue(sim, "jobs", max_deliveries=2)
    Workload(sim, "web", constant_rate(1), lambda: jobs.publish("job"))
    Consumer(sim, "worker", jobs, lambda _: db.request())
    inject(sim, db, Outage(start=2.5, duration=3))

    errors = lab.run(sim, until=9).errors

    assert errors.select("stream", "error", "root_error", "root_service", "count").rows() == [
        ("jobs", "delivery_limit", "ServiceDown", "db", 3)
    ]


def test_queue_has_its_peak_and_its_waits_and_so_do_its_messages():
    run = food_delivery()
    published, delivered = run.frame("queue.published"), run.frame("queue.delivered")
    (queue,) = run.queues.to_dicts()

    assert queue["peak_depth"] == published["depth"].max() > 5
    assert queue["peak_at"] == published.filter(depth=queue["peak_depth"])["time"][0]
    assert queue["wait_p95"] == pytest.approx(np.quantile(delivered["wait"], 0.95))
    waits = run.work("messages").join(delivered, on="message_id")
    assert waits["wait"].to_list() == waits["wait_right"].to_list()
    assert waits["wait"].max() > 1


def test_period_of_a_run_has_its_own_retries_sessions_and_open_time():
    run = food_delivery()
    attempts = run.frame("retry.attempt_start").join(
        begun(run.requests, PAYMENTS_FAIL), on="correlation_id"
    )
    opened = run.frame("circuit_breaker.state_change").filter(to="open")["time"][0]
    columns = ["session_id", "start", "duration", "messages", "lost"]

    assert run.between(*PAYMENTS_FAIL).retries["attempts"].item() == len(attempts)
    assert run.between(opened + 1, opened + 3).breakers["open_for"].item() == pytest.approx(2)
    for period in (CY_IS_DOWN, (100, 110)):  # orders wait in the queue across both edges
        sessions = run.between(*period).sessions
        assert sessions.select(columns).equals(begun(run.sessions, period).select(columns))


def test_frames_show_their_units():
    run = food_delivery()
    open_for = summarise(run).breakers[0].seconds["open"]

    assert run.breakers["open_for"].item() == open_for
    assert f">{open_for:g} s<" in run.breakers._repr_html_()
    assert ">100 %<" in run.periods._repr_html_()
    assert f">{run.errors['first_at'][0]:.3f} s<" in run.errors._repr_html_()
    assert ">30 s<" in run.periods.select("start")._repr_html_()


def test_no_table_hides_a_single_row():
    page = re.sub(r"(?s)<(script|style).*?</\1>", "", food_delivery()._repr_html_())
    page = page.partition("<details>")[0]
    assert (page.count(">api-"), "rows" in page) == (6, False)


def test_plot_of_a_table_draws_the_chosen_figure():
    errors = food_delivery().errors

    assert list(lab.plot(errors, column="count").data[0].x) == errors["count"].to_list()
    assert len(lab.plot(food_delivery().periods, column="p99").data[0].x) == 20
    with pytest.raises(ValueError, match="column='count'"):
        lab.plot(errors)


def test_huge_run_shows_its_totals_and_says_where_the_rest_is(monkeypatch):
    run = lab.run("shop", until=2)
    monkeypatch.setattr(cell, "MOST_EVENTS", len(run) - 1)
    monkeypatch.delattr(cell, "blocks_of")

    page = run._repr_html_()

    assert ">success<" in page
    assert "<code>lab.report(run, path)</code> to see it" in page


def overloaded_mailer():
    sim = Simulation(seed=1)
    outbox = Queue(sim, "outbox", max_deliveries=2, retry_delay=3)
    smtp = Backend(sim, "smtp", service_time=1, error_rate=0.5)
    Consumer(sim, "sender", outbox, lambda _: smtp.request())
    Workload(sim, "web", constant_rate(5), lambda: outbox.publish("hello"))
    return sim


def test_backlog_counts_a_redelivered_message_once():
    run = lab.run(overloaded_mailer, until=40)
    published = len(run.frame(Queue.Published))
    assert f" of {published} outbox messages were still waiting" in Page(run._repr_html_()).text


def test_cell_does_not_repeat_a_long_scenario(monkeypatch):
    run = lab.run("breaker_flapping", until=70)
    monkeypatch.setattr(cell, "MOST_REPEATED_EVENTS", len(run) - 1)
    assert "no rerun" in run._repr_html_()


def test_summary_is_computed_once_unless_the_facts_change():
    run = lab.run("first_run", until=1)
    first = summarise(run)
    assert summarise(run).clients is first.clients

    run.facts = msgspec.structs.replace(run.facts, name="renamed")
    assert summarise(run).run.name == "renamed"


def test_cell_folds_the_tables_and_names_their_frames():
    page = food_delivery()._repr_html_()

    for frame in ("periods", "errors", "retries", "breakers", "queues", "frame(&#x27;balancers"):
        assert f">run.{frame}" in page
    assert ">CircuitOpen<" in page
    assert ">70 s<" in page
