"""Notes on a configuration that can be evaluated here, but that Alertmanager would refuse.

Of the settings of integrations, only ``send_resolved`` is checked; the others do not affect who is
notified.
"""

from __future__ import annotations

import re
from difflib import get_close_matches
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from foundation_lab.scenario.sections.alerts.alertmanager_matchers import (
    classic_matchers,
    matchers_in,
)
from foundation_lab.scenario.sections.alerts.series_rules import duration_problems, is_true
from foundation_lab.scenario.yaml.diagnostics import Problem
from foundation_lab.telemetry.promql.notation import LABEL_NAME
from foundation_lab.telemetry.promql.regex import refusal

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.scenario.yaml.document import Document

_Notes: TypeAlias = "Iterator[tuple[DataPath, str, str]]"
"""The path, the message and the remedy of each note."""

_REFUSED: Final = "Alertmanager does not accept"
_REFUSED_EARLIER: Final = "Alertmanager versions before 0.27 do not accept"

_INTEGRATIONS: Final = (
    "discord", "email", "incidentio", "jira", "mattermost", "msteams", "msteamsv2", "opsgenie",
    "pagerduty", "pushover", "rocketchat", "slack", "sns", "telegram", "victorops", "webex",
    "webhook", "wechat",
)  # fmt: skip
"""The integrations of Alertmanager 0.34."""

_FLAGS: Final = ("true", "false", "yes", "no", "y", "n", "on", "off")
_SHORTEST_MONTH: Final = 28


def notes_on(document: Document) -> list[Problem]:
    """Return the notes on a configuration that has been validated."""
    notes = _on_configuration(document.data)
    return [Problem.at(document.place(path), text, hint, path=path) for path, text, hint in notes]


def _on_configuration(data: Mapping[str, Any]) -> _Notes:
    top = data["route"]
    for key in ("mute_time_intervals", "active_time_intervals"):
        if top.get(key):
            yield (
                ("route", key),
                f"{_REFUSED} this key in the root route",
                "move it to a child route",
            )
    if is_true(top.get("continue")):
        yield ("route", "continue"), f"{_REFUSED} this key in the root route", "remove it"
    yield from _on_route(top, ("route",))
    for path, rule in _entries(data, "inhibit_rules"):
        yield from _on_label_names(rule, path, "equal")
        for side in ("source_", "target_"):
            yield from _on_matchers(rule, path, side)
    for path, receiver in _entries(data, "receivers"):
        yield from _on_receiver(receiver, path)
    yield from _on_named_intervals(data)
    if isinstance(data.get("global"), dict):
        yield from _on_durations(data["global"], ("global",), "resolve_timeout")
    if not isinstance(data.get("templates") or [], list):
        yield ("templates",), f"{_REFUSED} a single value here", "use a list"


def _on_route(route: Mapping[str, Any], path: DataPath) -> _Notes:
    yield from _on_matchers(route, path)
    yield from _on_durations(route, path, "group_wait", "group_interval", "repeat_interval")
    yield from _on_label_names(route, path, "group_by")
    labels = [name for name in route.get("group_by") or () if name != "..."]
    if labels and "..." in route["group_by"]:
        yield (
            (*path, "group_by"),
            f"{_REFUSED} '...' together with other labels",
            "remove one or the other",
        )
    if len(set(labels)) < len(labels):
        yield (*path, "group_by"), f"{_REFUSED} duplicate labels", "remove the duplicate"
    if route.get("continue") in ("true", "false"):
        yield (*path, "continue"), f"{_REFUSED} a quoted boolean", "remove the quotes"
    if "continue_" in route:
        yield (*path, "continue_"), f"{_REFUSED} this key", "rename it to 'continue'"
    for inner_path, inner in _entries(route, "routes", path):
        yield from _on_route(inner, inner_path)


def _on_durations(section: Mapping[str, Any], path: DataPath, *keys: str) -> _Notes:
    for key, problem, remedy in duration_problems(section, keys):
        yield (*path, key), f"{_REFUSED} {problem}", remedy


def _on_label_names(section: Mapping[str, Any], path: DataPath, key: str) -> _Notes:
    for place, name in _entries(section, key, path):
        if name in ("", None):
            yield place, f"{_REFUSED} an empty label name", "remove it"
        elif not LABEL_NAME.fullmatch(str(name)) and (key, name) != ("group_by", "..."):
            yield place, f"{_REFUSED_EARLIER} the label name {name!r}", ""


