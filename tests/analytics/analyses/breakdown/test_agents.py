"""Exchanges between agents split into the same waiting and service, in a session or not."""

import asyncio
from contextlib import suppress

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import (
    AgentRegistry,
    Coordinator,
    Network,
    PeerSession,
    Poll,
)
from foundation_lab.analytics.analyses.breakdown import doubts
from tests.analytics.analyses.breakdown.phases import split, unseparated
from tests.recording.work.journeys.models import consumed, requesting


class Office:
    """Agents on a network with a latency of 1 s. The only request of `web` starts at 10 s."""

    def __init__(self, **network):
        self.sim = fl.Simulation()
        self.network = Network(self.sim, latency=1, **network)
        self.agents = AgentRegistry(self.sim, network=self.network)
        self.desk = self.agents.register("desk")

    def hire(self, name, work=2, backlog=0, then=None):
        """Add an agent. A message sent at 10 s waits in its mailbox for `backlog` seconds."""

        def behave(agent, message):
            if message.type == "chore":
                yield backlog
                return
            yield from work() if callable(work) else self.sim.sleep(work)
            (then or (lambda agent, message: agent.reply(message)))(agent, message)

        agent = self.agents.register(name, behaviour=behave)
        if backlog:
            self.sim.call_at(10, lambda: self.desk.send(name, "chore"))
        return agent

    def occupy(self, call, at=10):
        """Start a call that belongs to no journey."""
        self.sim.call_at(at, lambda: self.sim.process(call()) and None)

    def lose_messages_to(self, name, until):
        self.sim.call_at(9, lambda: self.network.partition([["desk"], [name]]))
        self.sim.call_at(until, self.network.heal)

    def run(self, exchange, *, in_session=False, host=lambda sim, submit: submit):
        def submit():
            session = PeerSession(self.desk, "review") if in_session else None
            yield from exchange(session)
            if session:
                session.complete()

        requesting(self.sim, host(self.sim, submit), at=[10])
        self.sim.run(until=100)
        return self.sim.recording


def ask(office, *names, **options):
    def exchange(session):
        for name in names:
            yield from office.desk.request(name, session=session, **options)

    return exchange


def one_request(office):
    office.hire("a", backlog=3)
    return ask(office, "a"), {"a": 3}, 4


def requests_in_series(office):
    office.hire("a", backlog=3)
    office.hire("b", backlog=12)
    return ask(office, "a", "b"), {"a": 3, "b": 5}, 8


def delays_around_a_request(office):
    office.hire("a", backlog=3)

    def exchange(session):
        yield 0.5
        yield from ask(office, "a")(session)
        yield 7

    return exchange, {"a": 2.5}, 11.5


def nested_requests(office):
    def consult(agent, message):
        yield from agent.request("b", session=message.session)
        yield 0.5
        agent.reply(message)

    office.agents.register("a", behaviour=consult)
    office.hire("b", backlog=4)
    return ask(office, "a"), {"b": 3}, 6.5


def forwarded_request(office):
    def forward(agent, message):
        agent.send("b", body=message, session=message.session)

    office.hire("a", backlog=1, then=forward)
    office.hire("b", backlog=9, then=lambda agent, message: agent.reply(message.body))
    return ask(office, "a"), {"a": 1, "b": 5}, 7


def in_parallel(office, session, names):
    return [office.sim.process(ask(office, name)(session)) for name in names]


def fan_out_to_all(office):
    office.hire("a", work=5, backlog=1)
    office.hire("b", work=1, backlog=6)

    def exchange(session):
        yield office.sim.all_of(in_parallel(office, session, "ab"))
        yield 2

    return exchange, {"b": 6}, 5


def quorum_then_more_work(office):
    for name, backlog in zip("abc", (1, 2, 9), strict=True):
        office.hire(name, backlog=backlog)
    db = fl.Backend(office.sim, "db", service_time=20)

    def exchange(session):
        a, b, c = in_parallel(office, session, "abc")
        yield (a & b) | (a & c) | (b & c)
        yield from db.request()

    return exchange, {"b": 2}, 24


def fire_and_forget(office):
    office.hire("log", backlog=3, then=lambda *_: None)

    def exchange(session):
        office.desk.send("log", session=session)
        yield 9

    return exchange, {}, 9


