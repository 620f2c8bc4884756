"""Everything that traces show about a system, as the data of a scenario.

Workers are found first, because a plan must not count the wait for a worker as own work. Policies
and plans follow for each endpoint. Both forms of a model have the same servers and policies; they
differ in the steps of the endpoints and in the arrivals.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.learning.arrivals import entries_of, rates_of
from foundation_lab.learning.copies import changed_copies
from foundation_lab.learning.limits.sampling import sampled_queueing
from foundation_lab.learning.limits.workers import queueing_of, unknown_queueing
from foundation_lab.learning.plans import plans_of
from foundation_lab.learning.policies import GIVEN_UP, policies_of
from foundation_lab.learning.readable.steps import readable_of
from foundation_lab.quantities import MOST_OBJECTS
from foundation_lab.recording.traces.requests import NANO, TOLERANCE, valid_name
from foundation_lab.scenario.recorded import COLUMNS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.learning.limits.workers import Queueing
    from foundation_lab.learning.plans import Call, Plan, Stage
    from foundation_lab.learning.policies import Policy
    from foundation_lab.learning.readable.steps import Own
    from foundation_lab.recording.traces.requests import Request

_STRATIFIED: Final = 200
"""The number of recorded requests to an endpoint from which the readable form stratifies draws.
Fewer have no tail that is worth repeating."""

_SHORTEST_HORIZON: Final = 0.001
"""The seconds of traces that take no time, since a horizon is above 0."""

_HORIZON_DIGITS: Final = 4
"""The significant digits of the horizon, which are those of the scenario file."""

_PER_SECOND: Final = 1e9
"""Dividing by this gives the shortest decimals; multiplying by `NANO` does not."""


class System:
    """The services, endpoints and arrivals behind some requests.

    It holds copies of the requests, with the `row`, `start` and `begin` that it has found.

    Args:
        requests: The requests in order of their start.
        sample_rate: The share of the traces that were recorded.
        is_coarse: Whether the times are too coarse to show a queue.

    Attributes:
        services: The requests by service.
        endpoints: The requests by target.
        entries: The requests from outside by target.
        workers: The workers by service.
        plans: The plans by target.
        horizon: The length of the traces in seconds.
    """

    def __init__(self, requests: list[Request], sample_rate: float, *, is_coarse: bool) -> None:
        self.sample_rate = sample_rate
        self.horizon = _horizon(requests)
        queueing = _queueing(requests, sample_rate, is_coarse=is_coarse)
        self.workers = {name: found.workers for name, found in queueing.items()}

        copies = _with_waits_and_rows(requests, queueing)
        self.services = _grouped(copies.values(), lambda each: each.service)
        self.endpoints = _grouped(copies.values(), lambda each: each.target)
        entries = entries_of(_grouped(requests, lambda each: each.target))
        self.entries = {target: [copies[each] for each in own] for target, own in entries.items()}

        self.plans: dict[str, list[Plan]] = {}
        self._policy_services: dict[str, dict[str, Any]] = {}
        self._calls: dict[str, dict[str, Any]] = {}  # the step by caller and callee
        for target, own in self.endpoints.items():
            policies = policies_of(own)
            self.plans[target] = plans_of(self._admitted(own), policies)
            self._calls[target] = {
                callee: self._add_call(callee, policy) for callee, policy in policies.items()
            }

    def readable(self, kinds: int) -> tuple[dict[str, Any], list[Own]]:
        """Return `services` and `workloads` in the readable form, and the steps with quantiles."""
        found = {
            target: readable_of(plans, self._calls[target], kinds)
            for target, plans in self.plans.items()
        }
        steps = {target: each.steps for target, each in found.items()}
        sections = self._sections(steps, arrivals_file=None)

        # Over as many requests as were recorded, a run is like the recording in another order.
        for target, plans in self.plans.items():
            if len(plans) >= _STRATIFIED and found[target].own:
                service, _, endpoint = target.partition(".")
                number = min(round(len(plans) / self.sample_rate), MOST_OBJECTS)
                sections["services"][service].setdefault("stratify", {})[endpoint] = number

        with_quantiles = [step for each in found.values() for step in each.own]
        return sections, with_quantiles

    def exact(self, file: str) -> dict[str, Any]:
        """Return `services` and `workloads` in the exact form, which reads `table` from a file."""
        steps = {}
        for target, calls in self._calls.items():
            recorded: dict[str, Any] = {"file": file, "endpoint": target}
            if calls:
                recorded["calls"] = calls
            steps[target] = {"recorded": recorded}
        # The arrivals of a sample are only a part of the load.
        return self._sections(steps, arrivals_file=file if self.sample_rate == 1 else None)

    def table(self) -> pl.DataFrame:
        """Return the recorded requests; see `foundation_lab.scenario.recorded`."""
        rows = []
        for target, plans in self.plans.items():
            plan_of = {plan.request: plan for plan in plans}
            for request in self.endpoints[target]:
                # A request that a full queue rejected borrows the steps of another one.
                plan = plan_of.get(request) or plans[request.row % len(plans)]
                steps = msgspec.json.encode(_steps(plan)).decode()
                is_arrival = request.is_root and target in self.entries
                arrival = request.start / _PER_SECOND if is_arrival else None
                rows.append((target, arrival, steps))
        types = (pl.String, pl.Float64, pl.String)
        schema = dict(zip(COLUMNS, types, strict=True))
        return pl.DataFrame(rows, schema=schema, orient="row")

    def _admitted(self, requests: list[Request]) -> list[Request]:
        """Return the requests to an endpoint, without those that the model rejects by itself."""
        service = requests[0].service
        if self.workers[service].queue_limit is None:
            return requests
        admitted = [each for each in requests if each.outcome != "rejected"]
        return admitted or requests

    def _add_call(self, target: str, policy: Policy) -> Any:
        """Add the services of a policy, and return the step that calls a target through them."""
        through = []
        if policy.retry is not None:
            through.append(self._add_policy(target, "retry", policy.retry))
        if policy.timeout is not None:
            through.append(self._add_policy(target, "timeout", {"seconds": policy.timeout}))

        options = {}
        if policy.ignore_errors:
            options["ignore_errors"] = True
        if policy.background:
            options["background"] = True

        if not through and not options:
            return target
        return {"call": [*through, target], **options}

    def _add_policy(self, target: str, kind: str, keys: dict[str, Any]) -> str:
        """Add a service that stands in front of a target, and return its name."""
        service, _, _ = target.partition(".")
        taken = {*self.services, *self._policy_services}
        name = valid_name(f"{service}_{kind}", taken)
        self._policy_services[name] = {"kind": kind, **keys}
        return name

    def _sections(self, steps: dict[str, Any], arrivals_file: str | None) -> dict[str, Any]:
        servers = {name: self._server(name) for name in self.workers}
        for target, own in steps.items():
            service, _, endpoint = target.partition(".")
            servers[service].setdefault("endpoints", {})[endpoint] = own

        workloads: dict[str, Any] = {}
        for target in self.entries:
            name = valid_name(target, set(workloads))
            workloads[name] = {
                "call": [target],
                "arrivals": self._arrivals(target, arrivals_file),
            }
        return {"services": servers | self._policy_services, "workloads": workloads}

    def _server(self, name: str) -> dict[str, Any]:
        """Return the keys of a server, without its endpoints."""
        workers = self.workers[name]
        keys: dict[str, Any] = {"kind": "server", "workers": workers.number}
        if workers.queue_limit is not None:
            keys["queue_limit"] = workers.queue_limit

        abandoned = [each for each in self.services[name] if each.answer in GIVEN_UP]
        served_anyway = sum(each.outcome == "ok" for each in abandoned)
        if 2 * served_anyway > len(abandoned):
            keys["abandoned"] = "served"
        return keys

    def _arrivals(self, target: str, file: str | None) -> dict[str, Any]:
        if file is None:
            return rates_of(self.entries[target], self.horizon, self.sample_rate)
        return {
            "kind": "recorded",
            "file": file,
            "endpoint": target,
            "period": self.horizon,
        }


def _grouped(
    requests: Iterable[Request],
    key: Callable[[Request], str],
) -> dict[str, list[Request]]:
    groups = defaultdict(list)
    for request in requests:
        groups[key(request)].append(request)
    return dict(groups)


def _horizon(requests: list[Request]) -> float:
    """Return round seconds that are clearly after the end of the last request from outside."""
    last_end = max(each.end for each in requests if each.is_root)
    length = max(last_end * NANO, _SHORTEST_HORIZON)
    first_digit = math.floor(math.log10(length))
    unit = 10.0 ** (first_digit - _HORIZON_DIGITS + 1)
    # One unit rounds up. The other leaves room for a run that is slightly slower.
    return (math.floor(length / unit) + 2) * unit


def _queueing(
    requests: list[Request],
    sample_rate: float,
    *,
    is_coarse: bool,
) -> dict[str, Queueing]:
    """Return the workers and waits of each service."""
    trace_starts = np.array([each.start for each in requests if each.is_root])
    found = {}
    for name, own in _grouped(requests, lambda each: each.service).items():
        if is_coarse:
            found[name] = unknown_queueing(own, sample_rate)
        elif sample_rate < 1:
            found[name] = sampled_queueing(own, sample_rate, trace_starts)
        else:
            found[name] = queueing_of(own)
    return found


def _with_waits_and_rows(
    requests: list[Request],
    queueing: dict[str, Queueing],
) -> dict[Request, Request]:
    """Return the copy of each request that has its wait, and its row among those to its target."""
    rows = Counter[str]()

    def changes(request: Request) -> dict[str, int]:
        waits = queueing[request.service]
        row = rows[request.target]
        rows[request.target] += 1
        return {
            "row": row,
            "start": waits.arrivals.get(request, request.start),
            "begin": waits.begins.get(request, request.begin),
        }

    return changed_copies(requests, changes)


# -- The steps of the exact form -------------------------------------------------------------------


def _steps(plan: Plan) -> list[Any]:
    steps = _work(plan.works[0])
    for stage, work in zip(plan.stages, plan.works[1:], strict=True):
        steps += _steps_of_stage(stage)
        steps += _work(work)
    if plan.fails:
        steps.append({"error_rate": 1})
    return steps


def _steps_of_stage(stage: Stage) -> list[Any]:
    branches = [_steps_of_branch(calls) for calls in stage]
    if len(branches) == 1:
        return branches[0]
    return [{"parallel": branches}]


def _steps_of_branch(calls: list[Call]) -> list[Any]:
    steps = []
    for call in calls:
        steps += _work(call.work)
        if call.network > TOLERANCE:
            steps.append({"delay": call.network / _PER_SECOND})
        rows = [attempt.row for attempt in call.attempts]
        steps.append({"call": call.target, "rows": rows})
    return steps


def _work(nanoseconds: int) -> list[Any]:
    """Return a step of own work, which is its seconds; no step if they are a rounding error."""
    return [nanoseconds / _PER_SECOND] if nanoseconds > TOLERANCE else []
