"""Blame in systems with databases, queues, replicas, routes and changing traffic."""

from __future__ import annotations

import heapq
import json
import random

import pytest

from foundation_lab import formats
from foundation_lab.lab import investigate
from foundation_lab.reporting import charts
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer

INTERNAL, SERVER, CLIENT, PRODUCER, CONSUMER = 1, 2, 3, 4, 5
PERIOD = {"start": 60, "end": 100}


class System:
    """Writes the spans of 100 s; `serve` handles each request, and knows if it is after 60 s."""

    def __init__(self, folder, serve, rate=lambda _: 6, workers=2):
        self.draw, self.groups, self.free = random.Random(1), [], [0.0] * workers
        self.trace, now = 0, 0.0
        while now < 100:
            self.trace += 1
            serve(self, now, now >= 60)
            now += self.draw.expovariate(rate(now))
        (folder / "traces.json").write_text(json.dumps({"resourceSpans": self.groups}))
        self.recording = formats.read(folder / "traces.json")

    def about(self, seconds):
        return seconds * self.draw.lognormvariate(0, 0.2)

    def queued(self, now, seconds):
        """Return when work begins that needs one of the workers."""
        begin = max(now, heapq.heappop(self.free))
        heapq.heappush(self.free, begin + seconds)
        return begin

    def span(
        self, service, kind, start, end, parent="", *, name="work", failed=False, **attributes
    ):
        def listed(values):
            return [{"key": key, "value": {"stringValue": each}} for key, each in values.items()]

        span = {
            "traceId": f"{self.trace:032x}",
            "spanId": f"{len(self.groups) + 1:016x}",
            "parentSpanId": parent,
            "name": name,
            "kind": kind,
            "startTimeUnixNano": str(1_760_000_000 * 10**9 + round(start * 1e9)),
            "endTimeUnixNano": str(1_760_000_000 * 10**9 + round(end * 1e9)),
            "attributes": listed(attributes),
            "status": {"code": 2 * failed},
        }
        resource = {"attributes": listed({"service.name": service})}
        self.groups.append({"resource": resource, "scopeSpans": [{"spans": [span]}]})
        return span["spanId"]


def sentence(recording):
    card = answer(Evidence(recording)).card
    return " ".join([card.headline, *card.details, *card.findings])


@pytest.mark.parametrize("slow", ["postgresql", "shop"])
def test_database_without_spans_is_blamed_for_its_own_time_alone(tmp_path, slow):
    def serve(system, now, is_late):
        own, query = (
            system.about(0.1 if is_late and slow == each else 0.02)
            for each in ("shop", "postgresql")
        )
        root = system.span("shop", SERVER, now, now + own + query)
        step = system.span("shop", INTERNAL, now, now + own + query, root)
        system.span("shop", CLIENT, now, now + query, step, **{"db.system": "postgresql"})

    found = investigate(System(tmp_path, serve).recording, **PERIOD)
    assert (found.service, found.evidence) == (slow, "strong")


def test_short_slowdowns_of_a_database_without_spans_are_listed(tmp_path):
    def serve(system, now, is_late):
        own, query = system.about(0.2), system.about(0.018 if 20 <= now % 30 < 25 else 0.003)
        root = system.span("shop", SERVER, now, now + own + query)
        system.span("shop", CLIENT, now, now + query, root, **{"db.system": "postgresql"})

    found = investigate(System(tmp_path, serve, lambda _: 15).recording)
    incidents = found.incidents.sort("start")
    assert incidents["start"].to_list() == pytest.approx([20, 50, 80], abs=1)
    assert set(incidents["service"]) == {"postgresql"}
    assert "requests hardly noticed" in repr(found)


def test_consumer_that_falls_behind_is_named(tmp_path):
    def serve(system, now, is_late):
        root = system.span("shop", SERVER, now, now + 0.02)
        sent = system.span("shop", PRODUCER, now, now + 0.01, root)
        work = system.about(0.4 if is_late else 0.15)
        begin = system.queued(now + 0.01, work)
        system.span("mailer", CONSUMER, begin, begin + work, sent)

    found = investigate(System(tmp_path, serve).recording)
    assert (found.service, found.evidence) == ("mailer", "strong")
    assert "messages for mailer were late" in repr(found)
    assert found.services["self_time"][0] == pytest.approx(0.4, rel=0.1)


