"""Alert rules in scenario files and rule files."""

from __future__ import annotations

from math import gcd
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self

from pydantic import (
    BeforeValidator,
    ConfigDict,
    Discriminator,
    Field,
    Tag,
    model_validator,
)

from foundation_lab.alerting.on_events.rules import (
    Metric,
    PatternRule,
    Severity,
    ThresholdRule,
    check_against_classes,
    unique,
)
from foundation_lab.alerting.on_series.rules import EVERY, alert_rules, series_rules
from foundation_lab.output.reservation import expanded
from foundation_lab.scenario.sections.alerts.rule_files import note_refusals, usable_groups
from foundation_lab.scenario.sections.alerts.series_rules import GroupEntry, RuleEntry
from foundation_lab.scenario.sections.base.deferred import Deferred
from foundation_lab.scenario.sections.base.derived import Derived
from foundation_lab.scenario.sections.base.section import (
    Name,
    Seconds,
    Section,
    SignedSeconds,
)
from foundation_lab.scenario.sections.base.table_section import Content, FileSection, tables_in
from foundation_lab.scenario.yaml.diagnostics import refuse, shortened
from foundation_lab.scenario.yaml.document import read_documents, read_yaml, validated
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.scenario.yaml.document import Document


class RuleSpec(Derived):
    """Base class of rules on events."""

    model_config = ConfigDict(populate_by_name=True)
    file_types: ClassVar = {
        "str": str,
        "Any": Any,
        "EventName": str,
        "Metric": Metric,
        "Severity": Severity,
    }

    @model_validator(mode="after")
    def _is_valid_rule(self) -> RuleSpec:
        self.rule()
        return self

    def rule(self) -> ThresholdRule | PatternRule:
        """Return the rule.

        Raises:
            ValueError: The event or a field does not exist, or the values contradict each other.
        """
        rule: ThresholdRule | PatternRule = self.origins[0](**self.arguments())
        check_against_classes(rule, in_scenario=True)
        return rule


class ThresholdRuleSpec(RuleSpec, of=ThresholdRule):
    """Fires while a metric, measured over a trailing window, breaches a threshold."""

    kind: Literal["threshold"]
    name: Name
    for_: Seconds = Field(default=0.0, alias="for")
    threshold: float | SignedSeconds

    @model_validator(mode="before")
    @classmethod
    def _only_measurements_have_units(cls, data: Any) -> Any:
        threshold = data.get("threshold") if isinstance(data, dict) else None
        if (
            isinstance(threshold, str)
            and threshold[-1:].isalpha()
            and data.get("measurement") is None
        ):
            message = (
                f"Expected a number, got {shortened(threshold)}. A count, rate or ratio has no "
                "unit."
            )
            refuse([(("threshold",), message)])
        return data


class PatternRuleSpec(RuleSpec, of=PatternRule):
    """Fires on a single event, or on several events within a window."""

    kind: Literal["pattern"]
    name: Name
    for_: Seconds = Field(default=0.0, alias="for")


class PrometheusRuleSpec(RuleEntry):
    """A rule in Prometheus format, evaluated at each sample."""

    kind: Literal["prometheus"] = "prometheus"
    for_: Seconds = Field(default=0.0, alias="for")  # type: ignore[assignment]
    keep_firing_for: Seconds = 0.0  # type: ignore[assignment]

    @model_validator(mode="after")
    def _can_be_evaluated(self) -> Self:
        if problem := self.problem():
            refuse([problem])
        return self


class RuleFileSpec(FileSection):
    """A Prometheus rule file, or inline rule groups."""

    kind: Literal["file"] = "file"
    groups: list[GroupEntry] = Field(default_factory=list)
    """Inline rule groups, as an alternative to a file."""

    @model_validator(mode="after")
    def _can_be_evaluated(self) -> Self:
        if self.file is not None and self.groups:
            refuse([(("groups",), "Specify exactly one of 'file' and 'groups'.")])
        for each in self.groups:
            each.group()
        return self

    def read(self, path: Path, note: Note) -> RuleFileSpec:
        """Return the section with the groups in the file; see `FileSection.read`."""
        notes: list[str] = []
        groups = usable_groups(read_documents(path), notes.append)
        count = sum(len(group.rules) for group in groups)
        note(Content(count_text(count, "rule"), problems=notes))
        return RuleFileSpec(groups=groups)


