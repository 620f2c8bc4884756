"""A request's attributes follow its work, and split every stream without changing its figures."""

from collections import Counter, defaultdict

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Queue,
    Simulation,
    Workload,
    constant_rate,
    formats,
    lab,
    poisson,
    timestamps,
)
from foundation_lab.agents import AgentRegistry, ContractNet, Network
from foundation_lab.analytics.streams.account import Account
from foundation_lab.analytics.streams.stream_names import find_stream
from foundation_lab.errors import BackendError, UnknownName

TENANTS = {"tenant": {"a": 1, "b": 3}, "region": {"eu": 1, "us": 1}}


def shared(seed=1, rate=9):
    """An overloaded queue, whose work is followed beyond the end of the run."""
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.1))
    gold = {"tenant": "gold"}
    Workload(sim, "web", poisson(2), lambda: jobs.publish("x", importance=1), attributes=gold)
    Workload(sim, "rest", poisson(rate), lambda: jobs.publish("x"), attributes=TENANTS)
    Workload(sim, "cron", poisson(1), lambda: jobs.publish("x"))
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(shared, until=40)


def tenants_by_id(run):
    rows = run.frame("request.described").select(
        "correlation_id", pl.col("attributes").cast(pl.String).str.json_path_match("$.tenant")
    )
    return dict(rows.rows())


def recounted(run, start=0, end=np.inf):
    """Return the ages at which the messages that each tenant published in a period were done."""
    tenants, ages = (
        tenants_by_id(run),
        dict(run.frame(Queue.Acknowledged)["message_id", "age"].rows()),
    )
    found = defaultdict(list)
    for message, request, time in run.frame(Queue.Published)[
        "message_id", "correlation_id", "time"
    ].rows():
        if start <= time < end and message in ages:
            found[tenants.get(request)].append(ages[message])
    return found


def by_tenant(run, stream, column="count", **more):
    frame = lab.percentiles(run, stream=stream, by="tenant", **more).frame
    return dict(frame["tenant", column].rows())


def test_each_tenant_has_the_figures_that_a_longer_run_shows(run):
    truth = recounted(lab.run(shared, until=70), end=40)
    assert len(run.frame(Queue.Acknowledged)) < sum(map(len, truth.values())) - 30
    assert by_tenant(run, "jobs") == {name: len(ages) for name, ages in truth.items()}
    medians = by_tenant(run, "jobs", "p50")
    assert medians == pytest.approx({name: np.median(ages) for name, ages in truth.items()})


@pytest.mark.parametrize("form", ["whole", "period", "saved", "interval"])
def test_the_parts_add_up_to_their_streams(run, form, tmp_path):
    more = {"start": 10, "end": 30} if form == "interval" else {}
    if form == "period":
        run = run.between(15, 40)
    elif form == "saved":
        run.save(tmp_path / "run")
        run = lab.load(tmp_path / "run")
    whole = lab.percentiles(run, **more).frame["stream", "count", "throughput"].sort("stream")
    parts = lab.percentiles(run, by=["tenant", "region"], **more).frame
    summed = parts.group_by("stream").agg(pl.sum("count", "throughput")).sort("stream")
    assert summed["stream", "count"].equals(whole["stream", "count"])
    assert summed["throughput"].to_list() == pytest.approx(whole["throughput"].to_list())
    assert {"a", "b", "gold", None} == set(parts.filter(stream="jobs")["tenant"])


def test_a_name_selects_one_part_which_can_be_split_further(run):
    counts = by_tenant(run, "jobs")
    for name, tenant in [
        ("jobs{tenant=a}", "a"),
        ("jobs{tenant:gold}", "gold"),
        ("jobs{tenant=}", None),
    ]:
        assert lab.percentiles(run, stream=name).frame["count"].to_list() == [counts[tenant]]
    regions = lab.percentiles(run, stream="jobs{tenant=b}", by="region").frame
    assert (set(regions["region"]), regions["count"].sum()) == ({"eu", "us"}, counts["b"])
    assert by_tenant(run, "jobs{tenant=b}") == {"b": counts["b"]}
    assert by_tenant(run, "messages") == counts
    for name in ("jobs{tenant=glod}", "jobs{tenat=gold}", "jbs{tenant=gold}"):
        with pytest.raises(UnknownName, match="did you mean"):
            lab.percentiles(run, stream=name)


def test_the_accounts_of_the_parts_add_up(run):
    whole = find_stream(run, "jobs")
    total = Account(whole.work).client("jobs")
    parts = [Account(part.work).client("jobs") for part in whole.split_by(["tenant"])]
    for field in ("started", "finished", "ok", "in_flight", "late"):
        assert sum(getattr(part, field) for part in parts) == getattr(total, field) > 0
    ages = sum(part.mean_age * part.in_flight for part in parts)
    assert ages == pytest.approx(total.mean_age * total.in_flight)


