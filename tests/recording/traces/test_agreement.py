"""`investigate`, `learn`, the map and the waterfalls agree with a simulation about awkward traces.

web works, calls cart and stock side by side, and works again. cart waits for its pool and asks a
database without spans, which is slower after 5 s. The clocks of cart and stock are wrong, cart cuts
its starts to whole milliseconds, and a collector loses every tenth span of web's calls of stock.
"""

from collections import defaultdict

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.analytics.waterfalls.requests import examples
from foundation_lab.learning.plans import build_plans
from foundation_lab.learning.policies import infer_policies
from foundation_lab.recording.traces.call_table import placed_calls
from foundation_lab.recording.traces.requests import traces_of
from tests.analytics.waterfalls.reading import drawn
from tests.learning.traced import CLIENT, World, entry

COUNT = 200
AHEAD = {"web": 0, "cart": 300_000_000, "stock": -150_000_000}
CALLS = {("web", "cart"), ("web", "stock"), ("cart", "postgresql")}
TICK = 0.001


class Shop:
    """Has in `truth` the seconds that each request spent in each place."""

    def __init__(self):
        self.truth = defaultdict(lambda: np.zeros(COUNT))
        world = World(entry(self.web), rate=20, count=COUNT, pool=2)
        world.spans = [self.damage(*each) for each in world.spans if not is_lost(each[1])]
        self.recording = world.recording()

    def spend(self, visit, place, event):
        start = visit.env.now
        yield event
        self.truth[place][visit.number] += visit.env.now - start

    def web(self, visit):
        yield from self.spend(visit, "web", visit.sleep(0.01))
        calls = [visit.env.process(self.call(visit, each)) for each in ("cart", "stock")]
        yield visit.env.all_of(calls)
        yield from self.spend(visit, "web", visit.sleep(0.01))

    def call(self, visit, service):
        with visit.span(f"GET {service}", CLIENT) as client:
            yield from client.serve(service, getattr(self, service))
            yield client.sleep(0.0003)

    def cart(self, visit):
        database = {"db.system": "postgresql"}
        with visit.slot("pool") as connection:
            with visit.span("pg-pool.connect", CLIENT, **database):
                yield from self.spend(visit, "pool", connection)
            with visit.span("SELECT", CLIENT, **database):
                yield from self.spend(
                    visit, "postgresql", visit.sleep(0.05 if visit.env.now < 5 else 0.09)
                )
        yield from self.spend(visit, "cart", visit.sleep(0.005))

    def stock(self, visit):
        yield from self.spend(visit, "stock", visit.sleep(0.04))

    def damage(self, resource, span):
        service = resource[0]["value"]["stringValue"]
        start = int(span["startTimeUnixNano"])
        shift = AHEAD[service] - (start % 10**6 if service == "cart" else 0)
        times = {key: str(int(span[key]) + shift) for key in span if key.endswith("UnixNano")}
        return resource, span | times


def is_lost(span):
    return span["name"] == "GET stock" and int(span["traceId"], 16) % 10 == 0


@pytest.fixture(scope="module")
def shop():
    return Shop()


def by_request(calls, column, **where):
    sums = calls.filter(**where).group_by("correlation_id").agg(pl.sum(column))
    return sums.sort("correlation_id")[column].to_numpy()


def test_frame_has_the_true_own_times_waits_and_skews(shop):
    calls = placed_calls(shop.recording)
    for service, ahead in AHEAD.items():
        own = by_request(calls, "own_time", service=service, kind="server")
        assert own == pytest.approx(shop.truth[service], abs=3 * TICK)
        skews = calls.filter(service=service)["skew"].to_numpy()
        assert skews == pytest.approx(ahead / 1e9, abs=4 * TICK)  # `World` adds up to 2 ms
    assert by_request(calls, "wait") == pytest.approx(shop.truth["pool"], abs=1e-6)
    assert shop.truth["pool"].mean() > 10 * TICK
    assert calls.filter("is_orphan")["caller"].to_list() == ["web"] * (COUNT // 10)
    assert analytics.self_times(shop.recording)["self_time"].equals(calls["own_time"])


def test_investigation_has_the_true_time_of_each_service(shop):
    found = lab.investigate(shop.recording, start=5)
    assert found.service == "postgresql"
    ends = shop.recording.requests.filter(service="web").sort("correlation_id")["time"]
    is_during = ends.to_numpy() >= 5
    times = dict(found.services["service", "time_per_request"].rows())
    truth = {name: each[is_during].mean() for name, each in shop.truth.items()}
    truth["cart"] += truth.pop("pool")
    assert times == pytest.approx(truth, abs=3 * TICK)  # with the time in the network


def test_model_has_the_true_calls_work_and_pool(shop):
    requests = traces_of(shop.recording).requests
    assert {(each.service, call.service) for each in requests for call in each.calls} == CALLS
    roots = [each for each in requests if each.is_root]
    plans = build_plans(roots, infer_policies(requests))
    assert {plan.shapes for plan in plans} == {((("cart.get",), ("stock.get",)),)}
    works = [sum(plan.works) / 1e9 for plan in plans]
    assert sorted(works) == pytest.approx(sorted(shop.truth["web"]), abs=3 * TICK)
    assert lab.learn(shop.recording).scenario().services["cart_pool"].size == 2


def test_map_has_the_true_calls(shop):
    pairs = analytics.service_map(shop.recording).filter(pl.col("service").str.contains("server:"))
    names = pairs.with_columns(pl.col("caller", "service").str.replace(".*:", ""))
    counts = names.group_by("caller", "service").agg(pl.sum("count")).rows()
    assert set(counts) == {(*each, COUNT) for each in [(None, "web"), *CALLS]}


def test_waterfalls_show_what_a_request_with_a_lost_span_waited_for(shop):
    number = max(range(9, COUNT, 10), key=lambda each: shop.truth["pool"][each])
    trace = f"{number + 1:032x}"
    requests = shop.recording.requests.filter(correlation_id=trace)
    whole, orphan = examples(shop.recording, requests)
    spent = defaultdict(float)
    for step in whole.path:
        spent[step["place"]] += step["time"] - step["start"]
    places = {f"in {name}": name for name in ("web", "cart", "postgresql")}
    places["waiting for a connection to postgresql"] = "pool"
    truth = {place: shop.truth[name][number] for place, name in places.items()}
    assert spent == pytest.approx(truth, abs=3 * TICK)
    assert (len(whole.calls), len(orphan.calls)) == (6, 1)

    spans = drawn(shop.recording, trace).spans
    starts = sorted(1e3 * (each["start"] - whole.request["start"]) for each in whole.calls)
    assert sorted(span.start for span in spans) == pytest.approx(starts)
    assert max(span.end for span in spans) == pytest.approx(1e3 * whole.request["duration"])
