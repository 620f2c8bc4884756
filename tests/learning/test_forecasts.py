"""Limits and forecasts learned from noisy spans, against what the same system does at more load."""

import pytest

from foundation_lab import lab
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.traced import CLIENT, CONSUMER, PRODUCER, SERVER, World, entry, working


@pytest.fixture(autouse=True)
def shorter_fits(monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.model._LEAST_REQUESTS", 0)


def services(model):
    return read_yaml(model.text).data["services"]


def limits(model):
    """Return each limit in the file by the path of its key, without `services` and `backend`."""
    found = {}
    for name, service in services(model).items():
        own = service | service.get("backend", {}) | service.get("backend", {}).get("pools", {})
        for key in ("replicas", "workers", "size", "serial", "cores", f"{name}_pool"):
            if own.get(key) is not None:
                found[f"{name}.{key}"] = own[key]
    return found


def growing(model):
    return [each for each in model.remarks() if each.startswith("In busy moments")]


@entry
def calls_stock(web):
    yield web.sleep(0.02)
    yield from web.call("stock", 0.1)


@entry
def calls_two(web):
    yield web.sleep(0.005)
    calls = [web.call("prices", 0.05, pool="http"), web.call("reviews", 0.1, pool="http")]
    yield web.env.all_of(map(web.env.process, calls))


@entry
def guards_a_call(web):
    yield web.sleep(0.01)
    with web.slot("semaphore") as permit:
        yield permit
        yield from web.call("stock", 0.1)
    yield web.sleep(0.03)


def queries(*, connect=True, keeps=False):
    @entry
    def handle(web):
        yield web.sleep(0.01)
        with web.slot("pool") as connection:
            if connect:
                yield from web.statement("connect", 0.0002, waits_for=connection)
            else:
                yield connection
            yield from web.statement("SELECT", 0.04)
            yield web.sleep(0.02)
            yield from web.statement("SELECT", 0.02)
            yield web.sleep(0.03 if keeps else 0.001)
        yield web.sleep(0.001 if keeps else 0.03)

    return handle


def pays(rows=1):
    @entry
    def handle(web):
        with web.slot("pool") as connection:
            yield from web.statement("connect", 0.0002, waits_for=connection)
            if web.number % 4:
                yield from web.statement("SELECT", 0.03)
                return
            with web.slot(f"row{web.draw.randrange(rows)}") as lock:
                yield from web.statement("UPDATE", 0.002, waits_for=lock)
                yield from web.statement("SELECT", 0.08 * rows)

    return handle


def pods(choose):
    @entry
    def handle(web):
        yield from web.call("stock", 0.15, pod=choose(web))

    return handle


def pool_in_each_pod(visit):
    def body(web):
        with web.slot(f"pool{visit.number % 2}") as connection:
            yield from web.statement("connect", 0.0002, waits_for=connection)
            yield from web.statement("SELECT", 0.1)

    return visit.serve("web", body, pod=visit.number % 2)


@entry
def under_the_gil(web):
    yield web.sleep(0.03)
    yield from web.compute(0.02)


@entry
def computes(web):
    yield from web.compute(0.1)


PODS = {f"stock_{pod}": 2 for pod in range(3)}
OF_PODS = {"stock.replicas": 3, "stock.workers": 2}
SYSTEMS = {
    "workers of a callee": (calls_stock, {"stock": 4}, {"stock.workers": 4}),
    "workers of the entry": (calls_stock, {"web": 5}, {"web.workers": 5}),
    "pool of two callees": (calls_two, {"http": 6}, {"web_pool.size": 6}),
    "semaphore": (guards_a_call, {"semaphore": 4}, {"web_pool.size": 4}),
    "pool with connect": (queries(), {"pool": 3}, {"web_pool.size": 3}),
    "pool without connect": (queries(connect=False), {"pool": 3}, {"web_pool.size": 3}),
    "pool kept to the end": (queries(keeps=True), {"pool": 4}, {"web_pool.size": 4}),
    "lock in a pool": (pays(), {"pool": 3, "row0": 1}, {"web_pool.size": 3, "web_lock.size": 1}),
    "pods": (pods(lambda web: web.number % 3), PODS, OF_PODS),
    "pools of pods": (
        pool_in_each_pod,
        {"pool0": 2, "pool1": 2},
        {"web.replicas": 2, "web.web_pool": 2},
    ),
}


@pytest.mark.parametrize("name", SYSTEMS)
@pytest.mark.grid
def test_limit_is_found_and_gives_the_latency_at_more_load(name):
    handle, sizes, expected = SYSTEMS[name]
    world = World(handle, **sizes)
    model = world.learned()
    truth = World(handle, load=1.6, **sizes).p95
    assert (limits(model), growing(model)) == (expected, [])
    assert truth > 1.25 * world.p95
    assert world.forecast(model, 1.6) == pytest.approx(truth, rel=0.15)


def test_replicas_of_a_single_server_give_the_latency_of_so_many_pods():
    world = World(pods(lambda _: 0), rate=15, stock_0=4)
    three = {f"stock_{pod}": 4 for pod in range(3)}
    truth = World(pods(lambda web: web.number % 3), rate=15, load=4, **three).p95
    forecast = world.forecast(world.learned(), 4, "services.stock.replicas=3")
    assert forecast == pytest.approx(truth, rel=0.1)


def test_readable_form_has_holds_and_the_times_of_the_statement_under_the_lock():
    model = World(pays(), pool=3, row0=1).learned(form="readable")
    held = lab.run(model).frame("connection.connection_released")
    assert held.filter(pool_id="web_lock")["duration"].mean() == pytest.approx(0.083, rel=0.1)
    assert "# SELECT as sent by web.get" in model.text


@pytest.mark.parametrize(
    ("handle", "cores", "key", "value"),
    [(under_the_gil, 1, "serial", 0.4), (computes, 3, "cores", 3)],
)
def test_requests_that_share_cores_slow_each_other_in_the_model(handle, cores, key, value):
    world = World(handle, count=1200, cores=cores)
    model = world.learned()
    assert limits(model) == {f"web.{key}": pytest.approx(value, rel=0.15)}
    truth = World(handle, count=1200, load=1.25, cores=cores).p95
    assert world.forecast(model, 1.25) == pytest.approx(truth, rel=0.25)


def test_system_without_limits_gets_none_and_no_caution_about_its_times():
    model = World(calls_two).learned()
    assert (limits(model), growing(model)) == ({}, [])
    assert "services.reviews.workers" in " ".join(model.remarks())


def test_slow_period_is_not_taken_for_shared_cores():
    @entry
    def handle(web):
        yield web.sleep(0.3 if 10 < web.env.now < 20 else 0.1)

    assert limits(World(handle).learned()) == {}


def test_pool_that_was_never_full_is_in_the_model_for_its_size_to_be_entered():
    world = World(queries(), pool=20)
    model = world.learned()
    assert "The traces do not show the size of web_pool" in " ".join(model.remarks())
    smaller = world.forecast(model, 1, "services.web_pool.size=2")
    assert smaller == pytest.approx(World(queries(), pool=2).p95, rel=0.15)


def test_wait_that_the_model_lacks_is_named_in_its_remarks_and_its_file():
    rows = {f"row{number}": 1 for number in range(3)}  # no single lock explains the waits
    model = World(pays(rows=3), count=2400, **rows).learned()
    (caution,) = growing(model)
    assert "the own time of postgresql.UPDATE." in caution
    assert model.scenario().learned.cautions[0].text == caution


def test_random_choice_of_pods_is_learned():
    model = World(pods(lambda web: web.draw.randrange(3)), **PODS).learned()
    assert (limits(model), services(model)["stock"]["algorithm"]) == (OF_PODS, "random")


def deliver(producer):
    yield producer.sleep(0.02)
    yield from producer.serve("mailer", working(0.1), kind=CONSUMER)


@entry
def publishes(web):
    with web.span("send", PRODUCER) as producer:
        web.env.process(deliver(producer))
        yield web.sleep(0.001)


@pytest.mark.parametrize(("workers", "verdict"), [(3, "holds"), ("null", "too good")])
def test_check_judges_the_jobs_of_a_consumer(workers, verdict):
    model = World(publishes, rate=14, count=400, mailer=3).learned()
    busier = World(publishes, rate=14, count=400, load=2, mailer=3).recording()
    change = [f"services.mailer.workers={workers}"]
    checked = lab.check(model, busier, overrides=change, seeds=1, workers=0, progress=False)
    assert checked.frame.filter(workload="mailer", metric="p95")["verdict"].item() == verdict


def test_consumer_has_its_workers_and_the_time_of_delivery():
    model = World(publishes, mailer=3).learned()
    (step,) = services(model)["web"]["endpoints"]["get"]["recorded"]["calls"].values()
    assert (limits(model), step["background"]) == ({"mailer.workers": 3}, True)
    assert float(step["steps"][0]["delay"]["p50"][:-2]) == pytest.approx(18, abs=3)


def test_search_finds_the_replicas_that_the_real_system_needs():
    def p95(replicas):
        handle = pods(lambda web: web.number % replicas)
        return World(handle, load=2, **{f"stock_{pod}": 2 for pod in range(replicas)}).p95

    assert p95(3) > 0.5 > p95(4)
    model = World(SYSTEMS["pods"][0], count=300, **PODS).learned()
    load = "faults=[{kind: load_step, workload: web_get, factor: 2, start: 0}]"
    options = {"overrides": [load], "until": 8, "workers": 0, "progress": False}
    found = lab.find(model, "services.stock.replicas", [3, 4], at_most={"p95": 0.5}, **options)
    assert found.value == 4


@pytest.mark.parametrize(
    ("attributes", "abandoned"),
    [({"rpc.system": "grpc"}, "dropped"), ({"rpc.system.name": "grpc"}, "dropped"), ({}, "served")],
)
def test_grpc_drops_requests_that_were_given_up(attributes, abandoned):
    def body(visit):
        with visit.span("Get", CLIENT) as client, client.span("Get", SERVER, "api", **attributes):
            yield visit.sleep(0.1)

    model = World(entry(body), count=10).learned()
    services = model.scenario().services
    assert (services["web"].abandoned, services["api"].abandoned) == ("served", abandoned)
    cautions = " ".join(each.text for each in model.scenario().learned.cautions)
    assert ("assumed to drop a request when its caller gives up: api." in cautions) == bool(
        attributes
    )