def test_sweeps_and_dicts_of_runs_are_split_alike(run):
    other = lab.run(shared, seed=2, until=40)
    counts = Counter(by_tenant(run, "jobs")) + Counter(by_tenant(other, "jobs"))
    assert by_tenant(lab.sweep(shared, seeds=[1, 2], until=40, workers=1), "jobs") == counts
    both = lab.percentiles({"x": run, "y": other}, stream="jobs", by="tenant").frame
    assert dict(both.group_by("tenant").agg(pl.sum("count")).rows()) == counts


def test_only_the_tenants_behind_the_backlog_have_a_trend(run):
    found = lab.trends(run, stream="jobs", by="tenant").frame.filter(outcome="found")
    assert {"a", "b"} <= set(found["tenant"]) <= {"a", "b", None}


def test_a_plot_of_a_run_has_a_panel_for_each_tenant(run):
    figure = lab.plot(run, "jobs", by="tenant").to_json()
    assert all(f"jobs{{tenant={tenant}}}" in figure for tenant in ("a", "b", "gold"))


def simultaneous(seed=1):
    """Each second, a slow tenant publishes first, and then one whose message overtakes."""
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.9))
    for tenant, importance in [("slow", 0), ("slower", -1), ("gold", 1)]:
        call = lambda importance=importance: jobs.publish("x", importance=importance)  # noqa: E731
        Workload(sim, tenant, constant_rate(0.45), call, attributes={"tenant": tenant})
    return sim


@pytest.mark.parametrize("start", [0, 10])
def test_work_that_started_together_keeps_its_own_end_after_the_run(start):
    run = lab.run(simultaneous, until=20.1)
    truth = recounted(lab.run(simultaneous, until=200), start, 20.1)
    run = run.between(start, 20.1) if start else run
    for tenant in ("gold", "slow"):
        for stream in (f"jobs{{tenant={tenant}}}", f"{tenant} (end to end)"):
            found = find_stream(run, stream).items.latencies
            assert found.tolist() == pytest.approx(truth[tenant])


def pipeline(seed=1):
    """Each message names its tenant, which the attributes of all later work must repeat."""
    sim = Simulation(seed)
    dead, second, batched = Queue(sim, "dead"), Queue(sim, "second"), Queue(sim, "batched")
    first = Queue(sim, "first", dead_letters=dead, max_deliveries=2)
    services = {name: Backend(sim, name, service_time=0.01) for name in ("a", "b", "bulk")}

    def fan_out(message):
        yield 0.01
        if message.body == "b":
            raise BackendError("refused")
        yield from second.publish("a", key="a")
        yield from batched.publish("a", key=None)

    def in_batches():
        while True:
            batch = []
            while len(batch) < 3:
                batch.append((yield from batched.receive()))
            yield from services["bulk"].request()
            for delivery in batch:
                delivery.ack()

    def in_background(tenant):
        yield 0.2
        with sim.telemetry.span(f"audit_{tenant}"):
            yield from services[tenant].request()

    def send(tenant):
        sim.process(in_background(tenant))
        yield from first.publish(tenant)

    Consumer(sim, "router", first, fan_out)
    Consumer(sim, "worker", second, lambda _: services["a"].request())
    Consumer(sim, "clerk", dead, lambda _: batched.publish("b"))
    sim.process(in_batches(), daemon=True)
    for tenant, count in [("a", 4), ("b", 5)]:
        call = lambda tenant=tenant: send(tenant)  # noqa: E731
        Workload(
            sim, f"web_{tenant}", timestamps(range(count)), call, attributes={"tenant": tenant}
        )
    return sim


def test_attributes_follow_work_through_queues_batches_and_the_background():
    run = lab.run(pipeline, until=10)
    frame = lab.percentiles(run, by="tenant").frame
    found = {
        (stream, tenant): count
        for stream, tenant, count in frame["stream", "tenant", "count"].rows()
    }
    expected = {
        "a": ["first", "second", "batched", "audit_a", "web_a (end to end)"],
        "b": ["first", "dead", "batched", "audit_b", "web_b (end to end)"],
    }
    for (tenant, streams), count in zip(expected.items(), (4, 5), strict=True):
        assert [found[stream, tenant] for stream in streams] == [count] * 5
    assert not frame["tenant"].has_nulls()
    assert by_tenant(run, "first", "error_rate") == {"a": 0, "b": 1}

    calls = run.with_attributes(run.calls)
    assert calls.filter(service="bulk")["tenant"].to_list() == [None] * 3
    assert calls.filter(pl.col("service") != "bulk")["tenant"].null_count() == 0
    services = lab.percentiles(run, by=["service", "tenant"]).frame
    assert {("a", "a", 8), ("b", "b", 5)} <= set(services["service", "tenant", "count"].rows())