def fire_and_forget_beside_a_request(office):
    office.hire("log", backlog=6, then=lambda *_: None)
    office.hire("a", backlog=1)

    def exchange(session):
        office.desk.send("log", session=session)
        yield from ask(office, "a")(session)
        yield 9

    return exchange, {"a": 1}, 13


def woken_by_a_plain_event(office):
    done = office.sim.event()
    office.hire("a", backlog=3, then=lambda *_: done.succeed())

    def exchange(session):
        office.desk.send("a", session=session)
        yield done

    return exchange, {"a": 3}, 3


def handler_calls_a_busy_backend(office):
    db = fl.Backend(office.sim, "db", service_time=6)
    office.occupy(db.request)
    office.hire("a", work=db.request, backlog=1)
    return ask(office, "a"), {"a": 1, "db": 4}, 8


def handlers_share_a_bulkhead(office):
    limit = fl.Bulkhead(office.sim, "limit", max_concurrent=1, max_wait=None)
    for name in "abc":
        office.hire(name, work=lambda: limit.call(lambda: office.sim.sleep(2)))

    def exchange(session):
        yield office.sim.all_of(in_parallel(office, session, "abc"))

    return exchange, {"limit": 4}, 4


def only_the_faster_handler_backs_off(office):
    retry = fl.Retry(office.sim, "retry", backoff=fl.fixed_backoff(3))

    def attempt():
        if office.sim.now < 12:
            raise fl.ServiceError("busy")

    office.hire("a", work=9)
    office.hire("b", work=lambda: retry.call(attempt))

    def exchange(session):
        yield office.sim.all_of(in_parallel(office, session, "ab"))

    return exchange, {}, 11


def sender_calls_a_busy_backend(office):
    db = fl.Backend(office.sim, "db", service_time=6)
    office.occupy(db.request, at=9)
    office.hire("a")

    def exchange(session):
        yield from db.request()
        yield from ask(office, "a")(session)

    return exchange, {"db": 5}, 10


def handler_goes_on_after_its_reply(office):
    def behave(agent, message):
        yield 2
        agent.reply(message)
        yield 4

    office.agents.register("a", behaviour=behave)

    def exchange(session):
        yield from ask(office, "a", "a")(session)
        yield 5

    return exchange, {"a": 2}, 13


def reply_from_a_timer(office):
    office.hire("a", backlog=3, then=lambda agent, m: agent.after(5, lambda: agent.reply(m)))
    return ask(office, "a"), {"a": 3}, 9


def two_lost_tries(office):
    office.hire("a")
    office.lose_messages_to("a", until=16)
    return ask(office, "a", type="get", timeout=5, tries=3), 10, 4


def first_try_is_answered_late(office):
    office.hire("a", work=0.5, backlog=6)

    def exchange(session):
        yield from ask(office, "a", timeout=5, tries=2)(session)
        yield 9

    return exchange, {"a": 6}, 11.5


def failover(office):
    office.hire("a")
    office.hire("b")
    office.lose_messages_to("a", until=99)

    def exchange(session):
        try:
            yield from ask(office, "a", type="get", timeout=5)(session)
        except fl.TimedOut:
            yield from ask(office, "b", type="get")(session)

    return exchange, 5, 4


def retried_by_a_policy(office):
    office.hire("a")
    office.lose_messages_to("a", until=12)
    retry = fl.Retry(office.sim, "retry", backoff=fl.fixed_backoff(3))
    request = ask(office, "a", type="get", timeout=5)
    return lambda session: retry.call(lambda: request(session)), 8, 4


def hedged(office, *, second):
    office.hire("a", backlog=3)
    office.hire("b", work=second)
    hedge, names = fl.Hedge(office.sim, "hedge", delay=2), ["a", "b"]

    def exchange(session):
        yield from hedge.call(lambda: ask(office, names.pop(0))(session))
        yield 20

    return exchange


def first_attempt_of_a_hedge_wins(office):
    return hedged(office, second=9), {"a": 3}, 24


def second_attempt_of_a_hedge_wins(office):
    return hedged(office, second=0.5), 2, 22.5


def paused_sender(office):
    office.hire("a")
    office.sim.call_at(12, office.desk.pause)
    office.sim.call_at(19, office.desk.resume)
    return ask(office, "a"), {"desk": 5}, 4


