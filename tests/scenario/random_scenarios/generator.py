"""Generates random scenarios from the JSON Schema, so that new kinds and keys take part, too.

Each value is valid by itself. Values may contradict each other; `remedies` then corrects them.
Tables and notifiers are left out, as they need files and a network.
"""

from __future__ import annotations

import json
import random
from functools import cache
from math import inf
from typing import Any

from foundation_lab import agents
from foundation_lab.scenario.checks.fault_targets import class_supports
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections import fault_kinds
from foundation_lab.scenario.sections.base.section import LENGTH_OF_TIME
from foundation_lab.scenario.sections.services import KINDS, kinds_with
from foundation_lab.scenario.sections.services.service import CallPosition
from foundation_lab.scenario.sections.services.steps import ACTIONS

Data = dict[str, Any]

NUMBERS = (0, 0, 0.05, 0.1, 0.3, 0.5, 0.9, 1, 1, 1.5, 2, 3)
"""Few and round, so that many things happen at the same instant."""
WHOLE_NUMBERS = (0, 1, 1, 2, 2, 3, 5)
RATES = (0, 0.5, 1, 2, 5, 10)
OF_TABLES = {"file", "encoding", "decimal", "time_unit", "date_order", "time_zone", "holds"}
OF_TABLES |= {"column", "time_column", "key_column"}
EVENTS = (
    *("request.started", "request.finished", "service.stopped", "service.restarted", "service"),
    *("fault.injected", "fault.cleared", "fault.struck", "queue.delivered", "queue.published"),
    *("circuit_breaker.state_change", "cache", "retry", "replica", "workload"),
)
MEMBERS = ["ada", "bela", "chen"]


def random_scenario(seed: int) -> Data:
    """Return the content of a scenario file; the same for the same seed."""
    return _Generator(seed).scenario()


@cache
def schema() -> Data:
    return Scenario.model_json_schema()


