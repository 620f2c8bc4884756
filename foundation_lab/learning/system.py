"""Everything that traces show about a system, as the data of a scenario.

Limits are found first, because a plan must not count a wait as own work. Policies and plans follow
for each endpoint, and then the cores, which need the own times of plans. Both forms of a model have
the same servers and policies; they differ in the endpoints' steps and in the arrivals.
"""

from __future__ import annotations

import math
from collections import defaultdict
from copy import copy
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.learning.exact import PER_SECOND, ExactSteps, hold_step
from foundation_lab.learning.groups import column, group_by
from foundation_lab.learning.limits.contention import find_contention
from foundation_lab.learning.limits.instances import chain_queues, find_instances, infer_algorithm
from foundation_lab.learning.limits.search import find_limits
from foundation_lab.learning.limits.workers import has_workers
from foundation_lab.learning.load.arrivals import estimate_rates, find_entries
from foundation_lab.learning.load.bursts import find_bursts
from foundation_lab.learning.load.users import fit_users
from foundation_lab.learning.plans import build_plans
from foundation_lab.learning.policies import GIVEN_UP, infer_policies
from foundation_lab.learning.readable.call_sites import split_by_call_site
from foundation_lab.learning.readable.durations import describe_durations
from foundation_lab.learning.readable.steps import describe_plans
from foundation_lab.learning.traffic import SampledTraffic, TracedTraffic, horizon_after
from foundation_lab.recording.traces.requests import valid_name
from foundation_lab.scenario.recorded import COLUMNS
from foundation_lab.units.quantities import MOST_OBJECTS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.learning.limits.providers import Provider
    from foundation_lab.learning.limits.search import Quality
    from foundation_lab.learning.limits.slots import Slots
    from foundation_lab.learning.load.users import Users
    from foundation_lab.learning.plans import RequestPlan
    from foundation_lab.learning.policies import Policy
    from foundation_lab.learning.readable.steps import Own, Readable
    from foundation_lab.recording.traces.requests import Request

UNKNOWN_SIZE: Final = 1000
"""The size of a pool that was never full. It is above the connections that databases allow."""

USERS: Final = "users"
"""The name of the workload of a closed loop."""

_LEAST_DELIVERY: Final = 0.02
"""Messages get a delay if their delivery took this share of the time for handling them."""

_STRATIFIED: Final = 200
"""The number of recorded requests to an endpoint from which the readable form stratifies draws.
Fewer have no tail that is worth repeating."""


