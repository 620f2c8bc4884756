"""All services of one role give the same answers under overload, failures, timeouts and faults."""

import inspect
import re
from typing import get_args

import pytest

import foundation_lab as fl
from foundation_lab import analytics
from foundation_lab.services.catalogue import built_in_services
from foundation_lab.telemetry.call_parts import Role
from tests.manual.blocks import BLOCKS
from tests.services.roles import enrolled
from tests.services.roles.enrolled import WORK, call_kinds_of, roles_of


def ended(sim, until=50):
    sim.run(until=until)
    return sim.recording


def through_api(sim, call):
    """Return the run of one request to a server `api`, whose handler makes a call."""
    api = fl.Server(sim, "api").endpoint(lambda _: call(), "get")
    fl.Workload(sim, "web", fl.timestamps([1]), api)
    return ended(sim)


def origin(rows):
    ((service, error),) = rows["root_service", "root_error"].rows()
    return service, error


def database(sim, **options):
    return fl.Backend(sim, "db", service_time=WORK, **options)


def invalid():
    yield WORK
    raise fl.BackendError("invalid")


def overloaded(sim, call, times, until):
    """Return a run without clients, in which only the services know of the open calls."""
    for time in times:
        sim.call_at(time, lambda: sim.process(call()))
    return ended(sim, until)


def usage_of(run, name):
    return analytics.resource_usage(run).filter(resource=name).row(0, named=True)


def self_time_of(run):
    return analytics.self_times(run.calls).filter(service="subject")["self_time"].sum()


# -- Wrappers and gates ----------------------------------------------------------------------------

PASSING = enrolled.WRAPPERS | enrolled.GATES


@pytest.mark.parametrize("name", PASSING)
class TestWrappersAndGates:
    @pytest.fixture(autouse=True)
    def build(self, name):
        self.sim = fl.Simulation(seed=1)
        self.service, self.call = PASSING[name](self.sim)

    def origin_of(self, fn, *around):
        stages = fl.pipeline(*around, self.call)
        return origin(through_api(self.sim, lambda: stages.call(fn)).requests)

    def test_the_failure_of_a_server_is_that_of_the_server(self):
        assert self.origin_of(database(self.sim, error_rate=1).request) == ("db", "BackendError")

    def test_an_error_in_the_code_of_the_caller_is_that_of_the_caller(self):
        assert self.origin_of(invalid) == ("api", "BackendError")

    @pytest.mark.parametrize("work", ["interrupt", "ghost"])
    def test_a_timeout_originates_in_the_slow_server(self, work):
        limit = fl.Timeout(self.sim, "limit", 1, work)
        assert self.origin_of(database(self.sim).request, limit) == ("db", "TimedOut")

    def test_a_timeout_in_the_code_of_the_caller_stays_with_the_timer(self, name):
        # Some wrappers may hold a call up at any time. Only a rate limiter records when it does.
        delays = any(kind.delays for kind in call_kinds_of(type(self.service)))
        expected = "subject" if delays and name != "rate limiter" else "limit"
        limit = fl.Timeout(self.sim, "limit", 1)
        assert self.origin_of(lambda: self.sim.sleep(WORK), limit) == (expected, "TimedOut")

    def test_a_crash_is_its_own_failure(self):
        fl.inject(self.sim, self.service, fl.Crash(start=0.5))
        assert self.origin_of(database(self.sim).request)[0] == "subject"

    def test_an_overload_behind_it_is_that_of_the_server(self):
        db = database(self.sim)
        fl.Workload(self.sim, "web", fl.timestamps([0, 1, 2, 3]), lambda: self.call(db.request))
        run = ended(self.sim, until=7)
        assert (len(run.requests), len(run.open_requests())) == (3, 1)
        assert usage_of(run, "db")["utilisation"] > 0.95
        assert run.work("journeys")["duration"][:3].to_list() == run.requests["duration"].to_list()

    def test_its_self_time_is_what_it_adds(self):
        db = database(self.sim)
        run = through_api(self.sim, lambda: self.call(db.request))
        (duration,) = run.requests["duration"]
        assert self_time_of(run) == pytest.approx(duration - WORK)

    def test_each_open_call_counts_once(self):
        db = database(self.sim)
        run = overloaded(self.sim, lambda: self.call(db.request), [0, 1, 2, 3], until=5)
        assert sorted(time for own in run.facts.open_calls.values() for time in own) == [2, 3], (
            "declare when a call arrived with `stating_call`, as services/network_link.py does"
        )


# -- Servers ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", enrolled.SERVERS)
class TestServers:
    @pytest.fixture(autouse=True)
    def build(self, name):
        self.sim = fl.Simulation(seed=1)
        self.service, self.request = enrolled.SERVERS[name](self.sim)
        self.slots, self.work = enrolled.CAPACITIES.get(name, (1, WORK))

    @pytest.mark.parametrize(
        "fault", [fl.ErrorRate(rate=1), fl.Outage(), fl.Crash(start=1.1)], ids=repr
    )
    def test_a_fault_is_its_own_failure(self, fault):
        fl.inject(self.sim, self.service, fault)
        assert origin(through_api(self.sim, self.request).requests)[0] == "subject"

    @pytest.mark.parametrize("work", ["interrupt", "ghost"])
    def test_it_is_the_origin_of_timeouts_even_if_it_never_catches_up(self, work):
        limit = fl.Timeout(self.sim, "limit", self.work / 2, work)
        arrivals = fl.timestamps([0] * 4 * self.slots)
        fl.Workload(self.sim, "web", arrivals, lambda: limit.call(self.request))
        run = ended(self.sim, until=1.5 * self.work)
        assert run.errors["root_service", "count"].rows() == [("subject", 4 * self.slots)]

    def test_its_backlog_is_open_and_keeps_it_busy(self):
        run = overloaded(self.sim, self.request, [0] * 4 * self.slots, until=2.5 * self.work)
        assert run.facts.open_calls == {"subject": (0,) * 2 * self.slots}
        usage = usage_of(run, "subject")
        assert (usage["utilisation"], usage["is_bottleneck"]) == (pytest.approx(1), True)

    def test_its_self_time_is_its_work(self):
        run = through_api(self.sim, self.request)
        assert self_time_of(run) == pytest.approx(self.work)
        assert run.work("journeys")["duration"].to_list() == [pytest.approx(self.work)]