def test_rows_of_work_get_the_attribute_as_a_column(run):
    counts = by_tenant(run, "jobs")
    rows = run.work("jobs")
    assert Counter(run.with_attributes(rows)["tenant"]) == counts
    assert (run.with_attributes(rows.to_pandas())["tenant"] == "b").sum() == counts["b"]
    assert Counter(run.with_attributes(run.work("journeys"))["tenant"]) == counts
    assert len(run.work("jobs{tenant=b}")) == counts["b"]
    assert set(run.with_attributes(run.work("requests{tenant=a}"))["tenant"]) == {"a"}
    waits = lab.percentiles(run, by="tenant", column="wait").frame
    assert set(waits["tenant"]) == set(counts)


@pytest.mark.parametrize("name", ["consumer", "kind", "index"])
def test_an_attribute_may_be_named_like_a_column(name):
    sim = Simulation(1)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.1))
    values = {'x "1", {y}': 1, "z": 1}
    Workload(sim, "GET /{id}", poisson(5), lambda: jobs.publish("x"), attributes={name: values})
    sim.run(until=5)
    run = sim.recording
    frame = lab.percentiles(run, stream="jobs", by=f"attributes.{name}").frame
    assert set(frame[f"attributes.{name}"]) == set(values)
    assert set(run.with_attributes(run.work("jobs"))["consumer"]) == {"worker"}
    for part in find_stream(run, "GET /{id}").split_by([name]):
        assert len(find_stream(run, part.name).items) == len(part.items) > 0


def test_a_part_of_an_imported_log_is_selected_by_its_own_fields():
    rows = {"time": [1, 2, 3, 4], "duration_ms": [5, 7, 9, 11], "service": "web"}
    log = formats.read_calls(pl.DataFrame(rows | {"plan": ["free", "paid", "free", "free"]}))
    assert lab.percentiles(log, stream="web{plan=free}").frame["count", "p50"].row(0) == (3, 0.009)


def test_sessions_and_their_messages_have_the_attributes_of_the_request_behind_them():
    sim = Simulation(1)
    jobs, registry = Queue(sim, "jobs"), AgentRegistry(sim, network=Network(sim, latency=0.05))
    net = ContractNet(["van", "bike"], bid=lambda *_: 1)
    hub, *_ = [registry.register(name, behaviour=net.handle) for name in ("hub", "van", "bike")]
    Consumer(sim, "worker", jobs, lambda message: net.announce(hub, message.message_id))
    Workload(sim, "web", poisson(3), lambda: jobs.publish("x"), attributes=TENANTS)
    sim.run(until=10)
    counts = by_tenant(sim.recording, "jobs")
    assert set(counts) == {"a", "b"}
    assert by_tenant(sim.recording, "contract_net") == counts
    messages = sim.recording.with_attributes(sim.recording.work("agent_messages"))
    assert set(messages["tenant"]) == {"a", "b"}


def test_a_breakdown_shows_where_each_tenant_waits(run):
    frame = lab.breakdown(run, by="tenant").frame.filter(phase="waiting")
    waits = dict(frame["tenant", "slowest"].rows())
    assert waits["gold"] < 0.3
    assert waits["b"] > 3
    one = lab.breakdown(run, stream="rest{tenant=b}").frame.filter(phase="waiting")
    assert one["stream", "slowest"].rows() == [("rest{tenant=b}", waits["b"])]
    with pytest.raises(UnknownName, match="tenant"):
        lab.breakdown(run, by="service")


def test_a_queue_shows_all_its_tenants_even_if_one_repeats_a_publisher():
    sim = Simulation(1)
    jobs, db = Queue(sim, "jobs"), Backend(sim, "db", service_time=0.01)
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.1))

    def upload():
        yield from db.request()
        yield from jobs.publish("x")

    Workload(sim, "web", poisson(2), upload, attributes={"tenant": "small"})
    Workload(sim, "sync", poisson(2), lambda: jobs.publish("x"), attributes={"tenant": "big"})
    lines = str(lab.percentiles(lab.run(sim, until=10), by="tenant")).splitlines()
    assert {line.split()[1] for line in lines if line.startswith("jobs ")} == {"small", "big"}
