"""Turns the steps of an endpoint into its handler."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Callable, Generator, Iterable
from functools import partial
from itertools import accumulate, cycle
from operator import methodcaller
from typing import Any

from foundation_lab.distributions.distribution import Distribution
from foundation_lab.errors import BackendError, DeadlinePassed
from foundation_lab.scenario.recorded import RecordedSteps, requests_in
from foundation_lab.scenario.sections.base.distributions import distribution
from foundation_lab.scenario.sections.services.service import REQUEST_PROPERTIES, Parts, route
from foundation_lab.scenario.sections.services.steps import (
    CallSite,
    EndpointStep,
    RecordedSpec,
    Steps,
    spelled_out,
)
from foundation_lab.scenario.sections.services.strata import Strata
from foundation_lab.services.server.call import ServerCall
from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.units.instants import passed

Running = Generator[Any, Any, Any]
Handler = Callable[[ServerCall], Running]


def handler_of(steps: Steps, services: Parts, strata: float = 0) -> Handler:
    """Return the function that runs steps for a request.

    Args:
        steps: The steps.
        services: The services; those that the steps call must be there by the first request.
        strata: The number of runs of the steps over which draws are stratified; 0 for none.
    """
    if isinstance(steps, list):
        handlers = [handler_of(each, services, strata) for each in steps]
        return handlers[0] if len(handlers) == 1 else partial(_in_sequence, handlers)
    step = spelled_out(steps)
    handler = _action(step, services, strata * step.chance * step.repeat * step.fan_out)
    if step.hold is not None:
        handler = partial(_holding, step.hold, step.handover, services, handler)
    if step.ignore_errors:
        handler = partial(_ignoring_errors, handler)
    if step.fan_out > 1:
        handler = partial(_in_parallel, [handler] * step.fan_out)
    if step.repeat > 1:
        handler = partial(_in_sequence, [handler] * step.repeat)
    if step.background:
        handler = partial(_in_background, handler)
    return handler if step.chance == 1 else _choice([handler, _nothing], [step.chance], strata)


def _action(step: EndpointStep, services: Parts, strata: float) -> Handler:  # noqa: PLR0911  (one for each key)
    if step.correlation or (strata and getattr(step.work or step.delay, "kind", "") == "quantiles"):
        return _by_score(step, services, strata)
    if step.recorded is not None:
        return _Replay(step.recorded, services)
    if step.work is not None:
        is_fixed = isinstance(step.work, float)
        return methodcaller("work", step.work if is_fixed else distribution(step.work))
    if step.delay is not None:
        return partial(_delay, distribution(step.delay))
    if step.call is not None:
        return _calling(CallSite((), step.call).names, services)
    if step.parallel is not None:
        return partial(_in_parallel, [handler_of(each, services, strata) for each in step.parallel])
    if step.choose is not None:
        total = sum_in_order(each.weight for each in step.choose)
        shares = [each.weight / total for each in step.choose]
        handlers = [
            handler_of(each.steps, services, strata * share)
            for each, share in zip(step.choose, shares, strict=True)
        ]
        return _choice(handlers, shares, strata)
    if step.error_rate is not None:
        return _choice([_fail, _nothing], [step.error_rate], strata)
    return handler_of([] if step.steps is None else step.steps, services, strata)


def _choice(handlers: list[Handler], shares: list[float], strata: float) -> Handler:
    """Return a handler that runs one of some handlers; the last takes the share that is left."""
    limits = [*accumulate(shares)][: len(handlers) - 1]
    draw = Strata(strata).share if strata else methodcaller("random")
    return lambda call: handlers[bisect_right(limits, draw(call.random))](call)


def _calling(names: list[str], services: Parts) -> Handler:
    """Return a handler that makes a call, and passes on the properties of the request."""
    make: Any = None
    plain: Any = None
    is_direct = False

    def handle(call: ServerCall) -> Any:
        nonlocal make, plain, is_direct
        if make is None:  # not earlier: servers may call each other
            make = route(names, services.specs, services)
            plain = make({})
            wanted = services.specs[names[0]].request_properties(services.specs)
            is_direct = len(names) == 1 and tuple(wanted) == REQUEST_PROPERTIES
        if services.scores is not None:
            _baggage(call)
        if call.key is call.deadline is call.baggage is None and not call.priority:
            return plain()
        if is_direct:  # the usual call in a learned model, whose requests all have baggage
            return plain(
                key=call.key, priority=call.priority, deadline=call.deadline, baggage=call.baggage
            )
        return make(_properties(call, REQUEST_PROPERTIES))()

    # A recursive call gets a process of its own, so that Python's stack does not limit its depth.
    return handle if services.recursive.isdisjoint(names) else partial(_in_parallel, [handle])


def _holding(
    name: str, handover: float, services: Parts, handler: Handler, call: ServerCall
) -> Running:
    """Run steps while the request holds a place in a pool, which releases it on every path."""
    sim = call.server.sim
    asked = sim.now

    def steps() -> Running:
        if handover and passed(asked, sim.now):
            yield handover
        yield from handler(call)

    if (own := services.own_pools.get((call.server.name, name))) is not None:
        return own.call(steps)
    spec = services.specs[name]
    hold: Callable[..., Running] = spec.call_method(services[name])
    return hold(steps, **_properties(call, spec.request_properties(services.specs)))


def _properties(call: ServerCall, names: Iterable[str]) -> dict[str, Any]:
    """Return those of some properties that a request has."""
    known = ((name, getattr(call, name)) for name in names)
    return {name: value for name, value in known if value is not None}


def _in_sequence(handlers: list[Handler], call: ServerCall) -> Running:
    for handler in handlers:
        yield from handler(call)


def _in_parallel(handlers: list[Handler], call: ServerCall) -> Running:
    return call.parallel(*[partial(handler, call) for handler in handlers])


def _in_background(handler: Handler, call: ServerCall) -> Running:
    call.background(partial(handler, call))
    yield from ()


def _nothing(_: ServerCall) -> Running:
    yield from ()


def _ignoring_errors(handler: Handler, call: ServerCall) -> Running:
    try:
        yield from handler(call)
    except call.server.sim.failures as failure:
        if isinstance(failure, DeadlinePassed):  # the caller of the request has given up
            raise


def _delay(seconds: Distribution, call: ServerCall) -> Running:
    yield seconds.sample(call.random)


def _fail(call: ServerCall) -> Running:
    raise BackendError(f"server {call.server.name!r} answered with an error")


# -- Steps that depend on the rest of their trace --------------------------------------------------


def _baggage(call: ServerCall) -> dict[Any, Any]:
    """Return the values that a request shares with its callers and callees."""
    if call.baggage is None:
        call.baggage = {}
    return call.baggage  # type: ignore[no-any-return]


class _Scores:
    """Standard normal scores, one for each trace.

    They are stratified: each hundred has one from every percentile, in random order. A short run
    then has the right share of slow requests.
    """

    def __init__(self) -> None:
        self._strata = Strata(100)

    def of(self, call: ServerCall) -> float:
        """Return the score of the trace that a request belongs to."""
        shared = _baggage(call)
        if self not in shared:
            shared[self] = self._strata.score(call.random)
        return float(shared[self])


def _by_score(step: EndpointStep, services: Parts, strata: float) -> Handler:
    """Return the handler of work or a delay with quantiles that are correlated or stratified."""
    times: Any = distribution(step.work or step.delay or 0.0)
    own, correlation = Strata(strata), step.correlation
    spread = math.sqrt(1 - correlation**2)
    if correlation:
        services.scores = services.scores or _Scores()

    def handle(call: ServerCall) -> Running:
        shared = correlation and correlation * services.scores.of(call)
        seconds = times.at(shared + spread * own.score(call.random))
        if step.work is None:
            yield seconds
        else:
            yield from call.work(seconds)

    return handle


class _Replay:
    """Repeats recorded requests.

    Requests from outside take the recorded ones in order. A caller puts the rows of its recorded
    attempts into the baggage; any further call, such as a new retry, takes a random row.
    """

    def __init__(self, spec: RecordedSpec, services: Parts) -> None:
        if spec.requests is None:
            raise spec.unread("requests")
        self._endpoint = spec.endpoint
        self._services = services
        if id(spec) not in services.replays:  # replicas take turns in one sequence
            requests = requests_in(spec.requests)
            from_outside = cycle([each for each in requests if each.is_from_outside] or requests)
            services.replays[id(spec)] = requests, from_outside
        self._all, self._from_outside = services.replays[id(spec)]
        self._calls = {name: handler_of(steps, services) for name, steps in spec.calls.items()}

    def __call__(self, call: ServerCall) -> Running:
        if call.baggage is None:
            request = next(self._from_outside)
        elif rows := call.baggage.get(self._endpoint):
            request = self._all[rows.pop() % len(self._all)]
        else:
            request = call.random.choice(self._all)
        call.baggage = {}
        return self._run(request.steps, call)

    def _run(self, steps: RecordedSteps, call: ServerCall) -> Running:
        for step in steps:
            if isinstance(step, float):
                yield from call.work(step)
            elif step.call:
                call.baggage.setdefault(step.call, []).extend(step.rows[::-1])
                yield from self._calls[step.call](call)
            elif step.parallel:
                yield from call.parallel(
                    *[partial(self._run, each, call) for each in step.parallel]
                )
            elif step.hold:
                inside = partial(self._run, step.steps)
                yield from _holding(step.hold, step.handover, self._services, inside, call)
            elif step.error_rate:
                if call.random.random() < step.error_rate:
                    _fail(call)
            else:
                yield step.delay