EXCHANGES = [
    one_request,
    requests_in_series,
    delays_around_a_request,
    nested_requests,
    forwarded_request,
    fan_out_to_all,
    quorum_then_more_work,
    fire_and_forget,
    fire_and_forget_beside_a_request,
    woken_by_a_plain_event,
    handler_calls_a_busy_backend,
    handlers_share_a_bulkhead,
    only_the_faster_handler_backs_off,
    sender_calls_a_busy_backend,
    handler_goes_on_after_its_reply,
    reply_from_a_timer,
    two_lost_tries,
    first_try_is_answered_late,
    failover,
    retried_by_a_policy,
    first_attempt_of_a_hedge_wins,
    second_attempt_of_a_hedge_wins,
    paused_sender,
]


@pytest.mark.parametrize("in_session", [False, True])
@pytest.mark.parametrize("model", EXCHANGES)
def test_a_session_does_not_change_the_split(model, in_session):
    office = Office()
    exchange, true_waits, true_service = model(office)
    run = office.run(exchange, in_session=in_session)
    waiting, service = split(run)
    assert (waiting if isinstance(true_waits, dict) else sum(waiting.values())) == true_waits
    assert sum(service.values()) == true_service
    # Its events are those of a sender that waits for the handler on a plain event.
    assert bool(unseparated(run)) == (model is fire_and_forget and not in_session)


def in_a_server(sim, submit):
    return fl.Server(sim, "api").endpoint(lambda _: submit(), "get")


def in_a_consumer(sim, submit):
    jobs = consumed(sim, "jobs", lambda _: submit(), visibility_timeout=99)
    return lambda: jobs.publish(1)


def in_a_coroutine(sim, submit):
    async def call():
        await asyncio.gather(sim.do(submit()))

    return call


def in_another_process(sim, submit):
    limit = fl.Timeout(sim, "limit", 99, "ghost")
    return lambda: limit.call(submit)


@pytest.mark.parametrize("in_session", [False, True])
@pytest.mark.parametrize("host", [in_a_server, in_a_consumer, in_a_coroutine, in_another_process])
@pytest.mark.parametrize("model", [nested_requests, fan_out_to_all, two_lost_tries])
def test_the_sender_may_run_anywhere(model, host, in_session):
    office = Office()
    exchange, _, true_service = model(office)
    _, service = split(office.run(exchange, in_session=in_session, host=host))
    assert sum(service.values()) == true_service


@pytest.mark.parametrize(
    ("in_session", "expected"), [(False, {"a": 7, "web": 1}), (True, {"review": 8})]
)
def test_service_is_listed_under_the_protocol_or_else_the_agent(in_session, expected):
    office = Office()
    exchange, *_ = handler_calls_a_busy_backend(office)
    assert split(office.run(exchange, in_session=in_session))[1] == expected


@pytest.mark.parametrize("in_session", [False, True])
def test_the_first_copy_of_a_duplicated_message_counts(in_session):
    office = Office(duplication=1)
    office.hire("a", backlog=3)  # the chore arrives twice, too

    def exchange(session):
        yield from ask(office, "a")(session)
        yield 9

    waiting, service = split(office.run(exchange, in_session=in_session))
    assert (waiting, sum(service.values())) == ({"a": 6}, 13)


def test_a_quorum_ignores_the_slowest_replica():
    office, acks = Office(), []

    def count(agent, message):
        acks.append(message.sender)
        if len(acks) == 2:
            message.session.complete()

    def acknowledge(agent, message):
        agent.send("leader", "ack", session=message.session)

    leader = office.agents.register("leader", behaviour=count)
    for name, backlog in zip("abc", (1, 2, 9), strict=True):
        office.hire(name, backlog=backlog, then=acknowledge)

    def write(_):
        session = PeerSession(leader, "write")
        for name in "abc":
            leader.send(name, session=session)
        yield from session
        yield 20

    assert split(office.run(write)) == ({"b": 2}, {"write": 4, "web": 20})


def test_a_journey_may_end_with_a_session_that_nobody_awaits():
    office = Office()
    office.hire("a", backlog=3, then=lambda agent, message: message.session.complete())

    def submit(_):
        office.desk.send("a", session=PeerSession(office.desk, "review"))
        yield 0.5

    assert split(office.run(submit)) == ({"a": 3}, {"review": 3})