def _on_matchers(section: Mapping[str, Any], path: DataPath, side: str = "") -> _Notes:
    for place, entry in _entries(section, f"{side}matchers", path):
        text = str(entry or "")
        found = matchers_in(text)
        if classic_matchers(text) is None:
            yield place, f"{_REFUSED_EARLIER} this matcher", 'write it as name="value"'
        elif text.endswith("}") and not text.endswith('"}') and not text.startswith("{") and found:
            message = f"Alertmanager strips the closing brace and parses this as {found[-1]}"
            yield place, message, "put the value in double quotes"
        for each in found:
            if "~" in each.operator:
                yield from _on_pattern(each.value, place)
    yield from _on_older_matchers(section, path, side)


def _on_older_matchers(section: Mapping[str, Any], path: DataPath, side: str) -> _Notes:
    for key in (f"{side}match", f"{side}match_re"):
        for name, value in (section.get(key) or {}).items():
            place = (*path, key, name)
            if not LABEL_NAME.fullmatch(name):
                yield place, f"{_REFUSED} the label name {name!r} here", f"use {side}matchers"
            if key.endswith("_re") and value is None:
                yield place, f"{_REFUSED} a missing pattern", 'use "" for an empty pattern'
            elif key.endswith("_re"):
                yield from _on_pattern(f"(?:{value})", place)


def _on_pattern(text: str, path: DataPath) -> _Notes:
    if found := refusal(text):
        yield path, f"{_REFUSED} {found.part} in a regular expression", found.remedy


def _on_receiver(receiver: Mapping[str, Any], path: DataPath) -> _Notes:
    known = [f"{kind}_configs" for kind in _INTEGRATIONS]
    for key, value in receiver.items():
        if key not in ("name", "labels", *known):
            yield (
                (*path, key),
                f"{_REFUSED} this key",
                "use an integration key such as webhook_configs",
            )
        elif key in known and not isinstance(value or [], list):
            yield (
                (*path, key),
                f"{_REFUSED} an integration outside a list",
                "start the entry with a dash",
            )
        elif key in known:
            for place, settings in _entries(receiver, key, path):
                yield from _on_integration(settings if isinstance(settings, dict) else {}, place)


def _on_integration(settings: Mapping[str, Any], path: DataPath) -> _Notes:
    flag = settings.get("send_resolved")
    if flag is not None and str(flag).lower() not in _FLAGS:
        yield (*path, "send_resolved"), f"{_REFUSED} this value", "use true or false"
    for key in get_close_matches("send_resolved", settings.keys() - {"send_resolved"}, cutoff=0.8):
        yield (*path, key), f"{_REFUSED} this key", "rename it to 'send_resolved'"


def _on_named_intervals(data: Mapping[str, Any]) -> _Notes:
    older = [each["name"] for _, each in _entries(data, "mute_time_intervals")]
    for key in ("mute_time_intervals", "time_intervals"):
        for path, named in _entries(data, key):
            if key == "time_intervals" and named["name"] in older:
                message = f"{_REFUSED} a name that is also defined in mute_time_intervals"
                yield (*path, "name"), message, "rename one of them"
            for place, interval in _entries(named, "time_intervals", path):
                yield from _on_interval(interval, place)


def _on_interval(interval: Mapping[str, Any], path: DataPath) -> _Notes:
    for place, times in _entries(interval, "times", path):
        for key, time in times.items():
            if not re.fullmatch(r"\d\d:\d\d", time):
                yield (*place, key), f"{_REFUSED} {time!r}", f"write {time.strip():0>5}"
    for key in ("weekdays", "days_of_month", "months", "years"):
        for place, entry in _entries(interval, key, path):
            if remedy := _remedy_for_range(key, str(entry)):
                yield place, f"{_REFUSED} {entry!r}", remedy
    if interval.get("location") == "Local":
        message = "The Alertmanager host's time zone is unknown, so UTC is assumed"
        yield (*path, "location"), message, "specify a time zone such as Europe/Berlin"


def _remedy_for_range(key: str, text: str) -> str:
    """Return how to write a range of dates for Alertmanager; empty if it accepts the range."""
    if " " in text:
        return "remove the spaces"
    if key == "weekdays" and re.search(r"\d", text):
        return "use weekday names"
    days = re.fullmatch(r"(\d+):(-\d+)", text) if key == "days_of_month" else None
    if days and int(days[1]) > _SHORTEST_MONTH + int(days[2]):
        return f"end the range with a positive day, as in {days[1]}:31"
    return ""


def _entries(
    section: Mapping[str, Any], key: str, path: DataPath = ()
) -> Iterator[tuple[DataPath, Any]]:
    """Yield the path and the value of each entry of a list that may be missing."""
    for number, entry in enumerate(section.get(key) or ()):
        yield (*path, key, number), entry
