"""Notifiers, routes, inhibitions and silences in scenario files, and the recipients of alerts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass
from math import inf
from typing import TYPE_CHECKING, Any, ClassVar, Literal, TypeAlias

from pydantic import ConfigDict, Field, model_validator

from foundation_lab.alerting import (
    AlertmanagerWebhookNotifier,
    EscalationStep,
    HttpNotifier,
    Inhibit,
    InMemoryNotifier,
    Notification,
    Notifier,
    PagerDutyNotifier,
    PatternRule,
    Recipients,
    Route,
    Secret,
    Silence,
    SlackNotifier,
    ThresholdRule,
    TimeInterval,
    WebhookNotifier,
)
from foundation_lab.alerting.notifying.receivers import ENQUEUE
from foundation_lab.alerting.notifying.routing import notifiers_named
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.sections.base.deferred import by_kind
from foundation_lab.scenario.sections.base.derived import ValueSection
from foundation_lab.scenario.sections.base.section import (
    Name,
    NonEmpty,
    PositiveSeconds,
    Seconds,
    Section,
)
from foundation_lab.telemetry.promql.selector import Matcher


class SecretSpec(Section):
    """A reference to a secret. Secrets are never inlined, because recordings store the scenario."""

    env: str | None = None
    """Environment variable that contains the secret."""
    file: str | None = None
    """Path to a file that contains only the secret."""

    @model_validator(mode="after")
    def _has_one_origin(self) -> SecretSpec:
        if (self.env is None) == (self.file is None):
            message = "Specify exactly one source for the secret: 'env' or 'file'."
            raise ValueError(message)
        return self

    def secret(self) -> Secret:
        """Return the secret.

        Raises:
            ValueError: There is none.
        """
        return Secret.from_file(self.file or "") if self.env is None else Secret.from_env(self.env)


class NotifierSpec(Section):
    """Base class of notifiers."""

    timeout: PositiveSeconds = 5.0
    """Timeout for each request, in wall-clock seconds."""
    patience: Seconds | None = None
    """Maximum total wait between delivery attempts for a notification, in wall-clock seconds.
    Defaults to 30, or to 300 after status 429."""


class WebhookSpec(NotifierSpec):
    """Posts notifications as JSON."""

    kind: Literal["webhook"]
    url: SecretSpec
    """Source of the URL: {env: NAME} or {file: PATH}."""
    headers: dict[str, SecretSpec] = Field(default_factory=dict)
    """Additional request headers, each mapped to the source of its value."""
    format: Literal["foundation_lab", "alertmanager"] = "foundation_lab"
    """Payload format. `alertmanager` is version 4 of the Alertmanager webhook format."""

    def notifier(self, name: str) -> HttpNotifier:
        """Return the notifier."""
        cls = AlertmanagerWebhookNotifier if self.format == "alertmanager" else WebhookNotifier
        return cls(
            self.url.secret(),
            name=name,
            headers={key: value.secret() for key, value in self.headers.items()},
            timeout=self.timeout,
            patience=self.patience,
        )


class SlackSpec(NotifierSpec):
    """Posts messages to a Slack channel."""

    kind: Literal["slack"]
    url: SecretSpec
    """Source of the incoming webhook URL: {env: NAME} or {file: PATH}."""

    def notifier(self, name: str) -> HttpNotifier:
        """Return the notifier."""
        return SlackNotifier(
            self.url.secret(), name=name, timeout=self.timeout, patience=self.patience
        )


class PagerDutySpec(NotifierSpec):
    """Opens and resolves PagerDuty incidents."""

    kind: Literal["pagerduty"]
    routing_key: SecretSpec
    """Source of the integration key: {env: NAME} or {file: PATH}."""
    url: SecretSpec | None = None
    """Source of the Events API URL, if you need to override the default."""
    source: str | None = None
    """The affected system. By default, it is taken from the alert's labels."""

    def notifier(self, name: str) -> HttpNotifier:
        """Return the notifier."""
        return PagerDutyNotifier(
            self.routing_key.secret(),
            name=name,
            url=ENQUEUE if self.url is None else self.url.secret(),
            source=self.source,
            timeout=self.timeout,
            patience=self.patience,
        )


if TYPE_CHECKING:
    AnyNotifier: TypeAlias = WebhookSpec | SlackSpec | PagerDutySpec
else:
    AnyNotifier = by_kind((WebhookSpec, SlackSpec, PagerDutySpec))


class _RoutingSection(ValueSection):
    model_config = ConfigDict(populate_by_name=True)
    file_types: ClassVar[dict[str, Any]] = {"str": str}


class EscalationStepSpec(_RoutingSection, of=EscalationStep):
    """Notifies more people if nobody acknowledges firing alerts."""

    notifiers: NonEmpty[str]


class TimeIntervalSpec(_RoutingSection, of=TimeInterval):
    """Recurring times, such as office hours."""