class System:
    """The services, endpoints and arrivals behind some requests.

    Its requests are those of `Limits`, with the waits that were found.

    Args:
        requests: The requests in order of their start.
        quality: What kind of traces they come from.
        by_site: Whether statements get an endpoint for each place from which they differ.
        is_part: Whether the requests are some periods of a longer recording; see `add_traffic`.
        providers: The providers of the language models among the services.
        users: The number of users who sent the requests from outside, if they are a closed loop.

    Attributes:
        services: The requests by service.
        endpoints: The requests by target.
        entries: The requests from outside by target.
        workloads: The target of each workload with arrivals of its own, by its name.
        workers: The workers by service.
        pools: The pools and locks by name.
        slots: The slots of each provider, by its name.
        shared_slots: Those that several models share, by the name of their pool.
        contention: The key `serial` or `cores` with its value, by service.
        sites: A description of each endpoint that `by_site` has added, by target.
        models: The services that are language models of a provider.
        on_demand: The services that have no workers to limit.
        plans: The plans by target, also those of holds.
        bursts: The bursts that the waits in sampled traces show, if any.
        traffic: The requests as columns; after `add_traffic`, also those beyond a sample.
    """

    def __init__(
        self,
        requests: list[Request],
        quality: Quality,
        *,
        by_site: bool = False,
        is_part: bool = False,
        providers: Sequence[Provider] = (),
        users: int | None = None,
    ) -> None:
        self.quality = quality
        self.providers = providers
        self._number_of_users = users
        horizon = horizon_after(max(each.end for each in requests if each.is_root))
        with_holds, self.workers, self.pools, self.slots = find_limits(
            requests, quality, providers, users
        )
        self.sites: dict[str, str] = {}
        if by_site:
            with_holds, self.sites = split_by_call_site(with_holds)

        real = [each for each in with_holds if each.holds is None]
        self.services = group_by(real, lambda each: each.service)
        self.endpoints = group_by(real, lambda each: each.target)
        self.entries = find_entries(self.endpoints)
        self.traffic = TracedTraffic.of(self.endpoints, horizon)
        names: set[str] = set()
        self.workloads = {
            valid_name(target, names): target
            for target, own in self.entries.items()
            if users is None or own[0].is_detached
        }
        self.models = {name for each in providers for name in each.models}
        self.on_demand = {
            name for name, own in self.services.items() if not has_workers(own)
        } - self.models
        self._instances = {name: find_instances(own) for name, own in self.services.items()}

        self.bursts = None
        if quality.sample_rate < 1 and not is_part:
            self.bursts = find_bursts(self.services, self.workers, horizon, quality.sample_rate)

        self.plans: dict[str, list[RequestPlan]] = {}
        self._policy_services: dict[str, dict[str, Any]] = {}
        self._names = {*self.services, *self.pools}  # those that a policy cannot get
        self.shared_slots: dict[str, Slots] = {
            valid_name(f"{provider}_slots", self._names): each
            for provider, own in self.slots.items()
            for each in own
            if len(each.models) > 1
        }
        self._chooser = valid_name("visits", self._names)  # the server that picks users' requests
        self._targets: dict[str, list[str]] = defaultdict(list)  # of the plans, by service
        self._calls: dict[str, dict[str, Any]] = {}  # the step by caller and callee
        for target, own in self.endpoints.items():
            self._add_plans(target, own)

        self.contention: dict[str, tuple[str, float]] = {}
        for name, own in self.services.items():
            if quality.allows_counting and has_workers(own) and own[0].has_span:
                self._add_contention(name)

    def add_traffic(self, rows: pl.DataFrame, repeated: pl.DataFrame) -> System:
        """Return a system that was learned from a `TraceSample`, with the load of all rows."""
        whole = copy(self)
        whole.traffic = SampledTraffic(rows, self.traffic, repeated)
        return whole

    @property
    def horizon(self) -> float:
        """The length of the traces in seconds."""
        return self.traffic.horizon

    @property
    def requests_of_users(self) -> pl.DataFrame:
        """The rows of `traffic` that came from outside and are no messages."""
        targets = [target for target, own in self.entries.items() if not own[0].is_detached]
        return self.traffic.requests.filter("is_root", pl.col("target").is_in(targets))

    @property
    def users(self) -> Users | None:
        """The closed loop that sends `requests_of_users`, if the number of users was given."""
        if self._number_of_users is None:
            return None
        seconds = self.horizon * self.quality.sample_rate
        return fit_users(self._number_of_users, self.requests_of_users, seconds)

    @property
    def assumed(self) -> dict[str, str]:
        """The key `abandoned` of the services whose spans do not show what it is."""
        if not self.quality.is_imported:
            return {}
        unseen = [name for name in self.services if not self._select_abandoned(name)]
        return {name: "served" if self._serves_abandoned(name) else "dropped" for name in unseen}

    def server_path(self, service: str) -> tuple[str, ...]:
        """Return the path of a service's server in the scenario."""
        is_replicated = self.workers[service].replicas > 1
        return ("services", service, "backend") if is_replicated else ("services", service)

    def find_shared_slots(self, service: str) -> str | None:
        """Return the name of the pool whose slots a model shares with others, if there is one."""
        shared = self.shared_slots.items()
        return next((name for name, slots in shared if service in slots.models), None)

    def pool_size(self, pool: str) -> int:
        """Return the size of a pool in the scenario, which is that of one replica."""
        service, size, is_lock, _ = self.pools[pool]
        if size is None:
            return UNKNOWN_SIZE
        return size if is_lock else size * self._queues_per_replica(service)

    def readable(self, kinds: int) -> tuple[dict[str, Any], list[Own]]:
        """Return `services` and `workloads` in the readable form, and the steps with quantiles."""
        found = {
            target: self._describe_endpoint(target, self._calls[target], kinds)
            for target in self.endpoints
        }
        servers = self._describe_servers({target: each.steps for target, each in found.items()})

        # Over as many requests as were recorded, a run is like the recording in another order.
        for target, each in found.items():
            recorded = len(self.plans[target])
            if recorded >= _STRATIFIED and each.own:
                service, _, endpoint = target.partition(".")
                real = recorded / self.quality.sample_rate
                per_replica = round(real / self.workers[service].replicas, 6)
                strata = servers[service].setdefault("stratify", {})
                strata[endpoint] = min(math.ceil(per_replica), MOST_OBJECTS)

        with_quantiles = [step for each in found.values() for step in each.own]
        sections = {"services": self._describe_services(servers), "workloads": self.load(None)}
        return sections, with_quantiles

    def exact(self, file: str) -> dict[str, Any]:
        """Return `services` and `workloads` in the exact form, which reads `table` from a file."""
        steps = {}
        for target, calls in self._calls.items():
            recorded: dict[str, Any] = {"file": file, "endpoint": target}
            if calls:
                recorded["calls"] = calls
            steps[target] = {"recorded": recorded}
        servers = self._describe_servers(steps)
        return {"services": self._describe_services(servers), "workloads": self.load(file)}

    def load(self, file: str | None) -> dict[str, Any]:
        """Return `workloads`, with the arrivals of `table` in a file, or else with their rates."""
        workloads = {
            name: {"call": [target], "arrivals": self._describe_arrivals(target, file)}
            for name, target in self.workloads.items()
        }
        if (users := self.users) is None:
            return workloads
        first, *others = users.shares
        target = f"{self._chooser}.visit" if others else first
        return {USERS: users.describe_workload(target), **workloads}

    def table(self) -> pl.DataFrame:
        """Return the requests with their steps; see `foundation_lab.scenario.recorded`."""
        plan_of = {plan.request: plan for plans in self.plans.values() for plan in plans}
        places = {each: row for own in self.endpoints.values() for row, each in enumerate(own)}
        exact = ExactSteps(places, plan_of, self.pools)
        targets, arrivals, steps = [], [], []
        for target, requests in self.endpoints.items():
            plans, is_entry = self.plans[target], target in self.entries
            targets += [target] * len(requests)
            for row, request in enumerate(requests):
                # A request that a full queue rejected borrows the steps of another one.
                plan = plan_of.get(request) or plans[row % len(plans)]
                json = msgspec.json.encode(exact.write(plan))
                steps.append(json.decode())
                is_arrival = is_entry and request.is_root
                arrivals.append(request.start / PER_SECOND if is_arrival else None)
        types = (pl.String, pl.Float64, pl.String)
        schema = dict(zip(COLUMNS, types, strict=True))
        return pl.DataFrame([targets, arrivals, steps], schema=schema, orient="col")

    def add_all_arrivals(self, table: pl.DataFrame) -> pl.DataFrame:
        """Return the `table` of a sample with a row for every request from outside."""
        if not isinstance(self.traffic, SampledTraffic):
            return table
        # Calls refer to the rows of the sample by their places, so these stay first.
        parts = [table.with_columns(arrival=pl.lit(None, pl.Float64))]
        for (name,), own in table.group_by("endpoint", maintain_order=True):
            if (target := str(name)) in self.entries:
                originals = self.traffic.choose_originals(target, self.endpoints[target])
                starts = self.traffic.from_outside[target]["start"].to_numpy()
                arrivals = starts.clip(0) / PER_SECOND
                parts.append(own[originals].with_columns(arrival=arrivals))
        return pl.concat(parts)

    # -- learning ------------------------------------------------------------------------------

    def _add_plans(self, target: str, requests: list[Request]) -> None:
        """Add the plans and the policies of an endpoint and of the holds within it."""
        parts = list(requests)
        for part in parts:  # grows by its holds
            parts += [call for call in part.calls if call.holds is not None]
        policies = infer_policies(parts)
        holds = group_by(parts[len(requests) :], lambda each: each.target)

        self.plans[target] = build_plans(self._select_admitted(requests), policies)
        for name, own in holds.items():
            self.plans[name] = build_plans(own, policies)
        self._targets[requests[0].service] += [target, *holds]
        self._calls[target] = {
            callee: self._add_call(callee, policy)
            for callee, policy in policies.items()
            if callee not in holds
        }

    def _add_contention(self, name: str) -> None:
        """Add the cores of a service, if its requests share any, and shorten their own times."""
        targets = self._targets[name]
        plans = [plan for target in targets for plan in self.plans[target]]
        requests, shifts = chain_queues(self._instances[name].queues)
        found = find_contention(plans, dict(zip(requests, shifts.tolist(), strict=True)))
        if found is None:
            return
        # The processes of a replica become one server with the capacity of all.
        processes = self._queues_per_replica(name)
        value = found.value * processes if found.key == "cores" else found.value / processes
        self.contention[name] = (found.key, float(f"{value:.3g}"))
        for target in targets:
            recorded = self.plans[target]
            self.plans[target] = [found.plans.get(plan.request, plan) for plan in recorded]

    def _select_admitted(self, requests: list[Request]) -> list[Request]:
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

        if policy.background and (delay := self._describe_delivery(target)):
            call = {"call": [*through, target]} if through else target
            return {"steps": [{"delay": delay}, call], **options}
        if not through and not options:
            return target
        return {"call": [*through, target], **options}

    def _describe_delivery(self, target: str) -> Any:
        """Return the time from publishing a message until it is in the queue, if that matters."""
        messages = [each for each in self.endpoints[target] if each.is_timed_by_caller]
        delays = np.array([max(each.start - each.sent, 0) for each in messages])
        handling = sum(each.end - each.begin for each in messages)
        if delays.sum() <= _LEAST_DELIVERY * handling:
            return None
        return describe_durations(delays)

    def _add_policy(self, target: str, kind: str, keys: dict[str, Any]) -> str:
        """Add a service that stands in front of a target, and return its name."""
        service, _, _ = target.partition(".")
        name = valid_name(f"{service}_{kind}", self._names)
        self._policy_services[name] = {"kind": kind, **keys}
        return name

    def _queues_per_replica(self, service: str) -> int:
        queues = self._instances[service].concurrent
        return math.ceil(queues / self.workers[service].replicas)

    def _select_abandoned(self, service: str) -> list[Request]:
        """Return the requests whose own spans show what happened after their callers gave up."""
        return [
            each
            for each in self.services[service]
            if each.answer in GIVEN_UP and (each.has_span or not self.quality.is_imported)
        ]

    def _serves_abandoned(self, service: str) -> bool:
        """Return whether a service completes such requests.

        Most real servers do not notice, but gRPC passes deadlines and cancellations on to them.
        """
        abandoned = self._select_abandoned(service)
        if not abandoned:
            speaks_grpc = column(self.services[service], "is_grpc").mean() > 1 / 2
            return self.quality.is_imported and not speaks_grpc
        completed = sum(each.outcome not in GIVEN_UP for each in abandoned)
        return 2 * completed > len(abandoned)

    # -- the scenario --------------------------------------------------------------------------

    def _describe_endpoint(self, target: str, calls: dict[str, Any], kinds: int) -> Readable:
        """Return the steps of an endpoint or of a hold, with those of the holds within it."""
        plans = self.plans[target]
        holds = {
            call.target: call.holds
            for plan in plans
            for call in plan.request.calls
            if call.holds is not None
        }
        inner = {name: self._describe_endpoint(name, calls, kinds) for name in holds}
        steps = {
            name: hold_step(pool, self.pools[pool], inner[name].steps)
            for name, pool in holds.items()
        }
        found = describe_plans(plans, calls | steps, kinds)
        inner_steps = [step for hold in inner.values() for step in hold.own]
        return found._replace(own=found.own + inner_steps)

    def _describe_servers(self, steps: dict[str, Any]) -> dict[str, dict[str, Any]]:
        servers = {name: self._describe_server(name) for name in self.workers}
        for target, own in steps.items():
            service, _, endpoint = target.partition(".")
            servers[service].setdefault("endpoints", {})[endpoint] = own
        return servers

    def _describe_server(self, name: str) -> dict[str, Any]:
        """Return the keys of one replica of a service, without its endpoints."""
        workers = self.workers[name]
        number = None if workers.number is None else workers.number // workers.replicas
        keys: dict[str, Any] = {"kind": "server", "workers": number}
        if pool := self.find_shared_slots(name):
            keys |= {"workers": None, "shared_workers": pool}
        if workers.queue_limit is not None:
            keys["queue_limit"] = workers.queue_limit
        if name in self.contention:
            key, value = self.contention[name]
            keys[key] = value
        if self._serves_abandoned(name):
            keys["abandoned"] = "served"
        elif self.quality.is_imported and not self._select_abandoned(name):
            keys["abandoned"] = "dropped"  # the default, written out since it is an assumption
        own_pools = [each for each in self.pools if self._find_owner(each) == name]
        if own_pools:
            keys["pools"] = {each: self.pool_size(each) for each in own_pools}
        return keys

    def _find_owner(self, pool: str) -> str | None:
        """Return the service whose replicas each have a pool; ``None`` if there is only one."""
        service, _, is_lock, _ = self.pools[pool]
        return service if self.workers[service].replicas > 1 and not is_lock else None

    def _describe_services(self, servers: dict[str, Any]) -> dict[str, Any]:
        services = {name: self._replicate(name, server) for name, server in servers.items()}
        pools = {
            name: {
                "kind": "connection_manager",
                "size": self.pool_size(name),
                "checkout_timeout": None,
                **({} if pool.is_lock else {"per_replica": True}),
            }
            for name, pool in self.pools.items()
            if self._find_owner(name) is None
        }
        for name, slots in self.shared_slots.items():
            size = slots.queueing.workers.number or UNKNOWN_SIZE
            pools[name] = {"kind": "connection_manager", "size": size, "checkout_timeout": None}
        if (users := self.users) is not None and len(users.shares) > 1:
            services[self._chooser] = users.describe_choice()
        return services | pools | self._policy_services

    def _replicate(self, name: str, server: dict[str, Any]) -> dict[str, Any]:
        replicas = self.workers[name].replicas
        if replicas == 1:
            return server
        algorithm = infer_algorithm(self._instances[name].of_replicas)
        return {
            "kind": "replica_set",
            "replicas": replicas,
            "algorithm": algorithm,
            "backend": server,
        }

    def _describe_arrivals(self, target: str, file: str | None) -> dict[str, Any]:
        sample_rate = self.quality.sample_rate  # the arrivals of a sample are a part of the load
        if file is None or sample_rate < 1 or target in self.traffic.queued:
            starts = self.traffic.from_outside[target]["start"].to_numpy()
            traces = (each.trace for each in self.entries[target])
            if self.bursts is not None and not self.bursts.traces.isdisjoint(traces):
                return self.bursts.arrivals(starts, self.horizon, sample_rate)
            return estimate_rates(starts, self.horizon, sample_rate)
        return {
            "kind": "recorded",
            "file": file,
            "endpoint": target,
            "period": self.horizon,
        }