# -- Queues with their consumers -------------------------------------------------------------------


@pytest.mark.parametrize("name", enrolled.QUEUES)
class TestQueuesAndConsumers:
    @pytest.fixture(autouse=True)
    def build(self, name):
        self.sim = fl.Simulation(seed=1)
        self.queue, self.consumer = enrolled.QUEUES[name](self.sim, lambda _: self.handle())

    def published(self, handle, times=(1,), until=50):
        self.handle = handle
        fl.Workload(self.sim, "web", fl.timestamps(times), lambda: self.queue.publish("job"))
        return ended(self.sim, until)

    def test_the_failure_of_a_server_is_that_of_the_server(self):
        run = self.published(database(self.sim, error_rate=1).request)
        assert run.errors.filter(stream="subject")["root_service"].to_list() == ["db"]
        assert run.work("journeys")["outcome"].to_list() == ["error"]

    def test_an_error_of_the_handler_is_that_of_the_consumer(self):
        errors = self.published(invalid).errors
        assert errors.filter(stream="subject")["root_service"].to_list() == ["worker"]

    def test_a_timeout_originates_in_the_slow_server(self):
        db, limit = database(self.sim), fl.Timeout(self.sim, "limit", 1)
        errors = self.published(lambda: limit.call(db.request)).errors
        assert origin(errors.filter(stream="subject")) == ("db", "TimedOut")

    def test_a_crash_of_the_queue_is_its_own_failure(self):
        fl.inject(self.sim, self.queue, fl.Crash(start=0.5))
        assert origin(self.published(invalid).requests)[0] == "subject"

    def test_a_backlog_keeps_the_consumer_busy_and_lengthens_the_journeys(self):
        run = self.published(lambda: self.sim.sleep(WORK), times=[0] * 4, until=5)
        assert run.requests["duration"].to_list() == [0] * 4
        assert run.work("journeys")["duration"].drop_nulls().to_list() == [2, 4]
        assert usage_of(run, "subject")["utilisation"] == 1


# -- Clients and tasks -----------------------------------------------------------------------------

STARTING = enrolled.CLIENTS | enrolled.TASKS


@pytest.mark.parametrize("name", STARTING)
class TestClientsAndTasks:
    def call_of(self, name, sim, fn):
        STARTING[name](sim, fn)
        return analytics.self_times(ended(sim).calls).filter(service="subject")

    def test_a_fault_of_a_server_is_that_of_the_server(self, name):
        sim = fl.Simulation(seed=1)
        db = database(sim)
        fl.inject(sim, db, fl.ErrorRate(rate=1))
        call = self.call_of(name, sim, db.request)
        assert (*origin(call), call["self_time"].item()) == ("db", "BackendError", 0)

    def test_an_error_in_its_code_is_its_own(self, name):
        call = self.call_of(name, fl.Simulation(seed=1), invalid)
        assert (*origin(call), call["self_time"].item()) == ("subject", "BackendError", WORK)

    def test_a_timeout_originates_in_the_slow_server(self, name):
        sim = fl.Simulation(seed=1)
        db, limit = database(sim), fl.Timeout(sim, "limit", 1)
        assert origin(self.call_of(name, sim, lambda: limit.call(db.request))) == ("db", "TimedOut")


# -- Nothing is left out ---------------------------------------------------------------------------

BY_ROLE = {
    "wrapper": enrolled.WRAPPERS,
    "gate": enrolled.GATES,
    "server": enrolled.SERVERS,
    "queue": enrolled.QUEUES,
    "consumer": enrolled.QUEUES,
    "client": enrolled.CLIENTS,
    "task": enrolled.TASKS,
}


def classes_in(role):
    """Return the classes of the services that are tried in a role."""
    sim_of = {build: fl.Simulation() for build in BY_ROLE[role].values()}
    for build, sim in sim_of.items():
        build(sim, *[invalid] * (len(inspect.signature(build).parameters) - 1))
    return {type(each) for sim in sim_of.values() for each in sim.components.values()}


def test_every_role_is_tried():
    assert set(BY_ROLE) == set(get_args(Role))


@pytest.mark.parametrize("cls", built_in_services(), ids=lambda cls: cls.__name__)
def test_every_built_in_service_is_enrolled(cls):
    advice = f"Add {cls.__name__} to tests/services/roles/enrolled.py."
    if hasattr(cls, "call") or hasattr(cls, "request"):
        assert roles_of(cls) or cls in enrolled.WITHOUT_CALLS, f"{cls.__name__} declares no role."
    for role in roles_of(cls):
        tried = classes_in(role)
        if cls is fl.CustomService:  # only its subclasses do anything
            tried = {each.__base__ for each in tried}
        assert cls in tried, advice


def test_every_service_of_the_manual_is_enrolled():
    pattern = re.compile(r"^class (\w+)\(\w*Service\)", re.MULTILINE)
    shown = {name for block in BLOCKS for name in pattern.findall(block.text)}
    tried = {cls.__name__ for role in BY_ROLE for cls in classes_in(role)}
    assert "Proxy" in shown
    assert shown <= tried
