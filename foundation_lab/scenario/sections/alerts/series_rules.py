"""Rules and groups of rules as Prometheus writes them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self

from pydantic import BeforeValidator, ConfigDict, Field, model_validator

from foundation_lab.alerting.on_series.rules import (
    AlertRule,
    RecordingRule,
    RuleGroup,
)
from foundation_lab.scenario.sections.base.derived import Derived
from foundation_lab.scenario.sections.base.section import Name, WholeOrZero
from foundation_lab.telemetry.promql.notation import STRICT_DURATION, duration_text, seconds
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from foundation_lab.scenario.yaml.diagnostics import DataPath


def _text(value: Any) -> Any:
    """Return a scalar as Prometheus reads it: as a text."""
    if value is None:
        return ""
    return str(value).lower() if isinstance(value, int | float) else value


def _duration(value: Any) -> Any:
    """Return a duration of Prometheus, which has a unit unless it is 0."""
    text = _text(value)
    if isinstance(text, str) and seconds(text) and not text.rstrip()[-1].isalpha():
        raise ValueError(f"The duration has no unit. Use {text}s for seconds.")
    return text


def is_true(value: object) -> bool:
    """Return a flag as YAML 1.1 reads it."""
    return str(value).lower() in ("true", "yes", "y", "on")


def duration_problems(
    section: Mapping[str, Any], keys: Iterable[str]
) -> Iterator[tuple[str, str, str]]:
    """Yield key, problem and remedy for each duration that Prometheus and Alertmanager refuse."""
    for key in keys:
        text = str(_text(section.get(key)))
        if not STRICT_DURATION.fullmatch(text):
            length = as_seconds(text)
            example = "a duration such as 1h30m" if length is None else duration_text(length)
            yield key, f"the duration {text!r}", f"write {example}"


Text = Annotated[str, BeforeValidator(_text, json_schema_input_type=str | float | bool)]
Duration = Annotated[str, BeforeValidator(_duration)]
Title = Annotated[str, Field(min_length=1), BeforeValidator(_text)]


class ForeignSection(Derived):
    """Base class of sections in the files of other tools, where an empty key counts as absent."""

    model_config = ConfigDict(populate_by_name=True)
    file_types: ClassVar = {"str": Text, "Duration": Duration}
    ignored: ClassVar[tuple[str, ...]] = ()
    """Keys that are valid but have no effect on the results."""

    @model_validator(mode="before")
    @classmethod
    def _without_empty_keys(cls, data: Any) -> Any:
        if not isinstance(data, dict):
            return data
        return {k: v for k, v in data.items() if v is not None and k not in cls.ignored}


class RuleEntry(ForeignSection, of=AlertRule, without=("name",)):
    """A Prometheus alerting rule or recording rule."""

    alert: Title | None = None
    """Name of the alert rule."""
    record: Title | None = None
    """Name of the metric that a recording rule writes."""
    expr: Text
    """PromQL expression."""
    for_: Duration = Field(default="0s", alias="for")
    keep_firing_for: Duration = "0s"
    notifiers: list[Name] = Field(default_factory=list)

    @model_validator(mode="after")
    def _has_one_kind(self) -> Self:
        if (self.alert is None) == (self.record is None):
            raise ValueError(
                "A rule must have exactly one of 'alert' and 'record', set to the rule's name."
            )
        if self.record is not None and (keys := self.arguments().keys() - {"expr", "labels"}):
            message = (
                f"Rule {self.record!r}: {min(keys).strip('_')!r} is not allowed in a recording "
                "rule. Remove it."
            )
            raise ValueError(message)
        return self

    @property
    def name(self) -> str:
        """The name of the alert or of the metric."""
        return str(self.alert or self.record)

    def rule(self) -> AlertRule | RecordingRule:
        """Return the rule.

        Raises:
            ValueError: The expression, a label or a template is invalid.
        """
        return (AlertRule if self.record is None else RecordingRule)(self.name, **self.arguments())

    def problem(self) -> tuple[DataPath, str] | None:
        """Return where and why the rule cannot be evaluated; ``None`` if it can."""
        try:
            self.rule()
        except ValueError as error:
            text = str(error)
            place = ("expr",) if text.startswith(f"Rule {self.name!r}: expr=") else ()
            return place, text.replace(f"expr={self.expr!r}: ", "") if len(self.expr) > 80 else text
        return None


class GroupEntry(ForeignSection, of=RuleGroup):
    """A group of rules that are evaluated sequentially."""

    ignored: ClassVar = ("partial_response_strategy", "source_tenants")  # of Thanos and Mimir

    name: Title
    rules: list[RuleEntry] = Field(default_factory=list)
    limit: WholeOrZero = 0
    query_offset: Duration = "0s"
    labels: dict[str, Text] = Field(default_factory=dict)
    """Labels applied to all rules in the group."""

    @model_validator(mode="after")
    def _has_valid_times(self) -> Self:
        self._with([])
        return self

    def rules_with_labels(self) -> list[RuleEntry]:
        """Return the rules, each with the labels of the group."""
        return [
            each.model_copy(update={"labels": self.labels | each.labels}) for each in self.rules
        ]

    def group(self) -> RuleGroup:
        """Return the group; errors as in `RuleEntry.rule`."""
        return self._with([entry.rule() for entry in self.rules_with_labels()])

    def _with(self, rules: list[AlertRule | RecordingRule]) -> RuleGroup:
        interval = self.interval if self.interval and seconds(self.interval) else None
        return RuleGroup(self.name, rules, interval, self.limit, self.query_offset)


class GroupFile(ForeignSection):
    """A rule file of Prometheus."""

    ignored: ClassVar = ("namespace",)  # of Mimir

    groups: list[GroupEntry] = Field(default_factory=list)
    """Groups of rules."""