class _Generator:
    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.optional = self.pick([0.05, 0.3, 0.6])  # the share of optional keys that are given
        self.services: dict[str, Data] = {}
        self.depth = 0

    def scenario(self) -> Data:
        data: Data = {"name": "random", "description": "Does it end?", "seed": self.seed}
        data |= {"horizon": self.pick([3, 6, 6, 12, 20]), "services": self.services}
        data["max_requests"] = 5000
        data["budgets"] = {"shared": self.entry("budgets")}
        self.add("backend")
        favoured = self.some(list(KINDS))
        for _ in range(self.random.randint(1, 10)):
            self.add(self.pick([*KINDS, *favoured * 3, "consumer", "server", "server"]))
        data["nodes"] = {"east": self.some(list(self.services))} if self.chance(0.3) else {}
        data["workloads"] = {name: self.entry("workloads") for name in self.some(["web", "app"])}
        if self.chance(0.2):
            data["agents"] = self.section("AgentsSpec", members=MEMBERS)
        data["faults"] = [self.fault(data) for _ in range(self.random.randint(0, 5))]
        data["alerts"] = [self.alert()] if self.chance(0.2) else []
        return data

    def add(self, kind: str) -> str:
        """Add a service that refers to earlier ones, and return its name."""
        spec, given = KINDS[kind], {}
        properties = schema()["$defs"][spec.__name__]["properties"]
        for key, reference in spec.references.items():
            if key == "call":
                continue
            given[key] = None
            if spec.model_fields[key].is_required() or self.chance(0.4):
                names = self.some(self.named(reference.accepted) or [self.add(reference.accepted)])
                given[key] = self.reference(properties[key], names)
        if "hosts" in given:
            given["weights"] = {given["hosts"][0]: 3} if self.chance(0.3) else None
        service = self.section(spec.__name__, **given)
        name = f"{kind}{len(self.services)}"
        self.services[name] = service
        return name

    def reference(self, about: Data, names: list[str]) -> Any:
        if about.get("type") != "array":
            return names[0]
        long_form = about["items"].get("anyOf", [{}])[-1].get("$ref")
        if long_form is None or self.chance(0.5):
            return names
        return [
            self.section(long_form, service=name, depends_on=self.pick([None, self.some(names)]))
            for name in names
        ]

    def named(self, accepted: Any) -> list[str]:
        """Return the names of the services with a kind or a position in calls; all for None."""
        return [
            name
            for name, service in self.services.items()
            if accepted in {None, service["kind"], KINDS[service["kind"]].call_position}
        ]

    def call(self) -> list[str]:
        wrappers = self.named(CallPosition.WRAPPER)
        around = self.some(wrappers, 6) if wrappers and self.chance(0.9) else []
        twice = around[:1] if self.chance(0.1) else []
        return [*around, *twice, self.pick(self.named(CallPosition.END))]

    def steps(self, depth: int = 2) -> Any:
        """Return the steps of an endpoint, in any of their forms."""
        if not depth or self.chance(0.2):
            return self.pick([*NUMBERS[:4], "100ms", *self.call()[-1:] * 5])
        inner = [self.steps(depth - 1) for _ in range(2)]
        keys = schema()["$defs"]["EndpointStep"]["properties"]
        actions = {
            key: self.value(keys[key]["anyOf"][0]) for key in ("work", "delay", "error_rate")
        }
        actions |= {"call": self.call(), "parallel": inner, "steps": inner[0]}
        actions["choose"] = [{"steps": each} for each in inner]
        key = self.pick([*actions, "call", "call", "parallel", "steps"])
        given = dict.fromkeys([*ACTIONS, "correlation", "hold", "handover"]) | {key: actions[key]}
        if key == "steps":
            given["handover"] = self.pick([None, "10ms"])
            holdable = (name for kind in kinds_with("holds") for name in self.named(kind))
            given["hold"] = self.pick(["own", *holdable])
        step = self.section("EndpointStep", **given)
        return self.pick([step, [self.steps(0), step]])

    def alert(self) -> Data:
        rule = {"alert": "Busy", "expr": "sum(rate(request_finished_total[2s])) > 1", "for": "1s"}
        groups = [{"name": "requests", "interval": "1s", "rules": [rule]}]
        kind = self.pick(["ThresholdRuleSpec", "PatternRuleSpec", None])
        return {"groups": groups} if kind is None else self.section(kind)

    def fault(self, data: Data) -> Data:
        targets = {name: KINDS[each["kind"]].origins[0] for name, each in self.services.items()}
        if "agents" in data:
            targets |= dict.fromkeys(MEMBERS, agents.Agent)
            targets |= dict.fromkeys(["ada -> bela", "ada <-> coordinator"], agents.Direction)
        kind = self.pick([*fault_kinds.KINDS, "crash", "crash", "crash", "outage", "load_step"])
        spec = fault_kinds.KINDS[kind]
        able = [name for name, of in targets.items() if class_supports(of, spec.fault)]
        if kind in {"rolling_deploy", "load_step"}:
            able = list(self.services)
        if not able:
            return self.fault(data)
        given: Data = dict.fromkeys(["service", "services", "node", "start", "at", "when"])
        one, node = {"service": self.pick(able)}, {"node": self.pick(["lab", *data["nodes"]])}
        given |= self.pick([one, one, {"services": self.some(able)}, node])
        if self.chance(0.5):
            when = schema()["$defs"][spec.__name__]["properties"]["when"]["anyOf"][0]
            given |= {"when": self.value(when), "duration": None}
        else:
            given |= dict.fromkeys(["start", "at"], self.pick(NUMBERS))
        to = self.pick([None, *self.named("queue")])
        workload = self.pick(list(data["workloads"]))
        return self.section(spec.__name__, workload=workload, to=to, **given)

    # -- values by the schema ------------------------------------------------------------------

    def entry(self, key: str) -> Any:
        about = schema()["properties"][key]
        return self.value(about.get("items") or next(iter(about["patternProperties"].values())))

    def section(self, reference: str, /, **given: Any) -> Data:
        """Return a mapping with the given values, except None, and random ones for other keys."""
        name = reference.rpartition("/")[2]
        definition = schema()["$defs"][name]
        self.depth += 1
        given = dict.fromkeys(OF_TABLES) | self.related(name, definition["properties"]) | given
        found = {}
        for key, about in definition["properties"].items():
            if key in given:
                if given[key] is not None:
                    found[key] = given[key]
            elif key in {"kind", *definition.get("required", ())} or self.chance(self.optional):
                found[key] = self.value(about, key)
        self.depth -= 1
        return found

    def related(self, name: str, properties: Data) -> Data:  # noqa: PLR0911  (one for each case)
        """Return values for keys that have rules beyond the schema."""
        low, middle, high = times = sorted(self.random.sample(sorted(set(NUMBERS)), 3))
        rates = self.random.choices(RATES, k=3)
        if "endpoints" in properties:
            endpoints = {each: self.steps() for each in "ab"[: self.pick([1, 1, 2])]}
            stratify = {"b": 5} if "b" in endpoints else None
            pools = {"pools": {"own": 2}, "shared_workers": self.pick([None, None, "own"])}
            return {"endpoints": endpoints, "stratify": stratify, **pools}
        if "cpu" in properties:
            key = self.pick(["cpu", "io"])
            return {"cpu": None, "io": None, key: self.value(properties[key]["anyOf"][0])}
        if name == "UserSessionsSpec":
            none = dict.fromkeys(["steps", "pages", "links", "start"])
            if self.chance(0.5):
                return none | {"steps": self.value(properties["steps"]["anyOf"][0])}
            pages = {page: self.section("PageSpec") for page in "ab"}
            return none | {"pages": pages, "links": {"a": {"b": 0.8}, "b": {"a": 0.3, "b": 0.3}}}
        if name.endswith("RuleSpec"):
            free = {"kind", "name", "for", "keep_firing_for"}
            fixed = dict.fromkeys(properties.keys() - free)
            fixed |= {"threshold": middle, "count": 2, "quiet_period": middle}
            return fixed | {"event": self.pick(EVENTS), "window": high}
        if name == "ReplaySpec":
            requests = [[time, 0, "a", 0, {"backend0": [low, None]}] for time in times]
            traffic = {"length": max(times) + 1, "routes": [self.call()], "requests": requests}
            of_files = "recording call through client from until key service_times skip_unknown"
            return dict.fromkeys([*of_files.split(), "spread"]) | {"requests": json.dumps(traffic)}
        return {
            "Quantiles": dict.fromkeys(properties.keys() - {"kind"})
            | {"p10": low, "p50": middle, "largest": high},
            "Uniform": {"low": low, "high": high},
            "Triangular": {"low": low, "mode": middle, "high": high},
            "Pareto": {"smallest": middle, "largest": self.pick([None, high]), "shape": 1 + high},
            "EmpiricalDuration": {"values": times, "scale": None},
            "BootstrapArrivals": {"gaps": times, "times": None, "block": self.pick([1, 2])},
            "Timestamps": {"seconds": sorted(times * 2), "period": self.pick([None, high + 1])},
            "CountsPerInterval": {"counts": rates, "interval": high, "starts": None}
            | {"repeats": rates[0] > max(rates[1], 1)},
            "Piecewise": {"table": [[0, rates[0]], [middle, rates[1]]], "end": None},
            "Switching": {"rates": rates, "stays": [middle, high, 1]},
            "Diurnal": {"low": low, "high": high},
            "ClosedLoopSpec": {"stages": self.pick([None, [[middle, 4], [high, 0], [4, 2]]])},
            "TraceReplaySpec": {"rows": [[time, self.pick([None, "a"])] for time in times]},
            "MaglevSpec": {"table_size": self.pick([2, 7, 251])},
            "ConnectionManagerSpec": {"size": self.pick([1, 2, 5])},
            "ResourceManagerSpec": {"limits": {"a": 2, "b": 1}, "resource": self.pick("ab")},
            "LoadShedderSpec": {"thresholds": self.pick([None, {"1": 0}, {"0": 3, "2": 1}])},
            "MajorityVoteSpec": {"choices": ["a", "b"], "weights": self.pick([None, [1, 3]])},
            "OnEventSpec": {"event": self.pick(EVENTS), "where": None},
        }.get(name, {})

    def value(self, about: Data, key: str = "") -> Any:
        if key == "call":
            return self.call()
        if "$ref" in about:
            return self.section(about["$ref"])
        if members := about.get("anyOf") or about.get("oneOf"):
            members = [
                each
                for each in members
                if not each.get("$ref", "").endswith(("FileArrivals", "RecordedArrivals"))
            ]
            return self.value(members[0] if self.depth > 3 else self.pick(members), key)
        if about.get("type") == "array":
            length = self.random.randint(about.get("minItems", 0), 3)
            entries = about.get("prefixItems") or [about["items"]] * length
            return [self.value(each, key) for each in entries]
        return self.pick(_scalars(about, key))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some(self, names: list[str], most: int = 3) -> list[str]:
        return self.random.sample(names, self.random.randint(1, min(most, len(names))))


def _scalars(about: Data, key: str) -> list[Any]:
    """Return the values from which that of a key is drawn."""
    if "const" in about or "enum" in about:
        return about.get("enum") or [about["const"]]
    kind = about["type"]
    others = {"null": [None], "boolean": [False, True], "string": ["shared"], "object": [{}]}
    if isinstance(kind, str) and kind in others:
        return others[kind]
    is_rate = "rate" in key and "maximum" not in about
    numbers = [
        number
        for number in (
            WHOLE_NUMBERS if kind == "integer" else (RATES if is_rate else (*NUMBERS, -2))
        )
        if about.get("minimum", -inf) <= number <= about.get("maximum", inf)
        and about.get("exclusiveMinimum", -inf) < number < about.get("exclusiveMaximum", inf)
    ]
    if "string" not in kind:
        return numbers
    if about["pattern"] == LENGTH_OF_TIME:
        return [*numbers, *(f"{number * 1000:g}ms" for number in numbers[::3])]
    factor, unit = (100, "%") if "%" in about["pattern"] else (60, "/min")
    return [*numbers, *(f"{number * factor:f}{unit}" for number in numbers[::3])]