def test_a_session_may_be_a_journey_of_its_own():
    office = Office()
    office.hire("a", backlog=3)

    def submit():
        with office.sim.telemetry.context(correlation_id="own"):
            session = PeerSession(office.desk, "web")
            yield from ask(office, "a")(session)
            yield 0.5
            session.complete()

    office.occupy(submit, at=10.5)
    office.sim.run(until=100)
    assert split(office.sim.recording) == ({"a": 2.5}, {"web": 4.5})
    assert not unseparated(office.sim.recording)


def test_replies_after_the_end_of_a_session_are_not_awaited():
    office = Office()
    office.hire("a", backlog=1)
    office.hire("b", backlog=9)

    def read(_):
        session = PeerSession(office.desk, "read")
        yield office.sim.any_of(in_parallel(office, session, "ab"))
        session.complete()
        yield 20

    assert split(office.run(read)) == ({"a": 1}, {"read": 4, "web": 20})


def test_a_handler_may_end_the_session_before_it_replies():
    def behave(agent, message):
        message.session.complete()
        yield from db.request()
        agent.reply(message)

    office = Office()
    db = fl.Backend(office.sim, "db", service_time=4)
    office.occupy(db.request)
    office.agents.register("a", behaviour=behave)
    run = office.run(ask(office, "a"), in_session=True)
    assert split(run) == ({"db": 3}, {"review": 5, "web": 1})


@pytest.mark.parametrize("in_session", [False, True])
def test_the_path_leads_through_a_handler_to_a_queue(in_session):
    office = Office()
    jobs = consumed(office.sim, "jobs", 20)
    office.hire("a", work=lambda: jobs.publish(1), backlog=3)
    waiting, service = split(office.run(ask(office, "a"), in_session=in_session))
    assert (waiting, service["jobs"], sum(service.values())) == ({"a": 3}, 20, 21)


def test_a_session_that_times_out_waited_for_its_deadline():
    office = Office()

    def exchange(_):
        with suppress(fl.ServiceError):
            yield from PeerSession(office.desk, "probe", timeout=5)
        yield 2

    assert split(office.run(exchange)) == ({"probe": 5}, {"web": 2})


@pytest.mark.parametrize(
    ("delay", "expected"), [(0, ({"a": 3}, 4)), (9, ({}, 9))], ids=["blocked", "busy"]
)
def test_a_coroutine_receives_from_its_mailbox(delay, expected):
    office = Office()
    office.hire("a", backlog=3)
    inbox = office.network.mailbox("inbox")

    async def submit():
        inbox.send("a")
        await asyncio.sleep(delay)  # lab: allow-sleep it is on the virtual clock
        await inbox.receive()

    requesting(office.sim, submit, at=[10])
    office.sim.run(until=100)
    waiting, service = split(office.sim.recording)
    assert (waiting, sum(service.values())) == expected


class Survey:
    """A user's protocol, whose coordinator works before it reads the answers."""

    name = "survey"

    def __init__(self, work, resend_interval=None):
        self.work, self.resend_interval = work, resend_interval

    def run(self, session):
        poll = Poll(session, "question", "answer", resend_interval=self.resend_interval)
        poll.ask()
        yield from self.work()
        while poll.outstanding:
            yield from poll.next_answer()

    def answer(self, session, agent, message):
        yield 2
        session.reply(agent, "answer")


def survey(office, protocol):
    chair = Coordinator(office.sim, office.agents, wait_for_agents=True)
    return split(office.run(lambda _: chair.session(["a", "b"], protocol, timeout=50).run()))


@pytest.mark.parametrize(("work", "expected"), [(0, ({"b": 3}, 4)), (9, ({}, 9))])
def test_answers_that_wait_for_a_working_coordinator_are_off_the_path(work, expected):
    office = Office()
    office.hire("a")
    office.hire("b", backlog=3)
    waiting, service = survey(office, Survey(lambda: office.sim.sleep(work)))
    assert (waiting, service["survey"]) == expected


def test_a_coordinator_waits_for_a_backend():
    office = Office()
    office.hire("a")
    office.hire("b")
    db = fl.Backend(office.sim, "db", service_time=6)
    office.occupy(db.request, at=9)
    assert survey(office, Survey(db.request)) == ({"db": 5}, {"survey": 6})


