"""Reads files of alert rules as they are: a rule that cannot be evaluated becomes a note."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence

from foundation_lab.alerting.templates import Template
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.sections.alerts.kubernetes import unpacked
from foundation_lab.scenario.sections.alerts.series_rules import (
    GroupEntry,
    GroupFile,
    RuleEntry,
    duration_problems,
)
from foundation_lab.scenario.yaml.diagnostics import Problem
from foundation_lab.scenario.yaml.document import Document, validated
from foundation_lab.telemetry.promql.notation import quoted


def usable_groups(documents: Sequence[Document], note: Callable[[str], object]) -> list[GroupEntry]:
    """Return the groups in the documents of a file; notes and errors as in `lab.read_rules`."""
    parts = list(_with_groups(documents))
    if not parts:
        hint = "pass a file with a 'groups' key, or a PrometheusRule resource"
        if "route" in documents[0].data:
            hint = "use --alertmanager to pass an Alertmanager configuration"
        raise InvalidFile(Problem.at(documents[0].place(()), "No rules found", hint))
    groups = []
    problems: list[Problem] = []
    has_rules = False
    for part in parts:
        given = validated(part, GroupFile).groups
        has_rules |= any(group.rules for group in given)
        for number, group in enumerate(given):
            source = part.part("groups", number)
            problems += _refused_in_group(group, given[:number], source)
            rules = [
                _usable(rule, source.part("rules", place), problems)
                for place, rule in enumerate(group.rules_with_labels())
            ]
            kept = {"rules": list(filter(None, rules)), "labels": {}}
            groups.append(group.model_copy(update=kept))
    if has_rules and not any(group.rules for group in groups):
        raise InvalidFile(*problems)
    for problem in problems:
        note(str(problem))
    return groups


def note_refusals(
    groups: Sequence[GroupEntry], part: Document, note: Callable[[str], object]
) -> None:
    """Note what Prometheus would refuse in the valid ``groups`` of a part of a document."""
    for number, group in enumerate(groups):
        source = part.part("groups", number)
        problems = _refused_in_group(group, groups[:number], source)
        for place, rule in enumerate(group.rules):
            problems += _refused_by_prometheus(rule, source.part("rules", place))
        for problem in problems:
            note(str(problem))


def _with_groups(documents: Iterable[Document]) -> Iterator[Document]:
    """Yield the parts that hold groups; other resources of Kubernetes have none."""
    for document in unpacked(documents, "groups"):
        kind = document.data.get("kind")
        if kind == "PrometheusRule":
            yield document.part("spec")
        elif kind is None and (len(document.data) <= 1 or "groups" in document.data):
            yield document


def _usable(entry: RuleEntry, source: Document, problems: list[Problem]) -> RuleEntry | None:
    """Return a rule without the templates that cannot be filled in, if it can be evaluated."""
    annotations = dict(entry.annotations)
    for name, text in entry.annotations.items():
        try:
            Template.of(text)
        except ValueError as error:
            annotations[name] = f"{{{{ {quoted(text)} }}}}"
            place, message = (
                source.place(("annotations", name)),
                f"Rule {entry.name!r}: {name}: {error}",
            )
            problems.append(Problem.at(place, message, "the annotation is kept as plain text"))
    entry = entry.model_copy(update={"annotations": annotations})
    if problem := entry.problem():
        problems.append(Problem.at(source.place(problem[0]), problem[1], "the rule was skipped"))
        return None
    problems += _refused_by_prometheus(entry, source)
    return entry


def _refused_in_group(
    group: GroupEntry, earlier: Sequence[GroupEntry], source: Document
) -> list[Problem]:
    problems = _refused_durations(source, "interval", "query_offset")
    if group.name in (each.name for each in earlier):
        message = f"Prometheus does not accept two groups named {group.name!r} in one file"
        problems.append(Problem.at(source.place(("name",)), message, "rename one of them"))
    return problems


def _refused_by_prometheus(entry: RuleEntry, source: Document) -> list[Problem]:
    """Return the parts of a usable rule for which Prometheus would refuse the whole file."""
    problems = _refused_durations(source, "for", "keep_firing_for")
    if "for_" in source.data:
        message = f"Rule {entry.name!r}: Prometheus does not accept the key 'for_'"
        problems.append(Problem.at(source.place(("for_",)), message, "rename it to 'for'"))
    for key, templates in (("labels", entry.labels), ("annotations", entry.annotations)):
        for name, text in templates.items():
            if entry.alert and re.search(r"\{\{\s+/\*|\*/\s+\}\}", text):
                message = f"Rule {entry.name!r}: Prometheus does not accept spaces around a comment"
                place = source.place((key, name))
                problems.append(Problem.at(place, message, "write {{/* comment */}}"))
    return problems


def _refused_durations(source: Document, *keys: str) -> list[Problem]:
    return [
        Problem.at(source.place((key,)), f"Prometheus does not accept {problem}", remedy)
        for key, problem, remedy in duration_problems(source.data, keys)
    ]
