"""Learning from traces with queues, background calls, wrong clocks and missing spans.

The traces come from a shop in plain SimPy, so that they owe nothing to the package.
"""

import json
import random
from itertools import count

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.services.steps import call_sites

WORKERS = {"web": 99, "cart": 2, "pay": 2, "mail": 1, "audit": 99}
SECONDS = {"web": 0.003, "cart": 0.08, "pay": 0.1, "mail": 0.05, "audit": 0.06}


class Shop:
    """web calls cart, runs `extra`, and then calls pay with up to three attempts."""

    def __init__(self, extra=None, *, clients=True, refused=0.0, traces=300):
        self.env, self.draw, self.ids = simpy.Environment(), random.Random(1), count(1)
        self.workers = {name: simpy.Resource(self.env, n) for name, n in WORKERS.items()}
        self.extra, self.clients, self.refused, self.spans = extra, clients, refused, []
        self.env.process(self.visitors(traces))
        self.env.run()

    def visitors(self, traces):
        for trace in range(1, traces + 1):
            yield self.env.timeout(self.draw.expovariate(12))
            self.env.process(self.serve({"traceId": f"{trace:032x}"}, "web"))

    def span(self, parent, service, kind, steps, **more):
        span = {"traceId": parent["traceId"], "parentId": parent.get("id"), "kind": kind}
        span |= {"id": f"{next(self.ids):016x}", "localEndpoint": {"serviceName": service}}
        span |= {"name": "get", "start": self.env.now, **more}
        yield from steps(span)
        self.spans.append(span | {"end": self.env.now})
        return span

    def work(self, service):
        yield self.env.timeout(self.draw.gammavariate(2, SECONDS[service] / 2))

    def serve(self, parent, service, kind="SERVER"):
        def steps(span):
            with self.workers[service].request() as worker:
                yield worker
                if kind == "CONSUMER":  # its span begins after the queue
                    span["start"] = self.env.now
                yield from self.work(service)
                if service == "web":
                    yield from self.home(span)

        return self.span(parent, service, kind, steps)

    def call(self, parent, service, refused=0.0):
        def steps(span):
            yield self.env.timeout(0.001)
            if self.draw.random() < refused:
                span["tags"] = {"error": "connection refused"}
            else:
                yield from self.serve(span, service)

        if not self.clients:
            return self.serve(parent, service)
        return self.span(
            parent, "web", "CLIENT", steps, remoteEndpoint={"serviceName": f"{service}:80"}
        )

    def home(self, span):
        yield from self.call(span, "cart")
        if self.extra is not None:
            yield from self.extra(self, span)
        yield from self.work("web")
        for _ in range(3):
            if "tags" not in (yield from self.call(span, "pay", self.refused)):
                break
        yield from self.work("web")

    def start(self, span, own_kind, service, kind):
        """Hand work to a service in a short span, and do not wait for it."""

        def steps(own):
            self.env.process(self.serve(own, service, kind))
            yield self.env.timeout(0.001)

        return self.span(span, "web", own_kind, steps)


def publish(shop, span):
    return shop.start(span, "PRODUCER", "mail", "CONSUMER")


def answer_early(shop, span):
    return shop.start(span, "CLIENT", "audit", "SERVER")


def forget(shop, span):
    shop.env.process(shop.call(span, "audit"))
    return ()


@pytest.fixture
def zipkin(tmp_path):
    """Return a function that writes spans, with the seconds by which clocks are ahead."""

    def write(spans, **ahead):
        def timed(span):
            offset = 1.7e9 + ahead.get(span["localEndpoint"]["serviceName"], 0)
            start, end = (round(span[key] * 1e6) for key in ("start", "end"))
            return span | {"timestamp": round(offset * 1e6) + start, "duration": end - start}

        path = tmp_path / "traces.json"
        path.write_text(json.dumps([*map(timed, spans)]))
        return path

    return write


def workers(model):
    return dict(model.services.filter(basis="observed")["service", "workers"].iter_rows())


def median(model, *overrides):
    served = lab.run(model, overrides=overrides).frame("server.finished")
    return served.filter(service_id="web")["duration"].median()


def slow(service, factor):
    return f"faults=[{{kind: slow_down, service: {service}, factor: {factor}, start: 0}}]"