@pytest.mark.parametrize(("has_queue", "service"), [(True, "rates"), (False, "shop")])
def test_callee_explains_a_much_slower_caller_only_if_that_has_a_queue(
    tmp_path, has_queue, service
):
    def serve(system, now, is_late):
        inner = system.about(0.4 if is_late else 0.15)
        own = system.about(1.5 if is_late else 0.02)
        begin = system.queued(now, inner) + 0.02 if has_queue else now + own
        root = system.span("shop", SERVER, now, begin + inner)
        system.span("rates", SERVER, begin, begin + inner, root)

    assert investigate(System(tmp_path, serve).recording, **PERIOD).service == service


def behind_accept_queue(system, now, _):
    work = system.about(0.15)
    begin = system.queued(now + 0.001, work)
    root = system.span("web", SERVER, now, begin + work + 0.002)
    client = system.span("web", CLIENT, now, begin + work + 0.001, root)
    system.span("stock", SERVER, begin, begin + work, client)


def test_rise_of_traffic_is_the_cause_of_a_full_accept_queue(tmp_path):
    system = System(tmp_path, behind_accept_queue, lambda now: 18 if 60 < now < 80 else 6)
    found = investigate(system.recording)
    assert (found.service, found.is_overload) == ("stock", True)
    before, during = (float(each[:-2]) for each in found.traffic.split()[3::2])
    assert (before, during) == pytest.approx((6, 18), rel=0.25)
    assert "as in a full accept queue" in repr(found)
    assert "probably a rise of traffic: requests rose" in sentence(system.recording)


@pytest.mark.parametrize(("slow", "service"), [({1, 2}, "app"), ({2}, "app-2")])
def test_numbered_replicas_are_one_service_unless_one_stands_out(tmp_path, slow, service):
    def serve(system, now, is_late):
        number = system.draw.choice([1, 2])
        work = system.about(0.2 if is_late and number in slow else 0.02)
        root = system.span("web", SERVER, now, now + work + 0.01)
        system.span(f"app-{number}", SERVER, now, now + work, root)

    found = investigate(System(tmp_path, serve).recording, **PERIOD)
    assert (found.service, found.evidence, found.traffic) == (service, "strong", None)


def test_client_is_no_cause_among_replicas(tmp_path):
    def serve(system, now, is_late):
        work = system.about(0.02)
        if system.trace % 3 == 0:  # nothing answers this request
            system.span("generator", CLIENT, now, now + work * (10 if is_late else 1), name="ping")
        else:
            sent = system.span("generator", CLIENT, now, now + work + 0.001)
            system.span(f"app-{system.trace % 3}", SERVER, now, now + work, sent)

    found = investigate(System(tmp_path, serve).recording, **PERIOD)
    assert found.services.filter(service="generator")["blame"].sum() == 0


@pytest.mark.parametrize(("period", "rate"), [(PERIOD, 60), ({}, 60), ({}, 25)])
def test_rare_route_that_became_slower_is_found_with_its_service(tmp_path, period, rate):
    def serve(system, now, is_late):
        name = f"GET /orders/{system.trace}" if system.trace % 16 == 0 else "GET /"
        work = system.about(0.06 if is_late and "orders" in name else 0.02)
        root = system.span("web", SERVER, now, now + work + 0.005, name=name)
        system.span("stock", SERVER, now, now + work, root)

    found = investigate(System(tmp_path, serve, lambda _: rate).recording, **period)
    assert (found.service, found.evidence) == ("stock", "strong")
    assert found.start == pytest.approx(60, abs=3)
    assert found.affected[0].startswith("only route = GET /orders/{id}: latency ×2.")