def test_a_coordinator_waits_until_it_asks_again():
    office = Office()
    office.hire("a")
    office.hire("b")
    office.sim.call_at(9, lambda: office.network.partition([["a"], ["b"]]))
    office.sim.call_at(12, office.network.heal)
    protocol = Survey(lambda: office.sim.sleep(0), resend_interval=9)
    assert survey(office, protocol) == ({"survey": 5}, {"survey": 8})


# -- What the recording cannot tell ----------------------------------------------------------------


def test_a_request_that_an_agent_holds_is_unseparated():
    office, held = Office(), []
    lock = office.hire("lock", work=0, backlog=1, then=lambda agent, message: held.append(message))
    office.sim.call_at(17, lambda: lock.reply(held[0]))
    db = fl.Backend(office.sim, "db", service_time=2)

    def exchange(session):
        yield from ask(office, "lock")(session)
        yield from db.request()

    run = office.run(exchange)
    assert split(run) == ({"lock": 1}, {"lock": 6, "web": 1, "db": 2})
    assert unseparated(run) == {"lock": doubts.HELD_REQUEST}


def test_the_end_of_a_timeout_is_unknown_if_other_work_follows():
    office = Office()
    office.hire("a")
    office.lose_messages_to("a", until=99)
    db = fl.Backend(office.sim, "db", service_time=2)

    def exchange(session):
        with suppress(fl.TimedOut):
            yield from ask(office, "a", timeout=5)(session)
        yield from db.request()

    run = office.run(exchange, in_session=True)
    assert split(run) == ({"review": 5}, {"review": 2})
    assert unseparated(run) == {"review": doubts.UNKNOWN_TIMEOUT}


def test_the_timer_of_a_user_s_protocol_is_unseparated():
    office = Office()
    db = fl.Backend(office.sim, "db", service_time=2)
    office.occupy(db.request, at=9)

    def exchange(_):
        session = PeerSession(office.desk, "auction")  # not the built-in one
        office.desk.after(5, session.complete)
        yield from db.request()
        yield from session

    run = office.run(exchange)
    assert split(run) == ({}, {"auction": 5})
    assert unseparated(run) == {"auction": doubts.TIMER_OR_WORK}


@pytest.mark.parametrize("in_session", [False, True])
def test_a_custom_service_that_may_queue_is_not_hidden_in_a_handler(in_session):
    class Printer(fl.CustomService):
        def main(self):
            while True:
                job, *_ = yield from self.wait_for_jobs()
                yield from self.work(5)
                job.finish()

    office = Office()
    office.hire("a", work=Printer(office.sim, "printer").request)
    run = office.run(ask(office, "a"), in_session=in_session)
    assert split(run)[1]["printer"] == 5
    assert lab.breakdown(run).cautions


def test_a_handler_that_never_ends_is_unseparated():
    def behave(agent, message):
        agent.reply(message)
        yield 999

    office = Office()
    office.agents.register("a", behaviour=behave)
    run = office.run(ask(office, "a"), in_session=True)
    assert unseparated(run) == {"review": doubts.UNFINISHED_HANDLER}


def test_the_split_is_the_same_after_loading_and_in_a_period(tmp_path):
    office = Office()
    exchange, *_ = handler_calls_a_busy_backend(office)
    run = office.run(exchange, in_session=True)
    run.save(tmp_path / "run")
    assert split(lab.load(tmp_path / "run")) == split(run.between(5, 11)) == split(run)


@pytest.mark.parametrize(("backlog", "delay"), [(4, 9), (0, 9), (4, 3)])
def test_a_queued_message_within_a_delay_is_unseparated(backlog, delay):
    office = Office()
    office.hire("clerk", backlog=backlog, then=lambda agent, message: None)

    def exchange(_session):
        office.desk.send("clerk", "notice")
        yield delay

    run = office.run(exchange)
    is_doubted = (backlog, delay) == (4, 9)
    assert unseparated(run) == ({"web": doubts.UNSEEN_SIGNAL} if is_doubted else {})
    assert len(lab.breakdown(run).cautions) == is_doubted
    assert sum(time for phase in split(run) for time in phase.values()) == max(delay, 3 + backlog)