_KINDS = ("threshold", "pattern", "prometheus", "file")


def kind_of(rule: Any) -> str | None:
    """Return the kind of a section or of unvalidated data; only rules on events must name it."""
    if not isinstance(rule, dict):
        return getattr(rule, "kind", "prometheus")
    if "kind" in rule:
        return str(rule["kind"])
    if rule.keys() & {"alert", "record", "expr"}:
        return "prometheus"
    return "file" if rule.keys() & {"file", "groups"} else None


def _complete_schema(schema: dict[str, Any]) -> None:
    """Add what pydantic omits because functions read it: the kinds, and the name of a file."""
    members = [member for member in schema["oneOf"] if "$ref" in member]
    mapping = dict(zip(_KINDS, (member["$ref"] for member in members), strict=True))
    schema["discriminator"] = {"mapping": mapping, "propertyName": "kind"}
    schema["oneOf"] = [*members, {"type": "string"}]


AnyRule = Annotated[
    Annotated[ThresholdRuleSpec, Deferred(), Tag("threshold")]
    | Annotated[PatternRuleSpec, Deferred(), Tag("pattern")]
    | Annotated[PrometheusRuleSpec, Deferred(), Tag("prometheus")]
    | Annotated[RuleFileSpec, Deferred(), Tag("file")],
    Discriminator(kind_of),
    BeforeValidator(lambda rule: {"file": rule} if isinstance(rule, str) else rule),
    Field(json_schema_extra=_complete_schema),
]


class RuleFile(Section):
    """A file of alert rules to evaluate on recordings."""

    rules: Annotated[list[AnyRule], Field(min_length=1)]
    """Alert rules."""

    @model_validator(mode="after")
    def _is_complete(self) -> RuleFile:
        check_names(self.rules)
        refuse(
            [
                (path, "A rule file cannot include another file. Pass both files to the command.")
                for path, _ in tables_in(self)
            ]
        )
        return self


def rules_in(path: str | Path, note: Callable[[str], object]) -> list[Any]:
    """Return the rules in a file; see `lab.read_rules`."""
    documents = read_documents(expanded(path))
    if "rules" in documents[0].data and not {"groups", "apiVersion"} & documents[0].data.keys():
        document = read_yaml(expanded(path))
        specs = validated(document, RuleFile).rules
        note_inline_groups(specs, document, "rules", note)
        return rules_of(specs)
    return [entry.group() for entry in usable_groups(documents, note)]


def note_inline_groups(
    specs: Iterable[AnyRule], document: Document, key: str, note: Callable[[str], object]
) -> None:
    """Note what Prometheus would refuse in the groups that the list under a key has written out."""
    for number, spec in enumerate(specs):
        if isinstance(spec, RuleFileSpec) and spec.groups:
            note_refusals(spec.groups, document.part(key, number), note)


def rules_of(specs: Iterable[AnyRule]) -> list[Any]:
    """Return the rules and groups of the entries of ``alerts``."""
    found: list[Any] = []
    for spec in specs:
        if not isinstance(spec, RuleFileSpec):
            found.append(spec.rule())
        elif spec.file is None:
            found += [each.group() for each in spec.groups]
        else:
            raise spec.unread("rules")
    return found


def recorded_rules(scenario: Mapping[str, Any] | None) -> list[Any]:
    """Return the rules and groups of the scenario in a recording."""
    recorded = (scenario or {}).get("alerts")
    return rules_of(RuleFile.model_validate({"rules": recorded}).rules) if recorded else []


def sample_interval(rules: Iterable[Any]) -> float:
    """Return the seconds between samples: 15, or less so that each tick of a group has one."""
    intervals = [EVERY, *(group.interval or EVERY for group in series_rules(rules))]
    return gcd(*(round(1000 * float(each)) for each in intervals)) / 1000


def check_names(specs: Iterable[AnyRule]) -> None:
    """Raise `ValueError` if two rules share a name, unless both are rules of Prometheus."""
    unique(alert_rules(rules_of(each for each in specs if getattr(each, "file", None) is None)))