@pytest.mark.parametrize(
    ("extra", "service"), [(publish, "mail"), (answer_early, "audit"), (forget, "audit")]
)
def test_slow_service_that_nobody_waits_for_does_not_slow_its_caller(zipkin, extra, service):
    model = lab.learn(zipkin(Shop(extra).spans))
    assert median(model, slow(service, 9)) == pytest.approx(model.fit["p50"][0], rel=0.03)


def test_queue_before_a_consumer_shows_its_workers(zipkin):
    model = lab.learn(zipkin(Shop(publish).spans, mail=-0.2))
    assert workers(model) == {"cart": 2, "pay": 2, "mail": 1}


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.DoesNotFit")  # hours apart, rightly
@pytest.mark.parametrize(
    "ahead", [{"cart": 0.3, "pay": -0.04}, {"pay": -0.02}, {"cart": -3600, "pay": 7200}]
)
def test_wrong_clocks_do_not_make_consecutive_calls_parallel(zipkin, ahead):
    spans = Shop(clients=False).spans
    right, model = lab.learn(zipkin(spans)), lab.learn(zipkin(spans, **ahead))
    assert median(model, slow("cart", 0.1)) == pytest.approx(
        median(right, slow("cart", 0.1)), rel=0.03
    )
    assert model.scenario().horizon == right.scenario().horizon
    assert workers(model) == {"cart": 2, "pay": 2}


def test_refused_connections_are_failed_attempts_at_the_usual_endpoint(zipkin):
    model = lab.learn(zipkin(Shop(refused=0.2).spans))
    assert model.fit["endpoint"].sort().to_list() == ["cart.get", "pay.get", "web.get"]
    assert model.scenario().services["pay_retry"].max_attempts == 3
    assert workers(model) == {"cart": 2, "pay": 2}


def test_traces_that_lost_spans_keep_their_calls(zipkin, tmp_path):
    draw = random.Random(2)
    path = zipkin([each for each in Shop().spans if draw.random() > 0.08])
    model = lab.learn(path)
    assert model.fit["endpoint"].sort().to_list() == ["cart.get", "pay.get", "web.get"]
    sites = call_sites(model.scenario().services["web"].endpoints["get"])
    assert [site.times for site in sites] == pytest.approx([1, 1], abs=0.02)
    assert "parent span is missing" in repr(model)
    replay = f"workloads={{all: {{kind: replay, recording: {path}}}}}"
    replayed = lab.run(load_scenario(model.save(tmp_path / "shop.yaml"), overrides=[replay]))
    assert len(replayed.frame("server.called").filter(service_id="pay")) == pytest.approx(
        300, abs=6
    )


def test_days_between_traces_are_not_taken_for_low_load(zipkin):
    spans = Shop().spans
    whole = lab.learn(zipkin(spans)).scenario().horizon
    for span in spans:
        days = (int(span["traceId"], 16) + 148) // 150  # the first trace is alone on its day
        span.update(start=span["start"] + days * 86_400, end=span["end"] + days * 86_400)
    model = lab.learn(zipkin(spans))
    assert model.scenario().horizon == pytest.approx(whole, rel=0.05)
    assert "leaves out 2 gaps without requests" in repr(model)


@pytest.mark.parametrize("form", ["exact", "readable"])
def test_one_trace_gives_a_model_and_a_warning(zipkin, form):
    model = lab.learn(zipkin(Shop(traces=1).spans), form=form)
    assert "rests on only 1 trace:" in repr(model)


def test_stream_that_outlasts_the_traffic_does_not_lower_the_load(zipkin):
    spans = Shop(traces=40).spans
    root = next(each for each in spans if each["parentId"] is None)
    stream = root | {"traceId": "f" * 32, "name": "events", "start": -600, "end": 5}
    model = lab.learn(zipkin([*spans, stream]))
    assert model.scenario().horizon < 5
    assert "outlast the other traffic: web.events." in model.remarks()[-1]


def test_messages_that_are_delivered_late_show_no_queue(zipkin):
    spans, draw = Shop(publish, traces=150).spans, random.Random(3)
    for span in (each for each in spans if each["kind"] == "CONSUMER"):
        span["start"] += 5 + draw.expovariate(1)
        span["end"] = span["start"] + 0.06
    assert "mail" not in workers(lab.learn(zipkin(spans)))
