"""Reads a configuration of Alertmanager. Addresses and secrets of its receivers are not used."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any, ClassVar, Final, Self

from pydantic import ConfigDict, Field, model_validator

from foundation_lab.alerting import Inhibit, Recipients, Route, TimeInterval
from foundation_lab.alerting.notifying.notifiers import Receiver
from foundation_lab.errors import InvalidFile, UnknownName
from foundation_lab.output.reservation import expanded
from foundation_lab.scenario.sections.alerts.alertmanager_matchers import all_matchers
from foundation_lab.scenario.sections.alerts.alertmanager_notes import notes_on
from foundation_lab.scenario.sections.alerts.kubernetes import unpacked
from foundation_lab.scenario.sections.alerts.series_rules import (
    Duration,
    ForeignSection,
    Text,
    Title,
    is_true,
)
from foundation_lab.scenario.yaml.diagnostics import DataPath, Problem, refuse
from foundation_lab.scenario.yaml.document import Document, read_documents, validated

Texts = Annotated[list[Text], Field(default_factory=list)]
Labels = Annotated[dict[str, Text], Field(default_factory=dict)]

_ONLY_FIRING: Final = ("email", "slack", "wechat", "rocketchat")
"""The integrations whose ``send_resolved`` is false by default."""

_KEYS_IN_CHARTS: Final = ("config", "alertmanager.yml", "alertmanager.yaml")
"""The keys under which the values of Helm charts have the configuration."""

_NUMBERED: Final = {"months": range(1, 13), "years": range(1, 10_000)}
_INTERVALS: Final = ("mute_time_intervals", "active_time_intervals")
_UNLIMITED: Final = 10**9


def recipients_in(path: str | Path, note: Callable[[str], object]) -> Recipients:
    """Return the receivers, routes and inhibitions in a file; see `lab.read_alertmanager`."""
    documents = read_documents(expanded(path))
    found = [part for each in unpacked(documents, "route") for part in _with_route(each)]
    if not found:
        hint = "pass an alertmanager.yml with top-level 'route' and 'receivers' keys"
        raise InvalidFile(Problem.at(documents[0].place(()), "No route is defined", hint))
    # The values of a chart may have another `route`, for the HTTP traffic of Kubernetes.
    document = next((each for each in found if "receivers" in each.data), found[0])
    recipients = validated(document, _Configuration).recipients()
    for problem in notes_on(document):
        note(str(problem))
    return recipients


def _with_route(document: Document) -> Iterator[Document]:
    """Yield the parts that may be the configuration: the top, or parts of the values of a chart."""

    def paths(data: Mapping[str, Any], path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
        if "route" in data and (not path or path[-1] in _KEYS_IN_CHARTS):
            yield path
        for key, inner in data.items():
            if isinstance(inner, dict):
                yield from paths(inner, (*path, key))

    return (document.part(*path) for path in paths(document.data, ()))


class _Checked(ForeignSection):
    """A section that is valid if its object can be built."""

    @model_validator(mode="after")
    def _can_be_built(self) -> Self:
        self.built()
        return self


class _Times(ForeignSection):
    start_time: Text
    end_time: Text


class _Interval(_Checked, of=TimeInterval):
    times: list[_Times] = Field(default_factory=list)

    def built(self) -> TimeInterval | None:
        """Return the interval, or ``None`` if it has no time: an empty list matches none."""
        arguments = {key: getattr(self, key) for key in self.model_fields_set}
        if "times" in arguments:
            arguments["times"] = [f"{each.start_time}-{each.end_time}" for each in self.times]
        for key in arguments.keys() & _NUMBERED:
            ranges = (_clamped(str(each), _NUMBERED[key]) for each in arguments[key])
            arguments[key] = list(filter(None, ranges))
        if arguments.get("location") in ("", "Local"):
            del arguments["location"]
        interval = TimeInterval(**arguments)
        return interval if all(arguments.values()) else None


class _NamedIntervals(ForeignSection):
    name: Title
    time_intervals: list[_Interval] = Field(default_factory=list)


class _Route(_Checked):
    receiver: Text = ""
    matchers: Texts
    match: Labels
    match_re: Labels
    continue_: bool | Annotated[str, Field(pattern="^(?i)(true|false|yes|no|y|n|on|off)$")] = Field(
        default=False, alias="continue"
    )
    group_by: list[Text] | None = None
    group_wait: Duration | None = None
    group_interval: Duration | None = None
    repeat_interval: Duration | None = None
    mute_time_intervals: Texts
    active_time_intervals: Texts
    labels: Labels
    routes: list[_Route] = Field(default_factory=list)

    def built(self, **more: Any) -> Route:
        same = ("group_by", "group_wait", "group_interval", "repeat_interval", "labels")
        return Route(
            matchers=all_matchers(self.matchers, self.match, self.match_re),
            continue_=is_true(self.continue_),
            **{name: getattr(self, name) for name in same} | more,
        )


class _Inhibition(_Checked):
    ignored: ClassVar = ("name",)

    source_matchers: Texts
    source_match: Labels
    source_match_re: Labels
    target_matchers: Texts
    target_match: Labels
    target_match_re: Labels
    equal: Texts

    def built(self) -> Inhibit:
        every = 'alertname!=""'
        source = all_matchers(self.source_matchers, self.source_match, self.source_match_re)
        target = all_matchers(self.target_matchers, self.target_match, self.target_match_re)
        return Inhibit(source=source or every, target=target or every, equal=self.equal)


class _Receiver(ForeignSection):
    model_config = ConfigDict(extra="allow")  # not validated, so that no message shows a secret

    name: Title

    def integrations(self) -> Iterator[tuple[str, bool]]:
        """Yield the kind of each integration, and whether it notifies resolved alerts."""
        for key, configs in (self.model_extra or {}).items():
            if found := re.fullmatch(r"(\w+)_configs?", key):
                for each in configs if isinstance(configs, list) else [configs]:
                    given = each.get("send_resolved") if isinstance(each, dict) else None
                    yield (
                        found[1],
                        found[1] not in _ONLY_FIRING if given is None else is_true(given),
                    )


class _Configuration(ForeignSection):
    ignored: ClassVar = (
        "global",
        "templates",
        "tracing",
        "event_recorder",
        "enabled",
    )  # the last in charts

    route: _Route
    receivers: list[_Receiver] = Field(default_factory=list)
    inhibit_rules: list[_Inhibition] = Field(default_factory=list)
    time_intervals: list[_NamedIntervals] = Field(default_factory=list)
    mute_time_intervals: list[_NamedIntervals] = Field(default_factory=list)

    @model_validator(mode="after")
    def _names_are_valid(self) -> Self:
        problems = list(self._unknown_names(self.route, ("route",)))
        if not self.route.receiver or self.route.built().matchers:
            problems.append(
                (("route",), "The root route must have a receiver and must not have matchers.")
            )
        for key in ("receivers", "time_intervals", "mute_time_intervals"):
            names = [each.name for each in getattr(self, key)]
            problems += [
                ((key, number, "name"), f"{name!r} is defined twice. Rename one of them.")
                for number, name in enumerate(names)
                if name in names[:number]
            ]
        refuse(problems)
        return self

    def recipients(self) -> Recipients:
        return Recipients(
            [Receiver(each.name, list(dict(each.integrations()))) for each in self.receivers],
            [self._route(self.route, group_by=self.route.group_by or (), repeat_limit=_UNLIMITED)],
            [each.built() for each in self.inhibit_rules],
        )

    def _intervals(self) -> dict[str, list[_Interval]]:
        return {e.name: e.time_intervals for e in (*self.mute_time_intervals, *self.time_intervals)}

    def _unknown_names(self, route: _Route, path: DataPath) -> Iterator[tuple[DataPath, str]]:
        receivers, intervals = [each.name for each in self.receivers], self._intervals()
        if route.receiver and route.receiver not in receivers:
            yield (*path, "receiver"), str(UnknownName.among("receiver", route.receiver, receivers))
        for key in _INTERVALS:
            for number, name in enumerate(getattr(route, key)):
                if name not in intervals:
                    yield (*path, key, number), str(UnknownName.among("interval", name, intervals))
        for number, inner in enumerate(route.routes):
            yield from self._unknown_names(inner, (*path, "routes", number))

    def _route(self, route: _Route, **more: Any) -> Route:
        for key in _INTERVALS:
            named = (each for name in getattr(route, key) for each in self._intervals()[name])
            more[key] = [interval for each in named if (interval := each.built())]
        if route.active_time_intervals and not more["active_time_intervals"]:
            more["mute_time_intervals"] = [TimeInterval()]  # never active
        for each in self.receivers:
            if each.name == route.receiver:
                sends = [resolved for _, resolved in each.integrations()]
                more |= {"notifiers": [each.name], "send_resolved": any(sends) or not sends}
        return route.built(routes=[self._route(each) for each in route.routes], **more)


def _clamped(text: str, valid: range) -> str:
    """Return a range of numbers within the valid ones; empty if there is none.

    Alertmanager accepts numbers that no date has, such as the months ``0:13``.
    """
    found = re.fullmatch(r"([-+]?\d+)(?::([-+]?\d+))?", text)
    if found is None or int(found[1]) > int(found[2] or found[1]):
        return text
    first, last = max(int(found[1]), valid[0]), min(int(found[2] or found[1]), valid[-1])
    if first > last:
        return ""
    return f"{first}:{last}" if found[2] else str(first)