@pytest.mark.parametrize(("of_orders", "is_clue"), [(0.4, False), (0.95, True)])
def test_route_is_a_clue_only_if_it_fails_more_often_than_the_others(tmp_path, of_orders, is_clue):
    def serve(system, now, is_late):
        name = "orders" if system.trace % 3 == 0 else "home"
        share = ({"orders": of_orders, "home": 0.4} if is_late else {"orders": 0, "home": 0.1})[
            name
        ]
        failed = system.draw.random() < share
        system.span("web", SERVER, now, now + system.about(0.02), name=name, failed=failed)

    found = investigate(System(tmp_path, serve, lambda _: 30).recording, **PERIOD)
    assert any("route = orders: failures" in text for text in found.affected) == is_clue


@pytest.mark.parametrize(("of_orders", "is_clue"), [(1.0, False), (2.0, True)])
def test_route_is_a_clue_only_if_it_lost_more_time_than_the_others(tmp_path, of_orders, is_clue):
    def serve(system, now, is_late):
        name = "orders" if system.trace % 3 == 0 else "home"
        work, delay = (0.01, of_orders) if name == "orders" else (0.1, 1.0)
        system.span("web", SERVER, now, now + system.about(work + delay * is_late), name=name)

    found = investigate(System(tmp_path, serve, lambda _: 30).recording, **PERIOD)
    assert any("route = orders: latency" in text for text in found.affected) == is_clue


def test_chart_of_a_slower_route_does_not_blame_the_only_service(tmp_path):
    def serve(system, now, is_late):
        name = "orders" if system.trace % 8 == 0 else "home"
        work = system.about(0.06 if is_late and name == "orders" else 0.02)
        system.span("access", SERVER, now, now + work, name=name)

    found = investigate(System(tmp_path, serve, lambda _: 20).recording, **PERIOD)
    assert charts.plot(found).layout.title.text.endswith(", for some of the requests")


def test_few_slow_calls_of_one_of_many_services_are_not_strong_evidence(tmp_path):
    def serve(system, now, is_late):
        number = system.trace % 60
        work = (1 + system.trace // 60 % 2) * (0.05 if is_late and number == 7 else 0.02)
        system.span(f"rare{number}", SERVER, now, now + work)

    found = investigate(System(tmp_path, serve).recording, **PERIOD)
    assert (found.service, found.evidence) == ("rare7", "weak")


def test_errors_within_chance_are_not_stated(tmp_path):
    def serve(system, now, is_late):
        failed = system.trace % (30 if is_late else 70) == 0
        system.span("web", SERVER, now, now + system.about(0.2 if is_late else 0.02), failed=failed)

    found = investigate(System(tmp_path, serve).recording, **PERIOD)
    assert found.during.errors > found.before.errors + 0.01
    assert "failed" not in found.sentences[0]


def test_answer_names_the_route_that_always_fails(tmp_path):
    def serve(system, now, _):
        name = ("search", "choose", "pay")[system.trace % 3]
        system.span("shop", SERVER, now, now + 0.1, name=name, failed=name == "pay")

    said = sentence(System(tmp_path, serve).recording)
    assert said.endswith("failures are of `pay`, which failed in 100 % of its requests.")


def test_calls_without_a_duration_do_not_count_as_fast(tmp_path):
    line = '::1 - - [02/Mar/2026:12:{:02}:{:02} +0000] "GET / HTTP/1.1" 200 1{}\n'
    lines = [line.format(*divmod(n, 60), " rt=0.200" * (n >= 100)) for n in range(400)]
    (tmp_path / "web.log").write_text("".join(lines))
    assert investigate(formats.read(tmp_path / "web.log"), start=100).service is None


@pytest.mark.parametrize(
    ("key", "value"), [("http.url", "https://ann:pw@pay.test:8443/v1"), ("rpc.service", "pay.test")]
)
def test_api_is_named_by_older_attributes_of_its_client(tmp_path, key, value):
    def serve(system, now, is_late):
        end = now + system.about(0.2 if is_late else 0.02)
        shop = system.span("shop", SERVER, now, end + 0.01)
        system.span("shop", CLIENT, now, end, shop, **{key: value})

    assert investigate(System(tmp_path, serve).recording, **PERIOD).service == "pay.test"