class RouteSpec(_RoutingSection, of=Route):
    """Routes alerts to notifiers. Nested routes inherit any settings that they omit."""

    file_types: ClassVar = {
        "str": str,
        "EscalationStep": EscalationStepSpec,
        "TimeInterval": TimeIntervalSpec,
    }

    matchers: list[str] = Field(default_factory=list)
    """Label conditions that must all match, such as severity="critical" or node=~"db.*"."""
    routes: list[RouteSpec] = Field(default_factory=list)
    continue_: bool = Field(default=False, alias="continue")


class InhibitSpec(_RoutingSection, of=Inhibit):
    """Mutes alerts while another alert fires."""

    source: NonEmpty[str]
    target: NonEmpty[str]


class SilenceSpec(_RoutingSection, of=Silence):
    """Mutes alerts for a period of time."""

    matchers: NonEmpty[str]
    end: PositiveSeconds | None = None


# -- Recipients ------------------------------------------------------------------------------------


MEMORY = "memory"
"""The name of the in-memory notifier that receives alerts when no other notifier is given."""


class _Routing(Section):
    """The keys of a scenario about notifications."""

    notifiers: dict[Name, AnyNotifier] = Field(default_factory=dict)
    routes: list[RouteSpec] = Field(default_factory=list)
    inhibit: list[InhibitSpec] = Field(default_factory=list)
    silences: list[SilenceSpec] = Field(default_factory=list)


class Missing:
    """Stands for a notifier that the caller did not give: it refuses every notification."""

    def __init__(self, name: str) -> None:
        self.name = name

    def notify(self, notification: Notification) -> None:
        """Refuse a notification."""
        raise LookupError(
            f"No notifier named {self.name!r} was passed to the run, so {notification.alert_id!r} "
            "was not sent."
        )

    def flush(self) -> None:
        """Do nothing."""


def recipients(
    scenario: Mapping[str, Any] | None,
    rules: Sequence[ThresholdRule | PatternRule],
    given: Sequence[Notifier] = (),
    *,
    notify: bool = False,
) -> Recipients:
    """Return the recipients of the alerts of a scenario.

    Args:
        scenario: The scenario as plain data; ``None`` if there is none.
        rules: The rules.
        given: Notifiers in addition to those of the scenario.
        notify: Whether the notifiers of the scenario send; otherwise they only keep notifications
            in memory.

    Raises:
        InvalidFile: A notifier cannot be used, for example because its secret is not there.
    """
    keys = _Routing.model_fields.keys()
    spec = _Routing.model_validate({k: v for k, v in (scenario or {}).items() if k in keys})
    present: dict[str, Notifier] = {notifier.name: notifier for notifier in given}
    for name, each in spec.notifiers.items():
        if name not in present:
            present[name] = _real(name, each) if notify else InMemoryNotifier(name)
    if not present:
        present[MEMORY] = InMemoryNotifier(MEMORY)
    routes = [each.build() for each in spec.routes] or list(_to_all(list(present), rules))
    stand_in = Missing if given else InMemoryNotifier
    absent = sorted(set(notifiers_named(rules, routes)) - present.keys())
    return Recipients(
        [*_with_same_names(given, present), *(stand_in(name) for name in absent)],
        routes,
        [each.build() for each in spec.inhibit],
        [each.build() for each in spec.silences],
    )


def as_keys(to: Recipients) -> dict[str, Any]:
    """Return the keys of a scenario that recipients replace, so that a recording keeps them."""
    keys = {name: _plain(getattr(to, name)) for name in ("routes", "inhibit", "silences")}
    if to.notifiers:
        keys["notifiers"] = {}
    return keys if to.start is None else {**keys, "start": str(to.start)}


def _plain(value: Any) -> Any:
    if isinstance(value, Matcher):
        return str(value)
    if is_dataclass(value):
        return {each.name: _plain(getattr(value, each.name)) for each in fields(value) if each.init}
    if isinstance(value, list | tuple):
        return [_plain(each) for each in value]
    return None if value == inf else value


def _with_same_names(given: Sequence[Notifier], present: Mapping[str, Notifier]) -> list[Notifier]:
    """Return all notifiers, also two with the same name, which `watch` refuses."""
    names = {notifier.name for notifier in given}
    return [*given, *(each for name, each in present.items() if name not in names)]


def _real(name: str, spec: Any) -> Notifier:
    try:
        notifier: Notifier = spec.notifier(name)
    except ValueError as error:
        raise InvalidFile(f"notifiers.{name}: {error}") from None
    return notifier


def _to_all(names: list[str], rules: Sequence[ThresholdRule | PatternRule]) -> Iterator[Route]:
    """Yield routes to all notifiers, except to the one that a rule escalates to."""
    own = [rule for rule in rules if rule.escalate_to in names]
    for rule in own:
        others = [name for name in names if name != rule.escalate_to]
        yield Route(notifiers=others, matchers={"alertname": rule.name})
    expression = "|".join(re.escape(rule.name) for rule in own)
    yield Route(notifiers=names, matchers=[Matcher("alertname", "!~", expression)] if own else ())
