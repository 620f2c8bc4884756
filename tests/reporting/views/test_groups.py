"""Queues, balancers and agents in the playback and on the map of services."""

from functools import cache

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import analytics
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.charts.drawing.marks import Label
from foundation_lab.reporting import views
from foundation_lab.reporting.plotting import plot
from foundation_lab.units.formatting import duration_text, share_text
from tests.food_delivery import END, food_delivery
from tests.reporting.views.reading import of_class, parsed, text_of


@cache
def shown(at):
    return views.playback(food_delivery(), at=at)


def lanes(view):
    """Return the numbers of each lane by its label."""
    strips = of_class(parsed(view.body), "strip")
    names = [strip.find(".//*[@class='captions']//b").text for strip in strips]
    return dict(zip(names, map(view.data["services"].get, view.data["lanes"]), strict=True))


def boxes(view):
    """Return the last line of each box by its first."""
    texts = ([*map(text_of, box.findall("text"))] for box in of_class(parsed(view.body), "box"))
    return {lines[0]: lines[-1] for lines in texts}


def arrows(view):
    return {text_of(arrow) for arrow in of_class(parsed(view.body), "arrow")}


def labels_of_map(run):
    chart = plot(analytics.service_map(run))
    return [guide.text for guide in chart.guides if isinstance(guide, Label)]


def tellers():
    """Return four replicas: one crashes, and one is slow. Each sends a message to an agent."""
    sim = fl.Simulation(seed=1)
    network = Network(sim, latency=0.1)
    registry = AgentRegistry(sim, network=network)
    registry.register("clerk")
    registry.register("auditor")
    unread = fl.Queue(sim, "unread")

    def teller(number):
        def pay(call):
            yield from call.work(0.5 if number == 3 else 0.1)
            network.send("clerk", "auditor", "check")
            yield from unread.publish("paid")

        server = fl.Server(sim, f"teller-{number}", workers=2)
        server.endpoint(pay)
        return server

    hosts = [teller(number) for number in range(4)]
    fl.Workload(sim, "web", fl.constant_rate(8), fl.LoadBalancer(sim, "tellers", hosts).request)
    fl.inject(sim, hosts[1], fl.Crash(start=5, down_for=4))
    sim.run(until=20)
    return sim.recording


def test_playback_has_one_box_for_the_replicas_and_one_for_the_agents():
    view = shown(90)
    assert boxes(view)["contract_net 7 agents"] == "cy: crash"
    assert boxes(view)["dispatcher"] == "waits for contract_net"
    assert arrows(view) == {
        *(f"{client} calls api" for client in ("orders", "menus")),
        *(f"api calls {callee}" for callee in ("menu_db", "pay_retry", "dispatch_jobs")),
        "pay_retry calls pay_breaker",
        "pay_breaker calls payments",
        "dispatch_jobs calls dispatcher",
        "dispatcher calls contract_net",
    }
    assert not any("api-" in label for label in lanes(view))
    assert "most affected" not in view.body


def test_balancer_has_the_workers_calls_and_failures_of_its_replicas():
    api = lanes(shown(90))["api (3 replicas)"]
    served = food_delivery().calls.filter(kind="server")
    calls = np.array(api["rate"]) * END / len(api["rate"])
    assert api["capacity"] == [12]
    assert calls.sum() == pytest.approx(len(served), rel=0.02)
    assert calls @ api["errors"] / 100 == pytest.approx(served["error"].count(), rel=0.05)


def test_backlog_waits_in_the_queue_and_not_at_its_consumer():
    run, found = food_delivery(), lanes(shown(90))
    waiting = found["dispatch_jobs"]["waiting"]
    moments = np.linspace(0, END, 100 * len(waiting), endpoint=False)
    published, delivered = (
        run.frame(f"queue.{event}")["time"].to_numpy().searchsorted(moments)
        for event in ("published", "delivered")
    )
    expected = (published - delivered).reshape(len(waiting), -1).mean(axis=1)
    assert expected.max() > 10
    assert waiting == pytest.approx(expected, abs=0.6)
    assert max(found["dispatcher"]["busy"]) == max(found["dispatch_jobs"]["busy"]) == 3


def test_part_of_a_run_has_its_backlog_and_no_box_for_sessions_that_began_earlier():
    found = lanes(views.playback(food_delivery().between(95, 100)))
    assert found.keys() == lanes(shown(90)).keys()
    assert min(found["dispatch_jobs"]["waiting"]) > 5


def test_agents_without_services_have_a_playback():
    found = lanes(views.playback(fl.lab.run("agents_vote", until=30)))
    assert list(found) == ["majority_vote (8 agents)"]


def test_replica_with_a_fault_or_unlike_the_others_keeps_its_lane():
    view = views.playback(tellers(), at=6)
    assert list(lanes(view))[:4] == ["web", "tellers (4 replicas)", "↳ teller-1", "↳ teller-3"]
    assert boxes(view)["tellers 4 replicas"] == "teller-1: crash"
    assert arrows(view) == {"web calls tellers", "tellers calls unread", "tellers calls messaging"}
    assert lanes(view)["unread"]["waiting"][-1] > 100


def test_map_folds_the_replicas_with_the_figures_of_all_their_calls():
    run = food_delivery()
    labels = labels_of_map(run)
    backlog = analytics.resource_usage(run).filter(kind="consumers")["max_queue"].item()
    assert {
        "load_balancer\napi\n3 replicas",
        "protocol\ncontract_net\n7 agents",
        f"queue\ndispatch_jobs\nup to {backlog} waiting",
    } <= set(labels)
    for calls in (run.calls.filter(kind="backend", service="menu_db"), run.sessions):
        median = calls.filter(outcome="ok")["duration"].median()
        errors = share_text((calls["outcome"] != "ok").mean())
        assert any(
            label.endswith(f" · {errors}\n{duration_text(median)}")
            and abs(int(label.split()[0].replace(",", "")) - len(calls)) <= 3  # of open requests
            for label in labels
        )


def test_title_of_the_map_names_the_arrow_with_the_most_failures():
    attempts = food_delivery().calls.filter(kind="circuit_breaker")
    share, _, words = plot(analytics.service_map(food_delivery())).finding.partition(" % ")
    assert words == "of the calls from pay_retry to pay_breaker failed"
    assert float(share) == pytest.approx(100 * (attempts["outcome"] != "ok").mean(), abs=0.2)


def test_frame_of_the_map_keeps_each_replica_and_a_part_of_it_is_drawn_as_it_is():
    pairs = analytics.service_map(food_delivery())
    assert pairs.filter(caller="client:orders")["service"].to_list() == [
        f"server:api-{number}" for number in range(3)
    ]
    part = plot(pairs.filter(pl.col("caller") == "client:orders"))
    assert "api-2" in [guide.text for guide in part.guides if isinstance(guide, Label)]


def test_map_names_the_replicas_that_are_unlike_the_others():
    expected = "load_balancer\ntellers\n4 replicas\nteller-1 fails more\nteller-3 is slower"
    assert expected in labels_of_map(tellers())
